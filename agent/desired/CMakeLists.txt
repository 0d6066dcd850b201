covey_layer(desired FOLDERS . cron parse parse/policy policy settings yaml LINKS covey_base PkgConfig::YAML)
