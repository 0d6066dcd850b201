/* A newer Covey may find more in an app than the one that has written its manifest. The app is then
 * built as before, until its files or its settings ask for more. Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_KEPT_WAY_H
#define COVEY_AGENTCTL_MANIFEST_KEPT_WAY_H

#include "tools/agentctl/generate/recipes/recipe.h"

/* What @next has found by itself, and the deployed @manifest lacks: enum recipe_addition. */
unsigned kept_way_find_new(const char *manifest, const struct recipe_plan *next,
                           const struct recipe_platform *platform);

/* Those of @additions that today's recipes also find in the deployed files and settings, whose plan
 * is @deployed. Only Covey has changed then. */
unsigned kept_way_find_unasked(unsigned additions, const struct recipe_plan *deployed,
                               const struct recipe_plan *next);

/* Appends a note with the setting that adds what @next has of @omitted. */
void kept_way_offer(unsigned omitted, const struct recipe_plan *next, struct text *notes);

#endif
