#!/bin/sh
# Redis of Debian's package as a workload (docs/databases.md): redis.sh COMMAND
#   run              starts the server with settings.conf; clients log in with $REDIS_PASSWORD
#   ready, writable  the probes
#   dump HOST:PORT   the backup
#   restore          makes a data folder from the dump in $BACKUP_DIR
#   list, open APP [WORD...], export APP, import APP [--yes], undo APP   for "agentctl db"
#   replace APP      as import, for the restore's job, which has saved the present keys
# This script logs in as the user covey, with $ADMIN_PASSWORD.
set -eu
umask 077
REPEAT_MINUTES=60 # for so long, an import of the same dump counts as typed again
: "${REDIS_PASSWORD:?}" "${ADMIN_PASSWORD:?}"
cd "$HOME" # the socket's whole path may be too long

fail() {
    echo "$*" >&2
    exit 1
}

cli() {
    REDISCLI_AUTH=$ADMIN_PASSWORD redis-cli -e --user covey "$@"
}

ask() {
    cli -s redis.sock "$@"
}

order() { # as ask, but prints only an error
    answer=$(ask "$@" 2>&1) || fail "$answer"
}

checksum() { # TEXT
    printf %s "$1" | sha256sum | cut -d' ' -f1
}

# An import or undo has happened once Redis has begun a new log. Until then, the folder "replacing" has the name
# of the old log's base, and the files that are to take their places: previous.rdb or interim.rdb, and imported.
name_base() {
    grep -s ' type b$' appendonlydir/appendonly.aof.manifest || :
}

settle_files() {
    if [ -e replacing/base ] && [ "$(cat replacing/base)" != "$(name_base)" ]; then
        [ ! -s replacing/imported ] || rm -f interim.rdb
        for file in previous.rdb interim.rdb imported; do
            [ ! -e "replacing/$file" ] || mv "replacing/$file" .
        done
        sync .
    fi
    rm -rf replacing
}

run() {
    settle_files
    {
        printf '%s\n' "appendonly yes" 'save ""'
        LC_ALL=C sed '1s/^\xef\xbb\xbf//' "$CONFIG_DIR/settings.conf" # Notepad's byte order mark
        cat <<TEXT

bind $HOST
port $PORT
unixsocket redis.sock
enable-debug-command local
user default on #$(checksum "$REDIS_PASSWORD") ~* &* +@all -debug -shutdown -replicaof -slaveof -migrate -acl +acl|whoami
user covey on #$(checksum "$ADMIN_PASSWORD") ~* &* +@all
TEXT
    } >/tmp/redis.conf
    exec redis-server /tmp/redis.conf
}

# Redis answers PING with an error while it loads, has too many clients, or cannot write to the card.
ready() {
    answer=$(ask ping 2>&1) || :
    [ "$answer" = PONG ] || fail "$answer"
}

# Redis judges this as a write, but an empty value changes no key.
writable() {
    answer=$(ask setrange covey-write-probe 0 "" 2>&1) && return
    case $answer in
    OOM*) echo "it has reached its maxmemory. Delete keys, or raise that in its settings.conf" ;;
    *) echo "$answer" ;;
    esac
    exit 1
}

check_dump() { # FILE
    [ -s "$1" ] || fail "the dump is empty. Nothing has changed"
    redis-check-rdb "$1" >/dev/null 2>&1 ||
        fail "this is not a complete RDB file that this Redis can read. Nothing has changed"
}

dump() { # HOST:PORT
    cli -h "${1%:*}" -p "${1##*:}" --rdb dump.new
    check_dump dump.new
    mv dump.new dump.rdb
}

# Redis ignores dump.rdb when it keeps a log, but a log may begin with a dump.
restore() {
    check_dump "$BACKUP_DIR/dump.rdb"
    mkdir appendonlydir
    cp "$BACKUP_DIR/dump.rdb" appendonlydir/appendonly.aof.1.base.rdb
    echo "file appendonly.aof.1.base.rdb seq 1 type b" >appendonlydir/appendonly.aof.manifest
}

lock() {
    exec 9>db.lock
    flock -n 9 || fail "another command is using this Redis. Try again when it has ended"
    trap 'rm -f import.rdb dump.rdb' EXIT
    [ ! -e replacing/base ] || store_keys # the command before this one was killed
}

await_rewrite() {
    while ask info persistence | grep -qE '^aof_rewrite_(in_progress|scheduled):1'; do sleep 0.1; done
}

# Loaded keys survive a restart only once the log has been written anew.
store_keys() {
    await_rewrite
    order bgrewriteaof
    await_rewrite
    ask info persistence | grep -q '^aof_last_bgrewrite_status:ok' ||
        fail "the dump is loaded, but Redis cannot store it. See: logs ${INSTANCE%.*}"
    settle_files
}

receive() { # with the dump on standard input
    cat >import.rdb
    check_dump import.rdb
    rm -rf replacing
    mkdir replacing
}

replace() { # FILE for the present keys
    await_rewrite
    order save
    mv dump.rdb "replacing/$1"
    mv import.rdb dump.rdb
    trap '' HUP INT TERM
    name_base >replacing/base.new
    sync replacing/*
    mv replacing/base.new replacing/base
    sync replacing .
    answer=$(ask debug reload nosave 2>&1) || { rm replacing/base && fail "$answer"; }
    store_keys
}

is_typed_again() {
    [ -e previous.rdb ] && [ -n "$(find imported -mmin -$REPEAT_MINUTES 2>/dev/null)" ] &&
        [ "$(cat imported)" = "$(sha256sum <import.rdb)" ]
}

# Keys that have expired are not loaded, so they do not count.
require_keys() {
    keys=$(redis-check-rdb import.rdb | awk '/ keys read$/ { n += $2 } / already expired$/ { n -= $2 } END { print n + 0 }')
    [ "$keys" -le 0 ] || return 0
    order info keyspace
    if [ -e previous.rdb ] || echo "$answer" | grep -q '^db'; then
        fail "the dump has no keys, or only expired ones. Nothing has changed"
    fi
}

import() { # APP
    receive
    require_keys
    if is_typed_again; then
        replace interim.rdb
        echo "The keys of $1 are replaced by the same dump again. To get the ones before the first time: restore $1 --undo"
        echo "What was written in between is kept until the next import, as interim.rdb in the folder of ${INSTANCE%%.*}."
    else
        sha256sum <import.rdb >replacing/imported
        replace previous.rdb
        echo "The keys of $1 are replaced. To get the ones before them back: restore $1 --undo"
    fi
}

case ${1:-} in
run) run ;;
ready) ready ;;
writable) writable ;;
dump) dump "$2" ;;
restore) restore ;;
list)
    order info memory
    printf '%s\t%s\n' "$2" "$(echo "$answer" | sed -n 's/^used_memory_human:\(.*\)\(.\)\r/\1 \2B/p')"
    ;;
open)
    shift 2
    REDISCLI_AUTH=$REDIS_PASSWORD exec redis-cli -e -s redis.sock "$@"
    ;;
export)
    lock
    order save
    cat dump.rdb
    ;;
import)
    lock
    if [ "${3:-}" != --yes ] && [ -e previous.rdb ]; then
        fail "Nothing was changed. This would delete the keys that \"restore $2 --undo\" brings back. To do that, add --yes"
    fi
    import "$2"
    ;;
replace)
    lock
    receive
    # To a restore, status 1 means that the keys are unchanged.
    trap 'rm -f import.rdb dump.rdb; [ ! -e replacing/base ] || exit 3' EXIT
    replace discarded.rdb
    ;;
undo)
    lock
    [ -e previous.rdb ] || fail "no import or restore has replaced the keys of $2"
    receive <previous.rdb
    : >replacing/imported
    replace previous.rdb
    echo "$2 has its previous keys again. A second undo takes that back."
    ;;
*) echo "usage: redis.sh run|ready|writable|dump|restore|list|open|export|import|replace|undo" >&2 && exit 2 ;;
esac
