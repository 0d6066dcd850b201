#!/bin/sh
# Copies the server's log into the archive, notes the time of its positions, and starts maintain.sh.
#   record.sh beside PID   does so for as long as that process, the server, lives
#   record.sh session      does so for as long as one connection lasts
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$CONFIG_DIR/archive/common.sh"
MARK_S=60     # between two marks, while the log grows
MAINTAIN_S=60 # between two runs of maintain.sh, if nothing asks for one
STEP_S=2      # as in index.awk
FAILURES_MAX=5 # sessions that fail in a row before that is reported
export PGHOST=/tmp PGPORT="$PORT" PGUSER=postgres

ask() { # STATEMENT, whose row is then read from descriptor 5
    echo "$1" >&4
}

# The slot keeps segments until they are stored. It is temporary, so it cannot outlive this script and fill the card.
connect() {
    rm -f "$NOTES/statements" "$NOTES/rows"
    mkfifo "$NOTES/statements" "$NOTES/rows"
    sql <"$NOTES/statements" >"$NOTES/rows" &
    exec 4>"$NOTES/statements" 5<"$NOTES/rows"
    ask "SELECT 1 FROM pg_create_physical_replication_slot('covey_archive', true, true);"
    read -r _ <&5
}

release_log() { # POSITION
    ask "SELECT count(pg_replication_slot_advance(slot_name, greatest(restart_lsn, '0/0'::pg_lsn + $1)))
         FROM pg_replication_slots WHERE slot_name = 'covey_archive';"
    read -r _ <&5
}

needs_mark() {
    step=$((clock - uptime - marked_boot_time))
    [ "${step#-}" -le $STEP_S ] || return 0
    [ "$position" != "$previous" ] || return 1
    [ "$segment" != "$marked_segment" ] || [ $((uptime - marked_uptime)) -ge $MARK_S ]
}

observe() {
    previous=$position
    ask "$SAMPLE"
    read -r role position uptime clock <&5
    find_timeline
    segment=$role.$timeline.$((position / SEGMENT_BYTES))
    if [ "$role" = primary ] && needs_mark && add_mark; then
        marked_segment=$segment marked_uptime=$uptime marked_boot_time=$((clock - uptime))
        [ "$position" != "$previous" ] || extend_log # or an idle standby would not fetch this mark
    fi
}

# It has the server's priority, because it must keep pace with an import.
# A segment that has lost its name meanwhile may have been overwritten.
store() { # SEGMENT
    part=$archive/segment.part
    measure_card
    [ "$room_kb" -ge 0 ] && zstd -q --fast --single-thread <"$data/pg_wal/$1" >"$part" && [ -e "$data/pg_wal/$1" ] &&
        make_room "$(du -k "$part" | cut -f1)" && publish "$part" "$files/$1.zst"
}

# A segment that cannot be stored is released too: the history gets a gap, and the server keeps its room.
store_finished() {
    finished=$((position / SEGMENT_BYTES * SEGMENT_BYTES))
    index unstored "$(load horizon)" >"$NOTES/unstored"
    while read -r name end; do
        if ! store "$name"; then
            rm -f "$part"
            touch "$NOTES/store-failed"
            release_log $finished
            return
        fi
        release_log "$end"
        observe
    done <"$NOTES/unstored"
    rm -f "$NOTES/store-failed"
    release_log $finished
}

is_requested() {
    [ -e "$archive/request" ] && read -r request <"$archive/request" && [ "$request" != "$seen_request" ]
}

# After a run that asks for another, the pause doubles up to MAINTAIN_S.
start_maintenance() {
    [ ! -e "/proc/$maintainer" ] || return 0
    if is_requested; then
        seen_request=$request pause=1
    elif [ -e "$NOTES/again" ] && [ $((uptime - maintained)) -ge $pause ]; then
        pause=$((pause < MAINTAIN_S ? pause * 2 : pause))
    elif ! $is_due; then
        return 0
    fi
    [ -e "$NOTES/again" ] || pause=1
    env --default-signal sh "$scripts/maintain.sh" 2>&1 4>&- 5<&- &
    maintainer=$! maintained=$uptime is_due=false
}

# That happens if the owner puts an earlier data folder in place. It will write other segments of the same names.
is_ahead_of_server() {
    [ "$role" = primary ] && find "$files" -name '????????????????????????.zst' -printf '%f\n' |
        awk -v current="$(segment_name "$timeline" "$position")" '$0 > current "" { found = 1 } END { exit !found }'
}

session() {
    connect
    sample
    [ ! -d "$files" ] || ! is_ahead_of_server || set_aside "is ahead of the database"
    open_archive
    marked_segment='' marked_uptime=0 marked_boot_time=0 checked_segment='' checked=0
    maintainer=none maintained=0 seen_request='' pause=1
    while :; do
        observe
        if [ "$segment" != "$checked_segment" ] || [ $((uptime - checked)) -ge $MAINTAIN_S ]; then
            checked_segment=$segment checked=$uptime is_due=true
            store_finished
            : >"$NOTES/worked"
        fi
        start_maintenance
        sleep 1
    done
}

# The lock file may be that of another server, beside which this one fails to start.
# In run_raised of pair.sh, the server is a child of PID.
is_ready() { # PID
    grep -qs '^ready' "$data/postmaster.pid" || return 1
    owner=$(head -n 1 "$data/postmaster.pid" 2>/dev/null)
    [ "$owner" = "$1" ] || grep -qsx "PPid:[[:space:]]*$1" "/proc/$owner/status"
}

beside() { # PID
    [ "$days" != 0 ] || { report '' && exit; }
    NOTES=$(mktemp -d) # in memory
    export NOTES
    trap 'rm -rf "$NOTES"' EXIT
    rm -f "$archive"/*.part
    failures=0
    while [ -e "/proc/$1" ]; do
        sleep 0.2
        is_ready "$1" || continue
        if ! command -v zstd >/dev/null; then # an upgrade from Covey 0.5 installs it, and restarts no server
            report "no log is archived, because this Pi lacks zstd. Upgrade Covey on it" || :
            sleep 1
            continue
        fi
        "$bin/pg_isready" -q || continue
        rm -f "$NOTES/worked"
        sh "$scripts/record.sh" session 2>"$NOTES/errors" || :
        if [ -e "$NOTES/worked" ]; then failures=0; else failures=$((failures + 1)); fi
        if [ $failures -ge $FAILURES_MAX ]; then
            report "no log is archived: $(sed 's/.*\(ERROR\|FATAL\):  *//;q' "$NOTES/errors")" || :
            timeout --foreground $MAINTAIN_S tail --pid="$1" -f /dev/null || :
        fi
    done
}

case ${1:-} in
beside) beside "$2" ;;
session) session ;;
*) fail "usage: record.sh beside PID" 2 ;;
esac
