#!/bin/bash
# agentctl software: programs that Debian does not have, or has something else of that name for.
#   agent-software install NAME [OPTION...] [-- NAME=ADDRESS...]    on these nodes; else here
set -euo pipefail
export LC_ALL=C
# shellcheck source-path=SCRIPTDIR source=reach.sh
. "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/agent-reach"

KNOWN="grafana loki cloudflared k3s victoria-logs"
K3S_VERSION=v1.36.4+k3s1 # for a Pi that has no k3s yet
K3S_SERVER=/var/lib/rancher/k3s/server
GRAFANA_KEY=B53AE77BADB630A683046005963FA27710458545
CLOUDFLARE_KEY=CC94B39C77AE7342A68B89628A682D308D4E5E73
apt_helper=/usr/lib/apt/apt-helper # downloads, and checks, without another program
machine=$(dpkg --print-architecture) # not uname: a 32-bit system may have a 64-bit kernel
from="" version="" sha256="" fingerprint=""

# fetch ADDRESS FILE [SHA256]
fetch() {
    rm -f "$2"
    "$apt_helper" -o APT::Sandbox::User=root download-file "$1" "$2" "${3:+SHA256:$3}" >"$scratch/log" 2>&1 && return
    cat "$scratch/log" >&2
    die "$1 cannot be fetched, or is not what it should be (see above)"
}

# Only this package comes from there, and it comes from nowhere else.
pin() {
    local host=${1#*://}
    host=${host%%[:/]*}
    printf 'Package: %s\nPin: origin "%s"\nPin-Priority: %s\n\n' "$2" "$host" 990 '*' "$host" 50
}

# need COMMAND: installs Debian's package of that name if the command is missing.
need() {
    command -v "$1" >/dev/null || DEBIAN_FRONTEND=noninteractive apt-get install -qq -y "$1" >/dev/null ||
        die "$1 is needed and cannot be installed (see above)"
}

# fetch_key ADDRESS FINGERPRINT: $scratch/ring gets that key, and no other one that the file may hold.
fetch_key() {
    local gpg=(gpg --homedir "$scratch" --batch --quiet --no-autostart)
    need gpg
    fetch "$1" "$scratch/key"
    "${gpg[@]}" --import "$scratch/key" 2>/dev/null || true
    "${gpg[@]}" --export "$2" >"$scratch/ring" 2>/dev/null
    [[ -s $scratch/ring ]] || die "$1 is not the key with the fingerprint $2, so nothing was installed.
If the vendor has announced a new key, give its fingerprint with --fingerprint"
}

# add_source FILE ADDRESS SUITE, with the key that was fetched.
add_source() {
    local ring
    ring=/etc/apt/keyrings/$(basename "$1" .sources).gpg
    install -D -m 644 "$scratch/ring" "$ring"
    printf 'Types: deb\nURIs: %s\nSuites: %s\nComponents: main\nSigned-By: %s\n' "$2" "$3" "$ring" >"$1"
}

# from_vendor PACKAGE BASE KEY FINGERPRINT SOURCE SUITE: installs or upgrades. KEY and SOURCE are below BASE.
from_vendor() {
    local package=$1 base=${from:-$2} source file candidate="" added=() units
    local preferences=/etc/apt/preferences.d/covey-$package
    source=$base${5:+/$5}
    # One address has one key, so the owner's own source stays. Ours gets the key again: vendors extend it.
    file=$(grep -rlsF "$source" /etc/apt/sources.list /etc/apt/sources.list.d | head -n 1) || true
    file=${file:-/etc/apt/sources.list.d/covey-$package.sources}
    [[ -e $file ]] || added+=("$file")
    [[ -e $preferences ]] || added+=("$preferences")
    if [[ $file == */covey-*.sources ]]; then
        fetch_key "$base/$3" "${fingerprint:-$4}"
        add_source "$file" "$source" "$6"
    fi
    pin "$source" "$package" >"$preferences"
    if apt-get update -qq -o Dir::Etc::sourcelist="$file" -o Dir::Etc::sourceparts=/dev/null \
        -o APT::Get::List-Cleanup=0 -o APT::Update::Error-Mode=any; then
        candidate=$(apt-cache madison "$package" |
            awk -F ' *[|] *' -v from="$source" 'index($3, from) == 1 { print $2; exit }')
    fi
    if [[ -z $candidate ]]; then
        rm -f "${added[@]}"
        die "$source has no $package for $machine, or is not signed by its key (see above). What Debian
calls $package, if anything, is another program"
    fi
    DEBIAN_FRONTEND=noninteractive apt-get install -qq -y -o Dpkg::Use-Pty=0 "$package=$candidate" \
        >"$scratch/log" 2>&1 || { cat "$scratch/log" >&2 && die "$package cannot be installed (see above)"; }
    # It runs as a workload, not as a service. Grafana's package starts a unit that is only disabled
    # again at each upgrade.
    units=$(dpkg -L "$package" | sed -n 's|.*/systemd/system/\([^/]*\.service\)$|\1|p')
    xargs -r systemctl disable --now <<<"$units" >/dev/null 2>&1 || true
    xargs -r systemctl mask <<<"$units" >/dev/null 2>&1 || true
    echo "$package $candidate is installed, from $source. A workload that runs an older one needs agentctl restart"
}

# from_release NAME BASE FILE LIST: one program, checked against the release's own list, or --sha256.
from_release() {
    local name=$1 file=$3 list=$4 program=/usr/local/bin/$1 base
    # A machine without internet has the files of the release here.
    [[ -n $from || ! -d /var/cache/covey/$name/$version ]] || from=copy:/var/cache/covey/$name
    base=${from:-$2}/${version/+/%2B}
    if [[ -x $program ]] && "$program" --version 2>&1 | grep -qF -- "${version#v}"; then
        echo "$name $version is installed"
        return
    fi
    if [[ -z $sha256 ]]; then
        fetch "$base/$list" "$scratch/list"
        sha256=$(awk -v file="$file" '$2 == file || $2 == "*" file { print $1 }' "$scratch/list")
        [[ $sha256 =~ ^[0-9a-f]{64}$ ]] || die "$base/$list says nothing of $file"
    fi
    fetch "$base/$file" "$scratch/$file" "$sha256"
    if [[ $file == *.tar.gz ]]; then
        tar -C "$scratch" -xzf "$scratch/$file" "$name-prod"
        file=$name-prod
    elif [[ $file == *.zip ]]; then
        need unzip
        unzip -q -d "$scratch" "$scratch/$file" "${file%.zip}"
        file=${file%.zip}
    fi
    install -m 755 "$scratch/$file" "$program.new"
    [[ $name != k3s ]] || k3s_copy_datastore
    mv "$program.new" "$program"
    echo "$name $version is installed; to have the same elsewhere: --version $version --sha256 $sha256"
}

# k3s_unit NAME COMMAND: agentd starts the one that the K3s document wants. Pods outlive k3s, which finds
# them again. A unit that is there, as of k3s' own installer, stays as it is.
k3s_unit() {
    local unit=/etc/systemd/system/$1.service
    [[ -d ${unit%/*} && ! -e $unit ]] || return 0
    cat >"$unit" <<UNIT
[Unit]
Description=k3s, a small Kubernetes: $2
Documentation=https://docs.k3s.io
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
Type=notify
EnvironmentFile=-$unit.env
ExecStartPre=-/sbin/modprobe -a br_netfilter overlay
ExecStart=/usr/local/bin/k3s $2
Restart=always
RestartSec=5s
TimeoutStartSec=0
KillMode=process
Delegate=yes
LimitNOFILE=1048576
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity

[Install]
WantedBy=multi-user.target
UNIT
}

# k3s_choose_version: without --version an installed k3s keeps its version. A datastore is upgraded one
# minor version at a time.
k3s_choose_version() {
    local installed minor='^v1\.([0-9]+)\.' had
    installed=$(/usr/local/bin/k3s --version 2>/dev/null | awk 'NR == 1 { print $3 }') || true
    version=${version:-${installed:-$K3S_VERSION}}
    [[ -e $K3S_SERVER/token && $installed =~ $minor ]] || return 0
    had=${BASH_REMATCH[1]}
    [[ $version =~ $minor ]] || return 0
    ((BASH_REMATCH[1] <= had + 1)) || die "k3s $installed is not upgraded to $version, because Kubernetes
upgrades one minor version at a time. Give --version with a release of v1.$((had + 1)) first"
    ((BASH_REMATCH[1] >= had)) ||
        echo "k3s $version needs the datastore from before the upgrade: agentctl data list k3s" >&2
}

# k3s_copy_datastore: before the program is replaced. "agentctl data" lists the copy and restores it.
k3s_copy_datastore() {
    local part=${K3S_SERVER%/*}/covey-copy.part copy
    [[ -e $K3S_SERVER/token && -d $K3S_SERVER/db ]] || return 0
    if [[ -d $K3S_SERVER/db/etcd/member ]] && /usr/local/bin/k3s etcd-snapshot save --name before-upgrade; then
        return
    fi
    copy=$K3S_SERVER.aside-$(date +%s)
    rm -rf "$part"
    install -d -m 700 "$part" "$part/db"
    cp -a "$K3S_SERVER/token" "$part"
    if [[ -d $K3S_SERVER/db/etcd/member ]]; then # k3s is not running, or it would have made the snapshot
        cp -a "$K3S_SERVER/db/etcd" "$part/db"
    elif [[ -e $K3S_SERVER/db/state.db ]]; then
        "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/agent-data" snapshot "$K3S_SERVER/db" state.db "$part/db"
    fi || die "the datastore of k3s cannot be copied (see above), so k3s stays as it is"
    sync -f "$part"
    mv -T "$part" "$copy"
    echo "the datastore is copied to $copy"
}

# k3s_keep_architecture: k3s' own installer goes by the kernel, so a 32-bit system may have a 64-bit k3s,
# with images and databases to match. Byte 18 of an ELF file is its machine.
k3s_keep_architecture() {
    case $(od -An -tx1 -N19 -w19 /usr/local/bin/k3s 2>/dev/null) in
    " 7f 45 4c 46"*" b7") machine=arm64 ;;
    " 7f 45 4c 46"*" 28") machine=armhf ;;
    esac
}

install_program() {
    [[ $1 != k3s ]] || k3s_keep_architecture
    local short=${machine/armhf/arm}
    case $1:$machine in
    loki:armhf) # its package has the architecture "arm", which apt does not take for armhf
        version=${version:-v3.7.6}
        from_release loki https://github.com/grafana/loki/releases/download loki-linux-arm.zip SHA256SUMS
        ;;
    grafana:* | loki:*) from_vendor "$1" https://apt.grafana.com gpg.key "$GRAFANA_KEY" "" stable ;;
    cloudflared:*)
        from_vendor "$1" https://pkg.cloudflare.com cloudflare-main.gpg "$CLOUDFLARE_KEY" cloudflared any
        ;;
    k3s:*)
        k3s_choose_version
        from_release k3s https://github.com/k3s-io/k3s/releases/download \
            "k3s$([[ $machine == amd64 ]] || echo "-$machine")" "sha256sum-$short.txt"
        for name in kubectl crictl ctr; do
            command -v "$name" >/dev/null || ln -s k3s "/usr/local/bin/$name"
        done
        k3s_unit k3s server
        k3s_unit k3s-agent agent
        if [[ -d /run/systemd/system ]]; then
            systemctl daemon-reload
            systemctl --no-block try-restart k3s.service k3s-agent.service
        fi
        ;;
    victoria-logs:*)
        version=${version:-v1.53.0} # patch releases of 1.52 are for paying customers
        from_release "$1" https://github.com/VictoriaMetrics/VictoriaLogs/releases/download \
            "$1-linux-$short-$version.tar.gz" "$1-linux-$short-${version}_checksums.txt"
        ;;
    esac
}

[[ ${1:-} == install && " $KNOWN " == *" ${2:-} "* ]] || die "software: expected install and one of: $KNOWN"
program=$2 options=()
shift 2
while (($# > 0)) && [[ $1 != -- ]]; do
    (($# > 1)) || die "$1 needs a value"
    case $1 in --from) from=${2%/} ;; --version) version=$2 ;; --sha256) sha256=$2 ;;
    --fingerprint)
        fingerprint=${2// /}
        [[ $fingerprint =~ ^[0-9a-fA-F]{40}$ ]] || die "--fingerprint $2: expected 40 hexadecimal digits"
        ;;
    *) die "software: unknown option $1; use --version, --sha256, --fingerprint, --from" ;;
    esac
    options+=("$1" "$2")
    shift 2
done
if (($# > 0)); then
    reach_nodes "${@:2}"
    for node in "${nodes[@]}"; do on "$node" true || die "$(refusal "$node")"; done
    for node in "${nodes[@]}"; do
        echo "==> $node"
        on "$node" agentctl software install "$program" "${options[@]}"
    done
    exit
fi
((EUID == 0)) || exec sudo -- "$0" install "$program" "${options[@]}"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
install_program "$program"
