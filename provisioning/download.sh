#!/bin/bash
# Makes a release's download: a ZIP file of the last commit, with the packages for the Pis.
set -euo pipefail
export LC_ALL=C TZ=UTC GIT_CONFIG_GLOBAL=/dev/null

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=$(dirname "$here")
work=$root/build/download

usage() {
    cat <<'TEXT'
usage: provisioning/download.sh [--packages FOLDER]

Makes build/covey-VERSION.zip: Covey's source, with its packages for arm64 and armhf on Debian 12 and
13. The unpacked folder is used like a clone, and its Pis compile nothing. The four builds need Debian 12
or 13, a network, root or sudo, and 6 GB of disk.

  --packages FOLDER  builds nothing, and takes the packages that package.sh has made of this commit
TEXT
}

die() {
    echo "download.sh: $*" >&2
    exit 1
}

in_source() {
    git -C "$root" -c safe.directory='*' "$@"
}

# clone FOLDER: of the last commit alone, and without a trace of this machine.
clone() {
    git -c core.logAllRefUpdates=false init --quiet --template= --initial-branch=main "$1"
    git -C "$1" config core.logAllRefUpdates false
    git -C "$1" config core.fileMode false # Windows unpacks no executable bits
    git -C "$1" -c safe.directory='*' fetch --quiet --depth 1 --no-tags --no-write-fetch-head \
        --upload-pack="git -c safe.directory='*' upload-pack" "$root" "$commit"
    git -C "$1" reset --quiet --hard "$commit"
}

# add_packages FOLDER: as a commit, so that the manual's "git archive" takes them along to the Pis.
add_packages() {
    mkdir -p "$1/build/packages"
    cp "$packages"/covey*.deb "$1/build/packages"
    bash "$1/provisioning/checksums.sh" >"$1/build/packages/SHA256SUMS"
    git -C "$1" add --force build/packages
    GIT_AUTHOR_DATE="@$committed_at +0000" GIT_COMMITTER_DATE="@$committed_at +0000" git -C "$1" \
        -c user.name='The Covey authors' -c user.email=covey@covey.invalid \
        commit --quiet --message="Add the packages of $commit"
    git -C "$1" repack --quiet -a -d
}

packages=''
case $#:${1:-} in
0:) ;;
1:-h | 1:--help) usage && exit 0 ;;
2:--packages) packages=$(realpath -m -- "$2") ;;
*) usage >&2 && exit 2 ;;
esac
bash "$here/packages.sh" download
[[ -e $root/.git ]] || die "$root is not a clone: the download is made from a commit"
[[ -z $(in_source status --porcelain) ]] ||
    die "some changes are not committed (git status), so the packages would differ from the source"
commit=$(in_source rev-parse HEAD)
committed_at=$(in_source log -1 --format=%ct)
name=covey-$(sed -nE 's/^project\(covey VERSION ([0-9.]+).*/\1/p' "$root/CMakeLists.txt")

[[ $packages != "$work"* ]] || die "$work is deleted at each run: move the packages to another folder"
rm -rf "$work"
mkdir -p "$work"
if [[ -z $packages ]]; then
    packages=$work/packages
    bash "$here/package.sh" --release 12 --release 13 --arch arm64 --arch armhf --output "$packages"
fi
[[ -n $(find "$packages" -maxdepth 1 -name 'covey_*.deb' 2>/dev/null) ]] ||
    die "$packages has no package covey_….deb: provisioning/package.sh makes them"
clone "$work/$name"
add_packages "$work/$name"
# A Pi that compiles a card's source takes the version from the files' time.
find "$work/$name" -exec touch -d "@$committed_at" {} +
env --chdir="$work" zip --quiet --recurse-paths -X "$name.zip" "$name"
mv "$work/$name.zip" "$root/build"
echo "$root/build/$name.zip"
