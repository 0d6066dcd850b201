#!/bin/bash
# Prints the checksums of the packages in build/packages, and of the files that packages are made from.
# download.sh stores them, and a Pi installs the packages only while they still hold.
set -euo pipefail
export LC_ALL=C

cd "$(dirname "${BASH_SOURCE[0]}")/.."
find CMakeLists.txt ./*/ -type f \( -path './build/packages/*.deb' -o \
    ! -path './build/*' ! -path './tests/*' ! -path '*/__pycache__/*' \) -print0 | sort -z | xargs -0 sha256sum
