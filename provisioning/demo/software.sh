# shellcheck shell=bash disable=SC2154,SC2034 # demo.sh sets dir, bin and build, and uses MOUNT_DISK
# What the demo's Pis need for the catalogue's entries: a way to install packages and to build, and a disk.

# make_disk FOLDER: a file system of its own, because off-site backups refuse the one of the SD card.
make_disk() {
    mkdir "$1" && mount -t tmpfs -o nodev,nosuid,mode=755 tmpfs "$1"
}

# Runs in the mount namespace of an agent or of agentctl, with the Pi's folder as $1. The tmpfs provides
# the mount point, so that none is made on this machine.
# shellcheck disable=SC2016 # expanded there
MOUNT_DISK='if [ -d "$1/usb" ] && ! mountpoint -q /media/usb && mount -t tmpfs -o mode=755 tmpfs /media; then
    mkdir /media/usb && mount --bind "$1/usb" /media/usb
fi'

# The Pis share this machine's files and have no internet, so apt, builds and downloads run in this
# machine's network. Builds find the files of covey-workloads-dev through the pkg-config in $bin.
prepare_software() {
    local helper
    for helper in agent-packages agent-build; do
        cp "$build/bin/$helper" "$bin/$helper.real"
        printf '#!/bin/bash\nexec nsenter --net=/proc/%d/ns/net -- %q "$@"\n' \
            $$ "$bin/$helper.real" >"$bin/$helper"
        chmod 755 "$bin/$helper"
    done
    cp -r "$build/bin/"{workloads-dev,pkg-config} "$bin/"
}

demo_sources() {
    echo "$bin/workloads-dev/share/covey/source"
}
