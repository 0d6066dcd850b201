#!/bin/sh
# Redis of Debian's package as a workload (docs/databases.md): redis.sh COMMAND
#   run              starts the server with settings.conf; clients log in with $REDIS_PASSWORD
#   ready            the probe
#   dump HOST:PORT   the backup
#   restore          makes a data folder from the dump in $BACKUP_DIR
#   list, open APP [WORD...], export APP, import APP [--yes], undo APP   for "agentctl db"
# This script logs in as the user covey, with $ADMIN_PASSWORD.
set -eu
umask 077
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

run() {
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
}

await_rewrite() {
    while ask info persistence | grep -qE '^aof_rewrite_(in_progress|scheduled):1'; do sleep 0.1; done
}

# The dump is on standard input. It survives a restart only once the log has been written anew.
replace() {
    cat >import.rdb
    check_dump import.rdb
    await_rewrite
    order save
    mv dump.rdb previous.rdb
    mv import.rdb dump.rdb
    order debug reload nosave
    order bgrewriteaof
    await_rewrite
    ask info persistence | grep -q '^aof_last_bgrewrite_status:ok' ||
        fail "the dump is loaded, but Redis cannot store it. See: logs ${INSTANCE%.*}"
}

case ${1:-} in
run) run ;;
ready) ready ;;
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
        fail "Nothing was changed. This would delete the keys that \"db undo $2 --in redis\" brings back. To do that, add --yes"
    fi
    replace
    echo "The keys of $2 are replaced. To get the ones before them back: db undo $2 --in redis"
    ;;
undo)
    [ -e previous.rdb ] || fail "no import or restore has replaced the keys of $2"
    lock
    replace <previous.rdb
    echo "$2 has its previous keys again. A second undo takes that back."
    ;;
*) echo "usage: redis.sh run|ready|dump|restore|list|open|export|import|undo" >&2 && exit 2 ;;
esac
