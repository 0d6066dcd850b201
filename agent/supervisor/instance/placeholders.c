#include "agent/supervisor/instance/placeholders.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void placeholders_format_host(const struct desired_workload *workload, const struct addr *address,
                              char host[ADDR_TEXT])
{
    if (workload->listen == DESIRED_LISTEN_ALL)
        snprintf(host, ADDR_TEXT, "0.0.0.0");
    else if (workload->listen == DESIRED_LISTEN_LOCAL)
        snprintf(host, ADDR_TEXT, "127.0.0.1");
    else
        addr_format_ip(address, host);
}

void placeholders_init(struct placeholders *p, const struct value_port *ports, size_t port_count)
{
    p->values = (struct placeholder_values){.self = {[PLACEHOLDER_HOST] = p->host,
                                                     [PLACEHOLDER_HOME] = p->home,
                                                     [PLACEHOLDER_CONFIG_DIR] = p->config_dir,
                                                     [PLACEHOLDER_INSTANCE] = p->instance},
                                            .ports = ports,
                                            .port_count = port_count};
}

void placeholders_free(struct placeholders *p)
{
    arena_free(&p->arena);
}

const char *placeholders_fill_text(struct placeholders *p, const char *text)
{
    const char *copy;
    char *expanded;

    if (placeholder_expand(text, &p->values, &expanded) != ERR_NONE)
        p->failed = true;
    if (expanded == NULL)
        return text;
    copy = arena_text(&p->arena, expanded, strlen(expanded));
    free(expanded);
    p->failed = p->failed || copy == NULL;
    return copy != NULL ? copy : text;
}

/* Room for @count items and a zeroed one after them. */
static void *make_array(struct placeholders *p, size_t count, size_t size)
{
    void *items = arena_array(&p->arena, count + 1, size);

    p->failed = p->failed || items == NULL;
    return items;
}

const char *const *placeholders_fill_words(struct placeholders *p, const char *const *words)
{
    const char **filled;
    size_t count = text_list_count(words);

    if (words == NULL)
        return NULL;
    filled = make_array(p, count, sizeof *filled);
    if (filled == NULL)
        return words;
    for (size_t i = 0; i < count; i++)
        filled[i] = placeholders_fill_text(p, words[i]);
    return filled;
}

struct desired_map placeholders_fill_env(struct placeholders *p, struct desired_map env)
{
    struct desired_pair *filled = make_array(p, env.count, sizeof *filled);

    if (filled == NULL)
        return env;
    for (size_t i = 0; i < env.count; i++)
        filled[i] =
            (struct desired_pair){env.pairs[i].name, placeholders_fill_text(p, env.pairs[i].value)};
    return (struct desired_map){.pairs = filled, .count = env.count};
}

const struct desired_content *
placeholders_fill_files(struct placeholders *p, const struct desired_content *files, size_t count)
{
    struct desired_content *filled = NULL;

    for (size_t i = 0; i < count; i++) {
        if (!files[i].placeholders)
            continue;
        if (filled == NULL) {
            filled = make_array(p, count, sizeof *filled);
            if (filled == NULL)
                return files;
            memcpy(filled, files, count * sizeof *filled);
        }
        filled[i].text = placeholders_fill_text(p, files[i].text);
    }
    return filled != NULL ? filled : files;
}
