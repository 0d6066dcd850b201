#!/bin/sh
# One round of the log archive's slow work, for record.sh: the exchange with the other Pi, a base backup,
# the removal of old files, a verification, and the report. A round with nothing to do writes nothing to the card.
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$CONFIG_DIR/archive/common.sh"
BASE_S=$((7 * DAY_S))   # between two base backups
VERIFY_S=$((8 * DAY_S)) # without a request for so long, the archive is verified anyway
HOUR_S=3600
# Below what a card reads. Within a file, only a base backup that pauses lets DROP DATABASE or its replay go on.
BASE_RATE=16M

note() { # NAME
    cat "$NOTES/$1" 2>/dev/null || :
}

# psql indents the advice that follows its error, and the advice alone says nothing.
last_error() { # of the messages on standard input
    grep '^[^[:space:]]' | tail -n 1
}

list_bases() { # also sets the fields of the newest one
    sample
    index bases >"$NOTES/bases"
    read -r newest newest_end newest_time is_open log_kb <<EOF
$(tail -n 1 "$NOTES/bases")
EOF
}

# An idle pair with a sound archive does not connect: the primary extends its log whenever it has a new file.
exchange() {
    [ "$position" != "$(note exchanged)" ] || [ -e "$NOTES/again" ] || return 0
    if sh "$scripts/exchange.sh" run 2>"$NOTES/exchange-error"; then echo "$position" >"$NOTES/exchanged"; fi
}

# ---- base backups ----

# A standby's turn comes first, because a base backup of the primary sends up to 16 MB of padding before the next commit.
is_base_due() {
    if [ "$is_open" != 1 ] || [ "$(note suspect)" = "$newest" ]; then
        [ "$role" = primary ]
    elif [ "$newest_end" -ge "$position" ]; then
        return 1
    elif [ "$role" = standby ]; then
        [ $((clock - newest_time)) -ge $((BASE_S - HOUR_S)) ] || [ "$log_kb" -ge $((limit_kb / 5)) ]
    else
        [ $((clock - newest_time)) -ge $BASE_S ] || [ "$log_kb" -ge $((limit_kb / 4)) ]
    fi
}

# Each try may write much, so the pause grows with what the last one wrote: a minute for each MB, and at most a day.
# More room ends it.
may_try_base() {
    [ -e "$NOTES/base-failed" ] || return 0
    read -r tried written_kb had_kb _ <"$NOTES/base-failed"
    [ $((uptime - tried)) -ge $((written_kb * 60 / 1024)) ] || [ $((uptime - tried)) -ge $DAY_S ] ||
        [ "$allowed_kb" -gt $((had_kb * 5 / 4)) ]
}

write_base() { # FILE; on a failure it sets $why
    why="the card is nearly full. Make room"
    : >"$1" && [ "$allowed_kb" -gt 0 ] || return 1
    [ "$allowed_kb" = "$room_kb" ] || why="it needs over half of the limit of $((limit_kb / 1024)) MB. Raise ARCHIVE_MAX_MB"
    # pg_basebackup's own compression writes no checksum.
    if prlimit --fsize=$((allowed_kb * 1024)) env --ignore-signal=XFSZ bash -o pipefail -c '"$@" | zstd -q -1' bash \
        "$bin/pg_basebackup" --no-password --pgdata=- --format=tar --wal-method=none --checkpoint=fast --no-manifest \
        --no-estimate-size --max-rate=$BASE_RATE >"$1" 2>"$NOTES/base-error"; then
        return 0
    fi
    [ "$(stat -c %s "$1")" -ge $((allowed_kb * 1024)) ] || why=$(sed 's/.*\(error\|ERROR\|FATAL\):  *//;q' "$NOTES/base-error")
    return 1
}

make_base() {
    part=$archive/base.part
    allowed_kb=$((room_kb < limit_kb / 2 ? room_kb : limit_kb / 2))
    may_try_base || return 0
    began_as=$role
    if ! write_base "$part"; then
        written_kb=$(du -k "$part" | cut -f1)
        rm -f "$part"
        sample 2>/dev/null # a server that stops or takes over is no fault of the archive
        [ "$role" != "$began_as" ] || echo "$uptime ${written_kb:-0} $allowed_kb $why" >"$NOTES/base-failed"
        return 0
    fi
    sample
    [ "$role" = standby ] || add_mark
    start=$(zstd -qdc <"$part" | tar -xO --occurrence backup_label |
        sed -n 's/^START WAL LOCATION.*(file .\{8\}\(.*\))/\1/p' | grep .)
    size_kb=$(du -sk --exclude=pg_wal "$data" 2>/dev/null | cut -f1)
    publish "$part" "$files/$(printf %08X "$timeline")$start.$position.$size_kb.tar.zst"
    rm -f "$NOTES/base-failed"
    [ "$role" = standby ] || extend_log
    [ "$role" = primary ] || rm -f "$NOTES/exchanged"
    make_room 0 || :
    list_bases
}

# ---- removing ----

# The newest base backup from before the period is the start for its first days.
remove_expired() {
    expired=$(awk -v since=$((clock - days * DAY_S)) '$3 <= since { name = $1 } END { print name }' "$NOTES/bases")
    [ -z "$expired" ] || $has_wrong_days || remove_before "$expired"
    make_room 0 || :
    $has_wrong_days || find "$archive.former" "$archive/damaged" -maxdepth 0 -mtime +$((days - 1)) -exec rm -rf {} + 2>/dev/null || :
    [ ! -e "$archive/scratch" ] || flock -n "$archive/replay.lock" rm -rf "$archive/scratch" || :
}

# ---- judging ----

# Prints the time since which the history is whole, if that is less than was promised.
find_shortfall() {
    [ -s "$archive/promised" ] || return 0
    awk -v promised="$(load promised)" -v since=$((clock - days * DAY_S)) -v now="$clock" '
        $4 && !found { found = 1; if ($2 > promised && $3 > since) print $3 }
        END { if (!found) print now }' "$NOTES/bases"
}

is_cut_by_limit() {
    [ "$(awk '$4 { print substr($1, 9, 16); exit }' "$NOTES/bases")" = "$(load horizon)" ] && [ "$is_open" = 1 ]
}

describe_gap() {
    shortfall=$(find_shortfall)
    if [ -z "$shortfall" ] || is_cut_by_limit; then
        return 0
    elif [ "$is_open" = 1 ]; then
        echo "the log archive has a gap before $(format_time "$shortfall"). To accept that: run ${INSTANCE%.*} rm archive/promised"
    else
        echo "the log archive on this Pi is incomplete$(note exchange-error | last_error | sed 's/^/: /')"
    fi
}

describe_problem() {
    shortfall=$(find_shortfall)
    error=$(load verdict | cut -s -d' ' -f3-)
    measure_card
    if [ -e "$NOTES/base-failed" ]; then
        echo "the log archive gets no base backup: $(cut -d' ' -f4- "$NOTES/base-failed")"
    elif [ -e "$NOTES/store-failed" ] && [ "$room_kb" -lt $SEGMENT_KB ]; then
        echo "no log is archived, because the card is nearly full. Make room"
    elif [ -e "$NOTES/store-failed" ]; then
        echo "no log is archived: $(note errors | last_error | grep . || echo "the archive is full. Raise ARCHIVE_MAX_MB")"
    elif [ -n "$shortfall" ] && is_cut_by_limit; then
        echo "the log archive reaches back only to $(format_time "$shortfall"). Raise ARCHIVE_MAX_MB ($((limit_kb / 1024)) now), or lower ARCHIVE_DAYS"
    elif [ -n "$shortfall" ]; then
        describe_gap
    elif [ -e "$archive/unreplayable" ]; then
        echo "$error"
    elif $has_wrong_days; then
        echo "ARCHIVE_DAYS is not a number of days, so the log archive goes on and nothing expires. Run: config ${INSTANCE%.*} set ARCHIVE_DAYS=7"
    elif $has_wrong_limit; then
        echo "ARCHIVE_MAX_MB is not a number above 0, so the log archive goes on without a limit. Run: config ${INSTANCE%.*} unset ARCHIVE_MAX_MB"
    fi
}

# Damaged files leave the archive. The other Pi's copies replace them, or else they are a gap from now on.
remove_damaged() {
    for file in "$files"/*.zst; do
        nice zstd -qt "$file" 2>/dev/null && status=0 || status=$?
        if [ "$status" != 1 ] || [ ! -e "$file" ]; then continue; fi # a check that was killed says nothing
        mv "$file" "$archive/damaged"
        rm -f "$NOTES/exchanged"
        error="the log archive had a damaged file, ${file##*/}"
        echo "$error"
    done
}

# A replay writes a whole server to the card, so the same files are replayed only once in a week.
replay() {
    contents="$((clock / BASE_S)) $(find "$files" -name '*.zst' -printf '%f %s %T@\n' | sort | cksum)"
    if [ "$contents" = "$(note replayed)" ]; then
        said="the log archive has no new file since its last replay"
    elif said=$(nice sh "$scripts/replay.sh" verify 2>&1); then
        rm -f "$archive/unreplayable" "$NOTES/suspect"
        echo "$contents" >"$NOTES/replayed"
    else
        sample 2>/dev/null # if the server has stopped, the request stays for its next start
        error=$(echo "$said" | last_error)
        touch "$archive/unreplayable"
        [ -e "$NOTES/suspect" ] || echo "$newest" >"$NOTES/suspect"
    fi
    echo "$said"
}

verify() {
    request=$(load request)
    read -r answered verified _ <<EOF
$(load verdict)
EOF
    [ -n "$verified" ] || { answered=none verified=$clock && save verdict "none $clock"; }
    [ "${request:-none}" != "$answered" ] || [ $((clock - verified)) -ge $VERIFY_S ] || return 0
    [ "$role" = primary ] || [ "$is_open" = 1 ] || return 0
    error=
    remove_damaged
    [ "$role" = standby ] || { add_mark && extend_log; }
    replay
    list_bases
    save verdict "${request:-none} $clock ${error:-$(describe_gap)}"
}

report_failure() {
    ! "$bin/pg_isready" -q || report "the upkeep of the log archive fails. See: logs ${INSTANCE%.*}"
}

exec 8>>"$NOTES/maintain.lock"
flock 8
trap report_failure EXIT
sample 2>/dev/null
[ "$role" = primary ] || exchange
list_bases
measure_card
if is_base_due; then make_base; else rm -f "$NOTES/base-failed"; fi
remove_expired
list_bases
if [ "$role" = primary ] && [ "$is_open" = 1 ] && [ ! -s "$archive/promised" ]; then
    save promised "$newest_end"
fi
verify
problem=$(describe_problem)
report "$problem"
if [ -z "$problem" ] && [ "$is_open" = 1 ] && [ -s "$archive/promised" ]; then rm -f "$NOTES/again"; else touch "$NOTES/again"; fi
trap - EXIT
