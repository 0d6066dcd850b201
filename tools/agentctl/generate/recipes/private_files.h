/* The files of a pushed app that no web server of a recipe sends (docs/reference/front-ends.md).
 * Pure. */
#ifndef COVEY_AGENTCTL_RECIPES_PRIVATE_FILES_H
#define COVEY_AGENTCTL_RECIPES_PRIVATE_FILES_H

#include <jansson.h>

#include "proto/base/text.h"

/* A file is private if its path, with a slash in front, matches the first of these and not the
 * second, in any case. They mean the same to Apache, bash, Python and regcomp. */
#define PRIVATE_FILES_PATTERN                                                                      \
    "([.](db3?|s3db|sl3|sqlite[23]?|sqlitedb|duckdb|mdb|accdb|rdb|sql|dump|pgdump|env|bak|backup|" \
    "old|orig|save|sw[op]|aof|key|p12|pfx|jks|ppk)([._-][^/]*)?|(key|priv)[^/]*[.]pem|"            \
    "/id_(rsa|dsa|ecdsa|ed25519)|[/._-](docker|container)file([._-][^/]*)?|"                       \
    "compose[^/]*[.]ya?ml([._-][^/]*)?|[.]php[0-9]?[._-][^/]*|~([.][a-z0-9]+)?|/#[^/]*#)$"
#define PRIVATE_FILES_EXCEPTIONS                                                                   \
    "[.](html?|css|m?js|json|map|wasm|svg|png|jpe?g|gif|webp|avif|ico|pdf|md|woff2?|[ot]tf|"       \
    "mp[34]|webm|ogg|php|phtml)([.](gz|br))?$"

/* Appends the @length bytes of a recipe's @line, with those two for @PRIVATE@ and @EXCEPTIONS@. */
void private_files_fill_in(struct text *out, const char *line, size_t length);

/* Whether the generated @manifest has a web server for pushed files that lacks this rule. */
bool private_files_lacks_rule(const char *manifest);

/* Appends a line for each private file that such a @manifest serves. The keys of @files are the
 * paths of the app's files, and the value of a symbolic link is its target. */
void private_files_list_served(const char *manifest, json_t *files, struct text *lines);

#endif
