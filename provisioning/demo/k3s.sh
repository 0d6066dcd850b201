# shellcheck shell=bash disable=SC2154,SC2034 # demo.sh sets dir, bin, prefix, root
# What demo.sh --k3s adds: Pis that can run k3s. What runs there is the stand-in of tests/k3s, a real
# Kubernetes; a k3s of this machine is none of theirs.

K3S_PIS=$root/tests/k3s

# k3s_place PI: $place is where that Pi has folders and a systemd of its own.
k3s_place() {
    place=(nsenter --net="/run/netns/$prefix-$1" --mount="/proc/$(<"$dir/$1/machine.pid")/ns/mnt" --
        env "PATH=$K3S_PIS/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
}

k3s_has_machine() {
    [[ $(<"$dir/$1/machine.log") == ready* ]]
}

# A Pi's folders, which outlive a power cut, and its systemd, which does not.
k3s_machine_up() {
    local own=$dir/$1/root
    [[ -d $own ]] || { "$K3S_PIS/images.py" "$own/var/lib/rancher/k3s/agent/images" &&
        "$K3S_PIS/release.py" "$own/var/cache/covey/k3s"; } || return
    (
        close_lock
        exec setsid nsenter --net="/run/netns/$prefix-$1" -- unshare --mount --propagation private \
            "$K3S_PIS/machine.py" "$own" "$prefix-$1"
    ) </dev/null >"$dir/$1/machine.log" 2>&1 &
    echo $! >"$dir/$1/machine.pid"
    disown $!
    await 20 "$1's systemd" k3s_has_machine "$1"
}

# A power cut ends pods too, which have networks of their own.
k3s_pods_down() {
    local group tries pids name=covey-k3s-$prefix-$1
    for group in /sys/fs/cgroup/"$name" /sys/fs/cgroup/*/"$name"; do
        for ((tries = 0; tries < 250; tries++)); do
            [[ -d $group ]] || break
            mapfile -t pids < <(find "$group" -name cgroup.procs -exec cat {} + 2>/dev/null)
            ((${#pids[@]} == 0)) || kill -KILL "${pids[@]}" 2>/dev/null
            find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.02
        done
    done
    return 0
}

# What the example has besides.
switch_on_k3s() {
    mkdir -p "$dir/desired/apps/home" "$dir/desired/apps/hello"
    cat >"$dir/desired/apps/home/k3s.yaml" <<'YAML'
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1], version: v1.34.3+k3s1}
YAML
    cat >"$dir/desired/apps/hello/hello.yaml" <<'YAML'
apiVersion: v1
kind: Namespace
metadata: {name: hello}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: hello, namespace: hello}
spec:
  replicas: 2
  selector: {matchLabels: {app: hello}}
  template:
    metadata: {labels: {app: hello}}
    spec:
      terminationGracePeriodSeconds: 0
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway,
           labelSelector: {matchLabels: {app: hello}}}
      containers:
        - name: web
          image: registry.test/busybox:1
          command: [sh, -c, 'mkdir -p /tmp/www; echo "hello from $HOSTNAME" >/tmp/www/index.html; exec httpd -f -p 8080 -h /tmp/www']
          ports: [{containerPort: 8080}]
          readinessProbe: {httpGet: {port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: hello, namespace: hello}
spec: {type: LoadBalancer, selector: {app: hello}, ports: [{port: 80, targetPort: 8080}]}
YAML
}

say_k3s() {
    local address
    address=$(ctl pi1 -o json vip | jq -r '.items[] | select(.name == "hello/hello").address')
    cat <<TEXT
  k3s                    $again kubectl get pods -A -o wide
                         as a client: curl http://$address/
TEXT
}
