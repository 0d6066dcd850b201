/* An app of a store in the format of CasaOS: Apps/FOLDER/docker-compose.yml, which describes itself
 * in its key x-casaos. The file is untrusted. Pure.
 *
 * An entry is an object with the texts "name", "title", "summary", "category", "version", "tips",
 * "main" (a service), "port", "scheme" and "path" (of its page), the list "architectures", and the
 * object "compose", which is the file without its extensions. Any but the first and the last may be
 * missing. This is a stored format. */
#ifndef COVEY_AGENTCTL_APPS_STORE_ENTRY_H
#define COVEY_AGENTCTL_APPS_STORE_ENTRY_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define ENTRY_FILE_MAX ((size_t)1 << 20) /* bytes */
#define ENTRY_VALUES_MAX 5000            /* of its "compose", with aliases expanded */
#define ENTRY_TEXT_MAX 200               /* bytes that are kept of a title or a summary */
#define ENTRY_TIPS_MAX 1000

/* Sets *@entry, which the caller releases, from the @size bytes of the file at @path. Errors:
 * ERR_INVALID, ERR_LIMIT, ERR_NOMEM. */
int entry_read(const char *path, const char *bytes, size_t size, json_t **entry, struct err *err);

/* Whether each of the @words, which end with NULL, is in its name, title, summary or category. */
bool entry_matches(const json_t *entry, char *const *words);

/* Appends the members of @map as YAML in block style. */
void entry_put_yaml(struct text *out, const json_t *map);

#endif
