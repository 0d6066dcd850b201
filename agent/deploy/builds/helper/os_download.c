/* A download: curl fetches the file, and it is unpacked only if its checksum is right. All tools
 * run in the sandbox, where they can write to nothing but the job's temporary folder. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_finish.h"
#include "agent/deploy/builds/helper/os_job.h"
#include "agent/sys/os_file.h"

#define SHA256_TEXT 64
#define CURL_BAD_PROTOCOL 1 /* exit codes */
#define CURL_BAD_URL 3
#define CURL_HTTP_ERROR 22
#define CURL_TOO_MANY_REDIRECTS 47

struct download {
    struct job *job;
    char file[PATH_MAX];     /* as it arrived */
    char unpacked[PATH_MAX]; /* a folder */
};

struct compression {
    const char *ending;
    const char *tar_ending;
    const char *magic;
    const char *program;
    const char *package;
};

static const struct compression compressions[] = {
    {".gz", ".tgz", "\x1f\x8b", "gzip", "gzip"},
    {".xz", ".txz", "\3757zXZ", "xz", "xz-utils"},
    {".bz2", ".tbz2", "BZh", "bzip2", "bzip2"},
    {".zst", ".tzst", "\x28\xb5\x2f\xfd", "zstd", "zstd"},
};

#define COMPRESSIONS (sizeof compressions / sizeof compressions[0])

static int report_missing(const char *program, const char *package, int rc, struct err *err)
{
    if (rc != ERR_NOTFOUND)
        return rc;
    return err_set(err, ERR_INVALID, "%s is not installed: add %s to spec.packages", program,
                   package);
}

/* Runs a tool and reads the beginning of what it prints. */
static int capture(struct job *job, const char *const *argv, int *status, char *text, size_t size,
                   struct err *err)
{
    char output[PATH_MAX];
    const struct job_command command = {.argv = argv, .folder = job->work, .output = output};
    int rc = os_path_format(output, err, "%s/%s.out", job->work, argv[0]);

    text[0] = '\0';
    if (rc == ERR_NONE)
        rc = job_run(job, &command, status, err);
    if (rc == ERR_NONE)
        (void)os_file_read_into(AT_FDCWD, output, O_NOFOLLOW, text, size);
    return rc;
}

/* ---- fetching ---- */

/* Whether the same request would fail again. */
static bool is_permanent(int status, long http)
{
    if (status == CURL_HTTP_ERROR)
        return http < 500 && http != 408 && http != 429;
    return status == CURL_BAD_PROTOCOL || status == CURL_BAD_URL ||
           status == CURL_TOO_MANY_REDIRECTS;
}

static int fetch(const struct download *download, struct err *err)
{
    struct job *job = download->job;
    /* clang-format off */
    const char *const argv[] = {
        "curl", "--disable", "--silent", "--show-error", "--fail", "--globoff", "--location",
        "--proto", "=http,https", "--connect-timeout", "30", "--speed-limit", "1", "--speed-time", "60",
        "--write-out", "%{http_code}", "--output", download->file, "--url", job->order->url, NULL};
    /* clang-format on */
    char http[8];
    int status = 0;
    int rc = capture(job, argv, &status, http, sizeof http, err);

    if (rc != ERR_NONE || status == 0)
        return report_missing("curl", "curl", rc, err);
    if (is_permanent(status, strtol(http, NULL, 10)))
        return err_set(err, ERR_INVALID, "%.160s cannot be downloaded; check the URL. %s",
                       job->order->url, job->cause.best);
    return err_set(err, ERR_UNREACHABLE,
                   "%.160s cannot be downloaded now; check the internet connection. %s",
                   job->order->url, job->cause.best);
}

static int verify(const struct download *download, struct err *err)
{
    const char *const argv[] = {"sha256sum", strrchr(download->file, '/') + 1, NULL};
    const struct job_order *order = download->job->order;
    char sum[SHA256_TEXT + 1];
    int status = 0;
    int rc = capture(download->job, argv, &status, sum, sizeof sum, err);

    if (rc != ERR_NONE)
        return rc;
    if (status != 0)
        return err_set(err, ERR_IO, "compute the checksum: %s", download->job->cause.best);
    if (strcasecmp(sum, order->sha256) != 0)
        return err_set(err, ERR_INVALID, "the file's SHA-256 is %s, but the manifest says %s", sum,
                       order->sha256);
    return ERR_NONE;
}

/* ---- unpacking ---- */

static bool url_ends_with(const char *url, const char *first, const char *second)
{
    size_t len = strcspn(url, "?#");
    size_t first_len = strlen(first);
    size_t both = first_len + strlen(second);

    return len >= both && strncasecmp(url + len - both, first, first_len) == 0 &&
           strncasecmp(url + len - both + first_len, second, both - first_len) == 0;
}

static const char *format_of(const char *url)
{
    for (size_t i = 0; i < COMPRESSIONS; i++)
        if (url_ends_with(url, ".tar", compressions[i].ending) ||
            url_ends_with(url, compressions[i].tar_ending, ""))
            return "tar";
    if (url_ends_with(url, ".tar", ""))
        return "tar";
    return url_ends_with(url, ".zip", "") ? "zip" : "file";
}

static const struct compression *find_compression(const char *file)
{
    char start[8] = "";

    (void)os_file_read_into(AT_FDCWD, file, O_NOFOLLOW, start, sizeof start);
    for (size_t i = 0; i < COMPRESSIONS; i++)
        if (strncmp(start, compressions[i].magic, strlen(compressions[i].magic)) == 0)
            return &compressions[i];
    return NULL;
}

static int unpack_file(const struct download *download, struct err *err)
{
    struct job *job = download->job;
    const struct compression *packed = find_compression(download->file);
    char target[PATH_MAX];
    int rc = os_path_format(target, err, "%s/%s", download->unpacked, job->order->name);

    if (rc != ERR_NONE)
        return rc;
    if (packed != NULL && url_ends_with(job->order->url, packed->ending, "") &&
        strcmp(format_of(job->order->url), "file") == 0) {
        const char *const argv[] = {packed->program, "-dc", download->file, NULL};
        const struct job_command command = {.argv = argv, .folder = job->work, .output = target};

        rc = job_run_tool(job, &command, ERR_INVALID, "the file cannot be decompressed", err);
        rc = report_missing(packed->program, packed->package, rc, err);
    } else if (rename(download->file, target) != 0) {
        rc = err_errno(err, ERR_IO, errno, "create %s", target);
    }
    if (rc == ERR_NONE && chmod(target, 0755) != 0)
        rc = err_errno(err, ERR_IO, errno, "make %s executable", target);
    return rc;
}

static int unpack_tar(const struct download *download, struct err *err)
{
    const struct compression *packed = find_compression(download->file);
    const char *const argv[] = {"tar", "--extract", "--file", download->file, NULL};
    const struct job_command command = {.argv = argv, .folder = download->unpacked};

    if (packed != NULL) { /* tar would blame the archive for a missing program */
        const char *const check[] = {packed->program, "--help", NULL};
        char help[2];
        int status;
        int rc = capture(download->job, check, &status, help, sizeof help, err);

        if (rc != ERR_NONE)
            return report_missing(packed->program, packed->package, rc, err);
    }
    return job_run_tool(download->job, &command, ERR_INVALID, "the archive cannot be unpacked",
                        err);
}

static int unpack_zip(const struct download *download, struct err *err)
{
    const char *const argv[] = {"unzip", "-q", "-o", download->file, NULL};
    const struct job_command command = {.argv = argv, .folder = download->unpacked};
    int rc =
        job_run_tool(download->job, &command, ERR_INVALID, "the archive cannot be unpacked", err);

    return report_missing("unzip", "unzip", rc, err);
}

/* If all of an archive is in one folder, that folder is the result, because its name usually has
 * the version and the architecture in it. */
static int move_result(const struct download *download, struct err *err)
{
    DIR *folder = opendir(download->unpacked);
    const struct dirent *entry;
    char top[PATH_MAX];
    struct stat info;
    size_t count = 0;
    int rc = ERR_NONE;

    if (folder == NULL)
        return err_errno(err, ERR_IO, errno, "open %s", download->unpacked);
    while (rc == ERR_NONE && (entry = readdir(folder)) != NULL)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 && count++ == 0)
            rc = os_path_format(top, err, "%s/%s", download->unpacked, entry->d_name);
    closedir(folder);
    if (rc != ERR_NONE)
        return rc;
    if (count != 1 || os_lstat(top, &info) != 0 || !S_ISDIR(info.st_mode))
        memcpy(top, download->unpacked, sizeof top);
    if (rename(top, download->job->result) != 0)
        return err_errno(err, ERR_IO, errno, "create %s", download->job->result);
    return ERR_NONE;
}

static int unpack(const struct download *download, struct err *err)
{
    const struct job_order *order = download->job->order;
    const char *format = order->format != NULL ? order->format : format_of(order->url);
    int rc = job_make_folder(download->job, download->unpacked, err);

    if (rc != ERR_NONE)
        return rc;
    if (strcmp(format, "file") == 0)
        return unpack_file(download, err);
    job_report("progress", "unpacking");
    return strcmp(format, "zip") == 0 ? unpack_zip(download, err) : unpack_tar(download, err);
}

int job_download(struct job *job, struct err *err)
{
    struct download download = {.job = job};
    int rc = os_path_format(download.file, err, "%s/download", job->work);

    if (rc == ERR_NONE)
        rc = os_path_format(download.unpacked, err, "%s/unpacked", job->work);
    if (rc != ERR_NONE)
        return rc;
    job_report("progress", "downloading");
    build_log_note(&job->log, "downloading %s", job->order->url);
    rc = fetch(&download, err);
    if (rc == ERR_NONE)
        rc = verify(&download, err);
    if (rc == ERR_NONE)
        rc = unpack(&download, err);
    if (rc == ERR_NONE)
        rc = move_result(&download, err);
    return rc == ERR_NONE ? finish_programs(job, job->result, false, err) : rc;
}
