#!/bin/sh
# Makes a former primary's folder a standby's with pg_rewind, which fetches only what differs (docs/design/pair.md):
#   rewind.sh BIN CONNECTION    for pair.sh, with a superuser's login to the primary
# After a failure, pair.sh copies the whole database. While the folder is being changed it is called data.copy,
# like an unfinished copy, so nothing starts on what a power cut leaves of it.
set -eu
umask 077
export LC_ALL=C PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local
    -c client_min_messages=warning'
bin=$1 primary=$2
data=$HOME/data
work=$HOME/pair/rewind
archived=$HOME/archive/files
LOG_KB=49152 # room for the first segments of the new timeline
SEGMENT_BYTES=16777216
SEGMENT='????????????????????????'

fail() {
    echo "the whole database is copied, because $*" >&2
    exit 1
}

sql() { # DATABASE, with statements on standard input
    "$bin/psql" -qAtXw -v ON_ERROR_STOP=1 "$primary dbname=$1"
}

control() { # FIELD
    "$bin/pg_controldata" "$data" | sed -n "s/^$1: *//p"
}

number_of() { # SEGMENT
    echo $((0x$(echo "$1" | cut -c9-16) * 256 + 0x$(echo "$1" | cut -c17-24)))
}

digits_of() { # NUMBER: a segment's name without its timeline
    printf '%08X%08X\n' $(($1 / 256)) $(($1 % 256))
}

clean_up() {
    rm -rf "$work"
    echo 'DROP DATABASE IF EXISTS covey_rewind WITH (FORCE)' | sql postgres || :
}

# pg_rewind would do this without fsync, and its checkpoint would remove log that is still needed.
finish_crash_recovery() {
    [ "$(control 'Database cluster state')" = "shut down" ] ||
        "$bin/postgres" --single -D "$data" -c config_file="$HOME/pair/postgresql.conf" -c fsync=on -c wal_keep_size=1TB \
            -c archive_mode=off template1 </dev/null >/dev/null || fail "this Pi's folder does not recover"
}

# Sets $fork to the number of the segment in which the primary has left this folder's $timeline.
find_fork() {
    timeline=$(control "Latest checkpoint's TimeLineID")
    position=$(echo "SELECT pg_read_file('pg_wal/' || left(pg_walfile_name(pg_current_wal_lsn()), 8) || '.history')" |
        sql postgres | awk -v timeline="$timeline" '$1 == timeline { print $2 }')
    [ -n "$position" ] || fail "the primary does not continue this Pi's log"
    fork=$((0x${position%/*} * 256 + (0x${position#*/} >> 24)))
    common_bytes=$((0x${position#*/} % SEGMENT_BYTES)) # of that segment
}

# pg_rewind copies every file in pg_wal, which is 128 MB and more, and has no option against that. So it connects to
# a temporary database whose pg_ls_dir leaves out that database, and all segments. This Pi has the log up to the fork,
# and streams the rest. FILE_COPY logs little, and makes the checkpoint that version 15 needs.
prepare_primary() {
    is_fork="name ~ '^[0-9A-F]{8}$(digits_of $fork)\$' AND left(name, 8) > '$(printf %08X "$timeline")' COLLATE \"C\""
    echo 'CREATE DATABASE covey_rewind TEMPLATE template0 STRATEGY FILE_COPY CONNECTION LIMIT 0' | sql postgres
    found=$(sql covey_rewind <<SQL
ALTER FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean) RENAME TO list_all;
CREATE FUNCTION pg_catalog.pg_ls_dir(folder text, missing_ok boolean, with_dots boolean) RETURNS SETOF text
BEGIN ATOMIC
    SELECT name FROM list_all(folder, missing_ok, with_dots) AS name
    WHERE CASE WHEN folder ~ '^pg_wal' THEN name !~ '^[0-9A-F]{24}'
               ELSE folder <> 'base' OR name <> (SELECT oid::text FROM pg_database WHERE datname = 'covey_rewind') END;
END;
SELECT count(*) FROM pg_ls_waldir() WHERE $is_fork;
SQL
    )
    [ "$found" != 0 ] || fail "the primary no longer has the log since the failover"
}

# What the database has grown by must fit.
require_room() {
    size_kb=$(echo "SELECT sum(pg_database_size(oid))::bigint / 1024 FROM pg_database" | sql postgres)
    own_kb=$(du -sk "$data/base" | cut -f1)
    [ $(($(stat -f -c '%a * %S / 1024' "$HOME"))) -ge $((size_kb - own_kb + LOG_KB)) ] || fail "a rewind does not fit"
}

# pg_rewind says how much it needs to copy before it changes anything.
rewind() {
    require_room
    echo "restore_command = 'zstd -qdc \"$archived/%f.zst\" >\"%p\"'" >"$work/postgresql.conf"
    find "$data/pg_wal/" -maxdepth 1 -name "$SEGMENT" -exec ln -t "$work" {} +
    mv "$data" "$data.copy"
    sync "$HOME"
    if ! said=$("$bin/pg_rewind" --target-pgdata="$data.copy" --source-server="$primary dbname=covey_rewind" \
        --config-file="$work/postgresql.conf" --restore-target-wal --no-ensure-shutdown --no-sync --progress 2>&1); then
        case $said in *"need to copy"*) ;; *) mv "$data.copy" "$data" ;; esac
        fail "pg_rewind has failed: $(echo "$said" | tail -n 1)"
    fi
    echo "$said" | grep 'diverged\|need to copy\|no rewind' || :
}

# The replay begins at the last checkpoint before the fork, and must not find this Pi's own log after the fork.
put_common_log_back() {
    log=$data.copy/pg_wal
    for file in "$work"/$SEGMENT; do
        name=${file##*/}
        if [ "$(number_of "$name")" -ge $fork ]; then rm -f "$log/$name"; else [ -e "$log/$name" ] || ln "$file" "$log"; fi
    done
    first=$(sed -n 's/^START WAL LOCATION.*(file \(.*\))/\1/p' "$data.copy/backup_label")
    for number in $(seq "$(number_of "$first")" $((fork - 1))); do
        for file in "$archived"/????????"$(digits_of "$number").zst"; do
            name=$(basename "$file" .zst)
            [ ! -e "$file" ] || [ -e "$log/$name" ] || zstd -qdc "$file" >"$log/$name"
        done
        set -- "$log"/????????"$(digits_of "$number")"
        [ -e "$1" ] || fail "this Pi no longer has the log before the failover"
    done
    [ $common_bytes != 0 ] || return 0
    name=$(printf %08X "$timeline")$(digits_of $fork)
    if [ -e "$work/$name" ]; then mv "$work/$name" "$log"; else zstd -qdc "$archived/$name.zst" >"$log/$name"; fi
    truncate -s $common_bytes "$log/$name"
    truncate -s $SEGMENT_BYTES "$log/$name"
}

# Covey asks a standby for a new copy only if it does not catch up. So a rewind that has not helped is not repeated.
if [ -e "$data/standby.signal" ] || [ -n "$(ls "$data/pg_tblspc")" ]; then exit 1; fi
clean_up
trap clean_up EXIT
mkdir "$work"
finish_crash_recovery
find_fork
prepare_primary
rewind
[ ! -e "$data.copy/backup_label" ] || put_common_log_back
touch "$data.copy/standby.signal"
sync -f "$data.copy"
mv "$data.copy" "$data"
rm -rf "$data.former"
