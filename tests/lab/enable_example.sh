#!/bin/sh
# Edits DIR, which has apps of tests/lib/catalog_files.py, as an owner would who maintains its manifests by hand:
# enables those of its apps that need a password. It seals the passwords, and prints them once.
#
#   enable_example.sh DIR APP... [--pair]      with --pair, PostgreSQL runs on two Pis
#
# It asks the agent for the nodes' keys, or reads them from the file $KEYS.
# shellcheck disable=SC2013,SC2016 # names have no blanks, and ${…} is the manifests' own syntax
set -eu
cd "$1"
shift

new_password() { # 24 characters
    head -c 18 /dev/urandom | base64 | tr '+/' '-_'
}

seal() { # FILE NAME KEY, with the value on standard input
    agentctl secret seal ${KEYS:+--keys "$KEYS"} "$2" "$3" >"$1.new" || { rm -f "$1.new" && exit 1; }
    mv "$1.new" "$1"
}

seal_password() { # APP: the password that the program itself asks for
    [ ! -e "apps/$1/secret.yaml" ] || return 0
    password=$(new_password)
    echo "$password" | seal "apps/$1/secret.yaml" "$1" password
    echo "sealed a new password: apps/$1/secret.yaml"
    case $1 in
    grafana) user=admin variable=GF_SECURITY_ADMIN_PASSWORD ;;
    rabbitmq) user=covey variable=RABBITMQ_PASSWORD ;;
    postgres) user=covey variable=POSTGRES_PASSWORD ;;
    *) return 0 ;;
    esac
    echo "  login of $1: user $user, password $password"
    echo "  to see it again, on its Pi: sudo agentctl exec $1 -- printenv $variable"
}

seal_login() { # APP: the password that its Routes ask for; only its hash is kept
    [ ! -e "apps/$1/login.yaml" ] || return 0
    password=$(new_password)
    hash=$(echo "$password" | openssl passwd -6 -stdin) ||
        { echo "enable_example.sh: openssl cannot hash a password: apt-get install openssl" >&2 && exit 1; }
    echo "admin:$hash" | seal "apps/$1/login.yaml" "$1-login" htpasswd
    echo "sealed a new login: apps/$1/login.yaml"
    sed -n "s|^ *hosts: \[\([^],]*\).*|  http://\1/ asks for user admin, password $password|p" "apps/$1"/*.yaml
}

seal_internal() { # backup|replication: a password that only PostgreSQL's scripts use
    [ ! -e "apps/postgres/$1.yaml" ] || return 0
    new_password | seal "apps/postgres/$1.yaml" "postgres-$1" password
    echo "sealed a new password: apps/postgres/$1.yaml"
}

# Before any document changes, so that a failure leaves nothing switched on without its password.
seal_for() { # APP
    for name in $(sed -n 's/^[ #]*- {name: [A-Z_]*PASSWORD, value: "${secret:\([a-z]*\)\/password}"}.*/\1/p' "apps/$1"/*.yaml | sort -u); do
        seal_password "$name"
    done
    for name in $(sed -n 's/^[ #]*- {name: [A-Z_]*PASSWORD, value: "${secret:postgres-\([a-z]*\)\/password}"}.*/\1/p' "apps/$1"/*.yaml); do
        seal_internal "$name"
    done
    for name in $(sed -n "s/^[ #]*auth: {secret: \([a-z]*\)-login} # with $1\$/\1/p" apps/*/*.yaml | sort -u); do
        seal_login "$name"
    done
}

logs_to() { # WORKLOAD
    [ ! -e cluster.yaml ] || sed -i "s/# \(logsTo: $1\) # with .*/\1/" cluster.yaml
}

# Of two Pis both get the label. Among more, the caller chooses.
label_pis() {
    pis=$(agentctl -o json members | jq -r '.items[] | select(.role == "agent").name')
    [ "$(echo "$pis" | wc -l)" = 2 ] || return 0
    ! grep -q '^[^#]*labels: *{.*postgres: "true"' cluster.yaml || return 0
    for name in $pis; do
        awk -v pi="$name" '/name:/ { here = $0 ~ "name: *" pi "([,}]|$)" && $0 ~ /^ *- / }
            here && sub(/labels: *\{/, "&postgres: \"true\", ") { here = 0 } 1' cluster.yaml >cluster.yaml.new
        mv cluster.yaml.new cluster.yaml
    done
}

make_pair() {
    postgres=apps/postgres/postgres.yaml
    seal_internal replication
    if ! grep -q '^  pair:' $postgres; then
        hooks='  # Covey runs these to make a standby, to pair it, and to go on without the other Pi.\n  pair:'
        for hook in follow:follow keepsUp:keeps-up pair:pair alone:alone; do
            hooks="$hooks\\n    ${hook%:*}:\\n      exec: {command: [/bin/sh, -c, 'exec /bin/sh \"\$CONFIG_DIR/pair.sh\" ${hook#*:}']}"
        done
        sed -e 's/^  replicas: .*/  replicas: 2/' -e 's/^  nodeSelector: .*/  nodeSelector: {postgres: "true"}/' \
            -e '/^  # It runs on the Pi that has its database/d' -e '/^  listen: /d' \
            -e 's/^\(  command: .*\)postgres.sh\(.*\)/\1pair.sh\2\n  listen: cluster/' -e 's/postgres.sh" init/pair.sh" init/' \
            -e 's/^  files:$/&\n    - path: pair.sh\n      source: pair.sh\n      template: false/' \
            -e 's|^  env:$|&\n    - {name: REPLICATION_PASSWORD, value: "${secret:postgres-replication/password}"}|' \
            -e "s|^  lifecycle:\$|$hooks\\n&|" $postgres >$postgres.new
        if [ "$(grep -c 'pair\.sh\|REPLICATION_PASSWORD\|postgres: "true"' $postgres.new)" != 10 ]; then
            echo "enable_example.sh: cannot make a pair of $postgres" >&2
            exit 1
        fi
        mv $postgres.new $postgres
    fi
    # A shop with one replica would be down until it has moved.
    [ ! -e apps/smartbiz/smartbiz.yaml ] || sed -i 's/^  replicas: 1$/  replicas: 2/' apps/smartbiz/smartbiz.yaml
    label_pis
}

pair=false
for app in "$@"; do
    [ "$app" != --pair ] || { pair=true && continue; }
    [ -d "apps/$app" ] || { echo "enable_example.sh: there is no apps/$app here" >&2 && exit 2; }
    seal_for "$app"
    for document in "apps/$app"/*.yaml; do
        sed -i -e 's/\(replicas\|suspend\|listen\): [0-9a-z]* # on: \([0-9a-z]*\)/\1: \2/' \
            -e 's/# \(- {name: [A-Z_]*PASSWORD, value: "${secret:\)/\1/' "$document"
    done
    # What others do with it: Grafana shows logs, the Pis send theirs there.
    sed -i -e "s/# \(- {.*}\) # with $app\$/\1/" -e "s/# \(auth: {.*} # with $app\)\$/\1/" apps/*/*.yaml
    case $app in
    logs) logs_to victorialogs ;;
    loki) logs_to loki ;;
    esac
    echo "switched on: $app"
done
! $pair || make_pair
