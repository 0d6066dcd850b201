#!/bin/sh
# Makes the database's folder once. A power cut leaves either all of it or nothing.
set -eu
cd "$HOME"
[ ! -d mariadb ] || exit 0
rm -rf mariadb.new
mariadb-install-db --no-defaults --datadir="$HOME/mariadb.new" --skip-test-db --skip-name-resolve \
    --force --innodb-log-file-size=16M
sync -f mariadb.new
mv mariadb.new mariadb
