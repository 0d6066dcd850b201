#include "agent/desired/results.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/image/word_size.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

const struct result_file *result_find_file(const struct desired_result *result,
                                           const char *architecture)
{
    for (size_t i = 0; i < result->file_count; i++)
        if (result->files[i].architecture == NULL ||
            strcmp(result->files[i].architecture, architecture) == 0)
            return &result->files[i];
    return NULL;
}

bool result_is_image(const struct desired_result *result)
{
    return result->dockerfile != NULL || text_equals(result->format, RESULT_FORMAT_IMAGE);
}

const char *result_find_architecture(const struct desired_result *result,
                                     const struct platform *platform)
{
    return word_size_find_architecture(platform->architecture, result->bits);
}

/* A download depends on its own checksum alone, so it outlives a Debian upgrade and a change of
 * its URL or of another architecture's file. */
void result_format_id(const struct desired_result *result, const struct platform *platform,
                      char id[RESULT_ID_MAX])
{
    const struct result_file *file = result_find_file(result, platform->architecture);

    if (result->dockerfile != NULL)
        snprintf(id, RESULT_ID_MAX, "%016" PRIx64 "-" RESULT_FORMAT_IMAGE "-%s", result->inputs,
                 result_find_architecture(result, platform));
    else if (result->name == NULL)
        snprintf(id, RESULT_ID_MAX, "%016" PRIx64 "-%s-%s", result->inputs, platform->architecture,
                 platform->release);
    else if (result_is_image(result))
        snprintf(id, RESULT_ID_MAX, "%.32s-" RESULT_FORMAT_IMAGE "-%s", result->files[0].sha256,
                 result_find_architecture(result, platform));
    else
        snprintf(id, RESULT_ID_MAX, "%.16s-%s-%.63s", file != NULL ? file->sha256 : "none",
                 result->format, result->name);
}

const struct desired_result *result_find(const struct desired_workload *workload, const char *name)
{
    for (size_t i = 0; i < workload->result_count; i++) {
        const char *other = workload->results[i].name;

        if (name == NULL || other == NULL ? name == other : strcmp(name, other) == 0)
            return &workload->results[i];
    }
    return NULL;
}

const struct desired_result *result_find_writable(const struct desired_workload *workload)
{
    const struct desired_result *build = result_find(workload, NULL);
    const char *folder = workload->data_from != NULL ? workload->data_from : workload->name;

    if (workload->image != NULL)
        return workload->image;
    if (build == NULL || build->writable == NULL)
        return NULL;
    return strcmp(build->owner, folder) == 0 ? build : NULL;
}

const struct desired_result *result_find_pushed(const struct desired_workload *workload)
{
    return workload->image != NULL && workload->result_count > 1 ? &workload->results[1] : NULL;
}

const struct desired_result *result_find_lacking(const struct desired *desired,
                                                 const struct desired_workload *workload,
                                                 const char *node, const char *architecture)
{
    const struct desired_node *listed = desired_node(desired, node);

    if (!desired_selects(workload, node, listed != NULL ? &listed->labels : NULL) ||
        !desired_sealed_for(workload, node))
        return NULL;
    for (size_t i = 0; i < workload->result_count; i++) {
        const struct desired_result *result = &workload->results[i];

        if (result->name != NULL && result_find_file(result, architecture) == NULL)
            return result;
    }
    return NULL;
}

/* The recipe is frozen, because the versions whose step has run are stored. */
uint64_t result_release_version(const struct desired_workload *workload)
{
    const char *const *word = workload->release.hook.command;
    uint64_t version = workload->generation;

    if (word == NULL || workload->replicas == 0)
        return 0;
    for (; *word != NULL; word++)
        version = hash64_mix(version, hash64_string(*word));
    return version != 0 ? version : 1;
}

static bool has_new_step(const struct desired *before, const struct desired_workload *workload)
{
    uint64_t version = result_release_version(workload);
    const struct desired_workload *former =
        version != 0 && before != NULL ? desired_workload(before, workload->name) : NULL;

    return version != 0 && (former == NULL || result_release_version(former) != version);
}

static bool has_key(const struct desired *desired, uint64_t key)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        for (size_t k = 0; k < desired->workloads[i].result_count; k++)
            if (desired->workloads[i].results[k].key == key)
                return true;
    return false;
}

bool results_any_new(const struct desired *before, const struct desired *next)
{
    for (size_t i = 0; i < next->workload_count; i++)
        if (has_new_step(before, &next->workloads[i]))
            return true;
    for (size_t i = 0; i < next->workload_count; i++)
        for (size_t k = 0; k < next->workloads[i].result_count; k++)
            if (!has_key(before, next->workloads[i].results[k].key))
                return true;
    return false;
}
