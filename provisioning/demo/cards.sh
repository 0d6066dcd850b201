# shellcheck shell=bash disable=SC2154 # demo.sh sets dir, prefix and again
# The demo's SD cards. Each is an ext4 file system in a sparse file, so that it can fail as a real one does.

CARD_SIZE=16G

# insert_card PI: an empty one. Without loop devices, as in many containers, the Pi gets a plain folder.
insert_card() {
    local card=$dir/$1/card state=$dir/$1/state
    mkdir "$state"
    # The file holds the Pi's keys. Without barriers, a Pi's fsync does not flush this machine's disk.
    {
        install -m 600 /dev/null "$card" &&
            mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=1 "$card" "$CARD_SIZE" &&
            mount -o loop,discard,nobarrier,errors=remount-ro "$card" "$state"
    } >"$dir/$1/card.log" 2>&1 || rm -f "$card"
}

# fail_card PI: ext4 gets an error, after which it refuses all writes.
fail_card() {
    local device
    device=$(losetup --noheadings --output NAME --associated "$dir/$1/card" 2>/dev/null) || :
    [[ -n $device ]] ||
        die 1 "the card of $1 is a plain folder, which cannot turn read-only: this demo has the example," \
            "or this machine has no loop devices. For a dead card, run: $again kill $1"
    sync --file-system "$dir/$1/state" 2>/dev/null || : # it may have failed already
    echo "Covey's demo" >"/sys/fs/ext4/${device##*/}/trigger_fs_error"
    echo "The card of $1 is read-only now. Ask the other Pi for the status."
}

# replace_card PI: the old card is deleted, and the Pi boots as a machine without a cluster.
replace_card() {
    [[ ! -e /run/netns/$prefix-$1 ]] || die 6 "$1 is on. Switch it off first: $again kill $1"
    ! mountpoint -q "$dir/$1/state" || umount --lazy "$dir/$1/state"
    rm -rf "${dir:?}/$1/"{state,card}
    insert_card "$1"
    start_pi "$1" && await_agent "$1" && echo "$1 is on, with a new card. It has yet to join the cluster."
}
