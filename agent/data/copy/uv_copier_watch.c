/* The watchers of this node's data folders. Each is a process (watch/os_watcher.h), so that what it
 * knows of each file is not in agentd, and a disk that hangs stops no other. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/uv_copier_inside.h"
#include "proto/base/list.h"

struct folder_watcher {
    struct copier *copier;
    struct folder_watcher *next;
    char instance[DATA_INSTANCE_MAX]; /* "": it has been told to end */
    struct uv_job *process;
    struct look_watcher user;
    bool is_looking;
};

static struct folder_watcher *find_watcher(const struct copier *copier, const char *instance)
{
    struct folder_watcher *watcher = copier->watchers;

    while (watcher != NULL && strcmp(watcher->instance, instance) != 0)
        watcher = watcher->next;
    return watcher;
}

static void end_look(struct folder_watcher *watcher, uint64_t fingerprint, bool was_scan)
{
    if (!watcher->is_looking)
        return;
    watcher->is_looking = false;
    watcher->user.done(watcher->user.context, fingerprint, was_scan);
}

static void on_line(void *context, const char *at)
{
    struct folder_watcher *watcher = context;
    char word[sizeof "changed"];
    uint64_t fingerprint;

    if (watcher->instance[0] == '\0' || !copy_read_word(&at, word, sizeof word))
        return;
    if (strcmp(word, "changed") == 0)
        watcher->user.changed(watcher->user.context);
    else
        end_look(watcher, copy_read_number(&at, &fingerprint) ? fingerprint : 0,
                 strcmp(word, "scan") == 0);
}

static void on_process_exit(void *context, const struct uv_job_result *result)
{
    struct folder_watcher *watcher = context;

    (void)result;
    list_unlink((void *)&watcher->copier->watchers, watcher, offsetof(struct folder_watcher, next));
    end_look(watcher, 0, true);
    free(watcher);
}

static struct folder_watcher *start_watcher(struct copier *copier, const char *instance,
                                            struct err *err)
{
    const struct config *config = copier->self->config;
    const char *args[] = {copier->program, "watch",  config->state_dir,
                          config->run_dir, instance, NULL};
    struct folder_watcher *watcher = calloc(1, sizeof *watcher);
    const struct uv_job_spec spec = {
        .args = args, .line = on_line, .done = on_process_exit, .context = watcher};

    if (watcher == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    if (uv_job_start(copier->self->loop, &spec, &watcher->process, err) != ERR_NONE) {
        free(watcher);
        return NULL;
    }
    snprintf(watcher->instance, sizeof watcher->instance, "%s", instance);
    watcher->copier = copier;
    watcher->next = copier->watchers;
    copier->watchers = watcher;
    return watcher;
}

int copier_look(struct copier *copier, const char *instance, const struct look_watcher *user,
                struct err *err)
{
    struct folder_watcher *watcher = find_watcher(copier, instance);

    if (copier->instances == NULL)
        return err_set(err, ERR_BUSY, "the agent is starting or stopping");
    if (watcher == NULL)
        watcher = start_watcher(copier, instance, err);
    if (watcher == NULL)
        return err->code;
    watcher->user = *user;
    if (uv_job_write(watcher->process, "\n", 1) != ERR_NONE)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    watcher->is_looking = true;
    return ERR_NONE;
}

void copier_end_looks(struct copier *copier, const char *instance)
{
    struct folder_watcher *watcher = find_watcher(copier, instance);

    if (watcher == NULL)
        return;
    watcher->instance[0] = '\0';
    watcher->is_looking = false;
    uv_job_kill(watcher->process, SIGTERM);
}

void watchers_free(struct copier *copier)
{
    while (copier->watchers != NULL) {
        struct folder_watcher *watcher = copier->watchers;

        copier->watchers = watcher->next;
        uv_job_close(watcher->process, SIGTERM);
        free(watcher);
    }
}
