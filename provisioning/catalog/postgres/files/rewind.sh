#!/bin/sh
# Makes a former primary's folder a standby's with pg_rewind, which fetches only what differs (docs/design/pair.md):
#   rewind.sh BIN CONNECTION    for pair.sh, with a superuser's login to the primary
# After a failure, pair.sh copies the whole database. While the folder is being changed it is called data.copy,
# like an unfinished copy, so nothing starts on what a power cut leaves of it.
set -eu
umask 077
export LC_ALL=C PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0 -c synchronous_commit=local
    -c client_min_messages=warning -c jit=off' # compiling pg_rewind's listing takes longer than running it
bin=$1 primary=$2
data=$HOME/data
work=$HOME/pair/rewind
archived=$HOME/archive/files
LOG_KB=49152 # room for the first segments of the new timeline
SEGMENT_BYTES=16777216
PAGE_BYTES=8192
FILE_BYTES=1073741824  # of a table, which continues in the next file
COMPARED_KB=16384      # a larger map is copied without a comparison
STREAMED_BYTES=1048576 # so much common log may cross the network again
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
            -c archive_mode=off -c recovery_init_sync_method=syncfs template1 </dev/null >/dev/null ||
        fail "this Pi's folder does not recover"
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

run_pg_rewind() { # FOLDER OPTION
    "$bin/pg_rewind" --target-pgdata="$1" --source-server="$primary dbname=covey_rewind" "$2" \
        --config-file="$work/postgresql.conf" --restore-target-wal --no-ensure-shutdown --no-sync 2>&1
}

# pg_rewind copies much that this Pi has, and has no option against that. So it connects to a temporary database, in
# which its two functions are replaced. FILE_COPY logs little, and makes the checkpoint that version 15 needs.
prepare_primary() {
    echo "restore_command = 'zstd -qdc \"$archived/%f.zst\" >\"%p\"'" >"$work/postgresql.conf"
    is_fork="name ~ '^[0-9A-F]{8}$(digits_of $fork)\$' AND left(name, 8) > '$(printf %08X "$timeline")' COLLATE \"C\""
    forked=$(sql postgres <<SQL
CREATE DATABASE covey_rewind TEMPLATE template0 STRATEGY FILE_COPY CONNECTION LIMIT 0;
\\connect covey_rewind
ALTER FUNCTION pg_catalog.pg_ls_dir(text, boolean, boolean) RENAME TO list_all;
SELECT max(name COLLATE "C") FROM pg_ls_waldir() WHERE $is_fork;
SQL
    )
    [ -n "$forked" ] || fail "the primary no longer has the log since the failover"
}

# pg_rewind asks for each page that has changed since the last common checkpoint. If the primary's last change of a page
# lies between that and the fork, this Pi's own log has the whole page, and the replay overwrites whatever is there.
# An answer may only be short, so it ends with the last other page. A file of 1 GB must keep its length.
# The dry run names the checkpoint, and then ends because pg_ls_dir is missing. The owner's log does not get that error.
omit_replayed_pages() {
    checkpoint=$(PGOPTIONS="$PGOPTIONS -c log_min_messages=fatal" && run_pg_rewind "$data" --dry-run |
        sed -n "s/.*common checkpoint at \(.*\) on timeline $timeline\$/\1/p")
    [ -n "$checkpoint" ] && [ "$(control "Latest checkpoint's full_page_writes")" = on ] || return 0
    sql covey_rewind <<SQL
ALTER FUNCTION pg_catalog.pg_read_binary_file(text, bigint, bigint, boolean) RENAME TO read_all;
CREATE FUNCTION pg_catalog.pg_read_binary_file(path text, start bigint, size bigint, missing_ok boolean) RETURNS bytea
LANGUAGE plpgsql AS \$\$
DECLARE
    chunk bytea = read_all(path, start, size, missing_ok);
    needed int = length(chunk);
    changed pg_lsn;
BEGIN
    IF path !~ '^(global|base/\d+)/[0-9.]+\$' OR start % $PAGE_BYTES <> 0 OR needed % $PAGE_BYTES <> 0
       OR start + needed = $FILE_BYTES THEN
        RETURN chunk;
    END IF;
    WHILE needed > 0 LOOP
        -- A page begins with the position of its last change, as two little-endian words.
        changed = regexp_replace(encode(substr(chunk, needed - $PAGE_BYTES + 1, 8), 'hex'), repeat('(..)', 8), '\4\3\2\1/\8\7\6\5');
        EXIT WHEN changed <= '$checkpoint' OR changed > '$position';
        needed = needed - $PAGE_BYTES;
    END LOOP;
    RETURN substr(chunk, 1, needed);
END \$\$;
SQL
}

# The listing leaves out the temporary database, all segments, and the maps and other small files that are the same on
# both Pis. pg_rewind removes what is not listed, so $work keeps a link to each of them.
omit_common_files() {
    sql covey_rewind >"$work/same.list" <<SQL
CREATE UNLOGGED TABLE same (path text PRIMARY KEY, checksum text);
COPY same FROM STDIN;
$(cd "$data" && find base global pg_xact -type f -size -$COMPARED_KB'k' -regextype egrep -regex '[a-z0-9/]+_(fsm|vm)|pg_xact/[0-9A-F]+' \
        -exec md5sum {} + | awk '{ print $2 "\t" $1 }')
\\.
DELETE FROM same WHERE checksum IS DISTINCT FROM md5(pg_read_binary_file(path, 0, $COMPARED_KB * 1024, true));
CREATE FUNCTION pg_catalog.pg_ls_dir(folder text, missing_ok boolean, with_dots boolean) RETURNS SETOF text
BEGIN ATOMIC
    SELECT name FROM list_all(folder, missing_ok, with_dots) AS name
    WHERE CASE WHEN folder ~ '^pg_wal' THEN name !~ '^[0-9A-F]{24}'
               WHEN folder = 'base' THEN name <> (SELECT oid::text FROM pg_database WHERE datname = 'covey_rewind')
               ELSE folder || '/' || name NOT IN (SELECT path FROM same) END;
END;
SELECT path FROM same;
SQL
    mkdir "$work/same"
    link_same_files "$data" "$work/same"
    find "$data/pg_wal/" -maxdepth 1 -name "$SEGMENT" -exec ln -t "$work" {} +
}

link_same_files() { # FROM TO
    (cd "$1" && xargs -r cp --link --parents -t "$2" <"$work/same.list")
}

# What the database has grown by must fit.
require_room() {
    size_kb=$(echo "SELECT sum(pg_database_size(oid))::bigint / 1024 FROM pg_database" | sql postgres)
    own_kb=$(du -sk "$data/base" | cut -f1)
    [ $(($(stat -f -c '%a * %S / 1024' "$HOME"))) -ge $((size_kb - own_kb + LOG_KB)) ] || fail "a rewind does not fit"
}

# pg_rewind says how much it needs to copy before it changes anything.
rewind() {
    mv "$data" "$data.copy"
    sync "$HOME"
    if ! said=$(run_pg_rewind "$data.copy" --progress); then
        case $said in *"need to copy"*) ;; *) mv "$data.copy" "$data" ;; esac
        fail "pg_rewind has failed: $(echo "$said" | tail -n 1)"
    fi
    echo "$said" | grep 'diverged\|no rewind' || :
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

# Streaming always begins with a whole segment. So the primary ends the one with the fork, and sends only its own part.
# A binary COPY puts 25 bytes before the value and 2 after it. If the result differs, the segment is streamed after all.
complete_forked_segment() {
    checksum=$(sql postgres <<SQL
SELECT count(pg_switch_wal()) WHERE pg_walfile_name(pg_current_wal_flush_lsn()) = '$forked' \\gset
COPY (SELECT rtrim(pg_read_binary_file('pg_wal/$forked', $common_bytes, $SEGMENT_BYTES), '\x00'))
TO STDOUT (FORMAT binary) \\g '$work/rest'
SELECT md5(pg_read_binary_file('pg_wal/$forked', 0, $SEGMENT_BYTES));
SQL
    ) || return 0
    head -c $common_bytes "$log/$(printf %08X "$timeline")$(digits_of $fork)" >"$work/forked"
    tail -c +26 "$work/rest" | head -c -2 >>"$work/forked"
    truncate -s $SEGMENT_BYTES "$work/forked"
    [ "$(md5sum <"$work/forked")" != "$checksum  -" ] || mv "$work/forked" "$log/$forked"
}

# Covey asks a standby for a new copy only if it does not catch up. So a rewind that has not helped is not repeated.
if [ -e "$data/standby.signal" ] || [ -n "$(ls "$data/pg_tblspc")" ]; then exit 1; fi
clean_up
trap clean_up EXIT
mkdir "$work"
finish_crash_recovery
find_fork
require_room
prepare_primary
omit_replayed_pages
omit_common_files
rewind
if [ -e "$data.copy/backup_label" ]; then
    link_same_files "$work/same" "$data.copy"
    put_common_log_back
    [ $common_bytes -le $STREAMED_BYTES ] || complete_forked_segment
fi
touch "$data.copy/standby.signal"
sync -f "$data.copy"
mv "$data.copy" "$data"
rm -rf "$data.former"
