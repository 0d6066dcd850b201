#!/bin/sh
# One app's database, for "agentctl db" (docs/databases.md). It runs beside the server, or a pair's primary.
#   db.sh list                     prints each app that has a database, a tab, and the size
#   db.sh open APP [ARGUMENT...]   psql, as the app
#   db.sh export APP               writes a dump in pg_dump's custom format
#   db.sh export APP --at TIME     the same as of a time in Unix seconds, from the log archive (archive/replay.sh)
#   db.sh history                  prints the spans of such times
#   db.sh import APP [--yes]       replaces the database by the dump on standard input
#   db.sh replace APP              the same for a restore point: it keeps nothing, and takes an empty database too.
#                                  Status 1 means that the database is unchanged
#   db.sh try APP                  loads its export, on standard input, in a scratch server. Status 65: it does not load
#   db.sh undo APP [--yes]         exchanges the database with the one that the last import has replaced.
#                                  After a replace, that needs --yes
#   db.sh delete APP               deletes the database and the role of an app that is not linked
# With @APP, a verb works on the database $SHARED_DATABASE, which the app uses as the server's first user.
# An import fills NAME.import, and renames it only when it is complete. The old database becomes NAME.previous.
# Only with --yes does it replace an existing NAME.previous.
# An import that is typed again, as after a lost connection, leaves NAME.previous alone. What it replaces becomes
# NAME.interim. The comment on the app's role names the last import, a replace, or a deletion that links.sh is to finish.
set -eu
umask 077
REPEAT_S=3600 # for so long, an import of the same dump counts as typed again
SCRATCH_BYTES=$((700 << 20)) # for an empty server with its log, and what the log archive needs to stay free

fail() {
    echo "$*" >&2
    exit 1
}

[ -s "$HOME/data/postmaster.pid" ] || fail "PostgreSQL is not running. See: status"
read -r major <"$HOME/data/PG_VERSION"
bin=/usr/lib/postgresql/$major/bin
PGPORT=$(sed -n 4p "$HOME/data/postmaster.pid")
export PGPORT PGHOST=127.0.0.1 PGCONNECT_TIMEOUT=30
verb=${1:-} app=${2:-} consent=${3:-}
name=app_$(printf %s "$app" | tr - _)
work=$HOME/import/$app
is_shared=false
case $app in @*) app=${app#@} name=$SHARED_DATABASE work=$HOME/import/.shared is_shared=true ;; esac

# shellcheck source=provisioning/example/apps/postgres/files/session.sh
. "$CONFIG_DIR/session.sh"

as_superuser() { # COMMAND...
    PGUSER=covey_backup PGPASSWORD=$BACKUP_PASSWORD PGOPTIONS=$neutral_options "$@"
}

print_password() {
    if $is_shared; then printf %s "$POSTGRES_PASSWORD"; else tr -d '\r\n' <"$CONFIG_DIR/links/$app"; fi
}

as_app() { # COMMAND...
    PGUSER=$name PGPASSWORD=$(print_password) "$@"
}

sql() { # [DATABASE], with statements on standard input
    as_superuser "$bin/psql" -qAtXw -v ON_ERROR_STOP=1 -v name="$name" -v import="$name.import" \
        -v previous="$name.previous" -v interim="$name.interim" -v replaced="$name.replaced" "${1:-postgres}"
}

has_database() { # name|previous
    count=$(echo "SELECT count(*) FROM pg_database WHERE datname = :'$1'" | sql) || exit 1
    [ "$count" = 1 ]
}

require_database() {
    ! $is_shared || return 0
    databases=$(list)
    echo "$databases" | cut -f1 | grep -qxF -- "$app" || fail "$app has no database in PostgreSQL. See: db list"
}

require_link() {
    $is_shared || [ -e "$CONFIG_DIR/links/$app" ] || fail "$app is not linked to PostgreSQL. Run: add postgres --for $app"
}

lock() {
    mkdir -p "$HOME/import"
    exec 9>"$work.lock"
    flock -n 9 || fail "another command is changing the database of $app. Try again when it has ended"
}

list() {
    sql <<'SQL'
SELECT replace(substr(datname, 5), '_', '-') || E'\t' || pg_size_pretty(pg_database_size(d.oid)) ||
    coalesce((SELECT ', not restored' FROM pg_db_role_setting
              WHERE setdatabase = d.oid AND 'covey.unloaded=on' = ANY (setconfig)), '') ||
    coalesce((SELECT ' + ' || pg_size_pretty(pg_database_size(oid)) || ' for undo' FROM pg_database
              WHERE datname = d.datname || '.previous'), '') ||
    coalesce((SELECT ' + ' || pg_size_pretty(pg_database_size(oid)) || ' interim' FROM pg_database
              WHERE datname = d.datname || '.interim'), '')
FROM pg_database AS d JOIN pg_auth_members ON member = datdba AND roleid = to_regrole('covey_apps')
WHERE datname = pg_get_userbyid(datdba) ORDER BY 1
SQL
}

# ---- importing ----

begins_with() { # HEXADECIMAL
    [ "$(od -An -tx1 -N $((${#1} / 2)) "$work/dump" | tr -d ' ')" = "$1" ]
}

convert() { # COMMAND...
    "$@" <"$work/dump" >"$work/converted"
    mv "$work/converted" "$work/dump"
}

receive() {
    cat >"$work/dump"
    ! begins_with 1f8b || convert gzip -d
    ! begins_with fffe || fail "the dump is UTF-16, so PowerShell's > has altered it. Make it again inside cmd /c"
    [ -s "$work/dump" ] || fail "the dump on standard input is empty"
}

# Fills NAME.import from standard input.
load() {
    is_loaded=false
    trap clean_up EXIT
    trap 'exit 1' HUP INT TERM
    mkdir -p "$work"
    receive
    # It holds the settings of a role while their database is not in use. Only the first link would make it.
    printf '%s\n' "SELECT 'CREATE ROLE covey_apps' WHERE to_regrole('covey_apps') IS NULL \gexec" | sql
    echo 'DROP DATABASE IF EXISTS :"import" WITH (FORCE)' | sql
    APP_PASSWORD=$(print_password) TMPDIR=$work \
        as_superuser bash "$CONFIG_DIR/load.sh" "$bin" import "$work/dump" "$name.import" "$name"
}

is_archive() {
    begins_with 5047444d50 # "PGDMP"
}

# What PostgreSQL itself has made has an id below 16384. What belongs to an extension does not count either.
has_contents() { # DATABASE
    answer=$(sql "$1" <<'SQL'
SELECT EXISTS (SELECT FROM pg_largeobject_metadata) OR EXISTS (
    SELECT oid FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relpersistence <> 't'
    UNION SELECT oid FROM pg_proc WHERE oid >= 16384
    EXCEPT SELECT objid FROM pg_depend WHERE deptype = 'e')
SQL
    ) || exit 1
    [ "$answer" = t ]
}

has_nothing_to_lose() {
    ! has_database previous && ! has_contents "$name"
}

refuse_empty() {
    fail "the dump has no table, function or large object. Check the command that has made it"
}

# A rename keeps new sessions out, and waits five seconds for the others, which this ends meanwhile.
# The nightly dump leaves out NAME.previous, because it accepts no connections.
replace_by() { # import|previous, where the present one goes (previous|interim|import), COMMENT
    trap '' HUP INT TERM # the result must be reported as it is
    sql <<SQL &
$(sh "$CONFIG_DIR/functions.sh")
BEGIN;
SELECT FROM pg_temp.exchange_role_settings(:'name', :'$1');
ALTER DATABASE :"name" RENAME TO :"replaced";
ALTER DATABASE :"$1" RENAME TO :"name";
SELECT format('ALTER DATABASE %I RENAME TO %I', datname, :'import') FROM pg_database WHERE datname = :'$2' \\gexec
ALTER DATABASE :"replaced" RENAME TO :"$2";
ALTER DATABASE :"name" ALLOW_CONNECTIONS true;
ALTER DATABASE :"$2" IS_TEMPLATE false;
SELECT format('ALTER DATABASE %I ALLOW_CONNECTIONS false', datname) FROM pg_database WHERE datname = :'previous' \\gexec
COMMENT ON ROLE :"name" IS '$3';
COMMIT;
SQL
    renamer=$!
    while kill -0 $renamer 2>/dev/null; do
        sql >/dev/null <<'SQL'
SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IN (:'name', :'import', :'interim');
SELECT pg_sleep(0.1);
SQL
    done
    wait $renamer
}

clean_up() {
    rm -rf "$work"
    echo 'DROP DATABASE IF EXISTS :"import" WITH (FORCE)' | sql || :
    $is_loaded || echo "Nothing was imported: the database of $app is as it was." >&2
    $is_loaded || [ "$verb" != replace ] || exit 1
}

last_change() {
    echo "SELECT shobj_description(:'name'::regrole, 'pg_authid')" | sql
}

is_typed_again() { # CHECKSUM
    last=$(last_change) || exit 1
    [ "${last% *}" = "imported $1" ] && [ $(($(date +%s) - ${last##* })) -lt $REPEAT_S ] && has_database previous
}

import() {
    if [ "$consent" != --yes ] && has_database previous; then
        fail "Nothing was changed. This would delete the database that \"restore $app --undo\" brings back. To do that, add --yes"
    fi
    load
    has_contents "$name.import" || { is_archive && has_nothing_to_lose; } || refuse_empty
    checksum=$(sha256sum <"$work/dump" | cut -d' ' -f1)
    is_loaded=true
    if is_typed_again "$checksum"; then
        replace_by import interim "$last"
        echo "The database of $app is replaced by the same dump again. To get the one before the first time: restore $app --undo"
        echo "What was written in between is kept until the next import: db open $app -- -d $name.interim"
    else
        replace_by import previous "imported $checksum $(date +%s)"
        echo 'DROP DATABASE IF EXISTS :"interim" WITH (FORCE)' | sql || :
        echo "The database of $app is replaced. To get the one before it back: restore $app --undo"
    fi
}

replace() {
    load
    is_archive || has_contents "$name.import" || refuse_empty
    is_loaded=true
    replace_by import import restored
}

undo() {
    has_database previous || fail "no import or restore has replaced the database of $app"
    if [ "$consent" != --yes ] && [ "$(last_change)" = restored ]; then
        fail "Nothing was changed. A restore point has replaced the database since the last import. See: restore $app --list
To get the database from before that import all the same, add --yes"
    fi
    replace_by previous previous ""
    echo "$app has its previous database again. A second undo takes that back."
}

delete() {
    ! $is_shared || fail "$app uses the database $name, which belongs to the server and cannot be deleted"
    [ ! -e "$CONFIG_DIR/links/$app" ] || fail "$app still uses its database. First run: db unlink $app"
    trap '' HUP INT TERM
    sql >/dev/null <<'SQL'
SELECT pg_advisory_lock(hashtext('covey_apps')); -- that of links.sh
COMMENT ON ROLE :"name" IS 'deleted';
DROP DATABASE IF EXISTS :"import" WITH (FORCE);
DROP DATABASE IF EXISTS :"interim" WITH (FORCE);
DROP DATABASE IF EXISTS :"previous";
DROP DATABASE IF EXISTS :"name" WITH (FORCE);
DROP OWNED BY :"name";
DROP ROLE :"name";
SQL
    echo "The database of $app is deleted. The nightly dumps have it until they expire."
}

# The real server would write the load to its log, its archive and its standby.
try() {
    scratch=$HOME/import/.scratch
    mkdir -p "$HOME/import"
    exec 9>"$scratch.lock"
    flock 9
    trap 'rm -rf "$scratch"' EXIT
    trap 'exit 1' HUP INT TERM
    rm -rf "$scratch"
    bytes=$(echo "SELECT pg_database_size(:'name')" | sql)
    [ $(($(stat -f -c '%a * %S' "$HOME"))) -ge $((2 * bytes + SCRATCH_BYTES)) ] || fail "the card has too little room"
    mkdir -p "$scratch/backups/server"
    cat >"$scratch/dump"
    contents=$("$bin/pg_restore" --list "$scratch/dump" 2>&1) || :
    echo "$contents" | grep -qv '^;' || return 0 # a new app has nothing to load
    as_superuser "$bin/pg_dumpall" --no-password --roles-only --no-role-passwords >"$scratch/backups/server/roles.sql"
    HOME=$scratch BACKUP_VERIFY=1 nice -n 19 ionice -t -c3 sh "$CONFIG_DIR/postgres.sh" try "$name" "$scratch/dump"
}

ask_archive() { # ARGUMENT...
    [ -d "$CONFIG_DIR/archive" ] || { echo "this PostgreSQL has no log archive. Run: add postgres --update" >&2 && exit 2; }
    export PGUSER=covey_backup PGPASSWORD="$BACKUP_PASSWORD"
    exec sh "$CONFIG_DIR/archive/replay.sh" "$@"
}

[ "$verb" != history ] || ask_archive history
[ "$verb ${3:-}" != "export --at" ] || ask_archive export "$name" "${4:-}"
case $verb in
open | import | replace | undo) require_link ;;
export | try | delete) require_database ;;
esac
case $verb in
list) list ;;
try) try ;;
open)
    shift 2
    as_app "$bin/psql" -Xw -v ON_ERROR_STOP=1 --dbname="$name" "$@"
    ;;
export) as_superuser bash "$CONFIG_DIR/dump.sh" "$bin" "$name" ;;
import | replace | undo | delete)
    lock
    "$verb"
    ;;
*) echo "usage: db.sh list | open|export|import|replace|try|undo|delete APP" >&2 && exit 2 ;;
esac
