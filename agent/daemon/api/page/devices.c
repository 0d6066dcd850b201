#include "agent/daemon/api/page/devices.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define LINK_S (DEVICE_LINK_MINUTES * INT64_C(60))
#define DEVICE_S (DEVICE_DAYS * INT64_C(86400))

/* ---- the table ---- */

static int compare_devices(const void *left, const void *right)
{
    const struct device *a = left, *b = right;

    if (a->created != b->created)
        return a->created < b->created ? 1 : -1;
    return strcmp(a->id, b->id);
}

/* An ended entry is dropped only when there are DEVICE_SIGN_INS_MAX newer ones. Those also displace
 * the copy that a node brings back which has missed the end. */
static void keep_newest(struct devices *devices)
{
    size_t kept = 0, links = 0, others = 0;

    if (devices->count > 1)
        qsort(devices->items, devices->count, sizeof devices->items[0], compare_devices);
    for (size_t i = 0; i < devices->count; i++) {
        bool is_link = devices->items[i].state == DEVICE_LINK;

        if (is_link ? ++links <= DEVICE_LINKS_MAX : ++others <= DEVICE_SIGN_INS_MAX)
            devices->items[kept++] = devices->items[i];
    }
    devices->count = kept;
}

static struct device *find_id(const struct devices *devices, const char *id)
{
    for (size_t i = 0; i < devices->count; i++)
        if (strcmp(devices->items[i].id, id) == 0)
            return &devices->items[i];
    return NULL;
}

static void end_device(struct device *device)
{
    struct device ended = {.state = DEVICE_ENDED, .created = device->created};

    memcpy(ended.id, device->id, sizeof ended.id);
    *device = ended;
}

/* Returns whether @own has changed. */
static bool move_on(struct device *own, const struct device *other)
{
    unsigned listed = own->listed;
    /* Two nodes that could not reach each other have both accepted the link. */
    bool is_used_twice = own->state == other->state && strcmp(own->hash, other->hash) != 0;

    if (own->state == DEVICE_ENDED || (other->state <= own->state && !is_used_twice))
        return false;
    if (is_used_twice || other->state == DEVICE_ENDED) {
        end_device(own);
    } else {
        *own = *other;
        own->listed = listed;
    }
    return true;
}

int devices_merge(struct devices *devices, const struct device *entry, bool *is_changed)
{
    struct device *own = find_id(devices, entry->id), *items;

    if (own != NULL) {
        *is_changed = move_on(own, entry) || *is_changed;
        keep_newest(devices);
        return ERR_NONE;
    }
    items = realloc(devices->items, (devices->count + 1) * sizeof *items);
    if (items == NULL)
        return ERR_NOMEM;
    devices->items = items;
    items[devices->count++] = *entry;
    keep_newest(devices);
    *is_changed = find_id(devices, entry->id) != NULL || *is_changed;
    return ERR_NONE;
}

/* A Pi's clock may be behind after a boot. That must not prolong a link, nor lock a device out. */
bool device_is_valid(const struct device *device, int64_t now)
{
    int64_t age = now - device->created;

    if (device->state == DEVICE_LINK)
        return age > -LINK_S && age < LINK_S;
    return device->state == DEVICE_SIGNED_IN && age < DEVICE_S;
}

struct device *devices_find(const struct devices *devices, enum device_state state,
                            const char *hash, int64_t now)
{
    for (size_t i = 0; i < devices->count; i++) {
        struct device *device = &devices->items[i];

        if (device->state == state && device_is_valid(device, now) &&
            hmac_same_text(device->hash, hash))
            return device;
    }
    return NULL;
}

void devices_sign_in(struct devices *devices, struct device *link, const char *hash,
                     const char *name)
{
    assert(link->state == DEVICE_LINK);
    assert(devices_accept_name(name));
    link->state = DEVICE_SIGNED_IN;
    snprintf(link->hash, sizeof link->hash, "%s", hash);
    snprintf(link->name, sizeof link->name, "%s", name);
    keep_newest(devices);
}

size_t devices_end(struct devices *devices, const char *id)
{
    size_t count = 0;

    for (size_t i = 0; i < devices->count; i++) {
        struct device *device = &devices->items[i];

        if (device->state == DEVICE_ENDED || (id != NULL && strcmp(device->id, id) != 0))
            continue;
        end_device(device);
        count++;
    }
    keep_newest(devices);
    return count;
}

/* U+2060 to U+206F are invisible, and two of them are the marks of proto/base/quote.h. */
bool devices_accept_name(const char *name)
{
    size_t length = strlen(name);

    if (length > DEVICE_NAME_MAX || name[strspn(name, " ")] == '\0' ||
        utf8_valid_length(name, length) != length || strpbrk(name, "<>\"") != NULL)
        return false;
    for (size_t i = 0; i < length; i++) {
        const unsigned char *c = (const unsigned char *)&name[i];
        bool is_control = c[0] < ' ' || c[0] == 0x7f || (c[0] == 0xc2 && c[1] < 0xa0);
        bool is_invisible = c[0] == 0xe2 && c[1] == 0x81 && c[2] >= 0xa0 && c[2] <= 0xaf;

        if (is_control || is_invisible || utf8_direction_control(&name[i], length - i) != 0)
            return false;
    }
    return true;
}

void devices_free(struct devices *devices)
{
    free(devices->items);
    *devices = (struct devices){0};
}

/* ---- ssh keys ---- */

void devices_name_key(const char *line, size_t length, char name[DEVICE_KEY_LENGTH + 1])
{
    static const char label[] = "authorized_keys";
    char hash[HMAC_SHA256_TEXT];

    hmac_sha256_text(label, strlen(label), line, length, hash);
    snprintf(name, DEVICE_KEY_LENGTH + 1, "%.*s", DEVICE_KEY_LENGTH, hash);
}

/* The bits of those keys of @device that are among @names, which follow each other like its own. */
static unsigned find_listed(const struct device *device, const struct text *names)
{
    unsigned listed = 0;

    for (size_t i = 0; device->keys[i * DEVICE_KEY_LENGTH] != '\0'; i++)
        for (size_t at = 0; at < names->size; at += DEVICE_KEY_LENGTH)
            if (memcmp(&names->data[at], &device->keys[i * DEVICE_KEY_LENGTH], DEVICE_KEY_LENGTH) ==
                0)
                listed |= 1U << i;
    return listed;
}

/* Each node has a list of its own, so a key that this one has never had means nothing. */
size_t devices_follow_keys(struct devices *devices, const char *authorized_keys, bool *is_changed)
{
    char name[DEVICE_KEY_LENGTH + 1];
    struct text names = {0};
    size_t ended = 0;

    for (const char *line = authorized_keys; *line != '\0'; line += strspn(line, "\r\n")) {
        size_t length = strcspn(line, "\r\n");

        devices_name_key(line, length, name);
        text_append(&names, name, DEVICE_KEY_LENGTH);
        line += length;
    }
    for (size_t i = 0; !names.failed && i < devices->count; i++) {
        struct device *device = &devices->items[i];
        unsigned listed = find_listed(device, &names);

        *is_changed = listed != device->listed || *is_changed;
        if ((device->listed & ~listed) != 0) {
            end_device(device);
            ended++;
        } else {
            device->listed = listed;
        }
    }
    text_free(&names);
    keep_newest(devices);
    return ended;
}

/* ---- as JSON ---- */

json_t *devices_encode(const struct devices *devices, bool is_for_disk)
{
    json_t *list = json_array();

    for (size_t i = 0; i < devices->count; i++) {
        const struct device *d = &devices->items[i];
        json_t *item =
            json_pack("{s:s, s:i, s:I, s:s, s:s, s:s, s:i, s:s, s:i}", "id", d->id, "state",
                      (int)d->state, "created", (json_int_t)d->created, "hash", d->hash, "name",
                      d->name, "app", d->rights.app, "granted", (int)d->rights.granted, "keys",
                      d->keys, "listed", is_for_disk ? (int)d->listed : 0);

        if (json_array_append_new(list, item) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

static bool is_hexadecimal(const char *text, size_t length)
{
    return strlen(text) == length && strspn(text, "0123456789abcdef") == length;
}

static bool decode_device(json_t *item, struct device *device)
{
    const char *id, *hash, *name, *app, *keys;
    json_int_t state, created, granted, listed;

    if (json_unpack(item, "{s:s, s:I, s:I, s:s, s:s, s:s, s:I, s:s, s:I}", "id", &id, "state",
                    &state, "created", &created, "hash", &hash, "name", &name, "app", &app,
                    "granted", &granted, "keys", &keys, "listed", &listed) != 0)
        return false;
    if (!is_hexadecimal(id, DEVICE_ID_LENGTH) || state < DEVICE_LINK || state > DEVICE_ENDED ||
        created < 0 || created > RFC3339_MAX / RFC3339_SECOND)
        return false;
    *device = (struct device){.state = (enum device_state)state, .created = created};
    memcpy(device->id, id, sizeof device->id);
    if (state == DEVICE_ENDED)
        return true;
    if (!is_hexadecimal(hash, HMAC_SHA256_TEXT - 1) || (app[0] != '\0' && !name_valid(app)) ||
        (state == DEVICE_LINK ? name[0] != '\0' : !devices_accept_name(name)))
        return false;
    if (!is_hexadecimal(keys, strlen(keys)) || strlen(keys) % DEVICE_KEY_LENGTH != 0 ||
        strlen(keys) >= sizeof device->keys)
        return false;
    if (granted < 0 || granted > UINT16_MAX || listed < 0 || listed > UINT16_MAX)
        return false;
    snprintf(device->hash, sizeof device->hash, "%s", hash);
    snprintf(device->name, sizeof device->name, "%s", name);
    snprintf(device->rights.app, sizeof device->rights.app, "%s", app);
    snprintf(device->keys, sizeof device->keys, "%s", keys);
    device->rights.granted = (unsigned)granted;
    device->listed = (unsigned)listed;
    return true;
}

int devices_decode(struct devices *devices, const json_t *list, bool is_from_disk, bool *is_changed)
{
    int rc = json_is_array(list) ? ERR_NONE : ERR_INVALID;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(list); i++) {
        struct device device;

        if (!decode_device(json_array_get(list, i), &device))
            return ERR_INVALID;
        if (!is_from_disk)
            device.listed = 0;
        rc = devices_merge(devices, &device, is_changed);
    }
    return rc;
}
