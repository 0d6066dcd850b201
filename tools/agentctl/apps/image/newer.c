#include "tools/agentctl/apps/image/newer.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/results.h"
#include "agent/supervisor/image/dockerfile/plan.h"
#include "proto/base/trouble_subjects.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/repository/branch/branch.h"

/* ---- the list ---- */

/* False: there is no memory. */
static bool add_image(struct used_images *images, const struct desired_workload *w,
                      const char *text)
{
    struct used_image **end = &images->first;
    struct image_name name;

    if (image_name_parse(text, &name, NULL) != ERR_NONE || name.tag[0] == '\0')
        return true;
    for (; *end != NULL; end = &(*end)->next)
        if ((*end)->workload == w && image_name_has_same_tag(&(*end)->name, &name))
            return true;
    *end = arena_alloc(&images->arena, sizeof **end);
    if (*end == NULL)
        return false;
    **end = (struct used_image){.workload = w, .name = name, .is_base = w->spec->image == NULL};
    (*end)->is_fixed = (*end)->is_base && name.digest[0] != '\0';
    (void)image_name_pin(&(*end)->name, w->image->bases);
    return true;
}

static int add_bases(struct used_images *images, const struct git_repo *repo,
                     const struct desired_workload *w, struct err *err)
{
    const struct desired_result *build = w->image;
    json_t *files = json_pack("{s:n}", build->dockerfile), *arguments = json_object();
    struct dockerfile_input input = {.target = build->target, .arguments = arguments};
    struct dockerfile_plan plan = {0};
    int rc = import_read_files(repo, build->tree, IMPORT_TOP, files, err);

    input.text = member_string(files, build->dockerfile);
    for (size_t i = 0; i < build->env.count; i++)
        (void)json_object_set_new(arguments, build->env.pairs[i].name,
                                  json_string(build->env.pairs[i].value));
    if (rc == ERR_NONE)
        rc = dockerfile_plan(&input, &plan, err);
    for (const struct dockerfile_stage *stage = plan.stages; rc == ERR_NONE && stage != NULL;
         stage = stage->next) {
        bool has_base = stage->parent == NULL && strcmp(stage->image, DOCKERFILE_SCRATCH) != 0;

        if (has_base && !add_image(images, w, stage->image))
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    dockerfile_plan_free(&plan);
    json_decref(arguments);
    json_decref(files);
    return rc;
}

int used_images_list(const struct context *context, struct used_images *images, struct err *err)
{
    json_t *repository = NULL;
    int rc = ERR_NONE;

    images->desired = fetch_desired(context, "/v1/files", &images->files, err);
    if (images->desired == NULL)
        return err->code == ERR_NOTFOUND ? ERR_NONE : err->code;
    for (size_t i = 0; i < images->desired->workload_count && rc == ERR_NONE; i++) {
        const struct desired_workload *w = &images->desired->workloads[i];

        if (w->image == NULL || w->spec->image_from != NULL)
            continue;
        if (w->spec->image != NULL) {
            if (!add_image(images, w, w->spec->image))
                rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
            continue;
        }
        if (repository == NULL)
            rc = apps_find_readable_repository(context, &repository, err);
        if (rc == ERR_NONE)
            rc = add_bases(images, &(struct git_repo){.path = member_string(repository, "path")}, w,
                           err);
    }
    json_decref(repository);
    return rc;
}

void used_images_free(struct used_images *images)
{
    arena_free(&images->arena);
    desired_free(images->desired);
    json_decref(images->files);
    *images = (struct used_images){0};
}

/* ---- the registries ---- */

/* Sets @value to a @member of the answer. */
static int ask_registry(const struct context *context, struct used_image *image, const char *member,
                        char *value, size_t size)
{
    const struct context patient = branch_extend_timeout(context);
    char name[IMAGE_NAME_MAX];
    json_t *answer = NULL;

    image->err.code = client_post(
        &patient, "/v1/images/check",
        json_pack("{s:s, s:s, s:b}", "image", image_name_format_tagged(&image->name, name),
                  "workload", image->workload->name, "newerTag", strcmp(member, "newerTag") == 0),
        &answer, &image->err);
    snprintf(value, size, "%s", member_string(answer, member));
    json_decref(answer);
    return image->err.code;
}

/* After a rate limit, each further request would only prolong it. */
static bool take_earlier_answer(const struct used_images *images, struct used_image *image)
{
    for (const struct used_image *other = images->first; other != image; other = other->next) {
        if (image_name_has_same_tag(&other->name, &image->name) && other->digest[0] != '\0' &&
            other->err.code == ERR_NONE) {
            memcpy(image->digest, other->digest, sizeof image->digest);
            memcpy(image->newer_tag, other->newer_tag, sizeof image->newer_tag);
            return true;
        }
        if (other->err.code == ERR_UNREACHABLE && other->digest[0] == '\0' &&
            image_name_has_same_registry(&other->name, &image->name)) {
            image->err = other->err;
            return true;
        }
    }
    return false;
}

void used_image_ask(const struct context *context, const struct used_images *images,
                    struct used_image *image, bool lists_tags)
{
    if (!take_earlier_answer(images, image) &&
        ask_registry(context, image, "digest", image->digest, sizeof image->digest) == ERR_NONE &&
        lists_tags)
        (void)ask_registry(context, image, "newerTag", image->newer_tag, sizeof image->newer_tag);
    image->has_moved = !image->is_fixed && image->name.digest[0] != '\0' &&
                       image->digest[0] != '\0' && strcmp(image->digest, image->name.digest) != 0;
}

void used_images_ask_all(const struct context *context, const struct used_images *images,
                         bool lists_tags)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    char subject[sizeof TROUBLE_NEWER_IMAGE + NODE_NAME_MAX];

    for (struct used_image *image = images->first; image != NULL; image = image->next) {
        used_image_ask(context, images, image, lists_tags);
        snprintf(subject, sizeof subject, TROUBLE_NEWER_IMAGE "%s", image->workload->name);
        if (image->is_base && image->name.digest[0] == '\0')
            image->has_moved =
                member_find(json_object_get(status, "troubles"), "subject", subject) != NULL;
    }
    json_decref(status);
}

/* ---- advice ---- */

json_t *used_image_advise_update(const struct used_images *images, const struct used_image *image)
{
    const struct desired_workload *w = image->workload;

    if (image->is_base)
        return json_sprintf("agentctl rebuild %s --no-cache", w->name);
    if (apps_find_generated(images->files, w) == NULL) /* that prints the digest to write */
        return json_sprintf("agentctl image show %s", w->name);
    return json_sprintf("agentctl image update %s", w->name);
}

json_t *used_image_advise_version(const struct used_images *images, const struct used_image *image)
{
    const struct desired_workload *w = image->workload;

    if (image->is_base || w->container != NULL || apps_find_generated(images->files, w) == NULL)
        return NULL;
    return json_sprintf("agentctl image update %s :%s", w->name, image->newer_tag);
}
