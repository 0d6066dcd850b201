#include "agent/network/proxy/plan/sign_in.h"

#include <ctype.h>
#include <string.h>

#define IDLE_MAX 32 /* connections that are kept for further questions */
#define TRIES_MAX 3
#define ADDRESS "abns@covey-sign-in" /* a UNIX socket takes a third of the time of TCP */

/* ---- the script ---- */

/* HAProxy writes the names of headers in lower case. */
static const char script_question[] =
    "local framing = {connection = true, ['content-length'] = true, ['keep-alive'] = true,\n"
    "    ['transfer-encoding'] = true, upgrade = true}\n"
    "-- Clients cannot tell the service which host, path or method it is asked about.\n"
    "local withheld = {expect = true, host = true, te = true, ['x-covey-service'] = true,\n"
    "    ['x-forwarded-for'] = false, ['x-forwarded-proto'] = false}\n"
    "local function is_withheld(name)\n"
    "    local known = framing[name] or withheld[name]\n"
    "    if known ~= nil or name:byte() ~= ('x'):byte() then return known end\n"
    "    return name:find('^x.forwarded.') or name:find('^x.original.')\n"
    "        or name:find('^x.rewrite.')\n"
    "end\n"
    "-- A pattern, or HAProxy's regsub, would be slow on a long cookie.\n"
    "local function make_question(txn, route)\n"
    "    local fetch = txn.sf\n"
    "    local head, kept, from, at = fetch:req_hdrs(), '', 1, 1\n"
    "    while at < #head - 1 do\n"
    "        local last = head:find('\\n', at, true)\n"
    "        if is_withheld(head:sub(at, head:find(':', at, true) - 1)) then\n"
    "            kept, from = kept .. head:sub(from, at - 1), last + 1\n"
    "        end\n"
    "        at = last + 1\n"
    "    end\n"
    "    return route.start .. txn:get_var('txn.host') .. '\\r\\nx-forwarded-method: '\n"
    "        .. fetch:method() .. '\\r\\nx-forwarded-uri: ' .. fetch:pathq() .. '\\r\\n'\n"
    "        .. kept .. head:sub(from)\n"
    "end\n"
    "-- Returns nil if the body is too long or incomplete.\n"
    "local function read_body(socket, length, chunked)\n"
    "    if not chunked then\n"
    "        if not length or length > BYTES then return nil end\n"
    "        local body = length > 0 and socket:receive(length) or ''\n"
    "        return #body == length and body or nil\n"
    "    end\n"
    "    local body = ''\n"
    "    while true do\n"
    "        local size = tonumber(socket:receive('*l') or '', 16)\n"
    "        local chunk = size and #body + size <= BYTES and socket:receive(size + 2)\n"
    "        if not chunk or #chunk ~= size + 2 or chunk:sub(-2) ~= '\\r\\n' then return nil end\n"
    "        if size == 0 then return body end\n"
    "        body = body .. chunk:sub(1, size)\n"
    "    end\n"
    "end\n"
    "-- The answer is a list of names and values, with the fields status and body.\n"
    "local function exchange(socket, question)\n"
    "    local line = socket:send(question) and socket:receive('*l')\n"
    "    local status = tonumber((line or ''):match('^HTTP/1%.%d ([2-5]%d%d)') or '')\n"
    "    local answer = {status = status}\n"
    "    local length, chunked = (status == 204 or status == 304) and 0, false\n"
    "    while status do\n"
    "        line = socket:receive('*l')\n"
    "        if line == '' then\n"
    "            answer.body = read_body(socket, length, chunked)\n"
    "            return answer\n"
    "        end\n"
    "        local colon = line and line:find(':', 1, true)\n"
    "        if not colon then return nil end\n"
    "        local name, value = line:sub(1, colon - 1), line:sub(colon + 2)\n"
    "        if name == 'content-length' then length = length or tonumber(value) end\n"
    "        chunked = chunked or name == 'transfer-encoding'\n"
    "        if not framing[name] then\n"
    "            answer[#answer + 1] = name\n"
    "            answer[#answer + 1] = value\n"
    "        end\n"
    "    end\n"
    "end\n";

static const char script_connections[] =
    "local function now()\n"
    "    local time = core.now()\n"
    "    return time.sec + time.usec / 1e6\n"
    "end\n"
    "-- A connection is used again only after its answer was read to the end, so no request\n"
    "-- can get the answer to another. An idle one may have been closed meanwhile, and 502\n"
    "-- means that a replica has exited. All tries share one deadline.\n"
    "local idle = {}\n"
    "local function ask(question)\n"
    "    local socket, deadline, left = table.remove(idle), now() + SECONDS, SECONDS\n"
    "    for try = 1, TRIES do\n"
    "        if not socket then\n"
    "            socket = core.tcp()\n"
    "            socket:settimeout(left)\n"
    "            socket:connect(ADDRESS)\n"
    "        else\n"
    "            socket:settimeout(left) -- HAProxy 2.6 would count the idle time too\n"
    "        end\n"
    "        local answer = exchange(socket, question)\n"
    "        if answer and answer.body and #idle < IDLE then\n"
    "            idle[#idle + 1] = socket\n"
    "        else\n"
    "            socket:close()\n"
    "        end\n"
    "        if answer and (answer.status ~= 502 or try == TRIES) then return answer end\n"
    "        socket, left = nil, math.min(deadline - now(), SECONDS)\n"
    "        if left < 0.1 then return nil end\n"
    "    end\n"
    "end\n";

static const char script_answer[] =
    "local function admit(txn, route, answer)\n"
    "    local cookies\n"
    "    for i = 1, #answer, 2 do\n"
    "        local name, value = answer[i], answer[i + 1]\n"
    "        if name == route.user then txn:set_var('txn.user', value) end\n"
    "        if route.headers[name] then txn.http:req_add_header(name, value) end\n"
    "        if name == 'set-cookie' then cookies = (cookies or '') .. value .. '\\n' end\n"
    "    end\n"
    "    if cookies then txn:set_var('txn.cookies', cookies) end\n"
    "    txn:set_var('txn.passed', true)\n"
    "end\n"
    "core.register_action('sign_in', {'http-req'}, function(txn)\n"
    "    local route = routes[txn:get_var('txn.route')]\n"
    "    local answer = ask(make_question(txn, route))\n"
    "    if answer and answer.status < 300 then return admit(txn, route, answer) end\n"
    "    txn:set_priv(answer)\n"
    "end)\n"
    "local no_answer = {'content-type', 'text/plain', 'retry-after', '2', status = 503,\n"
    "    body = 'The sign-in service does not answer. See agentctl status.\\n'}\n"
    "-- HAProxy resets a request that it has not read to the end, and clients then drop the\n"
    "-- answer. A body without a length may never end.\n"
    "core.register_service('sign_in_refusal', 'http', function(applet)\n"
    "    local answer = applet:get_priv() or no_answer\n"
    "    local left = tonumber((applet.headers['content-length'] or {})[0] or 0)\n"
    "    while left > 0 and left <= UPLOAD do\n"
    "        local part = applet:receive(math.min(left, 16384))\n"
    "        left = #part > 0 and left - #part or 0\n"
    "    end\n"
    "    applet:set_status(answer.status)\n"
    "    for i = 1, #answer, 2 do applet:add_header(answer[i], answer[i + 1]) end\n"
    "    applet:add_header('content-length', #(answer.body or ''))\n"
    "    applet:start_response()\n"
    "    applet:send(answer.body or '')\n"
    "end)\n"
    "-- The service may have renewed the session.\n"
    "core.register_action('sign_in_cookies', {'http-res'}, function(txn)\n"
    "    for cookie in txn:get_var('txn.cookies'):gmatch('[^\\n]+') do\n"
    "        txn.http:res_add_header('set-cookie', cookie)\n"
    "    end\n"
    "end)\n";

bool proxy_sign_in_is_used(const struct proxy_plan *plan)
{
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].route->forward != NULL)
            return true;
    return false;
}

/* Appends the name of a header in lower case, with @dash for each '-'. */
static void put_header(struct text *out, const char *name, char dash)
{
    for (; *name != '\0'; name++)
        text_put(out, "%c", *name == '-' ? dash : tolower((unsigned char)*name));
}

/* The path is a user's text, so each of its bytes is escaped. oauth2-proxy sends the user back to
 * X-Forwarded-Host only if Host differs from it. */
static void put_settings(const struct desired_route *route, struct text *out)
{
    const struct desired_forward *forward = route->forward;

    text_put(out, "routes['%s'] = {start = 'GET ", route->name);
    for (const char *c = forward->path; *c != '\0'; c++)
        text_put(out, "\\x%02x", (unsigned char)*c);
    text_put(out,
             " HTTP/1.1\\r\\nhost: localhost\\r\\nx-covey-service: %s.%s\\r\\n"
             "x-forwarded-host: ",
             forward->workload, forward->port);
    text_put(out, "', user = '");
    put_header(out, forward->user_header, '-');
    text_put(out, "', headers = {");
    for (size_t i = 0; forward->headers != NULL && forward->headers[i] != NULL; i++) {
        text_put(out, "['");
        put_header(out, forward->headers[i], '-');
        text_put(out, "'] = true, ");
    }
    text_put(out, "}}\n");
}

void proxy_sign_in_put_script(const struct proxy_plan *plan, struct text *out)
{
    if (!proxy_sign_in_is_used(plan))
        return;
    text_put(out,
             "local ADDRESS, SECONDS, BYTES, UPLOAD, IDLE, TRIES = '" ADDRESS
             "', %d, %d, %d, %d, %d\n"
             "local routes = {}\n",
             PROXY_SIGN_IN_S, PROXY_SIGN_IN_BYTES, PROXY_SIGN_IN_UPLOAD_BYTES, IDLE_MAX, TRIES_MAX);
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].route->forward != NULL)
            put_settings(plan->policies[i].route, out);
    text_put(out, "%s%s%s", script_question, script_connections, script_answer);
}

/* ---- HAProxy configuration ---- */

void proxy_sign_in_put_global(const struct proxy_plan *plan, struct text *out)
{
    if (proxy_sign_in_is_used(plan))
        text_put(out, "global\n    lua-load " PROXY_SIGN_IN_FILE "\n");
}

/* Appends a regular expression for the headers that the service sets. Many programs read '_' as
 * '-'. */
static void put_headers(const struct desired_forward *forward, struct text *out)
{
    put_header(out, forward->user_header, '.');
    for (size_t i = 0; forward->headers != NULL && forward->headers[i] != NULL; i++) {
        text_put(out, "|");
        put_header(out, forward->headers[i], '.');
    }
}

/* The script repeats a question itself, which saves HAProxy's copy of it. It gets only the headers
 * that it needs, because it is slow at reading them. */
void proxy_sign_in_put_sections(const struct proxy_plan *plan, struct text *out)
{
    if (!proxy_sign_in_is_used(plan))
        return;
    text_put(out, "frontend sign_in from base\n"
                  "    bind " ADDRESS "\n"
                  "    http-request disable-l7-retry\n"
                  "    http-request set-var(txn.host) req.hdr(host)\n"
                  "    http-response del-header '^(?!(content-length|transfer-encoding|set-cookie");
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].route->forward != NULL) {
            text_put(out, "|");
            put_headers(plan->policies[i].route->forward, out);
        }
    text_put(out, ")$)' -m reg if { status lt 300 }\n    default_backend no_sign_in\n");
    for (size_t i = 0; i < plan->service_count; i++)
        if (plan->services[i].signs_in)
            text_put(out, "    use_backend %s if { req.hdr(x-covey-service) -m str %s }\n",
                     plan->services[i].name, plan->services[i].name);
    text_put(out,
             "backend no_sign_in from base\n    http-request use-service lua.sign_in_refusal\n");
}

/* A signed-in request takes HAProxy several times as long as another, so the copy for a retry ends
 * at a lower rate than in config.c. */
static const char rules[] =
    "    acl signs var(txn.signs) -m found\n"
    "    http-request lua.sign_in if signs\n"
    "    http-request use-service lua.sign_in_refusal if signs !{ var(txn.passed) -m found }\n"
    "    http-request disable-l7-retry if signs { fe_req_rate gt 1000 }\n"
    "    http-response lua.sign_in_cookies if { var(txn.cookies) -m found }\n";

/* The program believes the service's headers on all of its Routes and paths, also the open ones. */
void proxy_sign_in_put_rules(const struct proxy_plan *plan, struct text *out)
{
    if (!proxy_sign_in_is_used(plan))
        return;
    for (size_t i = 0; i < plan->policy_count; i++) {
        const struct desired_route *route = plan->policies[i].route;

        if (route->forward == NULL)
            continue;
        text_put(out, "    http-request del-header '^(");
        put_headers(route->forward, out);
        text_put(out, ")$' -m reg if { var(txn.to) -m beg %s. }\n", route->workload);
    }
    text_put(out, "%s", rules);
}
