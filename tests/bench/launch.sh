# shellcheck shell=bash
# What every benchmark's command does: tests/bench/NAME defines usage, sources this file and calls
# launch, which installs packages, builds, and leaves the measuring to NAME.py.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$(dirname "$here")")
groups=(build bench) # of provisioning/packages.sh
needs_root=true
program=$(basename "$0")

# launch ARGUMENT...
launch() {
    local command=(/usr/bin/python3 -B "$here/$program.py" "$@")
    if [[ " $* " != *" --build "* ]]; then
        "$root/provisioning/packages.sh" "${groups[@]}"
        echo "Building in build/release"
        (cd "$root" && cmake --preset release -DBUILD_TESTING=ON >/dev/null &&
            ninja -C build/release --quiet agent/all tools/all workloads/all tests/bench/all)
        command+=(--build "$root/build/release")
    fi
    ((EUID == 0)) || ! $needs_root || command=(sudo -- "${command[@]}")
    exec "${command[@]}"
}

if [[ " $* " == *" -h "* || " $* " == *" --help "* ]]; then
    usage
    printf '\n%s\n' "With --smoke it runs its smallest form, which only shows that it works: no goal counts."
    exit 0
fi
