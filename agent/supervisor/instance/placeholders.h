/* Fills the placeholders (agent/desired/placeholder.h) into the texts of one process. Pure. */
#ifndef COVEY_INSTANCE_PLACEHOLDERS_H
#define COVEY_INSTANCE_PLACEHOLDERS_H

#include "agent/core/effect.h"
#include "agent/desired/placeholder.h"
#include "agent/desired/yaml/arena.h"

#define PLACEHOLDERS_PATH_MAX 4096

/* The values of one process, and the memory of all texts that were filled in with them. */
struct placeholders {
    struct value_port image_ports[VALUE_PORTS_MAX];
    struct placeholder_values values;
    char host[ADDR_TEXT];
    char instance[INSTANCE_MAX];
    char home[PLACEHOLDERS_PATH_MAX];
    char config_dir[PLACEHOLDERS_PATH_MAX];
    char results[PLACEHOLDERS_PATH_MAX];
    struct arena arena;
    bool failed; /* memory ran out, and some text is not filled in */
};

/* Writes the address on which @workload listens on the node with @address. */
void placeholders_format_host(const struct desired_workload *workload, const struct addr *address,
                              char host[ADDR_TEXT]);

/* Call after setting the four texts of a zeroed @p. @ports are borrowed. */
void placeholders_init(struct placeholders *p, const struct value_port *ports, size_t port_count);
void placeholders_free(struct placeholders *p);

/* Each returns its argument or a copy that lives as long as @p. @words may be NULL. */
const char *placeholders_fill_text(struct placeholders *p, const char *text);
const char *const *placeholders_fill_words(struct placeholders *p, const char *const *words);
struct desired_map placeholders_fill_env(struct placeholders *p, struct desired_map env);
const struct desired_content *
placeholders_fill_files(struct placeholders *p, const struct desired_content *files, size_t count);

#endif
