#include "agent/deploy/prerequisites/uv_devices.h"

#include <stdlib.h>
#include <uv.h>

#include "agent/desired/hardware/device.h"
#include "agent/sys/os_device.h"
#include "proto/base/shorten.h"

#define LOOK_MS 1000

struct watched {
    uint64_t key;
    struct device device;
    bool is_posted;
    int code;          /* of the last look */
    uint64_t identity; /* likewise; 0: it was not there */
};

struct uv_devices {
    struct post post;
    uv_timer_t timer;
    size_t count;
    struct watched items[];
};

static void look_at(const struct uv_devices *devices, struct watched *item)
{
    struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite.key = item->key};
    struct os_device found;
    struct err err = {0};
    int code = os_device_inspect(item->device.path, &found, &err);

    /* Between two looks it has gone and come back, and its workload still has the old one open. */
    if (code == ERR_NONE && item->identity != 0 && item->identity != found.identity)
        code = err_set(&err, ERR_BUSY, "%s was plugged in again", item->device.path);
    item->identity = code == ERR_NONE ? found.identity : 0;
    if (item->is_posted && code == item->code)
        return;
    item->is_posted = true;
    item->code = code;
    event.prerequisite.state = code == ERR_NONE ? PREREQUISITE_MET : PREREQUISITE_FAILED;
    shorten_format(event.prerequisite.reason, sizeof event.prerequisite.reason, "%s", err.text);
    devices->post.event(devices->post.context, &event);
}

static void look(uv_timer_t *timer)
{
    struct uv_devices *devices = timer->data;

    for (size_t i = 0; i < devices->count && !uv_is_closing((uv_handle_t *)timer); i++)
        look_at(devices, &devices->items[i]);
}

static uint64_t find_identity(const struct uv_devices *devices, uint64_t key)
{
    for (size_t i = 0; devices != NULL && i < devices->count; i++)
        if (devices->items[i].key == key)
            return devices->items[i].identity;
    return 0;
}

int uv_devices_watch(uv_loop_t *loop, const struct effect_prerequisites *needed, struct post post,
                     struct uv_devices **out, struct err *err)
{
    struct uv_devices *devices = NULL;
    size_t count = 0;

    for (size_t i = 0; i < needed->count; i++)
        count += needed->items[i].device != NULL;
    if (count > 0)
        devices = calloc(1, sizeof *devices + count * sizeof *devices->items);
    for (size_t i = 0; devices != NULL && i < needed->count; i++) {
        const struct effect_prerequisite *wanted = &needed->items[i];
        struct watched item = {wanted->key, .identity = find_identity(*out, wanted->key)};

        if (wanted->device != NULL && device_parse(wanted->device, &item.device))
            devices->items[devices->count++] = item;
    }
    uv_devices_close(*out);
    *out = devices;
    if (devices == NULL)
        return count == 0 ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    devices->post = post;
    (void)uv_timer_init(loop, &devices->timer);
    devices->timer.data = devices;
    (void)uv_timer_start(&devices->timer, look, LOOK_MS, LOOK_MS);
    look(&devices->timer);
    return ERR_NONE;
}

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

void uv_devices_close(struct uv_devices *devices)
{
    if (devices != NULL)
        uv_close((uv_handle_t *)&devices->timer, on_closed);
}
