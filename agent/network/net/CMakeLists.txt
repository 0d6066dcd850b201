covey_layer(net LINKS covey_sys PkgConfig::MNL)
