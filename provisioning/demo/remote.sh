# shellcheck shell=bash disable=SC2154 # demo.sh sets dir and again, and demo/shell.sh GIT_HOST
# The demo's Git host, in place of GitHub: an sshd on the router, with one empty repository.

start_git_host() {
    local own=$dir/ap
    write_names "$own/etc"
    git init -q --bare -b main "$own/home/home.git"
    { grep -v '^git:' /etc/passwd && echo "git:*:0:0::$own/home:/usr/bin/git-shell"; } >"$own/etc/passwd"
    prepare_sshd ap "$GIT_HOST" git
    start_sshd ap
}

# add_deploy_key [WORD...]: finds the key in the words, or else in the standard input.
add_deploy_key() {
    local text=$* key
    [[ -n $text || -t 0 ]] || text=$(cat)
    key=$(grep -om 1 'ssh-ed25519 AAAA[A-Za-z0-9+/]\{64\}' <<<"$text") ||
        die 2 "give the whole line that \"remote connect\" has printed: $again deploy-key ssh-ed25519 AAAA..."
    mkdir -p "$dir/ap/home/.ssh"
    echo "restrict $key" >>"$dir/ap/home/.ssh/authorized_keys"
    echo "That key may now read and write git@$GIT_HOST:home.git"
}
