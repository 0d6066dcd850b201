#!/bin/sh
# PostgreSQL as one of a pair (docs/postgresql-failover.md): pair.sh init|run|follow|keeps-up|pair|alone|carry
# Covey decides which copy is the primary; this script only carries that out. Its settings are in
# $HOME/pair, so that $HOME/data stays a folder that postgres.sh can run alone.
# Replication logs in as covey_replication with $REPLICATION_PASSWORD, over TLS. The superuser covey_pair
# carries changed settings between the Pis; its password is derived from that one.
set -eu
umask 077
data=$HOME/data
settings=$HOME/pair
FULL_KB=1024  # a primary with less free space than this hands over to its standby
ROOM_KB=65536 # and a standby needs this much to start
STALL_S=4     # a standby whose replay stands still for this long could not take over
LAG_S=30      # nor could one whose replay is this far behind, within the timeout of "alone"
ARCHIVE_S=20  # a standby fetches the log archive for this long before it starts, and the rest afterwards
CARRIED='postgresql.conf postgresql.auto.conf pg_hba.conf pg_ident.conf'
ALTERED=postgresql.auto.conf # where ALTER SYSTEM writes
# A standby stops replaying if one of these is lower than on the primary.
LIMITS='max_connections max_worker_processes max_wal_senders max_prepared_transactions max_locks_per_transaction'
# The owner's defaults must not stop the hooks.
OPTIONS='-c default_transaction_read_only=off -c statement_timeout=0'

fail() {
    echo "$*" >&2
    exit 1
}

newest_bin() {
    printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1
}

# A data folder belongs to the version that made it.
use_own_version() {
    read -r major <"$data/PG_VERSION"
    bin=/usr/lib/postgresql/$major/bin
}

word_size() { # the class in the server's ELF header
    echo $((32 * $(od -An -tu1 -j4 -N1 "$bin/postgres")))
}

free_kb() {
    echo $(($(stat -f -c '%a * %S / 1024' "$HOME")))
}

sql() { # statements on standard input
    use_own_version
    PGOPTIONS=$OPTIONS "$bin/psql" -qAtX -v ON_ERROR_STOP=1 -v standby="${PAIR_STANDBY:-}" -h "$settings" -p "$PORT" postgres
}

# The certificate is self-signed. Channel binding proves that its owner knows the password.
primary() {
    echo "host=$PAIR_PRIMARY_HOST port=$PAIR_PRIMARY_PORT user=$PGUSER sslmode=require" \
        "channel_binding=require connect_timeout=10 keepalives_idle=10 keepalives_interval=5 tcp_user_timeout=30000"
}

pair_password() {
    printf 'covey_pair %s' "$REPLICATION_PASSWORD" | sha256sum | cut -d' ' -f1
}

remember_password() {
    pair_password >"$settings/password.new"
    cmp -s "$settings/password.new" "$settings/password" ||
        { sync "$settings/password.new" && mv "$settings/password.new" "$settings/password"; }
    rm -f "$settings/password.new"
}

# After a new password is sealed, the standby restarts first, while the primary still has the old one.
# It then logs in as covey_pair with the password that it remembers, until it has taken over.
log_in() { # current|remembered
    export PGUSER=covey_replication PGPASSWORD="$REPLICATION_PASSWORD"
    [ "$1" = current ] || PGUSER=covey_pair PGPASSWORD=$(cat "$settings/password")
}

# ---- the server ----

init() {
    if [ ! -s "$data/PG_VERSION" ] && [ -d "$data.former" ]; then
        fail "this Pi has no complete copy but its earlier one: start the other Pi, or rename data.former to data"
    elif [ ! -s "$data/PG_VERSION" ] && [ -d "$data.copy" ]; then
        fail "this Pi has no complete copy of the database: start the other Pi, which has one"
    fi
    exec /bin/sh "$CONFIG_DIR/postgres.sh" init
}

write_wait_setting() { # NAME, or nothing
    echo "synchronous_standby_names = '$1'" >"$settings/wait.new"
    mv "$settings/wait.new" "$settings/wait.conf"
}

write_settings() {
    mkdir -p "$settings"
    /bin/sh "$CONFIG_DIR/postgres.sh" prepare
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=postgres \
        -keyout "$settings/server.key" -out "$settings/server.crt" 2>"$settings/openssl.log" ||
        fail "openssl cannot make a certificate: $(tail -n 1 "$settings/openssl.log")"
    cat - "$data/pg_hba.conf" >"$settings/pg_hba.conf" <<EOF
hostssl replication covey_replication samenet scram-sha-256
host replication covey_replication all reject
host all covey_replication all reject
hostssl postgres,covey_rewind,replication covey_pair samenet scram-sha-256
host all,replication covey_pair all reject
EOF
    cat >"$settings/postgresql.conf" <<EOF
include '$data/postgresql.conf'
# No replication slot: this is all the log that is kept for an absent standby.
wal_keep_size = 128MB
# A copy in progress and the log archive have temporary slots.
max_slot_wal_keep_size = 1GB
wal_sender_timeout = 6s
wal_receiver_timeout = 6s
wal_retrieve_retry_interval = 1s
# A query on the standby is cancelled before it holds up the replay.
max_standby_streaming_delay = 2s
include_if_exists '$HOME/settings/settings.conf'
include 'wait.conf'
covey.word_size = $(word_size)
EOF
    write_wait_setting ''
}

configured() { # NAME: its value by the configuration files
    "$bin/postgres" -D "$data" -c config_file="$settings/postgresql.conf" -C "$1" 2>"$settings/check.log" || {
        cat "$settings/check.log" >&2
        fail "$(sed -n 's/.*\(LOG\|FATAL\):  *//p' "$settings/check.log" | head -n 1 | sed "s|$HOME/[a-z]*/||")"
    }
}

replayed() { # NAME: its value on the primary whose log this folder has replayed last
    LC_ALL=C "$bin/pg_controldata" "$data" | sed -n "s/^$(echo "$1" | sed s/transaction/xact/) setting: *//p"
}

on_primary() { # NAME: its value when "follow" ran, or else 0
    grep -s "^$1 " "$settings/primary" | cut -d' ' -f2 | grep . || echo 0
}

# Sets $raised to the options that give a standby no lower limits than its primary has or had.
raise_limits() {
    raised=
    for name in $LIMITS; do
        own=$(configured "$name")
        needed=$(printf '%s\n' "$(replayed "$name")" "$(on_primary "$name")" | sort -n | tail -n 1)
        [ "$own" -ge "$needed" ] || raised="$raised -c $name=$needed"
    done
}

# Only a primary can lower a limit. So this returns when "alone" has promoted the server and stopped it.
run_raised() { # COMMAND...
    echo "the standby keeps the primary's higher limits until it takes over:$raised"
    touch "$settings/raised"
    # shellcheck disable=SC2086 # a list of options
    "$@" $raised &
    server=$!
    stopped=false
    trap 'stopped=true; kill -INT $server' INT TERM
    trap 'stopped=true; kill -QUIT $server' QUIT
    while status=0 && wait $server || status=$?; kill -0 $server 2>/dev/null; do :; done
    trap - INT TERM QUIT
    if $stopped || [ ! -e "$settings/lower" ]; then exit "$status"; fi
    rm "$settings/lower" "$settings/raised"
}

# What safety depends on is on the command line, where ALTER SYSTEM cannot change it. A server that
# restarted by itself would show commits that were still waiting for the standby.
run() {
    use_own_version
    [ -x "$bin/postgres" ] || exec /bin/sh "$CONFIG_DIR/postgres.sh" run # says what to install
    write_settings
    rm -f "$settings/lower" "$settings/raised" "$settings/announced"
    [ ! -d "$CONFIG_DIR/archive" ] || /bin/sh "$CONFIG_DIR/postgres.sh" archive $$
    source=
    if [ "$PAIR_ROLE" = standby ]; then
        log_in "$(cat "$settings/login" 2>/dev/null || echo current)"
        source="$(primary) application_name=$PAIR_COPY"
    fi
    [ "$HOST" = 0.0.0.0 ] || HOST=$HOST,127.0.0.1 # a port is bound once
    set -- "$bin/postgres" -D "$data" -c config_file="$settings/postgresql.conf" -c listen_addresses="$HOST" \
        -p "$PORT" -c unix_socket_directories="/tmp,$settings" -c primary_conninfo="$source" \
        -c hba_file="$settings/pg_hba.conf" -c ssl=on -c ssl_cert_file="$settings/server.crt" \
        -c ssl_key_file="$settings/server.key" -c fsync=on -c full_page_writes=on -c synchronous_commit=on \
        -c restart_after_crash=off -c hot_standby=on -c recovery_min_apply_delay=0 -c primary_slot_name=
    # After a rewind, one sync for each file would take a card longer than a standby has for catching up.
    set -- "$@" -c recovery_init_sync_method=syncfs
    set -- env LD_PRELOAD="$(/bin/sh "$CONFIG_DIR/postgres.sh" preload)" "$@"
    if [ -e "$data/standby.signal" ]; then
        raise_limits
        [ -z "$raised" ] || run_raised "$@"
    fi
    exec "$@"
}

# ---- carrying ALTER SYSTEM and edited files between the Pis: the standby does it ----

admin() { # statements on standard input
    (log_in remembered && PGOPTIONS=$OPTIONS "$bin/psql" -qAtXw -F ' ' -v ON_ERROR_STOP=1 "$(primary) dbname=postgres")
}

checksum() { # NAME
    md5sum <"$data/$1" | cut -d' ' -f1
}

# A statement whose text is the file, and not a COPY of it, so that a broken connection writes nothing.
# This and replace_file fail if the file has changed since the comparison. The next probe compares again.
send_file() { # NAME, CHECKSUM of the primary's
    printf '%s\n' "COPY (SELECT '$(base64 -w0 "$data/$1")')" \
        "TO PROGRAM 'base64 -d >$1.sent && sync $1.sent && cat $1 2>/dev/null | md5sum | grep -q $2 && mv $1.sent $1';" \
        "SELECT FROM pg_reload_conf();" | admin
}

fetch_file() { # NAME: writes the primary's to NAME.sent
    text=$(echo "SELECT encode(pg_read_binary_file('$1'), 'base64')" | admin) &&
        echo "$text" | base64 -d >"$data/$1.sent"
}

replace_file() { # NAME, its CHECKSUM: with NAME.sent
    sync "$data/$1.sent" && [ "$(checksum "$1")" = "$2" ] && mv "$data/$1.sent" "$data/$1"
}

last_altered() { # prints $ALTERED as it was at the last comparison
    sed -n 's/^> //p' "$data/carried"
}

# Whether both Pis have changed $ALTERED, and its earlier text is known. An older script did not keep that.
needs_merge() { # NAME, its CHECKSUM here, its CHECKSUM at the last comparison
    [ "$1" = $ALTERED ] && [ "$2" != "$3" ] && last_altered | md5sum | grep -q "^$3 "
}

# Gives the primary's $ALTERED.sent each setting that only this Pi has set or reset.
merge_altered() {
    merged=$(last_altered | awk '
        { name = match($0, /^[ \t]*[A-Za-z0-9_.]+/) ? tolower(substr($0, 1, RLENGTH)) : ""; gsub(/[ \t]/, "", name) }
        name == "" { if (side == "theirs") print; next }
        { line[side, name] = $0 }
        !(name in seen) { seen[name]; names[++count] = name }
        END {
            for (i = 1; i <= count; i++) {
                side = line["theirs", names[i]] == line["last", names[i]] ? "own" : "theirs"
                if (line[side, names[i]] != "") print line[side, names[i]]
            }
        }' side=last - side=own "$data/$ALTERED" side=theirs "$data/$ALTERED.sent") &&
        printf '%s\n' "$merged" >"$data/$ALTERED.sent"
}

# The file "carried" has the checksums at the last comparison, so it tells which Pi has changed a file
# since. If both have, the primary's counts, and the other is kept as NAME.replaced. ALTER SYSTEM's file
# is compared setting by setting, so "carried" also has its lines, each after "> ".
# Before the first comparison, the newer file counts.
carry_settings() { # running|stopped
    [ -e "$data/carried" ] || touch "$data/carried"
    files=$(admin <<EOF
SELECT name, md5(coalesce(pg_read_binary_file(name, 0, 1000000, true), '')),
       extract(epoch FROM (pg_stat_file(name, true)).modification)::bigint
FROM unnest(string_to_array('$CARRIED carried', ' ')) AS name
EOF
    ) || return 1
    sums=
    while read -r name theirs time; do
        own=$(checksum "$name")
        last=$(sed -n "s/^$name //p" "$data/carried")
        if [ "$name" = carried ]; then
            sums=$(echo "$sums" && sed 's/^/> /' "$data/$ALTERED")
            [ "$(cat "$data/carried")" = "$sums" ] || printf '%s\n' "$sums" >"$data/carried"
            [ "$(checksum carried)" = "$theirs" ] || send_file carried "$theirs" || return 1
        elif [ "$own" = "$theirs" ]; then
            :
        elif [ "$last" = "$theirs" ] || { [ -z "$last" ] && [ "$(stat -c %Y "$data/$name")" -gt "${time:-0}" ]; }; then
            send_file "$name" "$theirs" || return 1
            echo "$name was changed on this Pi, and is carried over to the primary"
        elif needs_merge "$name" "$own" "$last"; then
            cp "$data/$name" "$settings/$name.replaced"
            { fetch_file "$name" && merge_altered && replace_file "$name" "$own"; } || return 1
            [ "$1" = stopped ] || echo "SELECT FROM pg_reload_conf()" | sql
            own=$(checksum "$name")
            send_file "$name" "$theirs" || return 1
            echo "$name was changed on both Pis, and is merged; the primary's value counts where both have set one"
        else
            [ "$own" = "$last" ] || cp "$data/$name" "$settings/$name.replaced"
            { fetch_file "$name" && replace_file "$name" "$own"; } || return 1
            echo "$name was changed on the primary, and is carried over to this Pi"
            own=$theirs
            [ "$1" = stopped ] || echo "SELECT FROM pg_reload_conf()" | sql
        fi
        sums="${sums:+$sums
}$name $own"
    done <<EOF
$files
EOF
}

# Runs at each probe. The primary puts a checksum of its files into the database, where the standby reads it.
# So the standby connects only while the files differ.
watch_settings() {
    # shellcheck disable=SC2086 # a list of names
    state="settings $(cd "$data" && md5sum $CARRIED carried 2>/dev/null | md5sum | cut -d' ' -f1)"
    if [ -e "$data/standby.signal" ]; then
        announced=$(echo "SELECT shobj_description(to_regrole('covey_pair'), 'pg_authid')" | sql)
        [ "$announced" = "$state" ] || carry_settings running
    elif [ -e "$data/carried" ] && ! grep -qsxF "$state" "$settings/announced"; then
        echo "SET synchronous_commit = off; COMMENT ON ROLE covey_pair IS '$state'" | sql
        echo "$state" >"$settings/announced"
    fi
}

# ---- on the standby ----

ask_primary() { # current|remembered: sets $found to its version, its word size and its limits
    log_in "$1"
    login=$1
    # shellcheck disable=SC2086 # a list of names
    found=$(printf 'SHOW %s;\n' server_version_num covey.word_size $LIMITS |
        "$bin/psql" -qAtXw -v ON_ERROR_STOP=1 "$(primary) replication=true" 2>&1)
}

# Sets bin to the primary's major version. Physical replication works with no other.
match_primary() {
    bin=$(newest_bin)
    [ -x "$bin/postgres" ] || fail "this Pi has no PostgreSQL: apt-get install postgresql"
    if ! ask_primary current; then
        refusal=$(echo "$found" | sed 's/.*failed: \(FATAL: *\)\{0,1\}//;q')
        { [ -s "$settings/password" ] && ask_primary remembered; } || fail "cannot log in to the primary: $refusal"
    fi
    major=$(($(echo "$found" | sed -n 1p) / 10000))
    bits=$(echo "$found" | sed -n 2p)
    here=$(basename "$(dirname "$bin")")
    bin=/usr/lib/postgresql/$major/bin
    [ -x "$bin/postgres" ] ||
        fail "the primary runs PostgreSQL $major and this Pi has $here: a pair needs the same major version"
    [ "$(word_size)" = "$bits" ] ||
        fail "the primary runs a $bits-bit PostgreSQL and this Pi a $(word_size)-bit one: a pair needs the same word size"
}

note_primary() { # for "run"
    mkdir -p "$settings"
    echo "$login" >"$settings/login"
    [ "$login" != current ] || remember_password
    echo "$found" | awk -v names="$LIMITS" 'BEGIN { split(names, name) } NR > 2 { print name[NR - 2], $0 }' >"$settings/primary"
}

# A copy that does not fit would fill the card for all apps at each try. A primary that does not tell its
# size, as one with an older script, is copied all the same.
require_room_for_copy() {
    size_kb=$(echo "SELECT sum(pg_database_size(oid))::bigint / 1024 FROM pg_database" | admin) || return 0
    needed_kb=$((size_kb + ROOM_KB))
    [ "$(free_kb)" -ge $needed_kb ] ||
        fail "a copy of the primary needs $((needed_kb / 1024)) MB of free space: make room, or shrink a database"
}

# The copy gets its name only when it is complete. The folder before it is kept until the next copy.
copy_primary() {
    [ ! -d "$data" ] || rm -rf "$data.former"
    discard_unfinished_copy
    echo "SET synchronous_commit = local; SET client_min_messages = warning;
          DROP DATABASE IF EXISTS covey_rewind WITH (FORCE)" | admin || : # left by a power cut in rewind.sh
    require_room_for_copy
    said=$("$bin/pg_basebackup" -d "$(primary)" -D "$data.copy" --no-password --no-manifest --checkpoint=fast \
        --compress=server-zstd:1 --max-rate="${COPY_RATE:-32M}" 2>&1) || {
        echo "$said" >&2
        fail "the copy failed: $(echo "$said" | sed -n '/error: /{s/.*: //p;q;}')"
    }
    [ ! -d "$data" ] || mv "$data" "$data.former"
    mv "$data.copy" "$data"
}

# Whether the folder can only start with a limit that neither the primary nor the settings have any more.
has_former_limits() {
    for name in $LIMITS; do
        own=$(configured "$name") || exit 1
        [ "$(replayed "$name")" -le "$own" ] || [ "$(replayed "$name")" -le "$(on_primary "$name")" ] || return 0
    done
    return 1
}

# Without a data folder, the empty one stays, so that "init" never makes a new database.
discard_unfinished_copy() {
    rm -rf "$settings/rewind"
    mkdir -p "$data.copy"
    find "$data.copy" -mindepth 1 -delete
    [ ! -d "$data" ] || rmdir "$data.copy"
}

rewind() {
    [ -e "$CONFIG_DIR/rewind.sh" ] && (log_in remembered && /bin/sh "$CONFIG_DIR/rewind.sh" "$bin" "$(primary)")
}

follow() {
    match_primary
    discard_unfinished_copy
    [ "$(free_kb)" -ge $ROOM_KB ] || fail "the disk is full: a standby needs $((ROOM_KB / 1024)) MB of free space"
    note_primary
    # PostgreSQL itself refuses to stream onto a folder that has diverged. Covey then asks for a copy.
    clean=no
    if grep -qsx "$major" "$data/PG_VERSION"; then
        carry_settings stopped || echo "the settings are carried over later"
        write_settings
        if ! has_former_limits && { [ "$PAIR_CLEAN" = yes ] || rewind; }; then clean=yes; fi
    fi
    [ "$clean" = yes ] || copy_primary
    touch "$data/standby.signal"
    sync "$data/standby.signal" "$data" "$HOME"
    if [ "$clean" != yes ] && [ -d "$CONFIG_DIR/archive" ]; then
        timeout $ARCHIVE_S sh "$CONFIG_DIR/archive/exchange.sh" first || echo "the log archive is copied later"
    fi
}

# ---- on the primary ----

# Whether the standby's replay has been at this position for STALL_S, with more to replay.
has_stalled() { # POSITION, or nothing
    note=/tmp/covey-replay.$PORT # in memory
    read -r now _ </proc/uptime
    if [ -z "$1" ]; then
        [ ! -e "$note" ] || rm "$note"
    elif [ -e "$note" ] && read -r since seen <"$note" && [ "$seen" = "$PAIR_STANDBY $1" ]; then
        [ $((${now%.*} - since)) -lt $STALL_S ] || return 0
    else
        echo "${now%.*} $PAIR_STANDBY $1" >"$note"
    fi
    return 1
}

# Exit status 0: the standby streams, replays and is close behind; 1: it does not; 2: this server is unwell.
# A log that ends with a page may end within a record, which cannot be replayed yet.
keeps_up() {
    row=$(sql <<EOF
SELECT coalesce(
    (SELECT CASE WHEN state <> 'streaming' OR coalesce(behind, 0) > 16 * 2 ^ 20 AND sync_state <> 'sync'
                 THEN 'catching up, ' || pg_size_pretty(coalesce(behind, 0)) || ' behind'
                 WHEN replay_lsn < flush_lsn AND replay_lag > interval '$LAG_S s'
                 THEN 'its replay is ' || pg_size_pretty(flush_lsn - replay_lsn) || ' behind' ELSE sync_state END
            || CASE WHEN replay_lsn < flush_lsn AND (flush_lsn - '0/0') % 8192 <> 0 THEN '|' || replay_lsn ELSE '|' END
     FROM pg_stat_replication, pg_wal_lsn_diff(pg_current_wal_flush_lsn(), flush_lsn) AS behind
     WHERE application_name = :'standby' ORDER BY backend_start DESC LIMIT 1),
    (SELECT pg_size_pretty(backup_streamed) || ' of ' || pg_size_pretty(backup_total) || ', ' ||
            100 * backup_streamed / nullif(backup_total, 0) || '%|'
     FROM pg_stat_progress_basebackup WHERE backup_total IS NOT NULL LIMIT 1),
    'not connected|')
EOF
    ) || exit 2
    state=${row%|*}
    ! has_stalled "${row#*|}" || state="its replay has stopped at ${row#*|}: agentctl logs ${INSTANCE%.*}"
    case $state in
    async)
        ! grep -q "'$PAIR_STANDBY'" "$settings/wait.conf" ||
            { echo "commits do not wait for it: ALTER SYSTEM has changed synchronous_standby_names" && exit 1; }
        ;;
    sync) [ "$(free_kb)" -ge $FULL_KB ] || { echo "the disk is full" && exit 2; } ;;
    *) echo "$state" && exit 1 ;;
    esac
}

# A reload is asynchronous. Once a new session sees the value, every process has been signalled.
set_wait() { # NAME, or nothing
    write_wait_setting "$1"
    if grep -qi '^ *synchronous_standby_names' "$data/postgresql.auto.conf"; then
        echo "ALTER SYSTEM RESET synchronous_standby_names" | sql
    fi
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        shown=$(echo "SHOW synchronous_standby_names; SELECT FROM pg_reload_conf();" | sql)
        [ "$shown" != "$1" ] || return 0
    done
    fail "synchronous_standby_names does not change: remove it from postgresql.auto.conf"
}

# Commits wait only once the checkpointer has read the setting, whatever sync_state says. It does
# so between two checkpoints at the latest. The last check holds even if this commit's wait is
# cancelled, which PostgreSQL reports as success.
pair() {
    set_wait "$PAIR_STANDBY"
    state=$(sql <<'EOF'
SET synchronous_commit = on;
CHECKPOINT;
CHECKPOINT;
SELECT pg_logical_emit_message(true, 'covey', 'pair') AS written \gset
SELECT bool_or(flush_lsn >= :'written'), :'written' FROM pg_stat_replication WHERE application_name = :'standby';
EOF
    )
    [ "${state%|*}" = t ] || fail "the standby has not confirmed the last commit"
    for pause in 0 0.1 0.2 0.4 0.8 1 1 1; do
        sleep $pause
        done=$(echo "SELECT bool_or(replay_lsn >= '${state#*|}') FROM pg_stat_replication
                     WHERE application_name = :'standby'" | sql)
        [ "$done" != t ] || return 0
    done
    fail "the standby has not replayed the last commit: agentctl logs ${INSTANCE%.*}"
}

# The server is alone, so a restart shows no commit that was waiting. run_raised starts it again.
lower_limits() {
    promote | sql
    touch "$settings/lower"
    kill -INT "$(head -n 1 "$data/postmaster.pid")"
    use_own_version
    while [ -e "$settings/raised" ] || ! "$bin/pg_isready" -q -h "$settings" -p "$PORT"; do sleep 0.05; done
}

# pg_promote's own wait looks only ten times a second.
promote() {
    cat <<'EOF'
DO $$ BEGIN
    IF pg_is_in_recovery() THEN PERFORM pg_promote(false); END IF;
    WHILE pg_is_in_recovery() LOOP PERFORM pg_sleep(0.005); END LOOP;
END $$;
EOF
}

# The passwords are those of this process's manifest. The last commit shows that nothing waits.
alone() {
    set_wait ''
    [ ! -e "$settings/raised" ] || lower_limits
    {
        promote
        /bin/sh "$CONFIG_DIR/postgres.sh" roles
        cat <<EOF
SET log_statement = none;
SET log_min_duration_statement = -1;
SET log_min_error_statement = panic;
\\getenv password REPLICATION_PASSWORD
SELECT format('CREATE ROLE %I', name) FROM unnest('{covey_replication,covey_pair}'::text[]) AS name
WHERE to_regrole(name) IS NULL \\gexec
BEGIN;
ALTER ROLE covey_replication LOGIN REPLICATION PASSWORD :'password';
ALTER ROLE covey_pair LOGIN SUPERUSER PASSWORD '$(pair_password)';
COMMIT;
EOF
    } | sql
    remember_password || : # a full disk must not prevent a failover
    [ ! -e "$CONFIG_DIR/links.sh" ] || /bin/sh "$CONFIG_DIR/postgres.sh" links
}

case ${1:-} in
init) init ;;
run) run ;;
follow) follow ;;
keeps-up) keeps_up ;;
pair) pair ;;
alone) alone ;;
admin) use_own_version && admin ;; # for archive/exchange.sh
carry) use_own_version && watch_settings ;;
*) echo "usage: pair.sh init|run|follow|keeps-up|pair|alone|carry" >&2 && exit 2 ;;
esac
