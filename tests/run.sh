#!/bin/bash
# Installs what the tests need, builds, and runs them. No test is run a second time.
set -euo pipefail
export LC_ALL=C

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
results=$root/build/results
cores=$(nproc)
# Most tests wait for real agents, so ctest's "processor" is a sixth of a core (see schedule.txt).
slots=$((cores < 7 ? 6 * cores : 40))
NOT_BY_DEFAULT='^(journey|k3s|long|release|lint|package)$' # labels
# These tests have no real timer, and each keeps a core busy.
COMPUTING='^(sim|model|fuzz)[.]'
PROGRAMS=({agent,tools,workloads}/all)
# These folders have hundreds of programs, and no test of another folder runs one of them.
SELF_CONTAINED='^tests/(unit|sim|fuzz)$'
# CI starts from a new clone in another folder each time, and most files are as they were.
# ccache also hashes the locale, so it gets the same one from this script and from any shell.
CACHED_COMPILER="-DCMAKE_C_COMPILER_LAUNCHER=env;-u;LC_ALL;LANG=C.UTF-8"
CACHED_COMPILER+=";CCACHE_BASEDIR=$root;CCACHE_NOHASHDIR=1;ccache"
# shellcheck source-path=SCRIPTDIR source=stages.sh
. "$root/tests/stages.sh"
# shellcheck source-path=SCRIPTDIR source=../provisioning/lab.sh
. "$root/provisioning/lab.sh"

usage() {
    cat <<'TEXT'
usage: tests/run.sh                   unit tests, simulations and the short lab tests
       tests/run.sh --ci              also the linters, the sanitizers, some lab tests on 32
                                      bits, the builds for armhf and arm64, and one journey each for
                                      the package on Debian 13, Kubernetes (needs micromamba), the
                                      shop and the previous release
       tests/run.sh --all             every test but those of --release; all seeds are fixed
       tests/run.sh --release [MINUTES]
                                      what is left: virtual machines, the long package journeys, the
                                      long simulations, the models and each benchmark's smallest form.
                                      It goes on where it has stopped, and begins none after MINUTES
       tests/run.sh --search MINUTES  looks for new bugs with new seeds, the fuzzers and the campaign
       tests/run.sh --build [NAME...] only installs and builds, for all tests or for these
       tests/run.sh NAME...           only these tests: lab.proxy, 'unit.*'
       tests/run.sh FOLDER            the unit tests of agent/network/proxy, and all tests named after it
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

# configure PRESET
configure() {
    local options=(-DBUILD_TESTING=ON)
    if $staged; then options+=("$CACHED_COMPILER"); fi
    if $staged && [[ $1 == release ]]; then options+=(-DCOVEY_WERROR=ON); fi
    cmake --preset "$1" "${options[@]}" >"$results/$1.log" 2>&1 || {
        cat "$results/$1.log"
        return 1
    }
}

# build FOLDER [TARGET...]: in build/FOLDER.
build() {
    ninja -C "build/$1" --quiet -j "$cores" "${@:2}"
}

# name_pattern NAME...
name_pattern() {
    local IFS='|'
    echo "^($*)\$"
}

# list_tests BUILD OPTION...: prints the names of the tests in build/BUILD that ctest selects.
list_tests() {
    ctest --test-dir "build/$1" --show-only "${@:2}" | sed -n 's/^ *Test *#[0-9]*: //p'
}

# run_ctest BUILD OPTION...: tests/summary.py reads the results, and looks for skipped cases at the
# end of each test's output.
run_ctest() {
    local report=$results/$1.${#reports[@]}.xml
    ctest --test-dir "build/$1" --parallel "$slots" --output-on-failure --output-junit "$report" \
        --test-output-size-passed 65536 --test-output-truncation head "${@:2}" || true
    reports+=("$report")
}

# run_tests BUILD OPTION...: the tests that only compute run first, and never beside the others,
# whose real timers they would delay.
run_tests() {
    local name computing=() timed=()
    for name in $(list_tests "$@"); do
        if [[ $name =~ $COMPUTING ]]; then computing+=("$name"); else timed+=("$name"); fi
    done
    if ((${#computing[@]} + ${#timed[@]} == 0)); then
        reports+=(--failed "no test matches ${*:2}: ctest --test-dir build/$1 -N lists them")
    fi
    if ((${#computing[@]} > 0)); then
        slots=$cores run_ctest "$1" -R "$(name_pattern "${computing[@]}")"
    fi
    if ((${#timed[@]} > 0)); then
        run_ctest "$1" -R "$(name_pattern "${timed[@]}")"
    fi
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

# Prints the targets that the tests need: fewer if they are selected by name.
selected_targets() {
    local file folder
    if [[ " ${selection[*]} " != *" -R "* ]]; then
        echo all
        return
    fi
    echo "${PROGRAMS[@]}"
    for file in tests/*/CMakeLists.txt; do
        folder=${file%/*}
        if [[ ! $folder =~ $SELF_CONTAINED ||
            -n $(list_tests "release/$folder" "${selection[@]}" 2>/dev/null) ]]; then
            echo "$folder/all"
        fi
    done
}

# Prints the package groups that the selected tests need.
package_groups() {
    echo build test release
    case $mode in
    ci) echo k3s lint containers armhf arm64 emulator fresh ;;
    all) echo k3s lint containers armhf arm64 emulator fresh recipes ;;
    release) echo k3s containers fresh recipes bench kernel card wifi ;;
    search) echo fuzz ;;
    esac
    if [[ ${selection[*]} =~ k3s|kube ]]; then echo k3s; fi
    if [[ ${selection[*]} =~ lint ]]; then echo lint; fi
    if [[ ${selection[*]} =~ package ]]; then echo containers; fi
    if [[ ${selection[*]} =~ recipes|lab.languages ]]; then echo recipes; fi
    if [[ ${selection[*]} =~ bench ]]; then echo bench; fi
    if [[ ${selection[*]} =~ kernel ]]; then echo kernel; fi
    if [[ ${selection[*]} =~ wifi_ ]]; then echo wifi; fi
}

staged=false selection=() reports=()
case ${1:-} in
-h | --help) usage && exit 0 ;;
--ci | --all)
    (($# == 1)) || die "$1 takes no other argument; tests/run.sh NAME runs any one test"
    mode=${1#--} staged=true
    ;;
--release)
    [[ $# -le 2 && ${2:-1} =~ ^[1-9][0-9]{0,4}$ ]] || die "--release takes a number of minutes, or nothing"
    mode=release staged=true
    ;;
--search)
    [[ $# == 2 && $2 =~ ^[1-9][0-9]{0,4}$ ]] || die "--search needs a number of minutes, such as --search 60"
    mode=search minutes=$2
    ;;
'') mode=default ;;
--build)
    mode=build
    (($# == 1)) || selection=(-R "$(name_pattern "${@:2}")")
    ;;
-*) mode=options selection=("$@") ;;
*)
    mode=names selection=(-R "$(name_pattern "$@")")
    if (($# == 1)) && [[ -d $root/$1 && $1 != docs ]]; then
        selection=(-R "$(folder_tests "$1")" -LE '^(long|release)$')
    fi
    ;;
esac

if ((EUID != 0)); then
    command -v sudo >/dev/null || die "the tests make network namespaces: run this as root"
    step "The tests need root: sudo may ask for your password"
    exec sudo -- env CI="${CI:-}" "$root/tests/run.sh" "$@"
fi
# A stage that handles Ctrl-C itself would otherwise only count as failed, and the next would start.
trap 'exit 130' INT
cd "$root"
rm -rf "$results"
mkdir -p "$results"

case $mode in
default) step "On two cores this takes about 6 minutes after the build. --ci and --all run more." ;;
ci) step "The tests of CI. On two cores they take about 22 minutes, and twice that the first time." ;;
all) step "All tests. On two cores they take about two hours, and 25 minutes more the first time." ;;
release) step "The tests for a release. On two cores they take several hours." ;;
esac
# shellcheck disable=SC2046 # one word each
provisioning/packages.sh $(package_groups)
lab_possible || die "the tests in network namespaces cannot run on this machine (see above)"

step "Building in build/release"
configure release || die "CMake has failed (see above)"
# shellcheck disable=SC2046 # one word each
build release $(selected_targets) || die "the build has failed (see above)"
case $mode in
ci | all) prepare_stages ;;
build) exit 0 ;;
search)
    search "$minutes"
    exit
    ;;
esac

step "Testing"
case $mode in
default) run_tests release -LE "$NOT_BY_DEFAULT" ;;
names) run_tests release "${selection[@]}" ;;
options) run_ctest release "${selection[@]}" ;;
ci) run_ci_stages ;;
all) run_all_stages ;;
release) exec /usr/bin/python3 -B tests/release.py build/release "$(name_sources)" "${@:2}" ;;
esac
step "Done"
/usr/bin/python3 -B tests/summary.py --times "$results/times.txt" "${reports[@]}"
