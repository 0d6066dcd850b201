/* What the page reads: a browser's form and cookie, and a peer's list of devices. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/page/devices.h"
#include "agent/daemon/api/page/guard.h"
#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/form.h"
#include "tests/fuzz/fuzz.h"

static void read_form(const char *body, size_t size)
{
    json_t *form = form_parse(body, size);
    char secret[GUARD_SECRET_LENGTH + 1];
    struct action_call call;
    struct err err;

    if (form == NULL)
        return;
    (void)guard_read_cookie(&(struct guard_request){.cookie = form_get(form, "cookie")}, secret);
    (void)action_prepare(form, &call, &err);
    action_call_free(&call);
    json_decref(form);
}

/* What is accepted must be sent on without a change. */
static void read_devices(const char *text, size_t size)
{
    json_t *list = json_loadb(text, size, 0, NULL), *again;
    struct devices devices = {0};
    bool is_changed = false;

    (void)devices_decode(&devices, list, true, &is_changed);
    again = devices_encode(&devices, true);
    is_changed = false;
    if (devices_decode(&devices, again, true, &is_changed) != ERR_NONE || is_changed)
        abort();
    (void)devices_follow_keys(&devices, "key\n", &is_changed);
    devices_free(&devices);
    json_decref(again);
    json_decref(list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_form((const char *)data, size);
    read_devices((const char *)data, size);
    return 0;
}
