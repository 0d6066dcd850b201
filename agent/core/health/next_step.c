#include "agent/core/health/next_step.h"

#include <string.h>

#include "proto/base/text.h"

#define NODE_PLACEHOLDER "that Pi"

/* The node that @finding is about, or NULL. One node may report a trouble of another. */
static const char *find_node(const struct finding *finding)
{
    bool is_subject =
        strcmp(finding->condition->label, "node") == 0 && strchr(finding->subject, ' ') == NULL;

    if (is_subject)
        return finding->subject;
    return finding->trouble != NULL ? finding->trouble->node_name : NULL;
}

/* The app, workload or instance that @finding is about, or NULL. */
static const char *find_name(const struct finding *finding)
{
    const char *slash;

    if (finding->trouble == NULL)
        return finding->subject;
    /* The subject of a trouble ends in a name only if its condition matches a prefix. */
    if (strcmp(finding->trouble->subject, finding->condition->trouble) == 0)
        return NULL;
    slash = strrchr(finding->trouble->subject, '/');
    return slash != NULL ? slash + 1 : NULL;
}

/* The length of the placeholder for a name with which @text begins, or 0. */
static size_t match_name(const char *text)
{
    static const char *const placeholders[] = {"APP", "INSTANCE", "NAME", "WORKLOAD"};

    for (size_t i = 0; i < sizeof placeholders / sizeof placeholders[0]; i++)
        if (text_starts_with(text, placeholders[i]))
            return strlen(placeholders[i]);
    return 0;
}

void next_step_write(const struct finding *finding, char *text, size_t size)
{
    const char *node = find_node(finding), *name = find_name(finding);
    const char *rest = finding->condition->next;

    text[0] = '\0';
    while (*rest != '\0') {
        if (node != NULL && text_starts_with(rest, NODE_PLACEHOLDER)) {
            text_join(text, size, "", "%s", node);
            rest += strlen(NODE_PLACEHOLDER);
        } else if (name != NULL && match_name(rest) > 0) {
            text_join(text, size, "", "%s", name);
            rest += match_name(rest);
        } else {
            text_join(text, size, "", "%c", *rest++);
        }
    }
}
