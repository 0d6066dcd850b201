#include "agent/core/work/fillers.h"

#include "proto/base/filler.h"

static void format_folder_subject(const struct desired_workload *w,
                                  char subject[FILLER_SUBJECT_MAX])
{
    filler_format_subject(w->data_from != NULL ? w->data_from : w->name, subject);
}

static void format_database_subject(const struct desired_workload *w,
                                    char subject[FILLER_SUBJECT_MAX])
{
    char name[FILLER_NAME_MAX];

    filler_format_database(w->app, name);
    filler_format_subject(name, subject);
}

bool fillers_include(const struct flock *flock, const struct desired_workload *w)
{
    char subject[FILLER_SUBJECT_MAX];

    if (flock->core->desired == NULL || flock->core->desired->disk_reserve == 0)
        return false;
    format_folder_subject(w, subject);
    if (flock_troubled(flock, flock_self(flock), subject))
        return true;
    /* Nothing is written to an absent node, and it could not end its stop. */
    format_database_subject(w, subject);
    for (size_t i = 0; i < flock->peer_count; i++)
        if (flock_present(&flock->peers[i]) && flock_troubled(flock, &flock->peers[i], subject))
            return true;
    return false;
}

void fillers_resume(struct flock *flock, const struct desired_workload *w)
{
    char subject[FILLER_SUBJECT_MAX];
    const struct node_event_trouble resolved = {.subject = subject};

    format_folder_subject(w, subject);
    flock_trouble(flock, &resolved);
    format_database_subject(w, subject);
    flock_trouble(flock, &resolved);
}
