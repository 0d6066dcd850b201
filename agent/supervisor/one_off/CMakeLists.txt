covey_layer(one_off LINKS covey_runtime PkgConfig::JANSSON)
