/* The instructions that change an image's configuration or its variables, and none of its files. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/supervisor/image/dockerfile/inside.h"

#define SHELL_WORDS_MAX 64
#define DURATION_MAX 9e18 /* nanoseconds */

static json_t *config_of(const struct reading *r)
{
    return r->at.stage->config;
}

/* The member @key of the configuration, which becomes the @empty one if it is missing. */
static json_t *find_member(struct reading *r, const char *key, json_t *empty)
{
    json_t *member = json_object_get(config_of(r), key);

    if (member != NULL && empty != NULL && json_typeof(member) == json_typeof(empty))
        json_decref(empty);
    else
        reading_set(r, config_of(r), key, empty);
    return json_object_get(config_of(r), key);
}

/* ---- variables ---- */

/* False: it is refused. */
static bool set_variable(struct reading *r, const char *name, const char *value)
{
    struct dockerfile_stage *stage = r->at.stage;
    json_t *variables = stage != NULL ? stage->variables : r->globals;

    if (name[0] == '\0' || strchr(name, '=') != NULL) {
        reading_refuse(r, "a variable lacks its name");
        return false;
    }
    if (json_object_size(variables) >= DOCKERFILE_VARIABLES_MAX) {
        reading_refuse(r, "a stage may have %d variables", DOCKERFILE_VARIABLES_MAX);
        return false;
    }
    reading_set(r, variables, name, json_string_nocheck(value));
    if (stage != NULL)
        reading_set(r, stage->changed, name, json_incref(json_object_get(variables, name)));
    return true;
}

static void read_arg(struct reading *r, const char *arguments)
{
    const json_t *words = syntax_split(r, arguments);

    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *word = reading_item(words, i), *equals = word + strcspn(word, "=");
        const char *name = reading_format(r, "%.*s", (int)(equals - word), word);
        const char *value = json_string_value(json_object_get(r->input->arguments, name));

        if (value == NULL && *equals == '=')
            value = words_expand(r, equals + 1);
        else if (value == NULL)
            value = json_string_value(json_object_get(r->globals, name));
        if (value != NULL && !set_variable(r, name, value))
            return;
    }
}

/* Lists name, value, name… for "NAME=VALUE…" and for the older "NAME VALUE". Each value sees the
 * variables from before the instruction. */
static const json_t *read_pairs(struct reading *r, const char *arguments)
{
    const json_t *words = syntax_split(r, arguments);
    json_t *pairs = reading_keep(r, json_array());
    bool is_older = strchr(reading_item(words, 0), '=') == NULL;

    for (size_t i = 0; i < (is_older ? 1 : json_array_size(words)); i++) {
        const char *word = is_older ? arguments : reading_item(words, i);
        const char *end = word + strcspn(word, is_older ? BLANKS : "=");

        if (*end == '\0') {
            reading_refuse(r, "%.60s has no value. Write NAME=\"VALUE\"", word);
            break;
        }
        reading_append(r, pairs,
                       words_expand(r, reading_format(r, "%.*s", (int)(end - word), word)));
        reading_append(r, pairs, words_expand(r, end + (is_older ? strspn(end, BLANKS) : 1)));
    }
    return pairs;
}

static void read_env(struct reading *r, const char *arguments)
{
    const json_t *pairs = read_pairs(r, arguments);
    json_t *list = find_member(r, "Env", json_array());

    for (size_t i = 0; i < json_array_size(pairs); i += 2) {
        const char *name = reading_item(pairs, i), *value = reading_item(pairs, i + 1);
        const char *start = reading_format(r, "%s=", name);
        const char *both = reading_format(r, "%s%s", start, value);
        size_t at = 0;

        if (!set_variable(r, name, value))
            return;
        while (at < json_array_size(list) && !text_starts_with(reading_item(list, at), start))
            at++;
        if (at == json_array_size(list))
            reading_append(r, list, both);
        else
            r->lacks_memory |= json_array_set_new(list, at, json_string_nocheck(both)) != 0;
    }
}

/* ---- commands ---- */

json_t *config_add_shell(struct reading *r, const char *command)
{
    json_t *shell = json_object_get(config_of(r), "Shell");
    json_t *words = reading_keep(
        r, json_array_size(shell) > 0 ? json_copy(shell) : json_pack("[ss]", "/bin/sh", "-c"));

    reading_append(r, words, command);
    return words;
}

static json_t *read_command(struct reading *r, const char *arguments)
{
    json_t *list = syntax_read_list(r, arguments);

    if (arguments[0] == '\0')
        return json_array();
    return json_incref(list != NULL ? list : config_add_shell(r, arguments));
}

static void read_cmd(struct reading *r, const char *arguments)
{
    reading_set(r, config_of(r), "Cmd", read_command(r, arguments));
    r->at.has_command = true;
}

static void read_entrypoint(struct reading *r, const char *arguments)
{
    reading_set(r, config_of(r), "Entrypoint", read_command(r, arguments));
    if (!r->at.has_command)
        (void)json_object_del(config_of(r), "Cmd");
}

static void read_shell(struct reading *r, const char *arguments)
{
    json_t *list = syntax_read_list(r, arguments);

    if (json_array_size(list) > 0 && json_array_size(list) <= SHELL_WORDS_MAX)
        reading_set(r, config_of(r), "Shell", json_incref(list));
    else
        reading_refuse(r, "SHELL needs a list, such as [\"/bin/bash\", \"-c\"]");
}

/* ---- the health check ---- */

/* The nanoseconds of a duration such as 1m30s, or -1. */
static double parse_duration(const char *text)
{
    static const struct {
        const char *name;
        double nanoseconds;
    } units[] = {{"ns", 1},  {"us", 1e3}, {"µs", 1e3},  {"ms", 1e6},
                 {"s", 1e9}, {"m", 6e10}, {"h", 3.6e12}};
    double sum = 0;

    while (*text != '\0' && strcmp(text, "0") != 0) {
        const char *unit = text + strspn(text, "0123456789.");
        size_t i = 0;

        while (i < sizeof units / sizeof units[0] && !text_starts_with(unit, units[i].name))
            i++;
        if (unit == text || i == sizeof units / sizeof units[0])
            return -1;
        sum += strtod(text, NULL) * units[i].nanoseconds;
        text = unit + strlen(units[i].name);
    }
    return sum < DURATION_MAX ? sum : -1;
}

static void read_check_options(struct reading *r, json_t *check)
{
    static const char *const durations[][2] = {{"interval", "Interval"},
                                               {"timeout", "Timeout"},
                                               {"start-period", "StartPeriod"},
                                               {"start-interval", "StartInterval"}};
    long retries = strtol(syntax_find_option(r, "retries"), NULL, 10);

    for (size_t i = 0; i < sizeof durations / sizeof durations[0]; i++) {
        double nanoseconds = parse_duration(syntax_find_option(r, durations[i][0]));

        if (nanoseconds < 0)
            reading_refuse(r, "--%s needs a duration, such as 30s", durations[i][0]);
        else if (nanoseconds > 0)
            reading_set(r, check, durations[i][1], json_integer((json_int_t)nanoseconds));
    }
    if (retries > 0)
        reading_set(r, check, "Retries", json_integer(retries));
}

static void read_healthcheck(struct reading *r, const char *arguments)
{
    size_t length = strcspn(arguments, BLANKS);
    const char *command = arguments + length + strspn(arguments + length, BLANKS);
    json_t *check = reading_keep(r, json_object()), *test = reading_keep(r, json_array());
    json_t *list = syntax_read_list(r, command);

    if (strcasecmp(arguments, "NONE") == 0) {
        reading_append(r, test, "NONE");
    } else if (length != strlen("CMD") || strncasecmp(arguments, "CMD", length) != 0 ||
               command[0] == '\0') {
        reading_refuse(r, "HEALTHCHECK needs CMD and a command, or NONE");
        return;
    } else if (list != NULL) {
        reading_append(r, test, "CMD");
        r->lacks_memory |= json_array_extend(test, list) != 0;
    } else {
        reading_append(r, test, "CMD-SHELL");
        reading_append(r, test, command);
    }
    reading_set(r, check, "Test", json_incref(test));
    read_check_options(r, check);
    reading_set(r, config_of(r), "Healthcheck", json_incref(check));
}

/* ---- the others ---- */

static void read_expose(struct reading *r, const char *arguments)
{
    const json_t *words = syntax_split_at_blanks(r, words_expand(r, arguments));

    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *word = reading_item(words, i), *colon = strrchr(word, ':');
        struct text port = {0};

        /* Docker drops an outside address and number. */
        for (const char *c = colon != NULL ? colon + 1 : word; *c != '\0'; c++)
            text_put(&port, "%c", tolower((unsigned char)*c));
        text_put(&port, "%s", strchr(word, '/') == NULL ? "/tcp" : "");
        reading_set(r, find_member(r, "ExposedPorts", json_object()), reading_take(r, &port),
                    json_object());
    }
}

static void read_volume(struct reading *r, const char *arguments)
{
    const json_t *words = syntax_read_list(r, arguments);

    if (words == NULL)
        words = syntax_split_at_blanks(r, arguments);
    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *path = words_expand(r, reading_item(words, i));

        if (path[0] == '\0')
            reading_refuse(r, "VOLUME needs a path");
        else
            reading_set(r, find_member(r, "Volumes", json_object()), path, json_object());
    }
}

static void read_user(struct reading *r, const char *arguments)
{
    reading_set(r, config_of(r), "User", json_string_nocheck(words_expand(r, arguments)));
}

static void read_stopsignal(struct reading *r, const char *arguments)
{
    reading_set(r, config_of(r), "StopSignal", json_string_nocheck(words_expand(r, arguments)));
}

static void read_onbuild(struct reading *r, const char *arguments)
{
    struct text trigger = {0};

    text_put(&trigger, "%s", arguments);
    for (const struct dockerfile_document *d = r->at.instruction->documents; d != NULL; d = d->next)
        text_put(&trigger, "\n%s%s", d->content, d->name);
    reading_append(r, find_member(r, "OnBuild", json_array()), reading_take(r, &trigger));
}

/* Nothing in Covey reads a LABEL or a MAINTAINER. */
void config_read(struct reading *r)
{
    static const struct {
        const char *keyword;
        void (*read)(struct reading *r, const char *arguments);
    } readers[] = {{"ARG", read_arg},        {"ENV", read_env},
                   {"CMD", read_cmd},        {"ENTRYPOINT", read_entrypoint},
                   {"SHELL", read_shell},    {"HEALTHCHECK", read_healthcheck},
                   {"EXPOSE", read_expose},  {"VOLUME", read_volume},
                   {"USER", read_user},      {"STOPSIGNAL", read_stopsignal},
                   {"ONBUILD", read_onbuild}};

    for (size_t i = 0; i < sizeof readers / sizeof readers[0]; i++)
        if (strcmp(readers[i].keyword, r->at.instruction->keyword) == 0)
            (readers[i].read)(r, r->at.instruction->arguments);
}
