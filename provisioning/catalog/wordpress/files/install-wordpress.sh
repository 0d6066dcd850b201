#!/bin/sh
# Copies Debian's WordPress into the data folder once. From then on it updates itself there.
set -eu
cd "$HOME"
rm -f php.sock
if [ ! -d www ]; then
    rm -rf www.new
    cp -rL /usr/share/wordpress www.new
    cp -rL /var/lib/wordpress/wp-content www.new/
    sync -f www.new
    mv www.new www
fi
install -m 600 "$CONFIG_DIR/wp-config.php" www/wp-config.php
