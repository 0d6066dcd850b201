#!/bin/bash
# Builds this system's packages from an archive of Covey's source, unless the archive has them, as one that is made in
# a release's download does. The first boot of a card, setup.sh and agentctl upgrade --all run it, as root.
#   from-source.sh ARCHIVE     a .tar.gz or a .zip, with or without a top folder
# It prints one line for each step, and leaves the packages in /var/cache/covey/source/latest. After a failure the
# last line is the reason. Status 1: try again later. Status 2: this archive does not build; another try is useless.
set -euo pipefail
export LC_ALL=C
umask 022

cache=/var/cache/covey/source
work=$cache/work
log=$cache/build.log
group=/sys/fs/cgroup/covey-compile
KEPT=3           # builds, so that a downgrade needs no compiler
UNPACK_MIB=200   # for the archive's files
COMPILE_MIB=1500 # for the compiler, the libraries and the build

# fail STATUS TEXT
fail() {
    tail -n 20 "$log" >&3
    echo "$2"
    exit "$1"
}

# Sets commit, which git archive and card.py put into a comment.
unpack() {
    local top
    mkdir -p "$work/archive"
    if [[ $(head -c 2 "$1" | tr -d '\0') == PK ]]; then
        command -v unzip >/dev/null || apt-get install -qq -y -o DPkg::Lock::Timeout=600 unzip >&2 ||
            fail 1 "a ZIP file needs unzip, which cannot be installed: see $log"
        # Status 1 is a warning, such as for the backslashes of PowerShell's Compress-Archive.
        TZ=UTC unzip -q -d "$work/archive" "$1" || (($? == 1)) || return
        commit=$(unzip -zq "$1" | grep -xE '[0-9a-f]{40}') || true
    else
        tar -C "$work/archive" --no-same-owner --no-same-permissions -xf "$1" || return
        commit=$(gzip -dcf "$1" | head -c 1024 | grep -aoP 'comment=\K[0-9a-f]{40}') || true
    fi
    top=$(find "$work/archive" -maxdepth 3 -path '*/provisioning/package.sh' -print -quit)
    [[ -n $top ]] && mv "${top%/*/*}" "$work/covey" || return
    rm -rf "$work/covey/.git"
}

# Files that have been on Windows may have CRLF and no executable bit. Their time becomes the packages'
# version, so it is kept, unless it is in the future, where ninja would never finish.
repair_files() {
    local file start time
    time=$(find . -type f -printf '%Ts\n' | sort -n | tail -n 1)
    find . -type d -exec chmod 755 {} + -o -type f -exec chmod 644 {} +
    { grep -rlIZ --exclude='*.deb' $'\r$' . || true; } | xargs -0r sed -i 's/\r$//'
    while IFS= read -rd '' file; do
        read -rn 2 start <"$file" && [[ $start == '#!' ]] && chmod 755 "$file"
    done < <(grep -rlIZ '^#!' .)
    find . -exec touch -h -d "@$((time < EPOCHSECONDS ? time : EPOCHSECONDS))" {} +
}

# need_room MIB WHAT
need_room() {
    local free
    free=$(df -BM --output=avail "$cache" | tr -dc 0-9)
    ((free >= $1)) || fail 1 "$2 Covey needs $1 MiB of disk space, and $free MiB are free"
}

can_install() {
    apt-get install --simulate --allow-downgrades --no-install-recommends "$@" >>"$log" 2>&1
}

# Whether build/packages has packages that are made from this very source, and that suit this system.
has_packages() {
    local changed files=("$PWD"/build/packages/covey*~deb"$release"u1_"$architecture".deb)
    [[ -e build/packages/SHA256SUMS ]] || return 1
    if [[ ! -e ${files[0]} ]]; then
        echo "the archive has no packages for Debian $release on $architecture"
    elif ! changed=$(provisioning/checksums.sh | diff build/packages/SHA256SUMS -); then
        changed=$(sed -nE '/^[<>] /{s,^. [0-9a-f]+ +(\./)?,,p;q}' <<<"$changed")
        echo "the archive's packages are not used, because $changed differs from the download's"
    elif can_install "${files[@]}"; then
        return 0
    else
        apt-get update -qq --error-on=any >>"$log" 2>&1 ||
            fail 1 "the package lists cannot be fetched: is there an internet connection? See $log"
        can_install "${files[@]}" && return 0
        echo "the archive's packages are not used, because apt cannot install them on this system"
    fi
    return 1
}

# Prints ninja's progress in steps of 10%, until process $1 ends.
report_progress() {
    local line tenths shown=0
    while IFS= read -r line; do
        [[ $line =~ ^\[([0-9]+)/([0-9]{3,})\] ]] || continue
        tenths=$((BASH_REMATCH[1] * 10 / BASH_REMATCH[2]))
        ((tenths > shown)) || continue
        shown=$tenths
        if ((tenths < 10)); then echo "compiling Covey: ${tenths}0%"; else echo "making the packages"; fi
    done < <(tail -n +1 -F --pid="$1" "build/packages/$release-$architecture.log" 2>/dev/null)
}

# With cgroup v2's cpu controller, nice counts only inside a group. So this process moves to a group beside
# that of the workloads, with the smallest weight. Without the controller, nice is enough.
lower_priority() {
    grep -qsw cpu "${group%/*}/cgroup.subtree_control" || return 0
    mkdir -p "$group" && echo 1 >"$group/cpu.weight" && echo 0 >"$group/cgroup.procs" || return
    [[ ! -e $group/io.weight ]] || echo 1 >"$group/io.weight"
}

# Workloads that run meanwhile get the processor and the memory first.
compile() {
    local pid status=0
    echo "compiling Covey: 0%"
    {
        lower_priority || echo "the compiler has no cgroup of its own, so it may slow the workloads down"
        COVEY_COMMIT=$commit exec nice -n 19 choom -n 1000 -- provisioning/package.sh --native
    } >>"$log" 2>&1 &
    pid=$!
    report_progress "$pid"
    wait "$pid" || status=$?
    rmdir "$group" 2>/dev/null || true
    return "$status"
}

count_memory_kills() {
    sed -n 's/^oom_kill //p' /proc/vmstat
}

# The kernel kills the compiler first (choom), so any kill meanwhile counts as its own.
compile_within_memory() {
    local kills
    kills=$(count_memory_kills)
    compile && return
    [[ $(count_memory_kills) != "$kills" ]] || fail 2 "Covey does not compile: see $log"
    echo "the compiler ran out of memory, so it starts again with one job"
    kills=$(count_memory_kills)
    rm -rf build
    COVEY_JOBS=1 compile && return
    [[ $(count_memory_kills) != "$kills" ]] || fail 2 "Covey does not compile: see $log"
    fail 2 "this Pi has too little free memory to compile Covey: stop other programs, or use a release's download"
}

build() {
    local commit=""
    rm -rf "$work"
    : >"$log"
    need_room $UNPACK_MIB unpacking
    trap 'rm -rf "$work"' EXIT
    unpack "$1" 2>>"$log" || fail 2 "${1##*/} is damaged, or is not an archive of Covey's source"
    cd "$work/covey"
    repair_files
    if has_packages; then
        echo "the archive has the packages for this system, so nothing is compiled"
    else
        rm -rf build
        need_room $COMPILE_MIB compiling
        echo "installing the compiler and libraries"
        provisioning/packages.sh build native >>"$log" 2>&1 ||
            fail 1 "the compiler cannot be installed: is there an internet connection? See $log"
        compile_within_memory
    fi
    mkdir "$work/packages"
    mv build/packages/covey*~deb"$release"u1_"$architecture".deb "$work/packages"
    sync -f "$work" # after a power cut the packages are complete, or are built again
    mv "$work/packages" "$2"
}

if (($# != 1)) || [[ ! -f $1 ]]; then
    echo "usage: from-source.sh ARCHIVE"
    exit 2
fi
# shellcheck source=/etc/os-release disable=SC1091
release=$(. /etc/os-release && echo "$VERSION_ID")
architecture=$(dpkg --print-architecture)
built=$cache/$(sha256sum <"$1" | cut -c 1-16)-$release-$architecture.built
mkdir -p "$cache"
exec 3>&2 9>"$cache/lock"
flock -n 9 || { echo "waiting for an earlier build" && flock 9; }
[[ -d $built ]] || build "$(realpath "$1")" "$built" </dev/null
touch "$built"
ln -sfn "$built" "$cache/latest"
find "$cache" -maxdepth 1 -name '*.built' ! -path "$built" -printf '%T@ %p\n' | sort -rn | tail -n +$KEPT |
    cut -d ' ' -f 2 | xargs -r rm -r
echo "the packages are ready"
