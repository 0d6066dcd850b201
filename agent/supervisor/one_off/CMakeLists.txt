covey_layer(one_off DAEMON uv_*.c LINKS covey_runtime PkgConfig::JANSSON)
