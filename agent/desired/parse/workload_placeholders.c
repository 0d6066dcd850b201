/* Checks a workload's placeholders, and warns of text that looks like one and is not filled in.
 * Nothing here is an error, because earlier releases accepted all of it as plain text. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds_build.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/placeholder.h"
#include "agent/desired/reference.h"
#include "proto/base/text.h"

#define VARIABLE_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define REFERENCE_TEXT_MAX 320 /* bytes of the longest reference */
#define WARN(object, path, format, ...)                                                            \
    note_add((object)->build, false, (object)->file, (object)->root, path, "%s: " format, path,    \
             __VA_ARGS__)

static const char *port_name(const struct kind_workload *spec, size_t index)
{
    const char *name = ((const struct kind_port *)spec->ports.items)[index].name;

    return name != NULL ? name : "http";
}

static bool is_known(const struct kind_workload *spec, const struct placeholder *found)
{
    const struct kind_download *downloads = spec->downloads.items;

    if (found->kind == PLACEHOLDER_DOWNLOAD) {
        for (size_t i = 0; i < spec->downloads.count; i++)
            if (strcmp(downloads[i].name, found->name) == 0)
                return true;
        return spec->build_from != NULL; /* that build may bring it along */
    }
    if (placeholder_is_result(found))
        return spec->build != NULL || spec->build_from != NULL;
    if (found->kind == PLACEHOLDER_SELF)
        return placeholder_find_self(found->name) >= 0;
    for (size_t i = 0; i < spec->ports.count; i++)
        if (strcmp(port_name(spec, i), found->name) == 0)
            return true;
    return false;
}

static const char *explain_unknown(const struct placeholder *found)
{
    if (found->kind == PLACEHOLDER_PORT)
        return "spec.ports has no port of that name";
    if (found->kind == PLACEHOLDER_DOWNLOAD)
        return "spec.downloads has no entry of that name";
    return placeholder_is_result(found) ? "the workload has no spec.build"
                                        : "expected host, home, configDir, instance or buildDir";
}

int workload_check_placeholders(const struct object *object, const struct kind_workload *spec,
                                const char *path, const char *text, bool *has_any)
{
    bool warned = spec->apart_from != NULL; /* a backup job repeats its workload's texts */
    struct placeholder found;
    int rc = 0;

    *has_any = false;
    for (size_t from = 0; rc == 0 && placeholder_next(text, from, &found); from = found.end) {
        if (is_known(spec, &found)) {
            *has_any = true;
            continue;
        }
        if (!warned)
            rc = WARN(object, path, "\"%.*s\" is not expanded: %s", (int)(found.end - found.begin),
                      text + found.begin, explain_unknown(&found));
        warned = true;
    }
    return rc == 0 && *has_any ? object_uses(object, path, SCHEMA_0_2) : rc;
}

/* ---- $PORT where nothing expands it ---- */

static bool is_word(const char *text, size_t len, const char *word)
{
    return strlen(word) == len && memcmp(text, word, len) == 0;
}

static bool is_port_variable(const char *name, size_t len, const char *port)
{
    if (len != strlen("PORT_") + strlen(port) || strncmp(name, "PORT_", strlen("PORT_")) != 0)
        return false;
    name += strlen("PORT_");
    for (; *port != '\0'; port++, name++)
        if (*name != (*port == '-' ? '_' : *port >= 'a' ? *port - 'a' + 'A' : *port))
            return false;
    return true;
}

/* Writes the placeholder that replaces the environment variable @name. False: there is none. */
static bool suggest(const struct kind_workload *spec, const char *name, size_t len, char *text,
                    size_t size)
{
    if (is_word(name, len, "HOST"))
        return snprintf(text, size, "${self:host}") > 0;
    for (size_t i = 0; i < spec->ports.count; i++)
        if (is_word(name, len, "PORT") || is_port_variable(name, len, port_name(spec, i)))
            return snprintf(text, size, "${port:%s}", port_name(spec, i)) > 0;
    return false;
}

int workload_check_variables(const struct object *object, const struct kind_workload *spec,
                             const char *path, const char *text, bool is_script)
{
    char better[sizeof "${port:}" + VALUE_PORT_NAME_MAX];

    if (spec->apart_from != NULL || spec->container != NULL) /* it gets no such variables */
        return 0;
    for (const char *at = strchr(text, '$'); at != NULL; at = strchr(at + 1, '$')) {
        bool enclosed = at[1] == '{' || at[1] == '(';
        const char *name = at + 1 + enclosed;
        size_t len = strspn(name, VARIABLE_BYTES);

        if ((enclosed && name[len] != (at[1] == '{' ? '}' : ')')) || (is_script && at[1] != '('))
            continue;
        if (suggest(spec, name, len, better, sizeof better))
            return WARN(object, path, "\"%.*s\" is not expanded here: write %s",
                        (int)(name - at) + (int)len + enclosed, at, better);
    }
    return 0;
}

bool workload_is_script(const char *const *command, size_t index)
{
    return index >= 2 && command[index - 1][0] == '-' && command[index - 1][1] != '-' &&
           text_ends_with(command[index - 1], "c");
}

/* ---- hooks and exec probes ---- */

/* Whether a well-formed reference begins at @at. */
static bool read_reference(const char *at, struct reference *reference)
{
    char start[REFERENCE_TEXT_MAX] = "";

    memcpy(start, at, strnlen(at, sizeof start - 1));
    return reference_next(start, 0, reference, NULL) == 1 && reference->begin == 0;
}

/* Appends what @r stands for. False: it has no value in a hook. */
static bool put_reference(const struct object *object, const struct kind_workload *spec,
                          const struct reference *r, struct text *out)
{
    const char *value;

    if (r->kind == REFERENCE_FILE && workload_has_file(object, spec, r->key)) {
        text_put(out, PLACEHOLDER_CONFIG_DIR_TEXT "/%s", r->key);
        return true;
    }
    if (r->kind != REFERENCE_VARIABLE)
        return false;
    value = desired_map_get(&spec->variables, r->key);
    if (value == NULL)
        value = desired_map_get(&object->build->desired->spec->variables, r->key);
    if (value != NULL)
        text_put(out, "%s", value);
    return value != NULL;
}

static int read_word(const struct object *object, const struct kind_workload *spec,
                     const char *path, const char **word)
{
    const char *copied = *word;
    struct text out = {0};
    struct reference r;
    bool warned = false;
    int rc = 0;

    for (const char *at = strstr(*word, "${"); at != NULL && rc == 0 && out.size <= SCHEMA_TEXT_MAX;
         at = strstr(at + 2, "${")) {
        if (!read_reference(at, &r) || (r.kind == REFERENCE_FILE && r.key[0] == '-'))
            continue; /* shell text, such as ${file:-default} */
        text_append(&out, copied, (size_t)(at - copied));
        copied = put_reference(object, spec, &r, &out) ? at + r.end : at;
        if (copied != at || warned)
            continue;
        warned = true;
        rc = WARN(object, path, "\"%.*s\" is not expanded here: %s", (int)r.end, at,
                  r.kind == REFERENCE_FILE || r.kind == REFERENCE_VARIABLE
                      ? "nothing of that name is defined"
                      : "assign it to a variable in spec.env, which this command also gets");
    }
    text_put(&out, "%s", copied);
    if (rc == 0 && out.size > SCHEMA_TEXT_MAX)
        rc = object_error(object, path, "with variables expanded it has more than %d bytes",
                          SCHEMA_TEXT_MAX);
    if (rc == 0 && (out.failed || strcmp(out.data, *word) != 0)) {
        *word = out.failed ? NULL : arena_text(object->build->arena, out.data, out.size);
        rc = *word != NULL ? object_uses(object, path, SCHEMA_0_2)
                           : report_no_memory(&object->build->report);
    }
    text_free(&out);
    return rc;
}

static int read_command(const struct object *object, const struct kind_workload *spec,
                        const char *field, const char *const **command)
{
    char path[SCHEMA_PATH_MAX];
    const char **words;
    size_t count = text_list_count(*command);
    bool has_any;
    int rc = 0;

    if (*command == NULL)
        return 0;
    words = arena_array(object->build->arena, count + 1, sizeof *words);
    if (words == NULL)
        return report_no_memory(&object->build->report);
    for (size_t i = 0; i < count && rc == 0; i++) {
        snprintf(path, sizeof path, "spec.%s.exec.command[%zu]", field, i);
        words[i] = (*command)[i];
        rc = read_word(object, spec, path, &words[i]);
        if (rc == 0)
            rc = workload_check_placeholders(object, spec, path, words[i], &has_any);
        if (rc == 0)
            rc = workload_check_variables(object, spec, path, words[i],
                                          workload_is_script(*command, i));
    }
    *command = words;
    return rc;
}

int workload_read_commands(const struct object *object, const struct kind_workload *spec,
                           struct desired_workload *w)
{
    const struct {
        const char *field;
        const char *const **command;
    } list[] = {
        {"lifecycle.preUpdate", &w->release.hook.command},
        {"lifecycle.preStart", &w->pre_start.command},
        {"lifecycle.postStop", &w->post_stop.command},
        {"lifecycle.preReload", &w->pre_reload.command},
        {"startupProbe", &w->startup.command},
        {"readinessProbe", &w->readiness.command},
        {"livenessProbe", &w->liveness.command},
        {"writeProbe", &w->write.command},
    };
    struct placeholder found;
    int rc = 0;

    for (size_t i = 0; i < sizeof list / sizeof list[0] && rc == 0; i++)
        rc = read_command(object, spec, list[i].field, list[i].command);
    if (rc == 0 && w->working_dir != NULL && w->working_dir[0] != '/' &&
        placeholder_next(w->working_dir, 0, &found) && !is_known(spec, &found))
        return object_error(object, "spec.workingDir", "%s", explain_unknown(&found));
    return rc;
}
