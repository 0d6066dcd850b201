covey_layer(desired FOLDERS . hardware image lifecycle cron parse parse/hardware parse/image parse/policy policy settings yaml LINKS covey_base PkgConfig::YAML)
