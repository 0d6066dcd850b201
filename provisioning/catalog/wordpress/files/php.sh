#!/bin/sh
# Debian's php-fpm has the version of PHP in its name. This runs the newest one.
for program in /usr/sbin/php-fpm[0-9]*; do :; done
exec "$program" --nodaemonize --force-stderr --fpm-config "$CONFIG_DIR/php-fpm.conf"
