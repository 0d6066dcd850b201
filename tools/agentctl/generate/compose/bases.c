/* Pins the base images of a service's Dockerfile in spec.build.bases. So all Pis build a release on
 * the same images, however much later they do that. */
#include <string.h>

#include "agent/desired/results.h"
#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

static const char *find_earlier_pin(const struct tree_node *pins, const struct image_name *name)
{
    struct image_name pinned;

    for (const struct tree_node *pin = patch_first(pins); pin != NULL; pin = pin->next)
        if (pin->text != NULL && image_name_parse(pin->text, &pinned, NULL) == ERR_NONE &&
            image_name_has_same_tag(&pinned, name))
            return pin->text;
    return NULL;
}

/* An image that never had a pin needs none, because a Pi may have it from an earlier build. */
static const char *ask_registry(struct compose *c, const struct image_name *name, bool had_pin)
{
    const json_t *description;
    struct err err;

    if (c->input->describe_base(c->input->context, name, &description, &err) == ERR_NONE)
        return json_string_value(json_object_get(description, "image"));
    if (had_pin)
        compose_refuse(c, c->current->entry, "%s", err.text);
    else
        compose_warn(c,
                     "a base image of %s is not pinned, so a later build may get another one: %s",
                     c->current->name, err.text);
    return NULL;
}

void bases_pin(struct compose *c)
{
    const struct compose_input *input = c->input;
    const json_t *names = c->current->bases;
    const struct tree_node *origin = compare_find_origin(c, c->current);
    const struct tree_node *earlier =
        tree_get(tree_get(tree_get(origin, "spec"), "build"), "bases");
    bool renews =
        text_equals(input->renews_bases_of, tree_text(tree_get(origin, "metadata"), "name"));
    /* A command such as "config" must not move an app without pins to other images. */
    bool may_ask = input->occasion == COMPOSE_PUSH || origin == NULL || earlier != NULL;

    c->output->has_base |= json_array_size(names) > 0;
    if (input->describe_base == NULL || input->has_0_7)
        return;
    if (json_array_size(names) > RESULT_BASES_MAX) {
        compose_refuse(c, c->current->entry, "a Dockerfile may have at most %d base images",
                       RESULT_BASES_MAX);
        return;
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        struct image_name name;
        const char *pin;

        (void)image_name_parse(json_string_value(json_array_get(names, i)), &name, NULL);
        pin = find_earlier_pin(earlier, &name);
        if (renews || (pin == NULL && may_ask))
            pin = ask_registry(c, &name, pin != NULL);
        if (pin != NULL)
            (void)json_array_append_new(
                compose_array(compose_object(c->current->spec, "build"), "bases"),
                json_string(pin));
    }
}
