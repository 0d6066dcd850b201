#include "agent/supervisor/image/distribution.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/name.h"
#include "agent/supervisor/overlay/spec.h"
#include "proto/base/text.h"

#define SIZE_MAX_BYTES (UINT64_C(1) << 40) /* of a layer; it keeps the sums small */

const char *distribution_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

/* RFC 9110: Bearer realm="https://auth.docker.io/token",service="registry.docker.io" */
bool distribution_read_challenge(const char *header, const char *name, char *value, size_t size)
{
    const char *at = header + strcspn(header, " ");

    while (*(at += strspn(at, " ,")) != '\0') {
        size_t name_length = strcspn(at, "="), length;
        bool is_wanted = name_length == strlen(name) && strncmp(at, name, name_length) == 0;
        bool is_quoted;

        at += name_length + (at[name_length] == '=');
        is_quoted = *at == '"';
        at += is_quoted;
        length = strcspn(at, is_quoted ? "\"" : ", ");
        if (is_wanted)
            return length < size && snprintf(value, size, "%.*s", (int)length, at) >= 0;
        at += length + (is_quoted && at[length] == '"');
    }
    return false;
}

/* ---- platforms ---- */

bool distribution_is_index(const json_t *document)
{
    return json_is_array(json_object_get(document, "manifests"));
}

int distribution_rank_platform(const json_t *platform, const char *architecture)
{
    static const struct {
        const char *debian, *oci;
        const char *variants[5]; /* the best one last */
    } table[] = {
        {"armhf", "arm", {"v5", "v6", "", "v7"}},
        {"arm64", "arm64", {"v8.0", "v8", ""}},
        {"amd64", "amd64", {"v2", "v1", ""}},
        {"i386", "386", {""}},
    };

    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        if (strcmp(architecture, table[i].debian) != 0 ||
            strcmp(distribution_text(platform, "os"), "linux") != 0 ||
            strcmp(distribution_text(platform, "architecture"), table[i].oci) != 0)
            continue;
        for (int k = 0; table[i].variants[k] != NULL; k++)
            if (strcmp(distribution_text(platform, "variant"), table[i].variants[k]) == 0)
                return k + 1;
    }
    return 0;
}

void distribution_format_platform(const json_t *platform, char text[DISTRIBUTION_PLATFORM_MAX])
{
    const char *variant = distribution_text(platform, "variant");

    snprintf(text, DISTRIBUTION_PLATFORM_MAX, "%.15s/%.15s%s%.15s",
             distribution_text(platform, "os"), distribution_text(platform, "architecture"),
             variant[0] != '\0' ? "/" : "", variant);
}

const char *distribution_choose(const json_t *index, const char *architecture)
{
    const json_t *entry;
    const char *best = NULL;
    int best_rank = 0;
    size_t i;

    json_array_foreach(json_object_get(index, "manifests"), i, entry)
    {
        int rank = distribution_rank_platform(json_object_get(entry, "platform"), architecture);

        if (rank > best_rank && image_digest_is_valid(distribution_text(entry, "digest"))) {
            best = distribution_text(entry, "digest");
            best_rank = rank;
        }
    }
    return best;
}

/* ---- manifests and layers ---- */

static bool is_descriptor(const json_t *descriptor)
{
    const json_t *size = json_object_get(descriptor, "size");

    return image_digest_is_valid(distribution_text(descriptor, "digest")) &&
           json_is_integer(size) && (uint64_t)json_integer_value(size) <= SIZE_MAX_BYTES;
}

int distribution_check_manifest(const json_t *manifest, uint64_t *bytes, struct err *err)
{
    static const char *const configs[] = {"application/vnd.oci.image.config.v1+json",
                                          "application/vnd.docker.container.image.v1+json", NULL};
    const json_t *config = json_object_get(manifest, "config"), *layer;
    const json_t *layers = json_object_get(manifest, "layers");
    size_t i;

    *bytes = 0;
    if (!text_list_has(configs, distribution_text(config, "mediaType")) || !is_descriptor(config))
        return err_set(err, ERR_INVALID,
                       "it is no container image, or one in a format from before 2016");
    if (json_array_size(layers) == 0 || json_array_size(layers) > STACK_LAYERS_MAX)
        return err_set(err, ERR_INVALID, "it has %zu layers; expected 1 to %d",
                       json_array_size(layers), STACK_LAYERS_MAX);
    json_array_foreach(layers, i, layer)
    {
        uint64_t size = (uint64_t)json_integer_value(json_object_get(layer, "size"));

        if (!is_descriptor(layer))
            return err_set(err, ERR_INVALID, "its layer %zu has no valid digest and size", i + 1);
        if (json_array_size(json_object_get(layer, "urls")) > 0)
            return err_set(err, ERR_INVALID, "its layer %zu is stored outside the registry", i + 1);
        *bytes += size;
    }
    return ERR_NONE;
}
