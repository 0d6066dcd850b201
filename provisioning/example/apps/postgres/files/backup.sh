#!/bin/sh
# Dumps and restores PostgreSQL (docs/postgresql.md):
#   backup.sh run HOST:PORT              dumps the whole server, as covey_backup with $BACKUP_PASSWORD
#   backup.sh restore HOST:PORT [FILE]   replaces the tables of $POSTGRES_DB in a running server, in one
#                                        transaction, as $POSTGRES_USER with $POSTGRES_PASSWORD
#   backup.sh server|load|check          for postgres.sh, whose private server is in $PGHOST
# Covey keeps $HOME/backups as a copy after each run. It holds:
#   DB.dump                    the database $POSTGRES_DB, in pg_dump's custom format
#   server/databases/DB.dump   each other database; its name is written as in a URL
#   server/roles.sql           all roles with their memberships, settings and password hashes
#   server/*.conf              the configuration files of the data folder
set -eu
umask 077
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

# pg PROGRAM ARGUMENT...: on a failure, ends with PostgreSQL's own message. The status shows the last line.
pg() {
    program=$1
    shift
    { said=$("$bin/$program" "$@" 2>&1 >&3) && status=0 || status=$?; } 3>&1
    [ -z "$said" ] || printf '%s\n' "$said" >&2
    [ "$status" != 0 ] || return 0
    message=$(printf '%s\n' "$said" | sed -n 's/.*\(ERROR\|FATAL\|PANIC\):  */\1: /p' | head -n 1)
    [ -n "$message" ] || message=$(printf '%s\n' "$said" | sed -n 's/^[a-z_]*: error: //p' | head -n 1)
    printf '%s\n' "${message:-$program failed with status $status}${database:+ (database $database)}" >&2
    exit 1
}

ask() { # URL STATEMENT
    pg psql -qAtXw -v ON_ERROR_STOP=1 -c "$2" "$1"
}

# Prints a line for each database: its name as in a URL, and "main" after that of $POSTGRES_DB.
list_databases() { # URL
    pg psql -qAtXw -v ON_ERROR_STOP=1 -F ' ' -v main="$POSTGRES_DB" "$1" <<'SQL'
SELECT (SELECT string_agg(CASE WHEN byte < 128 AND chr(byte) ~ '[A-Za-z0-9_]' THEN chr(byte)
                               ELSE '%' || lpad(to_hex(byte), 2, '0') END, '' ORDER BY n)
        FROM generate_series(0, octet_length(bytes) - 1) AS n, get_byte(bytes, n) AS byte),
       CASE WHEN datname = :'main' THEN 'main' END
FROM pg_database, convert_to(datname, 'SQL_ASCII') AS bytes
WHERE datallowconn AND datconnlimit <> -2 AND datname <> 'template0'
    AND datname !~ '^app_[a-z0-9_]+[.](import|interim)$' -- those of db.sh
ORDER BY datname
SQL
}

# ---- dumping ----

dump() { # URL FILE OPTION...
    url=$1 file=$2
    shift 2
    pg pg_dump --no-password --format=custom --lock-wait-timeout=10min --file="$file" "$@" "$url"
    pg pg_restore --list "$file" >/dev/null
}

dump_server() { # HOST:PORT
    export PGPASSWORD="$BACKUP_PASSWORD"
    # The certificate is self-signed. Channel binding proves that its owner knows the password.
    server=postgresql://covey_backup@$1 options="$options&sslmode=require&channel_binding=require"
    # A newer pg_dump writes what the server's own version cannot restore.
    version=$(ask "$server/postgres?$options" 'SHOW server_version_num')
    own=/usr/lib/postgresql/$((version / 10000))/bin
    [ ! -x "$own/pg_dump" ] || bin=$own
    new=$folder/server.new
    rm -rf "$new" "$main.new"
    mkdir -p "$new/databases"
    list_databases "$server/postgres?$options" >"$new/list"
    while read -r database is_main; do
        file=$new/databases/$database.dump
        [ -z "$is_main" ] || file=$main.new
        dump "$server/$database?$options" "$file"
    done <"$new/list"
    # The roles come last, so that the owner of a table that was made meanwhile is among them.
    pg pg_dumpall --no-password --roles-only --file="$new/roles.sql" --dbname="$server/postgres?$options"
    for name in postgresql.conf postgresql.auto.conf pg_hba.conf pg_ident.conf; do
        text=$(ask "$server/postgres?$options" "SELECT encode(pg_read_binary_file('$name', 0, 1000000, true), 'base64')")
        echo "$text" | base64 -d >"$new/$name"
    done
    rm -rf "$folder/server" "$main"
    if [ -e "$main.new" ]; then
        sha256sum <"$main.new" >"$new/main.sha256"
        mv "$main.new" "$main"
    fi
    mv "$new" "$folder/server"
    echo "backup: all roles and $(wc -l <"$folder/server/list") databases are in $folder"
}

dump_one_database() { # HOST:PORT
    export PGPASSWORD="${POSTGRES_PASSWORD:-}"
    mkdir -p "$folder"
    dump "postgresql://$POSTGRES_USER@$1/$POSTGRES_DB?$options" "$main.new" --no-owner --no-privileges
    rm -rf "$folder/server"
    mv "$main.new" "$main"
    echo "backup: only the database $POSTGRES_DB is in $main. For the whole server: sh switch-on.sh postgres"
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

restore_one_database() { # URL FILE OPTION...
    url=$1 file=$2
    shift 2
    [ -n "$file" ] || fail "there is no dump in $folder"
    pg pg_restore --clean --if-exists --no-owner --no-privileges --no-tablespaces --single-transaction \
        --exit-on-error "$@" --dbname="$url" "$file"
    echo "backup: $file is restored"
}

# Such a dump has no owners, and may have extensions that only a superuser can create.
load_one_database() {
    user=\"$(printf %s "$POSTGRES_USER" | sed 's/"/""/g')\"
    ask postgres "ALTER ROLE $user SUPERUSER"
    restore_one_database "$POSTGRES_DB" "$(newest_dump)" --username="$POSTGRES_USER"
    [ "$POSTGRES_USER" = postgres ] || ask postgres "ALTER ROLE $user NOSUPERUSER"
}

# Tables of other tablespaces go into the data folder. PostgreSQL 16 refuses some grantors of earlier versions.
load_server() {
    sed -e '/^CREATE ROLE postgres;$/d' -e '/^GRANT .* TO /s/ GRANTED BY .*;$/;/' "$folder/server/roles.sql" >"$PGHOST/roles.sql"
    pg psql -qXw -v ON_ERROR_STOP=1 -f "$PGHOST/roles.sql" postgres >/dev/null
    while read -r database is_main; do
        file=$folder/server/databases/$database.dump
        [ -z "$is_main" ] || file=$main
        case $database in # initdb has made two of them
        postgres) set -- --clean --dbname=template1 ;;
        template1) set -- --clean --dbname=postgres ;;
        *) set -- --dbname=postgres ;;
        esac
        pg pg_restore --create --exit-on-error --no-tablespaces "$@" "$file"
    done <"$folder/server/list"
    echo "backup: all roles and $(wc -l <"$folder/server/list") databases are restored"
}

check() {
    list=$folder/server/list
    has_server || { list=$PGHOST/list && list_databases postgres >"$list"; }
    while read -r database _; do
        tables=$(ask "postgresql:///$database" 'SELECT count(*) FROM pg_stat_user_tables')
        echo "backup: the database $database answers, and has $tables tables"
    done <"$list"
}

usage="usage: backup.sh run HOST:PORT | restore HOST:PORT [FILE]"
case ${1:-} in
run) if [ -n "${BACKUP_PASSWORD:-}" ]; then dump_server "${2:?$usage}"; else dump_one_database "${2:?$usage}"; fi ;;
restore)
    export PGPASSWORD="${POSTGRES_PASSWORD:-}"
    restore_one_database "postgresql://$POSTGRES_USER@${2:?$usage}/$POSTGRES_DB?$options" "${3:-$(newest_dump)}"
    ;;
server) has_server && echo "$folder/server" ;;
load) if has_server; then load_server; else load_one_database; fi ;;
check) check ;;
*) echo "$usage" >&2 && exit 2 ;;
esac
