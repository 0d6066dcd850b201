#include "agent/data/restore/machine.h"

#include <assert.h>

bool restore_journal_fits(struct restore_parts parts, const struct restore_journal *journal)
{
    bool has_touched_files = journal->installs || journal->forward;

    if (journal->begun > parts.databases || journal->installed > parts.folders)
        return false;
    if (has_touched_files && journal->begun < parts.databases)
        return false;
    return (!journal->installs || parts.folders > 0) &&
           (journal->installed == 0 || journal->forward);
}

bool restore_needs_journal(const struct restore *restore)
{
    enum restore_step step = restore->step;

    if (restore->parts.is_alone)
        return false;
    return (step >= RESTORE_LOAD && step <= RESTORE_RECORD) || step == RESTORE_PUT_BACK;
}

bool restore_is_in_doubt(const struct restore *restore)
{
    return restore->journal.installs && !restore->journal.forward;
}

bool restore_has_ended(const struct restore *restore)
{
    return restore->step >= RESTORE_DONE;
}

static void check_rules(const struct restore *restore)
{
    const struct restore_journal *journal = &restore->journal;
    enum restore_step step = restore->step;

    assert(restore_journal_fits(restore->parts, journal));
    assert(!restore->parts.is_alone ||
           (restore->parts.folders == 1 && restore->parts.databases == 0 &&
            !restore->parts.has_file && (step == RESTORE_INSTALL || step == RESTORE_DONE)));
    assert(!restore_needs_journal(restore) || restore->is_kept);
    assert(step != RESTORE_LOAD || (restore->part < journal->begun && !restore->is_settling));
    assert(step != RESTORE_INSTALL || (journal->installs && restore->part == journal->installed));
    assert(step != RESTORE_PUT_BACK || (!journal->installs && !journal->forward));
    assert(step < RESTORE_PATCH || step > RESTORE_ROLL_BACK || journal->forward);
    assert(step != RESTORE_RELEASE || restore->result != RESTORE_OPEN);
    assert(restore->result != RESTORE_UNCHANGED ||
           (journal->begun == 0 && !journal->installs && !journal->forward));
    assert(restore->result != RESTORE_COMPLETE ||
           (journal->forward && journal->installed == restore->parts.folders));
}

struct restore restore_begin(void)
{
    return (struct restore){.step = RESTORE_FETCH};
}

static void release(struct restore *restore, enum restore_result result)
{
    restore->step = RESTORE_RELEASE;
    restore->result = result;
}

struct restore restore_resume(struct restore_parts parts, const struct restore_journal *journal)
{
    struct restore restore = {.step = RESTORE_CONFIRM, .parts = parts, .is_settling = true};

    /* Without a journal, either nothing was replaced yet, or only the hold is left. */
    if (journal == NULL) {
        release(&restore, RESTORE_UNCHANGED);
    } else {
        restore.journal = *journal;
        restore.is_kept = true;
    }
    check_rules(&restore);
    return restore;
}

/* Chooses the next part that is not restored yet. */
static void go_forward(struct restore *restore)
{
    struct restore_journal *journal = &restore->journal;

    if (journal->begun < restore->parts.databases) {
        restore->step = RESTORE_LOAD;
        restore->part = journal->begun++;
    } else if (journal->installed < restore->parts.folders) {
        restore->step = RESTORE_INSTALL;
        restore->part = journal->installed;
        journal->installs = true;
    } else {
        restore->step = restore->parts.has_file ? RESTORE_PATCH : RESTORE_RECORD;
        journal->forward = true;
    }
}

/* Chooses the last database that may have changed. */
static void go_back(struct restore *restore)
{
    restore->journal.installs = false;
    if (restore->journal.begun == 0) {
        release(restore, RESTORE_UNCHANGED);
        return;
    }
    restore->step = RESTORE_PUT_BACK;
    restore->part = restore->journal.begun - 1;
}

static void end_with(struct restore *restore, enum restore_result result)
{
    restore->step = RESTORE_DONE;
    restore->result = result;
}

/* A job makes one attempt to settle a failure. Its node makes the later ones, with pauses. */
static void follow_failure(struct restore *restore, enum restore_outcome outcome)
{
    enum restore_step step = restore->step;

    if (step == RESTORE_LOAD && outcome == RESTORE_REFUSED)
        restore->journal.begun--;
    if (step == RESTORE_FETCH)
        end_with(restore, RESTORE_UNCHANGED);
    else if (restore->parts.is_alone)
        end_with(restore, RESTORE_OPEN);
    else if (restore->is_settling)
        restore->step = RESTORE_WAIT;
    else if (step <= RESTORE_SHARE)
        release(restore, RESTORE_UNCHANGED);
    else
        restore->step = step == RESTORE_RELEASE ? RESTORE_RELEASE : RESTORE_INSPECT;
    restore->is_settling = true;
}

static void follow_success(struct restore *restore, enum restore_outcome outcome)
{
    const struct restore_parts *parts = &restore->parts;
    struct restore_journal *journal = &restore->journal;

    switch (restore->step) {
    case RESTORE_FETCH:
        if (parts->is_alone)
            go_forward(restore);
        else if (parts->databases + parts->folders > 0 || parts->has_file)
            restore->step = RESTORE_HOLD;
        else
            end_with(restore, RESTORE_UNCHANGED);
        break;
    case RESTORE_HOLD:
    case RESTORE_KEEP:
    case RESTORE_PATCH:
    case RESTORE_RECORD:
    case RESTORE_RELEASE:
        restore->step++;
        break;
    case RESTORE_SHARE:
        restore->is_kept = true;
        go_forward(restore);
        break;
    case RESTORE_LOAD:
        go_forward(restore);
        break;
    case RESTORE_INSTALL:
        journal->installed++;
        journal->forward = true;
        if (parts->is_alone)
            end_with(restore, RESTORE_COMPLETE);
        else
            go_forward(restore);
        break;
    case RESTORE_ROLL_BACK:
        release(restore, RESTORE_COMPLETE);
        break;
    case RESTORE_CONFIRM:
        if (outcome == RESTORE_OVERRULED)
            release(restore, RESTORE_UNFINISHED);
        else
            restore->step = RESTORE_INSPECT;
        break;
    case RESTORE_INSPECT:
        journal->forward = journal->forward || outcome == RESTORE_REPLACED;
        if (journal->forward)
            go_forward(restore);
        else
            go_back(restore);
        break;
    case RESTORE_PUT_BACK:
        journal->begun--;
        go_back(restore);
        break;
    case RESTORE_DONE:
    case RESTORE_WAIT:
        break;
    }
}

void restore_advance(struct restore *restore, enum restore_outcome outcome)
{
    assert(!restore_has_ended(restore));
    assert(outcome != RESTORE_REPLACED ||
           (restore->step == RESTORE_INSPECT && restore_is_in_doubt(restore)));
    assert(outcome != RESTORE_OVERRULED || restore->step == RESTORE_CONFIRM);
    if (outcome == RESTORE_FAILED || outcome == RESTORE_REFUSED)
        follow_failure(restore, outcome);
    else
        follow_success(restore, outcome);
    check_rules(restore);
}
