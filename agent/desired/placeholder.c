#include "agent/desired/placeholder.h"

#include <string.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-"

bool placeholder_next(const char *text, size_t from, struct placeholder *found)
{
    for (const char *at = strstr(text + from, "${"); at != NULL; at = strstr(at + 2, "${")) {
        enum placeholder_kind kind;
        const char *name;
        size_t len;

        if (strncmp(at, "${port:", strlen("${port:")) == 0)
            kind = PLACEHOLDER_PORT;
        else if (strncmp(at, "${self:", strlen("${self:")) == 0)
            kind = PLACEHOLDER_SELF;
        else if (strncmp(at, "${download:", strlen("${download:")) == 0)
            kind = PLACEHOLDER_DOWNLOAD;
        else
            continue;
        name = strchr(at, ':') + 1;
        len = strspn(name, NAME_BYTES);
        /* The shell has ${port:-8080} for a default and ${port:2} for a substring. */
        if (name[len] != '}' || name[0] == '-' ||
            len >= (kind == PLACEHOLDER_DOWNLOAD ? sizeof found->name : VALUE_PORT_NAME_MAX) ||
            strspn(name, "0123456789") == len)
            continue;
        *found = (struct placeholder){
            .begin = (size_t)(at - text), .end = (size_t)(name - text) + len + 1, .kind = kind};
        memcpy(found->name, name, len);
        return true;
    }
    return false;
}

int placeholder_find_self(const char *name)
{
    static const char *const names[PLACEHOLDER_SELF_COUNT] = {
        [PLACEHOLDER_HOST] = "host",
        [PLACEHOLDER_HOME] = "home",
        [PLACEHOLDER_CONFIG_DIR] = "configDir",
        [PLACEHOLDER_INSTANCE] = "instance",
    };

    for (int i = 0; i < PLACEHOLDER_SELF_COUNT; i++)
        if (strcmp(name, names[i]) == 0)
            return i;
    return -1;
}

static uint16_t find_port(const struct placeholder_values *values, const char *name)
{
    for (size_t i = 0; i < values->port_count; i++)
        if (strcmp(values->ports[i].name, name) == 0)
            return values->ports[i].port;
    return 0;
}

bool placeholder_is_result(const struct placeholder *found)
{
    return found->kind == PLACEHOLDER_DOWNLOAD ||
           (found->kind == PLACEHOLDER_SELF && strcmp(found->name, "buildDir") == 0);
}

static const struct desired_result *find_result(const struct placeholder_values *values,
                                                const struct placeholder *found)
{
    if (values->workload == NULL || !placeholder_is_result(found))
        return NULL;
    return result_find(values->workload, found->kind == PLACEHOLDER_DOWNLOAD ? found->name : NULL);
}

static void put_result(struct text *out, const struct placeholder_values *values,
                       const struct desired_result *result)
{
    char id[RESULT_ID_MAX];

    result_format_id(result, values->platform, id);
    text_put(out, "%s/%s", values->results, id);
    if (result->name != NULL && strcmp(result->format, "tar") != 0 &&
        strcmp(result->format, "zip") != 0)
        text_put(out, "/%s", result->name);
}

int placeholder_expand(const char *text, const struct placeholder_values *values, char **expanded)
{
    struct placeholder found;
    struct text out = {0};
    size_t copied = 0;

    *expanded = NULL;
    for (size_t from = 0; placeholder_next(text, from, &found); from = found.end) {
        uint16_t port = found.kind == PLACEHOLDER_PORT ? find_port(values, found.name) : 0;
        int self = found.kind == PLACEHOLDER_SELF ? placeholder_find_self(found.name) : -1;
        const struct desired_result *result = find_result(values, &found);

        if (port == 0 && (self < 0 || values->self[self] == NULL) && result == NULL)
            continue;
        text_append(&out, text + copied, found.begin - copied);
        if (port != 0)
            text_put(&out, "%u", (unsigned)port);
        else if (result != NULL)
            put_result(&out, values, result);
        else
            text_put(&out, "%s", values->self[self]);
        copied = found.end;
    }
    if (copied == 0)
        return ERR_NONE;
    text_put(&out, "%s", text + copied);
    *expanded = text_take(&out);
    return *expanded != NULL ? ERR_NONE : ERR_NOMEM;
}
