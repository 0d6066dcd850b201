covey_layer(desired FOLDERS . image lifecycle cron parse parse/image parse/policy policy settings yaml LINKS covey_base PkgConfig::YAML)
