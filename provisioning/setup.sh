#!/bin/bash
# Makes one of a flock of a Raspberry Pi that runs already. For a new SD card: card.py.
! grep -qs $'\r' "$0" || [[ -z ${BASH_SOURCE[0]:-} ]] || exec bash -c "$(tr -d '\r' <"$0")" "$0" "$@" # a copy with CRLF
set -euo pipefail
export LC_ALL=C

here=$(cd "$(dirname "$0")" && pwd)
folders=("$here" "$here/packages" "$here/../build/packages") # that may hold packages
config=/etc/covey/agent.yaml
cmdline=/boot/firmware/cmdline.txt
dry="" interface="" address="" first="" token="" reboot="" free_sudo="" compiles="" changed=0

usage() {
    cat <<'TEXT'
usage: sudo bash setup.sh [--dry-run] [--interface NAME] [--address A.B.C.D/BITS] [--first | --join FILE]
                          [--sudo-without-password]

Run on a Pi with Raspberry Pi OS or Debian, 12 or 13, with Covey's source beside it:

  git archive -o covey.tar.gz HEAD
  scp provisioning/setup.sh covey.tar.gz pi1:
  ssh -t pi1 sudo bash setup.sh --dry-run

Compiles and installs Covey, enables the memory cgroup (for memory limits), lets your SSH keys push,
and reports what is missing. It compiles nothing if the archive was made in a release's download, or if
it finds this system's packages beside it or in ./packages.
What is already set up is not changed, so you can run it again at any time.

  --dry-run         only prints what it would do
  --interface NAME  the cluster's network interface (default: the one with the default route)
  --address A/BITS  sets this Pi's address from the next start on (NetworkManager); without it, reserve
                    the present one in your router
  --first           creates a cluster: use it on the first Pi
  --join FILE       joins one with a token (- is standard input): the first Pi's agentctl token create
  --sudo-without-password
                    lets your login use sudo without a password, which agentctl upgrade --all and
                    commands piped through ssh need
TEXT
}

die() {
    echo "setup.sh: $*" >&2
    exit 1
}

# change TEXT COMMAND...: says it, and does it unless it is a dry run.
change() {
    changed=$((changed + 1))
    echo "${dry:+would }$1"
    [[ -n $dry ]] || "${@:2}"
}

check_system() {
    # shellcheck source=/etc/os-release disable=SC1091
    release=$(. /etc/os-release && echo "${VERSION_ID:-}")
    architecture=$(dpkg --print-architecture 2>/dev/null) || die "this is not Debian"
    [[ $release =~ ^1[23]$ ]] || die "this system is Debian ${release:-of no release}, and Covey runs on 12 and 13.
An in-place upgrade is not safe: docs/reference/k3s/migrating.md moves one Pi at a time to a new SD card, and takes
PostgreSQL's and k3s' data along"
    [[ $(uname -m) != armv6* ]] || die "this Pi's CPU (ARMv6: Zero, 1) cannot run Covey: it needs a Pi 2 or newer"
}

# newest NAME: the file of that package for this system.
newest() {
    {
        find "${folders[@]}" -maxdepth 1 -name "$1_*~deb${release}u1_$architecture.deb" \
            -printf '%f %p\n' 2>/dev/null || true
    } | sort -V | tail -n 1 | cut -d ' ' -f 2-
}

compile() {
    local script
    script=$(tar -xOf "$1" --wildcards '*provisioning/others/from-source.sh' | tr -d '\r') ||
        die "$1 is damaged, or is not an archive of Covey's source. Make it with git archive -o covey.tar.gz HEAD"
    bash -c "$script" from-source.sh "$1" || die "the packages were not built (see above), so nothing was changed"
    folders=(/var/cache/covey/source/latest/)
}

# The newest archive is compiled, unless there is a package of its release or a later one.
check_source() {
    local archive package version
    archive=$(find "$here" -maxdepth 1 -name 'covey*.tar.gz' -printf '%T@ %p\n' | sort -n | tail -n 1 | cut -d ' ' -f 2-)
    [[ -n $archive ]] || return 0
    package=$(newest covey)
    if [[ -n $package ]]; then
        version=$(tar -xOf "$archive" --wildcards '*CMakeLists.txt' 2>/dev/null |
            sed -nE 's/^project\(covey VERSION ([0-9.]+).*/\1/p') || true
        dpkg --compare-versions "$(dpkg-deb -f "$package" Version)" lt "${version:-0}~" || return 0
    fi
    compiles=1
    echo "${dry:+would }build the packages from ${archive##*/}, unless it has them or that has been done"
    [[ -n $dry ]] || compile "$archive"
}

install_package() {
    local file version has
    file=$(newest "$1")
    has=$(dpkg-query -W -f '${db:Status-Status} ${Version}' "$1" 2>/dev/null || true)
    if [[ -z $file ]]; then
        [[ $has == "installed "* || $1 != covey || -n $compiles ]] ||
            die "neither covey.tar.gz nor a package for this Pi is beside setup.sh. Make one with
git archive -o covey.tar.gz HEAD, or with provisioning/package.sh --release $release --arch $architecture"
        return 0
    fi
    version=$(dpkg-deb -f "$file" Version)
    if [[ $has != "installed "* ]] || dpkg --compare-versions "${has#installed }" lt "$version"; then
        change "install $1 $version" add_package "$file"
    fi
}

add_package() {
    local apt=(env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=600 "$1")
    # With old package lists the first try fails, in words that suggest a broken system.
    "${apt[@]}" --download-only >/dev/null 2>&1 || apt-get update -qq || true
    "${apt[@]}" || die "$1 cannot be installed (see above)"
}

# Who may ask the agent without sudo.
check_group() {
    local user=${SUDO_USER:-root}
    [[ $user == root ]] || id -nG "$user" | grep -qw covey ||
        change "let $user ask the agent (group covey, from the next login on)" usermod --append --groups covey "$user"
}

allow_sudo() {
    local file=/etc/sudoers.d/zz-covey-${1//[^a-zA-Z0-9_-]/_} # the last rule counts; sudo skips names with a dot
    echo "#$(id -u "$1") ALL=(ALL) NOPASSWD: ALL" | install -m 440 /dev/stdin "$file.new"
    visudo -cqf "$file.new" || die "sudo does not accept $file.new (see above), so nothing was changed"
    sync "$file.new"
    mv "$file.new" "$file"
}

# Over ssh without a terminal, sudo cannot ask for a password. Current images have it ask.
check_sudo() {
    local user=${SUDO_USER:-root}
    if [[ $user == root ]] || ! command -v sudo >/dev/null || runuser -u "$user" -- sudo -kn true 2>/dev/null; then
        return
    elif [[ -n $free_sudo ]]; then
        change "let $user use sudo without a password" allow_sudo "$user"
    else
        echo "sudo asks $user for a password, so agentctl upgrade --all and commands piped through ssh will fail."
        echo "To allow them, run this again with --sudo-without-password"
    fi
}

# sshd skips a damaged line, so one can be there unnoticed.
filter_whole_keys() {
    local key
    while read -r key; do
        if ssh-keygen -lf - <<<"$key" &>/dev/null; then
            echo "$key"
        else
            echo "A key in authorized_keys is cut off or damaged, so it may not push: ...${key: -20}" >&2
        fi
    done
}

# A key that may push can run programs as root. So only a login that needs no password for that passes its
# keys on, without those that have restrictions, and only once: a key that was removed stays removed.
check_push_keys() {
    local user=${SUDO_USER:-root} keys
    [[ ! -e /var/lib/covey/.ssh/authorized_keys ]] || return 0
    keys=$(grep -sE '^(ssh|ecdsa|sk)-[^"]*$' "$(getent passwd "$user" | cut -d : -f 6)/.ssh/authorized_keys" |
        filter_whole_keys) || true
    if [[ -n $keys ]] && { [[ $user == root || -n $free_sudo ]] || runuser -u "$user" -- sudo -kn true 2>/dev/null; }; then
        change "let the SSH keys of $user push to this Pi" agentctl -q ssh-key add - <<<"$keys"
    else
        echo "No SSH key may push to this Pi yet: sudo agentctl ssh-key add FILE.pub"
    fi
}

set_interface() {
    sed -i "s/^interface: .*/interface: $interface/" "$config"
    systemctl restart agentd
}

check_interface() {
    local known
    known=$(sed -n 's/^interface: *\([^ #]*\).*/\1/p' "$config" 2>/dev/null || true)
    if [[ -n $interface && $interface != "$known" ]]; then
        [[ -e /sys/class/net/$interface ]] || die "there is no interface $interface: ip link lists the interfaces"
        change "make $interface the cluster's network interface" set_interface
    fi
    [[ -n $interface ]] || interface=${known:-$(ip -o route show default | sed -n 's/.* dev \([^ ]*\).*/\1/p' | head -n 1)}
}

count_memory() {
    cp "$cmdline" "$cmdline.before-covey"
    sed '1s/[[:space:]]*$/ cgroup_enable=memory/' "$cmdline" >"$cmdline.new"
    sync "$cmdline.new"
    mv "$cmdline.new" "$cmdline"
}

# A Pi's kernel does not count the memory of groups unless it is told to.
check_memory() {
    grep -qsw memory /sys/fs/cgroup/cgroup.controllers && return
    if [[ ! -e $cmdline ]]; then
        echo "The memory cgroup is disabled in the kernel, so workloads have no memory limits"
        return
    fi
    grep -qw cgroup_enable=memory "$cmdline" || change "enable the memory cgroup ($cmdline)" count_memory
    reboot=1
}

set_address() {
    local gateway dns
    gateway=$(ip -o route show default dev "$interface" | sed -n 's/.*via \([^ ]*\).*/\1/p' | head -n 1)
    dns=$(nmcli -g IP4.DNS device show "$interface" | sed 's/ | /,/g')
    nmcli connection modify "$1" ipv4.addresses "$address" ipv4.gateway "$gateway" ipv4.dns "$dns" ipv4.method manual
}

check_address() {
    local connection now
    [[ -n $interface ]] || die "this Pi has no default route: name its interface, for example --interface wlan0"
    now=$(ip -o -4 address show dev "$interface" scope global dynamic | awk '{ print $4; exit }')
    if [[ -z $address ]]; then
        [[ -z $now ]] || echo "The router gives this Pi its address: reserve ${now%/*} there for" \
            "$(cat "/sys/class/net/$interface/address"), or set one with --address"
        return
    fi
    connection=$(nmcli -g GENERAL.CONNECTION device show "$interface" 2>/dev/null) || true
    [[ -n $connection ]] || die "$interface is not managed by NetworkManager: reserve the address in your router"
    [[ $(nmcli -g ipv4.method,ipv4.addresses connection show "$connection" | xargs) != "manual $address" ]] || return 0
    change "set the address $address on $interface" set_address "$connection"
    reboot=1
}

check_flock() {
    [[ -n $first$token && ! -e /var/lib/covey/cluster.pub ]] || return 0
    if [[ -n $first ]]; then
        change "create a cluster" agentctl init
    else
        change "join the cluster with the token" agentctl join - <"$token"
    fi
}

arguments=("$@")
while (($# > 0)); do
    case $1 in
    -h | --help) usage && exit 0 ;;
    --dry-run) dry=1 ;;
    --first) first=1 ;;
    --sudo-without-password) free_sudo=1 ;;
    --interface | --address | --join)
        (($# > 1)) || die "$1 needs a value"
        case $1 in --interface) interface=$2 ;; --address) address=$2 ;; *) token=${2/#-/\/dev/stdin} ;; esac
        shift
        ;;
    *) usage >&2 && exit 2 ;;
    esac
    shift
done
[[ -z $address || $address =~ ^([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}$ ]] || die "--address $address: expected one like 192.168.1.11/24"
[[ -z $first || -z $token ]] || die "--first creates a cluster and --join joins one: use only one of them"
[[ -z $token || -r $token ]] || die "the token's file $token cannot be read"
check_system
((EUID == 0)) || exec sudo -- bash "$0" "${arguments[@]}"

check_source
install_package covey
install_package covey-workloads
install_package covey-workloads-dev
check_group
check_sudo
check_push_keys
check_interface
check_memory
check_address
check_flock
((changed > 0)) || echo "Nothing to do: all is in order"
[[ -z $reboot ]] || echo "Reboot this Pi to apply the changes: sudo reboot"
[[ -n $dry ]] || echo "To check this Pi for problems: agentctl doctor"
[[ -n $dry || $(agentctl history 2>/dev/null) =~ [0-9a-f]{10} ]] ||
    echo "When all Pis have joined, make the cluster's first commit on one of them: agentctl bootstrap"
