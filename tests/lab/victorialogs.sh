#!/bin/bash
# Prints where VictoriaLogs is, a server of Loki's push API for tests. Debian has none: it is built from
# its own Go module once for each machine, some minutes, and kept outside of the checkout.
set -euo pipefail
export LC_ALL=C

VERSION=1.52.2
folder=${XDG_CACHE_HOME:-~/.cache}/covey/victoria-logs-$VERSION
program=$folder/victoria-logs

say() {
    echo "tests/lab/victorialogs.sh: $*" >&2
}

# shellcheck source-path=SCRIPTDIR source=find_go.sh
. "$(dirname "${BASH_SOURCE[0]}")/find_go.sh"

if [[ ! -x $program ]]; then
    mkdir -p "$folder"
    go=$(find_go "$folder")
    say "building VictoriaLogs $VERSION (some minutes, once)"
    GOBIN=$folder/new GOFLAGS=-mod=mod "$go" install \
        "github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@v$VERSION" >&2 || {
        say "it could not be built (see above): is there a network?"
        exit 1
    }
    mv "$folder/new/victoria-logs" "$program"
    rm -rf "$folder/new" "$folder/venv"
fi
echo "$program"
