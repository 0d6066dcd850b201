# shellcheck shell=bash
# Run by tests/arm/run: vendors' installers fetch 64-bit programs, and the filter of a 32-bit agent lets them run.
# An image that exists only for 64 bits runs too.
set -euo pipefail
card=$(mktemp) # an image needs ext4
mkfs.ext4 -q "$card" 400M >/dev/null
mkdir -p /srv
mount -o loop "$card" /srv
cd /srv
export PATH=$BUILD/bin:$PATH COVEY_SOCKET=/run/widths/agent.sock
ip link add wlan0 type dummy
ip address add 10.77.0.11/24 dev wlan0
ip link set wlan0 up
printf 'interface: wlan0\nstate_dir: %s/state\nrun_dir: /run/widths\n' "$PWD" >agent.yaml
agentd --config agent.yaml 2>log &
trap 'kill $(jobs -p)' EXIT
until agentctl -q status 2>/dev/null || (($? == 3)); do kill -0 $! && sleep 0.1; done
agentctl -q init >/dev/null
git init -q -b main desired
mkdir -p desired/apps/x
cat >desired/cluster.yaml <<'YAML'
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: home}
YAML
cat >desired/apps/x/wide.yaml <<'YAML'
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: wide}
spec:
  command:
    - /bin/sh
    - -c
    - grep Seccomp /proc/self/status; /lib/ld-linux-aarch64.so.1 --version; echo "ended with $?"; sleep 1d
YAML
git -C desired add .
git -C desired -c user.name=c -c user.email=c@c.invalid commit -qm wide
git -C desired push -q -o no-wait "$PWD/state/flock.git" main 2>/dev/null
until said=$(agentctl logs wide --raw 2>&1) && [[ $said == *"ended with"* ]] || ((SECONDS > 60)); do sleep 0.2; done
if [[ $said != *$'Seccomp:\t2'*"ended with 0" ]]; then
    echo "FAILED  a 64-bit program runs under the filter: $said"
    exit 1
fi
echo "ok      a 64-bit program runs under the filter"

cat >registry.yaml <<YAML
version: 0.1
storage: {filesystem: {rootdirectory: $PWD/registry}}
http: {addr: "127.0.0.1:5000"}
YAML
docker-registry serve registry.yaml >registry.log 2>&1 &
umoci init --layout layout
umoci new --image layout:image
umoci insert --image layout:image /opt/arm64/bin /bin
umoci config --image layout:image --architecture arm64 --config.exposedports 80/tcp --config.stopsignal SIGKILL \
    --config.cmd={/bin/busybox,sh,-c,'/bin/busybox uname -m >/index.html; exec /bin/busybox httpd -f -h /'}
until curl -fso /dev/null http://127.0.0.1:5000/v2/; do kill -0 $! && sleep 0.1; done
skopeo --insecure-policy copy --quiet --dest-tls-verify=false oci:layout:image docker://127.0.0.1:5000/site:1
if ! said=$(agentctl image add site http://127.0.0.1:5000/site:1 2>&1 </dev/null &&
    agentctl exec site -- /bin/busybox wget -qO- http://localhost/ 2>&1 </dev/null) || [[ $said != *aarch64 ]]; then
    echo "FAILED  a 64-bit image runs on $(dpkg --print-architecture): $said"
    tail -n 20 log
    exit 1
fi
echo "ok      a 64-bit image runs on $(dpkg --print-architecture)"
