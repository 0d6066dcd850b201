# shellcheck shell=bash disable=SC2154 # tests/run.sh sets the variables
# The stages of tests/run.sh --ci, --all, --release and --search. They run one after the other,
# because a compiler beside a lab test delays its real timers. Only the linters run beside the builds.

# What --ci adds to the default run. The list does not depend on what has changed.
CI_JOURNEYS=(k3s.objects lab.smartbiz package.{build.13,lintian.13,links} lab.previous_release lab.apps
    unit.agentctl_compose_random)
# The short lab tests that meet the kernel's interfaces, times and files' sizes. --all has the others.
CI_ON_32_BITS=(lab.{safe_app,once,vip,privileges,logs,store,released,data_transfer,current_transfer}
    lab.images_word_size shim.{life,kill,log,sandbox,hook,overlay})
CI_ON_DEBIAN_13=(lab.safe_app lab.once lab.compose.short)
# Both --ci and --all run these with agentd and agentctl under the sanitizers.
SANITIZED_JOURNEYS=(lab.safe_app)

# The labels that --all leaves out. A short form has only cases of a journey that --all runs whole.
NOT_IN_ALL='^(release|short)$'
# --all runs the tests with these labels on a 32-bit Debian 12 instead of this system.
ON_32_BITS='^(lab|shim|smartbiz|workloads|pipeline)$' NOT_ON_32_BITS='^(long|browser|release|short)$'
# qemu cannot start the programs that two of these start, and is too slow for unit.cron.
# The 32-bit Debian 12 runs them instead.
NOT_UNDER_QEMU=(unit.git unit.trial unit.cron)
# --all repeats these on Debian 13, because each meets another version of a foreign program there.
ON_DEBIAN_13=(
    lab.{proxy,https,forward_auth}                          # HAProxy
    postgres.{archive_pair,rewind,dumps,query_limits,links} # PostgreSQL and its tools
    lab.postgres_instants                                   # its pg_control
    smartbiz.api                                           # libpq and libmicrohttpd
    lab.links_queues                                       # Redis and RabbitMQ
    lab.offsite_fire                                       # restic
    lab.acme                                               # lego
    lab.{push,remote} unit.git                             # Git
    lab.safe_app                                           # Python, pip and rsync
    lab.once                                               # nftables
    lab.{images,compose,dockerfile}                        # buildah and crun
)

# ---- downloads and builds ----

# quietly NAME COMMAND...: shows the end of its output only if it fails.
quietly() {
    "${@:2}" >"$results/$1.log" 2>&1 || {
        tail -n 50 "$results/$1.log"
        return 1
    }
}

# What fails here fails again in the tests that need it, and is counted there.
fetch_programs() {
    tests/k3s/programs.sh || true
    tests/released/build.sh || true
    tests/systemd/pis image 13 || true
    if [[ $mode == all ]]; then
        tests/systemd/pis image 12 || true
        (($(getconf LONG_BIT) == 32)) || tests/e2e/playwright.sh || true
        tests/lab/victorialogs.sh || true
        tests/lab/lego5.sh || true
        tests/lab/gitea.sh || true
    fi
}

# cross_build ARCHITECTURE [TARGET...]: the programs as a Pi builds them, with warnings as errors. Wrong
# sizes, formats and system calls are found without optimization too, which is much faster.
cross_build() {
    step "Building for $1"
    quietly "sysroot-$1" provisioning/sysroot.sh "$1" &&
        quietly "$1" cmake --preset "$1" -B "build/$1-check" -DCMAKE_BUILD_TYPE=None \
            -DBUILD_TESTING=ON "$CACHED_COMPILER" &&
        build "$1-check" "${PROGRAMS[@]}" "${@:2}"
}

build_sanitized() {
    step "Building with AddressSanitizer and UBSan"
    configure asan && build asan {agent,tools}/all tests/{unit,agentctl,fuzz,sim}/all
}

has_i386() {
    arch-test i386 >/dev/null
}

# The other systems start bare and get only what tests/run.sh installs there. A lab test needs the
# programs; test_system builds whatever else its tests need.
build_system() {
    step "Building on Debian $1"
    quietly "debian-$1" tests/fresh.sh "$1" -- tests/run.sh --build lab.safe_app ||
        die "the build on Debian $1 has failed (see above)"
}

prepare_stages() {
    local name known armhf_tests=(tests/portable/all)
    known=$(list_tests release)
    # shellcheck disable=SC2013 # one word each
    for name in $(grep -o '^[a-z][^ ]*' tests/schedule.txt) \
        "${CI_JOURNEYS[@]}" "${CI_ON_32_BITS[@]}" "${CI_ON_DEBIAN_13[@]}" \
        "${SANITIZED_JOURNEYS[@]}" "${ON_DEBIAN_13[@]}" "${NOT_UNDER_QEMU[@]}"; do
        grep -qxF "$name" <<<"$known" || die "tests/stages.sh or schedule.txt lists $name, but there is no such test"
    done
    tests/lint.sh >"$results/lint.log" 2>&1 &
    linters=$!
    step "Fetching the programs that the journeys need"
    fetch_programs >/dev/null
    if [[ $mode == all ]]; then armhf_tests+=(tests/unit/all); fi
    cross_build armhf "${armhf_tests[@]}" || die "the build for armhf has failed (see above)"
    cross_build arm64 || die "the build for arm64 has failed (see above)"
    build_sanitized || die "the build with sanitizers has failed (see above)"
    if has_i386; then build_system 12-i386; fi
    build_system 13
}

# ---- tests ----

await_linters() {
    step "Linters"
    if wait "$linters"; then reports+=(--passed lint); else reports+=(--failed lint); fi
    cat "$results/lint.log"
}

# test_system SYSTEM NAME...
test_system() {
    local report=$results/debian-$1.0.xml
    step "Testing on Debian $1"
    tests/fresh.sh "$1" -- tests/run.sh --parallel "$slots" -R "'$(name_pattern "${@:2}")'" || true
    cp "build/fresh/$1/release.0.xml" "$report" || true
    reports+=("$report")
}

# A test may expect a command to fail, or never look at a process again. So the sanitizers write to
# files, and any file is a failure. gcc's UBSan writes none, but ASan reports its abort.
test_sanitized_journeys() {
    local folder
    folder=$(mktemp -d)
    chmod 1777 "$folder"
    ASAN_OPTIONS=log_path=$folder/report:handle_abort=1 \
        UBSAN_OPTIONS=log_path=$folder/report:abort_on_error=1 \
        run_tests asan -R "$(name_pattern "${SANITIZED_JOURNEYS[@]}")"
    if compgen -G "$folder/report.*" >/dev/null; then
        cat "$folder"/report.*
        reports+=(--failed "a sanitizer has reported an error during ${SANITIZED_JOURNEYS[*]}")
    fi
    rm -r "$folder"
}

test_sanitizers() {
    step "Testing under AddressSanitizer and UBSan"
    run_tests asan -L '^(unit|sim|fuzz)$' -LE '^(script|release)$'
    test_sanitized_journeys
}

# test_armhf FOLDER...: the tests in these folders of tests/.
test_armhf() {
    local folder names
    step "Testing for armhf, under qemu"
    mapfile -t names < <(for folder in "$@"; do list_tests "armhf-check/tests/$folder"; done)
    slots=$cores run_tests armhf-check -R "$(name_pattern "${names[@]}")" \
        -E "$(name_pattern "${NOT_UNDER_QEMU[@]}")"
}

run_ci_stages() {
    local by_default
    await_linters
    step "The default tests and the journeys"
    mapfile -t by_default < <(list_tests release -LE "$NOT_BY_DEFAULT")
    run_tests release -R "$(name_pattern "${by_default[@]}" "${CI_JOURNEYS[@]}")"
    test_sanitizers
    if has_i386; then
        test_system 12-i386 "${CI_ON_32_BITS[@]}"
    else
        reports+=(--skipped "the lab tests on 32 bits: this kernel runs no i386 programs")
    fi
    test_system 13 "${CI_ON_DEBIAN_13[@]}"
    test_armhf portable
}

# The journeys come first, because no other run has them and a failure there takes longest to fix.
run_all_stages() {
    local on_32_bits=()
    await_linters
    if has_i386; then
        mapfile -t on_32_bits < <(list_tests release -L "$ON_32_BITS" -LE "$NOT_ON_32_BITS")
        test_system 12-i386 "${on_32_bits[@]}" "${NOT_UNDER_QEMU[@]}"
    else
        reports+=(--skipped "the lab tests on 32 bits: this kernel runs no i386 programs")
    fi
    step "Testing on this system"
    run_tests release -LE "$NOT_IN_ALL" -E "$(name_pattern "${on_32_bits[@]}")"
    test_system 13 "${ON_DEBIAN_13[@]}"
    test_sanitizers
    test_armhf unit portable
}

# Prints the commit, followed by a hash of the changes since then if there are any.
name_sources() {
    git rev-parse --short HEAD | tr -d '\n'
    git diff --quiet HEAD || git diff HEAD | sha256sum | sed -E 's/(.{6}).*/+\1/'
}

# search MINUTES
search() {
    step "Building the fuzzers"
    if ! configure fuzz || ! build fuzz tests/fuzz/all; then
        die "the build of the fuzzers has failed (see above)"
    fi
    step "Searching for $1 minutes"
    /usr/bin/python3 -B tests/search.py "$1" build/release build/fuzz
}
