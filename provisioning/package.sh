#!/bin/bash
# Builds Covey's Debian packages from this source tree, for Raspberry Pis or for this machine.
set -euo pipefail
export LC_ALL=C

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$here")
out=$root/build/packages
# shellcheck source-path=SCRIPTDIR source=bootstrap.sh
. "$here/bootstrap.sh"

die() {
    echo "package.sh: $*" >&2
    exit 1
}

usage() {
    cat <<'TEXT'
usage: provisioning/package.sh [--release 12|13]... [--arch armhf|arm64|amd64]... [--output FOLDER]
       provisioning/package.sh --native | --compiled FOLDER [--output FOLDER]

Builds Covey's Debian packages, by default for this machine's release and architecture. It needs root
or sudo. The compiler runs in a Debian of that release in build/chroot, which is installed on first use.

  --release, --arch  the Pi's system; each may be given several times. On the Pi,
                     dpkg --print-architecture prints the architecture
  --native           uses this system's compiler and libraries. This is the default on a Raspberry Pi.
                     It optimizes less, which takes less time. COVEY_JOBS limits the parallel jobs
  --compiled FOLDER  compiles nothing, and packages a finished build such as build/release
  --output FOLDER    where the packages and the build log go (default: build/packages)

  provisioning/package.sh --release 13 --arch armhf --arch arm64
  sudo apt install ./build/packages/covey_*~deb13u1_armhf.deb       # on the Pi
TEXT
}

# Prints nothing in a source archive, even one that was unpacked inside another Git repository.
in_git() {
    [[ -e $root/.git ]] && git -C "$root" -c safe.directory='*' "$@" 2>/dev/null
}

list_source() {
    in_git ls-files -z --cached --others --exclude-standard ||
        (cd "$root" && find . \( -path ./build -o -name .git \) -prune -o ! -type d -print0)
}

# Seconds since 1970 of the last commit. An archive has that time on its files.
source_time() {
    in_git log -1 --format=%ct ||
        list_source | (cd "$root" && xargs -0 stat -c %Y --) | sort -n | tail -n 1
}

# copy_source FOLDER
copy_source() {
    rm -rf "$1/build/covey"
    mkdir -p "$1/build/covey"
    list_source | tar -C "$root" --null --ignore-failed-read -T - -cf - 2>/dev/null |
        tar -C "$1/build/covey" -xf -
    cp -r "$1/build/covey/provisioning/debian" "$1/build/covey/debian"
    chmod +x "$1/build/covey/debian/rules" # a copy from Windows has no executable bits
}

# write_changelog RELEASE FOLDER. The version ends with the source's time, so that a later source is an
# upgrade, whether it comes from a clone, a shallow clone or an archive.
write_changelog() {
    local project when code
    project=$(sed -nE 's/^project\(covey VERSION ([0-9.]+).*/\1/p' "$root/CMakeLists.txt")
    when=$(source_time)
    code=$(debian_codename "$1")
    printf 'covey (%s) %s; urgency=medium\n\n  * Built from the sources.\n\n -- %s  %s\n' \
        "$project.$(date -u -d "@$when" +%Y%m%d%H%M%S)~deb$1u1" "$code" \
        "$(sed -n 's/^Maintainer: //p' "$here/debian/control")" "$(date -uR -d "@$when")" \
        >"$2/build/covey/debian/changelog"
}

# prepare_chroot RELEASE ARCH FOLDER: the libraries are for ARCH, and the programs for this machine.
prepare_chroot() {
    local names cross=() both=$native
    [[ $2 == "$native" ]] || cross=("crossbuild-essential-$2") both+=,$2
    if [[ ! -e $3 ]]; then
        echo "Installing Debian $1 in $3"
        debian_bootstrap "$1" "$3" --architectures="$both" --include=build-essential,debhelper ||
            die "Debian $1 could not be installed (see above): is there a network?"
    fi
    cp --remove-destination /etc/resolv.conf "$3/etc/"
    # A Debian point release removes the files that older lists name. Without a network, the lists stay.
    chroot "$3" apt-get update -qq || true
    names=$(chroot "$3" bash -s -- --list build <"$here/packages.sh" | sed -E "s/^z?lib.*-dev$/&:$2/")
    # shellcheck disable=SC2086 # one word each
    DEBIAN_FRONTEND=noninteractive chroot "$3" apt-get install -qq -y -o Dpkg::Use-Pty=0 \
        --no-install-recommends "${cross[@]}" $names >/dev/null ||
        die "the compiler and libraries could not be installed (see above): delete $3 and try again"
}

# deliver FILE...: after a power cut, a package in the output folder is complete or absent.
deliver() {
    local file name
    for file in "$@"; do
        name=$out/${file##*/}
        cp "$file" "$name.new"
        sync "$name.new"
        mv "$name.new" "$name"
        echo "$name"
    done
}

# build RELEASE ARCH
build() {
    local folder log=$out/$1-$2.log enter
    echo "==> Debian $1, $2"
    if [[ -n $on_host ]]; then
        folder=${compiled:-$root/build}/native
        enter=(env --chdir="$folder/build/covey")
    else
        folder=$root/build/chroot/$1-$2
        enter=(chroot "$folder" env --chdir=/build/covey)
        prepare_chroot "$1" "$2" "$folder"
    fi
    copy_source "$folder"
    write_changelog "$1" "$folder"
    rm -f "$folder"/build/*_*
    echo "Building; the log is $log"
    # This machine's own settings, such as a compiler cache, stay out of the build.
    if ! env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 \
        DEB_BUILD_OPTIONS='noautodbgsym nocheck' COVEY_COMPILED="$compiled" COVEY_QUICK="$on_host" \
        COVEY_COMMIT="$(in_git rev-parse HEAD || echo "${COVEY_COMMIT:-}")" \
        "${enter[@]}" dpkg-buildpackage --host-arch="$2" --build=binary --no-sign -d \
        --jobs="${COVEY_JOBS:-auto}" >"$log" 2>&1; then
        tail -n 40 "$log" >&2
        die "the build failed: $log has the whole output"
    fi
    deliver "$folder"/build/*.deb
}

releases=() architectures=() on_host="" compiled="" arguments=("$@")
while (($# > 0)); do
    case $1 in
    -h | --help) usage && exit 0 ;;
    --native) on_host=1 ;;
    --release | --arch | --compiled | --output)
        [[ -n ${2:-} ]] || die "$1 needs a value"
        case $1=$2 in
        --release=12 | --release=13) releases+=("$2") ;;
        --arch=armhf | --arch=arm64 | --arch=amd64) architectures+=("$2") ;;
        --compiled=*) compiled=$(realpath -m -- "$2") on_host=1 ;;
        --output=*) out=$(realpath -m -- "$2") ;;
        *) die "$1 $2: expected --release 12 or 13, --arch armhf, arm64 or amd64" ;;
        esac
        shift
        ;;
    *) usage >&2 && exit 2 ;;
    esac
    shift
done
if ((${#releases[@]} + ${#architectures[@]} > 0)); then
    [[ -z $on_host ]] || die "--native and --compiled build for this system, so they take no --release or --arch"
elif [[ -e /etc/rpi-issue ]]; then
    on_host=1
fi
[[ -z $compiled ]] || grep -qsx 'CMAKE_INSTALL_PREFIX:PATH=/usr' "$compiled/CMakeCache.txt" ||
    die "$compiled is not a build for /usr: make one with cmake --preset release && cmake --build --preset release"
case $(stat -f -c %T "$root") in # as WSL shows the drives of Windows
v9fs | wslfs) die "$root is on a Windows drive, which cannot hold a Debian: clone Covey into your home folder" ;;
esac
native=$(dpkg --print-architecture) || die "this system is not Debian: build on Debian 12 or 13"
# shellcheck source=/etc/os-release disable=SC1091
((${#releases[@]} > 0)) || releases=("$(. /etc/os-release && echo "${VERSION_ID:-}")")
((${#architectures[@]} > 0)) || architectures=("$native")
[[ ${releases[0]} == 1[23] ]] || die "this system is not Debian 12 or 13: name the Pi's system with --release and --arch"
if ((EUID != 0)); then
    command -v sudo >/dev/null || die "this needs root: run it as root, or install sudo"
    mkdir -p "$root/build" "$out" 2>/dev/null || true # so that they belong to the user
    exec sudo -- env COVEY_JOBS="${COVEY_JOBS:-}" bash "${BASH_SOURCE[0]}" "${arguments[@]}"
fi
umask 022
if [[ -n $on_host ]]; then
    bash "$here/packages.sh" build native
else
    bash "$here/packages.sh" package
fi

mkdir -p "$out"
for release in "${releases[@]}"; do
    for architecture in "${architectures[@]}"; do build "$release" "$architecture"; done
done
