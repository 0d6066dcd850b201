/* Writes YAML trees as text, and finds the lines of an entry in such text. Pure. */
#ifndef COVEY_AGENTCTL_APPS_YAML_TEXT_H
#define COVEY_AGENTCTL_APPS_YAML_TEXT_H

#include "agent/desired/yaml/tree.h"
#include "proto/base/text.h"

/* Appends @node on one line, without its key. */
void yaml_put_flow(struct text *out, const struct tree_node *node);

/* Appends the lines of "@key: @node". */
void yaml_put_entry(struct text *out, size_t indent, const char *key, const struct tree_node *node);

const char *yaml_next_line(const char *line);
const char *yaml_find_line(const char *text, int number); /* from 1 */
size_t yaml_indent_of(const char *line);
bool yaml_is_item(const char *line); /* it begins with a list's dash */

/* The end of the key or the list's item that begins on @line, without the comments after it. */
const char *yaml_find_end(const char *line);

/* Whether @node of @text is a map that has entries and no braces. */
bool yaml_is_block_map(const char *text, const struct tree_node *node);

/* Replaces the lines of @text between @from and @to with @lines. False, with @text unchanged:
 * @lines has failed, or there is no memory. */
bool yaml_replace_lines(struct text *text, const char *from, const char *to,
                        const struct text *lines);

/* Whether @text has the line that begins at @line. */
bool yaml_has_line(const char *text, const char *line);

#endif
