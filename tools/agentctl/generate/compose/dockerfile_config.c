/* What a Dockerfile says about the image that it builds. A push must know that before the build. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/image/dockerfile.h"
#include "tools/agentctl/generate/compose/inside.h"

#define BLANKS DOCKERFILE_BLANKS

struct reading {
    const json_t *given; /* the build's arguments */
    json_t *globals;     /* those that are declared before the first FROM */
    json_t *declared;    /* the names of all */
    json_t *stages;      /* the configurations by name */
    json_t *config;      /* of the present stage, which .stages owns; NULL: there is none yet */
};

/* The words of @arguments, with the stage's variables filled in. */
static json_t *read_words(const struct reading *r, const char *arguments, bool is_global)
{
    struct text filled = {0};
    json_t *words;

    interpolate_text(is_global ? r->globals : json_object_get(r->config, "Env"), arguments,
                     &filled);
    words = value_split_words(filled.size > 0 ? filled.data : "");
    text_free(&filled);
    return words;
}

static const char *word_at(const json_t *words, size_t index)
{
    const char *word = json_string_value(json_array_get(words, index));

    return word != NULL ? word : "";
}

static json_t *find_stage(const struct reading *r, const char *wanted)
{
    const char *name;
    json_t *config;

    json_object_foreach(r->stages, name, config)
    {
        if (strcasecmp(name, wanted) == 0)
            return config;
    }
    return NULL;
}

/* "FROM BASE [AS NAME]" */
static void read_from(struct reading *r, const char *arguments)
{
    json_t *words = read_words(r, dockerfile_skip_options(arguments), true);
    const json_t *earlier = word_at(words, 0)[0] != '\0' ? find_stage(r, word_at(words, 0)) : NULL;
    json_t *config = earlier != NULL ? json_deep_copy(earlier)
                                     : json_pack("{s:s, s:{}}", "Base", word_at(words, 0), "Env");

    r->config = json_object_set_new(r->stages, word_at(words, 2), config) == 0 ? config : NULL;
    json_decref(words);
}

static void read_argument(struct reading *r, const char *word)
{
    size_t length = strcspn(word, "=");
    json_t *variables = r->config != NULL ? json_object_get(r->config, "Env") : r->globals;
    json_t *known = json_object_getn(r->given, word, length);

    (void)json_object_setn_new(r->declared, word, length, json_true());
    if (known == NULL && word[length] == '\0')
        known = json_object_getn(r->globals, word, length);
    if (known != NULL)
        (void)json_object_setn(variables, word, length, known);
    else if (word[length] == '=')
        (void)json_object_setn_new(variables, word, length, json_string(word + length + 1));
}

/* "NAME=VALUE…", or the older "NAME VALUE". */
static void read_variables(const struct reading *r, const json_t *words)
{
    json_t *variables = json_object_get(r->config, "Env");

    if (strchr(word_at(words, 0), '=') == NULL) {
        (void)json_object_set_new(variables, word_at(words, 0), json_string(word_at(words, 1)));
        return;
    }
    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *word = word_at(words, i), *equals = strchr(word, '=');

        if (equals != NULL)
            (void)json_object_setn_new(variables, word, (size_t)(equals - word),
                                       json_string(equals + 1));
    }
}

static void read_check_option(json_t *check, const char *word)
{
    const char *equals = strchr(word, '=');
    int64_t nanoseconds;

    if (text_starts_with(word, "--retries="))
        (void)json_object_set_new(check, "Retries", json_integer(strtol(equals + 1, NULL, 10)));
    else if (equals == NULL || !value_parse_duration(equals + 1, &nanoseconds))
        return;
    else if (text_starts_with(word, "--interval="))
        (void)json_object_set_new(check, "Interval", json_integer(nanoseconds));
    else if (text_starts_with(word, "--timeout="))
        (void)json_object_set_new(check, "Timeout", json_integer(nanoseconds));
}

/* "[OPTIONS] CMD COMMAND", or "NONE" */
static json_t *read_check(const char *arguments)
{
    const char *verb = dockerfile_skip_options(arguments), *command = verb + strcspn(verb, BLANKS);
    json_t *check = json_object(), *test, *list;

    for (const char *at = arguments; at < verb;
         at += strcspn(at, BLANKS), at += strspn(at, BLANKS)) {
        json_t *word = json_stringn(at, strcspn(at, BLANKS));

        read_check_option(check, word != NULL ? json_string_value(word) : "");
        json_decref(word);
    }
    command += strspn(command, BLANKS);
    if (*command == '\0')
        return check;
    list = json_loads(command, 0, NULL);
    test =
        json_is_array(list) ? json_pack("[s]", "CMD") : json_pack("[s, s]", "CMD-SHELL", command);
    (void)json_array_extend(test, list);
    (void)json_object_set_new(check, "Test", test);
    json_decref(list);
    return check;
}

static void read_instruction(struct reading *r, const char *keyword, const char *arguments)
{
    static const char *const with_words[] = {"ARG", "ENV", "EXPOSE", NULL};
    json_t *words =
        text_list_has(with_words, keyword) ? read_words(r, arguments, r->config == NULL) : NULL;

    if (strcmp(keyword, "FROM") == 0)
        read_from(r, arguments);
    else if (strcmp(keyword, "HEALTHCHECK") == 0)
        (void)json_object_set_new(r->config, "Healthcheck", read_check(arguments));
    else if (strcmp(keyword, "ENV") == 0)
        read_variables(r, words);
    else if (strcmp(keyword, "CMD") == 0 || strcmp(keyword, "ENTRYPOINT") == 0)
        (void)json_object_set_new(r->config, keyword, json_string(arguments));
    for (size_t i = 0; i < json_array_size(words); i++) {
        if (strcmp(keyword, "ARG") == 0)
            read_argument(r, word_at(words, i));
        else if (strcmp(keyword, "EXPOSE") == 0)
            (void)json_object_set_new(compose_object(r->config, "ExposedPorts"), word_at(words, i),
                                      json_object());
    }
    json_decref(words);
}

json_t *dockerfile_read_config(const char *text, const char *target, const json_t *arguments)
{
    struct reading r = {arguments, json_object(), json_object(), json_object(), .config = NULL};
    struct dockerfile file = dockerfile_open(text);
    json_t *config;

    while (dockerfile_next(&file))
        read_instruction(&r, file.keyword, file.arguments.data);
    config = target != NULL ? find_stage(&r, target) : r.config;
    config = dockerfile_close(&file) ? json_incref(config) : NULL;
    (void)json_object_set(config, "Arguments", r.declared);
    json_decref(r.globals);
    json_decref(r.declared);
    json_decref(r.stages);
    return config;
}
