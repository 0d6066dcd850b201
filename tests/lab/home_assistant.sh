#!/bin/bash
# Prints the folder of a Python with Home Assistant. Debian 12's Python is too old for it, so that comes from conda-forge, and
# Home Assistant from PyPI, once for each machine.
set -euo pipefail

VERSION=2025.4.4
folder=${XDG_CACHE_HOME:-$HOME/.cache}/covey/home-assistant-$VERSION

if [[ ! -e $folder/complete ]]; then
    if ! command -v micromamba >/dev/null; then
        echo "SKIP: Home Assistant's Python comes through micromamba, which is missing" >&2
        exit 77
    fi
    micromamba create --yes --quiet --prefix "$folder" --override-channels --channel conda-forge python=3.13 pip >&2
    "$folder/bin/python" -m pip install --quiet --no-compile "homeassistant==$VERSION" pyipp==0.17.0 >&2
    touch "$folder/complete"
fi
echo "$folder"
