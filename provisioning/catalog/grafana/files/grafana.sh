#!/bin/sh
# Grafana of its vendor's package as a workload. What it keeps lies in $HOME.
set -eu
PATH=$PATH:/usr/sbin # where the package has its programs
home=${GRAFANA_HOME:-/usr/share/grafana}
if [ ! -d "$home" ] || ! program=$(command -v grafana || command -v grafana-server); then
    echo "grafana: this Pi has no Grafana: agentctl software install grafana" >&2
    exit 1
fi
mkdir -p "$HOME/provisioning/datasources" "$HOME/provisioning/dashboards"
rm -f "$HOME"/provisioning/datasources/*
ln -s "$CONFIG_DIR/sources.yaml" "$HOME/provisioning/datasources/flock.yaml"
[ -z "${LOKI:-}" ] || ln -s "$CONFIG_DIR/loki.yaml" "$HOME/provisioning/datasources/"
if [ -n "${VICTORIALOGS:-}" ]; then
    ln -s "$CONFIG_DIR/victorialogs.yaml" "$HOME/provisioning/datasources/"
    export GF_PLUGINS_PREINSTALL=victoriametrics-logs-datasource # fetched once, by Grafana 11.5 and later
fi
ln -sf "$CONFIG_DIR/dashboards.yaml" "$HOME/provisioning/dashboards/flock.yaml"
export GF_PATHS_DATA="$HOME/data" GF_PATHS_LOGS="$HOME/log" GF_PATHS_PLUGINS="$HOME/plugins"
export GF_PATHS_PROVISIONING="$HOME/provisioning" GF_LOG_MODE=console GF_SERVER_HTTP_PORT="$PORT"
# Grafana itself reads the password only when it makes its database.
sum=$(printf 'covey grafana %s' "${GF_SECURITY_ADMIN_PASSWORD:-}" | sha256sum)
if [ -n "${GF_SECURITY_ADMIN_PASSWORD:-}" ] && [ -s "$GF_PATHS_DATA/grafana.db" ] &&
    [ "$sum" != "$(cat "$HOME/password.sha256" 2>/dev/null)" ]; then
    case $program in
    *-server) set -- "${program%-server}-cli" ;;
    *) set -- "$program" cli ;;
    esac
    printf '%s\n' "$GF_SECURITY_ADMIN_PASSWORD" | "$@" --homepath "$home" admin reset-admin-password --password-from-stdin ||
        { echo "grafana: the sealed password could not be set, so the old one would stay valid" >&2 && exit 1; }
fi
(umask 077 && echo "$sum" >"$HOME/password.sha256")
case $program in
*-server) exec "$program" --homepath "$home" ;;
*) exec "$program" server --homepath "$home" ;;
esac
