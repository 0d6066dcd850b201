# shellcheck shell=bash disable=SC2154 # demo.sh sets dir, bin, build, here, name, port and prefix
# What makes the manual's commands work on the demo: an sshd on each Pi, and the shell of a PC in
# their network. Users, host names and keys exist only in the demo's folder and mount namespaces.

SSHD=/usr/sbin/sshd
DNSMASQ=/usr/sbin/dnsmasq
GIT_HOST=git.test
SYSTEM_PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# Lays $1/etc over /etc. A bind mount of one file would vanish when apt replaces that file.
# shellcheck disable=SC2016 # expanded in the mount namespace
MOUNT_ETC='mount -t overlay -o "lowerdir=$1/etc:/etc" overlay /etc'

has_servers() {
    [[ -x $SSHD && -x $DNSMASQ ]]
}

# install_server PACKAGE PROGRAM: plain apt would open the server's port on this machine.
# agent-packages leaves a new service off.
install_server() {
    local sudo=() result
    [[ ! -x $2 ]] || return 0
    step "Installing $1 for the demo; its service on this machine stays off"
    ((EUID == 0)) || sudo=(sudo)
    mkdir -p "$build/demo/packages/bin"
    result=$("${sudo[@]}" "$build/bin/agent-packages" run-apt "$build/demo" "$1" | tail -n 1) || :
    [[ $result == ready ]] || die 1 "$1 cannot be installed: ${result:-see above}"
}

# write_script FILE: of the lines on standard input.
write_script() {
    { echo '#!/bin/bash' && cat; } >"$1"
    chmod 755 "$1"
}

# Prints lines for /etc/hosts.
list_hosts() {
    local pi
    echo "127.0.0.1 localhost $HOSTNAME"
    for pi in "${LAB_PIS[@]}"; do echo "$(lab_address "$pi") $pi.local $pi"; done
    echo "$LAB_GATEWAY $GIT_HOST"
}

# write_names FOLDER: the files of /etc by which a host finds the Pis and the apps.
write_names() {
    mkdir -p "$1"
    list_hosts >"$1/hosts"
    echo "nameserver $LAB_GATEWAY" >"$1/resolv.conf"
    [[ ! -r /etc/nsswitch.conf ]] ||
        sed 's/^hosts:.*/hosts: files dns/' /etc/nsswitch.conf >"$1/nsswitch.conf"
}

# The logins pi and covey are other names for root, because agentd knows only this machine's users.
prepare_logins() {
    local own=$dir/$1
    write_names "$own/etc"
    mkdir "$own/home" "$own/etc/covey"
    ln -s "$own/agent.yaml" "$own/etc/covey/"
    echo "PATH=$dir/commands:$bin:$SYSTEM_PATH" >"$own/home/.profile"
    {
        grep -v '^\(pi\|covey\):' /etc/passwd
        echo "pi:*:0:0::$own/home:/bin/bash"
        echo "covey:*:0:0:Covey:$own/state:$bin/agent-shell"
    } >"$own/etc/passwd"
    prepare_sshd "$1" "$1,$1.local" "pi covey" "COVEY_PAGE_URL=http://covey.localhost:$((port + 1))"
}

# prepare_sshd HOST NAMES USERS [VARIABLE=VALUE]: the PC knows its host key, and may log in.
prepare_sshd() {
    local own=$dir/$1
    : >"$own/etc/shadow" # this machine may have locked users of those names
    ssh-keygen -q -t ed25519 -N '' -f "$own/host_key"
    echo "$2,$(lab_address "$1") $(<"$own/host_key.pub")" >>"$dir/pc/known_hosts"
    cat >"$own/sshd_config" <<TEXT
HostKey $own/host_key
AllowUsers $3
AuthenticationMethods publickey
AuthorizedKeysFile .ssh/authorized_keys $dir/pc/key.pub
StrictModes no
PrintLastLog no
SetEnv PATH=$dir/commands:$bin:$SYSTEM_PATH ${4:-}
Subsystem sftp internal-sftp
TEXT
}

# $dir/commands comes first in the PATH of the PC and of the Pis.
prepare_commands() {
    local program
    mkdir "$dir/commands"
    for program in ssh scp; do
        write_script "$dir/commands/$program" <<<"exec /usr/bin/$program -F $dir/pc/ssh_config \"\$@\""
    done
    write_script "$dir/commands/sudo" <<'TEXT'
# The real sudo would not find the demo's commands, and they do not need it.
[[ $1 != @(agentctl|demo) ]] || exec "$@"
[[ $EUID != 0 || $1 == -* ]] || exec env "$@"
exec /usr/bin/sudo "$@"
TEXT
    write_script "$dir/pc/bin/agentctl" <<TEXT
[[ -e /run/netns/$prefix-pi1 ]] && pi=pi1 || pi=pi2
COVEY_HOST=\${COVEY_HOST:-\$pi} exec $bin/agentctl "\$@"
TEXT
    write_script "$dir/pc/bin/demo" <<TEXT
((EUID == 0)) || exec /usr/bin/sudo "\$0" "\$@"
exec nsenter --target $$ --mount --net -- env -i -C "\$PWD" PATH=$SYSTEM_PATH TERM="\$TERM" \\
    COVEY_DEMO_COMMAND=demo $(printf %q "$here/demo.sh") --name $name "\$@"
TEXT
}

prepare_shell() {
    mkdir -p "$dir/pc/bin"
    write_names "$dir/pc/etc"
    # The reader's own Git settings take precedence.
    printf '[user]\nname = Covey demo\nemail = demo@covey.invalid\n' >"$dir/pc/etc/gitconfig"
    [[ ! -r /etc/gitconfig ]] || cat /etc/gitconfig >>"$dir/pc/etc/gitconfig"
    ssh-keygen -q -t ed25519 -N '' -C demo -f "$dir/pc/key"
    cat >"$dir/pc/ssh_config" <<TEXT
User pi
IdentityFile $dir/pc/key
IdentitiesOnly yes
UserKnownHostsFile $dir/pc/known_hosts
UpdateHostKeys no
ConnectTimeout 20
ServerAliveInterval 10
TEXT
    install -m 755 "$here/others/shell.sh" "$bin/agent-shell"
    prepare_commands
    all_pis prepare_logins
}

# start_sshd HOST. Its own /run and the missing capability keep "ssh pi1 sudo reboot" from this machine.
start_sshd() {
    (
        close_lock
        # shellcheck disable=SC2016 # expanded inside
        exec setsid nsenter --net="/run/netns/$prefix-$1" -- unshare --mount --uts --propagation slave -- \
            sh -ec "$MOUNT_DISK; $MOUNT_ETC"'
            mount -t tmpfs -o mode=755 tmpfs /run
            mkdir /run/sshd
            ln -s "$1/run" /run/covey
            hostname "${1##*/}"
            exec setpriv --bounding-set -sys_boot "$2" -D -e -f "$1/sshd_config"' sh "$dir/$1" "$SSHD"
    ) </dev/null >"$dir/$1/sshd.log" 2>&1 &
    disown $!
    await 30 "$1's sshd" is_listening "$1" 22 || die 1 "sshd of $1 does not start: $(<"$dir/$1/sshd.log")"
}

# is_listening HOST PORT
is_listening() {
    [[ -n $(at "$1" ss -Hltn "sport = $2") ]]
}

# start_dns ADDRESS: the router resolves the apps' names. A real PC uses mDNS, but Debian's package
# for that would change how this machine resolves names.
start_dns() {
    local server
    # Containers ask this machine's name servers, and would wait for them in vain.
    while read -r server; do
        printf 'link set lo up\naddress replace %s dev lo\n' "$server" | ip -n "$prefix-ap" -batch -
    done < <(awk '$1 == "nameserver" && $2 ~ /^[0-9.]+$/ && $2 !~ /^127\./ { print $2 }' /etc/resolv.conf 2>/dev/null)
    (close_lock && lab_in "$prefix" ap "$DNSMASQ" --conf-file=/dev/null --pid-file --no-resolv --no-hosts \
        --address="/local/$1" --local=/local/)
}

# on_pc COMMAND...: becomes COMMAND on the PC.
on_pc() {
    lab_in "$prefix" client unshare --mount --propagation slave -- \
        sh -ec "$MOUNT_ETC"'; shift; exec "$@"' sh "$dir/pc" \
        env -u COVEY_HOST -u COVEY_SOCKET -u COVEY_SSH PATH="$dir/pc/bin:$dir/commands:$PATH" DEMO="$dir" \
        GIT_SSH_COMMAND="$dir/commands/ssh" CURL_CA_BUNDLE="$dir/pc/ca.crt" no_proxy='*' \
        REGISTRY="$(registry_address)" "$@"
}

# The shell belongs to the user who called sudo, as do their repositories.
open_shell() {
    local user=${SUDO_USER:-root} home
    home=$(getent passwd "$user" | cut -d : -f 6)
    chown "$user" "$dir/pc/key"
    [[ ! -t 0 ]] || echo "This shell is a PC in the Pis' network. It has your files, but no internet. exit leaves it."
    on_pc setpriv --reuid "$user" --regid "$(id -g "$user")" --init-groups -- \
        env -u LC_ALL HOME="$home" USER="$user" LOGNAME="$user" HISTFILE= PS1='(demo) \w\$ ' bash --norc
}
