#!/bin/bash
# agentctl ssh-key --all: runs the command on every Pi.
#   agent-ssh-key add FILE|list|remove NAME -- NAME=ADDRESS... NAME=    the last is this Pi itself
set -euo pipefail
export LC_ALL=C
# shellcheck source-path=SCRIPTDIR source=reach.sh
. "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/agent-reach"

words=()
while [[ $1 != -- ]]; do
    words+=("$1")
    shift
done
reach_nodes "${@:2}"

keys=$(mktemp)
trap 'rm -f "$keys"' EXIT
if [[ ${words[0]} == add ]]; then
    cat -- "${words[1]}" >"$keys" || die "the key cannot be read, so nothing was changed"
    ! tr -d '\0' <"$keys" | grep -aE 'PRIVATE KEY|PuTTY-User-Key-File' >/dev/null ||
        die "this is a private key, which you should not share: give the matching file that ends in .pub"
    words[1]=-
fi
for node in "${nodes[@]}"; do on "$node" true </dev/null || die "$(refusal "$node")"; done

# Output that nobody reads after a lost connection must not leave the Pis with different keys.
trap '' HUP PIPE
set +e

# A Pi that lacks a key must not keep it from being removed on the others.
failed=() absent=0
for node in "${nodes[@]}"; do
    echo "==> $node"
    if said=$(on "$node" agentctl ssh-key "${words[@]}" <"$keys" 2>&1); then
        echo "$said"
    elif [[ $said == *"there is no key "* ]]; then
        echo "0 removed"
        absent=$((absent + 1))
    else
        echo "$said" >&2
        failed+=("$node")
    fi
done
((${#failed[@]} == 0)) || die "ssh-key ${words[0]} failed on ${failed[*]} (see above)"
((absent < ${#nodes[@]})) || die "no Pi has the key ${words[1]}. See agentctl ssh-key list --all"
