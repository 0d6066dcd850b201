covey_layer(desired FOLDERS . hardware image parse policy settings yaml LINKS covey_base PkgConfig::YAML)
