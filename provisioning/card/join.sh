#!/bin/sh
# Run by covey-join.service until this Pi is in its flock. Each step may run again, after a power cut too.
# What it waits for stands in covey.txt on the card, which any computer can read.
set -eu

cd "$(dirname "$0")"
first='' user='' interface='' written=0
# shellcheck disable=SC1091 # card.py writes it
. ./settings
boot=${BOOT:-/boot/firmware}
state=/var/lib/covey
own=. # the folder of Covey's own packages
export DEBIAN_FRONTEND=noninteractive

STEPS=6
TICK_S=30
COMPILING_TAKES="about 10 to 20 minutes"
usual="a few minutes" # for all steps
ticker=''

write_card() {
    if [ -d "$boot" ] && [ "$1" != "$(cat "$boot/covey.txt" 2>/dev/null)" ]; then
        { printf '%s\n' "$1" >"$boot/covey.txt" && sync -f "$boot"; } || true # a card that is locked stops nothing
    fi
}

# The time of day may be wrong, and may jump. Later it counts hours, so that a Pi that waits spares its card.
format_time() {
    minutes=$(($(cut -d . -f 1 /proc/uptime) / 60))
    if [ "$minutes" -lt 120 ]; then since="$minutes min"; else since="$((minutes / 60)) hours"; fi
    echo "Switched on $since ago. The first boot takes $usual in all."
}

# write_progress [TEXT]: with the time below it. Without a TEXT, only the time changes.
write_progress() (
    flock 9
    write_card "${1:-$(grep -sv '^Switched on ' "$boot/covey.txt")}
$(format_time)"
) 9<.

tell() {
    echo "$(hostname): $1"
    write_progress "$(hostname): $1"
}

# tell_step NUMBER TEXT
tell_step() {
    echo "$1" >step
    tell "$2 (step $1 of $STEPS)"
}

# The same, but a step that is tried again leaves the reason of its last failure on the card.
begin_step() {
    reached=$(cat step 2>/dev/null) || true
    if [ ! -e "$boot/covey.txt" ] || [ "$1" -gt "${reached:-0}" ]; then
        tell_step "$@"
    fi
}

stop_ticker() {
    [ -z "$ticker" ] || (flock 9 && kill "$ticker") 9<. || true
    ticker=''
}

finish() {
    stop_ticker
    echo "$1"
    write_card "$1"
}

fail() {
    tell "$1"
    exit 1
}

# Some images leave their first user without a shell, whatever cloud-init is told.
allow_login() {
    case $(getent passwd "$user") in
    */nologin | */false) usermod --shell /bin/bash "$user" ;;
    esac
}

# Shows that a long step is still running.
tick() {
    exec >/dev/null 2>&1 # nobody who reads the output waits for this process
    while sleep "$TICK_S" && kill -0 $$; do
        write_progress
        allow_login || true # cloud-init may create the user after this script has started
    done
}

# Why there is no network; nothing if there is one.
find_cause() {
    if ! ip link show dev "$interface" >/dev/null 2>&1; then
        echo "this Pi has no $interface: write the card again with $([ "$interface" = eth0 ] && echo --wifi || echo --wired)"
    elif grep -qs 1 /sys/class/net/"$interface"/phy80211/rfkill*/soft; then
        echo "the radio is off: is the WiFi's country right (--country)?"
    elif ! ip link show dev "$interface" | grep -q 'state UP'; then
        echo "$interface does not connect: are the WiFi's name and passphrase right (--wifi)?"
    elif ! ip -4 address show dev "$interface" scope global | grep -q inet; then
        echo "$interface is connected, but the router gives it no address"
    fi
}

# A Pi has no clock of its own: signatures from tomorrow would be refused.
[ "$(date +%s)" -ge "$written" ] || date -s "@$written" >/dev/null

# Those of the card that are for this system; of covey's own only the latest $2.
find_packages() {
    # shellcheck disable=SC1091
    release=$(. /etc/os-release && echo "$VERSION_ID")
    find "$own/" -name "$2_*~deb${release}u1_$1.deb" | sort -V | tail -n 1
    for file in ./*.deb; do
        case $file in
        ./covey*) ;;
        *_"$1".deb | *_all.deb) echo "$file" ;;
        esac
    done
}

has_package() {
    find_packages "$(dpkg --print-architecture)" "$1" | grep -q "/$1_"
}

# What the card lacks comes from the network.
add() {
    packages=$(find_packages "$(dpkg --print-architecture)" "$1")
    has_package "$1" || fail "the card has no package $1 for Debian $(cut -d . -f 1 /etc/debian_version), \
$(dpkg --print-architecture): provisioning/package.sh makes it, and card.py --again puts it there"
    begin_step 5 "installing Covey's packages"
    # shellcheck disable=SC2086 # one word each
    apt-get install -y --no-install-recommends $packages ||
        { [ -z "$cause" ] && apt-get update && apt-get install -y --no-install-recommends $packages; } ||
        fail "$1 cannot be installed: ${cause:-is there an internet? journalctl -u covey-join}"
}

is_installed() {
    # shellcheck disable=SC2016 # dpkg's own
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]
}

# Whether apt, with current lists, cannot install the card's covey here. The packages for 32 bits are
# built on Debian, from which Raspberry Pi OS may differ.
has_unsuitable_package() {
    has_package covey && ! is_installed covey && [ -z "$cause" ] && apt-get update -qq --error-on=any || return 1
    # shellcheck disable=SC2046 # one word each
    ! apt-get install --simulate --no-install-recommends $(find_packages "$(dpkg --print-architecture)" covey)
}

# Copies the steps of from-source.sh to the card, and its reason after a failure.
compile() {
    [ -z "$cause" ] || fail "$cause"
    apt-get update -qq --error-on=any ||
        fail "waits for an internet connection, to download the compiler. Details: journalctl -u covey-join"
    { bash from-source.sh source.tar.gz && echo 0 || echo $?; } | while read -r line; do
        case $line in
        0) ;;
        2) # The log is on a partition that Windows cannot read.
            tell "$step. The next boot tries again. The log ends with:
$(tail -n 40 /var/cache/covey/source/build.log)"
            exit 78 # covey-join.service is not restarted
            ;;
        [0-9]*) exit 1 ;;
        installing*) tell_step 2 "$line" ;;
        compiling*%) tell_step 3 "$line" ;;
        making* | *ready) tell_step 4 "$line" ;;
        *) tell "$line" ;;
        esac
        step=$line
    done
}

# NetworkManager gives up after one failed handshake. A unit of its own outlives the retries of this script.
[ ! -e wifi.sh ] || systemd-run --quiet --collect --unit=covey-join-wifi sh "$PWD/wifi.sh" 2>/dev/null || true

# The radio is off until the country is set, and NetworkManager may have started before its profile was there.
if [ -e country ] && command -v raspi-config >/dev/null &&
    raspi-config nonint do_wifi_country "$(cat country)"; then
    nmcli connection reload || true
    sync
    rm country
fi

case $(uname -m) in
armv6*)
    finish "$(hostname): this Pi's CPU (ARMv6: Zero, 1) cannot run Covey: it needs a Pi 2 or newer"
    exit 78
    ;;
esac
has_package covey || usual=$COMPILING_TAKES
begin_step 1 "installing Covey"
allow_login || true
tick &
ticker=$!
trap stop_ticker EXIT
cause=$(find_cause)
# After a power cut apt does nothing until these are done.
dpkg --configure -a || true
apt-get install -qq -y --fix-broken --no-remove || true
if [ -e source.tar.gz ] && has_unsuitable_package; then
    rm ./covey*.deb
    usual=$COMPILING_TAKES
fi
if [ -e source.tar.gz ] && ! has_package covey; then
    own=/var/cache/covey/source/latest
    if ! is_installed covey-workloads; then
        compile
        add covey
        add covey-workloads # the example needs it at the first push
    fi
fi
is_installed covey || add covey
[ -z "$cause" ] || fail "$cause"

if ! grep -q "^interface: $interface\$" /etc/covey/agent.yaml; then
    sed -i "s/^interface: .*/interface: $interface/" /etc/covey/agent.yaml
    systemctl restart agentd
fi
begin_step 6 "joining the cluster"
allow_login
said=$(agentctl ssh-key add authorized_keys 2>&1) || fail "$said"
usermod --append --groups covey "$user" # who may ask the agent

if [ -e cluster.key ]; then
    if [ ! -e $state/cluster.pub ]; then
        install -m 600 cluster.key $state/cluster.key
        sync # after a power cut no flock is there without its key
        said=$(agentctl init 2>&1) || fail "$said"
    fi
    while read -r token; do
        echo "$token" | agentctl token add - || [ $? -eq 6 ] || fail "the others' tokens are not taken"
    done <tokens
elif [ -e token ] && [ ! -e $state/cluster.pub ]; then
    said=$(agentctl join --at "$first.local" - <token 2>&1) || fail "$said"
fi

if [ -e $state/cluster.pub ]; then
    finish "$(hostname) is in the cluster${first:+ of $first}"
else
    finish "$(hostname) has Covey, and waits for agentctl restore or agentctl join"
fi
for name in covey-workloads covey-workloads-dev; do
    ! has_package $name || is_installed $name || add $name
done
sync # all that was done is on the card before it is no more tried
systemctl disable covey-join.service
systemctl stop covey-join-wifi.service 2>/dev/null || true # the package has covey-wifi.service
rm -rf "$PWD"
