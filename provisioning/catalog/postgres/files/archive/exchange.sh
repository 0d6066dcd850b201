#!/bin/sh
# Gives each Pi of a pair the files of the log archive that only the other has, over the standby's login to the primary.
#   exchange.sh run           on the standby
#   exchange.sh first         on a standby that has just copied or rewound its data
#   exchange.sh admit KB      on the primary: fails unless a file of that size fits
#   exchange.sh accept NAME   on the primary: takes the file that has arrived
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$CONFIG_DIR/archive/common.sh"
CHUNK_BYTES=196608 # one is in flight at a time, so that commits and leases do not queue behind a file
QUIET_S=15         # a longer exchange is reported
STORE_S=10         # the longest wait for the primary to store its finished segments
part=$archive/exchange.part

on_primary() { # statements on standard input
    { echo "SET log_statement = none; SET log_min_duration_statement = -1; SET log_min_error_statement = panic;" && cat; } |
        sh "$CONFIG_DIR/pair.sh" admin
}

# The copy for a new standby finishes a segment that the standby never receives. The primary stores it about a second
# later, and then advances its slot. Without that segment, none of the earlier history could be replayed up to now.
wait_until_stored() {
    on_primary <<SQL
DO \$\$
DECLARE
    finished numeric := div(pg_current_wal_flush_lsn() - '0/0', $SEGMENT_BYTES) * $SEGMENT_BYTES;
BEGIN
    FOR tenth IN 1..$((STORE_S * 10)) LOOP
        PERFORM FROM pg_replication_slots WHERE slot_name = 'covey_archive' AND restart_lsn - '0/0' < finished;
        EXIT WHEN NOT FOUND;
        PERFORM pg_sleep(0.1);
    END LOOP;
END \$\$;
SQL
}

# Both print lines "SIDE file NAME BYTES", "SIDE live SEGMENT" and "SIDE NAME TEXT".
list_theirs() {
    on_primary <<'SQL'
SELECT 'theirs live', name FROM pg_ls_waldir();
SELECT 'theirs', name, rtrim(pg_read_file('../archive/' || name, 0, 100, true), E'\n')
FROM unnest('{system,horizon,promised,request}'::text[]) AS name;
SELECT 'theirs file', name, (pg_stat_file('../archive/files/' || name, true)).size
FROM pg_ls_dir('../archive/files', true, false) AS name;
SQL
}

list_ours() {
    find "$data/pg_wal/" -maxdepth 1 -printf 'ours live %f\n'
    echo "ours horizon $(load horizon)"
    find "$files" -ignore_readdir_race -type f -printf 'ours file %f %s\n'
}

their() { # NAME
    echo "$theirs" | sed -n "s/^theirs $1 //p"
}

# Prints "NAME BYTES fetch|send", newest first. Marks only grow, and each Pi stores what its own pg_wal has.
compare() {
    { echo "$theirs" && list_ours; } | awk '
        function lacks(side, name, bytes) {
            if (substr(name, 9, 16) < horizon[side] "" || (side, name) in live)
                return 0
            return !((side, name) in size) || (name ~ /marks$/ && size[side, name] < bytes)
        }
        $2 == "horizon" { horizon[$1] = $3 }
        $2 == "live" { live[$1, $3 ".zst"] }
        $2 == "file" && NF == 4 && $3 ~ /^[0-9A-F]+\.[0-9a-z.]+$/ { size[$1, $3] = $4 }
        END {
            for (key in size) {
                split(key, field, SUBSEP)
                if (lacks(field[1] == "ours" ? "theirs" : "ours", field[2], size[key]))
                    print field[2], size[key], field[1] == "ours" ? "send" : "fetch"
            }
        }' | sort -r
}

admit() { # KB
    fits "$1" || fail "it has no room. Free space, or raise ARCHIVE_MAX_MB"
    : >"$part"
}

accept() { # NAME
    case $1 in *.zst) zstd -qt <"$part" || return 1 ;; esac
    publish "$part" "$files/$1"
}

fetch() { # NAME BYTES
    (admit $(($2 / 1024))) || return 1
    on_primary <<SQL | base64 -d >"$part"
SELECT format('SELECT encode(pg_read_binary_file(%L, %s, %s), ''base64'')', '../archive/files/$1', start,
              least($CHUNK_BYTES, $2 - start)) FROM generate_series(0, $2 - 1, $CHUNK_BYTES) AS start \\gexec
SQL
    [ "$(stat -c %s "$part")" = "$2" ] || exit 1 # the connection is lost
    accept "$1" || { echo "$1" >>"$refused" && return 1; }
}

send() { # NAME BYTES
    case $1 in *.zst) zstd -qt "$files/$1" || { echo "$1" >>"$refused" && return 1; } ;; esac
    run_there="COPY (SELECT WHERE false) TO PROGRAM 'sh \"\$CONFIG_DIR/archive/exchange.sh\""
    {
        echo "$run_there admit $(($2 / 1024))';"
        base64 -w $((CHUNK_BYTES * 4 / 3)) "$files/$1" |
            sed "s|^|COPY (SELECT '|; s|\$|') TO PROGRAM 'base64 -d >>../archive/exchange.part';|"
        echo "$run_there accept $1';"
    } | on_primary
}

run() {
    open_archive
    theirs=$(list_theirs)
    [ "$(their system)" = "$system" ] || fail "the primary has no log archive yet"
    for name in promised request; do
        [ -z "$(their $name)" ] || save $name "$(their $name)"
    done
    refused=${NOTES:+$NOTES/refused} # a damaged file crosses the network only once
    refused=${refused:-/dev/null}
    trap 'rm -f "$part"' EXIT
    IFS=. read -r began _ </proc/uptime
    status=0
    while read -r name bytes direction; do
        if [ -z "$name" ] || grep -qsxF "$name" "$refused"; then continue; fi
        IFS=. read -r now _ </proc/uptime
        [ $((now - began)) -lt $QUIET_S ] || [ "$direction" = send ] || report "the log archive is still being copied to this Pi"
        if [ "$direction" = send ]; then send "$name" "$bytes"; else fetch "$name" "$bytes"; fi || status=1
    done <<EOF
$(compare)
EOF
    return $status
}

case ${1:-} in
run) [ "$days" = 0 ] || run ;;
first) [ "$days" = 0 ] || { wait_until_stored && run; } ;;
admit) admit "$2" ;;
accept) accept "$2" ;;
*) fail "usage: exchange.sh run|first" 2 ;;
esac
