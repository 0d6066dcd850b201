#!/bin/sh
# PostgreSQL of Debian's package as a workload (docs/postgresql.md): postgres.sh COMMAND
#   init      makes the data folder if there is none, with the user $POSTGRES_USER and the database $POSTGRES_DB
#   run       starts the server with settings.conf
#   ready     the probe, which logs in; the first one after a start gives the users their sealed passwords
#   writable  the probe that says why apps cannot write
#   restore   makes a data folder with the newest installed PostgreSQL, and loads the dump in $BACKUP_DIR
#   verify    starts a restored folder and queries each of its databases
#   export    dumps the stopped server's folder to $BACKUP_DIR, for "agentctl data move --all --convert"
#   initdb    makes the empty cluster for "import", while the old server still runs
#   import    as restore, but fails unless every database loads
#   try       loads the dump of one database in a new server, for db.sh
#   prepare, preload, session, roles, links, archive   the parts that pair.sh and links.sh need too
set -eu
umask 077
data=$HOME/data
settings=$HOME/settings

fail() {
    echo "$*" >&2
    exit 1
}

newest_bin() {
    printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1
}

# A data folder belongs to the version that made it.
if [ -s "$data/PG_VERSION" ]; then
    read -r major <"$data/PG_VERSION"
    bin=/usr/lib/postgresql/$major/bin
    [ -x "$bin/postgres" ] ||
        fail "the database is intact, but needs PostgreSQL $major: apt-get install postgresql-$major, or agentctl data move --all --convert"
else
    bin=$(newest_bin)
    [ -x "$bin/postgres" ] || fail "this Pi has no PostgreSQL: apt-get install postgresql"
fi

quote() {
    printf %s "$1" | sed "s/$2/$2$2/g"
}

create_cluster() { # FOLDER
    "$bin/initdb" -D "$1" --username=postgres --auth-local=peer --auth-host=scram-sha-256 \
        --encoding=UTF8 --locale=C.UTF-8 --data-checksums --no-sync >/dev/null
    echo "host all all samenet scram-sha-256" >>"$1/pg_hba.conf"
}

first_start() {
    rm -rf "$data.new"
    create_cluster "$data.new"
    if [ -n "${POSTGRES_PASSWORD:-}" ]; then
        user=$(quote "$POSTGRES_USER" '"')
        {
            echo "CREATE ROLE \"$user\" LOGIN PASSWORD '$(quote "$POSTGRES_PASSWORD" "'")';"
            echo "CREATE DATABASE \"$(quote "$POSTGRES_DB" '"')\" OWNER \"$user\";"
        } | "$bin/postgres" --single -D "$data.new" postgres >/dev/null
    fi
    # Only a whole one gets the name: what a power cut left is made anew.
    sync -f "$data.new"
    mv "$data.new" "$data"
}

# ---- before each start ----

# After a power cut a lock file may be empty, or its number may belong to another process by now.
# PostgreSQL refuses to start in both cases.
remove_stale_locks() {
    for lock in "$data/postmaster.pid" "$HOME"/pair/.s.PGSQL.*.lock; do
        [ -e "$lock" ] || continue
        pid=$(head -n 1 "$lock" | tr -cd 0-9)
        if ! grep -qsx postgres "/proc/${pid:-0}/comm" ||
            [ "$(readlink "/proc/$pid/cwd")" != "$(realpath "$data")" ]; then
            rm -f "$lock"
        fi
    done
}

# PostgreSQL prefers a value of ALTER SYSTEM, which would leave the one in Git without effect.
take_settings_from_git() {
    mkdir -p "$settings"
    if [ -e "$CONFIG_DIR/settings.conf" ]; then
        LC_ALL=C sed '1s/^\xef\xbb\xbf//' "$CONFIG_DIR/settings.conf" # Notepad's byte order mark
    fi >"$settings/settings.conf"
    altered=$data/postgresql.auto.conf
    [ -e "$altered" ] || return 0
    awk '{ name = match($0, /^[ \t]*[A-Za-z0-9_.]+/) ? tolower(substr($0, 1, RLENGTH)) : ""; gsub(/[ \t]/, "", name) }
        FILENAME == ARGV[1] { in_git[name]; next }
        name != "" && name in in_git { print "settings.conf replaces ALTER SYSTEM SET " $0 >"/dev/stderr"; next }
        { print }' "$settings/settings.conf" "$altered" >"$altered.new"
    cmp -s "$altered" "$altered.new" || { sync "$altered.new" && mv "$altered.new" "$altered"; }
    rm -f "$altered.new"
}

# Tells Covey that the folder belongs to this system (docs/design/data-formats.md). After an upgrade in place, it
# does not: it still runs with the earlier release's PostgreSQL.
note_system() {
    [ "$bin" = "$(newest_bin)" ] || return 0
    system="$(sed -n 's/^VERSION_ID=//p' /etc/os-release | tr -d '"') $(getconf LONG_BIT)"
    grep -qsxF "$system" "$HOME/.covey-debian" || echo "$system" >"$HOME/.covey-debian" || :
}

# Prints LD_PRELOAD for the server, with the library that keeps one query from using up its memory or the card.
preload() {
    IFS=:
    for folder in $PATH /usr/libexec/covey; do
        [ ! -r "$folder/query-limits.so" ] || { echo "$folder/query-limits.so${LD_PRELOAD:+ $LD_PRELOAD}" && return; }
    done
    echo "this Pi has no query-limits.so, so one large query can end all sessions: upgrade Covey" >&2
    echo "${LD_PRELOAD:-}"
}

# Prints the settings of a session that sets passwords. No log or statistic may keep one.
session() {
    cat <<'SQL'
SET default_transaction_read_only = off;
SET statement_timeout = 0;
SET log_statement = none;
SET log_min_duration_statement = -1;
SET log_min_error_statement = panic;
SET pg_stat_statements.track = none;
SET password_encryption = 'scram-sha-256';
SQL
}

# Prints the statements that give the users their passwords.
roles() {
    session
    [ -z "${POSTGRES_PASSWORD:-}" ] || cat <<'SQL'
\getenv user POSTGRES_USER
\getenv database POSTGRES_DB
\getenv password POSTGRES_PASSWORD
SELECT format('CREATE ROLE %I LOGIN', :'user'),
       (SELECT format('CREATE DATABASE %I OWNER %I', :'database', :'user')
        WHERE :'database' NOT IN (SELECT datname FROM pg_database))
WHERE :'user' NOT IN (SELECT rolname FROM pg_roles) \gexec
ALTER ROLE :"user" PASSWORD :'password';
SQL
    [ -z "${BACKUP_PASSWORD:-}" ] || cat <<'SQL'
\getenv password BACKUP_PASSWORD
SELECT CASE WHEN to_regrole('covey_backup') IS NULL THEN 'CREATE' ELSE 'ALTER' END AS verb \gset
:verb ROLE covey_backup LOGIN SUPERUSER PASSWORD :'password';
SQL
}

# A link that fails must not keep the server from the other apps.
links() {
    [ ! -e "$CONFIG_DIR/links.sh" ] || sh "$CONFIG_DIR/links.sh" apply || echo "the linked apps' logins were not updated" >&2
}

# The recorder must not be a child of the server, which would take its failure for a crash.
# A background job would ignore the stop signal.
start_archive() { # PID of the server
    [ ! -d "$CONFIG_DIR/archive" ] || (env --default-signal sh "$CONFIG_DIR/archive/record.sh" beside "$1" &)
}

# ---- a single server ----

# The users of a former pair may no longer log in.
set_passwords() {
    {
        echo "SET synchronous_commit = local;"
        roles
        cat <<'SQL'
SELECT format('ALTER ROLE %I NOLOGIN', rolname) FROM pg_roles WHERE rolname IN ('covey_pair', 'covey_replication') \gexec
SQL
    } | "$bin/psql" -qAtX -v ON_ERROR_STOP=1 -h /tmp -p "$PORT" postgres
    links
    rm -f "$settings/passwords-due"
}

# pg_isready also passes if the server answers each login with an error, as it does on a full card.
# The linked apps' databases are left out, because an app could close its own.
# It sets $said to a line "APP FOLDER" for each of them, which saves the probe a second login.
# A database that a restore could not load also has a line "APP (unloaded)", which Covey reports. Likewise
# "APP (read-only)": of the settings for its user and its database, the narrowest one counts.
log_in() {
    said=$("$bin/psql" -qAtX -v ON_ERROR_STOP=1 -v main="${POSTGRES_DB:-}" -h /tmp -p "$PORT" postgres 2>&1 <<'SQL'
SET statement_timeout = 0;
SELECT count(*) > 0 AS has_main FROM pg_database WHERE datname = :'main' AND datallowconn \gset
SELECT coalesce(string_agg(replace(substr(datname, 5), '_', '-') || ' data/base/' || d.oid, E'\n' ORDER BY d.oid), '')
    AS folders FROM pg_database AS d JOIN pg_auth_members ON member = datdba AND roleid = to_regrole('covey_apps')
    WHERE datname = pg_get_userbyid(datdba) \gset
SELECT replace(regexp_replace(datname, '^app_', ''), '_', '-') || ' (unloaded)'
    FROM pg_database JOIN pg_db_role_setting ON setdatabase = oid
    WHERE 'covey.unloaded=on' = ANY (setconfig) AND datname ~ '^[a-z0-9_-]+$' AND NOT pg_is_in_recovery() ORDER BY 1;
SELECT replace(substr(datname, 5), '_', '-') || ' (read-only)'
    FROM pg_database AS d JOIN pg_auth_members ON member = datdba AND roleid = to_regrole('covey_apps')
    WHERE datname = pg_get_userbyid(datdba) AND NOT pg_is_in_recovery() AND (
        SELECT setting ~* '=(on|t|y|1)' FROM pg_db_role_setting, unnest(setconfig) AS setting
        WHERE setdatabase IN (0, d.oid) AND setrole IN (0, datdba) AND setting ~ '^default_transaction_read_only='
        ORDER BY setrole = 0, setdatabase = 0 LIMIT 1) ORDER BY 1;
\if :has_main
\connect :"main"
\endif
\echo :folders
SQL
    ) || fail "PostgreSQL refuses connections: $(printf '%s\n' "$said" | sed 's/.*failed: \(FATAL: *\)\{0,1\}//;q')"
}

# By this list, Covey finds the app whose database is filling the card (docs/shortages.md).
save_databases() { # LINES
    list=$HOME/.covey-databases
    [ "$1" != "$(cat "$list" 2>/dev/null)" ] || return 0
    printf '%s\n' "$1" >"$list.new" && mv "$list.new" "$list"
}

# A standby is ready even if its primary does not answer.
ready() {
    log_in
    save_databases "$said" || :
    [ ! -e "$settings/passwords-due" ] || set_passwords
    [ -z "${PAIR_ROLE:-}" ] || timeout 3 sh "$CONFIG_DIR/pair.sh" carry || :
}

# This user can still log in when the apps have taken all their connections. A standby is read-only by design.
# One linked app's database says nothing about the others, so log_in reports that.
writable() {
    why=$("$bin/psql" -qAtX -v ON_ERROR_STOP=1 -v main="${POSTGRES_DB:-}" -h /tmp -p "$PORT" postgres <<'SQL'
SET statement_timeout = 0;
SELECT current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
    - coalesce(current_setting('reserved_connections', true)::int, 0) AS allowed \gset
SELECT CASE
    WHEN pg_is_in_recovery() THEN ''
    WHEN current_setting('default_transaction_read_only')::bool OR EXISTS (
        SELECT FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase, unnest(setconfig) AS setting
        WHERE datname = :'main' AND setrole = 0 AND setting ~* '^default_transaction_read_only=(on|t|y|1)')
    THEN 'it is read-only. To switch default_transaction_read_only off, see docs/reference/updates.md#write-probes'
    WHEN (SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend') >= :allowed
    THEN format('all its %s connections are in use. Close some, or raise max_connections in its settings.conf', :allowed)
    ELSE '' END;
SQL
    )
    [ -z "$why" ] || fail "$why"
}

run() {
    remove_stale_locks
    take_settings_from_git
    note_system
    [ ! -d "$HOME/pair" ] || rm -f "$data/standby.signal" # it was one of a pair, and not yet promoted
    # The dump needs TLS, because it has the hashes of all passwords.
    said=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=postgres \
        -keyout "$settings/server.key" -out "$settings/server.crt" 2>&1) ||
        fail "openssl cannot make a certificate: $(echo "$said" | tail -n 1)"
    {
        # The log that waits for the archive: at least this much across a restart, and at most this much.
        [ ! -d "$CONFIG_DIR/archive" ] || printf '%s\n' 'wal_keep_size = 128MB' 'max_slot_wal_keep_size = 1GB'
        printf "include '%s'\n" "$data/postgresql.conf" settings.conf
    } >"$settings/postgresql.conf"
    start_archive $$
    touch "$settings/passwords-due"
    [ "$HOST" = 0.0.0.0 ] || HOST=$HOST,127.0.0.1 # a port is bound once
    LD_PRELOAD=$(preload)
    export LD_PRELOAD
    exec "$bin/postgres" -D "$data" -c config_file="$settings/postgresql.conf" -c listen_addresses="$HOST" \
        -p "$PORT" -c unix_socket_directories=/tmp \
        -c ssl=on -c ssl_cert_file="$settings/server.crt" -c ssl_key_file="$settings/server.key"
}

# ---- a server that only this script can reach ----

# It may run beside the real one, so it needs little memory, and it neither archives nor runs jobs.
# Covey syncs a restored folder afterwards.
start_private() { # [OPTIONS that replace these]
    take_settings_from_git
    printf "include '%s'\n" "$data/postgresql.conf" settings.conf >"$settings/postgresql.conf"
    LD_PRELOAD=$(preload) "$bin/pg_ctl" start -D "$data" --wait --timeout=600 --silent --log="$settings/private.log" -o "-p 5432 \
        -c config_file=$settings/postgresql.conf -c listen_addresses= -c unix_socket_directories=$PGHOST \
        -c hba_file=$PGHOST/hba.conf -c ssl=off -c fsync=off -c synchronous_standby_names= -c archive_mode=off \
        -c shared_buffers=32MB -c maintenance_work_mem=64MB -c max_wal_size=128MB -c max_worker_processes=0 \
        -c autovacuum=off -c logging_collector=off -c log_destination=stderr -c log_statement=none ${1:-}"
}

# A new folder is discarded after a crash, so it needs as little log as the owner's settings allow.
start_for_load() {
    start_private '-c wal_level=minimal -c max_wal_senders=0 -c full_page_writes=off -c wal_init_zero=off' 2>/dev/null ||
        start_private
}

why_not_started() {
    cat "$settings/private.log" >&2
    sed -n 's/.*\(FATAL\|PANIC\):  */\1: /p' "$settings/private.log" | tail -n 1
}

close_private() {
    [ ! -e "$data/postmaster.pid" ] || "$bin/pg_ctl" stop -D "$data" --wait --timeout=600 --silent
    rm -rf "$PGHOST" "$settings"
}

open_private() {
    PGHOST=$(mktemp -d)
    export PGHOST PGPORT=5432 PGUSER=postgres PGOPTIONS='-c default_transaction_read_only=off -c statement_timeout=0'
    echo "local all all trust" >"$PGHOST/hba.conf"
    trap close_private EXIT
}

restore() {
    open_private
    if ! server=$(sh "$CONFIG_DIR/backup.sh" server); then # a dump of one database, without its user
        first_start
        start_private || fail "$(why_not_started)"
    else
        if [ -d "$data.empty" ]; then mv -T "$data.empty" "$data"; else create_cluster "$data"; fi
        cp "$data"/*.conf "$PGHOST"
        cp "$server"/*.conf "$data"
        if ! start_for_load; then
            echo "the dump's postgresql.conf and ALTER SYSTEM settings are left out: $(why_not_started)"
            cp "$PGHOST"/postgresql*.conf "$data"
            start_for_load || fail "$(why_not_started)"
        fi
    fi
    sh "$CONFIG_DIR/backup.sh" load
}

# This folder is the real one, and the server returns to it after a failure. So it is synced, and keeps the
# log that its archive and its standby may lack.
export_folder() {
    remove_stale_locks
    open_private
    trap 'exit 1' HUP INT TERM
    start_private '-c fsync=on -c wal_keep_size=1GB' || fail "$(why_not_started)"
    sh "$CONFIG_DIR/backup.sh" export
}

import_folder() {
    restore
    [ ! -e "$HOME/unloaded" ] || fail "$(head -n 1 "$HOME/unloaded")"
}

try() { # DATABASE FILE
    open_private
    trap 'exit 1' HUP INT TERM
    create_cluster "$data"
    start_for_load || fail "$(why_not_started)"
    sh "$CONFIG_DIR/backup.sh" try "$1" "$2"
}

verify() { # [HOST:PORT of the real server]
    if [ -n "$1" ]; then
        said=$(sh "$CONFIG_DIR/archive/verify.sh" "$1" 2>&1) || fail "$said"
        # Covey would quote a line with such a word as the cause of a later failure.
        printf '%s\n' "$said" | sed -E 's/(error|ERROR|FATAL): +//g'
    fi
    open_private
    start_private || fail "$(why_not_started)"
    sh "$CONFIG_DIR/backup.sh" check
}

case ${1:-} in
init) [ -s "$data/PG_VERSION" ] || first_start ;;
run) run ;;
ready) ready ;;
writable) writable ;;
restore) restore ;;
export) export_folder ;;
initdb) create_cluster "$data.empty" ;;
import) import_folder ;;
try) try "$2" "$3" ;;
verify) verify "${2:-}" ;;
prepare)
    remove_stale_locks
    take_settings_from_git
    note_system
    rm -f "$settings/passwords-due"
    ;;
preload) preload ;;
session) session ;;
roles) roles ;;
links) links ;;
archive) start_archive "$2" ;;
*) echo "usage: postgres.sh init|run|ready|writable|restore|verify|export|import" >&2 && exit 2 ;;
esac
