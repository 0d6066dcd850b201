#!/bin/sh
# The log archive's part of backup.verify: verify.sh HOST:PORT
# The hook may run on a Pi without the archive. So it asks the server for a replay, and waits for the verdict.
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$CONFIG_DIR/archive/common.sh"
[ "$days" != 0 ] && [ -n "${BACKUP_PASSWORD:-}" ] || exit 0
export PGHOST="${1%:*}" PGPORT="${1##*:}" PGUSER=covey_backup PGPASSWORD="$BACKUP_PASSWORD"
export PGSSLMODE=require PGCHANNELBINDING=require PGCONNECT_TIMEOUT=10

# The dump must not count as bad when it is needed most. The server catches up on the replay, and reports it itself.
leave_to_server() {
    echo "the log archive is replayed later, because $1"
    exit 0
}

ask() { # STATEMENT
    timeout 30 "$bin/psql" -qAtXw -c "$1" postgres
}

read -r request </proc/sys/kernel/random/uuid
ask "COPY (SELECT '$request') TO PROGRAM 'cd ../archive && cat >request.part && mv request.part request'" ||
    leave_to_server "the server does not take the request"
while :; do
    sleep 1
    verdict=$(ask "SELECT CASE WHEN starts_with(verdict, rtrim(pg_read_file('../archive/request'), E'\\n')) THEN verdict
                               WHEN NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = 'covey_archive')
                               THEN 'stopped' END FROM pg_read_file('../archive/verdict', 0, 1000, true) AS verdict") ||
        leave_to_server "the server does not answer"
    [ "$verdict" != stopped ] || leave_to_server "the server is not archiving now"
    [ -z "$verdict" ] || break
done
error=$(echo "$verdict" | cut -s -d' ' -f3-)
[ -z "$error" ] || fail "only the dump does: $error"
echo "the log archive is verified"
