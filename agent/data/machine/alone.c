/* Backups while no other node can store one. They stay on this node, which hands them over when
 * another can again. "One Pi alone" in docs/design/copies.md has the rules. */
#include <stdio.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/data/machine/backup_task.h"
#include "agent/desired/versions.h"

#define ALONE_MS 15000 /* a restart of the other agent, or a gap in the WiFi, is over sooner */
#define HAND_OVER_TRIES 3

/* ---- while this node is alone ---- */

bool alone_check(struct backup_task *b, const struct backup_holder *holders, size_t count,
                 bool stops)
{
    struct backup_alone *alone = &b->alone;
    int64_t wall = data_wall(b->machine), delay_ms = stops ? BACKUP_LOST_S * 1000 : ALONE_MS;
    bool is_alone = !problem_is_disk_failure(node_disk_problem(b->machine->node));

    for (size_t i = 0; i < count; i++)
        is_alone = is_alone && !holders[i].present;
    if (!is_alone) {
        *alone = (struct backup_alone){0};
        return false;
    }
    if (alone->since == 0 || alone->since > wall) /* the clock may have been set back */
        *alone = (struct backup_alone){.since = wall, .began = data_now(b->machine)};
    b->hand_over.failures = 0;
    return mono_diff(data_now(b->machine), alone->began) >= delay_ms;
}

/* A copy that lacks writes from before this node was alone does not count, so one is due at once.
 */
struct backup_holder alone_describe_self(const struct backup_task *b)
{
    const struct data_machine *machine = b->machine;
    int64_t own = node_newest_copy(machine->node, machine->id, b->folder);
    bool counts = node_extend_backup(machine->node, b->instance, own) >= b->alone.since;

    return (struct backup_holder){.id = machine->id, .present = true, .newest = counts ? own : 0};
}

/* ---- handing the copies over ---- */

static void end_step(struct backup_task *b, const struct err *failure)
{
    struct backup_hand_over *over = &b->hand_over;
    char subject[DATA_INSTANCE_MAX + 8];

    b->state = BACKUP_IDLE;
    over->failures = failure != NULL ? over->failures + 1 : 0;
    if (failure != NULL)
        over->resume_at = mono_add(data_now(b->machine), RECORD_WAIT_MS);
    snprintf(subject, sizeof subject, "app/%s", b->instance);
    if (failure != NULL && over->failures == HAND_OVER_TRIES)
        data_report(b->machine, EFFECT_WARNING, subject,
                    "the copies of %s that %s has made alone stay on it: %s", b->instance,
                    b->machine->name, failure->text);
    data_wake(b->machine, 0);
}

static void on_discarded(void *context, int rc, const struct err *err)
{
    end_step(context, rc != ERR_NONE ? err : NULL);
}

static void discard_copy(struct backup_task *b)
{
    const struct data_machine *machine = b->machine;
    struct err err;

    if (machine->io->discard(machine->context, b->hand_over.path, b->instance, on_discarded, b,
                             &err) != ERR_NONE)
        end_step(b, &err);
}

static void on_sent(void *context, const struct copy_result *result)
{
    struct backup_task *b = context;

    b->job = NULL;
    if (result->err.code != ERR_NONE) {
        end_step(b, &result->err);
        return;
    }
    b->hand_over.stored = b->hand_over.time;
    b->hand_over.has_sent = true;
    backups_report_success(b, b->hand_over.holder, result);
    discard_copy(b);
}

static void send_copy(struct backup_task *b, const struct desired_backup *settings)
{
    const struct data_machine *machine = b->machine;
    const struct copy_watcher watcher = {.done = on_sent, .context = b};
    struct copy_request request = backups_make_request(b, settings);
    struct err err;

    snprintf(request.source, sizeof request.source, "%s", b->hand_over.path);
    if (machine->io->copy(machine->context, machine->id, b->hand_over.holder, &request, &watcher,
                          &b->job, &err) != ERR_NONE)
        end_step(b, &err);
}

static void on_found(void *context, const char *path, int64_t time)
{
    struct backup_task *b = context;
    struct backup_hand_over *over = &b->hand_over;
    const struct desired_backup *settings;

    if (*b->machine->stopping)
        return;
    settings = backups_find_settings(b);
    if (path == NULL || settings == NULL) {
        over->searched = node_newest_copy(b->machine->node, b->machine->id, b->folder);
        if (over->has_sent) /* the schedule goes by the holder's record */
            over->resume_at = mono_add(data_now(b->machine), RECORD_WAIT_MS);
        over->has_sent = false;
        end_step(b, NULL);
        return;
    }
    snprintf(over->path, sizeof over->path, "%s", path);
    over->time = time;
    if (time == over->stored) /* an interruption has left it on both nodes */
        discard_copy(b);
    else
        send_copy(b, settings);
}

static bool is_any_handed_over(const struct data_machine *machine)
{
    for (const struct backup_task *b = machine->backups; b != NULL; b = b->next)
        if (b->state == BACKUP_HANDING_OVER)
            return true;
    return false;
}

/* An earlier release would give a copy the time of its arrival. */
static bool takes_copies(const struct data_machine *machine, node_id holder)
{
    const struct value_head *head = node_peer(machine->node, holder);

    return head != NULL && !node_id_equal(holder, machine->id) &&
           versions_schema(head->version) >= SCHEMA_0_8;
}

bool alone_hand_over(struct backup_task *b, node_id holder)
{
    struct data_machine *machine = b->machine;
    struct backup_hand_over *over = &b->hand_over;
    int64_t own = node_newest_copy(machine->node, machine->id, b->folder);
    int64_t stored = node_newest_copy(machine->node, holder, b->folder);
    bool may_have_more = over->has_sent || (own != 0 && own >= stored && own != over->searched);
    struct err err;

    if (!mono_reached(data_now(machine), over->resume_at))
        return true;
    if (!may_have_more || over->failures >= HAND_OVER_TRIES || !takes_copies(machine, holder))
        return false;
    if (is_any_handed_over(machine))
        return true;
    if (!over->has_sent || !node_id_equal(holder, over->holder) || stored > over->stored)
        over->stored = stored;
    over->holder = holder;
    b->state = BACKUP_HANDING_OVER;
    if (machine->io->find_own_copy(machine->context, b->instance, b->folder, over->stored, on_found,
                                   b, &err) != ERR_NONE)
        end_step(b, &err);
    return true;
}
