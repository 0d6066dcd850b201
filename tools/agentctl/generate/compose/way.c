#include "tools/agentctl/generate/compose/way.h"

#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/generate/recipes/manifest.h"

const char *const way_names[] = {"language", "dockerfile", "compose", NULL};

/* The line is the first, or follows the checksum. */
enum way way_of_manifest(const char *manifest)
{
    const char *line =
        text_starts_with(manifest, MANIFEST_HEADER) ? manifest : strchr(manifest, '\n');

    if (line == NULL)
        return WAY_BY_LANGUAGE;
    line += *line == '\n';
    if (text_starts_with(line, MANIFEST_HEADER WAY_COMPOSE ")"))
        return WAY_BY_COMPOSE;
    return text_starts_with(line, MANIFEST_HEADER WAY_DOCKERFILE ")") ? WAY_BY_DOCKERFILE
                                                                      : WAY_BY_LANGUAGE;
}

struct way_choice way_choose(const struct way_facts *facts)
{
    bool is_for_development =
        facts->has_only_servers && (facts->has_dockerfile || facts->has_language);

    for (size_t i = 0; way_names[i] != NULL; i++)
        if (text_equals(facts->setting, way_names[i]))
            return (struct way_choice){(enum way)i, "its settings say so"};
    if (facts->manifest[0] != '\0')
        return (struct way_choice){way_of_manifest(facts->manifest), "it has run so before"};
    if (!facts->can_run_images)
        return (struct way_choice){WAY_BY_LANGUAGE, "containers need a push to a Pi"};
    if (facts->names_processes)
        return (struct way_choice){WAY_BY_LANGUAGE,
                                   "a Procfile or its settings name its processes"};
    if (facts->has_compose_file && !is_for_development)
        return (struct way_choice){WAY_BY_COMPOSE, "it has that file"};
    if (facts->has_compose_file)
        return (struct way_choice){facts->has_dockerfile ? WAY_BY_DOCKERFILE : WAY_BY_LANGUAGE,
                                   "its Compose file has only servers for development"};
    if (facts->has_dockerfile)
        return (struct way_choice){WAY_BY_DOCKERFILE, "it has that file"};
    return (struct way_choice){WAY_BY_LANGUAGE, "it has no Compose file or Dockerfile"};
}
