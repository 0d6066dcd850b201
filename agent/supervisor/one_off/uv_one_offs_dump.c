/* The input of an operation that reads one file of a backup. An export of the data machine brings
 * that file to this node. */
#include <stdio.h>
#include <string.h>

#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/os_tree.h"
#include "agent/data/listing.h"
#include "agent/data/machine/machine.h"
#include "agent/supervisor/one_off/uv_one_offs_inside.h"

/* Takes @request over. Returns the export's state, or NULL and @err. */
static json_t *ask_machine(const struct one_off_session *session, json_t *request, struct err *err)
{
    json_t *state = NULL;

    if (request != NULL)
        state = data_machine_answer(session->all->data, request, err);
    else
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(request);
    return state;
}

static json_t *ask_export(const struct one_off_session *session, const char *verb, struct err *err)
{
    return ask_machine(session, json_pack("{s:s, s:s}", "verb", verb, "id", session->export), err);
}

bool one_off_reads_dump(const struct one_off_session *session)
{
    return session->operation != NULL && json_object_get(session->order, "dumpFile") != NULL;
}

int one_off_fetch_dump(struct one_off_session *session, struct err *err)
{
    const json_t *order = session->order;
    json_t *request = json_pack(
        "{s:s, s:s, s:s, s:s, s:s, s:s}", "verb", "start", "type", "export", "name",
        listing_text(order, "dumpOf"), "sourceNode", listing_text(order, "dumpNode"), "source",
        listing_text(order, "dumpCopy"), "only", listing_text(order, "dumpFile"));
    struct err cause;
    json_t *state = ask_machine(session, request, &cause);

    if (state == NULL)
        return err_set(err, cause.code, "nothing was restored: %s", cause.text);
    snprintf(session->export, sizeof session->export, "%s", listing_text(state, "id"));
    session->state = ONE_OFF_FETCHING;
    json_decref(state);
    return ERR_NONE;
}

void one_off_end_export(const struct one_off_session *session)
{
    struct err ignored; /* an export that nobody asks for ends by itself */

    json_decref(ask_export(session, "cancel", &ignored));
}

static int open_dump(struct one_off_session *session, struct err *err)
{
    const char *staged, *path;
    char folder[PATH_MAX];

    if (!data_machine_find_dump(session->all->data, session->export, &staged, &path))
        return err_set(err, ERR_DENIED, "that is not a file of a workload's dump");
    if (os_staged_path(session->all->self->config->state_dir, staged, folder, err) != ERR_NONE)
        return err->code;
    session->dump = os_tree_open(folder, path);
    if (session->dump < 0)
        return err_set(err, ERR_NOTFOUND, "the backup has no file %s", path);
    session->state = ONE_OFF_NEW;
    return ERR_NONE;
}

int one_off_check_dump(struct one_off_session *session, struct err *err)
{
    struct err cause;
    json_t *state = ask_export(session, "progress", &cause);
    const char *step = listing_text(state, "step"), *error = listing_text(state, "error");
    int rc = state != NULL ? ERR_NONE : cause.code;

    if (strcmp(step, "done") == 0) {
        rc = err_set(&cause, ERR_IO, "%s", error[0] != '\0' ? error : "it was cancelled");
    } else if (strcmp(step, "offer") == 0) {
        rc = open_dump(session, &cause);
        one_off_end_export(session); /* the open file outlasts its folder */
    }
    json_decref(state);
    return rc == ERR_NONE ? rc : err_set(err, rc, "nothing was restored: %s", cause.text);
}
