#include "agent/daemon/history.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/runtime/task.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_host.h"

#define SAMPLE_MS 60000
#define FIRST_MS 3000             /* an early first sample, so that the page is not empty */
#define SAMPLES_PER_WRITE 5       /* to run_dir, which is in memory */
#define SAMPLES_PER_DISK_WRITE 60 /* to state_dir */
#define FILE_MAX_BYTES (8 << 20)

struct write_job {
    char path[4200];
    char *text; /* malloc */
    bool durable;
};

static void find_path(const char *folder, char path[4200])
{
    snprintf(path, 4200, "%.4096s/history", folder);
}

/* A failed write only shortens the history after a restart. Disk problems are reported
 * elsewhere. */
static void run_write(void *value, struct store *store)
{
    struct write_job *job = value;
    struct err err;

    (void)store;
    os_file_replace(AT_FDCWD, job->path, job->text, strlen(job->text), 0600,
                    job->durable ? OS_DURABLE : OS_VOLATILE, &err);
    free(job->text);
}

static void save_history(struct history_recorder *recorder, const char *folder, bool durable)
{
    struct write_job job = {.text = history_encode(&recorder->history), .durable = durable};
    struct err err;

    find_path(folder, job.path);
    if (job.text != NULL &&
        task_start(recorder->repository->git, run_write, NULL, &job, sizeof job, &err) != ERR_NONE)
        free(job.text);
}

static uint8_t to_percent(double part, double all)
{
    double value = 100 * part / all;

    return isfinite(value) ? (uint8_t)lround(fmin(fmax(value, 0), 100)) : VALUE_LOAD_NONE;
}

static void sample_load(struct history_recorder *recorder)
{
    struct node_event event = {.type = NODE_LOAD};
    struct os_host host;

    os_host_read("", recorder->self->config->state_dir, &host);
    event.load = (struct value_load){
        .cpu_pct = to_percent(host.cpu_busy_s - recorder->busy_s, host.cpu_all_s - recorder->all_s),
        .memory_pct = to_percent(host.memory_total - host.memory_available, host.memory_total),
        .disk_pct = to_percent(host.disk_total - host.disk_free, host.disk_total),
        .temperature = isnan(host.temperature_c) ? VALUE_LOAD_NONE
                                                 : (uint8_t)fmin(fmax(host.temperature_c, 0), 254)};
    recorder->busy_s = host.cpu_busy_s;
    recorder->all_s = host.cpu_all_s;
    queue_submit(recorder->queue, &event);
}

static void on_sample(uv_timer_t *timer)
{
    struct history_recorder *recorder = timer->data;
    struct status *status;

    if (recorder->self->node == NULL || recorder->self->stopping)
        return;
    sample_load(recorder);
    status = self_status(recorder->self);
    if (status == NULL)
        return;
    history_record(&recorder->history, status);
    status_free(status);
    recorder->samples++;
    if (recorder->samples % SAMPLES_PER_WRITE == 0)
        save_history(recorder, recorder->self->config->run_dir, false);
    if (recorder->samples % SAMPLES_PER_DISK_WRITE == 0)
        save_history(recorder, recorder->self->config->state_dir, true);
}

static bool load_history(struct history_recorder *recorder, const char *folder)
{
    char path[4200];
    struct text text;
    bool good;

    find_path(folder, path);
    good = os_file_read(AT_FDCWD, path, 0, FILE_MAX_BYTES, &text, NULL) == ERR_NONE &&
           history_decode(&recorder->history, text.data) == ERR_NONE;
    text_free(&text);
    return good;
}

void history_recorder_open(struct history_recorder *recorder)
{
    if (!load_history(recorder, recorder->self->config->run_dir))
        load_history(recorder, recorder->self->config->state_dir);
    uv_timer_init(recorder->self->loop, &recorder->timer);
    recorder->timer.data = recorder;
    uv_timer_start(&recorder->timer, on_sample, FIRST_MS, SAMPLE_MS);
}

void history_recorder_free(struct history_recorder *recorder)
{
    history_free(&recorder->history);
}
