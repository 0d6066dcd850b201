#!/bin/sh
# RabbitMQ of Debian's package as a workload: rabbitmq.sh run|ready|writable|reload|export|import|ctl ARGUMENT...
# Everything that is kept lies in $HOME. Erlang's ports answer on 127.0.0.1 alone. At each start the user
# $RABBITMQ_USER gets the password $RABBITMQ_PASSWORD and all permissions; without a password there is
# only RabbitMQ's own guest, who may come from 127.0.0.1.
# The app my-shop is linked if $CONFIG_DIR/links/my-shop holds its password (docs/databases.md). It gets the
# user and the virtual host app_my_shop. An app that is no longer linked loses its user, but its queues stay.
set -eu
scripts=/usr/lib/rabbitmq/bin
if [ ! -x "$scripts/rabbitmq-server" ]; then
    echo "rabbitmq: $scripts has no RabbitMQ: apt-get install rabbitmq-server" >&2
    exit 1
fi
# These hooks get no ports. They run while the broker is stopped, and use its own.
case $1 in
export) read -r PORT_DIST PORT_EPMD <"$HOME/ports" ;;
import) read -r PORT_DIST PORT_EPMD <"$BACKUP_DIR/ports" ;;
esac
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

linked_users() {
    for file in "${CONFIG_DIR:-}"/links/*; do
        case ${file##*/} in *[!a-z0-9-]*) continue ;; esac
        echo "app_${file##*/}" | tr - _
    done
}

add_user() { # NAME PASSWORD TAG VIRTUAL_HOST
    password=$(printf %s "$2" | sed 's/[\\"]/\\&/g')
    hosts="$hosts, {\"name\": \"$4\"}"
    users="$users, {\"name\": \"$1\", \"password\": \"$password\", \"tags\": \"$3\"}"
    permit "$1" "$4"
}

permit() { # USER VIRTUAL_HOST
    permissions="$permissions, {\"user\": \"$1\", \"vhost\": \"$2\", \"configure\": \".*\", \"write\": \".*\", \"read\": \".*\"}"
}

# Users and permissions as RabbitMQ reads them when it starts.
definitions() {
    hosts='' users='' permissions=''
    add_user "$RABBITMQ_USER" "$RABBITMQ_PASSWORD" administrator /
    for user in $(linked_users); do
        add_user "$user" "$(tr -d '\r\n' <"$CONFIG_DIR/links/$(echo "${user#app_}" | tr _ -)")" covey_app "$user"
        permit "$RABBITMQ_USER" "$user"
    done
    printf '{"vhosts": [%s], "users": [%s], "permissions": [%s]}\n' "${hosts#, }" "${users#, }" "${permissions#, }"
}

# The file "linked" has each user that may exist. It saves most starts a run of rabbitmqctl.
note_linked_users() {
    linked_users >>"$HOME/linked"
    sort -u -o "$HOME/linked" "$HOME/linked"
}

delete_unlinked_users() {
    linked=$(linked_users)
    grep -qsvxF -e "$linked" "$HOME/linked" || return 0
    all=$("$scripts/rabbitmqctl" --quiet list_users)
    for user in $(echo "$all" | sed -n 's/\t\[covey_app\]$//p' | grep -vxF -e "$linked"); do
        "$scripts/rabbitmqctl" --quiet delete_user "$user"
    done
    linked_users >"$HOME/linked"
}

listens() {
    bash -c ": </dev/tcp/127.0.0.1/$PORT" 2>/dev/null
}

# The rabbitmqctl of Debian 13 (4.0.5) never reads its standard input here, and would wait for ever. The
# file has passwords, so it lies in the workload's own /tmp.
import_definitions() (
    folder=$(mktemp -d)
    trap 'rm -r "$folder"' EXIT
    definitions >"$folder/definitions.json"
    "$scripts/rabbitmqctl" --quiet import_definitions "$folder/definitions.json"
)

reload() {
    until listens; do sleep 1; done
    rm -f "$HOME/unlinked-due" # a probe would go by the old files
    note_linked_users
    import_definitions
    delete_unlinked_users
}

# The workload's limit in bytes, by cgroup v2 or v1; nothing, or a huge number: it has none.
memory_limit() {
    group=$(sed -n 's/^0:://p' /proc/self/cgroup)
    cat "/sys/fs/cgroup$group/memory.max" 2>/dev/null && return
    group=$(sed -n 's/^[0-9]*:\([^:]*,\)*memory[^:]*://p' /proc/self/cgroup)
    cat "/sys/fs/cgroup/memory$group/memory.limit_in_bytes" 2>/dev/null || :
}

# RabbitMQ slows its publishers at a part of the machine's memory: of the limit, or it is killed there.
memory_setting() {
    limit=$(memory_limit)
    case $limit in
    "" | *[!0-9]* | ?????????????????*) ;;
    *) echo "total_memory_available_override_value = $limit" ;;
    esac
}

settings() {
    echo "listeners.tcp.1 = $HOST:$PORT"
    case $HOST in
    0.0.0.0 | 127.0.0.1) ;; # a port is bound once
    *) echo "listeners.tcp.2 = 127.0.0.1:$PORT" ;;
    esac
    memory_setting
    echo "management.tcp.ip = $HOST"
    echo "management.tcp.port = $PORT_MANAGEMENT"
    echo "prometheus.tcp.ip = $HOST"
    echo "prometheus.tcp.port = $PORT_PROMETHEUS"
    echo "prometheus.return_per_object_metrics = true" # each queue by its name
    [ -z "${RABBITMQ_PASSWORD:-}" ] || echo "load_definitions = $private/definitions.json"
}

write_host_names() {
    # RabbitMQ does so again and again, and for the names of its addresses: it finds the answers here.
    name=$(uname -n)
    cat >"$ERL_INETRC" <<TEXT
{host, {127,0,0,1}, ["localhost", "$name"]}.
{host, {$(echo "$HOST" | tr . ,)}, ["$name"]}.
{lookup, [file, native]}.
TEXT
}

configure() (
    umask 077
    write_host_names
    echo "[rabbitmq_management, rabbitmq_prometheus]." >"$RABBITMQ_ENABLED_PLUGINS_FILE"
    # The password lies in the workload's own /tmp, which is in memory. RabbitMQ stores only its hash.
    private=$(mktemp -d)
    rm -f "$HOME/definitions.json" # of earlier versions
    rm -f "$HOME/.covey-problem"
    [ -z "${RABBITMQ_PASSWORD:-}" ] || definitions >"$private/definitions.json"
    settings >"$RABBITMQ_CONFIG_FILE.conf"
    echo "$PORT_DIST $PORT_EPMD" >"$HOME/ports" # for db.sh
    note_linked_users
    touch "$HOME/unlinked-due"
)

# Tells Covey that this system's broker has opened the folder (docs/design/data-formats.md).
note_system() {
    system="$(sed -n 's/^VERSION_ID=//p' /etc/os-release | tr -d '"') $(getconf LONG_BIT)"
    grep -qsxF "$system" "$HOME/.covey-debian" || echo "$system" >"$HOME/.covey-debian" || :
}

# Reads the broker's metrics, and prints the first queue that has only grown. The file /tmp/queues has a line for each
# queue: its length, the time and the length at which it last shrank or was empty, and its labels.
find_growing_queue() {
    touch /tmp/queues
    awk -v now="$(cut -d. -f1 /proc/uptime)" -v seconds="${QUEUE_GROWTH_SECONDS:-600}" -v more="${QUEUE_GROWTH_MESSAGES:-100}" '
        FILENAME == "/tmp/queues" { last[$4] = $1; since[$4] = $2; least[$4] = $3; next }
        /^rabbitmq_queue_messages[{]/ {
            match($0, /[{].*[}]/)
            queue = substr($0, RSTART + 1, RLENGTH - 2)
            count = substr($0, RSTART + RLENGTH) + 0
            if (!(queue in last) || count < last[queue] || count == 0) { since[queue] = now; least[queue] = count }
            printf "%d\t%d\t%d\t%s\n", count, since[queue], least[queue], queue >"/tmp/queues.new"
            if (now - since[queue] >= seconds && count - least[queue] >= more && (found == "" || queue < found)) found = queue
        }
        END { printf "" >"/tmp/queues.new"; print found }' FS='\t' /tmp/queues -
    mv /tmp/queues.new /tmp/queues
}

# Covey shows the first line of this file in its status.
report_growth() { # METRICS
    queue=$(printf '%s\n' "$1" | find_growing_queue | sed 's/^vhost="\(.*\)",queue="\(.*\)"$/\2 in \1/')
    line=${queue:+"the queue $queue only grows. Start its consumers, or run more of them"}
    [ "$line" = "$(cat "$HOME/.covey-problem" 2>/dev/null)" ] || printf '%s\n' "$line" >"$HOME/.covey-problem"
}

# With an alarm, the broker blocks all publishers. Its own tools would start an Erlang machine to say so.
writable() {
    address=$HOST
    [ "$address" != 0.0.0.0 ] || address=127.0.0.1
    metrics=$(curl --silent --show-error --fail --noproxy '*' "http://$address:$PORT_PROMETHEUS/metrics")
    report_growth "$metrics" || :
    case $(echo "$metrics" | sed -n 's/^rabbitmq_alarms_\([a-z_]*\) 1$/\1/p') in
    "") return ;;
    *disk*) echo "it has an alarm for its disk, and blocks all publishers. Make room on the card" ;;
    *memory*) echo "it has an alarm for memory, and blocks all publishers. Empty its long queues, or raise its memory limit" ;;
    *) echo "it has too many open files, and takes no further connection" ;;
    esac
    exit 1
}

# ---- "data move --convert": a newer RabbitMQ refuses this one's folder ----

# Starts a broker that no client can reach. The next start writes the real one's settings again.
start_private() {
    umask 077
    write_host_names
    echo "[amqp_client]." >"$RABBITMQ_ENABLED_PLUGINS_FILE"
    { echo "listeners.tcp = none" && echo "log.console.level = error" && memory_setting; } >"$RABBITMQ_CONFIG_FILE.conf"
    rm -f "$RABBITMQ_PID_FILE"
    "$scripts/rabbitmq-server" &
    broker=$!
    trap 'kill $broker 2>/dev/null && wait $broker' EXIT
    trap 'exit 1' HUP INT TERM
    "$scripts/rabbitmqctl" --quiet wait --timeout 600 "$RABBITMQ_PID_FILE"
}

in_broker() { # FUNCTION of messages.erl
    "$scripts/rabbitmqctl" --quiet eval '
        Source = filename:join(os:getenv("CONFIG_DIR"), "messages.erl"),
        {ok, messages, Code} = compile:file(Source, [binary, return_errors]),
        {module, messages} = code:load_binary(messages, Source, Code),
        messages:'"$1"'(os:getenv("BACKUP_DIR")).'
}

export_folder() {
    start_private
    "$scripts/rabbitmqctl" --quiet export_definitions "$BACKUP_DIR/definitions.json"
    in_broker export
    cp "$HOME/ports" "$HOME/linked" "$BACKUP_DIR"
}

import_folder() {
    start_private
    in_broker import
    cp "$BACKUP_DIR/ports" "$BACKUP_DIR/linked" "$HOME"
}

case $1 in
run)
    configure
    exec "$scripts/rabbitmq-server"
    ;;
ready)
    # The tool takes a second of processor time or more, which would slow a broker that is starting.
    if ! listens; then
        echo "rabbitmq: the broker does not listen on port $PORT" >&2
        exit 1
    fi
    "$scripts/rabbitmq-diagnostics" --quiet check_running
    note_system
    [ ! -e "$HOME/unlinked-due" ] || delete_unlinked_users
    rm -f "$HOME/unlinked-due"
    ;;
writable) writable ;;
reload) reload ;;
export) export_folder ;;
import) import_folder ;;
ctl)
    shift
    exec "$scripts/rabbitmqctl" "$@"
    ;;
esac
