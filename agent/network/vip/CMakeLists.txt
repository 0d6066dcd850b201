covey_layer(vip LINKS covey_core covey_net PkgConfig::UV)
