# shellcheck shell=bash disable=SC2154 # demo.sh sets dir, bin, here, name, again and port
# Pushing an app's own repository to the demo, whose Pis have no sshd and no user covey.

# serve_ssh [OPTION...] covey@PI COMMAND...: runs that user's shell as sshd would.
serve_ssh() {
    while [[ ${1:-} == -* ]]; do
        [[ $1 != -G ]] || exit 1 # Git asks whether this is OpenSSH
        shift
    done
    local pi=${1:-}
    pi=${pi#covey@} && pi=${pi%.local}
    [[ $pi == pi[12] ]] || die 2 "the demo's hosts are covey@pi1.local and covey@pi2.local"
    [[ -e /run/netns/$prefix-$pi ]] || die 4 "$pi has no power"
    cd "$dir/$pi/state" || exit
    exec env -i PATH=/usr/bin:/bin "$bin/agentctl" --socket "$dir/$pi/run/agent.sock" shell -- "${*:2}"
}

say_apps() {
    cat <<TEXT
  deploy your own app    export GIT_SSH_COMMAND='$(printf %q "$here/demo.sh") --name $name ssh'
                         in its repository: git push covey@pi1.local:shop.git main
                         $again ssh covey@pi1.local config shop set GREETING=hello
TEXT
}

say_empty() {
    cat <<TEXT

It runs, without a commit. What to try next, from another terminal:
  the first commit       $again ctl pi1 bootstrap
$(say_apps)
  status page            http://127.0.0.1:$port/

Ctrl-C ends the demo and removes everything it created.
TEXT
}
