#!/bin/sh
# Dumps and restores PostgreSQL (docs/postgresql.md):
#   backup.sh run HOST:PORT              dumps the whole server, as covey_backup with $BACKUP_PASSWORD
#   backup.sh restore HOST:PORT [FILE]   replaces the tables of $POSTGRES_DB in a running server, in one
#                                        transaction, as $POSTGRES_USER with $POSTGRES_PASSWORD
#   backup.sh export|server|load|try|check   for postgres.sh, whose private server is in $PGHOST
# Covey keeps $HOME/backups as a copy after each run. It holds:
#   DB.dump                    the database $POSTGRES_DB, in pg_dump's custom format
#   server/databases/DB.dump   each other database; its name is written as in a URL
#   server/databases/DB.failed why DB could not be dumped; DB.earlier is then its last dump, if this Pi had one
#   server/roles.sql           all roles with their memberships, settings and password hashes
#   server/too-new             if pg_dump was newer than the server, which then cannot load these dumps
#   server/*.conf              the configuration files of the data folder
set -eu
umask 077
PARTLY_RESTORED=65 # the exit status that tells Covey so (docs/reference/data.md)
LOAD_S=300         # for the load of one database, unless $LOAD_SECONDS is set
LOAD_S_PER_MB=60   # more, for each MB of its dump
TIMED_OUT=124      # the exit status of timeout
folder=${BACKUP_DIR:-$HOME}/backups
main=$folder/$POSTGRES_DB.dump
bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
# Without keepalives, a dump waits two hours for a Pi that has lost power, and later dumps are skipped.
options='connect_timeout=30&keepalives_idle=10&keepalives_interval=5&keepalives_count=6'

fail() {
    echo "$*" >&2
    exit 1
}

[ -x "$bin/pg_dump" ] || fail "there is no pg_dump: apt-get install postgresql-client"

# Prints PostgreSQL's own message, or else the last line.
find_cause() { # OUTPUT
    {
        printf '%s\n' "$1" | sed -n 's/.*\(ERROR\|FATAL\|PANIC\):  */\1: /p'
        printf '%s\n' "$1" | sed -n 's/^[a-z_]*: error: //p'
        printf '%s\n' "$1" | tail -n 1
    } | sed -n 1p
}

# pg PROGRAM ARGUMENT...: on a failure, ends with its cause. The status shows the last line.
pg() {
    program=$1
    shift
    { said=$("$bin/$program" "$@" 2>&1 >&3) && status=0 || status=$?; } 3>&1
    [ -z "$said" ] || printf '%s\n' "$said" >&2
    [ "$status" != 0 ] || return 0
    message=$(find_cause "$said")
    printf '%s\n' "${message:-$program failed with status $status}${database:+ (database $database)}" >&2
    exit 1
}

ask() { # URL STATEMENT
    pg psql -qAtXw -v ON_ERROR_STOP=1 -c "$2" "$1"
}

# Logs the failure of $database in $said, and sets $cause. A full card is not the fault of one database.
note_failure() {
    printf '%s\n' "$said" >&2
    cause=$(find_cause "$said")
    case $cause in *": No space left on device" | *": Disk quota exceeded") fail "$cause (database $database)" ;; esac
}

# Prints a line for each database: its name as in a URL, and "main" after that of $POSTGRES_DB.
list_databases() { # URL
    pg psql -qAtXw -v ON_ERROR_STOP=1 -F ' ' -v main="$POSTGRES_DB" "$1" <<'SQL'
SELECT (SELECT string_agg(CASE WHEN byte < 128 AND chr(byte) ~ '[A-Za-z0-9_]' THEN chr(byte)
                               ELSE '%' || lpad(to_hex(byte), 2, '0') END, '' ORDER BY n)
        FROM generate_series(0, octet_length(bytes) - 1) AS n, get_byte(bytes, n) AS byte),
       CASE WHEN datname = :'main' THEN 'main' END
FROM pg_database, convert_to(datname, 'SQL_ASCII') AS bytes
WHERE (datallowconn OR datname ~ '^app_[a-z0-9_]+$') -- an app that has closed its own is reported
    AND datconnlimit <> -2 AND datname NOT IN ('template0', 'covey_rewind')
    AND datname !~ '^(covey|app_[a-z0-9_]+)[.](import|interim)$' -- those of db.sh
ORDER BY datname
SQL
}

# ---- dumping ----

# A database that cannot be dumped must not cost the others their backup. The verification reports it.
dump_database() { # FILE, and the FILE of the run before
    for _ in 1 2; do # an import ends the sessions of its database, also this one
        if said=$({ bash "$CONFIG_DIR/dump.sh" "$bin" "$server/$database?$options" >"$1" &&
            "$bin/pg_restore" --list "$1" >/dev/null; } 2>&1); then
            return 0
        fi
    done
    note_failure
    # If the database or the server has gone away meanwhile, the whole run fails, and is repeated.
    list_databases "$server/postgres?$options" | grep -q "^$database " || fail "$cause (database $database)"
    answer=$(ask "$server/postgres?$options" 'SELECT pg_postmaster_start_time()')
    [ "$answer" = "$started" ] || fail "$cause (database $database)"
    case $database in postgres | template1) fail "$cause (database $database)" ;; esac
    rm "$1"
    printf '%s\n' "$cause" >"$new/databases/$database.failed"
    for earlier in "$folder/server/databases/$database.earlier" "$2"; do
        [ ! -e "$earlier" ] || ln -f "$earlier" "$new/databases/$database.earlier"
    done
}

dump_databases() {
    while read -r database is_main; do
        if [ -n "$is_main" ]; then
            dump_database "$main.new" "$main"
        else
            dump_database "$new/databases/$database.dump" "$folder/server/databases/$database.dump"
        fi
    done <"$new/list"
}

dump_all() { # the FUNCTION that dumps the listed databases of the URL in $server
    # A newer pg_dump writes what the server's own version cannot restore.
    version=$(ask "$server/postgres?$options" 'SHOW server_version_num')
    own=/usr/lib/postgresql/$((version / 10000))/bin
    [ ! -x "$own/pg_dump" ] || bin=$own
    started=$(ask "$server/postgres?$options" 'SELECT pg_postmaster_start_time()')
    new=$folder/server.new
    rm -rf "$new" "$main.new"
    mkdir -p "$new/databases"
    [ "$bin" = "$own" ] ||
        echo "PostgreSQL $((version / 10000)) cannot load a dump of this Pi's newer pg_dump" >"$new/too-new"
    list_databases "$server/postgres?$options" >"$new/list"
    "$1"
    # The roles come last, so that the owner of a table that was made meanwhile is among them.
    pg pg_dumpall --no-password --roles-only --file="$new/roles.sql" --dbname="$server/postgres?$options"
    texts=$(ask "$server/postgres?$options" "SELECT name, upper(encode(pg_read_binary_file(name, 0, 1000000, true), 'hex'))
        FROM unnest('{postgresql.conf,postgresql.auto.conf,pg_hba.conf,pg_ident.conf}'::text[]) AS name")
    for row in $texts; do
        echo "${row#*|}" | basenc --decode --base16 >"$new/$(echo "$row" | cut -d'|' -f1)"
    done
    rm -rf "$folder/server" "$main"
    if [ -e "$main.new" ]; then
        sha256sum <"$main.new" >"$new/main.sha256"
        mv "$main.new" "$main"
    fi
    mv "$new" "$folder/server"
    echo "backup: all roles and $(wc -l <"$folder/server/list") databases are in $folder"
}

dump_server() { # HOST:PORT
    export PGPASSWORD="$BACKUP_PASSWORD"
    # The certificate is self-signed. Channel binding proves that its owner knows the password.
    server=postgresql://covey_backup@$1 options="$options&sslmode=require&channel_binding=require"
    dump_all dump_databases
    touch "$HOME/.covey-verify" # Covey then verifies this dump at once
}

# Clients wait meanwhile. zstd takes a tenth of the time of pg_dump's own gzip, and runs beside it.
export_database() { # FILE
    # shellcheck disable=SC2016 # the inner shell expands it
    said=$(bash -o pipefail -c 'bash "$@" --compress=0 | zstd -q -1 --single-thread' bash \
        "$CONFIG_DIR/dump.sh" "$bin" "$server/$database" 2>&1 >"$1") || { note_failure && fail "$cause (database $database)"; }
}

export_unclaimed() {
    while read -r database is_main; do
        file=$new/databases/$database.dump
        [ -z "$is_main" ] || file=$main.new
        # Creating the file claims its database.
        if (set -C && : >"$file") 2>/dev/null || [ ! -e "$file" ]; then export_database "$file"; fi
    done <"$new/list"
}

# Two at a time keep a Pi's four cores busy.
export_databases() {
    export_unclaimed &
    first=$!
    export_unclaimed &
    second=$! status=0
    wait $first || status=$?
    wait $second || status=$?
    return $status
}

# Unlike a backup, it must have everything. The closed databases of an app are those that db.sh has replaced.
export_server() {
    server=postgresql://
    closed=$(ask "$server/postgres" "SELECT min(datname) FROM pg_database
        WHERE NOT datallowconn AND datname <> 'template0' AND datname !~ '^app_[a-z0-9_]+[.]'")
    [ -z "$closed" ] || fail "the database $closed allows no connections: open it or drop it"
    dump_all export_databases
}

dump_one_database() { # HOST:PORT
    export PGPASSWORD="${POSTGRES_PASSWORD:-}"
    mkdir -p "$folder"
    pg pg_dump --no-password --format=custom --lock-wait-timeout=10min --no-owner --no-privileges \
        --file="$main.new" "postgresql://$POSTGRES_USER@$1/$POSTGRES_DB?$options"
    pg pg_restore --list "$main.new" >/dev/null
    rm -rf "$folder/server"
    mv "$main.new" "$main"
    echo "backup: only the database $POSTGRES_DB is in $main. For the whole server: give it BACKUP_PASSWORD."
}

# ---- restoring ----

# An earlier version of this script replaces DB.dump, and leaves an outdated folder "server" beside it.
has_server() {
    [ -d "$folder/server" ] && { [ ! -e "$main" ] || sha256sum <"$main" | cmp -s - "$folder/server/main.sha256"; }
}

newest_dump() { # earlier versions of this script put the time into the name
    # shellcheck disable=SC2012 # these names are ours, and ls sorts by time
    ls -1t "$folder/$POSTGRES_DB"*.dump 2>/dev/null | head -n 1
}

restore_one_database() { # URL FILE
    url=$1 file=$2
    [ -n "$file" ] || fail "there is no dump in $folder"
    pg pg_restore --clean --if-exists --no-owner --no-privileges --no-tablespaces --single-transaction \
        --exit-on-error --dbname="$url" "$file"
    echo "backup: $file is restored"
}

load() { # MODE FILE [SECONDS]: sets $said
    said=$(timeout --kill-after=60 "${3:-0}" bash "$CONFIG_DIR/load.sh" "$bin" "$1" "$2" "$database" 2>&1 </dev/null) && return
    [ $? != $TIMED_OUT ] || said="it was stopped after $3 s"
    return 1
}

read_uptime() {
    cut -d. -f1 /proc/uptime
}

# A load that never ends must leave the later ones, which are larger, half of the hook's time.
allow_seconds() { # BYTES of the dump, and the number of LATER databases
    case $database in postgres | template1) echo 0 && return ;; esac
    seconds=${LOAD_SECONDS:-$((LOAD_S + $1 * LOAD_S_PER_MB / 1000000))}
    if [ -n "${BACKUP_TIMEOUT:-}" ]; then
        left=$((began + BACKUP_TIMEOUT * 9 / 10 - $(read_uptime)))
        share=$(($2 > 0 ? left / 2 : left))
        seconds=$((share < seconds ? share : seconds))
    fi
    echo $((seconds > 0 ? seconds : 1))
}

load_one_database() {
    file=$(newest_dump)
    [ -n "$file" ] || fail "there is no dump in $folder"
    database=$(list_databases postgres | sed -n 's/ main$//p')
    load adopt "$file" || { note_failure && fail "$cause"; }
    echo "backup: $file is restored"
}

# PostgreSQL 16 refuses some grantors of earlier versions. A role's setting may have a name (42704) or a value (22023)
# that this server lacks, which must not stop the other apps.
load_roles() {
    sed -e '/^CREATE ROLE postgres;$/d' -e '/^GRANT .* TO /s/ GRANTED BY .*;$/;/' "$folder/server/roles.sql" >"$PGHOST/roles.sql"
    pg psql -qXw -v VERBOSITY=verbose -f "$PGHOST/roles.sql" postgres >/dev/null
    errors=$(printf '%s\n' "$said" | sed -En '/ERROR:  (42704|22023):/d; /ERROR: /p')
    [ -z "$errors" ] || fail "$(find_cause "$errors")"
}

# $HOME/unloaded gets a line "DATABASE WHY" for each one that does not load.
load_database() { # FILE SECONDS
    stem=$folder/server/databases/$database
    if [ -e "$stem.failed" ]; then
        file=$stem.earlier why="was not dumped" cause=$(cat "$stem.failed")
    elif load restore "$1" "$2"; then
        return 0
    else
        file=$1 why="does not load"
        note_failure
    fi
    case $database in postgres | template1) fail "$cause (database $database)" ;; esac
    printf '%s\n' "$database $why: ${cause#[A-Z][A-Z]*: }" >>"$HOME/unloaded"
    load keep "$file" || { note_failure && fail "$cause (database $database)"; }
}

list_dumps() { # prints "BYTES DATABASE FILE"
    while read -r database is_main; do
        file=$folder/server/databases/$database.dump
        [ -z "$is_main" ] || file=$main
        echo "$(stat -c %s "$file" 2>/dev/null || echo 0) $database $file"
    done <"$folder/server/list"
}

load_server() {
    case ${LOAD_SECONDS:-1} in *[!0-9]* | 0*) fail "LOAD_SECONDS is not a number above 0" ;; esac
    began=$(read_uptime)
    load_roles
    list_dumps >"$PGHOST/dumps"
    sort -n -o "$PGHOST/dumps" "$PGHOST/dumps"
    later=$(wc -l <"$PGHOST/dumps")
    while read -r bytes database file; do
        later=$((later - 1))
        load_database "$file" "$(allow_seconds "$bytes" $later)"
    done <"$PGHOST/dumps"
    if [ -e "$HOME/unloaded" ]; then
        sort -o "$HOME/unloaded" "$HOME/unloaded"
        describe_unloaded
    else
        echo "backup: all roles and $(wc -l <"$folder/server/list") databases are restored"
    fi
}

try_database() { # DATABASE FILE
    load_roles 2>/dev/null
    database=$1
    ! load restore "$2" "$(allow_seconds "$(stat -c %s "$2")" 0)" || return 0
    note_failure 2>/dev/null
    printf '%.180s\n' "${cause#[A-Z][A-Z]*: }" >&2
    exit $PARTLY_RESTORED
}

# The last line names them all, with the first one's cause.
describe_unloaded() {
    awk '{ print "backup: " $0; name = $1; if (sub(/^app_/, "", name)) gsub(/_/, "-", name) }
        NR == 1 { first = name; why = substr($0, length($1) + 2) }
        NR > 1 { others = others (NR == 2 ? "" : ", ") name }
        END { print "the database of " first (NR > 1 ? " (also of " others ") " : " ") why }' "$HOME/unloaded"
}

check() {
    # shellcheck source=provisioning/example/apps/postgres/files/session.sh
    . "$CONFIG_DIR/session.sh"
    export PGOPTIONS="$neutral_options"
    if has_server && [ -e "$folder/server/too-new" ]; then fail "$(cat "$folder/server/too-new")"; fi
    list=$folder/server/list
    has_server || { list=$PGHOST/list && list_databases postgres >"$list"; }
    while read -r database _; do
        ! grep -qs "^$database " "$HOME/unloaded" || continue
        tables=$(ask "postgresql:///$database" 'SELECT count(*) FROM pg_stat_user_tables')
        echo "backup: the database $database answers, and has $tables tables"
    done <"$list"
    [ ! -e "$HOME/unloaded" ] || { describe_unloaded && exit $PARTLY_RESTORED; }
}

usage="usage: backup.sh run HOST:PORT | restore HOST:PORT [FILE]"
case ${1:-} in
run) if [ -n "${BACKUP_PASSWORD:-}" ]; then dump_server "${2:?$usage}"; else dump_one_database "${2:?$usage}"; fi ;;
restore)
    export PGPASSWORD="${POSTGRES_PASSWORD:-}"
    restore_one_database "postgresql://$POSTGRES_USER@${2:?$usage}/$POSTGRES_DB?$options" "${3:-$(newest_dump)}"
    ;;
export) export_server ;;
server) has_server && echo "$folder/server" ;;
load) if has_server; then load_server; else load_one_database; fi ;;
try) try_database "$2" "$3" ;;
check) check ;;
*) echo "$usage" >&2 && exit 2 ;;
esac
