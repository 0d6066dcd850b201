#include "agent/supervisor/logs/ship/os_pods.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define BUFFER (64 * 1024)     /* containerd splits lines at 16 KiB */
#define READ_MAX (BATCH_BYTES) /* bytes that are read at a time */

bool pods_labels(const char *folder, struct batch_source *labels)
{
    const char *pod = strchr(folder, '_');
    const char *uid = pod != NULL ? strchr(pod + 1, '_') : NULL;
    const char *container = uid != NULL ? strchr(uid, '/') : NULL;

    if (container == NULL)
        return false;
    snprintf(labels->app, sizeof labels->app, "%.*s", (int)(pod - folder), folder);
    snprintf(labels->instance, sizeof labels->instance, "%.*s", (int)(uid - pod - 1), pod + 1);
    snprintf(labels->workload, sizeof labels->workload, "%s", container + 1);
    return true;
}

/* ---- lines ---- */

struct join { /* the parts of one stream's unfinished line */
    int64_t time_ns;
    size_t len;
    char text[LOG_JOIN_MAX];
};

struct reading {
    struct source *source;
    struct batch *batch;
    struct join joins[2]; /* stdout and stderr */
    bool ahead;           /* a line after source->next is in the batch */
    char buffer[BUFFER];
};

static void emit_line(struct reading *r, int64_t time_ns, const char *text, size_t len)
{
    batch_add(r->batch, &r->source->labels, log_level_of(text, len),
              batch_time(time_ns, &r->source->next_ns), text, len);
    r->ahead = true;
}

static void emit_join(struct reading *r, struct join *join)
{
    if (join->len > 0)
        emit_line(r, join->time_ns, join->text, join->len);
    join->len = 0;
}

/* Moves the position to @offset, unless a line before it is unfinished. */
static void advance(struct reading *r, uint64_t offset)
{
    if (r->joins[0].len > 0 || r->joins[1].len > 0)
        return;
    r->source->next.offset = offset;
    r->ahead = false;
}

/* Joins the parts of each stream up to LOG_JOIN_MAX. A longer line is sent as several. @line begins
 * at @offset. */
static void join_line(struct reading *r, const struct pod_line *line, uint64_t offset)
{
    const struct log_frame *frame = &line->frame;
    struct join *join = &r->joins[frame->stream == LOG_STDERR];

    if (!frame->part && join->len == 0) {
        emit_line(r, line->time_ns, frame->text, frame->len);
        return;
    }
    if (frame->len > sizeof join->text - join->len) {
        emit_join(r, join);
        advance(r, offset);
    }
    memcpy(join->text + join->len, frame->text, frame->len); /* shorter than the buffer */
    join->len += frame->len;
    join->time_ns = line->time_ns;
    if (!frame->part)
        emit_join(r, join);
}

/* Reads from @offset. An unfinished line is left for later, unless the file is @complete or a later
 * line is in the batch already, which would be sent twice. True: the end was reached. */
static bool read_file(struct reading *r, int fd, uint64_t offset, bool complete)
{
    uint64_t end = offset + READ_MAX;
    bool at_end = false;

    r->joins[0].len = r->joins[1].len = 0;
    r->ahead = false;
    while (!at_end && offset < end && r->batch->body.size < BATCH_BYTES) {
        ssize_t n = pread(fd, r->buffer, sizeof r->buffer, (off_t)offset);
        const char *at = r->buffer, *last = r->buffer + (n > 0 ? n : 0), *stop;
        while ((stop = memchr(at, '\n', (size_t)(last - at))) != NULL) {
            struct pod_line line;
            if (pod_line_read(at, stop, &line))
                join_line(r, &line, offset + (uint64_t)(at - r->buffer));
            at = stop + 1;
            advance(r, offset + (uint64_t)(at - r->buffer));
        }
        at_end = n < (ssize_t)sizeof r->buffer && at == r->buffer;
        /* Skips a line that fills the buffer; containerd writes none that long. */
        if (!at_end)
            offset += at > r->buffer ? (uint64_t)(at - r->buffer) : (uint64_t)n;
    }
    if (r->ahead || (at_end && complete)) {
        emit_join(r, &r->joins[0]);
        emit_join(r, &r->joins[1]);
        advance(r, offset);
    }
    return at_end;
}

/* Continues reading in files[i] and the newer files. */
static void read_files(struct reading *r, DIR *dir, const struct pod_file *files, size_t i,
                       size_t count)
{
    struct log_position *next = &r->source->next;

    for (bool all = true; all && i < count && r->batch->body.size < BATCH_BYTES; i++) {
        int fd = openat(dirfd(dir), files[i].name, O_RDONLY | O_CLOEXEC);
        if (fd < 0)
            return;
        if (next->inode != files[i].inode)
            *next = (struct log_position){.inode = files[i].inode};
        all = read_file(r, fd, next->offset, i + 1 < count);
        if (next->begin_ms == 0)
            next->begin_ms = pod_file_begin_ms(fd);
        close(fd);
    }
}

/* Returns whether @at is a position in @file. The inode is not enough, as inodes are reused. */
static bool is_position_in(DIR *dir, const struct pod_file *file, const struct log_position *at)
{
    bool same = file->inode == at->inode;
    int fd = same && at->begin_ms != 0 ? openat(dirfd(dir), file->name, O_RDONLY | O_CLOEXEC) : -1;
    struct stat info;

    if (fd < 0)
        return same;
    if (os_fstat(fd, &info) == 0 && info.st_ino == at->inode) /* else it has just been rotated */
        same = pod_file_begin_ms(fd) == at->begin_ms;
    close(fd);
    return same;
}

bool pods_read(const char *pods, struct source *source, struct batch *batch)
{
    struct pod_file files[POD_FILES_MAX];
    struct reading *r;
    char path[4096];
    size_t count, i = 0;
    bool known;
    DIR *dir;

    snprintf(path, sizeof path, "%.3000s/%s", pods, source->folder);
    dir = opendir(path);
    if (dir == NULL)
        return true;
    count = pod_files(dir, files);
    while (i < count && !is_position_in(dir, &files[i], &source->at))
        i++;
    known = i < count || source->at.inode == 0 || count == 0;
    if (i == count) /* a new container, or the file last read is gone */
        i = 0;
    if (!known)
        source->next = (struct log_position){0};
    r = count > 0 && (!known || i + 1 < count || files[i].inode != source->at.inode ||
                      files[i].size != source->at.offset)
            ? malloc(sizeof *r)
            : NULL;
    if (r != NULL) {
        r->source = source;
        r->batch = batch;
        read_files(r, dir, files, i, count);
    }
    free(r);
    closedir(dir);
    return known;
}
