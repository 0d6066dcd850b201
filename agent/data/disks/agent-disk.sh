#!/bin/bash
# agent-disk mounts the disks of cluster.yaml for agentd. It never formats one.
#
#   agent-disk mount DEVICE FOLDER     prints why, if it fails
#   agent-disk unmount FOLDER
set -uo pipefail
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

FSCK_UNCORRECTED=4 # a bit of its exit status

# agentd.service has a mount namespace of its own. What systemd mounts is seen by every login, outlasts
# agentd, and is unmounted at a shutdown. The program of a FUSE file system must outlast the unit.
run_on_host() {
    if [[ -d /run/systemd/system ]]; then
        systemd-run --quiet --collect --wait --pipe --property=KillMode=process "$@" </dev/null
    else
        "$@"
    fi
}

fail() {
    local line=$*
    echo "${line//[^[:print:]]/ }"
    exit 1
}

# The members of plugdev, as a Pi's first user is, reach the disks. An app sees only what it is given.
make_folder() {
    local parent
    parent=$(dirname "$1")
    mkdir -p "$1" && chmod 750 "$parent" || return
    chgrp plugdev "$parent" 2>/dev/null || :
}

# As at a boot: only what is safe without a question is repaired.
check_ext() {
    fsck -T -p "$1" >&2
    ((($? & FSCK_UNCORRECTED) == 0)) ||
        fail "its file system is damaged. Repair it with: sudo fsck $1"
}

mount_disk() {
    local device type said options=noatime,nosuid,nodev
    device=$(realpath -e "$1") || fail "it was unplugged"
    type=$(blkid --probe --match-tag TYPE --output value "$device")
    case $type in
    ext2 | ext3 | ext4)
        findmnt --source "$device" >/dev/null || check_ext "$device"
        options+=,errors=remount-ro
        ;;
    # These have no owners, so every user who reaches them may write.
    vfat) options+=,umask=000,utf8 ;;
    exfat)
        options+=,umask=000
        grep -qw exfat /proc/filesystems || ! command -v mount.exfat-fuse >/dev/null ||
            modinfo exfat >/dev/null 2>&1 || type=exfat-fuse
        ;;
    ntfs)
        # ntfs-3g lets everybody write by default. With a umask, only root could set a file's time.
        command -v mount.ntfs >/dev/null || type=ntfs3 options+=,umask=000
        ;;
    '' | swap | crypto_LUKS | *_member) fail "it has no file system that Covey can open" ;;
    esac
    make_folder "$2" || fail "$2 cannot be created"
    said=$(run_on_host mount --types "$type" --options "$options" "$device" "$2" 2>&1) ||
        fail "${said%%$'\n'*}"
    echo "type ${type%-fuse}"
}

# The mount goes at once, whatever the programs and the device are still doing.
unmount_disk() {
    run_on_host umount --lazy --no-canonicalize "$1"
}

case ${1:-}:$# in
mount:3) mount_disk "$2" "$3" ;;
unmount:2) unmount_disk "$2" ;;
*)
    echo 'agent-disk is started by agentd. See agentctl disk.' >&2
    exit 2
    ;;
esac
