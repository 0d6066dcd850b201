#include "agent/deploy/builds/helper/os_finish.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/unicode.h"

#define ELF_MAGIC "\177ELF"
#define ARCHIVE_MAGIC "!<arch>"
#define LONG_AGO_S 946684800 /* the year 2000; zip refuses times before 1980 */

/* ---- scripts and programs ---- */

/* Sets @plain to @script in UTF-8, with LF and without a BOM. False: it must stay as it is. A
 * script with an archive at its end has a zero byte somewhere. */
static bool convert_text(const struct text *script, struct text *plain)
{
    return unicode_make_plain(script->data, script->size, plain) &&
           (plain->size != script->size || memcmp(plain->data, script->data, plain->size) != 0);
}

static int convert_script(struct job *job, const struct tree_entry *entry, struct err *err)
{
    struct text script, plain = {0};
    int fd;
    int rc = os_file_read(entry->dir, entry->name, O_NOFOLLOW, SCRIPT_BYTES_MAX, &script, err);

    if (rc != ERR_NONE)
        return rc;
    if (convert_text(&script, &plain)) {
        build_log_note(&job->log,
                       "%s was saved on Windows or with CR; its copy has LF line ends and no BOM",
                       entry->path);
        fd = openat(entry->dir, entry->name, O_WRONLY | O_TRUNC | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0 || !os_write_all(fd, plain.data, plain.size))
            rc = err_errno(err, ERR_IO, errno, "write %.200s", entry->path);
        if (fd >= 0)
            close(fd);
    }
    if (plain.failed)
        rc = err_set(err, ERR_NOMEM, "convert %.200s: %s", entry->path, err_text(ERR_NOMEM));
    text_free(&plain);
    text_free(&script);
    return rc;
}

struct programs {
    struct job *job;
    bool are_sources;
    bool has_compiled; /* a compiled file was found among the sources */
    bool has_made_executable;
};

/* Git stores no times. A committed program or object would look as new as its sources, so make
 * would keep it, and the old code would run. */
static int backdate_compiled(struct programs *programs, const struct tree_entry *entry,
                             const char *start, struct err *err)
{
    const struct timespec times[] = {{.tv_sec = LONG_AGO_S}, {.tv_sec = LONG_AGO_S}};

    if (strncmp(start, ELF_MAGIC, strlen(ELF_MAGIC)) != 0 && strcmp(start, ARCHIVE_MAGIC) != 0 &&
        !text_ends_with(entry->name, ".o") && !text_ends_with(entry->name, ".class"))
        return ERR_NONE;
    if (!programs->has_compiled)
        build_log_note(&programs->job->log,
                       "compiled files such as %s are committed; they count as out of date",
                       entry->path);
    programs->has_compiled = true;
    if (utimensat(entry->dir, entry->name, times, AT_SYMLINK_NOFOLLOW) != 0)
        return err_errno(err, ERR_IO, errno, "set the time of %.200s", entry->path);
    return ERR_NONE;
}

static void note_broken_link(struct job *job, const struct tree_entry *entry)
{
    char target[PATH_MAX];
    ssize_t len = readlinkat(entry->dir, entry->name, target, sizeof target);

    if (len > 2 && strncmp(target, "../", 3) == 0 &&
        faccessat(entry->dir, entry->name, F_OK, 0) != 0)
        build_log_note(&job->log, "%s is a link to %.*s, which is not in the source folder",
                       entry->path, (int)len, target);
}

static bool has_shebang(const char *start, size_t size)
{
    struct unicode_text text;
    bool has_it;

    (void)unicode_decode(start, size, &text);
    has_it = text.size >= strlen("#!") && memcmp(text.data, "#!", strlen("#!")) == 0;
    unicode_text_free(&text);
    return has_it;
}

/* Git on Windows stores no such right, and Docker there gives it to all files. */
static void note_right_to_run(struct programs *programs, const struct tree_entry *entry)
{
    if (programs->job->order->dockerfile == NULL || (entry->stat.st_mode & S_IXUSR) != 0)
        return;
    if (!programs->has_made_executable)
        build_log_note(
            &programs->job->log,
            "scripts and programs such as %s are not executable in Git; their copies are",
            entry->path);
    programs->has_made_executable = true;
}

static int visit_program(void *context, const struct tree_entry *entry, struct err *err)
{
    struct programs *programs = context;
    char start[8] = "";
    bool is_script;

    if (S_ISLNK(entry->stat.st_mode) && programs->are_sources)
        note_broken_link(programs->job, entry);
    if (!S_ISREG(entry->stat.st_mode))
        return ERR_NONE;
    (void)os_file_read_into(entry->dir, entry->name, O_NOFOLLOW, start, sizeof start);
    if (programs->are_sources && backdate_compiled(programs, entry, start, err) != ERR_NONE)
        return err->code;
    is_script = has_shebang(start, sizeof start) || text_ends_with(entry->name, ".sh");
    if (!is_script && strncmp(start, ELF_MAGIC, strlen(ELF_MAGIC)) != 0)
        return ERR_NONE;
    note_right_to_run(programs, entry);
    if (fchmodat(entry->dir, entry->name, 0755, 0) != 0)
        return err_errno(err, ERR_IO, errno, "make %.200s executable", entry->path);
    if (is_script && programs->are_sources && entry->stat.st_size <= SCRIPT_BYTES_MAX)
        return convert_script(programs->job, entry, err);
    return ERR_NONE;
}

int finish_programs(struct job *job, const char *folder, bool are_sources, struct err *err)
{
    struct programs programs = {.job = job, .are_sources = are_sources};

    return os_folder_walk_path(folder, 0, visit_program, &programs, err);
}

/* ---- the finished result ---- */

static bool take_over(int dir, const char *name, mode_t mode)
{
    bool executable = S_ISDIR(mode) || (mode & 0111) != 0;

    if (fchownat(dir, name, geteuid(), getegid(), AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    return S_ISLNK(mode) || fchmodat(dir, name, executable ? 0755 : 0644, 0) == 0;
}

static int visit_result(void *context, const struct tree_entry *entry, struct err *err)
{
    uint64_t *bytes = context;
    mode_t mode = entry->stat.st_mode & 07777;
    bool is_finished = entry->stat.st_uid == geteuid() && entry->stat.st_gid == getegid() &&
                       S_ISREG(entry->stat.st_mode) && (mode == 0644 || mode == 0755);

    *bytes += (uint64_t)entry->stat.st_blocks * 512;
    if (is_finished) /* as are the files that it shares with an earlier result */
        return ERR_NONE;
    if (!take_over(entry->dir, entry->name, entry->stat.st_mode))
        return err_errno(err, ERR_IO, errno, "make %.200s read-only", entry->path);
    return ERR_NONE;
}

int finish_result(const struct job *job, uint64_t *bytes, struct err *err)
{
    int rc;

    *bytes = 1; /* an empty result is still one that results_prune removes */
    if (!take_over(AT_FDCWD, job->result, S_IFDIR))
        return err_errno(err, ERR_IO, errno, "make %s read-only", job->result);
    rc = os_folder_walk_path(job->result, 0, visit_result, bytes, err);
    if (rc == ERR_NONE && *bytes > job->order->disk)
        rc = err_set(err, ERR_LIMIT, "it wrote more than its limit of %" PRIu64 " MiB",
                     job->order->disk >> 20);
    return rc == ERR_NONE ? os_folder_sync(job->result, err) : rc;
}
