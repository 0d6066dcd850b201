#include "agent/door/plan/sign_in.h"

#include <ctype.h>
#include <string.h>

#include "agent/door/plan/config.h"

#define IDLE_MAX 32 /* connections that are kept for further questions */

/* ---- the script ---- */

/* HAProxy writes the names of headers in lower case. */
static const char script_question[] =
    "local framing = {connection = true, ['content-length'] = true, ['keep-alive'] = true,\n"
    "    ['transfer-encoding'] = true, upgrade = true}\n"
    "-- Whether a header is left out of the question. Clients cannot tell the service which host, "
    "path\n"
    "-- or method it is asked about.\n"
    "local withheld = setmetatable({expect = true, host = true, te = true, ['x-covey-service'] = "
    "true,\n"
    "    ['x-forwarded-for'] = false, ['x-forwarded-proto'] = false}, {__index = function(_, "
    "name)\n"
    "    return framing[name] or name:find('^x.forwarded.') or name:find('^x.original.')\n"
    "        or name:find('^x.rewrite.')\n"
    "end})\n"
    "-- oauth2-proxy sends the user back to X-Forwarded-Host only if Host differs from it.\n"
    "local function make_question(txn, route)\n"
    "    local fetch = txn.sf\n"
    "    local text = 'GET ' .. route.path .. ' HTTP/1.1\\r\\nhost: "
    "localhost\\r\\nx-covey-service: '\n"
    "        .. route.service .. '\\r\\nx-forwarded-host: ' .. txn:get_var('txn.host')\n"
    "        .. '\\r\\nx-forwarded-method: ' .. fetch:method()\n"
    "        .. '\\r\\nx-forwarded-uri: ' .. fetch:pathq() .. '\\r\\n'\n"
    "    local head, at = fetch:req_hdrs(), 1\n"
    "    while true do\n"
    "        local colon, last = head:find(':', at, true), head:find('\\n', at, true)\n"
    "        if not colon then return text .. '\\r\\n' end\n"
    "        if not withheld[head:sub(at, colon - 1)] then text = text .. head:sub(at, last) end\n"
    "        at = last + 1\n"
    "    end\n"
    "end\n"
    "-- Returns nil if the body is too long or incomplete.\n"
    "local function read_body(socket, length, chunked)\n"
    "    if not chunked then\n"
    "        return length == 0 and '' or length and length <= BYTES and socket:receive(length) or "
    "nil\n"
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
    "    local answer = {status = tonumber((line or ''):match('^HTTP/1%.%d ([2-5]%d%d)') or '')}\n"
    "    local length, chunked = (answer.status == 204 or answer.status == 304) and 0, false\n"
    "    while answer.status do\n"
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

static const char script_answer[] =
    "-- A connection is used again only after its answer was read to the end, so no request can "
    "get the\n"
    "-- answer to another. An idle one may have been closed meanwhile.\n"
    "local idle = {}\n"
    "local function ask(question)\n"
    "    local socket = table.remove(idle)\n"
    "    local answer = socket and exchange(socket, question)\n"
    "    if not answer then\n"
    "        if socket then socket:close() end\n"
    "        socket = core.tcp()\n"
    "        socket:settimeout(SECONDS)\n"
    "        answer = socket:connect('127.0.0.1', PORT) and exchange(socket, question)\n"
    "    end\n"
    "    if answer and answer.body and #idle < IDLE then idle[#idle + 1] = socket else "
    "socket:close() end\n"
    "    return answer\n"
    "end\n"
    "local function refuse(txn, answer)\n"
    "    local reply = txn:reply()\n"
    "    reply:set_status(answer.status)\n"
    "    for i = 1, #answer, 2 do reply:add_header(answer[i], answer[i + 1]) end\n"
    "    reply:set_body(answer.body or '')\n"
    "    txn:done(reply)\n"
    "end\n"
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
    "    if not answer then return end\n"
    "    if answer.status < 300 then admit(txn, route, answer) else refuse(txn, answer) end\n"
    "end)\n"
    "-- The service may have renewed the session.\n"
    "core.register_action('sign_in_cookies', {'http-res'}, function(txn)\n"
    "    for cookie in txn:get_var('txn.cookies'):gmatch('[^\\n]+') do\n"
    "        txn.http:res_add_header('set-cookie', cookie)\n"
    "    end\n"
    "end)\n";

bool door_sign_in_is_used(const struct door_plan *plan)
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

/* The path is a user's text, so each of its bytes is escaped. */
static void put_settings(const struct desired_route *route, struct text *out)
{
    const struct desired_forward *forward = route->forward;

    text_put(out, "routes['%s'] = {service = '%s.%s', path = '", route->name, forward->workload,
             forward->port);
    for (const char *c = forward->path; *c != '\0'; c++)
        text_put(out, "\\x%02x", (unsigned char)*c);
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

void door_sign_in_put_script(const struct door_plan *plan, struct text *out)
{
    if (!door_sign_in_is_used(plan))
        return;
    text_put(out, "local PORT, SECONDS, BYTES, IDLE = %d, %d, %d, %d\nlocal routes = {}\n",
             DOOR_PORT_SIGN_IN, DOOR_SIGN_IN_S, DOOR_SIGN_IN_BYTES, IDLE_MAX);
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].route->forward != NULL)
            put_settings(plan->policies[i].route, out);
    text_put(out, "%s%s", script_question, script_answer);
}

/* ---- HAProxy configuration ---- */

#define NO_ANSWER                                                                                  \
    "    http-request return status 503 content-type text/plain hdr Retry-After 2 string \"The "   \
    "sign-in service does not answer. See agentctl status.\\n\""

void door_sign_in_put_global(const struct door_plan *plan, struct text *out)
{
    if (door_sign_in_is_used(plan))
        text_put(out, "global\n    lua-load " DOOR_SIGN_IN_FILE "\n");
}

void door_sign_in_put_sections(const struct door_plan *plan, struct text *out)
{
    if (!door_sign_in_is_used(plan))
        return;
    text_put(out,
             "frontend sign_in from base\n"
             "    bind 127.0.0.1:%d\n"
             "    http-request set-var(txn.host) req.hdr(host)\n"
             "    default_backend no_sign_in\n",
             DOOR_PORT_SIGN_IN);
    for (size_t i = 0; i < plan->service_count; i++)
        if (plan->services[i].signs_in)
            text_put(out, "    use_backend %s if { req.hdr(x-covey-service) -m str %s }\n",
                     plan->services[i].name, plan->services[i].name);
    text_put(out, "backend no_sign_in from base\n" NO_ANSWER "\n");
}

/* The program believes these headers on all of its Routes and paths, also the open ones. Many
 * programs read '_' as '-'. */
static void put_removal(const struct desired_route *route, struct text *out)
{
    const struct desired_forward *forward = route->forward;

    text_put(out, "    http-request del-header '^(");
    put_header(out, forward->user_header, '.');
    for (size_t i = 0; forward->headers != NULL && forward->headers[i] != NULL; i++) {
        text_put(out, "|");
        put_header(out, forward->headers[i], '.');
    }
    text_put(out, ")$' -m reg if { var(txn.to) -m beg %s. }\n", route->workload);
}

void door_sign_in_put_rules(const struct door_plan *plan, struct text *out)
{
    if (!door_sign_in_is_used(plan))
        return;
    for (size_t i = 0; i < plan->policy_count; i++)
        if (plan->policies[i].route->forward != NULL)
            put_removal(plan->policies[i].route, out);
    text_put(out, "    http-request lua.sign_in if { var(txn.signs) -m found }\n" NO_ANSWER
                  " if { var(txn.signs) -m found } !{ var(txn.passed) -m found }\n"
                  "    http-response lua.sign_in_cookies if { var(txn.cookies) -m found }\n");
}
