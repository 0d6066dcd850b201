#!/bin/sh
# Gives each linked app its role and its database (docs/databases.md): links.sh apply|reload
#   apply    for a server that takes writes; it runs after each start and each failover
#   reload   the hook preReload: waits for the server, and leaves a standby alone
# The app my-shop is linked if $CONFIG_DIR/links/my-shop holds its password. Its role and its database are
# called app_my_shop. An app that is no longer linked cannot log in, but its database stays.
set -eu
CONNECTIONS_MAX=40 # of one app, which leaves some of the server's 100 to the others
read -r major <"$HOME/data/PG_VERSION"
bin=/usr/lib/postgresql/$major/bin
carriage_return=$(printf '\r')

fail() {
    echo "$*" >&2
    exit 1
}

sql() { # statements on standard input
    "$bin/psql" -qAtX -v ON_ERROR_STOP=1 -v VERBOSITY=terse -v limit=$CONNECTIONS_MAX -h /tmp -p "$PORT" postgres
}

list_links() { # as rows for COPY
    for file in "$CONFIG_DIR"/links/*; do
        app=${file##*/}
        case $app in *[!a-z0-9-]*) continue ;; esac
        read -r password <"$file" || :
        password=${password%"$carriage_return"}
        case $password in
        '' | *[!A-Za-z0-9_-]*) fail "the password in links/$app is part of a URL: use only letters, digits, - and _" ;;
        esac
        printf '%s\t%s\n' "$app" "$password"
    done
}

# The members of covey_apps are the roles that this script has made. It changes no others.
apply() {
    links=$(list_links)
    {
        sh "$CONFIG_DIR/postgres.sh" session
        # The run after a start can meet the hook's, and the statement of a killed run goes on.
        echo "SET lock_timeout = 0; SELECT pg_advisory_lock(hashtext('covey_apps'));"
        if [ -z "$links" ]; then
            printf '%s\n' "SELECT to_regrole('covey_apps') IS NULL AS is_unused \gset" '\if :is_unused' '\quit' '\endif'
        fi
        echo "CREATE TEMPORARY TABLE links (name text, password text);"
        [ -z "$links" ] || printf '%s\n' "COPY links FROM STDIN;" "$links" '\.'
        cat <<'SQL'
BEGIN;
UPDATE links SET name = 'app_' || replace(name, '-', '_');
SELECT 'CREATE ROLE covey_apps' WHERE to_regrole('covey_apps') IS NULL \gexec
CREATE TEMPORARY VIEW managed AS SELECT rolname::text AS name, rolcanlogin AS can_log_in,
    shobj_description(oid, 'pg_authid') = 'deleted' AS is_deleted FROM pg_roles
    WHERE oid IN (SELECT member FROM pg_auth_members WHERE roleid = to_regrole('covey_apps'));
DO $$ DECLARE taken text; BEGIN
    SELECT name INTO taken FROM links WHERE name NOT IN (SELECT name FROM managed)
        AND (to_regrole(name) IS NOT NULL OR name IN (SELECT datname FROM pg_database));
    IF FOUND THEN RAISE 'the role or database % exists already: rename it', taken; END IF;
END $$;
SELECT format('CREATE ROLE %I IN ROLE covey_apps CONNECTION LIMIT %s', name, :limit) FROM links
    WHERE to_regrole(name) IS NULL \gexec
SELECT format('ALTER ROLE %I LOGIN PASSWORD %L', name, password) FROM links \gexec
-- Without this, a long statement would go on writing after its app has been stopped.
SELECT format('ALTER ROLE %I SET client_connection_check_interval = 1000', name) FROM links \gexec
SELECT format('ALTER ROLE %I NOLOGIN PASSWORD NULL', name) FROM managed
    WHERE can_log_in AND name NOT IN (SELECT name FROM links) \gexec
SELECT format('COMMENT ON ROLE %I IS NULL', name) FROM managed JOIN links USING (name) WHERE is_deleted \gexec
COMMIT;
SELECT pg_terminate_backend(pid) FROM pg_stat_activity JOIN managed ON usename = name WHERE NOT can_log_in;
SELECT format('CREATE DATABASE %I OWNER %1$I TEMPLATE template0', name) FROM links
    WHERE name NOT IN (SELECT datname FROM pg_database) \gexec
SELECT format('REVOKE ALL ON DATABASE %I FROM PUBLIC', name) FROM links JOIN pg_database ON datname = name
    WHERE datacl IS NULL \gexec
-- This finishes a "db remove" that a power cut has interrupted. Its failure must not fail the links.
\set ON_ERROR_STOP off
SELECT format('DROP DATABASE %I WITH (FORCE)', datname) FROM managed JOIN pg_database
    ON datname IN (name, name || '.import', name || '.interim', name || '.previous') WHERE is_deleted \gexec
SELECT format('DROP OWNED BY %1$I; DROP ROLE %1$I', name) FROM managed WHERE is_deleted \gexec
SQL
    } | sql >/dev/null
}

reload() {
    until "$bin/pg_isready" -q -h /tmp -p "$PORT"; do sleep 0.2; done
    is_standby=$(echo "SELECT pg_is_in_recovery()" | sql)
    [ "$is_standby" = t ] || apply
}

case ${1:-} in
apply) apply ;;
reload) reload ;;
*) echo "usage: links.sh apply|reload" >&2 && exit 2 ;;
esac
