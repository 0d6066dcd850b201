/* Compares the files of commits. Each @commit is an answer to GET /v1/files, or NULL for none.
 * @files are changes: contents by path, in which null removes a file or a folder. Pure. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_FILE_SETS_H
#define COVEY_AGENTCTL_APPS_CHANGE_FILE_SETS_H

#include <jansson.h>

#include "agent/desired/desired.h"

/* Whether two commits agree in all that @files would replace or remove. */
bool file_sets_agree_in(const json_t *commit, const json_t *other, json_t *files);

/* Whether they agree in the manifests of @app that no push generates. */
bool file_sets_agree_in_settings(const json_t *commit, const json_t *other, const char *app);

/* Whether @files would leave @commit as it is. */
bool file_sets_has_already(const json_t *commit, json_t *files);

/* For each server that @files change, adds the login that @commit lacks and that @app still uses in
 * the files @running. @applied is parsed from those, or NULL. */
void file_sets_keep_logins(const json_t *running, const struct desired *applied, const char *app,
                           const json_t *commit, json_t *files);

#endif
