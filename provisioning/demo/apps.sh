# shellcheck shell=bash disable=SC2154 # demo.sh sets dir, here, prefix, again and port
# The README's path on the demo: bootstrap, a pushed app, and the way from this machine's browser to it.

app_url() {
    echo "http://$1.localhost:$((port + 1))/"
}

# forward_apps ADDRESS: http://NAME.localhost leads to https://NAME.local. Browsers resolve such a name
# by themselves, and treat it as secure. A Route without TLS fails the handshake, and is tried on port 80.
forward_apps() {
    start_forwards apps <<TEXT
listen apps
    mode http
    bind 127.0.0.1:$((port + 1))
    acl names_app req.hdr(host),field(1,:) -m end .localhost
    http-request return status 404 content-type text/plain string "Open $(app_url NAME) for the app NAME.\n" unless names_app
    http-request replace-header Host '^(.*)\.localhost(:[0-9]+)?\$' '\1.local'
    http-request replace-header Origin '^http://([^/]*)\.localhost:[0-9]+\$' 'https://\1.local'
    http-request replace-header Referer '^http://([^/]*)\.localhost:[0-9]+(.*)' 'https://\1.local\2'
    http-request set-var(txn.host) req.hdr(host)
    http-response replace-header Location '^https?://([^/]*)\.local(/.*)?\$' 'http://\1.localhost:$((port + 1))\2'
    balance first
    option redispatch 1
    option http-server-close
    server https $1:443 namespace $prefix-client ssl verify none no-ssl-reuse sni var(txn.host)
    server http $1:80 namespace $prefix-client
TEXT
}

fetch_ca() {
    at client curl -sf --noproxy '*' --max-time 5 -o "$dir/pc/ca.new" "http://$(lab_address "$1"):8800/ca.crt" &&
        mv "$dir/pc/ca.new" "$dir/pc/ca.crt"
}

# A cluster has no CA until a Route asks for it.
trust_ca() {
    until fetch_ca pi1 || fetch_ca pi2; do sleep 1; done
}

# Lets the browser and the shell reach the apps. With --empty, this waits for the reader's first commit.
connect_clients() {
    local address
    until address=$(front_address); do sleep 0.5; done
    forward_apps "$address"
    ! has_servers || start_dns "$address"
    helper trust_ca
}

# show COMMAND...: runs it on the PC, as the reader would.
show() {
    step "$*"
    (close_lock && on_pc "$@") </dev/null 2>&1 | sed -u 's/^/   /'
}

push_notes() (
    export GIT_CONFIG_GLOBAL=/dev/null
    cp -r "$here/notes" "$dir/notes" && cd "$dir/notes" &&
        (on_pc sh -c 'git init -q -b main && git add app.py && git commit -q -m "A list of notes"') &&
        show git push covey@pi1.local:notes.git main
)

deploy_notes() {
    show ssh pi1 agentctl bootstrap --yes || die 1 "the first commit has failed (see above)"
    connect_clients
    push_notes || die 1 "the push of the app has failed (see above)"
    await 60 "https://notes.local/" notes_answer || die 1 "the app does not answer: $(notes_answer 2>&1)"
    show curl -sS -d note=Hello https://notes.local/
    deploy_image
    step "ssh covey@pi1.local page"
    sign_in_link=$( (close_lock && on_pc ssh covey@pi1.local page -q) </dev/null) ||
        die 1 "the page has no link (see above)"
    clone_desired
}

notes_answer() {
    (on_pc curl -fsS --max-time 10 https://notes.local/)
}

say_notes() {
    cat <<TEXT

${bold}Two Pis run the app "notes" and the image "hello".${plain} In this machine's browser:
  the app                $(app_url notes)
  the image              $(app_url hello)
  sign in to the page    $sign_in_link
  its read-only copy     http://127.0.0.1:$port/   (of pi2: http://127.0.0.1:$((port + 2))/)

${bold}In another terminal, run $again shell${plain} and try these there:
  push your own app      git push covey@pi1.local:shop.git main
                         in its repository; then open $(app_url shop)
  run an image           ssh covey@pi1.local image add web nginx
  see what runs          ssh covey@pi1.local status
  get a new sign-in link ssh covey@pi1.local page
  give it a database     ssh covey@pi1.local add postgres --for shop
  cut the power          demo kill pi2      and back: demo start pi2

docs/tutorial.md goes through these steps, and docs/README.md has a guide for each further task.
Packages that an app needs are installed on this machine.
Ctrl-C ends the demo and removes the Pis.
TEXT
}

say_apps() {
    cat <<TEXT
  push your own app      $again shell
                         there, in its repository: git push covey@pi1.local:shop.git main
                         then open $(app_url shop)
TEXT
}

say_empty() {
    cat <<TEXT

It runs, without a commit. What to try next, from another terminal:
  the first commit       $again ctl pi1 bootstrap
$(say_apps)
  the registry           $(registry_address), for docker, podman or skopeo to push to
  status page            http://127.0.0.1:$port/

Ctrl-C ends the demo and removes the Pis.
TEXT
}
