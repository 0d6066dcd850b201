#!/bin/sh
# RabbitMQ of Debian's package as a workload: rabbitmq.sh run|ready|ctl ARGUMENT...
# Everything that is kept lies in $HOME. Erlang's ports answer on 127.0.0.1 alone. At each start the user
# $RABBITMQ_USER gets the password $RABBITMQ_PASSWORD and all permissions; without a password there is
# only RabbitMQ's own guest, who may come from 127.0.0.1.
set -eu
scripts=/usr/lib/rabbitmq/bin
if [ ! -x "$scripts/rabbitmq-server" ]; then
    echo "rabbitmq: $scripts has no RabbitMQ: apt-get install rabbitmq-server" >&2
    exit 1
fi
export RABBITMQ_CONF_ENV_FILE=/dev/null
export RABBITMQ_CONFIG_FILE="$HOME/rabbitmq"
export RABBITMQ_MNESIA_BASE="$HOME/mnesia"
export RABBITMQ_LOG_BASE="$HOME/log"
export RABBITMQ_LOGS=-
export RABBITMQ_PID_FILE="$HOME/pid"
export RABBITMQ_ENABLED_PLUGINS_FILE="$HOME/enabled_plugins"
export RABBITMQ_NODENAME=rabbit@localhost
export RABBITMQ_DIST_PORT="$PORT_DIST"
export ERL_EPMD_PORT="$PORT_EPMD"
export ERL_EPMD_ADDRESS=127.0.0.1
# Erlang asks for its own host's name, at each start of a tool too: a router that is silent costs 1 s, not 10.
export RES_OPTIONS="timeout:1 attempts:1"
export ERL_INETRC="$HOME/inetrc"
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-kernel inet_dist_use_interface {127,0,0,1}"

# Users and permissions as RabbitMQ reads them when it starts.
definitions() {
    password=$(printf %s "$RABBITMQ_PASSWORD" | sed 's/[\\"]/\\&/g')
    cat <<TEXT
{"vhosts": [{"name": "/"}],
 "users": [{"name": "$RABBITMQ_USER", "password": "$password", "tags": "administrator"}],
 "permissions": [{"user": "$RABBITMQ_USER", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}]}
TEXT
}

# The workload's limit in bytes, by cgroup v2 or v1; nothing, or a huge number: it has none.
memory_limit() {
    group=$(sed -n 's/^0:://p' /proc/self/cgroup)
    cat "/sys/fs/cgroup$group/memory.max" 2>/dev/null && return
    group=$(sed -n 's/^[0-9]*:\([^:]*,\)*memory[^:]*://p' /proc/self/cgroup)
    cat "/sys/fs/cgroup/memory$group/memory.limit_in_bytes" 2>/dev/null || :
}

settings() {
    echo "listeners.tcp.1 = $HOST:$PORT"
    case $HOST in
    0.0.0.0 | 127.0.0.1) ;; # a port is bound once
    *) echo "listeners.tcp.2 = 127.0.0.1:$PORT" ;;
    esac
    # RabbitMQ slows its publishers at a part of the machine's memory: of the limit, or it is killed there.
    limit=$(memory_limit)
    case $limit in
    "" | *[!0-9]* | ?????????????????*) ;;
    *) echo "total_memory_available_override_value = $limit" ;;
    esac
    echo "management.tcp.ip = $HOST"
    echo "management.tcp.port = $PORT_MANAGEMENT"
    echo "prometheus.tcp.ip = $HOST"
    echo "prometheus.tcp.port = $PORT_PROMETHEUS"
    echo "prometheus.return_per_object_metrics = true" # each queue by its name
    [ -z "${RABBITMQ_PASSWORD:-}" ] || echo "load_definitions = $private/definitions.json"
}

configure() (
    umask 077
    # RabbitMQ does so again and again, and for the names of its addresses: it finds the answers here.
    name=$(uname -n)
    cat >"$ERL_INETRC" <<TEXT
{host, {127,0,0,1}, ["localhost", "$name"]}.
{host, {$(echo "$HOST" | tr . ,)}, ["$name"]}.
{lookup, [file, native]}.
TEXT
    echo "[rabbitmq_management, rabbitmq_prometheus]." >"$RABBITMQ_ENABLED_PLUGINS_FILE"
    # The password lies in the workload's own /tmp, which is in memory. RabbitMQ stores only its hash.
    private=$(mktemp -d)
    rm -f "$HOME/definitions.json" # of earlier versions
    [ -z "${RABBITMQ_PASSWORD:-}" ] || definitions >"$private/definitions.json"
    settings >"$RABBITMQ_CONFIG_FILE.conf"
)

case $1 in
run)
    configure
    exec "$scripts/rabbitmq-server"
    ;;
ready)
    # The tool takes a second of processor time or more, which would slow a broker that is starting.
    if ! bash -c ": </dev/tcp/127.0.0.1/$PORT" 2>/dev/null; then
        echo "rabbitmq: the broker does not listen on port $PORT" >&2
        exit 1
    fi
    exec "$scripts/rabbitmq-diagnostics" --quiet check_running
    ;;
ctl)
    shift
    exec "$scripts/rabbitmqctl" "$@"
    ;;
esac
