#!/bin/bash
# Writes one database in pg_dump's custom format, as the superuser of the PG* variables:
#   dump.sh BIN DATABASE|URL [OPTION of pg_dump...]
# An app's dump ends with a line "covey-dump JSON", which pg_restore ignores. It has what pg_dump leaves out:
# the settings of the app's role, and whether the schema public exists.
set -euo pipefail
bin=$1 database=$2
# shellcheck source=provisioning/example/apps/postgres/files/session.sh
. "${0%/*}/session.sh"
export PGOPTIONS=$neutral_options

sql() { # statements on standard input
    PGCLIENTENCODING=UTF8 "$bin/psql" -qAtXw -F ' ' -v ON_ERROR_STOP=1 "$database"
}

facts=$(sql <<'SQL'
SELECT getdatabaseencoding(),
    EXISTS (SELECT FROM pg_db_role_setting
            WHERE setdatabase = d.oid AND setrole = 0 AND 'covey.unloaded=on' = ANY (setconfig)),
    CASE WHEN datname ~ '^app_' THEN jsonb_build_object(
        'roleSettings', ARRAY(SELECT unnest(setconfig) FROM pg_db_role_setting WHERE setdatabase = 0 AND setrole = datdba),
        'hasPublic', to_regnamespace('public') IS NOT NULL) END
FROM pg_database AS d WHERE datname = current_database()
SQL
)
read -r encoding is_unloaded extras <<<"$facts"
if [[ $is_unloaded == t ]]; then # it holds the dump that did not load: see "keep" in load.sh
    sql <<<"COPY (SELECT upper(encode(data, 'hex')) FROM pg_largeobject WHERE loid = 1 ORDER BY pageno) TO STDOUT" |
        basenc --decode --base16
else
    # In a file, pg_dump would go back to its table of contents, and leave the position there.
    "$bin/pg_dump" --no-password --format=custom --lock-wait-timeout=10min --encoding="$encoding" "${@:3}" "$database" | cat
    [[ -z $extras ]] || printf '\ncovey-dump %s\n' "$extras"
fi
