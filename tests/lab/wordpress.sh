#!/bin/bash
# Prints the path of a tar archive with Debian 12's MariaDB, WordPress and s6 for ARCHITECTURE, which need not be this
# system's. The packages are unpacked and not configured, once for each machine.
# usage: wordpress.sh ARCHITECTURE
set -euo pipefail

PACKAGES=dash,coreutils,sed,grep,hostname,busybox-static,gosu,s6,execline,mariadb-server,wordpress,php-xml
PACKAGES+=,wordpress-theme-twentytwentythree
LEFT_OUT=(./dev ./var/{lib,cache}/apt ./usr/share/{doc,man,locale,perl} './usr/lib/*/perl' './usr/bin/'{aria_,myisam}'*')
# shellcheck source-path=SCRIPTDIR source=../../provisioning/bootstrap.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../provisioning/bootstrap.sh"
name=${XDG_CACHE_HOME:-$HOME/.cache}/covey/wordpress-$1-$(cksum <<<"$PACKAGES ${LEFT_OUT[*]}" | cut -d' ' -f1)

if [[ ! -e $name.tar ]]; then
    work=$name.$$
    trap 'rm -rf --one-file-system "$work" "$work.new" "$work.tar"' EXIT
    debian_bootstrap 12 "$work" --variant=extract --architectures="$1" --include="$PACKAGES"
    tar -C "$work" "${LEFT_OUT[@]/#/--exclude=}" -cf "$work.tar" .
    mv "$work.tar" "$name.tar"
fi
echo "$name.tar"
