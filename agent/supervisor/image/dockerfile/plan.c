/* The stages of a Dockerfile. As with Docker, only those count that the result needs. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/image/name.h"
#include "agent/supervisor/image/dockerfile/inside.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static const struct oci_platform {
    const char *debian, *name, *architecture, *variant;
} platforms[] = {{"arm64", "linux/arm64", "arm64", ""},
                 {"armhf", "linux/arm/v7", "arm", "v7"},
                 {"amd64", "linux/amd64", "amd64", ""},
                 {"i386", "linux/386", "386", ""}};

static struct dockerfile_stage *plan_stage(struct reading *r, struct written_stage *written);

static const struct oci_platform *find_platform(const struct reading *r)
{
    for (size_t i = 0; i < sizeof platforms / sizeof platforms[0]; i++)
        if (text_equals(r->input->architecture, platforms[i].debian))
            return &platforms[i];
    return &platforms[0];
}

static bool is_keyword(const struct instruction *instruction, const char *keyword)
{
    return strcmp(instruction->keyword, keyword) == 0;
}

/* ---- the beginning of a stage ---- */

static struct dockerfile_stage *begin_stage(struct reading *r, json_t *config)
{
    struct dockerfile_stage *stage = reading_allocate(r, sizeof *stage);
    const char *key;
    json_t *member;

    if (stage == NULL)
        return NULL;
    stage->config = reading_keep(r, json_object());
    json_object_foreach(config, key, member) reading_set(r, stage->config, key, json_copy(member));
    stage->variables = reading_keep(r, json_object());
    stage->changed = reading_keep(r, json_object());
    return stage;
}

static struct dockerfile_stage *finish_stage(struct reading *r, struct dockerfile_stage *stage)
{
    struct dockerfile_stage **end = &r->plan->stages;

    while (*end != NULL)
        end = &(*end)->next;
    *end = stage;
    if (stage != NULL)
        stage->number = r->plan->stage_count++;
    return stage;
}

/* Each RUN gets these arguments, also without an ARG. */
static void take_proxies(struct reading *r, struct dockerfile_stage *stage)
{
    static const char *const names[] = {"HTTP_PROXY", "HTTPS_PROXY", "FTP_PROXY",   "NO_PROXY",
                                        "ALL_PROXY",  "http_proxy",  "https_proxy", "ftp_proxy",
                                        "no_proxy",   "all_proxy"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        json_t *value = json_object_get(r->input->arguments, names[i]);

        if (value != NULL)
            reading_set(r, stage->changed, names[i], json_incref(value));
    }
}

static void take_image_variables(struct reading *r, struct dockerfile_stage *stage)
{
    const json_t *list = json_object_get(stage->config, "Env");

    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *item = reading_item(list, i), *end = item + strcspn(item, "=");

        reading_set(r, stage->variables, reading_format(r, "%.*s", (int)(end - item), item),
                    json_string_nocheck(end + (*end == '=')));
    }
    if (json_object_get(stage->variables, "PATH") != NULL)
        return;
    if (!json_is_array(list))
        reading_set(r, stage->config, "Env", json_array());
    reading_append(r, json_object_get(stage->config, "Env"), "PATH=" DEFAULT_PATH);
    reading_set(r, stage->variables, "PATH", json_string(DEFAULT_PATH));
    reading_set(r, stage->changed, "PATH", json_string(DEFAULT_PATH));
}

/* {"id", "config"}, or NULL. A faulty file pulls nothing. */
static const json_t *find_image(struct reading *r, const char *written, const char *platform)
{
    const struct dockerfile_input *input = r->input;
    char whole[IMAGE_NAME_MAX];
    struct image_name name;
    json_t *image = NULL;
    struct err err;

    if (image_name_parse(written, &name, &err) != ERR_NONE) {
        reading_refuse(r, "%s", written[0] != '\0' ? err.text : "the name of its image is empty");
        return NULL;
    }
    for (const struct dockerfile_fault *f = r->plan->faults; f != NULL; f = f->next)
        if (!f->is_open_network)
            return NULL;
    if (input->find_image == NULL || r->failure.code != ERR_NONE)
        return NULL;
    if (image_name_pin(&name, input->bases)) /* buildah takes no tag beside it */
        name.tag[0] = '\0';
    if (input->find_image(input->context, image_name_format(&name, whole),
                          platform[0] != '\0' ? platform : find_platform(r)->name, &image,
                          &r->failure) != ERR_NONE)
        return NULL;
    return reading_keep(r, image);
}

static struct dockerfile_stage *begin_with_image(struct reading *r, const char *name,
                                                 const char *platform)
{
    const json_t *image =
        strcmp(name, DOCKERFILE_SCRATCH) != 0 ? find_image(r, name, platform) : NULL;
    struct dockerfile_stage *stage = begin_stage(r, json_object_get(image, "config"));

    if (stage == NULL)
        return NULL;
    stage->image = image != NULL ? reading_member(image, "id") : name;
    stage->user = reading_member(json_object_get(image, "config"), "User");
    stage->folder = reading_resolve(r, "/", reading_member(stage->config, "WorkingDir"));
    take_image_variables(r, stage);
    take_proxies(r, stage);
    return stage;
}

static struct dockerfile_stage *begin_with_stage(struct reading *r,
                                                 const struct dockerfile_stage *parent)
{
    struct dockerfile_stage *stage = parent != NULL ? begin_stage(r, parent->config) : NULL;

    if (stage == NULL)
        return NULL;
    stage->parent = parent;
    stage->image = parent->image;
    r->lacks_memory |= json_object_update(stage->variables, parent->variables) != 0 ||
                       json_object_update(stage->changed, parent->changed) != 0;
    return stage;
}

/* ---- stages that use each other ---- */

/* The last stage of that name before the one with the number @end, or NULL. */
static struct written_stage *find_written(const struct reading *r, const char *name, size_t end)
{
    struct written_stage *found = NULL;

    for (struct written_stage *w = r->written; w != NULL && w->number < end; w = w->next)
        if (name[0] != '\0' && strcasecmp(w->name, name) == 0)
            found = w;
    return found;
}

const struct dockerfile_stage *plan_find_source(struct reading *r, const char *name)
{
    size_t own = r->at.written->number;
    struct written_stage *written = find_written(r, name, own);
    bool is_number = name[strspn(name, "0123456789")] == '\0';

    for (struct written_stage *w = r->written; is_number && w->number < own; w = w->next)
        if (w->number == strtoul(name, NULL, 10))
            written = w;
    if (written != NULL)
        return plan_stage(r, written);
    if (!is_number && find_written(r, name, SIZE_MAX) == NULL)
        return finish_stage(r, begin_with_image(r, name, ""));
    reading_refuse(r, "the stage %.60s must come before this one", name);
    return NULL;
}

static struct dockerfile_stage *read_from(struct reading *r)
{
    const json_t *words = syntax_split_at_blanks(r, r->at.instruction->arguments);
    const char *base = words_expand(r, reading_item(words, 0));
    struct written_stage *parent = find_written(r, base, r->at.written->number);

    if (parent != NULL)
        return begin_with_stage(r, plan_stage(r, parent));
    return begin_with_image(r, base, words_expand(r, syntax_find_option(r, "platform")));
}

/* Reads from @first to the next FROM. */
static void read_instructions(struct reading *r, const struct instruction *first)
{
    for (const struct instruction *i = first; i != NULL && !is_keyword(i, "FROM"); i = i->next) {
        r->at.instruction = i;
        r->at.is_guess = false;
        if (i->is_refused || r->lacks_memory)
            continue;
        if (r->at.stage == NULL && !is_keyword(i, "ARG"))
            reading_refuse(r, "only ARG may come before the first FROM");
        else if (is_keyword(i, "RUN"))
            steps_read_run(r);
        else if (is_keyword(i, "COPY") || is_keyword(i, "ADD"))
            steps_read_copy(r);
        else if (is_keyword(i, "WORKDIR"))
            steps_read_workdir(r);
        else
            config_read(r);
    }
}

/* The ONBUILD instructions of the base count as written in the line of the FROM. */
static void read_triggers(struct reading *r, int line)
{
    const json_t *triggers = json_object_get(r->at.stage->config, "OnBuild");

    if (triggers == NULL)
        return;
    triggers = reading_keep(r, json_deep_copy(triggers));
    (void)json_object_del(r->at.stage->config, "OnBuild");
    for (size_t i = 0; i < json_array_size(triggers); i++)
        read_instructions(r, syntax_read(r, reading_item(triggers, i), line));
}

/* NULL: memory has run out. */
static struct dockerfile_stage *plan_stage(struct reading *r, struct written_stage *written)
{
    const struct place before = r->at;

    if (written->planned != NULL)
        return written->planned;
    r->at = (struct place){.instruction = written->from, .written = written};
    r->at.stage = read_from(r);
    if (r->at.stage != NULL) {
        read_triggers(r, written->from->line);
        read_instructions(r, written->from->next);
    }
    written->planned = finish_stage(r, r->at.stage);
    r->at = before;
    return written->planned;
}

/* ---- the whole file ---- */

/* "FROM IMAGE [AS NAME]" */
static struct written_stage *list_stage(struct reading *r, size_t number)
{
    const json_t *words = syntax_split_at_blanks(r, r->at.instruction->arguments);
    struct written_stage *written = reading_allocate(r, sizeof *written);
    bool is_named = json_array_size(words) == 3 && strcasecmp(reading_item(words, 1), "AS") == 0;

    if (json_array_size(words) > 1 && !is_named)
        reading_refuse(r, "write FROM IMAGE or FROM IMAGE AS NAME, without a comment after it");
    if (written != NULL)
        *written = (struct written_stage){
            .from = r->at.instruction, .name = reading_item(words, 2), .number = number};
    return written;
}

static void list_declared(struct reading *r)
{
    const json_t *words = syntax_split(r, r->at.instruction->arguments);

    for (size_t i = 0; i < json_array_size(words); i++) {
        const char *word = reading_item(words, i);

        reading_set(r, r->plan->declared, reading_format(r, "%.*s", (int)strcspn(word, "="), word),
                    json_true());
    }
}

/* Returns the last stage, or NULL. */
static struct written_stage *list_stages(struct reading *r, const struct instruction *first)
{
    struct written_stage **end = &r->written, *last = NULL;

    for (const struct instruction *i = first; i != NULL && !r->lacks_memory; i = i->next) {
        r->at.instruction = i;
        if (is_keyword(i, "ARG"))
            list_declared(r);
        if (is_keyword(i, "FROM") && (*end = list_stage(r, last ? last->number + 1 : 0)) != NULL) {
            last = *end;
            end = &last->next;
        }
    }
    return last;
}

static void set_automatic_arguments(struct reading *r, const char *target)
{
    const struct oci_platform *platform = find_platform(r);
    const char *const values[][2] = {{"PLATFORM", platform->name},
                                     {"OS", "linux"},
                                     {"OSVERSION", ""},
                                     {"ARCH", platform->architecture},
                                     {"VARIANT", platform->variant}};
    const char *name;
    json_t *value;

    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        const char *text = values[i][1];

        reading_set(r, r->globals, reading_format(r, "BUILD%s", values[i][0]), json_string(text));
        reading_set(r, r->globals, reading_format(r, "TARGET%s", values[i][0]), json_string(text));
    }
    reading_set(r, r->globals, "TARGETSTAGE",
                json_string_nocheck(target[0] != '\0' ? target : "default"));
    json_object_foreach(r->globals, name, value)
    {
        json_t *given = json_object_get(r->input->arguments, name);

        if (given != NULL)
            r->lacks_memory |= json_string_set_nocheck(value, json_string_value(given)) != 0;
    }
}

int dockerfile_plan(const struct dockerfile_input *input, struct dockerfile_plan *plan,
                    struct err *err)
{
    struct reading r = {.input = input, .plan = plan};
    const struct instruction *first;
    struct written_stage *target;

    *plan = (struct dockerfile_plan){.kept = json_array()};
    plan->declared = reading_keep(&r, json_object());
    r.globals = reading_keep(&r, json_object());
    syntax_read_directives(&r, input->text);
    first = syntax_read(&r, input->text, 0);
    target = list_stages(&r, first);
    if (input->target != NULL)
        target = find_written(&r, input->target, SIZE_MAX);
    if (target != NULL) {
        set_automatic_arguments(&r, target->name);
        read_instructions(&r, first);
        plan->result = plan_stage(&r, target);
    } else {
        r.at = (struct place){0};
        reading_refuse(&r, "it has no %s%.60s", input->target != NULL ? "stage " : "FROM",
                       input->target != NULL ? input->target : "");
    }
    if (r.lacks_memory)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return r.failure.code != ERR_NONE ? err_set(err, r.failure.code, "%s", r.failure.text)
                                      : ERR_NONE;
}

void dockerfile_plan_free(struct dockerfile_plan *plan)
{
    json_decref(plan->kept);
    arena_free(&plan->arena);
    *plan = (struct dockerfile_plan){0};
}
