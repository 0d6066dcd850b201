#!/bin/bash
# agentctl doctor --report: measures what only a real Pi shows, and writes one file that can be sent on.
#   agent-report [--power-cut] [FILE] -- NAME=ADDRESS... NAME=    the last is this Pi itself
set -uo pipefail
export LC_ALL=C
# shellcheck source-path=SCRIPTDIR source=reach.sh
. "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/agent-reach"

ASKS=20     # for each other Pi
WRITES=200  # of 4 KiB
CUT_S=120   # to pull a plug
BACK_S=30   # for another Pi to take over
state=${COVEY_STATE:-/var/lib/covey}
cut="" file=""
arguments=("$@")
while [[ $1 != -- ]]; do
    case $1 in
    --power-cut) cut=1 ;;
    -*) die "doctor --report knows no option $1: --power-cut, and the name of the file" ;;
    *) file=$1 ;;
    esac
    shift
done
reach_nodes "${@:2}"
((EUID == 0)) || exec sudo --preserve-env=COVEY_SOCKET -- "$0" "${arguments[@]}"
command -v ping >/dev/null || die "the report needs ping: sudo apt install iputils-ping"
self=${nodes[-1]}
file=${file:-covey-report-$self-$(date +%Y%m%d-%H%M).txt}
interface=$(agentctl -o json status | sed -n 's/.*"interface": "\([^"]*\)".*/\1/p' | head -n 1)
interface=${interface:-wlan0}

exec 3>&2 # a person, while the rest goes into the file
say() {
    echo "$*" >&3
}

# What opens something, or names where somebody lives.
without_secrets() {
    sed -E -e 's/covey1-[A-Za-z0-9_-]+/(a token)/g' \
        -e 's|(://)[^/@ ]+@|\1(a login)@|g' \
        -e 's/((pass(word|phrase)?|psk|secret|token|seed|key) *[=:] *)[^ ",]+/\1(hidden)/Ig' \
        -e 's/(SSID:? *).*/\1(hidden)/' \
        -e '/BEGIN .*PRIVATE KEY/,/END .*PRIVATE KEY/d'
}

# section TITLE COMMAND...
section() {
    printf '\n==== %s\n' "$1"
    "${@:2}" 2>&1 </dev/null || echo "(ended with $?)"
}

describe_machine() {
    [[ ! -e /proc/device-tree/model ]] || tr '\0' '\n' </proc/device-tree/model
    uname -srm
    dpkg --print-architecture
    sed -n 's/^PRETTY_NAME=//p' /etc/os-release
    dpkg-query -W -f '${Package} ${Version}\n' covey covey-workloads covey-workloads-dev 2>/dev/null
    uptime
    free -m
    df -h / "$state"
}

describe_radio() {
    command -v iw >/dev/null || { echo "iw is not installed: sudo apt install iw shows more here" && return; }
    iw dev "$interface" link
    iw dev "$interface" get power_save
    iw reg get | head -n 4
}

# The first question for an address goes to all: an access point that drops broadcasts, or keeps its
# clients apart, is seen by how often nobody answers it.
ask_others() {
    local node lost i
    for node in "${nodes[@]}"; do
        [[ -n ${address[$node]} ]] || continue
        lost=0
        for ((i = 0; i < ASKS; i++)); do
            ip neighbour del "${address[$node]}" dev "$interface" 2>/dev/null
            ping -c 1 -W 1 "${address[$node]}" >/dev/null 2>&1 || lost=$((lost + 1))
        done
        echo "$node: $lost of $ASKS first questions were not answered within a second"
    done
}

measure_card() {
    local scratch=$state/report.tmp
    echo "$WRITES small writes, each on the card before the next one:"
    dd if=/dev/zero of="$scratch" bs=4k count=$WRITES oflag=dsync 2>&1 | tail -n 1
    echo "32 MiB in one piece:"
    dd if=/dev/zero of="$scratch" bs=1M count=32 conv=fsync 2>&1 | tail -n 1
    rm -f "$scratch"
}

# "ADDRESS OWNER" for each virtual IP that somebody holds.
list_held() {
    agentctl vip | awk -F '  +' 'NR > 1 && NF > 4 && $2 ~ /^[0-9.]+$/ && $3 != "nobody" { print $2, $3 }'
}

held_elsewhere() {
    list_held | awk -v self="$self" '$2 != self && !found++ { print } END { exit !found }'
}

# This Pi measures, so another one must hold the address. A witness and a pair's address refuse.
hand_over() {
    local held node end=$((SECONDS + BACK_S))
    for held in $(list_held | cut -d ' ' -f 1); do
        for node in "${nodes[@]}"; do
            [[ $node != "$self" ]] || continue
            agentctl vip move "$held" "$node" >/dev/null 2>&1 || continue
            while ((SECONDS < end)); do
                held_elsewhere && return
                sleep 0.2
            done
        done
    done
    return 1
}

conclude() {
    echo "$*"
    say "$*"
}

# watch_failover ADDRESS OWNER LOG. A gap alone may be bad WiFi, so the address must also change its holder.
watch_failover() {
    local end=$((SECONDS + CUT_S)) heard=$SECONDS answers=0 before holder=""
    while ((SECONDS - heard < BACK_S && heard < end)); do
        holder=$(list_held | awk -v held="$1" '$1 == held { print $2 }')
        before=$(grep -c 'bytes from' "$3")
        sleep 0.2
        answers=$(grep -c 'bytes from' "$3")
        ((answers > before)) || continue
        heard=$SECONDS
        if [[ ${holder:-$2} != "$2" ]] && ! ping -c 1 -W 1 "${address[$2]}" >/dev/null 2>&1; then
            conclude "$(printf '%s was silent for %.2f s after the end of %s' "$1" "$(gap "$3")" "$2")"
            return 0
        fi
    done
    if ((answers == 0)); then
        conclude "Not tested: $1 has not answered a single ping. See agentctl vip"
    elif ((heard < end)); then
        conclude "FAILED: $1 did not come back within $BACK_S s. Plug $2 in again, and run sudo agentctl doctor"
    else
        conclude "Not tested: $2 was not unplugged within $CUT_S s"
    fi
    return 1
}

power_cut() {
    local held owner log status
    if ! held=$(held_elsewhere || hand_over); then
        conclude "Not tested: no other Pi holds a virtual IP, or can take one. See agentctl status"
        return 1
    fi
    owner=${held#* } held=${held% *} log=$(mktemp)
    # With a deadline of its own, ping would end at the first "host unreachable".
    timeout --foreground $((CUT_S + 2 * BACK_S)) ping -D -n -i 0.02 "$held" >"$log" 2>/dev/null &
    say "Pull $owner's plug now. $held is its address; this Pi counts until it answers again."
    watch_failover "$held" "$owner" "$log"
    status=$?
    ((status != 0)) || say "Plug $owner in again."
    kill $! 2>/dev/null
    rm -f "$log"
    return $status
}

gap() {
    sed -n 's/^\[\([0-9.]*\)\].* bytes from.*/\1/p' "$1" |
        awk 'NR > 1 && $1 - last > gap { gap = $1 - last } { last = $1 } END { print gap + 0 }'
}

write_report() {
    echo "Covey, report of $self, $(date -Iseconds)"
    [[ -z $cut ]] || section "Power cut" echo "$outcome"
    say "Writing to the card: half a minute"
    section "Machine" describe_machine
    section "Radio" describe_radio
    section "Broadcast" echo "$broadcasts"
    section "Card" measure_card
    section "Kernel" sh -c 'dmesg 2>/dev/null | grep -iE "voltage|brcm|mmc|wlan|thrott|oom" | tail -n 60'
    section "Flock" agentctl bugreport -
}

status=0
say "Asking the other Pis" # while all are on
broadcasts=$(ask_others 2>&1 </dev/null)
[[ -z $cut ]] || outcome=$(power_cut </dev/null) || status=3
if ! write_report | without_secrets >"$file.new" || ! mv "$file.new" "$file"; then
    die "$file cannot be written"
fi
[[ -z ${SUDO_UID:-} ]] || chown "$SUDO_UID" "$file"
say "$file is written. It has names and addresses of your home's network, and no secrets: have a look, and send it."
((status == 0)) || exit $status
