#include "tools/agentctl/apps/store/adapt.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/store/entry.h"
#include "tools/agentctl/lib/agentctl.h"

#define DIGITS "0123456789"
#define SHARED "/DATA"         /* CasaOS's disk */
#define OWN SHARED "/AppData/" /* the apps' own data on it */
#define USER_ID "1000"         /* which CasaOS gives as PUID and PGID */
#define PATH_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS " _./:,@+~-"
#define PORT_TEXT 32

bool adapt_list_has(const char *list, const char *item)
{
    for (size_t length; *list != '\0'; list += length + (list[length] == ',')) {
        length = strcspn(list, ",");
        if (length == strlen(item) && strncmp(list, item, length) == 0)
            return true;
    }
    return false;
}

void adapt_list_add(char list[ADAPT_LIST_TEXT], const char *item)
{
    if (!adapt_list_has(list, item) && strlen(list) + strlen(item) + 1 < ADAPT_LIST_TEXT)
        text_join(list, ADAPT_LIST_TEXT, ",", "%s", item);
}

json_t *adapt_replace(const char *text, const char *word, const char *replacement)
{
    struct text out = {0};
    json_t *result;

    for (const char *at; (at = strstr(text, word)) != NULL; text = at + strlen(word))
        text_put(&out, "%.*s%s", (int)(at - text), text, replacement);
    text_put(&out, "%s", text);
    result = out.failed ? NULL : json_string(out.size > 0 ? out.data : "");
    text_free(&out);
    return result;
}

/* ---- the variables that CasaOS sets ---- */

/* The length of $NAME or ${NAME} at @text, or 0. */
static size_t measure_variable(const char *text, const char *name)
{
    size_t length = strlen(name);
    bool has_braces = text[0] == '$' && text[1] == '{';
    const char *rest = text + 1 + has_braces;

    if (text[0] != '$' || strncmp(rest, name, length) != 0)
        return 0;
    if (has_braces)
        return rest[length] == '}' ? length + strlen("${}") : 0;
    return isalnum((unsigned char)rest[length]) || rest[length] == '_' ? 0 : length + strlen("$");
}

/* Appends what stands for the variable at @text, and returns its length; 0: it is none of them. The
 * app's config can still change all but the name. */
static size_t put_variable(const struct adapt_input *input, const char *text, struct text *out)
{
    const char *const defaults[][2] = {{"PUID", USER_ID}, {"PGID", USER_ID}, {"TZ", input->zone}};
    size_t length = measure_variable(text, "AppID");

    if (length > 0)
        text_put(out, "%s", member_string(input->entry, "name"));
    for (size_t i = 0; length == 0 && i < sizeof defaults / sizeof defaults[0]; i++) {
        length = measure_variable(text, defaults[i][0]);
        if (length > 0)
            text_put(out, "${%s:-%s}", defaults[i][0], defaults[i][1]);
    }
    return length;
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_PARSER_MAX_DEPTH bounds it */
static bool fill_in(const struct adapt_input *input, json_t *value)
{
    const char *text = json_string_value(value), *key;
    struct text out = {0};
    bool is_done = true;
    json_t *child;
    size_t i;

    json_array_foreach(value, i, child) is_done &= fill_in(input, child);
    json_object_foreach(value, key, child) is_done &= fill_in(input, child);
    if (text == NULL || strchr(text, '$') == NULL)
        return is_done;
    for (size_t length; *text != '\0'; text += length) {
        length = put_variable(input, text, &out);
        if (length > 0)
            continue;
        length = text_starts_with(text, "$$") ? 2 : 1;
        (void)text_append(&out, text, length);
    }
    is_done = !out.failed && json_string_set(value, out.size > 0 ? out.data : "") == 0;
    text_free(&out);
    return is_done;
}

/* ---- folders and devices ---- */

/* Entries list the video hardware of all machines that CasaOS runs on, and work without it. */
static void note_optional(const char *written, struct adaptation *adaptation)
{
    static const char *const optional[] = {
        "/dev/dri",     "/dev/dri/renderD128", "/dev/vchiq", "/dev/vcsm",   "/dev/video10",
        "/dev/video11", "/dev/video12",        "/dev/dvb",   "/opt/vc/lib", NULL};
    char path[ADAPT_LIST_TEXT];

    snprintf(path, sizeof path, "%.*s", (int)strcspn(written, ":"), written);
    if (text_list_has(optional, path))
        adapt_list_add(adaptation->without, path);
}

/* Covey suggests commands with these paths, which the owner pastes into a shell. @item is a text or
 * a map. A variable's default could stand for anything, so no variable is allowed. */
static bool has_harmless_paths(const json_t *item)
{
    static const char *const keys[] = {"source", "target", "file", "device", NULL};
    const char *text = json_string_value(item);

    for (const char *const *key = keys; *key != NULL; key++) {
        const char *path = member_string(item, *key);

        if (path[strspn(path, PATH_BYTES)] != '\0')
            return false;
    }
    return text == NULL || text[strspn(text, PATH_BYTES)] == '\0';
}

static int check_paths(json_t *compose, struct err *err)
{
    static const char *const lists[] = {"volumes", "devices", NULL};
    static const char *const sections[] = {"volumes", "secrets", "configs", NULL};
    bool is_harmless = true;
    json_t *value, *item;
    const char *name;
    size_t i;

    json_object_foreach(json_object_get(compose, "services"), name, value)
    {
        for (const char *const *key = lists; *key != NULL; key++)
            json_array_foreach(json_object_get(value, *key), i, item) is_harmless &=
                has_harmless_paths(item);
    }
    for (const char *const *key = sections; *key != NULL; key++)
        json_object_foreach(json_object_get(compose, *key), name, value) is_harmless &=
            has_harmless_paths(value) && has_harmless_paths(json_object_get(value, "driver_opts"));
    return is_harmless
               ? ERR_NONE
               : err_set(err, ERR_INVALID,
                         "a path in the store's entry has a variable or a special character, "
                         "so Covey does not install it. Use compose up with your own copy");
}

/* @source is a string that begins with the path. */
static void move_folder(const struct adapt_input *input, json_t *source,
                        struct adaptation *adaptation)
{
    const char *path = json_string_value(source);
    bool is_shared = text_starts_with(path, SHARED) && strchr("/:", path[strlen(SHARED)]) != NULL &&
                     !text_starts_with(path, OWN);
    json_t *moved;

    note_optional(path, adaptation);
    adaptation->has_shared_folders |= is_shared;
    if (!text_starts_with(path, OWN) && !(is_shared && input->has_own_folders))
        return;
    moved = json_sprintf(".%s", path);
    adaptation->compose.failed |= json_string_set(source, json_string_value(moved)) != 0;
    json_decref(moved);
}

static void adapt_mounts(const struct adapt_input *input, json_t *service,
                         struct adaptation *adaptation)
{
    json_t *item;
    size_t i;

    json_array_foreach(json_object_get(service, "volumes"), i, item)
    {
        json_t *source = json_is_object(item) ? json_object_get(item, "source") : item;

        if (json_is_string(source))
            move_folder(input, source, adaptation);
    }
    json_array_foreach(json_object_get(service, "devices"), i, item)
    {
        if (json_is_string(item))
            note_optional(json_string_value(item), adaptation);
    }
}

/* ---- ports ---- */

struct port {
    char outside[PORT_TEXT], inside[PORT_TEXT]; /* a number or a range; "": it has none */
    bool is_udp;
};

static void copy_number(const char *text, size_t length, char number[PORT_TEXT])
{
    bool is_number = length < PORT_TEXT && strspn(text, DIGITS "-") >= length;

    snprintf(number, PORT_TEXT, "%.*s", is_number ? (int)length : 0, text);
}

static void read_number(const json_t *value, char number[PORT_TEXT])
{
    if (json_is_integer(value))
        snprintf(number, PORT_TEXT, "%lld", (long long)json_integer_value(value));
    else
        copy_number(json_is_string(value) ? json_string_value(value) : "",
                    json_string_length(value), number);
}

/* "[[ADDRESS:]OUTSIDE:]INSIDE[/PROTOCOL]", a number or a map. */
static struct port read_port(const json_t *item)
{
    const char *text = json_string_value(item), *inside, *outside;
    struct port port = {.is_udp = member_is(item, "protocol", "udp")};

    if (text == NULL) {
        read_number(json_is_object(item) ? json_object_get(item, "target") : item, port.inside);
        read_number(json_object_get(item, "published"), port.outside);
        return port;
    }
    inside = strrchr(text, ':') != NULL ? strrchr(text, ':') + 1 : text;
    copy_number(inside, strcspn(inside, "/"), port.inside);
    port.is_udp = text_ends_with(inside, "/udp");
    if (inside == text)
        return port;
    for (outside = inside - 1; outside > text && outside[-1] != ':'; outside--)
        continue;
    copy_number(outside, (size_t)(inside - 1 - outside), port.outside);
    return port;
}

/* Covey's proxy speaks only HTTP to an app, so a page with its own HTTPS is a port like another. */
static const char *find_page_port(const json_t *entry)
{
    const char *number = member_string(entry, "port");
    bool is_number = number[0] != '\0' && number[strspn(number, DIGITS)] == '\0';

    return is_number && !member_is(entry, "scheme", "https") ? number : NULL;
}

/* A port that the owner has not named loses its outside number, and so stays closed. */
static json_t *adapt_port(const struct adapt_input *input, const char *service, json_t *item,
                          struct adaptation *adaptation)
{
    const struct port port = read_port(item);
    bool is_page = adaptation->web[0] == '\0' && !port.is_udp && port.inside[0] != '\0' &&
                   text_equals(port.outside, find_page_port(input->entry));
    bool is_named = port.outside[0] != '\0' && (strcmp(input->publish, "all") == 0 ||
                                                adapt_list_has(input->publish, port.outside));

    if (is_page)
        snprintf(adaptation->web, sizeof adaptation->web, "%.63s:%s", service, port.inside);
    else if (port.outside[0] != '\0')
        adapt_list_add(is_named ? adaptation->published : adaptation->closed, port.outside);
    if (is_page || is_named)
        return json_incref(item);
    return port.inside[0] != '\0' ? json_sprintf("%s/%s", port.inside, port.is_udp ? "udp" : "tcp")
                                  : NULL;
}

static void adapt_ports(const struct adapt_input *input, const char *name, json_t *service,
                        struct adaptation *adaptation)
{
    json_t *ports = json_array(), *item;
    size_t i;

    json_array_foreach(json_object_get(service, "ports"), i, item)(void)
        json_array_append_new(ports, adapt_port(input, name, item, adaptation));
    if (json_array_size(ports) > 0)
        adaptation->compose.failed |= json_object_set(service, "ports", ports) != 0;
    else
        (void)json_object_del(service, "ports");
    json_decref(ports);
}

/* ---- the file ---- */

static const char *find_main(const json_t *entry, json_t *services)
{
    if (json_object_get(services, member_string(entry, "main")) != NULL)
        return member_string(entry, "main");
    return json_object_iter_key(json_object_iter(services));
}

static void choose_web(const struct adapt_input *input, json_t *services,
                       struct adaptation *adaptation)
{
    const char *main = find_main(input->entry, services), *number = find_page_port(input->entry);

    if (adaptation->web[0] != '\0')
        return;
    if (number != NULL && member_is(json_object_get(services, main), "network_mode", "host"))
        snprintf(adaptation->web, sizeof adaptation->web, "%.63s:%.5s", main, number);
    else
        snprintf(adaptation->web, sizeof adaptation->web, "none");
}

static void write_file(const struct adapt_input *input, json_t *compose,
                       struct adaptation *adaptation)
{
    json_t *origin =
        json_pack("{s:{s:s, s:s, s:s, s:s, s:s, s:s, s:s}}", ADAPT_ORIGIN, "store",
                  member_string(input->store, "name"), "url", member_string(input->store, "url"),
                  "commit", member_string(input->store, "commit"), "app",
                  member_string(input->entry, "name"), "web", adaptation->web, "published",
                  adaptation->published, "folders", input->has_own_folders ? "own" : "shared");

    (void)json_object_del(compose, ADAPT_ORIGIN);
    text_put(&adaptation->compose, "# From a store. \"add --update\" replaces this file.\n");
    entry_put_yaml(&adaptation->compose, origin);
    entry_put_yaml(&adaptation->compose, compose);
    adaptation->compose.failed |= origin == NULL;
    json_decref(origin);
}

int adapt_entry(const struct adapt_input *input, struct adaptation *adaptation, struct err *err)
{
    json_t *compose = json_deep_copy(json_object_get(input->entry, "compose")), *service;
    json_t *services = json_object_get(compose, "services");
    const char *name;

    if (json_object_size(services) == 0) {
        json_decref(compose);
        return err_set(err, ERR_INVALID, "the store's entry has no services");
    }
    adaptation->secrets = json_object();
    adaptation->compose.failed |= adaptation->secrets == NULL || !fill_in(input, compose);
    if (check_paths(compose, err) != ERR_NONE) {
        json_decref(compose);
        return ERR_INVALID;
    }
    json_object_foreach(services, name, service)
    {
        adapt_mounts(input, service, adaptation);
        adapt_ports(input, name, service, adaptation);
    }
    choose_web(input, services, adaptation);
    adapt_variables(input, compose, json_object_get(services, find_main(input->entry, services)),
                    adaptation);
    write_file(input, compose, adaptation);
    json_decref(compose);
    return adaptation->compose.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                                      : ERR_NONE;
}

void adaptation_free(struct adaptation *adaptation)
{
    text_free(&adaptation->compose);
    json_decref(adaptation->secrets);
}
