#!/bin/sh
# Builds version $2 of oauth2-proxy with the go at $1, which verifies every module against sum.golang.org.
# With these limits, its largest package takes 0.9 GB of memory to compile.
export CGO_ENABLED=0 GOMEMLIMIT=700MiB GOBIN="$PWD"
exec "$1" install -p 2 -ldflags=-s "github.com/oauth2-proxy/oauth2-proxy/v7@$2"
