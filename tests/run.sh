#!/bin/bash
# Installs what the tests need, builds, and runs them. No test is run a second time.
set -euo pipefail
export LC_ALL=C

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
results=$root/build/results
cores=$(nproc)
# Most tests wait for real agents, so ctest's "processor" is a fifth of a core (see covey_schedule).
slots=$((cores < 8 ? 5 * cores : 40))
# --all has builds and simulations for the time that tests leave, so it need not overload the cores.
fewer_slots=$((slots * 3 / 5))
ONLY_WITH_ALL='^(journey|k3s|long|bench|lint|package)$' # labels
LONG_SIMULATIONS='^sim\..*\.long$'
# CI starts from a new clone in another folder each time, and most files are as they were.
CACHED_COMPILER="-DCMAKE_C_COMPILER_LAUNCHER=env;CCACHE_BASEDIR=$root;CCACHE_NOHASHDIR=1;ccache"
# --all runs the tests with these labels on a 32-bit Debian 12 instead of this system.
ON_32_BITS='^(lab|shim|smartbiz|workloads|pipeline)$' NOT_ON_32_BITS='^(long|browser)$'
# qemu cannot start the programs that two of these start, and is too slow for unit.cron. The 32-bit
# Debian 12 runs them too.
NOT_UNDER_QEMU=(unit.git unit.trial unit.cron)
# These depend on Debian's HAProxy, PostgreSQL, restic, lego, Git or pip. --all also runs them on
# Debian 13.
ON_DEBIAN_13=(lab.{main_job,door,routes,access,lock,good_push,https,scheme,forward_auth,acme}
    lab.{passwords,stateful,offsite,offsite_fire,push,remote,agent_build}
    postgres.{hooks,switch_on,dumps} smartbiz.api unit.git)
# shellcheck source-path=SCRIPTDIR source=../provisioning/lab.sh
. "$root/provisioning/lab.sh"

usage() {
    cat <<'TEXT'
usage: tests/run.sh                   unit tests, simulations and the short lab tests
       tests/run.sh --all             also the long lab, shop and browser tests, linters,
                                      sanitizers, long simulations, benchmarks' smoke tests, the
                                      Debian packages and their installation, armhf under qemu,
                                      Kubernetes (needs micromamba) and VictoriaLogs.
                                      The lab tests run on a 32-bit Debian 12, some on Debian 13.
       tests/run.sh --build           only installs and builds
       tests/run.sh NAME...           only these tests: lab.door, 'unit.*'
       tests/run.sh FOLDER            the unit tests of agent/door, and all tests named after it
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
    if $all; then options+=("$CACHED_COMPILER"); fi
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

# Covey as a 32-bit Pi builds it, with warnings as errors. Wrong sizes and formats are found without
# optimization too, which is much faster.
build_armhf() {
    {
        provisioning/sysroot.sh armhf &&
            cmake --preset armhf -B build/armhf-check -DCMAKE_BUILD_TYPE=None -DBUILD_TESTING=ON \
                "$CACHED_COMPILER"
    } >"$results/armhf.log" 2>&1 || {
        cat "$results/armhf.log"
        return 1
    }
    ninja -C build/armhf-check --quiet -j "$cores" {agent,tools,workloads}/all \
        tests/{unit,portable}/all
}

test_armhf() {
    local folder
    for folder in unit portable; do
        ctest --test-dir "build/armhf-check/tests/$folder" -E "$(name_pattern "${NOT_UNDER_QEMU[@]}")" \
            -j "$cores" --output-on-failure --output-junit "$results/armhf-$folder.xml" || true
        reports+=("$results/armhf-$folder.xml")
    done
}

# The other systems start bare and get only what this script installs there.
build_systems() {
    # shellcheck disable=SC2086 # one word each
    tests/fresh.sh $systems -- tests/run.sh --build >"$results/systems.log" 2>&1 || {
        tail -n 50 "$results/systems.log"
        return 1
    }
}

# name_pattern NAME...
name_pattern() {
    local IFS='|'
    echo "^($*)\$"
}

# test_system SYSTEM NAME...
test_system() {
    step "Testing on Debian $1"
    tests/fresh.sh "$1" -- tests/run.sh --parallel "$fewer_slots" -R "'$(name_pattern "${@:2}")'" || true
    cp "build/fresh/$1/release.xml" "$results/debian-$1.xml" || true
    reports+=("$results/debian-$1.xml")
}

# list_tests OPTION...: prints the names of the tests that these options of ctest select.
list_tests() {
    ctest --preset release --show-only "$@" | sed -n 's/^ *Test *#[0-9]*: //p'
}

long_simulations() {
    ctest --test-dir build/release/tests/sim -R "$LONG_SIMULATIONS" --parallel "$slots" \
        --output-on-failure --output-junit "$results/long.xml"
}

# folder_tests FOLDER: prints a pattern for its tests. A folder without unit tests of its own has
# those of the folder above.
folder_tests() {
    local folder=${1%/} units
    local pattern="(^|[.])${folder##*/}([._-]|\$)"
    while [[ $folder == */* && ! -d $root/tests/unit/${folder##*/} ]]; do folder=${folder%/*}; done
    units=$(compgen -G "$root/tests/unit/${folder##*/}/test_*.c" |
        sed 's,.*/test_\(.*\)\.c,|^unit[.]\1$,' | tr -d '\n') || true
    echo "$pattern$units"
}

# Prints the package groups that the selected tests need.
package_groups() {
    echo build test release
    if $all || [[ ${selection[*]} =~ k3s|kube ]]; then echo k3s; fi
    if $all || [[ ${selection[*]} =~ recipes ]]; then echo recipes; fi
    if $all || [[ ${selection[*]} =~ lint ]]; then echo lint; fi
    if $all || [[ ${selection[*]} =~ bench ]]; then echo bench; fi
    if $all || [[ ${selection[*]} =~ package ]]; then echo containers; fi
    if $all; then echo armhf emulator fresh; fi
}

# A download that fails here fails again in the tests that need it, and is counted there.
fetch_programs() {
    if $all; then
        (($(getconf LONG_BIT) == 32)) || tests/e2e/playwright.sh >/dev/null || true
        tests/k3s/programs.sh >/dev/null || true
        tests/lab/victorialogs.sh >/dev/null || true
        # shellcheck source=/etc/os-release disable=SC1091
        tests/systemd/pis image "$(. /etc/os-release && echo "$VERSION_ID")" >/dev/null || true
    fi
}

all=false selection=() reports=() systems=13 on_32_bits=()
declare -A jobs_of=()
case ${1:-} in
-h | --help) usage && exit 0 ;;
--all)
    (($# == 1)) || die "--all takes no other argument; tests/run.sh NAME runs any one test"
    all=true
    ;;
'' | --build) selection=() ;;
-*) selection=("$@") ;;
*)
    selection=(-R "$(name_pattern "$@")")
    if (($# == 1)) && [[ -d $root/$1 && $1 != docs ]]; then
        selection=(-R "$(folder_tests "$1")" -LE '^(long|bench)$')
    fi
    ;;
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
    step "All tests. On two cores this takes over an hour the first time."
elif (($# == 0)); then
    step "On two cores this takes 5 to 6 minutes after the build. --all runs more tests."
fi
# shellcheck disable=SC2046 # one word each
provisioning/packages.sh $(package_groups)
lab_possible || die "the tests in network namespaces cannot run on this machine (see above)"

step "Building in build/release"
fetch_programs &
fetching=$!
build release || die "the build has failed (see above)"
wait "$fetching"
[[ ${1:-} != --build ]] || exit 0

step "Testing"
if $all; then
    if arch-test i386 >/dev/null; then
        systems+=" 12-i386"
        mapfile -t on_32_bits < <(list_tests -L "$ON_32_BITS" -LE "$NOT_ON_32_BITS")
    else
        step "This kernel runs no i386 programs, so the lab tests run on this system, with 64 bits"
    fi
    export results cores slots all systems LONG_SIMULATIONS CACHED_COMPILER
    export -f build build_asan build_armhf build_systems lint long_simulations
    when_idle build_systems
    when_idle build_asan
    when_idle build_armhf
    when_idle lint
    when_idle long_simulations
    selection=(--parallel "$fewer_slots" -E "$LONG_SIMULATIONS|$(name_pattern "${on_32_bits[@]}")")
elif (($# == 0)); then
    selection=(-LE "$ONLY_WITH_ALL")
fi
run_tests release --parallel "$slots" "${selection[@]}"

if $all; then
    if finish build_systems; then
        ((${#on_32_bits[@]} == 0)) || test_system 12-i386 "${on_32_bits[@]}" "${NOT_UNDER_QEMU[@]}"
        test_system 13 "${ON_DEBIAN_13[@]}"
    else
        reports+=(--failed "the builds on Debian $systems")
    fi
    step "Testing under AddressSanitizer and UBSan"
    if finish build_asan; then
        run_tests asan --parallel "$slots" -L '^(unit|sim|fuzz)$' -LE '^(script|long)$'
    else
        reports+=(--failed "the build with sanitizers")
    fi
    step "Long simulations"
    finish long_simulations || true
    reports+=("$results/long.xml")
    step "Testing for armhf, under qemu"
    if finish build_armhf; then test_armhf; else reports+=(--failed "the build for armhf"); fi
    step "Linters"
    if finish lint; then reports+=(--passed lint); else reports+=(--failed lint); fi
fi
step "Done"
/usr/bin/python3 -B tests/summary.py "${reports[@]}"
