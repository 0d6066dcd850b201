#!/bin/bash
# Builds lego 5 from its Go module, once per machine, and prints its folder. It gets only the DNS
# provider "exec", which the tests use, and no S3: the others would take a quarter of an hour.
set -euo pipefail

VERSION=v5.4.1
folder=${XDG_CACHE_HOME:-$HOME/.cache}/covey/lego-$VERSION

# shellcheck source-path=SCRIPTDIR source=find_go.sh
. "$(dirname "${BASH_SOURCE[0]}")/find_go.sh"

if [[ ! -x $folder/lego ]]; then
    scratch=$(mktemp -d)
    trap 'rm -rf "$scratch"' EXIT
    go=$(find_go "$scratch")
    mkdir "$scratch/lego"
    cd "$scratch/lego"
    "$go" mod download "github.com/go-acme/lego/v5@$VERSION"
    cp -r --no-preserve=mode "$("$go" env GOMODCACHE)/github.com/go-acme/lego/v5@$VERSION/." .
    sed -i -E '/providers\/dns\//{/\/exec"/!d}; /^\tcase "/{N; /"exec"/!d}' \
        providers/dns/zz_gen_dns_providers.go
    grep -rl providers/http/s3 cmd | xargs sed -i '/http\/s3"/d; s/s3\.NewHTTP/webroot.NewHTTP/'
    CGO_ENABLED=0 "$go" build -trimpath -gcflags='all=-N -l' -o "$folder/lego" .
fi >&2
echo "$folder"
