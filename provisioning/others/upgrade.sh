#!/bin/bash
# agentctl upgrade --all: one Pi after the other; the first that is not well afterwards ends the row.
#   agent-upgrade [--system | --check] [PACKAGE.deb... | SOURCE] -- NAME=ADDRESS... NAME=    the last is this Pi itself
set -euo pipefail
export LC_ALL=C
programs=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
# shellcheck source-path=SCRIPTDIR source=reach.sh
. "$programs/agent-reach"

BACK_S=${COVEY_BACK_S:-900} # for a pair to get its standby back; with --system, also its --limit
APT_WAIT_S=${COVEY_APT_WAIT_S:-1800} # for another apt, such as unattended-upgrades
system="" check="" source="" packages=()
while [[ $1 != -- ]]; do
    case $1 in
    --system) system=1 ;;
    --check) check=1 ;;
    *.deb)
        [[ -r $1 ]] || die "there is no package $1"
        packages+=("$1")
        ;;
    *.tar.gz | *.tgz | *.zip)
        [[ -f $1 && -r $1 ]] || die "there is no archive $1"
        [[ -z $source ]] || die "$source and $1 are both source archives: give only one"
        source=$1
        ;;
    *) die "$1 is no package: expected covey_….deb, a source archive (.tar.gz or .zip), or --system" ;;
    esac
    shift
done
[[ -z $source ]] || ((${#packages[@]} == 0)) || die "give either packages or a source archive, not both"
reach_nodes "${@:2}"

say() {
    echo "==> $*"
}

# apt_on NODE ARGUMENT...: waits for another apt. DPkg::Lock::Timeout does not cover the lists and the downloads.
apt_on() {
    local errors waited="" end=$((SECONDS + APT_WAIT_S))
    until { errors=$(on "$1" env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get "${@:2}" 2>&1 >&3); } 3>&1; do
        if [[ $errors != *"Could not get lock"* ]] || ((SECONDS >= end)); then
            echo "$errors" >&2
            return 1
        fi
        [[ -n $waited ]] || echo "$1: waiting for another apt to finish" >&2
        waited=1
        sleep 2
    done
    [[ -z $errors ]] || echo "$errors" >&2
}

# package_suffix NODE: how the names of the packages for its release and architecture end.
package_suffix() {
    # shellcheck disable=SC2016 # there, not here
    on "$1" sh -c '. /etc/os-release; echo "~deb${VERSION_ID}u1_$(dpkg --print-architecture).deb"'
}

# One Pi of each kind of system takes its packages out of the source archive, or compiles them. They are
# fetched into the folder $1.
compile() {
    local node kind
    local -A compiled=()
    for node in "${nodes[@]}"; do
        kind=$(package_suffix "$node")
        [[ -z ${compiled[$kind]:-} ]] || continue
        compiled[$kind]=1
        say "$node prepares the packages from $source"
        # shellcheck disable=SC2016
        on "$node" bash -c 'folder=$(mktemp -d -p /var/tmp) && trap "rm -r $folder" EXIT && cat >"$folder/$2" &&
            bash -c "$1" from-source.sh "$folder/$2"' bash "$(<"$programs/agent-from-source")" "${source##*/}" <"$source" ||
            die "$node has not built the packages (see above), so no Pi was upgraded"
        on "$node" tar -C /var/cache/covey/source/latest/ -c . | tar -C "$1" -x
    done
}

# fits NODE: the newest of the packages for its release and architecture, each once.
fits() {
    local system name
    system=$(package_suffix "$1")
    for name in covey covey-workloads covey-workloads-dev; do
        printf '%s\n' "${packages[@]}" | grep -E "(^|/)${name}_[^/]*$system\$" | sort -V | tail -n 1 || true
    done
}

# Unlike agentd's own version, it tells two builds of one release apart.
package_version() {
    # shellcheck disable=SC2016 # dpkg's own
    on "$1" dpkg-query -W -f '${Version}' covey 2>/dev/null || true
}

# check_release NODE: the new release checks the node's agent.yaml and the applied commit, from an
# unpacked package. A program that still lacks a library cannot.
check_release() {
    local status=0
    # shellcheck disable=SC2016 # there, not here
    on "$1" sh -c 'folder=$(mktemp -d -p /var/tmp) && trap "rm -r $folder" EXIT && cd "$folder" &&
        cat >covey.deb && dpkg-deb -x covey.deb . || exit 1
        usr/bin/agentctl upgrade --help 2>/dev/null | grep -q -- --check || exit 2
        ln usr/libexec/covey/agentd usr/bin && usr/bin/agentctl upgrade --check 2>&1' \
        <"$(fits "$1" | sed -n 1p)" | sed "s/^/$1: /" || status=$?
    case $status in
    0) ;;
    2) echo "$1: this package cannot check the cluster before it is installed" ;;
    *) die "$1 is not ready for the new version (see above), so nothing was begun" ;;
    esac
}

install_packages() {
    local files said before folder=/var/tmp/covey-upgrade
    before=$(package_version "$1")
    mapfile -t files < <(fits "$1")
    # covey-workloads and its sources only where covey-workloads is already.
    # shellcheck disable=SC2016
    said=$(tar -c --transform 's|.*/||' "${files[@]}" 2>/dev/null | on "$1" sh -c '
        set -e
        rm -rf "$1"; mkdir "$1"; cd "$1"; tar -x
        dpkg -s covey-workloads >/dev/null 2>&1 || rm -f covey-workloads*
        ls "$1"/*.deb' sh "$folder") || return
    mapfile -t files <<<"$said"
    # Old lists may name a file of a new dependency that Debian has replaced since.
    on "$1" apt-get install -qq -y --allow-downgrades --download-only "${files[@]}" &>/dev/null ||
        apt_on "$1" update -qq || true
    said=$(apt_on "$1" install -qq -y --allow-downgrades "${files[@]}") || { echo "$said" && return 1; }
    echo "package covey: $(package_version "$1") (before: ${before:-none})"
    on "$1" rm -r "$folder"
}

update_system() {
    on "${nodes[-1]}" agentctl system update --limit "$BACK_S"
}

count_paired() {
    agentctl -o json status | grep -c '"state": *"paired"' || true
}

# Without a current standby, a primary could not switch over before its own Pi is upgraded.
await_pairs() {
    local end=$((SECONDS + BACK_S))
    while (($(count_paired) < paired)); do
        ((SECONDS < end)) ||
            die "a pair has no current standby after the upgrade of $1 (agentctl status): the Pis after it are left as they are"
        sleep 1
    done
}

upgrade() {
    local failed=""
    say "$1"
    ((${#packages[@]} == 0)) || install_packages "$1" || failed="its packages cannot be installed"
    # After a package's installation once more: only this says whether the new program lives.
    [[ -n $failed ]] || on "$1" agentctl --timeout 60 upgrade ||
        failed="its old agent goes on, but its next start runs the one that has failed.
Before that, fix the cause or roll back: agentctl upgrade --all with the older packages or source"
    [[ -z $failed ]] || die "$1 was not upgraded: $failed. The Pis after it are left as they are"
    await_pairs "$1"
    on "$1" agentctl --timeout 300 wait "members=${#nodes[@]}" "${healthy[@]}" ||
        die "$1 is not well after its upgrade (see above): the Pis after it are left as they are"
}

if [[ -n $system && -z $source ]] && ((${#packages[@]} == 0)); then
    update_system
    exit
fi
# Nothing begins that cannot be ended.
for node in "${nodes[@]}"; do
    on "$node" true || die "$(refusal "$node")"
    ((${#packages[@]} == 0)) || [[ -n $(fits "$node") ]] ||
        die "no package fits $node, so nothing was begun: provisioning/package.sh makes one"
    ((${#packages[@]} == 0)) || check_release "$node"
    # By itself apt only warns of a source that it cannot reach, and then finds nothing to upgrade.
    [[ -z $system ]] || apt_on "$node" update -qq --error-on=any ||
        die "$node cannot fetch Debian's lists (see above), so nothing was begun. Has it no internet?
Without --system only Covey is upgraded"
done
if [[ -n $source ]]; then
    built=$(mktemp -d)
    trap 'rm -r "$built"' EXIT
    compile "$built"
    # agentctl checks the packages' version, and the members once more after this long wait.
    agentctl upgrade --all ${system:+--system} ${check:+--check} "$built"/*.deb
    exit
fi
if [[ -n $check ]]; then
    say "nothing was installed, because of --check"
    exit
fi
paired=$(count_paired)
healthy=(healthy)
agentctl -q --timeout 2 wait healthy 2>/dev/null || {
    healthy=()
    echo "The cluster is unhealthy already (agentctl status), so the upgrade only waits for each Pi to return"
}
for node in "${nodes[@]}"; do upgrade "$node"; done
say "all ${#nodes[@]} are upgraded"
[[ -z $system ]] || update_system
