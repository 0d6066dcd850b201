/* When a protection that a Compose file asks for takes effect, and what becomes of one that Covey
 * cannot give. Neither may make a command or a rollback of a deployed app fail. */
#include <string.h>
#include <strings.h>

#include "agent/desired/reference.h"
#include "tools/agentctl/generate/compose/inside.h"

bool protections_were_asked(struct compose *c, const char *name)
{
    const char *key = compose_format(c, "%s %s", c->current != NULL ? c->current->name : "", name);
    const json_t *before = c->input->asked_before;
    const char *previous = c->input->previous != NULL ? c->input->previous : "";
    bool is_deployed = c->current != NULL ? compare_find_deployed(c, c->current) != NULL
                                          : way_of_manifest(previous) == WAY_BY_COMPOSE;

    c->lacks_memory |= json_object_set_new_nocheck(c->asked, key, json_true()) != 0;
    return is_deployed && (before == NULL || json_object_get(before, key) != NULL);
}

static void warn(struct compose *c, const struct entry *entry, const char *sentence)
{
    compose_warn(c, "%s:%d: %s: %s", entry->file, entry->line, c->current->name, sentence);
}

bool protections_are_due(const struct compose *c)
{
    return c->input->occasion == COMPOSE_PUSH || c->input->occasion == COMPOSE_PROTECT;
}

bool protections_take(struct compose *c, const struct entry *entry, const char *name,
                      bool is_deployed)
{
    const char *sentence = compose_format(c, "it runs without %s until the app's next push", name);
    bool is_open = protections_were_asked(c, name) && !is_deployed;
    bool waits = c->input->occasion == COMPOSE_ROLLBACK
                     ? !allowance_is_recorded(c->input->release)
                     : c->input->occasion == COMPOSE_COMMAND && is_open;

    if (is_open)
        compose_note_opening(c, entry, "%s", sentence);
    if (waits)
        warn(c, entry, sentence);
    return !waits;
}

void protections_refuse(struct compose *c, const struct entry *entry, const char *name,
                        const char *loss)
{
    bool was_accepted = protections_were_asked(c, name) || c->input->occasion == COMPOSE_ROLLBACK;
    const char *sentence = compose_format(
        c, "Covey cannot give it %s, so %s. If you accept this, remove it from the file", name,
        loss);

    if (!was_accepted) {
        compose_refuse(
            c, entry,
            "Covey cannot give it %s. Without that, %s. Remove it only if you accept this", name,
            loss);
        return;
    }
    compose_note_opening(c, entry, "%s", sentence);
    warn(c, entry, sentence);
}

bool protections_may_add(struct compose *c, const struct entry *entry, bool is_deployed)
{
    if (c->input->has_0_7) {
        compose_note(c, entry, "warning: this has no effect until a push to Pis with Covey 0.8");
        return false;
    }
    if (c->input->occasion == COMPOSE_ROLLBACK)
        return allowance_is_recorded(c->input->release);
    return protections_are_due(c) || is_deployed || compare_find_deployed(c, c->current) == NULL;
}

const char *protections_read_text(struct compose *c, const struct entry *entry)
{
    struct reference reference;
    bool is_unknown;

    if (entry == NULL)
        return NULL;
    is_unknown = entry->unset != NULL || entry->fault != NULL || entry->text == NULL ||
                 reference_next(entry->text, 0, &reference, NULL) != 0;
    return is_unknown && c->input->occasion != COMPOSE_PUSH ? NULL : entry_clear_text(c, entry);
}

/* A word that is neither counts as true, which is the safe one. */
bool protections_read_flag(struct compose *c, const struct entry *entry)
{
    static const char *const words[] = {"false", "no", "off", "n", "0", ""};
    const char *text = protections_read_text(c, entry);

    for (size_t i = 0; text != NULL && i < sizeof words / sizeof words[0]; i++)
        if (strcasecmp(text, words[i]) == 0)
            return false;
    return entry != NULL;
}
