#!/bin/bash
# Prints a folder with the programs (bin/) and the example (example/) of an earlier commit. They are
# built from this repository's history, once for each system, and kept outside of the checkout.
#
#   tests/released/build.sh [COMMIT]
#
# The default is the previous release. The exit status is 77 (skipped) if the clone lacks the commit.
set -euo pipefail
export LC_ALL=C

commit=${1:-36ec00ab}
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")
# shellcheck source=/dev/null
system=$(. /etc/os-release && echo "$ID${VERSION_ID:-}-$(cc -dumpmachine)")
folder=${XDG_CACHE_HOME:-~/.cache}/covey/release-$commit-$system

history() {
    git -C "$root" -c safe.directory='*' "$@"
}

if ! history cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "SKIP: this clone lacks commit $commit of the previous release: run git fetch --unshallow" >&2
    exit 77
fi
mkdir -p "$folder"
exec 9>"$folder.lock"
flock 9 # tests that begin together
if [[ ! -e $folder/complete ]]; then
    echo "tests/released/build.sh: building $commit (a few minutes, once)" >&2
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    history archive "$commit" | tar -x -C "$work"
    cmake -S "$work" -B "$work/build" -G Ninja -DBUILD_TESTING=OFF -DCMAKE_BUILD_TYPE=Debug \
        -DCMAKE_C_FLAGS_DEBUG=-O0 >/dev/null
    nice ninja -C "$work/build" --quiet -j "$(nproc)" >&2
    cp -RLT "$work/build/bin" "$folder/bin"
    cp -RT "$work/provisioning/example" "$folder/example"
    touch "$folder/complete"
fi
echo "$folder"
