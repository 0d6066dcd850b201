covey_layer(instance LINKS covey_core covey_container covey_process covey_keys covey_runtime PkgConfig::UV)
