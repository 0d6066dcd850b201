#include "tools/agentctl/apps/push/registry.h"

#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/word_size.h"
#include "agent/desired/versions.h"
#include "tools/agentctl/generate/image_config.h"
#include "tools/agentctl/repository/branch/branch.h"

static bool is_concerned(const struct image_query *query, const json_t *member)
{
    const char *name = member_string(member, "name");
    const struct desired_node *listed =
        query->desired != NULL ? desired_node(query->desired, name) : NULL;

    if (member_is(member, "architecture", "") || member_is(member, "role", "witness"))
        return false;
    if (query->node != NULL)
        return strcmp(name, query->node) == 0;
    return query->workload == NULL ||
           desired_selects(query->workload, name, listed != NULL ? &listed->labels : NULL);
}

/* A new list of the members that are to run the image. */
static json_t *list_pis(const struct context *context, const struct image_query *query)
{
    json_t *members = client_get(context, "/v1/members", NULL), *pis = json_array(), *member;
    size_t i;

    json_array_foreach(json_object_get(members, "items"), i, member)
    {
        if (is_concerned(query, member))
            json_array_append(pis, member);
    }
    json_decref(members);
    return pis;
}

unsigned image_list_word_sizes(const struct context *context, const struct image_query *query,
                               const char *manifest)
{
    unsigned choices = 0;
    bool has_run = image_read_word_size(manifest, &choices);
    struct word_size_pi *facts;
    json_t *pis;

    if (choices != 0 || !cluster_knows(context, SCHEMA_0_8))
        return choices;
    pis = list_pis(context, query);
    facts = calloc(json_array_size(pis) + 1, sizeof *facts);
    for (size_t i = 0; facts != NULL && i < json_array_size(pis); i++)
        facts[i] = (struct word_size_pi){member_string(json_array_get(pis, i), "architecture"),
                                         member_true(json_array_get(pis, i), "has64BitKernel")};
    if (facts != NULL)
        choices = word_size_list_choices(facts, json_array_size(pis), has_run);
    free(facts);
    json_decref(pis);
    return choices;
}

static const char *find_architecture(const json_t *pi, unsigned bits)
{
    return word_size_find_architecture(member_string(pi, "architecture"), bits);
}

/* The better word size comes first, because the description has the first variant's details. */
static json_t *list_architectures(const json_t *pis, unsigned choices)
{
    json_t *names = json_array(), *seen = json_object();

    do {
        unsigned bits = word_size_choose(choices);

        for (size_t i = 0; i < json_array_size(pis); i++) {
            const char *name = find_architecture(json_array_get(pis, i), bits);

            if (json_object_get(seen, name) == NULL)
                json_array_append_new(names, json_string(name));
            json_object_set_new(seen, name, json_true());
        }
        choices &= ~bits;
    } while (choices != 0);
    json_decref(seen);
    return names;
}

/* One of @pis for which the image has no variant of @bits, or NULL. */
static const json_t *find_unfit(const json_t *pis, const json_t *description, unsigned bits)
{
    const json_t *lacking = json_object_get(description, "lacks");

    for (size_t i = 0; i < json_array_size(pis); i++)
        for (size_t k = 0; k < json_array_size(lacking); k++)
            if (text_equals(json_string_value(json_array_get(lacking, k)),
                            find_architecture(json_array_get(pis, i), bits)))
                return json_array_get(pis, i);
    return NULL;
}

static bool all_have_64_bit_kernels(const json_t *pis)
{
    for (size_t i = 0; i < json_array_size(pis); i++)
        if (!member_true(json_array_get(pis, i), "has64BitKernel"))
            return false;
    return true;
}

static const char *advise(const struct image_query *query, const json_t *pis,
                          const json_t *description, const char *lacking)
{
    bool has_only_64_bits = word_size_of(lacking) == WORD_SIZE_32 &&
                            strstr(member_string(description, "platforms"),
                                   word_size_find_architecture(lacking, WORD_SIZE_64)) != NULL;

    if (has_only_64_bits && all_have_64_bit_kernels(pis))
        return "The app has 32 bits. If its data opens with 64, run: settings APP set imageBits=64";
    if (has_only_64_bits)
        return "It needs a 64-bit kernel and Covey 0.8 on each Pi that may run it";
    if (json_object_get(description, "config") == NULL)
        return "Choose another image or tag";
    return query->to_choose_node != NULL ? query->to_choose_node
                                         : "To run it only on a Pi that fits, add --node PI";
}

static int check_variants(const struct image_query *query, const json_t *pis,
                          const json_t *description, struct err *err)
{
    unsigned bits = word_size_choose(*query->choices), left = *query->choices;
    const json_t *unfit = find_unfit(pis, description, bits);
    const char *lacking;

    if (find_unfit(pis, description, WORD_SIZE_32) != NULL)
        left &= ~(unsigned)WORD_SIZE_32;
    if (find_unfit(pis, description, WORD_SIZE_64) != NULL)
        left &= ~(unsigned)WORD_SIZE_64;
    if (left != 0 || unfit == NULL) {
        *query->choices = left;
        return ERR_NONE;
    }
    lacking = find_architecture(unfit, bits);
    return err_set(err, ERR_INVALID, "it has no variant for %s, which %s needs; it has %s. %s",
                   lacking, member_string(unfit, "name"), member_string(description, "platforms"),
                   advise(query, pis, description, lacking));
}

int image_describe(const struct context *context, const struct image_query *query,
                   json_t **description, struct err *err)
{
    const struct context patient = branch_extend_timeout(context);
    json_t *pis = list_pis(context, query);
    char name[IMAGE_NAME_MAX];
    int rc;

    if (query->node != NULL && json_array_size(pis) == 0) {
        json_decref(pis);
        return err_set(err, ERR_NOTFOUND, "there is no Pi %.64s. See agentctl members",
                       query->node);
    }
    rc = client_post(&patient, "/v1/images/describe",
                     json_pack("{s:s, s:o, s:s*, s:s*}", "image",
                               image_name_format(query->name, name), "architectures",
                               list_architectures(pis, *query->choices), "login", query->login,
                               "workload", query->workload != NULL ? query->workload->name : NULL),
                     description, err);
    if (rc == ERR_NONE)
        rc = check_variants(query, pis, *description, err);
    json_decref(pis);
    return rc == ERR_NONE ? rc
                          : err_wrap(err, "%.100s", image_name_format_tagged(query->name, name));
}
