#!/bin/bash
# Runs the README's two commands, or any other, on a minimal Debian, as a new user would.
set -euo pipefail
export LC_ALL=C

self=$(realpath "${BASH_SOURCE[0]}")
root=$(dirname "$(dirname "$self")")
systems=${XDG_CACHE_HOME:-~/.cache}/covey/roots
# shellcheck source-path=SCRIPTDIR source=../provisioning/bootstrap.sh
. "$root/provisioning/bootstrap.sh"

usage() {
    cat <<'TEXT'
usage: tests/fresh.sh [--keep] [12|13|12-i386]... [-- COMMAND]

Installs each minimal Debian (default: all three) in ~/.cache/covey/roots, copies this checkout's files
into it, and runs ./provisioning/demo.sh --check and ./tests/run.sh there. It adds no package, and
passes on only how this machine reaches Debian's archive and PyPI. It needs root and a network, and
takes about 20 minutes and 4 GB for each system. The output is also in build/fresh/SYSTEM.log.

12-i386 is a 32-bit system on this machine's 64-bit kernel, as 32-bit Raspberry Pi OS is on a Pi 4.

  --keep       do not delete the system afterwards; one that has failed is always kept
  -- COMMAND   run this shell command instead, and keep the system and its build for the next one.
               What it leaves in build/results is copied to build/fresh/SYSTEM.
TEXT
}

# install_debian SYSTEM FOLDER
install_debian() {
    local code options=()
    code=$(debian_codename "${1%-*}")
    [[ $1 != *-* ]] || options=(--architectures="${1#*-}")
    rm -rf --one-file-system "$2"
    debian_bootstrap "${1%-*}" "$2" "${options[@]}"
    echo "deb $(debian_mirror) $code-updates main" >>"$2/etc/apt/sources.list"
    find "$2/var/lib/apt/lists" -type f -delete
    # As in a container image, packages start no service: the network is this machine's.
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$2/usr/sbin/policy-rc.d"
    touch "$2/root/wanted"
}

wanted_packages() {
    "$root/provisioning/packages.sh" --list build test release recipes
}

# is_usable FOLDER: a package that has left the list would hide that a test still needs it.
is_usable() {
    [[ -e $1/root/wanted && -z $(wanted_packages | comm -13 - "$1/root/wanted") ]]
}

# copy_settings FOLDER: name service, a mirror of PyPI, and certificates that a proxy may need.
copy_settings() {
    local path
    for path in /etc/resolv.conf /etc/hosts /etc/pip.conf /usr/local/share/ca-certificates; do
        [[ ! -e $path ]] || cp -rL --parents --remove-destination "$path" "$1"
    done
}

# copy_checkout FOLDER: a clone, with the changes that are not committed yet. Only the files that
# differ from the last copy get a new time, so that only they are compiled again.
copy_checkout() {
    local copy=$1/root/covey next=$1/root/covey.next
    rm -rf "$next"
    git init --quiet --initial-branch=main "$next"
    git -C "$next" -c safe.directory='*' fetch --quiet --update-shallow \
        --upload-pack="git -c safe.directory='*' upload-pack" "$root" HEAD
    git -C "$next" reset --quiet FETCH_HEAD
    git -C "$root" -c safe.directory='*' ls-files -z --cached --others --exclude-standard |
        tar -C "$root" --null --ignore-failed-read -T - -cf - | tar -C "$next" --no-same-owner -xf -
    rsync --recursive --links --perms --checksum --delete --exclude=/build "$next/" "$copy"
    rm -rf "$next" "$copy/build/results"
}

# enter FOLDER COMMAND: the first process of new mount and PID namespaces. It uses pivot_root, since
# the kernel refuses the workloads' sandbox some of its calls in a chroot.
enter() {
    local name passed=()
    mount --bind "$1" "$1"
    cd "$1"
    mount -t proc proc proc
    mount --rbind /sys sys
    mount --rbind /dev dev
    mount -t tmpfs tmpfs dev/shm
    mount -t tmpfs -o mode=755 tmpfs run
    mkdir -m 1777 run/lock
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    cd /root/covey
    for name in http_proxy https_proxy no_proxy PIP_INDEX_URL; do
        [[ -z ${!name:-} ]] || passed+=("$name=${!name}")
    done
    # The shell stays as process 1 and reaps orphans. CI=true makes a skip a failure.
    exec env -i HOME=/root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin CI=true \
        "${passed[@]}" bash -c "$2"$'\nexit'
}

# check SYSTEM
check() {
    local name=$1 began=$SECONDS
    [[ $name == *-* ]] || name+=-$(dpkg --print-architecture)
    local folder=$systems/$name output=$root/build/fresh/$1
    echo "==> Debian $1"
    exec 9>"$folder.lock" # all checkouts share the system
    flock 9
    if [[ -z $command ]] || ! is_usable "$folder"; then install_debian "$1" "$folder"; fi
    wanted_packages >"$folder/root/wanted"
    copy_settings "$folder"
    copy_checkout "$folder"
    rm -rf "$output"
    if unshare --mount --pid --fork --kill-child "$self" --enter "$folder" \
        "${command:-./provisioning/demo.sh --check && ./tests/run.sh}" 2>&1 9>&- | tee "$output.log"; then
        verdicts+=("Debian $1: passed in $((SECONDS - began)) s")
        $keep || [[ -n $command ]] || rm -rf --one-file-system "$folder"
    else
        verdicts+=("Debian $1: FAILED after $((SECONDS - began)) s: see $output.log")
        status=1
    fi
    [[ ! -e $folder/root/covey/build/results ]] || cp -r "$folder/root/covey/build/results" "$output"
}

main() {
    local system selected=() verdicts=() command='' keep=false status=0
    ((EUID == 0)) || [[ ${1:-} =~ ^(-h|--help)$ ]] || exec sudo -- "$self" "$@"
    while (($# > 0)); do
        case $1 in
        -h | --help) usage && exit 0 ;;
        --enter) enter "$2" "$3" ;;
        --keep) keep=true ;;
        12 | 13 | 12-i386) selected+=("$1") ;;
        --) command=${*:2} && break ;;
        *) usage >&2 && exit 2 ;;
        esac
        shift
    done
    ((${#selected[@]} > 0)) || selected=(12 13 12-i386)
    "$root/provisioning/packages.sh" fresh
    mkdir -p "$root/build/fresh" "$systems"
    for system in "${selected[@]}"; do check "$system"; done
    printf '%s\n' "${verdicts[@]}"
    exit "$status"
}

main "$@"
