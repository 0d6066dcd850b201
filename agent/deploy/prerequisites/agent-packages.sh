#!/bin/bash
# agent-packages installs the packages of spec.packages for agentd.
#
#   agent-packages check STATE_DIR "NAME..."     prints "ready" or "missing"
#   agent-packages install STATE_DIR "NAME..."   prints "progress TEXT" lines, and then one of
#       ready
#       blocked TEXT    the node is at fault: no network, apt is busy, the disk is full
#       failed TEXT     the list is at fault: an unknown package, a conflict, a failing script
#
# vendor-NAME is the program NAME of "agentctl software install".
#
# apt runs in a process of its own that outlives this script and agentd, so that
# dpkg is never killed. Under systemd that is a transient unit, because /usr and /etc are read-only
# in agentd's. apt's output of the last attempt is in STATE_DIR/packages/apt.log.
set -uo pipefail
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 022

RESERVE_BYTES=100000000 # of /usr, that an installation must leave free
LOCK=/run/covey-packages.lock
BUSY='Could not get lock|Unable to lock|Unable to acquire|lock was locked|is locked by'

if (($# != 3)); then
    echo 'agent-packages is started by agentd: check|install STATE_DIR "NAME..."' >&2
    exit 2
fi
list=$3
read -ra words <<<"$list"
names=() programs=() # of Debian's packages, and of what comes from a vendor
for word in "${words[@]}"; do
    if [[ $word == vendor-* ]]; then programs+=("${word#vendor-}"); else names+=("$word"); fi
done
folder=$2/packages
log=$folder/apt.log
unfinished=$folder/unfinished # holds the list from before dpkg starts until all is on the disk

# Fails when agentd no longer listens.
say() {
    local line=$*
    echo "${line//[^[:print:]]/?}" 2>/dev/null
}

finish() {
    say "$@"
    exit 0
}

# A name counts as installed also if an installed package provides it.
is_ready() {
    local program
    for program in "${programs[@]}"; do
        command -v "$program" >/dev/null || return 1
    done
    [[ $(cat "$unfinished" 2>/dev/null) != "$list" ]] || return 1
    dpkg-query -W -f '${db:Status-Status} ${Package} ${Provides}\n' 2>/dev/null |
        awk -F '[ ,]+' -v list="${names[*]}" '
            $1 == "installed" || $1 ~ /^triggers-/ { for (i = 2; i <= NF; i++) have[$i] }
            END { for (i = split(list, names, " "); i > 0; i--) if (!(names[i] in have)) exit 1 }'
}

# ---- keeping Debian's own services off ----

# Package scripts find these commands first in their PATH. They start, stop and restart nothing, and
# leave new services disabled, as "dh_installsystemd --no-enable" does; enabled ones stay enabled.
# Unlike a policy-rc.d, this affects no other apt run and leaves nothing behind after a power cut.
make_service_commands() {
    local name
    mkdir -p "$folder/bin" || return
    for name in invoke-rc.d deb-systemd-invoke service; do
        ln -sf /bin/true "$folder/bin/$name" || return
    done
    replace_word deb-systemd-helper enable update-state &&
        replace_word update-rc.d defaults defaults-disabled
}

# replace_word COMMAND OLD NEW
replace_word() {
    cat >"$folder/bin/$1" <<SCRIPT && chmod 755 "$folder/bin/$1"
#!/bin/sh
for word; do
    shift
    [ "\$word" != $2 ] || word=$3
    set -- "\$@" "\$word"
done
exec "\$(PATH=$PATH command -v $1)" "\$@"
SCRIPT
}

# ---- apt ----

# Turns the lines of APT::Status-Fd into progress, in steps of 10%.
report_progress() {
    local kind percent step shown=''
    while IFS=: read -r kind _ percent _; do
        [[ $percent =~ ^[0-9]+ ]] || continue
        step="$((10#${BASH_REMATCH[0]} / 10 * 10))%"
        [[ $kind == "$1" && $step != "$shown" ]] || continue
        shown=$step
        say "progress $2 $step" || :
    done
}

apt_get() {
    apt-get -q -o APT::Install-Recommends=false -o APT::Get::Remove=false \
        -o APT::Get::AutomaticRemove=false -o APT::Cmd::Pattern-Only=true -o "DPkg::Path=$folder/bin:$PATH" \
        -o DPkg::Use-Pty=false -o DPkg::Options::=--force-confdef \
        -o DPkg::Options::=--force-confold "$@" </dev/null 9>&-
}

apt_install() {
    apt_get install --no-upgrade "$@" -- "${names[@]}"
}

# apt_with_progress KIND WORD OPTION...
apt_with_progress() {
    { apt_install -y -o APT::Status-Fd=3 "${@:3}" 3>&1 >>"$log" 2>&1; } | (
        trap '' PIPE
        report_progress "$1" "$2"
    )
}

# The first match in the log of an extended regular expression's first group.
from_log() {
    sed -nE "s/$1/\\1/p" "$log" | head -n 1
}

# Ends if the log shows a cause that any step can have.
finish_if_blocked() {
    local holder
    if grep -qE "$BUSY" "$log"; then
        holder=$(from_log '.* held by (process .*\)).*')
        finish blocked "apt is busy${holder:+ in $holder}, so $list must wait"
    elif grep -qE 'No space left on device|enough free space' "$log"; then
        finish blocked "the disk is full: make room to install $list"
    elif grep -q 'dpkg was interrupted' "$log"; then
        finish blocked "dpkg was interrupted: run sudo dpkg --configure -a, to install $list"
    fi
}

# apt has found no way to install the list. It has changed nothing.
finish_unresolved() {
    local unknown
    finish_if_blocked
    if grep -q '^Err:' "$log" && ! grep -qE '^(Hit|Get):' "$log"; then
        finish blocked "no package server answers: check the internet connection, to install $list"
    fi
    grep -q 'fix-broken install' "$log" &&
        finish blocked "other packages are broken: run sudo apt-get -f install, to install $list"
    unknown=$(from_log '^E: Unable to locate package (.*)')
    unknown=${unknown:-$(from_log "^E: Package '(.*)' has no installation candidate")}
    [[ -z $unknown ]] || finish failed "unknown package $unknown: find its name with apt-cache search"
    grep -q 'Packages need to be removed' "$log" &&
        finish failed "conflict: apt would have to remove a package to install $list; see $log"
    finish failed "apt cannot install $list: $(from_log '^E: (.*)') See $log"
}

# Prints the bytes of a size such as "1,234 kB" in the log.
bytes_from_log() {
    from_log "$1" | tr -d ', B' | tr k K | numfmt --from=si 2>/dev/null | grep . || echo 0
}

# apt checks the room for its downloads alone, and dpkg stops halfway on a full disk.
check_room() {
    local needed free
    needed=$(($(bytes_from_log '^After this operation, (.*) of additional.*') +
        $(bytes_from_log '^Need to get ([^/]*B)[/ ].*') + RESERVE_BYTES))
    free=$(df -B1 --output=avail /usr | tail -n 1)
    ((free >= needed)) || finish blocked "the disk is too full: $((needed / 1000000)) MB are" \
        "needed and $((free / 1000000)) MB are free, to install $list"
}

# After a power cut. An interrupted dpkg run of somebody else is left to them. Each step may fail
# for what a later one repairs.
repair_dpkg() {
    local halves
    PATH=$folder/bin:$PATH dpkg --force-confdef --force-confold --configure -a </dev/null 9>&-
    apt_get install -y --fix-broken
    mapfile -t halves < <(dpkg-query -W -f '${db:Status-Status} ${db:Status-Eflag} ${binary:Package}\n' |
        awk '$1 == "half-installed" || $2 == "reinstreq" { print $3 }')
    ((${#halves[@]} == 0)) || apt_get install -y --reinstall -- "${halves[@]}"
}

install_programs() {
    local program software
    software=$(dirname "$(realpath "$0")")/agent-software
    for program in "${programs[@]}"; do
        ! command -v "$program" >/dev/null || continue
        say progress "installing $program from its vendor" || :
        "$software" install "$program" </dev/null >>"$log" 2>&1 9>&- && continue
        finish_if_blocked
        grep -q 'software: expected install' "$log" &&
            finish failed "unknown package vendor-$program: agentctl help software lists the programs"
        finish blocked "$program cannot be installed from its vendor: check the internet connection, and see $log"
    done
}

install_list() {
    local repaired=false culprit
    trap : PIPE
    ((EUID == 0)) || finish blocked "agentd is not root: run sudo apt-get install $list"
    command -v apt-get >/dev/null || finish blocked "this system has no apt-get to install $list"
    exec 9>"$LOCK"
    until flock -w 1 9; do
        say progress "waiting for an earlier installation" || exit 0
    done
    is_ready && finish ready
    { make_service_commands && : >"$log"; } ||
        finish blocked "the disk is full or read-only: $folder cannot be written"
    # SYSTEMD_OFFLINE is for scripts that call systemctl themselves.
    export DEBIAN_FRONTEND=noninteractive APT_LISTCHANGES_FRONTEND=none NEEDRESTART_SUSPEND=1 \
        SYSTEMD_OFFLINE=1
    say progress "updating the package lists" || exit 0
    apt_get update >>"$log" 2>&1 # the lists from before may do
    finish_if_blocked
    if [[ -e $unfinished ]]; then
        say progress "finishing an interrupted installation" || exit 0
        repair_dpkg >>"$log" 2>&1
        repaired=true
    fi
    apt_install -y --print-uris >>"$log" 2>&1 || finish_unresolved
    check_room
    if ! apt_with_progress dlstatus downloading --download-only; then
        finish_if_blocked
        finish blocked "the download failed: check the internet connection, to install $list"
    fi
    say progress "unpacking" || exit 0
    { echo "$list" >"$unfinished" && sync "$unfinished" "$folder"; } ||
        finish blocked "the disk is full or read-only: $folder cannot be written"
    if ! apt_with_progress pmstatus unpacking; then
        if ! $repaired && grep -qE "$BUSY|dpkg was interrupted" "$log"; then
            rm -f "$unfinished" # dpkg has not run
        fi
        finish_if_blocked
        : >"$unfinished"
        is_ready && finish ready # the package that fails is one of an earlier list
        culprit=$(from_log '^dpkg: error processing [a-z]+ ([^ ]*) .*')
        finish failed "dpkg failed${culprit:+ on ${culprit##*/}}: see $log"
    fi
    install_programs
    sync -f /usr /etc /var
    rm -f "$unfinished"
    is_ready || finish failed "apt has not installed all of $list: see $log"
    finish ready
}

case $1 in
check)
    if is_ready; then say ready; else say missing; fi
    ;;
install)
    if [[ -d /run/systemd/system ]] && ((EUID == 0)); then
        systemd-run --quiet --collect --wait --pipe --description="Covey installs $list" \
            -- "$0" run-apt "$2" "$list" </dev/null &
    else
        setsid --fork --wait "$0" run-apt "$2" "$list" </dev/null &
    fi
    wait $! || say blocked "apt could not be run: see journalctl -u agentd"
    ;;
run-apt) install_list ;;
*) exit 2 ;;
esac
