#!/bin/bash
# What building for a Pi on another machine needs: the cross compiler, and a folder with Debian's
# libraries for the Pi. To run the tests there you also need qemu: provisioning/packages.sh emulator.
#
#   provisioning/sysroot.sh armhf         32-bit: ARMv7, as Raspberry Pi OS calls armhf on a Pi 2 to 4
#   provisioning/sysroot.sh arm64         64-bit
#
# Then: cmake --preset armhf && cmake --build --preset armhf && ctest --preset armhf
# Packages are only unpacked, never run. The folder is build/sysroot/ARCHITECTURE, a copy of root's
# ~/.cache/covey/roots/sysroot-ARCHITECTURE, which all checkouts share. Delete both to start anew.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$here")
# shellcheck source-path=SCRIPTDIR source=bootstrap.sh
. "$here/bootstrap.sh"

if [[ ! ${1:-} =~ ^(armhf|arm64)$ ]]; then
    echo "usage: provisioning/sysroot.sh armhf|arm64" >&2
    exit 2
fi
architecture=$1
folder=$root/build/sysroot/$architecture

mkdir -p "$root/build" # so that it belongs to the user
((EUID == 0)) || exec sudo -- "$0" "$@"
"$here/packages.sh" "$architecture"
# shellcheck source=/etc/os-release disable=SC1091
release=$(. /etc/os-release && echo "$VERSION_ID")
# The libraries among what a build and its tests need; programs come from this machine.
libraries=$("$here/packages.sh" --list build test | grep -E '^z?lib.*-dev$' | paste -sd,)
cached=${XDG_CACHE_HOME:-~/.cache}/covey/roots/sysroot-$architecture

# is_current FOLDER
is_current() {
    [[ $(cat "$1/libraries" 2>/dev/null) == "$release $libraries" ]]
}

# unpack_libraries FOLDER
unpack_libraries() {
    rm -rf "$1"
    debian_bootstrap "$release" "$1" --variant=extract --architectures="$architecture" --include="$libraries"
    rm -rf "${1:?}/dev" # qemu would show programs these devices instead of the machine's
    # Links by absolute path would lead to this machine's own files.
    find "$1/usr/lib" -type l -lname '/*' -print0 | while IFS= read -r -d '' link; do
        ln -sfn "$(realpath -m --relative-to="$(dirname "$link")" "$1$(readlink "$link")")" "$link"
    done
    echo "$release $libraries" >"$1/libraries"
}

if is_current "$folder"; then
    echo "The libraries for $architecture are there: $folder"
    exit 0
fi
mkdir -p "$(dirname "$cached")" "$(dirname "$folder")"
exec 9>"$cached.lock"
flock 9
is_current "$cached" || unpack_libraries "$cached"
rm -rf "$folder" "$folder.new"
cp -a "$cached" "$folder.new"
mv "$folder.new" "$folder"
echo "Ready: cmake --preset $architecture && cmake --build --preset $architecture"
