# shellcheck shell=bash disable=SC2154 # demo.sh sets dir and port
# The demo's registry, and the image that it makes and runs. Pulls use this machine's network, so
# the registry is on its loopback, where docker and podman can push to it too.

registry_address() {
    echo "localhost:$((port + 3))"
}

start_registry() {
    cat >"$dir/registry.yaml" <<YAML
version: 0.1
storage: {filesystem: {rootdirectory: $dir/registry}}
http: {addr: "127.0.0.1:$((port + 3))"}
YAML
    helper exec docker-registry serve "$dir/registry.yaml" >"$dir/registry.log" 2>&1
    await 15 "the registry" port_taken $((port + 3))
}

# make_image TAG: BusyBox's web server on port 80, with one page. As process 1 it ignores SIGTERM.
make_image() {
    local files=$dir/image/$1 layout=$dir/image/$1.oci library
    install -D "$(command -v busybox)" "$files/bin/busybox" || return
    for library in $(ldd "$files/bin/busybox" 2>/dev/null | grep -o '/[^ ]*'); do
        install -D "$library" "$files$library" || return
    done
    busybox --list | grep -vx busybox | xargs -I NAME ln -s busybox "$files/bin/NAME"
    mkdir "$files/www" && echo "Hello from image $1" >"$files/www/index.html" &&
        umoci init --layout "$layout" && umoci new --image "$layout:image" &&
        umoci insert --image "$layout:image" "$files" / &&
        umoci config --image "$layout:image" --config.exposedports 80/tcp \
            --config.cmd={httpd,-f,-v,-h,/www} --config.stopsignal SIGKILL &&
        skopeo copy --quiet --dest-tls-verify=false "oci:$layout:image" \
            "docker://$(registry_address)/hello:$1"
}

# An older kernel runs the rest of the demo all the same.
deploy_image() {
    if quietly make_image 1 && quietly make_image 2 &&
        show ssh covey@pi1.local image add hello "http://$(registry_address)/hello:1"; then
        show curl -sS https://hello.local/
        return
    fi
    echo "The image does not run on this machine (see above), so the demo goes on without it."
    (close_lock && on_pc ssh covey@pi1.local destroy hello --yes) </dev/null >/dev/null 2>&1 || :
}
