#!/bin/bash
# Loads one database, for imports, restores and verifications (docs/design/loading.md):
#   load.sh BIN import FILE DATABASE ROLE   makes DATABASE from anybody's dump; ROLE, with $APP_PASSWORD, owns all of it
#   load.sh BIN restore FILE DATABASE       makes a database of a server's dump again, with the owners that it had
#   load.sh BIN adopt FILE DATABASE         fills an empty database from the dump of an early release, which has no roles
#   load.sh BIN keep FILE DATABASE          stores a dump that does not load, in a closed database of that name
# The PG* variables log in as a superuser. Except for an import, DATABASE is written as in a URL, and the server is
# a private one that asks for no passwords.
# Whatever can run the app's functions is loaded by a login of the database's owner. SET ROLE would not do,
# because a function can take it back.
set -euo pipefail
shopt -s inherit_errexit
bin=$1 mode=$2 dump=$3 owner=${5:-}
printf -v database %b "${4//%/\\x}"
files=${0%/*}
# shellcheck source=provisioning/example/apps/postgres/files/session.sh
. "$files/session.sh"
# No commit needs to wait for the card or a standby, because nothing uses the database before a later one.
export PGOPTIONS="$neutral_options -c synchronous_commit=off" PGCLIENTENCODING=UTF8 LC_ALL=C
work=$(mktemp -d)
export work # for the commands in psql's backquotes
trap 'rm -rf "$work"' EXIT
ENTRY='^[0-9]+; [0-9]+ [0-9]+ ' # in pg_restore's list. Its type, schema, name and owner follow
EXTRAS_MAX=1000000 # bytes of the line "covey-dump"; an argument of psql could not hold more
LOCKS_PER_ENTRY=10 # a table also locks its TOAST table, that one's index, and its types
old_owner='' extras='{}' search_path=''

fail() {
    echo "$*" >&2
    exit 1
}

sql() { # DATABASE OPTION..., with statements on standard input
    PGDATABASE=$1 "$bin/psql" -qAtXw -v ON_ERROR_STOP=1 -v database="$database" -v owner="$owner" \
        -v old_owner="$old_owner" -v extras="$extras" "${@:2}"
}

as_superuser() { # OPTION...
    sql "$database" "$@"
}

as_owner() { # OPTION...
    PGUSER=$owner PGPASSWORD=${APP_PASSWORD:-} sql "$database" "$@"
}

with_functions() { # COMMAND..., with statements on standard input
    { sh "$files/functions.sh" && cat; } | "$@"
}

# ---- reading the dump ----

entries() { # PATTERN [-v]: filters a list
    grep -aE "${@:2}" "$ENTRY($1) " || [[ $? == 1 ]]
}

# The export of an upgrade is compressed as a whole.
is_packed() {
    local magic
    IFS= read -r -N 4 magic <"$dump" && [[ $magic == $'\x28\xb5\x2f\xfd' ]]
}

# pg_restore often reads only the beginning, so read_last_line is what checks a packed dump.
read_dump() { # OPTION... of pg_restore
    if is_packed; then
        "$bin/pg_restore" --format=custom "$@" <(zstd -dq <"$dump" 2>/dev/null)
    else
        "$bin/pg_restore" "$@" "$dump"
    fi
}

read_last_line() {
    if is_packed; then zstd -dq <"$dump" | tail -c $EXTRAS_MAX | tail -n 1; else tail -n 1 "$dump"; fi
}

script_of() { # OPTION..., with a list on standard input
    read_dump --use-list=/dev/stdin --file=- --no-tablespaces --enable-row-security "$@"
}

# Writes the list "contents", and the script "database.sql", which makes the empty database.
read_archive() {
    local own='DATABASE|(ACL|COMMENT|SECURITY LABEL) - DATABASE'
    read_dump --create --list >"$work/list" ||
        fail "the dump is damaged, or from a newer pg_dump than version $(basename "${bin%/bin}")"
    entries '[A-Za-z_]+' <"$work/list" | entries "$own" -v >"$work/contents"
    entries "$own" <"$work/list" | script_of --create >"$work/database.sql"
    old_owner=$(entries 'DATABASE -' <"$work/list" | awk '{ print $NF }')
    encoding=$(sed -n "/^SET client_encoding = /{s/.*'\(.*\)';/\1/p;q}" "$work/database.sql")
    extras=$(read_last_line | sed -n 's/^covey-dump //p')
    [[ ${extras:='{}'} == *'}' ]] || fail "the dump is cut off"
}

# ---- functions that rely on the search path ----

# pg_dump empties the search path. The load gets the app's own, and then every schema, because the app may also
# choose its path when it connects. covey_load is no schema: it marks the functions of pin_functions.
choose_search_path() { # with the dump's schemas on standard input, one on each line
    local schemas
    schemas=$(cat)
    search_path=$(PGCLIENTENCODING=$encoding sql postgres -v schemas="$schemas" <<'SQL'
WITH settings (setting, rank) AS (
    SELECT unnest(setconfig), CASE WHEN setrole = 0 THEN 4 WHEN setdatabase = 0 THEN 3 ELSE 1 END
    FROM pg_db_role_setting LEFT JOIN pg_database ON oid = setdatabase
    WHERE (setdatabase = 0 OR datname = :'database') AND (setrole = 0 OR pg_get_userbyid(setrole) = :'owner')
    UNION SELECT jsonb_array_elements_text(:'extras'::jsonb -> 'roleSettings'), 2)
SELECT concat_ws(', ', 'pg_catalog',
    (SELECT substring(setting FROM '=(.+)') FROM settings WHERE setting ~ '^search_path=' ORDER BY rank LIMIT 1),
    '"$user", public', (SELECT string_agg(quote_ident(name), ', ') FROM string_to_table(:'schemas', E'\n') AS name),
    'covey_load')
SQL
    )
}

# PostgreSQL 17 ignores the session's path while it fills an index or a materialized view, but not a function's own.
pin_functions() {
    cat <<'SQL'
SELECT pg_catalog.set_config('search_path', :'search_path', false);
DO $$ DECLARE routine text; BEGIN
    FOR routine IN SELECT p.oid::regprocedure FROM pg_proc AS p JOIN pg_language AS l ON l.oid = prolang
        WHERE pg_get_userbyid(proowner) = current_user AND prokind = 'f' AND lanpltrusted
            AND p.oid >= 16384 AND NOT EXISTS (SELECT FROM unnest(proconfig) AS setting WHERE setting ~ '^search_path=')
    LOOP EXECUTE 'ALTER FUNCTION ' || routine || ' SET search_path FROM CURRENT'; END LOOP;
END $$;
SQL
}

# Edits a script of pg_dump. Its rows stay as they are.
adapt_script() {
    local policy=''
    if [[ $mode == import && $old_owner =~ ^[a-z0-9_]+$ ]]; then
        policy="/^-- Name: .*; Type: POLICY;/,+3 s/^(CREATE POLICY [^(]* TO ([^(]*, )?)$old_owner\\b/\\1CURRENT_USER/"
    fi
    pin_functions >"$work/pin.sql"
    sed -E -e "1,40 s/^(SELECT pg_catalog.set_config\('search_path', )''/\1:'search_path'/" \
        -e '/^COPY .* FROM stdin;$/,/^\\\.$/b' -e "$policy" \
        -e '/^-- Name: .*; Type: SCHEMA;/,+3 s/^CREATE SCHEMA (IF NOT EXISTS )?/CREATE SCHEMA IF NOT EXISTS /' \
        -e '0,/^-- .*Name: .*; Type: (TABLE DATA|INDEX|MATERIALIZED VIEW DATA);/ {' -e "//r $work/pin.sql" -e '}'
}

# ---- the steps that all modes share ----

# The owner fills the tables of a superuser's extensions, and makes the foreign tables. The dump's privileges come later.
# Prints the statements that it has run.
lend_privileges() { # GRANT TO|REVOKE FROM
    as_superuser -v verb="$1" -v preposition="$2" <<'SQL'
SET client_min_messages = error;
SELECT coalesce(string_agg(format('%s %s %s %I;', :'verb', privilege, :'preposition', :'owner'), ''), '') AS changes FROM (
    SELECT 'INSERT, UPDATE ON ' || oid::regclass, relowner FROM pg_class
    WHERE oid IN (SELECT unnest(extconfig) FROM pg_extension)
    UNION SELECT format('USAGE ON FOREIGN SERVER %I', srvname), srvowner FROM pg_foreign_server
) AS lent (privilege, holder) WHERE pg_get_userbyid(holder) <> :'owner' \gset
:changes
\echo :changes
SQL
}

load_script() { # OPTION..., with a script on standard input
    local lent
    lent=$(lend_privileges GRANT TO)
    adapt_script | as_owner -v search_path="$search_path" "$@" >/dev/null
    [[ -z $lent ]] || lend_privileges REVOKE FROM >/dev/null
}

# ANALYZE runs the functions of indexes too. A database without statistics is only slower.
finish_contents() {
    [[ -n ${BACKUP_VERIFY:-} ]] || as_owner <<<'SET client_min_messages = error; ANALYZE' || :
    as_superuser <<'SQL'
SELECT format('ALTER FUNCTION %s RESET search_path', oid::regprocedure) FROM pg_proc, unnest(proconfig) AS setting
WHERE setting ~ '^search_path=.*, covey_load$' \gexec
SELECT 'DROP SCHEMA IF EXISTS public' WHERE :'extras'::jsonb -> 'hasPublic' = 'false'
    AND NOT EXISTS (SELECT FROM pg_extension WHERE extnamespace = to_regnamespace('public')) \gexec
SQL
}

list_schemas() {
    sed -nE "s/${ENTRY}SCHEMA - (.*) [^ ]*\$/\1/p" "$work/contents"
}

# ---- import: no superuser runs a statement of the dump ----

create_database() { # OPTIONS of CREATE DATABASE
    sql postgres -v options="$1" <<'SQL'
CREATE DATABASE :"database" OWNER :"owner" TEMPLATE template0 :options;
REVOKE ALL ON DATABASE :"database" FROM PUBLIC;
SQL
}

# The dump of another kind of server is converted to UTF-8.
create_like_dump() {
    local options
    options=$(PGCLIENTENCODING=$encoding with_functions sql postgres <<'SQL'
\set script `cat "$work/database.sql"`
SELECT pg_temp.locale_options(:'script')
SQL
    )
    [[ $old_owner == app_* || $options == *"'UTF8'"* ]] || options=
    if ! create_database "$options" 2>/dev/null; then
        create_database ''
        echo "This server lacks the dump's locale, so text may sort differently:$options" >&2
    fi
    with_functions sql postgres -v encoding="$encoding" >/dev/null <<'SQL'
SELECT pg_temp.store_role_settings(:'database', ARRAY(SELECT jsonb_array_elements_text(:'extras'::jsonb -> 'roleSettings')))
WHERE :'extras'::jsonb ? 'roleSettings';
\encoding :encoding
\set script `cat "$work/database.sql"`
SELECT pg_temp.import_settings(:'script', :'old_owner', :'owner', :'database');
SQL
}

# Extensions that a superuser has given an app stay, because the app could not create them again.
copy_extensions() { # DATABASE
    local is_open
    is_open=$(sql postgres -v name="$1" <<<"SELECT datallowconn FROM pg_database WHERE datname = :'name'")
    [[ $is_open == t ]] || return 0
    sql "$1" <<'SQL' | as_superuser
SELECT CASE WHEN nspname <> 'pg_catalog' THEN format('CREATE SCHEMA IF NOT EXISTS %I AUTHORIZATION %I;', nspname, :'owner') END
    FROM pg_extension JOIN pg_namespace AS n ON n.oid = extnamespace WHERE pg_get_userbyid(extowner) <> current_database();
SELECT format('CREATE EXTENSION IF NOT EXISTS %I SCHEMA %s CASCADE;', extname, extnamespace::regnamespace)
    FROM pg_extension WHERE pg_get_userbyid(extowner) <> current_database() ORDER BY oid
SQL
}

# Who may connect to another kind of server says nothing about this one, which other apps share.
import_privileges() { # with their entries on standard input
    local owns_public
    script_of --no-owner >"$work/privileges.sql"
    owns_public=$(entries 'SCHEMA - public' <"$work/contents" | awk '{ print $NF }')
    PGCLIENTENCODING=$encoding with_functions as_owner -v owns_public="$owns_public" >/dev/null <<'SQL'
SELECT 'ALTER SCHEMA public OWNER TO CURRENT_USER' WHERE :'owns_public' = nullif(:'old_owner', '') \gexec
-- The default search path finds a schema that is named after the role.
SELECT format('ALTER DATABASE %I SET search_path = %I, public', :'database', nspname) FROM pg_namespace
WHERE nspname = :'old_owner' AND nspname <> :'owner' AND NOT EXISTS (
    SELECT FROM pg_db_role_setting JOIN pg_database AS d ON d.oid = setdatabase, unnest(setconfig) AS setting
    WHERE datname = :'database' AND setting ~ '^search_path=') \gexec
\set script `cat "$work/privileges.sql"`
SELECT format('SELECT pg_temp.attempt(%L)', statement) FROM pg_temp.statements(:'script', :'old_owner', :'owner') AS statement
WHERE statement ~ '^(GRANT|REVOKE|ALTER DEFAULT PRIVILEGES) ' OR EXISTS (
    SELECT FROM pg_extension
    WHERE extowner = :'owner'::regrole AND starts_with(statement, format('COMMENT ON EXTENSION %I ', extname))) \gexec
\set script `cat "$work/database.sql"`
SELECT pg_temp.attempt(regexp_replace(statement, 'DATABASE (\w+|("[^"]*")+)', format('DATABASE %I', :'database')))
FROM pg_temp.statements(:'script', :'old_owner', :'owner') AS statement
WHERE statement ~ '^COMMENT ' OR :'old_owner' ~ '^app_' AND statement ~ '^(GRANT|REVOKE|ALTER DATABASE \w+ CONNECTION LIMIT) ';
SQL
}

# Dumps from hosted servers have entries that hold no data, and that only a superuser could restore.
import_archive() {
    local skipped='EXTENSION - pg_stat_statements|(COMMENT - )?EVENT TRIGGER' privileges='(DEFAULT )?ACL|COMMENT - EXTENSION'
    read_archive
    create_like_dump
    copy_extensions "$owner"
    [[ $old_owner != app_* || $old_owner == "$owner" ]] || copy_extensions "$old_owner"
    choose_search_path <<<"$(list_schemas)"
    entries "$skipped|$privileges" -v <"$work/contents" | script_of --no-owner | load_script
    finish_contents
    entries "$privileges" <"$work/contents" | import_privileges
    sed -nE "s/${ENTRY}EVENT TRIGGER - (.*) [^ ]*\$/The event trigger \1 is left out, because it needs a superuser./p" \
        "$work/contents" >&2
}

# psql takes the end of a file for the end of a table's rows, so only the last comment shows that a dump is whole.
import_text() {
    if grep -aq '^-- PostgreSQL database dump' <(head -n 5 "$dump"); then
        grep -aq '^-- PostgreSQL database dump complete' <(tail -n 10 "$dump") || fail "the dump is cut off"
    fi
    ! grep -aqE '^\\(c|connect) |^CREATE DATABASE ' "$dump" ||
        fail "the dump chooses its own database. Make it with pg_dump --format=custom"
    encoding=UTF8
    create_database ''
    copy_extensions "$owner"
    choose_search_path <<<"$(sed -n 's/^-- Name: \(.*\); Type: SCHEMA;.*/\1/p' "$dump")"
    trap 'fail "the dump cannot be loaded. One of pg_dump --format=custom loads whoever owned its tables"' ERR
    (PGOPTIONS=${PGOPTIONS/-c search_path=pg_catalog/} load_script --single-transaction -f - <"$dump")
    trap - ERR
    finish_contents
}

# ---- restore and adopt: the server's own dump, which may hold what a superuser has made ----

# The owner may be an app that is no longer linked, or one that has restricted its own database.
admit_owner() {
    owner=$(sql postgres <<<"SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = :'database'")
    sql postgres >"$work/restrict.sql" <<'SQL'
SELECT format('UPDATE pg_authid SET rolcanlogin = %L, rolconnlimit = %s WHERE oid = %s;', rolcanlogin, rolconnlimit, oid)
FROM pg_authid WHERE rolname = :'owner';
SELECT format('UPDATE pg_database SET datacl = %L, datconnlimit = %s WHERE oid = %s;', datacl, datconnlimit, oid)
FROM pg_database WHERE datname = :'database';
UPDATE pg_authid SET rolcanlogin = true, rolconnlimit = -1 WHERE rolname = :'owner';
UPDATE pg_database SET datacl = NULL, datconnlimit = -1 WHERE datname = :'database';
SQL
    trap 'sql postgres <"$work/restrict.sql"; rm -rf "$work"' EXIT
}

# Splits the contents, in their order, into lists "part.N.owner" and "part.N.superuser", and the list "last".
# The superuser gets only definitions that evaluate no expression.
split_contents() {
    sql postgres >"$work/known" <<'SQL'
SELECT 'superuser ' || rolname FROM pg_roles WHERE rolsuper;
SELECT 'trusted ' || name FROM pg_available_extension_versions JOIN pg_available_extensions USING (name)
WHERE version = default_version AND (trusted OR NOT superuser);
SELECT 'locks ' || current_setting('max_locks_per_transaction')::bigint * current_setting('max_connections')::bigint
SQL
    touch "$work/last"
    awk -v work="$work" -v entry="$ENTRY" '
        function is(types) { return $0 ~ entry "(" types ") " }
        function needs_superuser() {
            if (is("EXTENSION")) return !(("trusted " $6) in known)
            if (is("FUNCTION|PROCEDURE|AGGREGATE|TYPE|SHELL TYPE|FOREIGN TABLE")) return ("superuser " $NF) in known
            return is("FOREIGN DATA WRAPPER|SERVER|USER MAPPING|PROCEDURAL LANGUAGE|ACCESS METHOD|TRANSFORM|CAST") ||
                is("OPERATOR (CLASS|FAMILY)|TEXT SEARCH (PARSER|TEMPLATE)")
        }
        NR == FNR { known[$0]; next }
        is("ACL|DEFAULT ACL|COMMENT|SECURITY LABEL|EVENT TRIGGER|PUBLICATION|SUBSCRIPTION") { print >(work "/last"); next }
        { login = needs_superuser() ? "superuser" : "owner" }
        login != previous { close(part); part = sprintf("%s/part.%06d.%s", work, FNR, login); previous = login }
        { print >part }' "$work/known" "$work/contents"
}

# Rows need no log if their table is from the same transaction, which halves the writes to the card. But that
# transaction keeps each object locked.
load_owners_part() { # LIST
    local locks options=()
    locks=$(sed -n 's/^locks //p' "$work/known")
    if (($(wc -l <"$1") * LOCKS_PER_ENTRY <= locks)); then options=(--single-transaction -f -); fi
    script_of --no-owner <"$1" | load_script "${options[@]}"
}

load_parts() { # OPTION... for the superuser's
    local part
    admit_owner
    choose_search_path <<<"$(list_schemas)"
    split_contents
    for part in "$work"/part.*; do
        case $part in
        *.owner) load_owners_part "$part" ;;
        *.superuser) script_of "$@" <"$part" | as_superuser >/dev/null ;;
        esac
    done
    finish_contents
}

# pg_restore cannot print only the owners. They are the difference between its scripts with and without them.
restore_owners() {
    local key='/^\\(un)?restrict [A-Za-z0-9]+$/d' # which differs in each script
    entries 'TABLE DATA|BLOBS' -v <"$work/contents" | { grep -avxFf "$work/last" || :; } |
        awk -v owner="$owner" '$NF != owner || / SCHEMA - public /' >"$work/others"
    [[ -s $work/others ]] || return 0
    script_of --no-owner <"$work/others" | sed -E "$key" >"$work/without"
    script_of <"$work/others" | sed -E "$key" >"$work/with"
    diff --text --minimal --unchanged-line-format= --old-line-format= "$work/without" "$work/with" >"$work/owners.sql" ||
        [[ $? == 1 ]]
    PGCLIENTENCODING=$encoding as_superuser <"$work/owners.sql"
}

drop_database() { # the DATABASE to log in to
    sql "$1" <<'SQL'
UPDATE pg_database SET datistemplate = false WHERE datname = :'database';
DROP DATABASE IF EXISTS :"database" WITH (FORCE);
SQL
}

restore() {
    local other=postgres
    [[ $database != postgres ]] || other=template1
    read_archive
    drop_database $other # initdb has made two of them
    sql $other <"$work/database.sql" >/dev/null
    [[ -s $work/contents || $extras != '{}' ]] || return 0
    load_parts
    restore_owners
    [[ ! -s $work/last ]] || script_of <"$work/last" | as_superuser >/dev/null
}

adopt() {
    read_archive
    load_parts --no-owner
    script_of --no-owner --no-privileges <"$work/last" | as_superuser >/dev/null
}

# The app cannot take this database for an empty one of its own. Being a database, it reaches a standby and each
# later dump, and an import replaces it.
keep() {
    drop_database postgres
    owner=$(sql postgres <<<"SELECT coalesce((SELECT rolname FROM pg_roles WHERE rolname = :'database'), current_user)")
    create_database ''
    [[ ! -e $dump ]] || as_superuser -v file="$dump" <<<"SELECT FROM lo_import(:'file', 1)"
    sql postgres <<'SQL'
REVOKE ALL ON DATABASE :"database" FROM :"owner";
ALTER DATABASE :"database" SET covey.unloaded = 'on';
SQL
}

case $mode in
import) if cmp -s -n 5 "$dump" <(echo PGDMP); then import_archive; else import_text; fi ;;
restore) restore ;;
adopt) adopt ;;
keep) keep ;;
*) echo "usage: load.sh BIN import|restore|adopt|keep FILE DATABASE [ROLE]" >&2 && exit 2 ;;
esac
