#!/bin/bash
# The first process of a machine of tests/kernel/run: takes the tests that no other machine has taken.
# usage: guest.sh BUILD RESULTS
set -u
build=$1 results=$2
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C COVEY_EMULATED=1

# try NAME LOG
try() {
    setsid ctest --test-dir "$build" --verbose --no-tests=error -R "^${1//./\\.}\$" </dev/null >"$2" 2>&1
}

ip link set lo up
hostname localhost
modprobe -a loop bridge veth tun dummy sch_netem nf_tables nft_ct nft_nat nft_chain_nat nft_limit nft_numgen
mapfile -t names <"$results/tests"
for name in "${names[@]}"; do
    mkdir "$results/$name" 2>/dev/null || continue
    if try "$name" "$results/$name/test.log"; then
        verdict=passed
    else
        verdict=FAILED
    fi
    echo "$name on $(uname -r): $verdict" | tee "$results/$name/verdict"
done
busybox poweroff -f
