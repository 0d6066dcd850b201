/* How a service's program is started, limited, checked and stopped. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/words.h"
#include "agent/desired/settings/patch.h"
#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/image_config.h"

#define NANOSECONDS 1000000000
#define STOP_S 10 /* as with Docker */
#define STOP_MAX_S 3600
#define MIB (UINT64_C(1) << 20)
#define OPEN_FILES_MAX 1048576
#define CORES_MAX 1024
#define CPU_PERIOD_US 100000 /* as with Docker */

static void set(struct compose *c, const char *field, json_t *value)
{
    (void)json_object_set_new(c->current->spec, field, value);
}

/* ---- the command ---- */

/* A service that has got a sealed variable as one word keeps that: it may be a password. */
static bool may_split(struct compose *c)
{
    static const char *const fields[] = {"command", "args", NULL};
    const struct tree_node *deployed = compare_find_deployed(c, c->current);
    bool has_whole = false;

    for (const char *const *field = fields; *field != NULL; field++) {
        for (const struct tree_node *word = patch_first(tree_get(deployed, *field));
             word != NULL && word->text != NULL; word = word->next) {
            if (text_starts_with(word->text, IMAGE_VARIABLE_WORDS))
                return true;
            has_whole |= text_starts_with(word->text, IMAGE_VARIABLE_WORD);
        }
    }
    return !has_whole && !c->input->has_0_7;
}

/* Covey 0.7 has known neither operators nor \n. Returns false if that makes no difference. */
static bool add_earlier_words(struct compose *c, const struct entry *entry, json_t *words)
{
    json_t *earlier = value_split_words(entry->text), *word;
    const char *rest = entry->text;
    struct text next = {0};
    bool differs = false;
    size_t i;

    json_array_foreach(earlier, i, word)
    {
        differs |= words_next(&rest, &next) != WORDS_NEXT ||
                   !text_equals(next.data, json_string_value(word));
    }
    differs =
        differs && earlier_keeps(c, entry, "the command keeps its words", "Write it as a list");
    json_array_foreach(differs ? earlier : NULL, i, word)
    {
        (void)json_array_append_new(words,
                                    environment_make_word(c, json_string_value(word), false));
    }
    text_free(&next);
    json_decref(earlier);
    return differs;
}

/* Compose fills the variables in first. So agent-image splits a sealed one without quotes. */
static void split_line(struct compose *c, const struct entry *entry, json_t *words)
{
    const char *rest = entry->text;
    struct text word = {0};
    enum words_result result;

    for (const char *start = rest;
         (result = words_next(&rest, &word)) == WORDS_NEXT && !word.failed; start = rest) {
        bool is_bare = strcspn(start, "'\"\\") >= (size_t)(rest - start);

        (void)json_array_append_new(words,
                                    environment_make_word(c, word.data, is_bare && may_split(c)));
    }
    if (result == WORDS_UNCLOSED)
        compose_refuse(c, entry, "a quotation has no end");
    else if (result == WORDS_END && *rest != '\0')
        compose_note(c, entry,
                     "warning: as with Docker, it ends at \"%c\", because no shell reads it. For a "
                     "shell, write: sh -c \"...\"",
                     *rest);
    c->lacks_memory |= word.failed;
    text_free(&word);
}

/* A list of words, or a line that is split. NULL: there is none. */
static json_t *read_words(struct compose *c, const struct entry *entry)
{
    json_t *words;

    if (entry == NULL)
        return NULL;
    words = json_array();
    if (entry->kind != TREE_LIST && entry_text(c, entry) != NULL &&
        !add_earlier_words(c, entry, words))
        split_line(c, entry, words);
    for (const struct entry *item = entry->first; item != NULL; item = item->next) {
        const char *text = entry_text(c, item);

        (void)json_array_append_new(words,
                                    environment_make_word(c, text != NULL ? text : "", false));
    }
    if (json_array_size(words) > DESIRED_ARGS_MAX)
        compose_refuse(c, entry, "it has more than %d words", DESIRED_ARGS_MAX);
    return words;
}

static bool is_empty(const json_t *words)
{
    return json_array_size(words) == 0 || json_string_length(json_array_get(words, 0)) == 0;
}

/* The service has no words of its own, and an empty entrypoint, an empty command, or neither. */
static void drop_from_image(struct compose *c, bool drops_entrypoint, bool drops_cmd)
{
    const struct entry *entry =
        entry_get(c->current->entry, drops_entrypoint ? "entrypoint" : "command");

    if (drops_entrypoint && drops_cmd)
        compose_refuse(c, entry, "an empty one needs a command that is not empty");
    else if (runtime_may_set(c, entry, "imageCommand"))
        runtime_set(c, "imageCommand", json_string(drops_entrypoint ? "cmd" : "entrypoint"));
}

/* An empty entrypoint clears the image's, so the command is then the program. */
static void read_command(struct compose *c, const struct entry *service)
{
    json_t *entrypoint = read_words(c, entry_get(service, "entrypoint"));
    json_t *command = read_words(c, entry_get(service, "command"));
    bool is_cleared = entrypoint != NULL && is_empty(entrypoint);

    if (is_empty(entrypoint) && is_empty(command))
        drop_from_image(c, entrypoint != NULL, command != NULL);
    if (!is_empty(entrypoint))
        set(c, "command", json_incref(entrypoint));
    if (!is_empty(command))
        set(c, is_cleared ? "command" : "args", json_incref(command));
    json_decref(entrypoint);
    json_decref(command);
}

/* Copies the text of @entry to @field, if it has @format. */
static void take_text(struct compose *c, const struct entry *entry, const char *text,
                      const char *field, const struct schema_format *format)
{
    if (text == NULL || text[0] == '\0')
        return;
    if (schema_accepts(format, text))
        set(c, field, json_string(text));
    else
        compose_refuse(c, entry, "expected %s", format->expected);
}

static bool read_duration(struct compose *c, const struct entry *entry, int64_t *nanoseconds)
{
    const char *text = entry_clear_text(c, entry);

    if (text == NULL || value_parse_duration(text, nanoseconds))
        return text != NULL;
    compose_refuse(c, entry, "expected a duration, such as 1m30s");
    return false;
}

static void read_stop(struct compose *c, const struct entry *service)
{
    const struct entry *entry = entry_get(service, "stop_signal");
    const char *signal = entry_clear_text(c, entry);
    int64_t grace = (int64_t)STOP_S * NANOSECONDS;

    if (signal != NULL && !text_starts_with(signal, "SIG"))
        signal = compose_format(c, "SIG%s", signal);
    take_text(c, entry, signal, "stopSignal", &format_signal);
    (void)read_duration(c, entry_get(service, "stop_grace_period"), &grace);
    grace = (grace + NANOSECONDS - 1) / NANOSECONDS;
    set(c, "terminationGracePeriodSeconds", json_integer(grace < STOP_MAX_S ? grace : STOP_MAX_S));
}

/* ---- limits ---- */

static void set_limit(struct compose *c, const char *name, json_t *value)
{
    (void)json_object_set_new(
        compose_object(compose_object(c->current->spec, "resources"), "limits"), name, value);
}

/* 0: there is no such limit. */
static double read_number(struct compose *c, const struct entry *entry, double max)
{
    const char *text = entry_clear_text(c, entry);
    char *end = NULL;
    double number = text != NULL ? strtod(text, &end) : 0;

    if (text != NULL && *end != '\0')
        compose_refuse(c, entry, "expected a number");
    return number > 0 && number <= max ? number : 0;
}

static const struct entry *either(const struct entry *first, const struct entry *second)
{
    return first != NULL ? first : second;
}

static double read_microseconds(struct compose *c, const struct entry *entry, double normal)
{
    const char *text = protections_read_text(c, entry);
    int64_t nanoseconds;

    if (text == NULL)
        return normal;
    return value_parse_duration(text, &nanoseconds) ? (double)nanoseconds / 1000
                                                    : strtod(text, NULL);
}

/* The older way to say "cpus". 0: there is no such limit. */
static double read_quota(struct compose *c, const struct entry *service)
{
    const struct entry *quota = entry_get(service, "cpu_quota");
    const struct tree_node *deployed =
        tree_get(tree_get(compare_find_deployed(c, c->current), "resources"), "limits");
    double period = read_microseconds(c, entry_get(service, "cpu_period"), CPU_PERIOD_US);
    double cores = read_microseconds(c, quota, 0) / (period > 0 ? period : CPU_PERIOD_US);
    bool is_limit = cores >= 0.001 && cores <= CORES_MAX;

    return is_limit &&
                   protections_take(c, quota, "its cpu_quota", tree_get(deployed, "cpu") != NULL)
               ? cores
               : 0;
}

static void read_limits(struct compose *c, const struct entry *service, const struct entry *limits)
{
    const struct entry *memory =
        either(entry_get(limits, "memory"), entry_get(service, "mem_limit"));
    const struct entry *files = entry_get(entry_get(service, "ulimits"), "nofile");
    const char *size = entry_clear_text(c, memory);
    double cores =
        read_number(c, either(entry_get(limits, "cpus"), entry_get(service, "cpus")), CORES_MAX);
    double pids = read_number(
        c, either(entry_get(limits, "pids"), entry_get(service, "pids_limit")), OPEN_FILES_MAX);
    double open_files = read_number(c, either(entry_get(files, "hard"), files), OPEN_FILES_MAX);
    uint64_t bytes = 0;

    if (size != NULL && !value_parse_bytes(size, &bytes))
        compose_refuse(c, memory, "expected a size, such as 512m");
    if (bytes > 0)
        set_limit(c, "memory",
                  json_sprintf("%lluMi", (unsigned long long)((bytes + MIB - 1) / MIB)));
    if (cores == 0)
        cores = read_quota(c, service);
    if (cores > 0)
        set_limit(c, "cpu", json_sprintf("%.0fm", cores * 1000));
    if (pids >= 1)
        set_limit(c, "pids", json_integer((json_int_t)pids));
    if (open_files >= 1)
        set_limit(c, "openFiles", json_integer((json_int_t)open_files));
}

void process_read(struct compose *c)
{
    const struct entry *service = c->current->entry;
    const struct entry *user = entry_get(service, "user"),
                       *folder = entry_get(service, "working_dir");
    const struct entry *resources = entry_get(entry_get(service, "deploy"), "resources");

    read_command(c, service);
    take_text(c, user, entry_clear_text(c, user), "imageUser", &format_image_user);
    take_text(c, folder, entry_clear_text(c, folder), "workingDir", &format_absolute_path);
    read_stop(c, service);
    read_limits(c, service, entry_get(resources, "limits"));
}

/* ---- health ---- */

/* In the form of an image's Healthcheck. */
static json_t *read_test(struct compose *c, const struct entry *test)
{
    const char *line = test->kind != TREE_LIST ? entry_text(c, test) : NULL;

    return line != NULL ? json_pack("[s, o]", "CMD-SHELL", environment_make_word(c, line, false))
                        : read_words(c, test);
}

/* The image's check, with what the file says instead. */
static json_t *read_check(struct compose *c, const struct entry *entry)
{
    json_t *own = json_object_get(c->current->config, "Healthcheck");
    json_t *check = json_is_object(own) ? json_copy(own) : json_object();
    double retries = read_number(c, entry_get(entry, "retries"), INT32_MAX);
    int64_t nanoseconds;

    if (entry_get(entry, "test") != NULL)
        (void)json_object_set_new(check, "Test", read_test(c, entry_get(entry, "test")));
    if (read_duration(c, entry_get(entry, "interval"), &nanoseconds))
        (void)json_object_set_new(check, "Interval", json_integer(nanoseconds));
    if (read_duration(c, entry_get(entry, "timeout"), &nanoseconds))
        (void)json_object_set_new(check, "Timeout", json_integer(nanoseconds));
    if (retries >= 1)
        (void)json_object_set_new(check, "Retries", json_integer((json_int_t)retries));
    if (entry_is_true(entry_get(entry, "disable")))
        (void)json_object_clear(check);
    return check;
}

/* Whether the file may have given a server another port than its image's. */
static bool may_choose_port(const struct service *s)
{
    static const char *const names[] = {"PGPORT", "MYSQL_TCP_PORT", "RABBITMQ_NODE_PORT", NULL};
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(s->spec, "args"), i, item)
    {
        const char *word = json_string_value(item);

        if (strstr(word, "port") != NULL || strstr(word, "conf") != NULL || text_equals(word, "-p"))
            return true;
    }
    json_array_foreach(json_object_get(s->spec, "env"), i, item)
    {
        const char *name = json_string_value(json_object_get(item, "name"));

        if (text_list_has(names, name) || text_ends_with(name, "_PORT_NUMBER")) /* Bitnami's */
            return true;
    }
    return false;
}

/* The image of a database also runs its clients, such as mongoimport, which open no port. */
static bool runs_server(const struct service *s)
{
    static const char *const programs[] = {"postgres",     "mysqld",          "mariadbd",
                                           "redis-server", "valkey-server",   "mongod",
                                           "memcached",    "rabbitmq-server", NULL};
    const char *first = json_string_value(json_array_get(json_object_get(s->spec, "args"), 0));
    bool has_entrypoint = json_object_get(s->spec, "command") != NULL;

    return !has_entrypoint && (first == NULL || first[0] == '-' || text_list_has(programs, first));
}

uint16_t process_find_database_port(const struct service *s)
{
    static const uint16_t servers[] = {5432, 3306, 6379, 27017, 5672, 11211};

    for (size_t i = 0; i < sizeof servers / sizeof servers[0]; i++)
        if (image_exposes(s->config, servers[i]))
            return servers[i];
    return 0;
}

/* An app that starts before its database takes connections often exits, and its push would fail. 0:
 * the service is no such server, or its port is not known. */
static uint16_t find_server_port(const struct service *s)
{
    return runs_server(s) && !may_choose_port(s) ? process_find_database_port(s) : 0;
}

void process_read_health(struct compose *c)
{
    struct service *s = c->current;
    json_t *check = read_check(c, entry_get(s->entry, "healthcheck"));
    json_t *probe = s->runs_once ? NULL : image_make_probe(check);
    uint16_t port = probe == NULL && s->web_port == 0 && !s->runs_once ? find_server_port(s) : 0;
    const char *name = port != 0 ? compose_format(c, "tcp-%u", (unsigned)port) : NULL;

    if (s->web_port != 0 || port != 0)
        set(c, "ports",
            json_pack("[{s:s, s:i}]", "name", name != NULL ? name : IMAGE_WEB_PORT, "port",
                      (int)(port != 0 ? port : s->web_port)));
    image_add_probes(s->spec, probe, s->web_port != 0 ? IMAGE_WEB_PORT : NULL, name);
    json_decref(probe);
    json_decref(check);
}
