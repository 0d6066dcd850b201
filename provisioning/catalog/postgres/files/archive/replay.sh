#!/bin/sh
# Replays the log archive in a scratch server. The PG variables name a superuser's login to the real one.
#   replay.sh history                  prints "FROM TO" for each span of Unix seconds that can be recovered
#   replay.sh export DATABASE TIME     writes its dump as of that time, and "covey-moment: TIME" on standard error.
#                                      Status 3: the archive lacks that time; 4: the database did not exist then
#   replay.sh verify                   replays all that is promised
#   replay.sh segment NAME FILE        the scratch server's restore_command
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$CONFIG_DIR/archive/common.sh"
SCRATCH_LOG_KB=65536
scratch=$archive/scratch

# The newest segments are only in pg_wal. Reading them there spares the cards a switch to a new segment.
unpack_segment() { # NAME FILE
    if [ -e "$scratch/files/$1.zst" ]; then
        zstd -qdc "$scratch/files/$1.zst" >"$2"
    elif ! cp "$data/pg_wal/$1" "$2" 2>/dev/null || [ ! -e "$data/pg_wal/$1" ]; then
        zstd -qdc "$files/$1.zst" >"$2"
    fi
}

format_position() { # POSITION
    printf '%X/%X\n' $(($1 >> 32)) $(($1 & 0xFFFFFFFF))
}

require_room() { # KB
    measure_card
    [ "$room_kb" -ge "$1" ] ||
        fail "a replay of the log archive needs at least $((($1 - room_kb) / 1024 + 1)) MB more free space. Make room"
}

# A verification finds the damaged file, has it replaced, and tells the status.
fail_as_broken() { # REASON
    require_room 0
    [ "$verb" = verify ] || save request "$boot-$uptime"
    fail "the log archive does not replay: $1"
}

# ---- the scratch server ----

close_scratch() {
    [ -z "$server" ] || { kill -QUIT "$server" && wait "$server"; } 2>/dev/null || :
    rm -rf "$scratch" "$socket"
}

open_scratch() {
    # The scratch server would write into the real server's tablespaces.
    [ -z "$(ls "$data/pg_tblspc")" ] || fail "the log archive cannot replay a server with tablespaces. Use a dump"
    exec 7>>"$archive/replay.lock"
    flock 7
    server='' socket=$(mktemp -d)
    trap close_scratch EXIT
    trap 'exit 1' HUP INT TERM PIPE
    rm -rf "$scratch"
    mkdir -p "$scratch/files" "$scratch/scan" "$scratch/data"
}

# Links keep the files while the archive removes old ones.
hold_files() { # BASE
    start=$(((0x$(echo "$1" | cut -c9-16) * 256 + 0x$(echo "$1" | cut -c17-24)) * SEGMENT_BYTES))
    require_room $(($(echo "$1" | cut -d. -f3) + SCRATCH_LOG_KB))
    index path "$start $position" >"$scratch/path"
    { echo "$1" && sed 's/$/.zst/' "$scratch/path"; } | (cd "$files" && xargs ln -t "$scratch/files" 2>/dev/null) || :
}

# None of the owner's commands, subscriptions or jobs may run here, so only a few settings are taken over.
write_settings() { # TARGET IS_INCLUSIVE
    sql <<'SQL'
SELECT format('%s = %L', name, setting) FROM pg_settings
WHERE name IN ('max_connections', 'max_locks_per_transaction', 'max_prepared_transactions', 'shared_preload_libraries')
SQL
    cat <<EOF
listen_addresses = ''
port = 5432
unix_socket_directories = '$socket'
shared_buffers = 32MB
dynamic_shared_memory_type = mmap
max_wal_size = ${SCRATCH_LOG_KB}kB
min_wal_size = 32MB
wal_init_zero = off
fsync = off
autovacuum = off
max_worker_processes = 0
max_logical_replication_workers = 0
restart_after_crash = off
hot_standby = off
restore_command = 'sh "\$CONFIG_DIR/archive/replay.sh" segment %f %p'
recovery_target_timeline = $timeline
recovery_target_lsn = '$1'
recovery_target_inclusive = $2
recovery_target_action = promote
EOF
}

# PostgreSQL fails if the log ends before the target. If memory runs out, the kernel takes this server first.
replay() { # BASE TARGET IS_INCLUSIVE
    tar --zstd -xf "$scratch/files/$1" -C "$scratch/data" || fail_as_broken "its base backup is damaged"
    rm -f "$scratch/data/standby.signal" "$scratch/data/postgresql.auto.conf"
    write_settings "$2" "$3" >"$scratch/data/postgresql.conf"
    echo "local all all trust" >"$scratch/data/pg_hba.conf"
    touch "$scratch/data/recovery.signal"
    [ "$timeline" = 1 ] || echo "${history##*/}" >>"$scratch/path"
    { echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null || :
    setpriv --pdeathsig QUIT "$bin/postgres" -D "$scratch/data" >"$scratch/log" 2>&1 &
    server=$!
    until grep -qs '^ready' "$scratch/data/postmaster.pid"; do
        if ! kill -0 $server 2>/dev/null; then
            tail "$scratch/log" >&2
            fail_as_broken "$(sed -n 's/.*\(FATAL\|PANIC\):  *//p' "$scratch/log" | head -n 1 | grep . || echo "its server was killed")"
        fi
        require_room 0
        sleep 0.1
    done
    export PGHOST="$socket" PGPORT=5432 PGUSER=postgres
}

# ---- going back to a time ----

# Prints the position of the last commit before the first one that is later than TIME, if there is one.
# Stopping only at that later one would be too late for DROP DATABASE, which removes its files before it commits.
find_last_commit() { # FROM TO TIME
    [ "$1" -lt "$2" ] || return 0
    for name in $(index path "$1 $2"); do # pg_waldump reads only one timeline
        require_room $SEGMENT_KB
        unpack_segment "$name" "$scratch/scan/00000001${name#????????}" || fail_as_broken "$name is damaged"
    done
    TZ=UTC "$bin/pg_waldump" --path="$scratch/scan" --rmgr=Transaction --start="$(format_position "$1")" \
        --end="$(format_position "$2")" >"$scratch/commits" 2>"$scratch/log" ||
        grep -q 'could not find a valid record after' "$scratch/log" || # both marks are within one record
        fail_as_broken "$(tail -n 1 "$scratch/log")"
    sed -n 's/.* lsn: \([^,]*\),.* desc: COMMIT\(_PREPARED [0-9]*:\)\{0,1\} /\1 /p' "$scratch/commits" |
        awk -v limit="$(date -ud "@$3" '+%F %T.%6N')" '
            $2 " " $3 > limit { is_over = 1 }
            !is_over { found = $1 }
            END { print found }'
    rm -r "$scratch/scan" "$scratch/commits"
}

has_archive() {
    [ "$days" != 0 ] && [ -d "$files" ]
}

refuse_time() { # TIME
    spans=$(index spans | while read -r from to; do printf ', and %s to %s' "$(format_time "$from")" "$(format_time "$to")"; done)
    [ -n "$spans" ] || fail "PostgreSQL's log archive has no usable base backup. See: status" 3
    fail "PostgreSQL cannot go back to $(format_time "$1"). Its log archive has ${spans#, and }" 3
}

export_database() { # DATABASE TIME
    echo "$2" | grep -qxE '[0-9]{1,11}([.][0-9]{1,9})?' || fail "the time must be in Unix seconds, such as 1798792200.5"
    seconds=${2%.*}
    fraction=${2#"$seconds"}
    has_archive || fail "PostgreSQL has no log archive, as with ARCHIVE_DAYS=0. Restore a dump" 3
    open_scratch
    extend_log >/dev/null
    sample
    read -r base moment from to skew <<EOF
$(index plan "$2")
EOF
    [ -n "$base" ] || refuse_time "$2"
    hold_files "$base"
    [ "$moment" -eq "$seconds" ] || fraction=.999999 # a future time means the present
    commit=$(find_last_commit "$from" "$to" "$((moment - skew))$fraction")
    if [ -n "$commit" ]; then replay "$base" "$commit" on; else replay "$base" "$(format_position "$from")" off; fi
    count=$(echo "SELECT count(*) FROM pg_database WHERE datname = :'name'" | sql -v name="$1")
    [ "$count" = 1 ] || fail "the database $1 did not exist at $(format_time "$moment"). Choose another time" 4
    bash "$CONFIG_DIR/dump.sh" "$bin" "$1" --compress=1 --lock-wait-timeout=10s
    echo "covey-moment: $moment" >&2
}

verify() {
    open_scratch
    sample
    target=$(index last)
    base=$(index bases | awk -v promised="$(load promised)" -v target="$target" '
        $4 && $2 >= promised + 0 && $2 <= target && !found++ { print $1 }')
    [ -n "$base" ] || { echo "the log archive has nothing to replay" && return; } # maintain.sh reports why
    hold_files "$base"
    replay "$base" "$(format_position "$target")" off
    count=$(sql -c 'SELECT count(*) FROM pg_database WHERE NOT datistemplate')
    echo "the log archive replays: $count databases, from $base to $(format_position "$target")"
}

verb=${1:-}
case $verb in
history) if has_archive; then sample && index spans; fi ;;
export) export_database "$2" "$3" ;;
verify) verify ;;
segment) grep -qxF "$2" "$scratch/path" && unpack_segment "$2" "$3" ;;
*) fail "usage: replay.sh history | export DATABASE TIME | verify" 2 ;;
esac
