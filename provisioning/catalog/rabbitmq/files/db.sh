#!/bin/sh
# One app's virtual host, for "agentctl db" (docs/databases.md). It runs beside the broker.
#   db.sh list         prints each app that has a virtual host
#   db.sh open APP     lists its queues
#   db.sh delete APP   deletes the virtual host of an app that is not linked, with its messages
set -eu
app=${2:-}
name=app_$(printf %s "$app" | tr - _)

fail() {
    echo "$*" >&2
    exit 1
}

ctl() {
    sh "$CONFIG_DIR/rabbitmq.sh" ctl --quiet "$@" </dev/null
}

# This process has no ports of its own.
read -r PORT_DIST PORT_EPMD <"$HOME/ports"
export PORT_DIST PORT_EPMD

case ${1:-} in
list)
    hosts=$(ctl list_vhosts 2>/dev/null) || fail "RabbitMQ does not answer. See: status"
    echo "$hosts" | sed -n 's/^app_//p' | tr _ - | sort
    ;;
open) ctl list_queues --vhost "$name" name messages consumers ;;
delete)
    [ ! -e "$CONFIG_DIR/links/$app" ] || fail "$app still uses its queues. First run: db unlink $app --in rabbitmq"
    ctl delete_vhost "$name"
    echo "The queues of $app are deleted."
    ;;
*) echo "usage: db.sh list | open|delete APP" >&2 && exit 2 ;;
esac
