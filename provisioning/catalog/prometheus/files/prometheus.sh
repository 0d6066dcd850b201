#!/bin/sh
# Prometheus of Debian's package as a workload. What it keeps lies in $HOME.
set -eu
program=$(command -v prometheus) || {
    echo "prometheus: this Pi has no Prometheus: apt-get install prometheus" >&2
    exit 1
}
mkdir -p "$HOME/data"
exec "$program" --config.file="$CONFIG_DIR/prometheus.yml" --storage.tsdb.path="$HOME/data" \
    --storage.tsdb.retention.time=2d --storage.tsdb.retention.size=5GB --web.listen-address=":$PORT"
