#include "agent/network/proxy/plan/unanswered.h"

static const char script[] =
    "-- A request that a rule has rejected has no server, and its client may repeat it.\n"
    "local function end_analyze(self, txn, channel)\n"
    "    if not channel:is_resp() then return end\n"
    "    self.end_analyze = nil -- HAProxy would call it again after an error\n"
    "    if txn.f:srv_id() and not txn:get_var('txn.answered') then return filter.ERROR end\n"
    "end\n"
    "-- Calling that would double the time of each request, so an answer removes the callback.\n"
    "-- Both functions below run in the request's coroutine, by which they find its filter.\n"
    "local filters = setmetatable({}, {__mode = 'kv'})\n"
    "local function new()\n"
    "    local self = {end_analyze = end_analyze}\n"
    "    filters[coroutine.running()] = self\n"
    "    return self\n"
    "end\n"
    "core.register_converters('answered', function()\n"
    "    local self = filters[coroutine.running()]\n"
    "    if self then self.end_analyze = nil end\n"
    "    return true\n"
    "end)\n"
    "core.register_filter('unanswered',\n"
    "    {id = 'unanswered', flags = filter.FLT_CFG_FL_HTX, new = new, end_analyze = "
    "end_analyze},\n"
    "    function(class) return class end)\n";

void proxy_unanswered_put_script(struct text *out)
{
    text_put(out, "%s", script);
}

void proxy_unanswered_put_rules(struct text *out)
{
    text_put(out, "    filter lua.unanswered\n"
                  "    http-after-response set-var(txn.answered) int(1),lua.answered\n");
}
