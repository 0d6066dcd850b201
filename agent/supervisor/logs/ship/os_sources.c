#include "agent/supervisor/logs/ship/os_sources.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/supervisor/logs/ship/os_pods.h"
#include "agent/sys/os_file.h"

#define HEAD "covey-ship 1\n"
#define AHEAD_S 600
#define READ_MAX (4 * BATCH_BYTES) /* bytes of one log that are read at a time */

static struct source *find_source(const struct sources *sources, const char *folder)
{
    for (size_t i = 0; i < sources->count; i++)
        if (strcmp(sources->list[i].folder, folder) == 0)
            return &sources->list[i];
    return NULL;
}

static bool is_pod(const char *folder)
{
    return strchr(folder, '/') != NULL;
}

static struct source *add_source(struct sources *sources, const char *folder)
{
    struct source *grown = realloc(sources->list, (sources->count + 1) * sizeof *grown);
    struct batch_source *labels;
    size_t len = strlen(folder);
    char *dot;

    if (grown == NULL)
        return NULL;
    sources->list = grown;
    grown = &grown[sources->count++];
    *grown = (struct source){.labels.node = sources->node};
    snprintf(grown->folder, sizeof grown->folder, "%s", folder);
    labels = &grown->labels;
    if (is_pod(folder)) {
        (void)pods_labels(folder, labels);
        return grown;
    }
    snprintf(labels->instance, sizeof labels->instance, "%.*s",
             (int)(len - (folder[len - 1] == '_')), folder);
    snprintf(labels->workload, sizeof labels->workload, "%.*s", INSTANCE_MAX - 1, labels->instance);
    dot = strrchr(labels->workload, '.');
    if (dot != NULL)
        *dot = '\0';
    return grown;
}

/* Parses a line such as "1f.19a3.8ab 1766484000000000000 api.0". False: it is malformed. */
static bool read_position(struct sources *sources, char *line)
{
    char *at = line;
    const uint64_t inode = strtoull(at, &at, 16);
    const uint64_t begin = *at == '.' ? strtoull(at + 1, &at, 16) : 0;
    const uint64_t offset = *at == '.' ? strtoull(at + 1, &at, 16) : 0;
    const int64_t last = *at == ' ' ? strtoll(at + 1, &at, 10) : 0;
    struct source *source;

    line[strcspn(line, "\n")] = '\0';
    if (*at != ' ' || at[1] == '\0' || strlen(at + 1) >= SOURCE_MAX ||
        find_source(sources, at + 1) != NULL)
        return false;
    source = add_source(sources, at + 1);
    if (source == NULL)
        return false;
    source->at = (struct log_position){inode, (int64_t)begin, offset};
    source->last_ns = last;
    return true;
}

void sources_open(struct sources *sources)
{
    FILE *file = fopen(sources->file, "re");
    char line[SOURCE_MAX + 80];

    if (file == NULL)
        file = fopen(sources->copy, "re");
    if (file == NULL)
        return;
    if (fgets(line, sizeof line, file) != NULL && strcmp(line, HEAD) == 0)
        while (fgets(line, sizeof line, file) != NULL && read_position(sources, line))
            continue;
    fclose(file);
}

void sources_close(struct sources *sources)
{
    free(sources->list);
    sources->list = NULL;
}

static int mark_present(void *sources, const char *folder, struct err *err)
{
    struct source *source = find_source(sources, folder);

    if (strlen(folder) >= SOURCE_MAX)
        return ERR_NONE;
    if (source == NULL)
        source = add_source(sources, folder);
    if (source == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    source->present = true;
    return ERR_NONE;
}

int sources_scan(struct sources *sources, struct err *err)
{
    DIR *dir = opendir(sources->logs);
    const struct dirent *entry;
    size_t remaining = 0;
    int rc = ERR_NONE;

    if (dir == NULL && errno != ENOENT)
        return err_errno(err, ERR_IO, errno, "open %s", sources->logs);
    for (size_t i = 0; i < sources->count; i++)
        sources->list[i].present = false;
    while (rc == ERR_NONE && dir != NULL && (entry = readdir(dir)) != NULL)
        if (entry->d_name[0] != '.' && strlen(entry->d_name) < INSTANCE_MAX)
            rc = mark_present(sources, entry->d_name, err);
    if (dir != NULL)
        closedir(dir);
    if (rc == ERR_NONE)
        rc = pods_each(sources->pods, mark_present, sources, err);
    for (size_t i = 0; rc == ERR_NONE && i < sources->count; i++)
        if (sources->list[i].present)
            sources->list[remaining++] = sources->list[i];
    sources->count = rc == ERR_NONE ? remaining : sources->count;
    return rc;
}

static int read_source(const struct sources *sources, struct source *source, struct batch *batch,
                       struct err *err)
{
    const struct log_filter filter = {.whole = true};
    struct log_reader *reader;
    int rc;

    if (is_pod(source->folder)) {
        if (!pods_read(sources->pods, source, batch))
            sources->lost(source->labels.instance);
        return batch->body.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
    }
    if (log_is_quiet(sources->logs, source->folder, &source->at))
        return ERR_NONE;
    rc = log_reader_open(sources->logs, source->folder, &filter, READ_MAX, &reader, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOMEM ? rc : ERR_NONE; /* its folder was just removed */
    if (!log_reader_seek(reader, &source->at)) {
        sources->lost(source->labels.instance);
        log_reader_position(reader, &source->at);
    }
    while (log_reader_state(reader) == LOG_LINE && batch->body.size < BATCH_BYTES) {
        const struct log_line *line = log_reader_line(reader);
        batch_add(batch, &source->labels, line->level,
                  batch_time(line->time_ms * 1000000, &source->next_ns), line->text, line->len);
        log_reader_behind(reader, &source->next);
        log_reader_next(reader);
    }
    if (log_reader_state(reader) != LOG_LINE)
        log_reader_position(reader, &source->next);
    log_reader_close(reader);
    return batch->body.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

/* Returns the latest plausible timestamp, assuming that the clock is right now. */
static int64_t future_ns(void)
{
    return ((int64_t)time(NULL) + AHEAD_S) * 1000000000;
}

bool sources_have_future_lines(const struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++)
        if (sources->list[i].next_ns > future_ns())
            return true;
    return false;
}

int sources_read(struct sources *sources, struct batch *batch, struct err *err)
{
    /* Rewinds over the lines of a batch that was not accepted. */
    for (size_t i = 0; i < sources->count; i++) {
        if (sources->list[i].last_ns > future_ns())
            sources->list[i].last_ns = 0; /* new lines need not follow a wrong timestamp */
        sources->list[i].next = sources->list[i].at;
        sources->list[i].next_ns = sources->list[i].last_ns;
    }
    for (size_t i = 0; i < sources->count && batch->body.size < BATCH_BYTES; i++) {
        int rc = read_source(sources, &sources->list[sources->next_source++ % sources->count],
                             batch, err);
        if (rc != ERR_NONE)
            return rc;
    }
    return ERR_NONE;
}

void sources_mark_sent(struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        sources->list[i].at = sources->list[i].next;
        sources->list[i].last_ns = sources->list[i].next_ns;
    }
}

int sources_save(const struct sources *sources, bool copied, struct err *err)
{
    struct text text = {0};
    int rc;

    text_put(&text, HEAD);
    for (size_t i = 0; i < sources->count; i++) {
        const struct source *s = &sources->list[i];
        text_put(&text, "%" PRIx64 ".%" PRIx64 ".%" PRIx64 " %" PRId64 " %s\n", s->at.inode,
                 (uint64_t)s->at.begin_ms, s->at.offset, s->last_ns, s->folder);
    }
    rc = text.failed ? err_set(err, ERR_NOMEM, "write %s: %s", sources->file, err_text(ERR_NOMEM))
                     : os_file_replace(AT_FDCWD, sources->file, text.data, text.size, 0644,
                                       OS_DURABLE, err);
    if (rc == ERR_NONE && copied)
        rc = os_file_replace(AT_FDCWD, sources->copy, text.data, text.size, 0644, OS_DURABLE, err);
    text_free(&text);
    return rc;
}
