#!/bin/bash
# agent-system runs apt and the reboot of a system update for agentd.
#
#   agent-system prepare|install|reboot STATE_DIR AGENTD_PID
#
# prepare fetches the lists and downloads the packages. The last line of output is one of
#   ready
#   current       of prepare: there is nothing to install
#   failed TEXT   TEXT continues a sentence that begins with the node's name
#
# Each step can be repeated, also after a power cut. As in agent-packages, it runs in a transient
# unit that outlives agentd. The output of the last update is in STATE_DIR/system-update.log.
set -uo pipefail
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 022

LOCK=/run/covey-packages.lock # shared with agent-packages
APT_WAIT_S=1800               # for another apt, such as unattended-upgrades
BUSY='Could not get lock|Unable to lock|Unable to acquire|lock was locked|is locked by'

if (($# != 3)); then
    echo 'agent-system is started by agentd: prepare|install|reboot STATE_DIR AGENTD_PID' >&2
    exit 2
fi
log=$2/system-update.log
said=$2/system-update.last # the output of the last command

finish() {
    local line=$*
    echo "${line//[^[:print:]]/?}" 2>/dev/null
    exit 0
}

# patiently COMMAND...: waits for another apt. DPkg::Lock::Timeout does not cover the lists and the
# downloads.
patiently() {
    local status end=$((SECONDS + APT_WAIT_S))
    while :; do
        "$@" </dev/null >"$said" 2>&1 9>&-
        status=$?
        if ((status == 0 || SECONDS >= end)) || ! grep -qE "$BUSY" "$said"; then break; fi
        sleep 2
    done
    { echo "\$ $*" && cat "$said"; } >>"$log"
    return $status
}

# fail WHAT: after a command of "patiently".
fail() {
    grep -qE "$BUSY" "$said" && finish failed "$1: another apt does not finish"
    grep -qE 'No space left on device|enough free space' "$said" && finish failed "$1: its disk is full"
    finish failed "$1: see $log"
}

apt_get() {
    patiently apt-get "$@" -q -o DPkg::Use-Pty=false -o APT::Get::AutomaticRemove=false \
        -o DPkg::Options::=--force-confdef -o DPkg::Options::=--force-confold
}

# changes PACKAGE PATTERN: whether the plan changes the part of its version that PATTERN matches.
changes() {
    local old new
    read -r old new < <(sed -nE "s/^Inst $1(:[a-z0-9]+)? \[($2)[^]]*\] \(($2).*/\2 \3/p" "$said")
    [[ ${old:-} != "${new:-}" ]]
}

# Within a release, Debian changes neither the first number of base-files nor the version of glibc.
check_plan() {
    local removed
    apt_get full-upgrade --simulate || fail "cannot plan its update"
    if changes base-files '[0-9]+' || changes libc6 '[0-9]+\.[0-9]+'; then
        finish failed "would get another version of Debian: correct its sources in /etc/apt"
    fi
    removed=$(sed -nE 's/^Remv ([^ :]+).*/\1/p' "$said" | grep -xFf <(apt-mark showmanual) | head -n 1)
    [[ -z $removed ]] ||
        finish failed "would lose the package $removed: run sudo apt full-upgrade there, and decide"
}

# The audit also names harmless faults, such as a package without checksums.
is_interrupted() {
    local unfinished='The following packages (are|have been) (in a mess|unpacked|only half|awaiting|triggered)'
    [[ $(dpkg --audit 2>&1) =~ $unfinished || -n $(ls -A /var/lib/dpkg/updates 2>/dev/null) ]]
}

# After a power cut. Each step may fail for what a later one repairs.
repair_dpkg() {
    local halves
    patiently dpkg --force-confdef --force-confold --configure -a
    apt_get install -y --fix-broken --no-remove
    mapfile -t halves < <(dpkg-query -W -f '${db:Status-Status} ${db:Status-Eflag} ${binary:Package}\n' |
        awk '$1 == "half-installed" || $2 == "reinstreq" { print $3 }')
    ((${#halves[@]} == 0)) || apt_get install -y --reinstall --no-remove "${halves[@]}"
}

prepare() {
    : >"$log" || finish failed "cannot write to its disk"
    # By itself apt only warns of a source that it cannot reach, and then finds nothing to upgrade.
    apt_get update --error-on=any || fail "cannot fetch the package lists"
    ! is_interrupted || finish ready # apt plans nothing before the repair, which needs the drain
    check_plan
    ! grep -q '^0 upgraded, 0 newly installed, 0 to remove' "$said" || finish current
    apt_get full-upgrade -y --download-only || fail "cannot download its updates"
    finish ready
}

install() {
    if is_interrupted; then
        # The repair could install packages of another release too.
        apt_get install --fix-broken --simulate
        ! changes libc6 '[0-9]+\.[0-9]+' ||
            finish failed "has an unfinished upgrade to another version of Debian: finish it there"
        repair_dpkg
    fi
    check_plan # another apt may have fetched new lists since
    apt_get full-upgrade -y || fail "cannot install its updates"
    sync -f /usr /etc /var /boot 2>/dev/null
    finish ready
}

reboot() {
    # Not in the middle of another program's installation.
    apt_get check
    ! grep -qE "$BUSY" "$said" || fail "cannot reboot"
    # A Pi's new bootloader is put in place by this service, which otherwise runs only after the
    # reboot, and so would need a second one. Other machines lack it, and an owner may disable it.
    systemctl try-restart rpi-eeprom-update.service &>/dev/null 9>&-
    patiently systemctl reboot || fail "cannot reboot"
    finish ready
}

case $1 in
prepare | install | reboot)
    # The agents of a demo or a test must leave their machine alone.
    [[ $(systemctl show --property=MainPID --value agentd.service 2>/dev/null) == "$3" ]] ||
        finish failed "is not updated, because its agentd does not run as agentd.service"
    if [[ -d /run/systemd/system ]]; then
        systemd-run --quiet --collect --wait --pipe --description="Covey's system update: $1" \
            -- "$0" "run-$1" "$2" "$3" </dev/null &
    else
        setsid --fork --wait "$0" "run-$1" "$2" "$3" </dev/null &
    fi
    wait $!
    ;;
run-*)
    trap : PIPE
    export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none APT_LISTBUGS_FRONTEND=none \
        UCF_FORCE_CONFFOLD=1 NEEDRESTART_MODE=a
    exec 9>"$LOCK"
    until flock -w 1 9; do
        echo waiting 2>/dev/null || exit 0 # agentd no longer listens
    done
    case $1 in
    run-prepare) prepare ;;
    run-install) install ;;
    run-reboot) reboot ;;
    esac
    ;;
*) exit 2 ;;
esac
