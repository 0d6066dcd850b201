#include "agent/core/health/next_step.h"

#include <string.h>

#include "proto/base/shorten.h"
#include "proto/base/text.h"

#define NODE_PLACEHOLDER "{node}"
#define NAME_PLACEHOLDER "{name}"

/* The node that @finding is about. One node may report a trouble of another. */
static const char *find_node(const struct finding *finding)
{
    bool is_subject =
        strcmp(finding->condition->label, "node") == 0 && strchr(finding->subject, ' ') == NULL;

    return is_subject || finding->trouble == NULL ? finding->subject : finding->trouble->node_name;
}

/* The app, workload or instance that @finding is about. */
static const char *find_name(const struct finding *finding)
{
    const char *slash;

    if (finding->trouble == NULL)
        return finding->subject;
    slash = strrchr(finding->trouble->subject, '/');
    return slash != NULL ? slash + 1 : finding->trouble->subject;
}

struct step_names next_step_find_names(const struct finding *finding)
{
    struct step_names names;

    utf8_shorten(names.node, sizeof names.node, find_node(finding));
    utf8_shorten(names.name, sizeof names.name, find_name(finding));
    return names;
}

static void fill_in(const struct step_names *names, const char *rest, char text[ADVICE_PART_MAX])
{
    while (rest != NULL && *rest != '\0') {
        if (text_starts_with(rest, NODE_PLACEHOLDER)) {
            text_join(text, ADVICE_PART_MAX, "", "%s", names->node);
            rest += strlen(NODE_PLACEHOLDER);
        } else if (text_starts_with(rest, NAME_PLACEHOLDER)) {
            text_join(text, ADVICE_PART_MAX, "", "%s", names->name);
            rest += strlen(NAME_PLACEHOLDER);
        } else {
            text_join(text, ADVICE_PART_MAX, "", "%c", *rest++);
        }
    }
}

void next_step_make(const struct condition *condition, const struct step_names *names,
                    struct advice *advice)
{
    *advice = (struct advice){0};
    fill_in(names, condition->next.words, advice->words);
    for (size_t i = 0; i < ADVICE_COMMANDS; i++)
        fill_in(names, condition->next.commands[i], advice->commands[i]);
}
