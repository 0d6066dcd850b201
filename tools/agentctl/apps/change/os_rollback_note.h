/* A second "rollback APP" undoes the first. So that one may be repeated after a lost connection, it
 * keeps a note beside the app's repository until it has printed its verdict. A user who cannot
 * write there does without. @repository is the answer to GET /v1/repository. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_OS_ROLLBACK_NOTE_H
#define COVEY_AGENTCTL_APPS_CHANGE_OS_ROLLBACK_NOTE_H

#include <jansson.h>

/* A rollback to the release @to is about to become the newest of @releases. */
void rollback_note_write(const json_t *repository, const char *app, const json_t *releases,
                         const json_t *to);

/* The newest of @releases if that is the noted rollback; else NULL. */
const json_t *rollback_note_find(const json_t *repository, const char *app, const json_t *releases);

void rollback_note_remove(const json_t *repository, const char *app);

#endif
