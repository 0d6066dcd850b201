covey_layer(desired FOLDERS . lifecycle cron parse parse/policy policy settings yaml LINKS covey_base PkgConfig::YAML)
