/* The variables of an entry. Everybody can read its passwords and keys in the store, so they become
 * variables of the app's config, with random values. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/apps/store/adapt.h"

#define NAME_SIZE 128
#define SECRET_LENGTH 24     /* of a new one, unless the entry's own length may matter */
#define SECRET_LENGTH_MIN 16 /* of such a key */
#define SECRET_LENGTH_MAX 256
#define BASE64 "base64:" /* before the keys of Laravel */

struct adapter {
    const struct adapt_input *input;
    json_t *compose, *services;
    json_t *taken; /* the set of the names that stand for a secret */
    struct adaptation *adaptation;
};

static void set(const struct adapter *a, json_t *environment, const char *name, json_t *value)
{
    a->adaptation->compose.failed |= json_object_set_new(environment, name, value) != 0;
}

static bool is_known(const struct adapter *a, const char *name)
{
    return json_object_get(a->input->variables, name) != NULL;
}

/* Compose takes a list of NAME=VALUE too. */
static void make_map(const struct adapter *a, json_t *service)
{
    const json_t *list = json_object_get(service, "environment"), *item;
    json_t *map = json_is_array(list) ? json_object() : NULL;
    size_t i;

    json_array_foreach(list, i, item)
    {
        const char *text = json_is_string(item) ? json_string_value(item) : "";
        const char *sign = text + strcspn(text, "=");
        char name[NAME_SIZE];

        snprintf(name, sizeof name, "%.*s", (int)(sign - text), text);
        set(a, map, name, *sign == '=' ? json_string(sign + 1) : json_null());
    }
    if (json_is_array(list))
        set(a, service, "environment", map);
}

/* ---- which are secrets ---- */

static bool has_ending(const char *name, const char *const *endings)
{
    for (; *endings != NULL; endings++)
        if (strlen(name) >= strlen(*endings) &&
            strcasecmp(name + strlen(name) - strlen(*endings), *endings) == 0)
            return true;
    return false;
}

static bool names_password(const char *name)
{
    static const char *const endings[] = {"PASSWORD", "PASSWD", "_PASS", "GATEWAY_TOKEN", NULL};

    return has_ending(name, endings) || strcmp(name, "PASS") == 0;
}

/* Only keys that the app makes up itself. A name such as API_KEY may be that of another service. */
static bool names_secret(const char *name)
{
    static const char *const endings[] = {
        "SECRET",     "SECRET_KEY", "SECRET_KEY_BASE", "SECRET_ACCESS_KEY", "APP_KEY",
        "MASTER_KEY", "AES_KEY",    "ENCRYPTION_KEY",  "CREDS_KEY",         NULL};

    return (names_password(name) || has_ending(name, endings)) && format_env_name.check(name);
}

/* NULL: @value is no secret. Some names, such as MARIADB_RANDOM_ROOT_PASSWORD, are switches. */
static const char *read_secret(const char *name, const json_t *value)
{
    static const char *const switches[] = {"",   "\"\"", "true", "false", "yes",
                                           "no", "0",    "1",    NULL};
    const char *text = json_string_value(value);

    if (text == NULL || !names_secret(name) || strchr(text, '$') != NULL)
        return NULL;
    for (const char *const *word = switches; *word != NULL; word++)
        if (strcasecmp(text, *word) == 0)
            return NULL;
    return text;
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_PARSER_MAX_DEPTH bounds it */
static bool mentions(json_t *value, const char *text)
{
    const char *key;
    json_t *child;
    size_t i;

    json_array_foreach(value, i, child) if (mentions(child, text)) return true;
    json_object_foreach(value, key, child) if (mentions(child, text)) return true;
    return json_is_string(value) && strstr(json_string_value(value), text) != NULL;
}

/* Whether @secret stands where it may be a password as well as a name. The services must agree on
 * it, so it then stays. @assigned is "=SECRET", as in a connection string. */
static bool is_ambiguous(const struct adapter *a, const char *secret, const char *assigned)
{
    static const char *const keys[] = {"command", "entrypoint", "healthcheck", NULL};
    const char *name;
    json_t *service;

    json_object_foreach(a->services, name, service)
    {
        for (const char *const *key = keys; *key != NULL; key++)
            if (mentions(json_object_get(service, *key), secret))
                return true;
        if (mentions(json_object_get(service, "environment"), assigned))
            return true;
    }
    return mentions(json_object_get(a->compose, "configs"), secret);
}

/* ---- replacing one ---- */

/* Of the variables with @secret, one that the app has, or else @first. */
static const char *find_known_name(const struct adapter *a, const char *first, const char *secret)
{
    const char *unused, *name;
    json_t *service, *value;

    json_object_foreach(a->services, unused, service)
    {
        json_object_foreach(json_object_get(service, "environment"), name, value)
        {
            if (text_equals(read_secret(name, value), secret) && is_known(a, name))
                return name;
        }
    }
    return first;
}

/* Two services may have different secrets under one name. */
static void choose_name(const struct adapter *a, const char *wanted, char name[NAME_SIZE])
{
    snprintf(name, NAME_SIZE, "%.100s", wanted);
    for (unsigned n = 2; json_object_get(a->taken, name) != NULL; n++)
        snprintf(name, NAME_SIZE, "%.100s_%u", wanted, n);
    set(a, a->taken, name, json_true());
}

/* A key may need its length. Hexadecimal digits suit every format, and need no quoting in a URL. */
static json_t *make_secret(const struct adapter *a, const char *name, const char *published)
{
    size_t start = text_starts_with(published, BASE64) ? strlen(BASE64) : 0;
    size_t end = strlen(published), length;
    unsigned char bytes[SECRET_LENGTH_MAX];
    char digits[SECRET_LENGTH_MAX];

    while (end > start && published[end - 1] == '=')
        end--;
    length = end - start;
    if (names_password(name) || length < SECRET_LENGTH_MIN || length > SECRET_LENGTH_MAX) {
        length = SECRET_LENGTH;
        end = strlen(published);
    }
    a->input->random(bytes, length);
    for (size_t i = 0; i < length; i++)
        digits[i] = "0123456789abcdef"[bytes[i] % 16];
    return json_sprintf("%.*s%.*s%s", (int)start, published, (int)length, digits, published + end);
}

/* In each variable that is a secret, and as the password of a URL. */
static void replace_secret(const struct adapter *a, const char *secret, const char *variable)
{
    json_t *in_url = json_sprintf(":%s@", secret), *named = json_sprintf(":${%s}@", variable);
    json_t *service, *value;
    const char *unused, *name;

    a->adaptation->compose.failed |= in_url == NULL || named == NULL;
    json_object_foreach(a->services, unused, service)
    {
        json_t *environment = json_object_get(service, "environment");

        json_object_foreach(environment, name, value)
        {
            if (text_equals(read_secret(name, value), secret))
                set(a, environment, name, json_sprintf("${%s}", variable));
            else if (json_is_string(value) && !a->adaptation->compose.failed)
                set(a, environment, name,
                    adapt_replace(json_string_value(value), json_string_value(in_url),
                                  json_string_value(named)));
        }
    }
    json_decref(in_url);
    json_decref(named);
}

/* A database keeps the password of its first start, so an update leaves one that is deployed. */
static bool is_deployed(const struct adapter *a, const char *name, const char *secret)
{
    return !is_known(a, name) && strstr(a->input->deployed, name) != NULL &&
           strstr(a->input->deployed, secret) != NULL;
}

static void take_secret(const struct adapter *a, const char *first, const char *published,
                        bool is_of_main)
{
    json_t *assigned = json_sprintf("=%s", published); /* it outlasts the replaced value */
    const char *secret, *wanted;
    char name[NAME_SIZE];

    if (assigned == NULL) {
        a->adaptation->compose.failed = true;
        return;
    }
    secret = json_string_value(assigned) + 1;
    wanted = find_known_name(a, first, secret);
    if (is_ambiguous(a, secret, json_string_value(assigned)) || is_deployed(a, wanted, secret)) {
        if (!is_known(a, first))
            adapt_list_add(a->adaptation->kept, first);
    } else {
        choose_name(a, wanted, name);
        if (!is_known(a, name))
            set(a, a->adaptation->secrets, name, make_secret(a, name, secret));
        if (!is_known(a, name) && is_of_main && names_password(first))
            adapt_list_add(a->adaptation->logins, name);
        replace_secret(a, secret, name);
    }
    json_decref(assigned);
}

static void take_secrets(const struct adapter *a, json_t *service, bool is_main)
{
    const char *name;
    json_t *value;

    json_object_foreach(json_object_get(service, "environment"), name, value)
    {
        if (read_secret(name, value) != NULL)
            take_secret(a, name, json_string_value(value), is_main);
    }
}

/* ---- the owner's variables ---- */

/* Whether @text is $NAME or ${NAME}, which CasaOS has its user fill in. */
static bool is_own_variable(const char *name, const char *text)
{
    char bare[NAME_SIZE], in_braces[NAME_SIZE];

    snprintf(bare, sizeof bare, "$%.100s", name);
    snprintf(in_braces, sizeof in_braces, "${%.100s}", name);
    return text_equals(text, bare) || text_equals(text, in_braces);
}

/* The config can then fill an empty variable in, and replace a value for which it has one. */
static void refer_to_config(const struct adapter *a, json_t *service)
{
    json_t *environment = json_object_get(service, "environment"), *value;
    const char *name;

    json_object_foreach(environment, name, value)
    {
        const char *text = json_string_value(value);
        bool is_asked = is_own_variable(name, text);
        bool is_empty = is_asked || text_equals(text, "") || text_equals(text, "\"\"");
        bool has_variable = !is_asked && text != NULL && strchr(text, '$') != NULL;

        if (!format_env_name.check(name) || has_variable || json_object_get(a->taken, name) != NULL)
            continue;
        if (is_known(a, name)) {
            set(a, environment, name, json_sprintf("${%s}", name));
        } else if (is_asked && names_secret(name)) {
            adapt_list_add(a->adaptation->needed, name);
        } else if (is_empty) {
            adapt_list_add(a->adaptation->empty, name);
            set(a, environment, name, json_sprintf("${%s:-}", name));
        }
    }
}

/* A variable that the entry does not know is for its main service. */
static void pass_on_others(const struct adapter *a, json_t *main)
{
    const char *name;
    json_t *unused;

    json_object_foreach(a->input->variables, name, unused)
    {
        char bare[NAME_SIZE], in_braces[NAME_SIZE];

        snprintf(bare, sizeof bare, "$%.100s", name);
        snprintf(in_braces, sizeof in_braces, "${%.100s", name);
        if (mentions(a->compose, bare) || mentions(a->compose, in_braces))
            continue;
        if (!json_is_object(json_object_get(main, "environment")))
            set(a, main, "environment", json_object());
        set(a, json_object_get(main, "environment"), name, json_sprintf("${%s}", name));
    }
}

void adapt_variables(const struct adapt_input *input, json_t *compose, json_t *main,
                     struct adaptation *adaptation)
{
    const struct adapter a = {input, compose, json_object_get(compose, "services"), json_object(),
                              adaptation};
    const char *name;
    json_t *service;

    json_object_foreach(a.services, name, service) make_map(&a, service);
    take_secrets(&a, main, true);
    json_object_foreach(a.services, name, service) take_secrets(&a, service, false);
    json_object_foreach(a.services, name, service) refer_to_config(&a, service);
    if (json_is_object(main))
        pass_on_others(&a, main);
    json_decref(a.taken);
}
