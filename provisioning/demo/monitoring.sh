# shellcheck shell=bash disable=SC2154,SC2034 # demo.sh sets dir, bin, prefix, port
# How this machine reaches what runs in the demo's network, and what --monitoring adds to it.

MONITORING_PROGRAMS=(smartbiz-api smartbiz-ui order-generator payment-service fulfillment-service notification-service orderctl)

# forward NAME PORT HOST PORT: what comes to a port of 127.0.0.1 goes to one of a Pi. The client's
# network leads there, which no power cut takes away.
forward() {
    printf 'listen %s\n    bind 127.0.0.1:%s\n    server pi %s:%s namespace %s\n' \
        "$1" "$2" "$(lab_address "$3")" "$4" "$prefix-client"
}

front_address() {
    value pi1 '.items[] | select(.name == "front").address' vip
}

# read_login APP: its USER:PASSWORD, as agentctl add has printed them.
read_login() {
    sed -n "s/.*log in to $1 as \(.*\) with the password /\1:/p" "$dir/logins"
}

# forward_name NAME PORT: a port of 127.0.0.1 leads to NAME.local, and logs in with the monitoring password.
forward_name() {
    local vip login
    vip=$(front_address)
    login=$(read_login prometheus | tr -d '\n' | base64)
    cat <<TEXT
listen $1
    mode http
    bind 127.0.0.1:$2
    http-request set-header Host $1.local
    http-request set-header Authorization "Basic $login"
    server vip $vip:443 ssl verify none sni str($1.local) namespace $prefix-client
TEXT
}

start_forwards() {
    local file=$dir/forwards-$1 last
    {
        printf 'defaults\n    mode tcp\n    timeout connect 2s\n    timeout client 1d\n    timeout server 1d\n'
        cat
    } >"$file"
    helper exec haproxy -db -q -f "$file"
    echo "${helpers[-1]}" >"$file.pid"
    last=$(sed -n 's/^ *bind 127.0.0.1://p' "$file" | tail -n 1)
    await 30 "HAProxy to listen on 127.0.0.1:$last" port_taken "$last"
}

# end_forwards FOLDER: those of a run that was killed, which are in no Pi's network.
end_forwards() {
    local file pid
    for file in "$1"/forwards-*.pid; do
        pid=$(cat "$file" 2>/dev/null) || continue
        ! grep -qsF "${file%.pid}" "/proc/$pid/cmdline" || kill "$pid" 2>/dev/null
    done
    return 0
}

# The page links to addresses that only the Pis' network has. This script loads the page's own, and
# points a link to its forwarded port just before the link is used.
write_page_script() {
    cat >"$dir/links.js" <<TEXT
document.head.append(Object.assign(document.createElement("script"), {src: "/own.js"}));
for (const type of ["pointerover", "pointerdown", "click"])
  document.addEventListener(type, (event) => {
    const link = event.target.closest("a[href^=http]");
    if (link)
      link.href = link.href
        .replace(/^https?:..([^/]+)[.]local[/]/, "$(app_url "\$1")")
        .replace("//$(lab_address pi1):8800/", "//127.0.0.1:$port/")
        .replace("//$(lab_address pi2):8800/", "//127.0.0.1:$((port + 2))/");
  }, true);
TEXT
}

# forward_page PI PORT
forward_page() {
    forward "$1" "$2" "$1" 8800
    cat <<TEXT
    mode http
    option http-no-delay
    errorfile 503 /dev/null # a browser stops reconnecting to a stream that has answered with an error
    http-request return content-type text/javascript file $dir/links.js if { path /app.js }
    http-request set-path /app.js if { path /own.js }
TEXT
}

forward_pages() {
    write_page_script
    {
        forward_page pi1 "$port"
        forward_page pi2 $((port + 2))
    } | start_forwards pages
}

# free_port PORT: it, or the next that nobody has here.
free_port() {
    local free=$1
    while port_taken "$free"; do free=$((free + 1)); done
    echo "$free"
}

has_grafana() {
    [[ -d /usr/share/grafana ]]
}

add_here() {
    (cd "$dir/desired" && GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 ctl pi1 add "$@") >>"$dir/logins" 2>&1
}

# In the demo's working copy, the entries of the catalogue replace the example's apps, which are off.
# Scrapes come faster, so that nobody waits for the first curves.
add_monitoring() {
    git_here config user.name "Covey demo" && git_here config user.email demo@covey.invalid || return
    add_here smartbiz orders prometheus || return
    ! has_grafana || add_here grafana --node pi2 || return
    sed -i 's/_interval: 30s/_interval: 5s/' "$dir/desired/apps/prometheus/files/prometheus.yml"
    git_here commit -q -a -m "scrape every 5 seconds"
}

forward_monitoring() {
    prometheus=$(free_port 9090)
    alertmanager=$(free_port 9093)
    grafana=$(free_port 3000)
    {
        forward_name prometheus "$prometheus"
        forward_name alertmanager "$alertmanager"
        forward grafana "$grafana" pi2 3000
    } | start_forwards monitoring
    printf '%q=%q\n' prometheus "$prometheus" shop_address "$(front_address)" >>"$record"
}

say_monitoring() {
    cat <<TEXT
  Prometheus             http://127.0.0.1:$prometheus/targets   Alertmanager: http://127.0.0.1:$alertmanager/
  every dashboard        $again dashboards        (all have data after a minute)
  the database's pair    $again orders            and meanwhile: $again kill pi1 (or pi2)
  passwords              $dir/logins
TEXT
    if has_grafana; then
        echo "  Grafana                http://127.0.0.1:$grafana/   user admin"
    fi
}

# shop METHOD PATH [BODY [KEY]]: the shop's reply, as the client gets it through the reverse proxy.
shop() {
    at client curl -sfk --max-time 8 -u "$shop_login" --resolve "smartbiz.local:443:$shop_address" \
        -X "$1" "https://smartbiz.local/api$2" \
        ${3:+-H "Content-Type: application/json" -H "Idempotency-Key: ${4:-}" -d "$3"}
}

# shop_create PATH BODY: repeats the request under one key until it is acknowledged, and prints the id.
shop_create() {
    local key reply
    key=$(</proc/sys/kernel/random/uuid)
    until reply=$(shop POST "$1" "${2//KEY/$key}" "$key"); do sleep 0.2; done
    jq .id <<<"$reply"
}

# One order a second until Ctrl-C. Each takes one piece of a new article, so the stock shows whether
# an order was lost or doubled.
place_orders() {
    local stock=1000000 count=0 article customer order began waited left
    [[ -n ${prometheus:-} ]] || die 4 "this demo has no shop: start it with --monitoring"
    shop_login=$(read_login smartbiz)
    article=$(shop_create /articles "{\"name\": \"Tea\", \"price_cents\": 450, \"stock\": $stock}")
    customer=$(shop_create /customers '{"name": "Ann", "email": "KEY@example.org"}')
    while :; do
        began=$(now_ms)
        order=$(shop_create /orders "{\"customer_id\": $customer, \"article_id\": $article, \"quantity\": 1}")
        waited=$(($(now_ms) - began)) count=$((count + 1))
        until left=$(shop GET "/articles/$article" | jq -e .stock); do sleep 0.2; done
        echo "order $order after $waited ms: $count acknowledged, $((stock - left)) in the database; $(pair_state)"
        sleep 1
    done
}

pair_state() {
    local pi
    for pi in "${LAB_PIS[@]}"; do
        value "$pi" '.pairs[0] | "primary \(.primary), \(.state)"' status && return
    done
    return 0
}

# panel_values QUERY...: a line for each, which is empty while there is nothing. It takes one jq for
# all, because jq 1.6 starts slowly.
panel_values() {
    local query
    for query; do
        curl -sfG --max-time 5 "http://127.0.0.1:$prometheus/api/v1/query" --data-urlencode "query=$query" || echo '{}'
    done | jq -r '
        [.data.result[]? | select(.value[1] != "NaN")
         | (.metric | del(.__name__, .job, .app) | if length > 1 then del(.instance) else . end) as $labels
         | ([$labels[]] | join(" ")) as $of
         | (.value[1] | tonumber * 1000 | round / 1000 | tostring) + (if $of == "" then "" else " (\($of))" end)]
        | if length > 4 then .[:4] + ["… \(length) in all"] else . end | join(", ")'
}

# What Grafana shows of each panel, as text.
show_dashboards() {
    local file rows values i
    [[ -n ${prometheus:-} ]] || die 4 "this demo has no Prometheus: start it with --monitoring"
    for file in "$here"/catalog/grafana/files/*.json; do
        printf '\n%s%s%s\n' "$bold" "$(jq -r .title "$file")" "$plain"
        mapfile -t rows < <(jq -r '.panels[] | .title as $title | .targets[]?
            | (.legendFormat // "" | if . == "" or contains("{{") then "" else ": " + . end) as $legend
            | [$title + $legend, .expr] | join("\t")' "$file")
        mapfile -t values < <(panel_values "${rows[@]#*$'\t'}")
        for i in "${!rows[@]}"; do printf '  %-44s %s\n' "${rows[i]%%$'\t'*}" "${values[i]:-}"; done
    done
}
