# shellcheck shell=bash disable=SC2154 # demo.sh sets dir, bin, here, again, port and the options
# The demo's working copy of the cluster's repository, and the example as its first commit.

# The example has two entries of the catalogue, as an owner would keep them who edits manifests by hand.
write_example() {
    mkdir -p "$dir/desired/apps"
    cp -r "$here"/catalog/{web,batch} "$dir/desired/apps/"
    rm "$dir"/desired/apps/*/entry.yaml
    cp "$here/first-commit/cluster.yaml" "$dir/desired/"
    cp "$here/first-commit/front.yaml" "$dir/desired/apps/web/vip.yaml"
}

push_example() {
    local began limit=45
    step "git push of the example to pi1"
    write_example
    ! $monitoring && ! $k3s || limit=240
    ! $k3s || switch_on_k3s
    git_here init -q -b main
    git_here add -A
    git_here commit -q -m "the first state of the cluster"
    ! $monitoring || add_monitoring || die 1 "monitoring cannot be added: $(<"$dir/logins")"
    git_here remote add pi1 "$dir/pi1/state/flock.git"
    git_push || die 1 "the push was refused (see above)"
    began=$(now_ms)
    commit=$(git_here rev-parse HEAD)
    await "$limit" "both Pis to run it" all_pis ctl_quiet healthy "commit=$commit" || {
        ctl pi1 status || true
        die 1 "the cluster does not become healthy; see above and $dir/pi*/agentd.log"
    }
    echo "   both Pis run it, all is healthy, $(($(now_ms) - began)) ms after the push"
}

clone_desired() {
    git clone -q --origin pi1 --branch main "$dir/pi1/state/flock.git" "$dir/desired"
}

push_again() {
    [[ -d $dir/desired ]] || die 2 "a demo with --empty has no working copy: clone covey@pi1.local:flock.git"
    if (($# > 0)); then
        [[ -d $1 ]] || die 2 "there is no folder $1"
        [[ ! -e $1/.git ]] || die 2 "$1 is a repository: push it yourself, to $dir/pi1/state/flock.git"
        find "$dir/desired" -mindepth 1 -maxdepth 1 ! -name .git -exec rm -rf {} +
        cp -r "$1/." "$dir/desired/"
    fi
    git_here add -A
    git_here diff --cached --quiet || git_here commit -q -m "changed at $(date +%T)"
    # The pushes of apps make commits too. A new card has none yet.
    [[ -z $(git_here ls-remote pi1 main) ]] || git_here pull -q --no-rebase --no-edit pi1 main
    git_here push -q pi1 HEAD:main
}

say_example() {
    local sudo='' more='' vip
    [[ -n ${SUDO_USER:-} ]] && sudo="sudo "
    ! $monitoring || more=$(say_monitoring)$'\n'
    ! $k3s || more+=$(say_k3s)$'\n'
    vip=$(front_address || echo 10.77.0.210)
    ctl pi1 status || true
    cat <<TEXT

${bold}It runs. What to try next:${plain}
  status page            http://127.0.0.1:$port/   (of pi1; of pi2: http://127.0.0.1:$((port + 2))/)
  from another terminal  $sudo$bin/agentctl --socket $dir/pi1/run/agent.sock status
                         $again ctl pi2 events -f
                         $again ctl pi1 logs rest-api
  as a client            $again shell client      then: curl http://$vip:5000/ready; ping $vip
                         curl --resolve api.local:80:$vip http://api.local/ready
$(say_apps)
$more  change the state       edit $dir/desired/apps/web/rest-api.yaml, then: $again push
  change a program       as docs/reference/building.md shows, with the source in $(demo_sources)
  add a server           $again ssh covey@pi1.local add mqtt
                         it installs packages on this machine; pi1's /media/usb is $dir/pi1/usb
  a power cut            $again kill pi2          and back: $again start pi2
  the agent alone        $again kill-agent pi1    and back: $again start-agent pi1
  all of these           $again --help

Ctrl-C ends the demo and removes the Pis.
TEXT
}
