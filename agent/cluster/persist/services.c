/* Caches the k3s Services in run_dir (tmpfs). Each line has a name and a record value in hex. */
#include <stdio.h>
#include <string.h>

#include "agent/cluster/persist/persist.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "proto/record/value_codec.h"

#define ALL "*" /* the name of the line that lists the k3s nodes */
#define SIZE_MAX_BYTES ((SERVICES_MAX + 1) * (POOL_NAME_MAX + 2 * RECORD_VALUE_MAX + 2))

static void find_path(const struct persist *persist, char path[4096])
{
    snprintf(path, 4096, "%.4000s/services", persist->self->config->run_dir);
}

static void put_line(struct text *text, const char *name, const uint8_t *bytes, size_t len)
{
    text_put(text, "%s ", name);
    for (size_t i = 0; i < len; i++)
        text_put(text, "%02x", bytes[i]);
    text_put(text, "\n");
}

void persist_services(const struct persist *persist, const struct services *services)
{
    struct value_services whole = {.since = services->since, .count = services->node_count};
    uint8_t bytes[RECORD_VALUE_MAX];
    struct text text = {0};
    char path[4096];
    struct err err;
    size_t len;

    memcpy(whole.nodes, services->nodes, sizeof whole.nodes);
    if (value_services_encode(&whole, bytes, sizeof bytes, &len) == ERR_NONE)
        put_line(&text, ALL, bytes, len);
    for (size_t i = 0; i < services->count; i++)
        if (value_service_encode(&services->list[i].value, bytes, sizeof bytes, &len) == ERR_NONE)
            put_line(&text, services->list[i].name, bytes, len);
    find_path(persist, path);
    if (!text.failed &&
        os_file_replace(AT_FDCWD, path, text.data, text.size, 0600, OS_VOLATILE, &err) != ERR_NONE)
        journal_report(persist->journal, EFFECT_WARNING, "node", "%s", err.text);
    text_free(&text);
}

/* Returns the number of bytes, or 0 if @hex is invalid or too long. */
static size_t decode_hex(const char *hex, uint8_t bytes[RECORD_VALUE_MAX])
{
    size_t len = strlen(hex) / 2;

    for (size_t i = 0; i < len && len <= RECORD_VALUE_MAX; i++) {
        int high = hex_digit(hex[2 * i]), low = hex_digit(hex[2 * i + 1]);

        if (high < 0 || low < 0)
            return 0;
        bytes[i] = (uint8_t)(high << 4 | low);
    }
    return len <= RECORD_VALUE_MAX ? len : 0;
}

static void parse_line(char *line, struct services *services)
{
    char *name = strsep(&line, " ");
    struct service *service = &services->list[services->count];
    uint8_t bytes[RECORD_VALUE_MAX];
    struct value_services whole;
    size_t len = line != NULL ? decode_hex(line, bytes) : 0;

    if (strcmp(name, ALL) == 0 && value_services_decode(bytes, len, &whole) == ERR_NONE) {
        services->since = whole.since;
        services->node_count = whole.count;
        memcpy(services->nodes, whole.nodes, sizeof services->nodes);
    } else if (services->count < SERVICES_MAX && pool_name_valid(name) &&
               value_service_decode(bytes, len, &service->value) == ERR_NONE) {
        snprintf(service->name, sizeof service->name, "%s", name);
        services->count++;
    }
}

bool persist_read_services(const struct persist *persist, struct services *services)
{
    char path[4096], *at, *line;
    struct text text;

    *services = (struct services){.count = 0};
    find_path(persist, path);
    (void)os_file_read(AT_FDCWD, path, 0, SIZE_MAX_BYTES, &text, NULL);
    at = text.data;
    while (at != NULL && (line = strsep(&at, "\n")) != NULL)
        if (line[0] != '\0')
            parse_line(line, services);
    text_free(&text);
    return services->count > 0;
}
