"""MariaDB, WordPress and a program under s6 as 64-bit images, also on a 32-bit system. Each has the
entrypoint's steps of its public counterpart. A broken version migrates the data and then fails."""

import functools
import subprocess
from pathlib import Path

import debian_images as images
from debian_images import Image, Layer, ports
from image_lab import ARCHITECTURE

WIDE = {"i386": "amd64", "armhf": "arm64"}.get(ARCHITECTURE, ARCHITECTURE)
ACCOUNTS = {"www-data": 33, "mysql": 999}


@functools.cache
def debian() -> list[Layer]:
    """The packages, and what their scripts would add."""
    packages, configured = Layer(), Layer().folder("/run").link("/var/run", "/run")
    packages.archive = Path(subprocess.check_output(
        [Path(__file__).with_name("wordpress.sh"), WIDE], text=True).strip()).read_bytes()
    configured.file("/etc/passwd", images.PASSWD + "".join(
        f"{name}:x:{number}:{number}::/nonexistent:/bin/false\n"
        for name, number in ACCOUNTS.items()))
    configured.file("/etc/group", images.GROUP + "".join(
        f"{name}:x:{number}:\n" for name, number in ACCOUNTS.items()))
    configured.file("/etc/nsswitch.conf", "hosts: files dns\n")
    configured.file("/etc/ssl/certs/ca-certificates.crt", "").file("/etc/wordpress/htaccess", "")
    return [packages, configured]


# ---- MariaDB: it begins as root, creates its database once, and refuses newer files ----

MARIADB_ENTRYPOINT = """#!/bin/sh
set -e
data=/var/lib/mysql
if [ "$(id -u)" = 0 ]; then
    chown -R mysql:mysql $data /run/mysqld
    exec gosu mysql "$0" "$@"
fi
execute() {{ mariadbd --bootstrap; }}
if [ ! -d $data/mysql ]; then
    mariadb-install-db --skip-test-db --skip-name-resolve >/dev/null
    execute <<SQL
FLUSH PRIVILEGES;
CREATE DATABASE $MARIADB_DATABASE;
GRANT ALL ON $MARIADB_DATABASE.* TO $MARIADB_USER IDENTIFIED BY '$MARIADB_PASSWORD';
SQL
fi
[ ! -e $data/migrated ] || {{ echo "the files are from a newer version"; exit 1; }}
{migration}
exec "$@"
"""
MARIADB_MIGRATION = """execute <<SQL
RENAME TABLE $MARIADB_DATABASE.wp_posts TO $MARIADB_DATABASE.wp_migrated;
SQL
touch $data/migrated
exit 1"""
MARIADB_SETTINGS = """[mariadbd]
datadir = /var/lib/mysql
socket = /run/mysqld/mysqld.sock
skip-name-resolve
"""


def mariadb(version: str, is_broken: bool = False) -> Image:
    layer = Layer().file("/version", version).file("/etc/mysql/my.cnf", MARIADB_SETTINGS)
    layer.file("/entrypoint.sh",
               MARIADB_ENTRYPOINT.format(migration=MARIADB_MIGRATION if is_broken else ""))
    layer.folder("/var/lib/mysql", owner=999).folder("/run/mysqld", owner=999)
    return Image([*debian(), layer], {
        "Entrypoint": ["/entrypoint.sh"], "Cmd": ["mariadbd"], "ExposedPorts": ports("3306/tcp"),
        "Volumes": ports("/var/lib/mysql")})


# ---- WordPress: Apache serves a volume, into which the first start copies the code ----

WORDPRESS_ENTRYPOINT = """#!/bin/sh
set -e
if [ ! -e wp-config.php ]; then
    cp -rL /usr/share/wordpress/. .
    cp /usr/src/wp-config.php .
    chown -R www-data:www-data .
fi
{migration}
exec "$@"
"""
WORDPRESS_MIGRATION = """mv wp-content/uploads wp-content/migrated
mariadb -h "$WORDPRESS_DB_HOST" -u "$WORDPRESS_DB_USER" -p"$WORDPRESS_DB_PASSWORD" \\
    -e "RENAME TABLE wp_posts TO wp_migrated" "$WORDPRESS_DB_NAME"
exit 1"""
WORDPRESS_SETTINGS = """<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $name)
    define("DB_$name", getenv("WORDPRESS_DB_$name"));
define('WP_HTTP_BLOCK_EXTERNAL', true);
if (($_SERVER['HTTP_X_FORWARDED_PROTO'] ?? '') === 'https')
    $_SERVER['HTTPS'] = 'on';
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
"""
APACHE_MODULES = {"mpm_prefork": "mod_mpm_prefork", "authz_core": "mod_authz_core",
                  "dir": "mod_dir", "alias": "mod_alias", "php": "libphp8.2"}
APACHE_SETTINGS = "".join(f"LoadModule {name}_module /usr/lib/apache2/modules/{file}.so\n"
                          for name, file in APACHE_MODULES.items()) + """Listen 80
ServerName localhost
User www-data
Group www-data
PidFile /run/apache2.pid
ErrorLog /dev/stderr
DocumentRoot /var/www/html
DirectoryIndex index.php
Alias /version /version
<FilesMatch \\.php$>
SetHandler application/x-httpd-php
</FilesMatch>
"""
PHP_SETTINGS = "zend_extension=opcache\n" + "".join(
    f"extension={name}\n" for name in ("mysqlnd", "mysqli", "xml", "dom", "ctype"))


def wordpress(version: str, is_broken: bool = False) -> Image:
    layer = Layer().file("/version", version).file("/usr/src/wp-config.php", WORDPRESS_SETTINGS)
    layer.file("/etc/apache2/apache2.conf", APACHE_SETTINGS)
    layer.file("/etc/php/8.2/apache2/php.ini", PHP_SETTINGS)
    layer.file("/entrypoint.sh",
               WORDPRESS_ENTRYPOINT.format(migration=WORDPRESS_MIGRATION if is_broken else ""))
    return Image([*debian(), layer.folder("/var/www/html", owner=33, mode=0o1777)], {
        "Entrypoint": ["/entrypoint.sh"], "Cmd": ["apache2", "-DFOREGROUND"],
        "WorkingDir": "/var/www/html", "ExposedPorts": ports("80/tcp"),
        "Volumes": ports("/var/www/html"), "StopSignal": "SIGWINCH"})


# ---- a notebook under s6, with the folders and the order of s6-overlay's start ----

S6_INIT = """#!/bin/sh
set -e
[ $$ = 1 ] || { echo "s6 can only run as pid 1" >&2; exit 100; }
[ "$(stat -c %u /run)" = "$(id -u)" ] || { echo "/run belongs to another user" >&2; exit 100; }
rm -rf /run/s6 /run/service
mkdir -p /run/s6/container_environment
for name in $(env | cut -d= -f1); do printenv "$name" >"/run/s6/container_environment/$name"; done
for script in /etc/cont-init.d/*; do "$script"; done
cp -r /etc/services.d /run/service
exec env -i PATH="$PATH" s6-svscan /run/service
"""
S6_SERVICE = """#!/usr/bin/execlineb -P
s6-envdir /run/s6/container_environment
busybox httpd -f -p 80 -h /app
"""
NOTEBOOK_SETUP = """#!/bin/sh
[ ! -e /config/migrated ] || { echo "the files are from a newer version"; exit 1; }
touch "$NOTES"
"""
NOTEBOOK_MIGRATION = """#!/bin/sh
mv "$NOTES" /config/migrated
exit 1
"""


def notebook(version: str, is_broken: bool = False) -> Image:
    """As LinuxServer.io's images do, it declares the volume /config and lacks that folder."""
    layer = images.notes_layer(version).file("/init", S6_INIT)
    layer.folder("/package/admin/s6-overlay").file("/etc/services.d/web/run", S6_SERVICE)
    layer.file("/etc/cont-init.d/10-setup", NOTEBOOK_SETUP)
    if is_broken:
        layer.file("/etc/cont-init.d/20-migrate", NOTEBOOK_MIGRATION)
    return Image([*debian(), layer], {
        "Entrypoint": ["/init"], "Env": ["NOTES=/config/notes"], "ExposedPorts": ports("80/tcp"),
        "Volumes": ports("/config")})
