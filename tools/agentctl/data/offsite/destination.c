/* Moves and writes single files of a repository. A repair needs that, and restic 0.14 has no
 * command for it. SFTP goes through OpenSSH's sftp, and S3 through curl. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define TIMEOUT_MS 1800000
#define ANSWER_MAX 65536
#define REGION_MAX 64
#define HTTP_CODE_LEN 3

static int run_program(const char *const *argv, const struct text *input,
                       struct child_result *result, struct err *err)
{
    const struct child_spec spec = {.argv = argv,
                                    .env = (const char *const *)environ,
                                    .input = input->data,
                                    .input_size = input->size,
                                    .output_max = ANSWER_MAX,
                                    .timeout_ms = TIMEOUT_MS};
    int rc;

    if (input->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = child_run(&spec, result, err);
    if (rc == ERR_NOTFOUND) /* the callers would take it for a missing file */
        return err->code = ERR_IO;
    if (rc != ERR_NONE || result->status == 0)
        return rc;
    rc = child_failed(result, strstr(result->errors, "No such file") ? ERR_NOTFOUND : ERR_IO, err,
                      argv[0]);
    child_result_free(result);
    return rc;
}

/* Appends the NULL-terminated @parts as one quoted word, which sftp and curl read alike. */
static void put_quoted(struct text *text, const char *const *parts)
{
    text_put(text, " \"");
    for (; *parts != NULL; parts++)
        for (const char *c = *parts; *c != '\0'; c++)
            text_put(text, "%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c);
    text_put(text, "\"");
}

/* ---- SFTP ---- */

/* The repository is sftp:USER@HOST:FOLDER or sftp://USER@HOST:PORT/FOLDER. @from is a local file
 * for "put", and one in the repository for "rename". */
static int run_sftp(const struct offsite *offsite, const char *verb, const char *from,
                    const char *to, struct err *err)
{
    bool is_url = strncmp(offsite->repository, "sftp://", strlen("sftp://")) == 0;
    const char *start = offsite->repository + (is_url ? 0 : strlen("sftp:"));
    const char *end = is_url ? strchr(start + strlen("sftp://"), '/') : strchr(start, ':');
    char server[PATH_MAX];
    const char *const argv[] = {"sftp", "-b",   "-", "-S", (OFFSITE_MEMORY "/ssh"),
                                "--",   server, NULL};
    const char *folder = end != NULL && end[1] != '\0' ? end + 1 : ".";
    const char *const remote[] = {folder, "/", from, NULL};
    struct child_result result = {0};
    struct text input = {0};
    int rc;

    snprintf(server, sizeof server, "%.*s", (int)(end != NULL ? end - start : 0), start);
    text_put(&input, "%s", verb);
    put_quoted(&input, from[0] == '/' ? remote + 2 : remote);
    put_quoted(&input, (const char *const[]){folder, "/", to, NULL});
    text_put(&input, "\n");
    rc = run_program(argv, &input, &result, err);
    if (rc == ERR_NONE)
        child_result_free(&result);
    text_free(&input);
    return rc;
}

/* ---- S3 ---- */

struct bucket {
    char server[PATH_MAX]; /* "https://HOST" */
    char folder[PATH_MAX]; /* "/BUCKET/PREFIX" */
    char region[REGION_MAX];
    char answer[ERR_TEXT_MAX * 2]; /* the start of the last one */
};

static void put_option(struct text *options, const char *name, const char *const *parts)
{
    text_put(options, "%s", name);
    put_quoted(options, parts);
    text_put(options, "\n");
}

static const char *read_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL ? value : "";
}

/* Sends one request for @path, with the further curl @options, which it frees. The credentials go
 * through standard input. A copy may fail after the status 200 was sent. */
static int send_request(struct bucket *bucket, const char *method, const char *path,
                        struct text *options, struct err *err)
{
    const char *const argv[] = {
        "curl",         "-q",        "--silent", "--show-error", "-g", "--write-out",
        "%{http_code}", "--request", method,     "--config",     "-",  NULL};
    const char *token = read_variable("AWS_SESSION_TOKEN");
    struct child_result result = {0};
    long status = 0;
    int rc;

    put_option(options, "url", (const char *const[]){bucket->server, path, NULL});
    put_option(options, "aws-sigv4",
               (const char *const[]){"aws:amz:", bucket->region, ":s3", NULL});
    put_option(options, "user",
               (const char *const[]){read_variable("AWS_ACCESS_KEY_ID"), ":",
                                     read_variable("AWS_SECRET_ACCESS_KEY"), NULL});
    text_put(options, "header \"x-amz-content-sha256: UNSIGNED-PAYLOAD\"\n");
    if (token[0] != '\0')
        put_option(options, "header", (const char *const[]){"x-amz-security-token: ", token, NULL});
    rc = run_program(argv, options, &result, err);
    secret_free(options->data, options->size);
    *options = (struct text){0};
    if (rc != ERR_NONE || result.output == NULL)
        return rc;
    if (result.output_size >= HTTP_CODE_LEN)
        status = strtol(result.output + result.output_size - HTTP_CODE_LEN, NULL, 10);
    snprintf(bucket->answer, sizeof bucket->answer, "%s", result.output);
    child_result_free(&result);
    if (status / 100 == 2 && strstr(bucket->answer, "<Error>") == NULL)
        return ERR_NONE;
    return err_set(err, strstr(bucket->answer, "NoSuchKey") != NULL ? ERR_NOTFOUND : ERR_IO,
                   "S3 answers %ld to %s %s: %s", status, method, path, bucket->answer);
}

/* The repository is s3:[https://]HOST/BUCKET[/PREFIX]. Like restic, this asks for the region unless
 * AWS_DEFAULT_REGION is set. A refusal may name the region too. */
static int find_bucket(const struct offsite *offsite, struct bucket *bucket, struct err *err)
{
    const char *url = offsite->repository + strlen("s3:"), *scheme = strstr(url, "://"), *named;
    const char *folder = strchrnul(scheme != NULL ? scheme + strlen("://") : url, '/');
    char path[PATH_MAX];
    size_t len = strlen(folder);

    *bucket = (struct bucket){.region = "us-east-1"};
    while (len > 0 && folder[len - 1] == '/')
        len--;
    if (len == 0)
        return err_set(err, ERR_INVALID, "%s names no bucket", offsite->repository);
    snprintf(bucket->server, sizeof bucket->server, "%s%.*s", scheme != NULL ? "" : "https://",
             (int)(folder - url), url);
    snprintf(bucket->folder, sizeof bucket->folder, "%.*s", (int)len, folder);
    named = read_variable("AWS_DEFAULT_REGION");
    if (named[0] == '\0') {
        snprintf(path, sizeof path, "%.*s?location=", (int)strcspn(folder + 1, "/") + 1, folder);
        (void)send_request(bucket, "GET", path, &(struct text){0}, err);
        named = strstr(bucket->answer, "<Region");
        named = named != NULL ? named : strstr(bucket->answer, "<LocationConstraint");
        named = named != NULL && strchr(named, '>') != NULL ? strchr(named, '>') + 1 : "";
    }
    len = strchr("abcdefghijklmnopqrstuvwxyz", named[0]) != NULL ? strcspn(named, "<") : 0;
    if (len > 0)
        snprintf(bucket->region, sizeof bucket->region, "%.*s", (int)len, named);
    return ERR_NONE;
}

/* @from is as for run_sftp. */
static int run_s3(const struct offsite *offsite, const char *from, const char *to, struct err *err)
{
    char source[PATH_MAX], target[PATH_MAX];
    struct text options = {0};
    struct bucket bucket;
    int rc = find_bucket(offsite, &bucket, err);

    if (rc == ERR_NONE)
        rc = os_path_format(source, err, "%s/%s", bucket.folder, from);
    if (rc == ERR_NONE)
        rc = os_path_format(target, err, "%s/%s", bucket.folder, to);
    if (rc != ERR_NONE)
        return rc;
    if (from[0] == '/') {
        put_option(&options, "upload-file", (const char *const[]){from, NULL});
        return send_request(&bucket, "PUT", target, &options, err);
    }
    put_option(&options, "header", (const char *const[]){"x-amz-copy-source: ", source, NULL});
    text_put(&options, "header \"Content-Length: 0\"\n");
    rc = send_request(&bucket, "PUT", target, &options, err);
    return rc == ERR_NONE ? send_request(&bucket, "DELETE", source, &options, err) : rc;
}

/* ---- any destination ---- */

static int run_local(const struct offsite *offsite, const char *from, const char *to,
                     struct err *err)
{
    char source[PATH_MAX], target[PATH_MAX];
    const char *const copy[] = {"install", "-D", "-m", "400", "--", from, target, NULL};
    int rc = os_path_format(target, err, "%s/%s", offsite->repository, to);

    if (rc == ERR_NONE && from[0] == '/')
        return child_call(copy, "", TIMEOUT_MS, err);
    if (rc == ERR_NONE)
        rc = os_path_format(source, err, "%s/%s", offsite->repository, from);
    if (rc == ERR_NONE && rename(source, target) != 0)
        rc = err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "rename %s", source);
    return rc;
}

int destination_place(const struct offsite *offsite, const char *from, const char *to,
                      struct err *err)
{
    if (offsite->repository[0] == '/')
        return run_local(offsite, from, to, err);
    if (strncmp(offsite->repository, "sftp:", strlen("sftp:")) == 0)
        return run_sftp(offsite, from[0] == '/' ? "put" : "rename", from, to, err);
    return run_s3(offsite, from, to, err);
}
