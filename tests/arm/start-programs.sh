# shellcheck shell=bash
# Run by tests/arm/install in the emulated system, with a network of its own.
set -euo pipefail

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# eventually COMMAND...
eventually() {
    local end=$((SECONDS + 120))
    until "$@" &>/dev/null; do
        ((SECONDS < end)) || fail "after 120 s: $*"
        sleep 0.5
    done
}

for program in $(dpkg -L covey covey-workloads); do
    [[ -f $program && -x $program && $program != *.so && $(head -c 4 "$program") == $'\x7fELF' ]] || continue
    status=0
    timeout 5 "$program" --help </dev/null &>/dev/null || status=$?
    # 124: it runs on. Above that, it has not been loaded, or a signal has ended it.
    ((status <= 124)) || fail "$program ends with status $status"
    echo "$program starts"
done
sed -i 's/^interface: .*/interface: wlan0/' /etc/covey/agent.yaml
/usr/libexec/covey/agentd --config /etc/covey/agent.yaml &
# qemu has no netlink for nftables, so this agent cannot create a cluster.
eventually sh -c 'agentctl status | grep "not in a cluster yet"'
eventually curl -fsS http://127.0.0.1:8800/
PORT=5000 /usr/lib/covey/workloads/rest-api >/dev/null &
eventually curl -fsS http://127.0.0.1:5000/ready
echo "agentd answers agentctl and serves its page, and rest-api is ready"
