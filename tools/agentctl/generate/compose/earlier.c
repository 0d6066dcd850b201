/* Covey 0.7 has read some values otherwise than Compose does. Such a value may be the password of a
 * database or the path of its data, so an app that has run with it keeps it. A comment in the
 * manifest says that, until the owner has changed the last such line. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define COMMENT "# Some values are as Covey 0.7 has read them.\n"

bool earlier_applies(const struct compose *c)
{
    const char *origin =
        c->input->occasion == COMPOSE_ROLLBACK ? c->input->release : c->input->previous;

    return origin != NULL && way_of_manifest(origin) == WAY_BY_COMPOSE &&
           (!allowance_is_recorded(origin) || strstr(origin, "\n" COMMENT) != NULL);
}

bool earlier_keeps(struct compose *c, const struct entry *entry, const char *what,
                   const char *remedy)
{
    if (!earlier_applies(c))
        return false;
    compose_warn(c, "%s%s, as in Covey 0.7 and unlike with Docker. %s",
                 entry != NULL ? compose_format(c, "%s:%d: ", entry->file, entry->line) : "", what,
                 remedy);
    c->keeps_earlier_values = true;
    return true;
}

void earlier_put_comment(const struct compose *c, struct text *manifest)
{
    text_put(manifest, "%s", c->keeps_earlier_values ? COMMENT : "");
}
