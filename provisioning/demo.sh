#!/bin/bash
# Two Pis on one machine: builds Covey, starts a cluster of two in network namespaces, pushes an app
# to it and says what to try. Ctrl-C ends it and removes the Pis.
set -euo pipefail
export LC_ALL=C

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$here")
# shellcheck source-path=SCRIPTDIR source=lab.sh
. "$here/lab.sh"
# shellcheck source-path=SCRIPTDIR source=demo/lib.sh
. "$here/demo/lib.sh"
# shellcheck source-path=SCRIPTDIR source=demo/monitoring.sh
. "$here/demo/monitoring.sh"
# shellcheck source-path=SCRIPTDIR source=demo/software.sh
. "$here/demo/software.sh"
# shellcheck source-path=SCRIPTDIR source=demo/k3s.sh
. "$here/demo/k3s.sh"
# shellcheck source-path=SCRIPTDIR source=demo/apps.sh
. "$here/demo/apps.sh"
# shellcheck source-path=SCRIPTDIR source=demo/example.sh
. "$here/demo/example.sh"
# shellcheck source-path=SCRIPTDIR source=demo/shell.sh
. "$here/demo/shell.sh"
# shellcheck source-path=SCRIPTDIR source=demo/cards.sh
. "$here/demo/cards.sh"
# shellcheck source-path=SCRIPTDIR source=demo/image.sh
. "$here/demo/image.sh"
# shellcheck source-path=SCRIPTDIR source=demo/remote.sh
. "$here/demo/remote.sh"

# shellcheck source-path=SCRIPTDIR source=demo/checks.sh
. "$here/demo/checks.sh"

PROGRAMS=(agentd agentctl agent-shim agent-seccomp agent-names agent-ship agent-k3s agent-kube agent-data agent-build agent-image agent-layers agent-cert query-limits.so alert-sender metrics-app rest-api batch-job log-generator "${MONITORING_PROGRAMS[@]}")

usage() {
    cat <<'TEXT'
usage: provisioning/demo.sh [--check | --empty | --example | --monitoring | --k3s] [options]

  (nothing)         builds, starts two Pis, bootstraps them, pushes an app, adds an image, waits for Ctrl-C
  --empty           the same without a commit, as after an installation: try ctl pi1 bootstrap
  --example         the same with the catalogue's web and batch, as plain manifests, in place of the app
  --monitoring      the example with a shop on a PostgreSQL pair, the order pipeline, Prometheus and Alertmanager
  --k3s             the example with Kubernetes on both Pis: a stand-in for k3s around its real programs
  --check           unattended: tests the example and a pushed app, exit status 0 or 1

While it runs, from another terminal:
  shell             a shell in which the manual's git push, ssh, agentctl and curl reach the Pis;
                    there, this script is called demo
  ctl PI COMMAND... agentctl on pi1 or pi2:             demo.sh ctl pi2 status
  push [DIR]        pushes DIR as the desired state; without DIR what was edited in the demo's copy
  ssh covey@PI ...  ssh to a Pi from outside that shell; for git, set GIT_SSH_COMMAND to this
  kill PI           a power cut: kills all its processes and its link
  start PI          switches it on again
  fail-card PI      turns its SD card read-only
  new-card PI       gives a Pi that is off an empty SD card, and switches it on
  deploy-key KEY    lets that key write to the demo's Git remote, git@git.test:home.git
  kill-agent PI     kill -9 of agentd alone: its workloads keep running
  start-agent PI    starts agentd again
  shell HOST        a root shell in the network of pi1, pi2, client or ap
  kubectl ...       with --k3s: kubectl on pi1:         demo.sh kubectl get pods -A
  dashboards        with --monitoring: what each panel of every dashboard shows now
  orders            with --monitoring: orders in the shop until Ctrl-C; kill either Pi meanwhile
  down              stops the demo, also if its terminal is gone, and removes what it created

options:
  --name NAME       several can run side by side under different names (demo; check with --check)
  --port PORT       status page of pi1 on 127.0.0.1 (8800; a free one with --check); pi2's is two
                    above it, and the apps are at http://NAME.localhost on the port between them.
                    The registry is three above it
  --build DIR       take the programs of this build folder as they are, build and install nothing
  --keep            keep the logs and states of the Pis
TEXT
}

# ---- arguments ----

command=run
arguments=()
name=
port=
build=
keep=false
empty=false
example=false
monitoring=false
k3s=false
parse() {
    while (($# > 0)); do
        case $1 in
        -h | --help) usage && exit 0 ;;
        --check) command=check ;;
        --keep) keep=true ;;
        --empty) empty=true ;;
        --example) example=true ;;
        --k3s) k3s=true example=true ;;
        --monitoring) monitoring=true example=true ;;
        --name | --port | --build)
            (($# >= 2)) || die 2 "$1 needs a value"
            printf -v "${1#--}" '%s' "$2"
            shift
            ;;
        ctl | push | ssh | kill | start | kill-agent | start-agent | shell | kubectl | dashboards | orders | down | \
            fail-card | new-card | deploy-key)
            command=$1
            shift
            arguments=("$@")
            break
            ;;
        *)
            usage >&2
            die 2 "unknown argument \"$1\""
            ;;
        esac
        shift
    done
    [[ $command != down || ${#arguments[@]} == 0 ]] || die 2 "options come first: demo.sh ${arguments[*]} down"
    # In the demo's shell, a bare "demo" must not build and start what already runs.
    if [[ $command == run && -n ${COVEY_DEMO_COMMAND:-} ]]; then
        usage >&2
        die 2 "the demo is already running. Give a command, such as: $COVEY_DEMO_COMMAND kill pi2"
    fi
    if [[ $command == check ]]; then
        name=${name:-check}
        port=${port:-$((18000 + $$ % 1000 * 10))} # nobody has to know it
    fi
    name=${name:-demo}
    port=${port:-8800}
    [[ $name =~ ^[a-z0-9][a-z0-9-]{0,19}$ ]] || die 2 "--name expects a-z, 0-9 and -, at most 20"
    [[ $port =~ ^[0-9]{1,5}$ ]] || die 2 "--port expects a number"
    prefix=covey-$name
    self=$here/demo.sh
    [[ $PWD != "$root" ]] || self=./provisioning/demo.sh
    again=$self
    [[ $name == demo ]] || again="$self --name $name"
    again=${COVEY_DEMO_COMMAND:-$again} # its name in the demo's shell
    record=/run/covey-lab/$name
}

# ---- building ----

build_programs() {
    local options=() groups=(build demo)
    step "Installing required packages"
    ! $monitoring || groups+=(monitoring)
    ! $k3s || groups+=(k3s)
    "$here/packages.sh" "${groups[@]}" || die 1 "packages are missing (see above)"
    ! $k3s || "$K3S_PIS/programs.sh" >/dev/null || die 1 "Kubernetes is missing (see above)"
    step "Building in build/release (some minutes on a Pi)"
    # Whoever runs the tests has them built here too; a demo alone needs none.
    [[ -e $root/build/release/CMakeCache.txt ]] || options=(-DBUILD_TESTING=OFF)
    (cd "$root" && quietly cmake --preset release "${options[@]}" &&
        cmake --build --preset release --target "${PROGRAMS[@]}" workloads-dev) ||
        die 1 "the build failed (see above)"
    build=$root/build/release
    install_server openssh-server "$SSHD"
    install_server docker-registry /usr/bin/docker-registry
}

# Namespaces need root; the build does not, and its files should belong to who asked for it.
become_root() {
    ((EUID != 0)) || return 0
    command -v sudo >/dev/null ||
        die 1 "network namespaces need root: run this as root, or install sudo"
    step "The rest needs root: sudo may ask for your password" >&2
    exec sudo -- "$self" "$@"
}

# ---- the record of a running demo, for the other terminal and for leftovers ----

# Only one of each name; the lock goes with this process, however it ends.
take_name() {
    mkdir -p "$(dirname "$record")"
    exec {lock}<>"$record.lock"
    flock -n "$lock" ||
        die 1 "a demo named \"$name\" is already running: stop it ($again down), or choose --name"
    echo $$ >"$record.lock" # for "down"
}

# What is started must not hold the lock when this process was killed.
close_lock() {
    [[ -z ${lock:-} ]] || exec {lock}>&-
}

write_record() {
    printf '%q=%q\n' dir "$dir" bin "$bin" port "$port" k3s "$k3s" >"$record"
}

read_record() {
    [[ -r $record ]] || die 4 "no demo named \"$name\" is running: start $self first"
    # shellcheck source=/dev/null
    . "$record"
}

# Of agents that were killed, below a folder: what is in use stays.
remove_groups() {
    local base=covey${1//\//-} group
    for group in /sys/fs/cgroup/"$base"* /sys/fs/cgroup/*/"$base"*; do
        [[ -d $group ]] || continue
        find "$group" -mindepth 1 -depth -type d -exec rmdir {} + 2>/dev/null
        rmdir "$group" 2>/dev/null
    done
    return 0
}

# What this run, or one that was killed, has made.
remove_all() {
    local left='' pi
    lab_down "$prefix"
    for pi in "${LAB_PIS[@]}"; do k3s_pods_down "$pi"; done
    if [[ -r $record ]]; then
        # shellcheck source=/dev/null
        left=$(. "$record" && echo "$dir")
        rm -f "$record"
        [[ $left != */covey-"$name".* ]] || { end_forwards "$left" && remove_groups "$left"; }
        [[ $left != */covey-"$name".* ]] || umount -lq "$left"/pi*/{run,usb,state} 2>/dev/null || :
    fi
    if [[ $left == */covey-"$name".* && -d $left ]] && ! $keep; then
        rm -rf "$left"
    fi
}

ended=false
finish() {
    local status=$?
    set +e
    trap '' INT TERM HUP
    $ended && return
    ended=true
    end_helpers 2>/dev/null
    if ((status != 0 && status != 130)) && [[ -n ${dir:-} ]]; then
        keep=true
    fi
    [[ $command != run ]] || step "Removing the Pis"
    remove_all
    rm -f "$record.lock"
    if $keep && [[ -n ${dir:-} ]]; then
        echo "Logs and states are kept: $dir (agentd.log, state/logs below pi1 and pi2)"
        [[ ! -e $dir/pi1/card ]] || echo "To read the state of pi1: mount -o loop $dir/pi1/card $dir/pi1/state"
    fi
    exit "$status"
}

# ---- the Pis ----

make_folders() {
    local base=${TMPDIR:-/tmp} pi kubeconfig
    # Names of sockets below it must fit into 107 bytes.
    ((${#base} <= 40)) || base=/tmp
    dir=$(mktemp -d "$base/covey-$name.XXXXXX")
    bin=$dir/bin
    chmod 755 "$dir" # workloads run as users of their own
    write_record
    kubeconfig=$dir/none # a k3s of this machine is none of theirs
    ! $k3s || kubeconfig=/etc/rancher/k3s/k3s.yaml
    mkdir "$bin"
    cp "${PROGRAMS[@]/#/$build/bin/}" "$bin/"
    cp "$build/bin/"agent-{reach,report,ssh-key} "$bin/"
    cp "$build/bin/agent-system" "$bin/" # it refuses to update this machine
    ! $k3s || cp "$build/bin/agent-software" "$bin/" # it installs k3s
    prepare_software
    for pi in "${LAB_PIS[@]}"; do
        mkdir "$dir/$pi"
        [[ $command == check ]] || $example || insert_card "$pi"
        [[ $pi != pi1 ]] || make_disk "$dir/$pi/usb"
        cat >"$dir/$pi/agent.yaml" <<YAML
node: $pi
interface: wlan0
state_dir: $dir/$pi/state
run_dir: $dir/$pi/run
workload_path: $bin:/usr/bin:/bin
kubeconfig: $kubeconfig
YAML
    done
    prepare_shell
}

# A machine that boots has a new boot id, and takes longer than the promises of leases live (docs/design/leases.md,
# rule 8). The id stands in place of this machine's own, in the agent's mount namespace alone.
BOOT_SECONDS=6

# Its run folder is an empty tmpfs, as /run is: agentd writes the passwords of Routes nowhere else.
boot_pi() {
    umount -lq "$dir/$1/run" 2>/dev/null || mkdir -p "$dir/$1/run"
    mount -t tmpfs -o nodev,nosuid,noexec,mode=755 tmpfs "$dir/$1/run"
    cat /proc/sys/kernel/random/uuid >"$dir/$1/boot_id"
}

# start_names PI: its own avahi-daemon and system bus, as on a Pi. This machine's would tell the flock's
# names to the real network.
start_names() {
    printf '[server]\nhost-name=%s\nuse-ipv6=no\n' "$1" >"$dir/$1/avahi.conf"
    rm -f "$dir/$1/bus"
    (
        close_lock
        # shellcheck disable=SC2016 # expanded inside
        exec setsid nsenter --net="/run/netns/$prefix-$1" -- unshare --mount -- sh -c \
            'mount -t tmpfs -o mode=755 tmpfs /run
            dbus-daemon --config-file=/usr/share/dbus-1/system.conf --nopidfile --fork --address="unix:path=$1/bus" &&
                DBUS_SYSTEM_BUS_ADDRESS=unix:path=$1/bus exec avahi-daemon -f "$1/avahi.conf"' sh "$dir/$1"
    ) </dev/null >>"$dir/$1/avahi.log" 2>&1 &
    disown $!
}

# start_agent PI: in its namespace.
start_agent() {
    local pi=$1 place=(nsenter --net="/run/netns/$prefix-$1" --)
    ! $k3s || k3s_place "$pi"
    (
        close_lock
        export DBUS_SYSTEM_BUS_ADDRESS=unix:path=$dir/$pi/bus
        # Many servers look up their own name at the start, and a Pi cannot reach this machine's
        # name server. Builds run in this machine's network, and need its entries.
        { list_hosts && cat /etc/hosts; } | install -m 644 /dev/stdin "$dir/$pi/hosts"
        # shellcheck disable=SC2016 # expanded inside
        exec setsid "${place[@]}" unshare --mount --propagation slave -- sh -c "$MOUNT_DISK"'
            mount --bind "$1/hosts" /etc/hosts
            mount --bind "$1/boot_id" /proc/sys/kernel/random/boot_id && exec "$2" --config "$1/agent.yaml"' \
            sh "$dir/$pi" "$bin/agentd"
    ) </dev/null >>"$dir/$pi/agentd.log" 2>&1 &
    echo $! >"$dir/$pi/agentd.pid"
    disown $!
}

agent_answers() {
    value "$1" .kind status
}

agent_runs() {
    kill -0 "$(<"$dir/$1/agentd.pid")"
}

await_agent() {
    # Ends at once when agentd did: there is nothing to wait for.
    await 15 "$1's agent" agent_answers_or_ended "$1" && agent_runs "$1" 2>/dev/null && return
    tail -5 "$dir/$1/agentd.log" >&2
    return 1
}

agent_answers_or_ended() {
    agent_answers "$1" || ! agent_runs "$1"
}

# A Pi without power forgets what stands in /run.
start_pi() {
    await $((BOOT_SECONDS + 1)) "$1 to boot" is_booted "$1"
    boot_pi "$1"
    lab_host_up "$prefix" "$1"
    start_names "$1"
    ! has_servers || start_sshd "$1"
    ! $k3s || k3s_machine_up "$1" || die 1 "$1 has no systemd: $dir/$1/machine.log"
    start_agent "$1"
}

agent_is_dead() {
    ! agent_runs "$1"
}

is_booted() {
    (($(date +%s) - $(stat -c %Y "$dir/$1/cut") >= BOOT_SECONDS))
}

cut_power() {
    touch "$dir/$1/cut"
    lab_host_down "$prefix" "$1"
    k3s_pods_down "$1"
}

kill_agent() {
    kill -KILL "$(<"$dir/$1/agentd.pid")" && await 5 "agentd of $1 to be gone" agent_is_dead "$1"
}

# ---- the flock ----

form_flock() {
    local pi
    step "Two Pis, a client and their access point (network namespaces $prefix-*)"
    lab_up "$prefix"
    forward_pages
    if [[ $command == check ]]; then helper capture_gossip; else start_git_host; fi
    for pi in "${LAB_PIS[@]}"; do
        boot_pi "$pi" && start_names "$pi"
        ! has_servers || start_sshd "$pi"
        ! $k3s || k3s_machine_up "$pi" || die 1 "$pi has no systemd: $dir/$pi/machine.log"
        start_agent "$pi"
    done
    for pi in "${LAB_PIS[@]}"; do
        await_agent "$pi" || die 1 "agentd of $pi does not start; the end of its log is above"
    done
    step "pi1 creates a cluster, pi2 joins it with a token"
    ctl pi1 -q init || die 1 "pi1 could not create a cluster"
    [[ $command != check ]] || check_before_join
    ctl pi1 token create | ctl pi2 -q join - || die 1 "pi2 could not join"
    await 20 "both to see each other" all_pis ctl_quiet members=2 ||
        die 1 "the Pis do not find each other: $(ctl pi1 members 2>&1)"
}

ctl_quiet() {
    ctl "$1" -q --timeout 1 wait "${@:2}"
}

all_pis() {
    local pi
    for pi in "${LAB_PIS[@]}"; do "$1" "$pi" "${@:2}" || return; done
}

# ---- run ----

run() {
    lab_possible || die 1 "see above"
    [[ $command == check ]] || has_servers ||
        die 1 "openssh-server or dnsmasq-base is missing: run the demo once without --build"
    umask 022 # workloads and the shell's user read the demo's files
    take_name
    trap finish EXIT
    trap 'exit 130' INT TERM HUP
    remove_all
    find_port
    make_folders
    form_flock
    if [[ $command == check ]]; then
        check_before_push
        push_example
        connect_clients
        check_all
        return
    fi
    start_registry || echo "The registry does not start, so the demo goes on without it: $dir/registry.log"
    if $empty; then
        say_empty
        connect_clients
    elif $example; then
        push_example
        connect_clients
        ! $monitoring || forward_monitoring
        say_example
    else
        deploy_notes
        say_notes
    fi
    helper exec sleep infinity
    wait "${helpers[-1]}"
}

# The ports of the pages and the apps; a check makes do with others.
find_port() {
    while port_taken "$port" || port_taken $((port + 1)) || port_taken $((port + 2)) ||
        port_taken $((port + 3)); do
        if [[ $command != check ]] || ((port > 29000)); then
            die 1 "a port from $port to $((port + 3)) of 127.0.0.1 is taken: choose another with --port"
        fi
        port=$((port + 10))
    done
}

need_pi() {
    [[ ${1:-} == pi1 || ${1:-} == pi2 ]] || die 2 "which one? $command pi1, or pi2"
}

original=("$@")
parse "$@"
case $command in
run | check)
    if [[ -z $build ]]; then
        build_programs
        become_root --build "$build" "${original[@]}"
    fi
    become_root "${original[@]}"
    run
    exit
    ;;
esac
become_root "${original[@]}"
set -- "${arguments[@]}"
case $command in
down)
    mkdir -p "$(dirname "$record")"
    exec {lock}<>"$record.lock"
    if ! flock -n "$lock"; then
        pid=$(<"$record.lock")
        echo "Stopping the demo \"$name\" (process $pid)"
        kill -TERM "$pid" 2>/dev/null || true # it may be ending by itself
        flock -w 300 "$lock" || die 1 "the demo has not stopped within five minutes: see its terminal"
    fi
    set +e # whatever is left of it
    remove_all
    rm -f "$record.lock"
    ;;
ctl)
    need_pi "${1:-}"
    read_record
    agentctl=("$bin/agentctl" --socket "$dir/$1/run/agent.sock" "${@:2}")
    if $k3s && [[ ${2:-} == @(k3s|doctor) && -e /run/netns/$prefix-$1 ]]; then # they read k3s' files
        k3s_place "$1"
        exec "${place[@]}" "${agentctl[@]}"
    fi
    # Other commands keep this machine's /media, where the user's files may be.
    if [[ " $* " == *@(" offsite "|/media/usb)* ]]; then
        # shellcheck disable=SC2016 # expanded inside
        agentctl=(unshare --mount --propagation slave -- sh -c "$MOUNT_DISK"'
            shift && exec "$@"' sh "$dir/$1" "${agentctl[@]}")
    fi
    # In the Pi's own network, where doctor finds its interface; elsewhere while it has no power.
    [[ ! -e /run/netns/$prefix-$1 ]] || lab_in "$prefix" "$1" "${agentctl[@]}"
    exec "${agentctl[@]}"
    ;;
push) read_record && push_again "$@" ;;
ssh) read_record && on_pc ssh "$@" ;;
kill)
    need_pi "${1:-}"
    read_record
    cut_power "$1"
    echo "$1 has no power now. To switch it on again: $again start $1"
    ;;
start)
    need_pi "${1:-}"
    read_record
    [[ ! -e /run/netns/$prefix-$1 ]] || die 6 "$1 is on already (start-agent starts its agent)"
    start_pi "$1" && await_agent "$1" && echo "$1 is on"
    ;;
fail-card) need_pi "${1:-}" && read_record && fail_card "$1" ;;
new-card) need_pi "${1:-}" && read_record && replace_card "$1" ;;
deploy-key) read_record && add_deploy_key "$@" ;;
kill-agent)
    need_pi "${1:-}"
    read_record
    kill_agent "$1" && echo "agentd of $1 was killed; its workloads keep running: $again start-agent $1"
    ;;
start-agent)
    need_pi "${1:-}"
    read_record
    agent_runs "$1" 2>/dev/null && die 6 "agentd of $1 runs already"
    start_agent "$1" && await_agent "$1" && echo "agentd of $1 runs"
    ;;
dashboards) read_record && show_dashboards ;;
orders) read_record && place_orders ;;
kubectl)
    read_record
    $k3s || die 4 "this demo has no k3s: start it with --k3s"
    k3s_place pi1
    exec "${place[@]}" k3s kubectl "$@"
    ;;
shell)
    (($# > 0)) || { read_record && open_shell; }
    [[ -n $(lab_address "${1:-}") ]] || die 2 "which one? shell pi1, pi2, client or ap"
    read_record
    PS1="$1:\w# " lab_in "$prefix" "$1" bash --norc
    ;;
esac
