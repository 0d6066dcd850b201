# shellcheck shell=sh disable=SC2034 # the scripts beside this one use its variables
# What the scripts of the log archive share (docs/design/log-archive.md). $HOME/archive holds:
#   files/SEGMENT.zst                 a segment of the write-ahead log
#   files/SEGMENT.END.KB.tar.zst      a base backup of KB unpacked, which needs the log from SEGMENT to the position END
#   files/SEGMENT.BOOT.HOUR.marks    lines "TIMELINE POSITION UPTIME CLOCK BOOT": where the log ended at that time
#   system                           the identifier of the database that all this belongs to
#   horizon                          the files before this segment were removed on purpose
#   promised                         history that is missing after this position is a problem
#   request, verdict                 the id of the newest verification, and "ID TIME ERROR" of the last finished one
# A position is a log sequence number in decimal.
set -eu
umask 077
export LC_ALL=C
SEGMENT_BYTES=16777216
SEGMENT_KB=16384
FLOOR_MAX_KB=524288 # the archive leaves this much of the card free, or an eighth of a small one
DAY_S=86400
scripts=$CONFIG_DIR/archive
data=$HOME/data
archive=$HOME/archive
files=$archive/files
# A wrong setting must cost no history. The archive goes on, that setting removes nothing, and the status says so.
days=${ARCHIVE_DAYS:-7} max_mb=${ARCHIVE_MAX_MB:-} has_wrong_days=false has_wrong_limit=false
case $days in *[!0-9]* | 0?* | ?????*) days=7 has_wrong_days=true ;; esac
case $max_mb in *[!0-9]* | 0* | ??????????*) max_mb=999999999 has_wrong_limit=true ;; esac
read -r major <"$data/PG_VERSION"
bin=/usr/lib/postgresql/$major/bin
IFS=- read -r boot _ </proc/sys/kernel/random/boot_id
# The owner's defaults must not stop these sessions, and their statements must not fill the log.
export PGOPTIONS="-c search_path=pg_catalog -c default_transaction_read_only=off -c statement_timeout=0 \
    -c idle_session_timeout=0 -c synchronous_commit=local -c log_statement=none -c log_min_duration_statement=-1 \
    -c log_duration=off -c client_min_messages=error -c pg_stat_statements.track=none"
export PGAPPNAME=covey_archive
# The clock is read after the position and rounded up, so no commit before the position is later.
SAMPLE="SELECT CASE WHEN pg_is_in_recovery() THEN 'standby ' || pg_last_wal_replay_lsn() - '0/0'
                    ELSE 'primary ' || pg_current_wal_flush_lsn() - '0/0' END,
               split_part(pg_read_file('/proc/uptime'), '.', 1), ceil(extract(epoch FROM clock_timestamp()));"

fail() { # MESSAGE [STATUS]
    echo "$1" >&2
    exit "${2:-1}"
}

sql() { # [OPTION...], or statements on standard input
    "$bin/psql" -qAtXw -F ' ' -v ON_ERROR_STOP=1 "$@" postgres
}

# Writes and flushes a record that changes no data. A replay can stop before it, and a standby notices it.
extend_log() {
    sql -c "SELECT FROM pg_logical_emit_message(true, 'covey', 'archive')"
}

format_time() { # UNIX_SECONDS
    date -d "@$1" '+%F %T %Z'
}

# ---- small files ----

load() { # NAME
    cat "$archive/$1" 2>/dev/null || :
}

# Only a whole file gets its name.
publish() { # PART FILE
    sync "$1" && mv "$1" "$2" && sync "${2%/*}"
}

save() { # NAME TEXT
    [ "$2" != "$(load "$1")" ] || return 0
    echo "$2" >"$archive/$1.$$.part" && publish "$archive/$1.$$.part" "$archive/$1"
}

# Covey shows this file in the status. It is overwritten in place, which also works on a full card.
report() { # SENTENCE, or nothing
    line=$(printf '%-200.200s' "$1")
    [ "$line" = "$(cat "$HOME/.covey-problem" 2>/dev/null)" ] || printf '%s\n' "$line" 1<>"$HOME/.covey-problem"
}

set_aside() { # REASON
    echo "the log archive $1. It is kept for $days days as archive.former, and a new one begins"
    rm -rf "$archive.former"
    touch "$archive"
    mv "$archive" "$archive.former"
}

open_archive() {
    system=$("$bin/pg_controldata" "$data" | sed -n 's/^Database system identifier: *//p' | grep .)
    [ ! -s "$archive/system" ] || [ "$(load system)" = "$system" ] || set_aside "is of another database"
    mkdir -p "$files"
    save system "$system"
}

# ---- where the log is ----

find_timeline() { # sets $timeline and $history
    timeline=1 history=/dev/null
    for found in "$data"/pg_wal/*.history; do
        [ -e "$found" ] || continue
        history=$found found=${found##*/}
        timeline=$((0x${found%.history}))
    done
}

sample() { # sets $role, $position, $uptime, $clock, $timeline and $history
    row=$(sql -c "$SAMPLE") || exit 1
    read -r role position uptime clock <<EOF
$row
EOF
    find_timeline
}

segment_name() { # TIMELINE POSITION
    printf '%08X%08X%08X\n' "$1" $(($2 >> 32)) $(($2 / SEGMENT_BYTES % 256))
}

add_mark() { # of the last sample
    marks=$files/$(segment_name "$timeline" "$position").$boot.$((uptime / 3600)).marks
    echo "$timeline $position $uptime $clock $boot" >>"$marks" && sync "$marks"
}

# Asks index.awk, as of the last sample. pg_wal is listed first, because segments pass from there to the archive.
index() { # QUESTION [ARGUMENT]
    {
        sed 's/^/history /' "$history"
        find "$data/pg_wal/" -maxdepth 1 -printf 'live %f\n'
        find "$files" -ignore_readdir_race -type f -printf 'file %f %k\n' | sort
        [ "$1" = unstored ] || find "$files" -name '*.marks' -exec grep -ahsxE '([0-9]+ ){4}[0-9a-f]{8}' {} + |
            sort -k1,1n -k2,2n -k3,3n | sed 's/^/mark /'
        echo "mark $timeline $position $uptime $clock $boot"
    } | awk -f "$scripts/index.awk" -v question="$1" -v argument="${2:-}" \
        -v timeline="$timeline" -v position="$position" -v clock="$clock"
}

# ---- space ----

measure_card() { # sets $limit_kb of the archive, and $room_kb that may still be taken of the card
    sizes=$(stat -f -c '%b * %S / 1024,%a * %S / 1024' "$HOME")
    card_kb=$((${sizes%,*}))
    limit_kb=$((${max_mb:-$((card_kb / 1024 / 5))} * 1024))
    room_kb=$((${sizes#*,} - (card_kb / 8 < FLOOR_MAX_KB ? card_kb / 8 : FLOOR_MAX_KB)))
}

fits() { # KB
    measure_card
    used_kb=$(du -sk "$files" 2>/dev/null | cut -f1)
    [ $((used_kb + $1)) -le "$limit_kb" ] && [ "$1" -le "$room_kb" ]
}

remove_before() { # BASE
    horizon=$(echo "$1" | cut -c9-24)
    find "$files" -type f -printf '%f\n' | awk -v horizon="$horizon" 'substr($0, 9, 16) < horizon ""' |
        (cd "$files" && xargs -r rm -f)
    save horizon "$horizon"
}

# Gives up the oldest history, but never the newest base backup. If something else has filled the card,
# nothing is given up: the owner may need that history to undo it.
make_room() { # KB
    ! fits "$1" || return 0
    [ "$room_kb" -ge 0 ] || return 1
    for oldest in $(index bases | sed '1d; s/ .*//'); do
        remove_before "$oldest"
        ! fits "$1" || return 0
    done
    return 1
}
