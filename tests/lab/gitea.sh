#!/bin/bash
# Prints the path of Gitea. Debian lacks it, so it comes from conda-forge, once for each machine.
set -euo pipefail

VERSION=1.25.5
folder=${XDG_CACHE_HOME:-$HOME/.cache}/covey/gitea-$VERSION

if [[ ! -x $folder/bin/gitea ]]; then
    if ! command -v micromamba >/dev/null; then
        echo "SKIP: Gitea comes through micromamba, which is missing" >&2
        exit 77
    fi
    micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge \
        "gitea=$VERSION" >&2
fi
echo "$folder/bin/gitea"
