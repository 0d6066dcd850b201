#include "tools/agentctl/generate/recipes/kept_way.h"

#include <string.h>

#include "tools/agentctl/generate/recipes/manifest.h"

#define OFFER                                                                                      \
    "the app is built as before, %s. To change that, run: ssh covey@PI settings APP set source."

unsigned kept_way_find_new(const char *manifest, const struct recipe_plan *next,
                           const struct recipe_platform *platform)
{
    unsigned found = 0;

    if (next->folder[0] != '\0' && recipe_read_setting(platform, "folder") == NULL)
        found |= RECIPE_ADDS_FOLDER;
    if (next->front_folder[0] != '\0' && recipe_read_setting(platform, "frontEnd") == NULL)
        found |= RECIPE_ADDS_FRONT_END;
    if (next->has_proxy && recipe_read_setting(platform, "proxy") == NULL)
        found |= RECIPE_ADDS_PROXY;
    return found & ~manifest_read_additions(manifest);
}

unsigned kept_way_find_unasked(unsigned additions, const struct recipe_plan *deployed,
                               const struct recipe_plan *next)
{
    unsigned same = 0;

    if (strcmp(deployed->folder, next->folder) == 0)
        same |= RECIPE_ADDS_FOLDER;
    if (strcmp(deployed->front_folder, next->front_folder) == 0)
        same |= RECIPE_ADDS_FRONT_END;
    if (deployed->has_proxy == next->has_proxy)
        same |= RECIPE_ADDS_PROXY;
    return additions & same;
}

void kept_way_offer(unsigned omitted, const struct recipe_plan *next, struct text *notes)
{
    bool has_front_end = next->front_folder[0] != '\0';

    if ((omitted & RECIPE_ADDS_FOLDER) != 0)
        text_put(notes, OFFER "folder=%s%s%s\n", "at the top of its repository", next->folder,
                 has_front_end ? " source.frontEnd=" : "", next->front_folder);
    else if ((omitted & RECIPE_ADDS_FRONT_END) != 0)
        text_put(notes, OFFER "frontEnd=%s\n", "without its front end", next->front_folder);
    else if (!has_front_end) /* which brings the proxy in any case */
        text_put(notes, OFFER "proxy=true\n", "without a proxy for its port on localhost");
}
