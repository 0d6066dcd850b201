#!/bin/sh
# Switches on apps of this folder that are shipped off, with a new password sealed for them. In your copy:
#
#   ./switch-on.sh postgres smartbiz     a shop on PostgreSQL
#   ./switch-on.sh rabbitmq orders       the order pipeline on RabbitMQ
#   ./switch-on.sh postgres --pair       PostgreSQL on two Pis, either of which may fail (docs/reference/databases.md)
#   ./switch-on.sh rest-api --source     copies its C source to src/rest-api; a push then builds it (docs/reference/building.md)
#   ./switch-on.sh rest-api --packaged   runs the packaged program again
#
# It prints each new password once: write it down. For another password, remove the file that has
# it (apps/APP/login.yaml for a page, or else apps/APP/secret.yaml) and run it again.
#
# Run it on a Pi of the flock as root; or anywhere with KEYS=FILE, where FILE is what "agentctl secret
# keys" prints there. Look at what it has changed (git diff), give one Pi the label data: "true" in
# cluster.yaml, commit, push. What is switched on already stays so; logs go to the server named last.
# --pair first checks the gateway, the versions and the address pool; --force overrides a failed check.
set -eu
cd "$(dirname "$0")"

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
        { echo "switch-on.sh: openssl cannot hash a password: apt-get install openssl" >&2 && exit 1; }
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

logs_to() { # WORKLOAD: instead of the example's other one; a server of your own stays
    [ -e cluster.yaml ] || return 0
    grep -q '^ *logsTo:' cluster.yaml || sed -i "s/# \(logsTo: $1\) # with .*/\1/" cluster.yaml
    sed -i "s/^\( *logsTo:\) \(victorialogs\|loki\)\$/\1 $1/" cluster.yaml
    if grep -q "^ *logsTo: $1\( \|\$\)" cluster.yaml; then
        echo "logs go to $1 alone: logsTo in cluster.yaml"
    else
        echo "no logs go to $1 until cluster.yaml says logsTo: $1"
    fi
}

# ---- postgres ----

postgres=apps/postgres/postgres.yaml

# Adds what the current scripts need to the manifest of an earlier release. Your own changes stay.
# shellcheck disable=SC2016
update_postgres() {
    grep -qs '^verify)' apps/postgres/files/postgres.sh || return 0
    [ -e apps/postgres/files/settings.conf ] ||
        echo "# PostgreSQL's settings, as in postgresql.conf." >apps/postgres/files/settings.conf
    scripts=
    [ ! -e apps/postgres/files/load.sh ] || scripts='session.sh dump.sh load.sh functions.sh'
    [ ! -e apps/postgres/files/rewind.sh ] || scripts="$scripts rewind.sh"
    awk -v BINMODE=3 -v scripts="$scripts" 'function add(word, text) { if (index(all, word) == 0) { gsub(/\n/, cr "\n", text); print text cr } }
        function hook(name) { add(" " name ":", "    " name ":\n      exec: {command: [/bin/sh, \"${file:postgres.sh}\", " name "]}") }
        NR == FNR { if ($0 !~ /^ *# [^-]/) all = all $0; next }
        { print; cr = /\r$/ ? "\r" : "" }
        /^  files: *\r?$/ { add("settings.conf", "    - {path: settings.conf, source: settings.conf, template: false}") }
        /^  files: *\r?$/ { for (i = split(scripts, names); i > 0; i--) add(names[i], "    - {path: " names[i] ", source: " names[i] ", template: false}") }
        /^  env: *\r?$/ { add("BACKUP_PASSWORD", "    - {name: BACKUP_PASSWORD, value: \"${secret:postgres-backup/password}\"}") }
        /^    exec: .*backup\.sh.*\} *\r?$/ { hook("restore"); hook("verify") }
        ' $postgres $postgres >$postgres.new
    cmp -s $postgres $postgres.new || { cat $postgres.new >$postgres && echo "updated for the current scripts: $postgres"; }
    rm $postgres.new
    for word in settings.conf BACKUP_PASSWORD restore: verify:; do
        grep -q "^[^#]*$word\|# - .*$word" $postgres ||
            echo "switch-on.sh: $postgres differs too much from the example: copy its lines with \"$word\" by hand" >&2
    done
}

# shellcheck disable=SC2016
add_log_archive() {
    [ -d apps/postgres/files/archive ] && ! grep -q 'path: archive' $postgres || return 0
    sed -i -e 's/^  files: *\(\r\{0,1\}\)$/&\n    - {path: archive, source: archive, template: false}\1/' \
        -e 's|postgres.sh}", verify]|postgres.sh}", verify, "${service:postgres/postgres}"]|' $postgres
    echo "updated for the log archive: $postgres"
}

# ---- postgres --pair ----

refuse() {
    echo "switch-on.sh: $*" >&2
    $force || { echo "switch-on.sh: nothing was changed. Use --force to continue anyway." >&2 && exit 1; }
}

fields() { # KEY|KEY...: one line for each item of agentctl's JSON on standard input
    awk -F'"' -v keys="$1" 'BEGIN { n = split(keys, key, "|") }
        /^    \{/ { split("", found) }
        /^      "/ { value = $4 == "" ? $3 : $4; gsub(/^: |,$/, "", value); found[$2] = value }
        /^    \}/ { for (i = 1; i <= n; i++) printf "%s%s", found[key[i]], i < n ? " " : "\n" }'
}

check_gateway() {
    case $(echo "$addresses" | fields gatewayRegister | grep -vx null | head -n 1) in
    kept) echo "checked: the router has passed its test, so failover is automatic" ;;
    lost | none)
        refuse "the gateway cannot decide between two Pis, so the pair would fail over only by command." \
            "Add a witness or a third Pi (docs/reference/databases.md)."
        ;;
    *)
        if [ "$(echo "$members" | fields name | wc -l)" -gt 2 ]; then
            echo "checked: a third member decides, so failover is automatic"
        else
            echo "not checked: the router is tested once an address is in use. agentctl status will show the result."
        fi
        ;;
    esac
}

check_address() {
    ! grep -q '^  pair:' $postgres || return 0
    size=$(sed -n 's/^ *pool: *"\{0,1\}\([0-9.-]*\).*/\1/p' cluster.yaml |
        awk -F '[.-]' '{ print ($(NF - 1) - $3) * 256 + $NF - $4 + 1 }')
    if [ -z "$size" ] && grep -rqs --include='*.yaml' '^kind: IPAddressPool' .; then
        echo "not checked: whether MetalLB's pool has a free address. agentctl vip will show it."
    elif [ -z "$size" ]; then
        refuse "the pair needs an address: set spec.pool in cluster.yaml to a range, as in 192.168.1.210-192.168.1.230"
    elif [ "$(echo "$addresses" | fields name | wc -l)" -ge "$size" ]; then
        refuse "the pair needs an address, and all $size of the pool are in use: enlarge spec.pool in cluster.yaml"
    else
        echo "checked: the pool has a free address"
    fi
}

# Prints, for example, "15 (64-bit)": what is installed, or else what spec.packages will install. It runs on each Pi.
# shellcheck disable=SC2016
PLATFORM='server=$(ls -d /usr/lib/postgresql/*/bin/postgres 2>/dev/null | sort -V | tail -n 1)
version=$(echo "$server" | cut -d/ -f5)
[ -n "$server" ] || version=$(LC_ALL=C apt-cache policy postgresql 2>/dev/null | sed -n "s/^ *Candidate: \([0-9]\+\).*/\1/p")
if [ -z "$version" ]; then echo none; else echo "$version ($((32 * $(od -An -tu1 -j4 -N1 "${server:-/bin/sh}")))-bit)"; fi'

check_versions() {
    seen='' kinds=''
    while read -r name self address version; do
        case $version in
        0.[01] | 0.[01].*) refuse "$name runs Covey $version, and a pair needs 0.2: agentctl upgrade --all" ;;
        esac
        if [ "$self" = true ] && [ -z "${COVEY_HOST:-}" ]; then
            has=$(sh -c "$PLATFORM")
        elif ! has=$(${COVEY_SSH:-ssh -o BatchMode=yes -o ConnectTimeout=10} "${address%:*}" "$PLATFORM" </dev/null 2>/dev/null); then
            echo "not checked: PostgreSQL on $name, where ssh does not log in. The standby checks before it copies."
            continue
        fi
        seen="${seen:+$seen, }$name has $has" kinds="$kinds$has
"
    done <<EOF
$pis
EOF
    if printf %s "$kinds" | grep -vx none | sort | uniq -d | grep -q .; then
        echo "checked: PostgreSQL's version and word size: $seen"
    elif [ "$(printf %s "$kinds" | wc -l)" = "$(echo "$pis" | wc -l)" ]; then
        refuse "a pair needs two Pis with the same major version and word size of PostgreSQL: $seen"
    fi
}

check_pair() {
    pis=''
    [ -e apps/postgres/files/pair.sh ] ||
        { echo "switch-on.sh: copy apps/postgres/files/pair.sh from Covey's example first" >&2 && exit 1; }
    if ! members=$(agentctl -o json members) || ! addresses=$(agentctl -o json vip); then
        refuse "the checks need the cluster: run this on a Pi, or with COVEY_HOST=PI"
        return 0
    fi
    pis=$(echo "$members" | fields 'role|name|self|address|version' | sed -n 's/^agent //p')
    check_gateway
    check_address
    check_versions
}

# Of two Pis both get the label. Among more, the owner chooses.
label_pis() {
    labelled() { grep -c '^[^#]*labels: *{.*postgres: "true"' cluster.yaml; }
    if [ "$(labelled)" = 0 ] && [ "$(echo "$pis" | wc -l)" = 2 ]; then
        for name in $(echo "$pis" | cut -d' ' -f1); do
            awk -v pi="$name" '/name:/ { here = $0 ~ "name: *" pi "([,}]|$)" && $0 ~ /^ *- / }
                here && sub(/labels: *\{/, "&postgres: \"true\", ") { here = 0 } 1' cluster.yaml >cluster.yaml.new
            mv cluster.yaml.new cluster.yaml
        done
    fi
    [ "$(labelled)" -ge 2 ] ||
        echo 'give two Pis the label postgres: "true" in cluster.yaml; one must be the Pi that has the database now'
}

# It edits the document in place, so that your own changes stay. That of release 0.1 works too.
# shellcheck disable=SC2016
make_pair() {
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
            echo "switch-on.sh: $postgres differs too much from the example: finish $postgres.new by hand" >&2
            exit 1
        fi
        mv $postgres.new $postgres
    fi
    # A shop with one replica would be down until it has moved.
    [ ! -e apps/smartbiz/smartbiz.yaml ] || sed -i 's/^  replicas: 1$/  replicas: 2/' apps/smartbiz/smartbiz.yaml
    label_pis
    echo "postgres will be a pair. After the push: agentctl --timeout 600 wait healthy"
}

# ---- --source and --packaged ----

# Sets $sources to the folder that the package covey-workloads-dev installs, or to a copy of a Pi's.
find_sources() {
    sources=${COVEY_SOURCE:-/usr/share/covey/source}
    [ ! -d "$sources" ] || return 0
    if [ -z "${COVEY_HOST:-}" ]; then
        echo "switch-on.sh: there is no $sources. Install the package covey-workloads-dev, or run this" \
            "with COVEY_HOST=PI to copy the sources from a Pi that has it." >&2
        exit 1
    fi
    sources=$(mktemp -d)
    trap 'rm -rf "$sources"' EXIT
    ${COVEY_SSH:-ssh} "$COVEY_HOST" 'tar -cf - -C /usr/share/covey/source .' </dev/null >"$sources/all.tar" ||
        { echo "switch-on.sh: cannot copy the sources from $COVEY_HOST. Is covey-workloads-dev installed there?" >&2 && exit 1; }
    tar -xf "$sources/all.tar" -C "$sources"
}

# edit_manifests source|packaged PROGRAM [PACKAGES]: changes each workload whose command is PROGRAM, and
# prints the names of the files that have one. Line ends and all other lines stay as they are.
# shellcheck disable=SC2016
edit_manifests() {
    find apps -type f \( -name '*.yaml' -o -name '*.yml' \) ! -path 'apps/*/files/*' | sort | while IFS= read -r file; do
        awk -v BINMODE=3 -v to="$1" -v program="$2" -v packages="${3:-}" '
            function end_block() {
                if (block !~ "source: *[\"\047]?/src/" program "[\"\047]?[ ,}\r\n]") printf "%s", block
                block = ""
            }
            function add_build() {
                print indent "build:" cr
                print indent "  source: /src/" program cr
                print indent "  command: [make, -j4]" cr
                print indent "  packages: [" packages "]" cr
                due = 0
            }
            BEGIN { gsub(/ /, ", ", packages); built = "\"${self:buildDir}/" program "\"" }
            { match($0, /^ */); depth = RLENGTH; blank = $0 ~ /^ *(#.*)?\r?$/ }
            block != "" && depth > length(indent) { block = block $0 "\n"; next }
            block != "" { end_block() }
            due && depth <= length(indent) && $0 !~ /^ *(- |\])/ { add_build() }
            /^[^ #\r]/ { in_spec = /^spec:/; indent = ""; key = "" }
            in_spec && depth > 0 && !blank && indent == "" { indent = substr($0, 1, depth) }
            in_spec && depth == length(indent) && !blank && $1 != "-" { key = $1; sub(/\r/, "", key); words = 0 }
            to == "packaged" && key == "build:" && depth == length(indent) && !blank { block = $0 "\n"; next }
            key == "command:" && !blank && !words && match($0, /(\[|- ) */) {
                words = 1; cr = /\r$/ ? "\r" : ""
                head = substr($0, 1, RSTART + RLENGTH - 1); rest = substr($0, RSTART + RLENGTH)
                match(rest, /^[^], \r]*/); word = substr(rest, 1, RLENGTH); rest = substr(rest, RLENGTH + 1)
                gsub(/["\047]/, "", word); sub(/^\/usr\/lib\/covey\/workloads\//, "", word)
                if (word == program && to == "source") { $0 = head built rest; due = 1 }
                if ("\"" word "\"" == built && to == "packaged") $0 = head program rest
                if (word == program || "\"" word "\"" == built) found = 1
            }
            { print }
            END { end_block(); if (due) add_build(); exit !found }' "$file" >"$file.new" && {
            cat "$file.new" >"$file"
            echo "$file"
        }
        rm "$file.new"
    done | paste -sd ' ' -
}

use_source() { # PROGRAM
    if [ -e "src/$1" ]; then
        echo "kept as it is: src/$1"
    else
        rm -rf "src/$1.new"
        mkdir -p src && cp -R "$sources/$1" "src/$1.new" && mv "src/$1.new" "src/$1"
        echo "copied the source: src/$1"
    fi
    packages=$(cat "$sources/$1.packages")
    files=$(edit_manifests source "$1" "$packages")
    if [ -n "$files" ]; then
        echo "a push builds $1 from it: $files"
        return 0
    fi
    echo "no workload in apps has \"command: [$1]\". To run your own build, put this into a workload's spec:"
    echo "  command: [\"\${self:buildDir}/$1\"]"
    echo "  build: {source: /src/$1, command: [make, -j4], packages: [$(echo "$packages" | sed 's/ /, /g')]}"
}

use_package() { # PROGRAM
    files=$(edit_manifests packaged "$1")
    [ -n "$files" ] || { echo "switch-on.sh: no workload in apps runs $1" >&2 && exit 2; }
    echo "the packaged $1 runs after the next push: $files"
    [ ! -e "src/$1" ] || echo "  src/$1 is no longer built. To delete it: git rm -r src/$1"
}

# Prints the programs that a word stands for: itself, or those that the app of that name runs.
programs_of() { # WORD
    [ "$1" != notify-smtp ] || set -- notification-service # it is in that one's folder smtp
    if [ -d "apps/$1" ] && [ ! -d "$sources/$1" ]; then
        for folder in "$sources"/*/; do
            name=$(basename "$folder")
            ! grep -qsE "^ *(command: *\[|- ) *[\"']?([^ ,]*/)?$name([]\"', ]|.?\$)" "apps/$1"/*.y*ml || echo "$name"
        done
    elif [ -d "$sources/$1" ] || [ "$action" = use_package ]; then
        echo "$1"
    fi
}

switch_programs() { # use_source|use_package WORD...
    action=$1 programs=''
    shift
    for word in "$@"; do
        case $word in */* | .* | '') found='' ;; *) found=$(programs_of "$word") ;; esac
        if [ -z "$found" ]; then
            [ "$action" = use_source ] || { echo "switch-on.sh: \"$word\" has no source in src" >&2 && exit 2; }
            echo "switch-on.sh: \"$word\" is not one of Covey's programs, nor an app that runs one. They are:" \
                "$(cd "$sources" && echo */ | tr -d /)" >&2
            exit 2
        fi
        programs="$programs $found"
    done
    for program in $programs; do "$action" "$program"; done
}

print_usage() {
    sed -n '2,/^set/s/^# \{0,1\}//p' "${0##*/}"
}

pair=false force=false action=''
for word in "$@"; do
    shift
    case $word in
    -h | --help) print_usage && exit 0 ;;
    --pair) pair=true ;;
    --force) force=true ;;
    --source) action=use_source ;;
    --packaged) action=use_package ;;
    *) set -- "$@" "$word" ;;
    esac
done
if $pair; then
    case " $* " in
    *" postgres "*) ;;
    *) echo "switch-on.sh: only postgres can be a pair: ./switch-on.sh postgres --pair" >&2 && exit 2 ;;
    esac
    check_pair
fi
[ $# -gt 0 ] || { print_usage >&2 && exit 2; }
if [ -n "$action" ]; then
    ! $pair || { echo "switch-on.sh: run --pair by itself" >&2 && exit 2; }
    sources=src # what can be undone
    [ "$action" = use_package ] || find_sources
    switch_programs "$action" "$@"
    [ "$action" = use_source ] || exit 0
    for word in "$@"; do # apps are switched on as well
        shift
        [ ! -d "apps/$word" ] || set -- "$@" "$word"
    done
fi
for app in "$@"; do
    [ -d "apps/$app" ] || { echo "switch-on.sh: there is no apps/$app here" >&2 && exit 2; }
    [ "$app" != postgres ] || update_postgres
    [ "$app" != postgres ] || add_log_archive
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
