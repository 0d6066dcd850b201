#!/bin/bash
# The Pis of a flock, as a person's own login reaches them: by ssh, and sudo without a password. Sourced.

read -ra ssh <<<"${COVEY_SSH:-ssh -o BatchMode=yes -o ConnectTimeout=10 -o StrictHostKeyChecking=accept-new}"
nodes=()
declare -A address

die() {
    echo "agentctl: $*" >&2
    exit 1
}

# reach_nodes NAME=ADDRESS...: without an address it is this Pi.
reach_nodes() {
    local node
    for node in "$@"; do
        nodes+=("${node%%=*}")
        address[${node%%=*}]=${node#*=}
    done
}

# on NODE COMMAND...: as root.
on() {
    local command="" word
    # As every shell reads it; %q of bash is not.
    for word in "${@:2}"; do command+="'${word//\'/\'\\\'\'}' "; done
    command="[ \$(id -u) -eq 0 ] && exec $command; exec sudo -n $command"
    if [[ -n ${address[$1]} ]]; then
        "${ssh[@]}" "${address[$1]}" "$command"
    else
        sh -c "$command"
    fi
}

# agent_refusal NODE USER: why a login fails although the agent lists keys. An old agent of Windows closes the
# connection at a request that ssh has sent since 8.9, and ssh says so only with -v.
agent_refusal() {
    case $("${ssh[@]}" -v "${address[$1]}" true 2>&1 </dev/null) in
    *"communication with agent failed"*)
        echo "the SSH agent on your PC lists its keys, but fails when this Pi's ssh uses it, as that of OpenSSH 8.6 for
Windows does. Install a current OpenSSH on the PC (ssh -V shows the version), restart its agent, and log in again"
        ;;
    *"signing failed"*)
        echo "$1 knows your key, but the SSH agent on your PC does not sign with it. Unlock the agent, or confirm its prompt"
        ;;
    *) echo "$1 accepts none of your SSH agent's keys for $2. Add your public key to .ssh/authorized_keys there" ;;
    esac
}

# refusal NODE: why "on NODE" has failed, and what to do.
refusal() {
    local said user
    user=$(id -un)
    if [[ -z ${address[$1]} ]] || said=$("${ssh[@]}" "${address[$1]}" true 2>&1 </dev/null); then
        echo "sudo on $1 asks $user for a password, or refuses. Run this there once: sudo bash setup.sh --sudo-without-password"
    elif [[ $said == *"Host key verification failed"* ]]; then
        echo "$1 has another SSH host key than before. If it has a new SD card, run here: ssh-keygen -R ${address[$1]}"
    elif [[ $said == *"ssh: connect to host"* ]]; then
        echo "$1 does not answer ssh. Check its network, and run there: sudo systemctl enable --now ssh"
    elif [[ -n ${SUDO_USER:-} && $user == root ]]; then
        echo "$1 does not let you in as root. Run this command without sudo, after ssh -A $SUDO_USER@$(uname -n).local"
    elif ssh-add -l >/dev/null 2>&1; then
        agent_refusal "$1" "$user"
    else
        echo "$1 does not let you in as $user, because no SSH key was forwarded. ssh -A needs an SSH agent on your PC.
Start one: on Linux with eval \"\$(ssh-agent)\"; on Windows once, in PowerShell as administrator, with
  Set-Service ssh-agent -StartupType Automatic; Start-Service ssh-agent
Then run ssh-add on the PC, and log in again: ssh -A $user@$(uname -n).local"
    fi
}
