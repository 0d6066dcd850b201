#!/bin/bash
# Installs what the tests need, builds, and runs them. No test is run a second time.
set -euo pipefail
export LC_ALL=C

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
results=$root/build/results
cores=$(nproc)
# Most tests wait for real agents, so ctest's "processor" is a fifth of a core (see covey_schedule).
slots=$((cores < 8 ? 5 * cores : 40))
ONLY_WITH_ALL='^(k3s|long|bench|lint|package)$' # labels
LONG_SIMULATIONS='^sim\..*\.long$'
# shellcheck source-path=SCRIPTDIR source=../provisioning/lab.sh
. "$root/provisioning/lab.sh"

usage() {
    cat <<'TEXT'
usage: tests/run.sh                   unit, simulation, lab, shop, pipeline and browser tests
       tests/run.sh --all             also linters, sanitizers, long simulations, benchmarks' smoke
                                      tests, the Debian packages and their installation, a build
                                      for armhf, Kubernetes (needs micromamba) and VictoriaLogs
       tests/run.sh NAME...           only these tests: lab.door, 'unit.*'
       tests/run.sh -L LABEL ...      options go to ctest

It needs Debian 12 or 13, a network, and root or sudo. With CI=true a skipped test is a failure.
TEXT
}

step() {
    printf '==> %d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"
}

die() {
    echo "tests/run.sh: $*" >&2
    exit 1
}

# build PRESET [TARGET...]
build() {
    local options=(-DBUILD_TESTING=ON)
    if $all && [[ $1 == release ]]; then options+=(-DCOVEY_WERROR=ON); fi
    cmake --preset "$1" "${options[@]}" >"$results/$1.log" 2>&1 || {
        cat "$results/$1.log"
        return 1
    }
    ninja -C "build/$1" --quiet -j "$cores" "${@:2}"
}

# run_tests PRESET OPTION...: tests/summary.py reads the results.
run_tests() {
    ctest --preset "$1" --output-junit "$results/$1.xml" "${@:2}" || true
    reports+=("$results/$1.xml")
}

# when_idle FUNCTION: runs it in the background, with only the processor time that no test wants.
# The kernel shares time between sessions first, so the job needs a session with a low priority.
when_idle() {
    # shellcheck disable=SC2016 # the inner shell expands $1
    setsid chrt --idle 0 ionice -c 3 bash -c \
        '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; "$1"' bash "$1" >"$results/$1.out" 2>&1 &
    jobs_of[$1]=$!
}

# finish FUNCTION: waits for what when_idle has started, and prints its output.
finish() {
    local status=0
    { echo 0 >"/proc/${jobs_of[$1]}/autogroup"; } 2>/dev/null || true # now it is what we wait for
    wait "${jobs_of[$1]}" || status=$?
    unset "jobs_of[$1]"
    cat "$results/$1.out"
    return "$status"
}

stop_jobs() {
    local job
    for job in "${jobs_of[@]}"; do kill -- "-$job" 2>/dev/null || true; done
}

lint() {
    tests/lint.sh
}

build_asan() {
    build asan tests/unit/all tests/fuzz/all tests/sim/all agentctl agent-kube covey-schema
}

# The product as a 32-bit Pi builds it, with warnings as errors. Wrong sizes and formats are found
# without optimization too, which is much faster.
build_armhf() {
    {
        provisioning/sysroot.sh armhf &&
            cmake --preset armhf -B build/armhf-check -DCMAKE_BUILD_TYPE=None -DBUILD_TESTING=OFF
    } >"$results/armhf.log" 2>&1 || {
        cat "$results/armhf.log"
        return 1
    }
    ninja -C build/armhf-check --quiet -j "$cores"
}

long_simulations() {
    ctest --test-dir build/release/tests/sim -R "$LONG_SIMULATIONS" --parallel "$slots" \
        --output-on-failure --output-junit "$results/long.xml"
}

# Prints the package groups that the selected tests need.
package_groups() {
    echo build test release
    if $all || [[ ${selection[*]} =~ k3s|kube ]]; then echo k3s; fi
    if $all || [[ ${selection[*]} =~ recipes ]]; then echo recipes; fi
    if $all || [[ ${selection[*]} =~ lint ]]; then echo lint; fi
    if $all || [[ ${selection[*]} =~ bench ]]; then echo bench; fi
    if $all || [[ ${selection[*]} =~ package ]]; then echo containers; fi
    if $all; then echo armhf; fi
}

# A download that fails here fails again in the tests that need it, and is counted there.
fetch_programs() {
    tests/e2e/playwright.sh >/dev/null || true
    if $all; then
        tests/k3s/programs.sh >/dev/null || true
        tests/lab/victorialogs.sh >/dev/null || true
        # shellcheck source=/etc/os-release disable=SC1091
        tests/systemd/pis image "$(. /etc/os-release && echo "$VERSION_ID")" >/dev/null || true
    fi
}

all=false selection=() reports=()
declare -A jobs_of=()
case ${1:-} in
-h | --help) usage && exit 0 ;;
--all)
    (($# == 1)) || die "--all takes no other argument; tests/run.sh NAME runs any one test"
    all=true
    ;;
'') selection=() ;;
-*) selection=("$@") ;;
*) selection=(-R "^($(IFS='|' && echo "$*"))\$") ;;
esac

if ((EUID != 0)); then
    command -v sudo >/dev/null || die "the tests make network namespaces: run this as root"
    step "The tests need root: sudo may ask for your password"
    exec sudo -- env CI="${CI:-}" "$root/tests/run.sh" "$@"
fi
cd "$root"
rm -rf "$results"
mkdir -p "$results"
trap stop_jobs EXIT

if $all; then
    # Fewer at once: the Kubernetes tests and the background jobs keep the cores busy anyway.
    slots=$((slots * 3 / 5))
    step "All tests. On two cores this takes over 40 minutes the first time."
elif (($# == 0)); then
    step "On two cores this takes about 12 minutes, or 16 the first time. --all runs more tests."
fi
# shellcheck disable=SC2046 # one word each
provisioning/packages.sh $(package_groups)
lab_possible || die "the tests in network namespaces cannot run on this machine (see above)"

step "Building in build/release"
fetch_programs &
fetching=$!
build release || die "the build has failed (see above)"
wait "$fetching"

step "Testing"
if $all; then
    export results cores slots all LONG_SIMULATIONS
    export -f build build_asan build_armhf lint long_simulations
    when_idle build_asan
    when_idle build_armhf
    when_idle lint
    when_idle long_simulations
    selection=(-E "$LONG_SIMULATIONS")
elif (($# == 0)); then
    selection=(-LE "$ONLY_WITH_ALL")
fi
run_tests release --parallel "$slots" "${selection[@]}"

if $all; then
    step "Testing under AddressSanitizer and UBSan"
    if finish build_asan; then
        run_tests asan --parallel "$slots" -L '^(unit|sim|fuzz)$' -LE '^(script|long)$'
    else
        reports+=(--failed "the build with sanitizers")
    fi
    step "Long simulations"
    finish long_simulations || true
    reports+=("$results/long.xml")
    step "Building for armhf"
    if finish build_armhf; then reports+=(--passed armhf); else reports+=(--failed "the build for armhf"); fi
    step "Linters"
    if finish lint; then reports+=(--passed lint); else reports+=(--failed lint); fi
fi
step "Done"
/usr/bin/python3 -B tests/summary.py "${reports[@]}"
