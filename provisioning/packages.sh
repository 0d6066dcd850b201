#!/bin/bash
# The one list of the Debian packages that Covey needs, and their installation.
#
#   provisioning/packages.sh GROUP...        installs what is missing (apt; as root or through sudo)
#   provisioning/packages.sh --list GROUP... prints the names for this release and installs nothing
#
# The group "run" is what an agent on a Pi needs. For Debian 12 (bookworm) and 13 (trixie). Where the
# releases name a package differently, the names stand with a "|" between them: the first that this
# release has is taken.
set -euo pipefail

KNOWN="build run demo images monitoring test recipes lint k3s bench fresh fuzz picture package download native release containers armhf arm64 emulator kernel card wifi"

packages_of() {
    case $1 in
    build)
        echo gcc libc6-dev cmake ninja-build pkgconf libuv1-dev "libmsgpack-c-dev|libmsgpack-dev" \
            libsodium-dev libsqlite3-dev libyaml-dev libjansson-dev libmnl-dev libmicrohttpd-dev \
            librabbitmq-dev libcurl4-openssl-dev libssl-dev libseccomp-dev libavahi-client-dev libpq-dev libexpat1-dev \
            zlib1g-dev libarchive-dev libxlsxwriter-dev libminizip-dev gzip brotli publicsuffix
        ;;
    run) echo git openssh-client nftables iproute2 iputils-ping avahi-daemon haproxy rsync openssl curl ca-certificates unzip xz-utils zstd qrencode ;;
    demo) packages_of run && echo util-linux procps jq iputils-arping tcpdump make ccache "busybox-static|busybox" apache2-bin media-types \
        dnsmasq-base python3-venv e2fsprogs && packages_of images ;; # demo.sh adds openssh-server and docker-registry, without their services
    images) echo skopeo umoci buildah netavark crun tini ;; # the first two make the demo's image; a Pi installs the others
    monitoring) echo postgresql rabbitmq-server prometheus prometheus-alertmanager ;; # for demo.sh --monitoring
    test)
        packages_of demo && packages_of monitoring && packages_of picture && packages_of download && echo sudo
        echo libcmocka-dev python3-jsonschema python3-yaml python3-pika python3-prometheus-client \
            python3-aiosmtpd python3-lmdb python3-plyvel python3-tinydb \
            python3-django python3-venv python3-pip spin openssh-server avahi-utils libnss-mdns dbus-daemon zsh fish \
            man-db gpg gpg-agent dpkg-dev dnsmasq-base bind9-dnsutils nghttp2-server systemd restic \
            ntfs-3g exfatprogs exfat-fuse \
            lego pebble busybox-static nginx redis-server util-linux-extra
        echo docker-registry mmdebstrap podman gosu s6 wireguard-tools wireguard-go iptables python3-zeroconf unbound dbus-daemon dbus-bin
        echo g++ pkg-config mosquitto mosquitto-clients # for the tests' apps: the lab's Pis cannot run apt
        ;;
    recipes) # what the catalogue's recipes name, and the clients that its test uses
        sed -n 's/^  packages: \[\(.*\)\].*/\1/p' \
            "$(dirname "${BASH_SOURCE[0]}")"/catalog/{c,dns,go,media,mqtt,navidrome,nodejs,python,redis,sign-in,wordpress}/*.yaml |
            tr -d ,
        echo mosquitto-clients gcc libc6-dev golang-go "npm|nodejs" python3-pip python3-venv
        echo libapache2-mod-php php-cli php-pgsql php-sqlite3 composer # provisioning/languages/40-php.yaml
        echo redis-server python3-redis # the catalogue's Redis, and an app that uses it
        ;;
    lint) echo git clang-tidy shellcheck mypy python3-venv ;;
    k3s) packages_of test && echo "containerd|containerd.io" "runc|containerd.io" busybox-static ;;
    bench) packages_of build && packages_of demo && echo libcmocka-dev python3 mosquitto redis-server serf s6 runit supervisor keepalived ucarp \
        rabbitmq-server python3-pika python3-prometheus-client dnsmasq-base dnsperf postgresql wrk nginx gunicorn python3-flask \
        python3-fastapi python3-uvicorn python3-uvloop python3-httptools python3-sqlalchemy \
        "python3-sqlalchemy-ext|python3-sqlalchemy" python3-psycopg2 patroni python3-etcd etcd-server restic sqlite3 \
        docker-registry podman iptables aardvark-dns ;;
    fresh) echo git mmdebstrap arch-test rsync ;;
    fuzz) echo clang libclang-rt-dev ;;
    picture) echo chromium-headless-shell ;;
    native) echo dpkg-dev make debhelper git ;; # for package.sh --native
    package) echo git mmdebstrap ca-certificates ;;
    download) echo git zip ;;
    release) echo apt-utils gpg gpg-agent ;;
    containers) packages_of native && packages_of release && packages_of demo && echo mmdebstrap systemd-container lintian socat ;;
    armhf) echo gcc-arm-linux-gnueabihf libc6-dev-armhf-cross mmdebstrap ;;
    arm64) echo gcc-aarch64-linux-gnu libc6-dev-arm64-cross mmdebstrap ;;
    emulator) echo qemu-user-static ;;
    kernel) echo qemu-system-x86 qemu-system-arm mmdebstrap busybox-static cpio kmod xz-utils ;;
    card) echo qemu-system-x86 busybox-static cpio kmod dosfstools mtools e2fsprogs iproute2 openssh-client ;;
    wifi)
        echo qemu-system-x86 busybox-static cpio kmod hostapd wpasupplicant iw iproute2 nftables \
            iputils-ping iputils-arping jq python3
        ;;
    *)
        echo "packages.sh: there is no group \"$1\": $KNOWN" >&2
        return 2
        ;;
    esac
}

is_installed() {
    [[ $statuses == *" $1=installed "* ]]
}

can_be_installed() {
    local candidate
    candidate=$(apt-cache policy "$1" 2>/dev/null | awk '$1 == "Candidate:" { print $2 }')
    [[ -n $candidate && $candidate != "(none)" ]]
}

# Of "a|b": the one that is installed, else the first that can be, else the last.
choose() {
    local names name
    IFS='|' read -ra names <<<"$1"
    for name in "${names[@]}"; do is_installed "$name" && { echo "$name" && return; }; done
    for name in "${names[@]:0:${#names[@]}-1}"; do can_be_installed "$name" && { echo "$name" && return; }; done
    echo "${names[-1]}"
}

chosen() {
    local group entry
    for group in "$@"; do
        local entries
        entries=$(packages_of "$group")
        for entry in $entries; do choose "$entry"; done
    done | sort -u
}

missing() {
    local name
    for name in $(chosen "$@"); do is_installed "$name" || echo "$name"; done
}

as_root() {
    if ((EUID == 0)); then
        "$@"
    else
        sudo "$@"
    fi
}

install_missing() {
    local lacking
    lacking=$(missing "$@" | xargs)
    [[ -n $lacking ]] || return 0
    if ((EUID != 0)) && ! command -v sudo >/dev/null; then
        echo "packages.sh: these packages are missing: $lacking" >&2
        echo "packages.sh: install them as root (apt-get install $lacking), or install sudo" >&2
        return 1
    fi
    echo "Installing: $lacking"
    if ! as_root apt-get update; then
        echo "packages.sh: apt-get update failed (see above): is there a network?" >&2
        return 1
    fi
    lacking=$(missing "$@" | xargs) # which of "a|b" there is may be known only now
    # shellcheck disable=SC2086 # one word each
    if ! as_root env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -o DPkg::Lock::Timeout=600 --no-install-recommends $lacking; then
        echo "packages.sh: apt-get could not install: $lacking (see above)" >&2
        return 1
    fi
}

if ! command -v apt-get >/dev/null; then
    echo "packages.sh: this is not Debian: there is no apt-get. Covey is built on Debian 12 and 13" >&2
    exit 1
fi
action=install_missing
if [[ ${1:-} == --list ]]; then
    action=chosen
    shift
fi
if (($# == 0)); then
    echo "usage: provisioning/packages.sh [--list] GROUP...   ($KNOWN)" >&2
    exit 2
fi
for group in "$@"; do packages_of "$group" >/dev/null; done
statuses=$(dpkg-query -W -f ' ${Package}=${db:Status-Status} ')
"$action" "$@"
