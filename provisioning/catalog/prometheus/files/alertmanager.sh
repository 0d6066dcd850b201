#!/bin/sh
# Alertmanager of Debian's package as a workload: alertmanager.sh run, or alertmanager.sh configuration,
# which prints what it is run with. What it keeps lies in $HOME.
set -eu

# What the agents tell too, where apps/alerts is switched on.
AGENTS="PiAway|AddressHeldByNobody|Commit.*|WorkloadNotReady|WorkloadCrashes|CronOverdue|RemoteSilent|PiHasTrouble|AgentAlert"

quoted() { # as YAML has it
    printf "'%s'" "$(printf %s "$1" | sed "s/'/''/g")"
}

receivers() {
    if [ -n "${MAIL_TO:-}" ]; then
        echo "    email_configs:"
        echo "      - to: $(quoted "$MAIL_TO")"
        echo "        from: $(quoted "${MAIL_FROM:-$MAIL_TO}")"
        echo "        smarthost: $(quoted "${MAIL_SERVER:-localhost:25}")"
        echo "        send_resolved: true"
        if [ -n "${MAIL_LOGIN:-}" ]; then
            echo "        auth_username: $(quoted "${MAIL_USER:-$MAIL_TO}")"
            echo "        auth_password: $(quoted "$MAIL_LOGIN")"
        else
            echo "        require_tls: false"
        fi
    fi
    if [ -n "${WEBHOOK_URL:-}${NTFY_URL:-}" ]; then
        echo "    webhook_configs:"
        [ -z "${WEBHOOK_URL:-}" ] || echo "      - url: $(quoted "$WEBHOOK_URL")"
        [ -z "${NTFY_URL:-}" ] || echo "      - url: $(quoted "$NTFY_URL?template=alertmanager")"
    fi
    if [ -n "${TELEGRAM_TOKEN:-}" ]; then
        echo "    telegram_configs:"
        echo "      - bot_token: $(quoted "$TELEGRAM_TOKEN")"
        echo "        chat_id: ${TELEGRAM_CHAT:?alertmanager: TELEGRAM_TOKEN needs TELEGRAM_CHAT}"
    fi
}

# All that fires goes into one message: a Pi without power is one event, whatever ran on it.
configuration() {
    cat <<TEXT
route:
  receiver: people
  group_by: []
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 12h
  routes:
    - {receiver: nobody, matchers: [severity = none]}
    # Of agentctl alerts test: at once, whatever else fires.
    - {receiver: people, matchers: [alertname = Test], group_by: [alertname], group_wait: 1s, group_interval: 30s}
inhibit_rules:
  - source_matchers: [alertname = AgentsTell]
    target_matchers: [alertname =~ "$AGENTS"]
  - source_matchers: [alertname = PiAway]
    target_matchers: [severity = warning]
receivers:
  - name: nobody
  - name: people
TEXT
    receivers
}

case $1 in
configuration) configuration ;;
run)
    program=$(command -v prometheus-alertmanager || command -v alertmanager) || {
        echo "alertmanager: this Pi has no Alertmanager: apt-get install prometheus-alertmanager" >&2
        exit 1
    }
    # The configuration holds secrets, so it lies in the workload's own /tmp, which is in memory.
    private=$(mktemp -d)
    rm -f "$HOME/alertmanager.yml" # of earlier versions
    configuration >"$private/alertmanager.yml"
    # Its errors quote the URL that failed, and the log lies on the card: keep only the host.
    mkfifo "$private/log"
    sed -u -E 's,(https?://)([^/ "]*@)?([^/? "\\]*)[^ "\\]*,\1\3,g' <"$private/log" >&2 &
    exec "$program" --config.file="$private/alertmanager.yml" --storage.path="$HOME/data" \
        --web.listen-address=":$PORT" --cluster.listen-address= 2>"$private/log"
    ;;
esac
