#!/bin/bash
# Checks the rules of CONTRIBUTING.md that a machine can see: which folder may include which, where each
# library is used, what pure files may not call, what a 32-bit time_t forbids, where agentctl sleeps and decides, and
# how long a file may be.
#
#   tests/check_layers.sh [ROOT]       prints each breach as file:line: what; 1 if there is one
#   tests/check_layers.sh --self-test  breaks each rule once and sees it found
set -euo pipefail
export LC_ALL=C

LINES_MAX=600

# Longer files, each with what keeps it from being split. Keep this list short.
long_files() {
    cat <<'TEXT'
tests/unit/proto/test_channel.c one fixture of two channels; every test needs it
tests/unit/proto/test_record.c one fixture of tables that talk; every test needs it
tests/unit/core/test_supervise.c one fixture; every test needs it
TEXT
}

# A file includes only from its own folder and from folders on an earlier line. Names joined by + count
# as one folder. A name that ends in a dot is one module. A subfolder that is not listed belongs to
# its parent.
export FOLDERS='
proto/base
proto/wire
proto/join proto/keys proto/member proto/record proto/lease
store agent/sys agent/http
agent/supervisor/overlay
agent/network/net agent/supervisor/query_limits agent/supervisor/seccomp agent/supervisor/shim
agent/desired
agent/desired/settings agent/supervisor/image/interface. agent/supervisor/image/dockerfile
agent/desired/parse agent/desired/config agent/supervisor/process agent/network/container
agent/deploy/builds/helper agent/supervisor/image
agent/core/machine agent/core/revision
agent/core/core.+agent/core/event.+agent/core/effect.+agent/core/outbox.+agent/core/status.h+agent/core/status_disk.h
agent/core/flock agent/core/health
agent/core/commit agent/core/data
agent/core/address
agent/core/work
agent/core
agent/data/listing. agent/k3s/k3s.h
agent/data/restore
agent/runtime
agent/daemon/web agent/supervisor/instance agent/network/vip agent/runtime/jobs
agent/deploy/git agent/supervisor/logs agent/data/folders agent/data/disks agent/deploy/prerequisites agent/k3s/storage
agent/supervisor/logs/ship agent/cluster/link agent/cluster/persist agent/deploy/builds
agent/cluster/trust agent/data/copy agent/deploy/builds/peers agent/network/certificates
agent/k3s/install agent/k3s/manifest
agent/k3s/client agent/k3s/rules
agent/k3s/reconcile
agent/k3s/adopt
agent/k3s
agent/network/proxy/plan agent/data/machine
agent/data agent/network/proxy agent/network/mdns agent/supervisor/one_off agent/daemon/system
agent/network/policy
agent/daemon
agent/main.+agent/no_tls.
tools/agentctl/lib tools/agentctl/generate
tools/agentctl/repository/branch tools/agentctl/apps/catalog/catalog. tools/agentctl/login
tools/agentctl/data tools/agentctl/repository/progress
tools/agentctl/repository/files
tools/agentctl/generate/compose tools/agentctl/data/disks/disk_view.
tools/agentctl/apps/change+tools/agentctl/apps/push tools/agentctl/apps/one_off tools/agentctl/status tools/agentctl/k3s tools/agentctl/login/cmd_ssh_key.
tools/agentctl/data/disks tools/agentctl/login/cmd_shell. tools/agentctl/nodes/backup_file.
tools/agentctl/data/offsite tools/agentctl/apps/compose
tools/agentctl/apps/store
tools/agentctl/apps/catalog tools/agentctl/status/doctor tools/agentctl/worker/k3s
tools/agentctl/data/db tools/agentctl/nodes tools/agentctl/repository tools/agentctl/apps
tools/agentctl/data/points
tools/agentctl/data/cmd_data. tools/agentctl/data/db/cmd_db. tools/agentctl/data/restore tools/agentctl/apps/image tools/agentctl/worker/points
tools/agentctl/worker
tools/agentctl tools/schema workloads'

# "FILES: ALL THAT THEY MAY INCLUDE", for what must use less than the order above allows.
export RESTRICTED='
store/: proto/base/|store/
agent/supervisor/shim/: proto/base/|agent/sys/|agent/supervisor/(overlay|shim)/
agent/daemon/web/: proto/base/|agent/desired/(hardware/storage|policy/(policy|precautions)|results)\.h|agent/data/listing\.h|agent/(core|daemon/web|sys)/|agent/http/server\.h
agent/k3s/(adopt|client|manifest|reconcile|rules)/: proto/base/|agent/(k3s|sys)/|agent/desired/(rank|roots|parse/sources)\.h
workloads/: proto/base/|workloads/|agent/sys/|agent/http/server\.h
tools/: proto/(base|wire|join|keys)/|agent/desired/([^c]|c[^o]|config/config_written\.h)|agent/data/listing\.h|agent/data/restore/|agent/supervisor/logs/line_json\.h|agent/supervisor/overlay/spec\.h|agent/supervisor/image/(interface\.h|dockerfile/)|agent/sys/namespaces/|agent/k3s/k3s\.h|agent/(sys|data|data/copy|deploy/git/(objects|releases)|k3s/(storage|install))/os_|agent/(cluster|deploy|network|supervisor)/[a-z]+/os_|tools/'

# "HEADER: FILES THAT MAY INCLUDE IT".
export LIBRARIES='
sodium\.h: proto/(wire|join|keys)/
openssl/.*: agent/(k3s/manifest/sops|network/certificates/helper)/
archive(_entry)?\.h: agent/supervisor/image/os_(archive|unpack)
seccomp\.h: agent/supervisor/seccomp/
avahi-.*\.h: agent/network/mdns/agent-names
msgpack\.h: proto/wire/codec
sqlite3\.h: store/|agent/data/copy/instant/os_sqlite|agent/data/copy/instant/os_overwrite|tools/agentctl/apps/one_off/os_database
uv\.h: .*/uv_|agent/(runtime|cluster/[a-z]+|daemon(/api|/api/[a-z]+|/space)?)/[^o/][^/]*$|agent/main\.c
yaml\.h: agent/(desired/|k3s/manifest/document)|tools/agentctl/k3s/kube_file
jansson\.h: agent/(data|daemon/(api|web)|runtime/jobs|supervisor/(image|logs|one_off)|k3s)/|tools/|workloads/
microhttpd\.h: agent/http/
libpq-fe\.h: workloads/(lib/pg|smartbiz-(api|move-in))/
libmnl/.*: agent/network/(net|vip)/os_
expat\.h: workloads/smartbiz-api/sheets/xml_part
zlib\.h: workloads/smartbiz-api/sheets/zip_read|agent/supervisor/logs/ship/|agent/daemon/web/uv_gzip|agent/k3s/(manifest/os_checkout_chart|rules/helm)
xlsxwriter\.h: workloads/smartbiz-api/
(rabbitmq-c/.*|amqp.*)\.h: workloads/lib/amqp/
curl/.*: workloads/(notify-smtp|alert-sender|lib/mail)/|agent/supervisor/logs/ship/|agent/k3s/(.*/os_|agent-kube)
linux/.*: .*/os_|agent/(network/net|supervisor/shim)/'

# Every file of proto/ and agent/ is pure: it has no clock, no randomness of its own, no files and no
# output, and it includes no header that has. The exceptions are the prefixes os_ and uv_, a program's
# main, and the daemon's own folders.
export IMPURE='/(os_|uv_|agent-|main\.c)|/k3s/k3s\.h'
IMPURE+='|^agent/(runtime|daemon)/[^/]*$|^agent/(cluster|daemon/(api|space))/'
# Files of release b555b41 keep their names, although they have side effects or declare some.
IMPURE+='|^agent/(no_tls\.c|http/|supervisor/shim/(clients|files|life|log|message|processes|sandbox)\.h)'
IMPURE+='|^agent/supervisor/(instance/instance_|logs/page\.)'
export PURE_CALLS='time|clock|clock_gettime|gettimeofday|rand|srand|random|drand48|getrandom|getenv|open|openat|fopen|opendir|stat|lstat|access|rename|unlink|mkdir|read|write|socket|send|recv|printf|fprintf|puts|perror|syslog|sleep|usleep|nanosleep|system|popen|(os|uv|curl)_[a-z_0-9]+'
export PURE_HEADERS='(time|unistd|fcntl|signal|pthread|syslog|poll|dirent|sys/(time|socket|stat|random|timerfd))\.h'
export PURE_HEADERS_BUT='^agent/(core|desired)/.*<signal\.h>' # names of signals are values there

# time_t has 32 bits on a 32-bit Debian 12. Only these files cast to it: a timer, the present or the past.
TIME_T_CASTS='agent/data/copy/os_copies|agent/k3s/client/os_lease|agent/supervisor/shim/os_life'
TIME_T_CASTS+='|workloads/lib/stop|workloads/smartbiz-api/export_table|tools/agentctl/data/points/times'

# agentctl waits in wait_until. These pause once, to measure: between two samples, and for ARP's answers.
SLEEPERS='tools/agentctl/(lib/wait|status/cmd_top|repository/os_address)'

# agentctl's data commands: these files decide, from structs. They neither print, ask the agent nor read options.
DECIDERS='tools/agentctl/(data/(.*decide_[a-z_]*|restore/order|choose|sources?|points/timeline)|worker/points/(journal|decide_[a-z_]*))'
# And these get the agent's answers as structs, so that a mistyped name cannot read as "absent".
TYPED='tools/agentctl/(data|worker)/.*'
# The exceptions are the files that make those structs.
DECODERS='tools/agentctl/(data/(answers|label|points/releases|offsite/decode)|worker/k3s/decode)'

sources() {
    { find proto agent store workloads tools -name '*.[ch]' 2>/dev/null || true; } | sort
}

# shellcheck disable=SC2016 # an awk program
CHECK_SOURCES='
function breach(what) { printf "%s:%d: %s\n", FILENAME, FNR, what }

function is_pure(path) {
    return path ~ /^agent\/core\// || (path ~ /^(proto|agent)\// && path !~ ENVIRON["IMPURE"])
}

# The entry of FOLDERS that the path belongs to, or "".
function folder_of(path,    module) {
    module = path
    sub(/[ch]$/, "", module)
    if (module in folders) return folders[module]
    do {
        if (path in folders) return folders[path]
    } while (sub(/\/[^\/]*$/, "", path))
    return ""
}

function parent(path) { sub(/[^\/]*$/, "", path); return path }

function read_rules(name, rules,    lines, count, i, at) {
    count = split(ENVIRON[name], lines, "\n")
    for (i = 1; i <= count; i++)
        if (at = index(lines[i], ": ")) rules[substr(lines[i], 1, at - 1)] = substr(lines[i], at + 2)
}

# Why this file must not include the header of ours, or "".
function refusal(header,    own, other, files) {
    own = folder_of(FILENAME)
    other = folder_of(header)
    if (own == "" || other == "") return "a folder is missing from FOLDERS in tests/check_layers.sh"
    if (own != other && line_of[other] >= line_of[own]) return other " does not come before " own
    if (pure && !is_pure(header)) return "a file without an os_ or uv_ prefix is pure"
    if (FILENAME ~ /\/os_/ && header ~ /\/uv_/) return "an os_ file does not use the event loop"
    if (header ~ /inside\.h$/ && parent(header) != parent(FILENAME)) return "it is private to its folder"
    if (header ~ /\/k3s\// && header != "agent/k3s/k3s.h" && FILENAME !~ /k3s/)
        return "a file without k3s in its path includes only agent/k3s/k3s.h"
    for (files in restricted)
        if (FILENAME ~ "^(" files ")" && header !~ "^(" restricted[files] ")")
            return "only " restricted[files] " is allowed here"
    return ""
}

BEGIN {
    count = split(ENVIRON["FOLDERS"], lines, "\n")
    for (i = 1; i <= count; i++)
        for (j = split(lines[i], entries, " "); j > 0; j--) {
            line_of[entries[j]] = i
            for (k = split(entries[j], names, "[+]"); k > 0; k--) folders[names[k]] = entries[j]
        }
    read_rules("RESTRICTED", restricted)
    read_rules("LIBRARIES", libraries)
    pure_call = "(^|[^A-Za-z0-9_.>])(" ENVIRON["PURE_CALLS"] ")[ ]*[(]"
}

FNR == 1 { pure = is_pure(FILENAME) }

/^[ \t]*#[ \t]*include/ && match($0, /["<][^">]+/) {
    header = substr($0, RSTART + 1, RLENGTH - 1)
    if (substr($0, RSTART, 1) != "<") {
        if ((why = refusal(header)) != "") breach("must not include \"" header "\": " why)
        next
    }
    for (library in libraries)
        if (header ~ "^(" library ")$" && FILENAME !~ "^(" libraries[library] ")")
            breach("must not include <" header ">: only " libraries[library] " may")
    if (pure && header ~ "^" ENVIRON["PURE_HEADERS"] "$" &&
        (FILENAME " <" header ">") !~ ENVIRON["PURE_HEADERS_BUT"])
        breach("a pure file must not include <" header ">")
    next
}

# Comments and strings may name what is not called.
pure {
    line = $0
    gsub(/"([^"\\]|\\.)*"/, "\"\"", line)
    if (in_comment) {
        if (!sub(/^.*\*\//, "", line)) next
        in_comment = 0
    }
    gsub(/\/\*([^*]|\*[^\/])*\*\//, "", line)
    sub(/\/\/.*/, "", line)
    if (sub(/\/\*.*$/, "", line)) in_comment = 1
    if (match(line, pure_call)) breach("a pure file must not call this: " substr(line, RSTART, RLENGTH) "…")
}'

check_sources() {
    sources | xargs -r awk "$CHECK_SOURCES"
}

# refuse PATTERN WHY: prints each line that matches, of the files that are named on standard input.
refuse() {
    { xargs -r grep -HnE -- "$1" || true; } | cut -d: -f1,2 | sed "s|\$|: $2|"
}

check_time_t() {
    { find CMake* cmake proto agent store workloads tools provisioning -type f ! -name '*.md' \
        2>/dev/null || true; } |
        refuse '(^|[^A-Z]|-D)_TIME_BITS' "_TIME_BITS makes time_t differ from that of Debian's libraries"
    sources | { grep -vE "^($TIME_T_CASTS)\.c$" || true; } |
        refuse '\(time_t\)[^ ]' "time_t may end in 2038: use int64_t and proto/base/calendar.h"
    sources | { grep -E '^(agent|tools)/' || true; } | { grep -v '^agent/sys/os_stat\.c$' || true; } |
        refuse '(^|[^A-Za-z0-9_.>])([fl]?stat|fstatat)\([^2]' \
            "this fails for a file dated after 2038: call its os_ form in agent/sys/os_file.h"
}

check_sleeps() {
    sources | { grep '^tools/agentctl/' || true; } | { grep -vE "^$SLEEPERS\.c$" || true; } |
        refuse '(^|[^A-Za-z0-9_.>])((os_clock_|u|nano|clock_nano)?sleep\(|sigtimedwait\(|poll\(NULL)' \
            "agentctl waits only in wait_until: see tools/agentctl/lib/wait.h"
}

check_failures() {
    sources | { grep -E '^(agent|tools)/' || true; } |
        { grep -Ev '^agent/(daemon/web/status_json|core/commit/report)\.c$' || true; } |
        refuse '(commit\.|commit->|own\.)(health|bad)\b|"givenUp"' \
            "the verdict on a whole commit is only published: read the revisions of the apps"
}

check_decoding() {
    sources | { grep -E '^(agent|tools)/' || true; } |
        refuse 'utf16_|UTF16_' "text is decoded in one place: call unicode_decode or unicode_make_plain"
}

check_decisions() {
    sources | { grep -E "^($DECIDERS)\.c$" || true; } |
        refuse '(^|[^A-Za-z0-9_.>])(f?printf|f?puts|fail|fail_with|usage|confirm|(print|client|os)_[a-z_]+|option_(given|value))\(' \
            "this file only decides: return the decision, and let the command print it"
    sources | { grep -E "^($TYPED)\.c$" | grep -vE "^($DECODERS)\.c$" || true; } |
        refuse '(^|[^A-Za-z0-9_])(member_[a-z]+|json_object_get|listing_text)\(' \
            "decode the answer into a struct, as tools/agentctl/data/answers.c does"
    sources | { grep -E "^($TYPED)\.c$" || true; } |
        refuse 'map_(has|get_text)\([^(),]*, *"' "a fixed name belongs in a decoder, and not in the key of a map"
}

check_lengths() {
    local file count
    {
        find proto agent store workloads tools tests provisioning -name node_modules -prune -o \
            \( -name '*.[ch]' -o -name '*.sh' -o -name '*.py' -o -name '*.js' -o -name '*.mjs' -o \
            -name '*.css' \) -print0 2>/dev/null || true
    } | xargs -0 -r wc -l |
        while read -r count file; do
            if ((count > LINES_MAX)) && [[ $file != total ]] && ! grep -q "^$file " <<<"$(long_files)"; then
                echo "$file:$count: longer than $LINES_MAX lines: split it"
            fi
        done
    long_files | while read -r file _; do
        if [[ -e $file ]] && (($(wc -l <"$file") <= LINES_MAX)); then
            echo "$file:1: is no longer than $LINES_MAX lines: take it off the list of exceptions"
        fi
    done
}

check_tree() {
    local breaches
    cd "$1"
    breaches=$(check_sources && check_time_t && check_sleeps && check_failures && check_decisions &&
        check_decoding && check_lengths)
    if [[ -n $breaches ]]; then
        echo "$breaches"
        return 1
    fi
}

# breaks FILE LINE...: a tree with this one file must be refused.
breaks() {
    local tree status=0
    tree=$(mktemp -d)
    mkdir -p "$tree/$(dirname "$1")"
    printf '%s\n' "${@:2}" >"$tree/$1"
    (check_tree "$tree") >"$tree/out" 2>&1 || status=$?
    if ((status == 0)) || ! grep -q "^$1:" "$tree/out"; then
        echo "self-test: not found in $1: ${*:2:1}"
        failed=1
    fi
    rm -rf "$tree"
}

# holds FILE LINE...: a tree with this one file is good.
holds() {
    local tree
    tree=$(mktemp -d)
    mkdir -p "$tree/$(dirname "$1")"
    printf '%s\n' "${@:2}" >"$tree/$1"
    (check_tree "$tree") || {
        echo "self-test: wrongly found in $1: ${*:2:1}"
        failed=1
    }
    rm -rf "$tree"
}

self_test() {
    local failed=0 long
    breaks proto/base/x.c '#include "proto/wire/keys.h"'
    breaks proto/lease/x.c '#include "proto/member/member.h"'
    breaks agent/core/x.c '#include "agent/sys/os_clock.h"'
    breaks agent/core/machine/x.c '#include "agent/core/core.h"'
    breaks agent/core/flock/x.c '#include "agent/core/commit/commits.h"'
    breaks agent/core/commit/x.c '#include "agent/core/address/addresses.h"'
    breaks agent/core/address/x.c '#include "agent/core/work/work.h"'
    breaks agent/core/work/x.c '#include "agent/core/node.h"'
    breaks agent/cluster/link/os_x.c '#include "agent/cluster/link/uv_link.h"'
    breaks agent/network/proxy/plan/plan.c '#include "agent/sys/os_child.h"'
    breaks agent/network/proxy/plan/plan.c '    x = time(NULL);'
    breaks agent/k3s/rules/x.c '#include "agent/k3s/client/os_api.h"'
    breaks agent/k3s/reconcile/x.c '    os_api_get(api);'
    breaks tools/agentctl/data/restore/decide_x.c '    printf("x");'
    breaks tools/agentctl/data/restore/x.c '    if (member_is(label, "reason", "push"))'
    breaks tools/agentctl/worker/points/x.c '    x = json_object_get(journal, "of");'
    breaks tools/agentctl/data/offsite/recovery/x.c '    x = member_true(plan, "retries");'
    breaks tools/agentctl/worker/k3s/x.c '    x = map_get_text(pod, "name");'
    breaks agent/daemon/x.c '#include "agent/k3s/uv_k3s.h"'
    breaks tools/agentctl/data/x.c '#include "agent/k3s/storage/os_storage.h"'
    breaks agent/network/vip/uv_x.c '#include "agent/daemon/agent.h"'
    breaks agent/daemon/web/x.c '#include "store/store.h"'
    breaks agent/runtime/journal.c '#include "agent/cluster/persist/persist.h"'
    breaks agent/cluster/persist/x.c '#include "agent/cluster/link/wire.h"'
    breaks agent/cluster/link/x.c '#include "agent/cluster/trust/trust.h"'
    breaks agent/cluster/trust/x.c '#include "agent/daemon/executor.h"'
    breaks agent/daemon/api/x.c '#include "agent/cluster/trust/inside.h"'
    breaks agent/new/os_x.c '#include "proto/base/err.h"'
    breaks workloads/x.c '#include "agent/core/node.h"'
    breaks workloads/x.c '#include "agent/http/server_inside.h"'
    breaks workloads/lib/x.c '#include <microhttpd.h>'
    breaks proto/new/x.c '#include "proto/base/err.h"'
    breaks agent/core/x.c '#include <sodium.h>'
    breaks proto/member/x.c '#include <msgpack.h>'
    breaks agent/daemon/x.c '#include <sqlite3.h>'
    breaks agent/sys/os_x.c '#include <uv.h>'
    breaks agent/core/x.c '#include <time.h>'
    breaks agent/desired/x.c '    x = time(NULL);'
    breaks proto/member/x.c '/* a */ y = rand() /* b */;'
    breaks agent/core/x.c '/* one' ' two */ printf("x");'
    breaks cmake/x.cmake 'add_compile_definitions(_TIME_BITS=64)'
    breaks workloads/dev/x.mk 'compile := cc -D_TIME_BITS=64'
    breaks workloads/x.c '    seconds = (time_t)days * 86400;'
    breaks tools/agentctl/x.c '    if (lstat(path, &info) != 0)'
    breaks tools/agentctl/data/x.c '        os_clock_sleep(POLL_MS);'
    breaks tools/agentctl/x.c '    sleep(1);'
    breaks agent/daemon/web/page_x.c '    put(node->commit.bad);'
    breaks agent/core/health/x.c '    return node->commit.health != 0;'
    breaks agent/desired/x.c '    if (utf16_has_bom(bytes, size))'
    mapfile -t long < <(seq $((LINES_MAX + 1)))
    breaks agent/sys/os_x.c "${long[@]}"
    holds agent/core/x.c '/* time(NULL) is not called, nor' ' * rand() */' 'x = "open(";' 'node->write(1);' \
        'snprintf(a);' '#include "proto/base/err.h"' '#include <string.h>'
    holds workloads/lib/x.c '#include "agent/http/server.h"'
    ((failed == 0)) && echo "the rules are seen when they are broken"
}

if [[ ${1:-} == --self-test ]]; then
    self_test
else
    check_tree "${1:-$(dirname "${BASH_SOURCE[0]}")/..}" && echo "the layers hold"
fi
