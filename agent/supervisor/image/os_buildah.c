#include "agent/supervisor/image/os_buildah.h"

#include <errno.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_build_files.h"
#include "agent/supervisor/image/os_container.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"

/* These are in the sandbox's own /tmp. */
#define STEPS_FILE "/tmp/Dockerfile"
#define RUN_ROOT "/tmp/buildah"
#define REGISTRIES_FILE "/tmp/registries.conf"
#define LOGINS_FILE "/tmp/auth.json"
#define BASE_FOLDER "/tmp/base"

#define WORDS_MAX 160
#define LOGIN_LINE_MAX 8192
/* A file with an owner outside the id block belongs to root, as in a pulled image. */
#define ANY_OWNER "--storage-opt=overlay.ignore_chown_errors=true"
#define STEP_BEGIN "STEP "
#define STEP_END "--> " /* buildah prints this and the id of each step's image */
#define STEP_FAILURE "Error: building at STEP \""
#define COMMIT_FAILURE "Error: committing container for step "
#define ORIGIN_MAX 1024     /* bytes of an instruction in the log */
#define UNUSED_STEPS_MAX 16 /* removing them takes time, so it waits for this many */
#define QUIET_COMMAND_MS (600 * 1000)

struct command {
    const char *words[WORDS_MAX + 1];
    size_t count;
};

struct progress {
    const char *origins;     /* of the steps that have not begun */
    char origin[ORIGIN_MAX]; /* of the present one */
    unsigned begun;
    struct text failure; /* all from STEP_FAILURE or COMMIT_FAILURE on */
    char id[STORE_ID_TEXT];
};

static void add_word(struct command *command, const char *word)
{
    if (command->count < WORDS_MAX)
        command->words[command->count++] = word;
}

/* @words ends with NULL. */
static struct command make_command(const struct buildah *b, const char *const *words)
{
    struct command command = {{"buildah", "--root", b->store, "--runroot", RUN_ROOT,
                               "--storage-driver=overlay", ANY_OWNER},
                              0};

    command.count = text_list_count(command.words);
    for (; *words != NULL; words++)
        add_word(&command, *words);
    return command;
}

/* ---- commands whose output goes to the log ---- */

static bool is_id_line(const char *line)
{
    size_t digits = strspn(line, "0123456789abcdef");

    return digits == STORE_ID_TEXT - 1 && line[digits] == '\n';
}

static bool begins_next_step(const char *line, const struct progress *p)
{
    char start[sizeof STEP_BEGIN "4294967295/"];

    snprintf(start, sizeof start, STEP_BEGIN "%u/", p->begun + 1);
    return text_starts_with(line, start);
}

/* The log names a step as its author has written it. A step's id follows its output, which may end
 * within a line. */
static void take_line(struct buildah *b, const char *line, struct progress *p)
{
    const char *end = strstr(line, STEP_END);

    if (end != NULL)
        text_put(&b->used, "%s", end);
    if (p->failure.size > 0 || text_starts_with(line, STEP_FAILURE) ||
        text_starts_with(line, COMMIT_FAILURE)) {
        text_put(&p->failure, "%s", line);
    } else if (is_id_line(line)) {
        memcpy(p->id, line, sizeof p->id - 1);
    } else if (begins_next_step(line, p)) {
        if (p->begun++ > 0) /* the first is the FROM */
            (void)text_next_line(&p->origins, p->origin, sizeof p->origin);
        if (p->origin[0] != '\0')
            printf(STEP_BEGIN "in %s\n", p->origin);
    } else if (text_starts_with(line, STEP_END "Using cache")) {
        fputs(p->origin[0] != '\0' ? STEP_END "Using cache\n" : "", stdout);
    } else if (end != line && strcmp(line, "COMMIT\n") != 0) {
        fputs(line, stdout);
    }
    fflush(stdout);
}

/* buildah quotes the step, and then gives the cause. That of a RUN has no quotation. */
static int explain_failure(const struct progress *p, struct err *err)
{
    const char *cause = p->failure.size > 0 ? p->failure.data : "buildah has failed";
    bool is_run = text_starts_with(cause, STEP_FAILURE "RUN");

    for (const char *next; (next = strstr(cause, "\": ")) != NULL;) {
        cause = next + strlen("\": ");
        if (!is_run)
            break;
    }
    if (text_starts_with(cause, "while running runtime: "))
        cause += strlen("while running runtime: ");
    return err_set(err, ERR_INVALID, "%.100s%s%.*s", p->origin, p->origin[0] != '\0' ? ": " : "",
                   (int)strcspn(cause, "\n"), cause);
}

static int follow_command(struct buildah *b, const struct command *command, struct progress *p,
                          struct err *err)
{
    int ends[2], ended = 0;
    char *line = NULL;
    size_t size = 0;
    pid_t buildah;
    FILE *output;

    if (pipe2(ends, O_CLOEXEC) != 0 || (buildah = fork()) < 0)
        return err_errno(err, ERR_IO, errno, "start buildah");
    if (buildah == 0) {
        if (dup2(ends[1], STDOUT_FILENO) >= 0 && dup2(ends[1], STDERR_FILENO) >= 0)
            execvp(command->words[0], (char *const *)command->words);
        fprintf(stderr, IMAGE_ERROR_PREFIX "start buildah: %s\n", strerror(errno));
        _exit(CONTAINER_NOT_STARTED);
    }
    close(ends[1]);
    output = fdopen(ends[0], "r");
    if (output == NULL)
        return err_errno(err, ERR_IO, errno, "read from buildah");
    while (getline(&line, &size, output) > 0)
        take_line(b, line, p);
    free(line);
    fclose(output);
    if (waitpid(buildah, &ended, 0) != buildah)
        return err_errno(err, ERR_IO, errno, "wait for buildah");
    b->status = container_exit_status(ended);
    return b->status == 0 ? ERR_NONE : explain_failure(p, err);
}

static int make_image(struct buildah *b, const struct command *command, const char *origins,
                      char id[STORE_ID_TEXT], struct err *err)
{
    struct progress progress = {.origins = origins};
    int rc = follow_command(b, command, &progress, err);

    text_free(&progress.failure);
    if (rc == ERR_NONE && progress.id[0] == '\0')
        rc = err_set(err, ERR_IO, "buildah has not named its image");
    if (rc == ERR_NONE) {
        memcpy(id, progress.id, STORE_ID_TEXT);
        text_put(&b->used, "%s\n", id);
    }
    return rc;
}

int buildah_build(struct buildah *b, const struct translation *steps, const char *context,
                  char id[STORE_ID_TEXT], struct err *err)
{
    char staged[sizeof BUILDAH_STAGED "=" + PATH_MAX];
    /* With --iidfile, buildah would name no step. */
    struct command command = make_command(
        b, (const char *const[]){"build", "--isolation=chroot", "--layers", "--format=docker",
                                 "--pull-never", ("--file=" STEPS_FILE), "--ignorefile=/dev/null",
                                 "--build-context", staged, NULL});
    struct text file = {0};
    int rc;

    snprintf(staged, sizeof staged, BUILDAH_STAGED "=%s", b->staged);
    if (steps->uses_newline)
        add_word(&command, "--build-arg=" TRANSLATION_NEWLINE "=\n");
    add_word(&command, context);
    text_put(&file, "FROM %s\n", id);
    (void)text_append(&file, steps->instructions.data, steps->instructions.size);
    if (file.failed || steps->instructions.failed || steps->origins.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else
        rc = os_file_replace(AT_FDCWD, STEPS_FILE, file.data, file.size, 0600, OS_VOLATILE, err);
    text_free(&file);
    return rc == ERR_NONE ? make_image(b, &command, steps->origins.data, id, err) : rc;
}

/* ---- commands that answer with a line ---- */

static int ask(const struct command *command, char answer[PATH_MAX], struct err *err)
{
    const struct child_spec spec = {.argv = command->words,
                                    .env = (const char *const *)environ,
                                    .output_max = IMAGE_CONFIG_MAX,
                                    .timeout_ms = QUIET_COMMAND_MS};
    struct child_result result;
    int rc = child_run(&spec, &result, err);

    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "buildah");
    snprintf(answer, PATH_MAX, "%.*s", (int)strcspn(result.output, "\n"), result.output);
    child_result_free(&result);
    return rc;
}

int buildah_open_root(struct buildah *b, const char *id, int *root, struct err *err)
{
    char container[PATH_MAX], path[PATH_MAX];
    struct command command = make_command(
        b, (const char *const[]){"from", "--isolation=chroot", "--pull-never", id, NULL});
    int rc = ask(&command, container, err);

    b->has_containers = true;
    command = make_command(b, (const char *const[]){"mount", container, NULL});
    if (rc == ERR_NONE)
        rc = ask(&command, path, err);
    if (rc == ERR_NONE && (*root = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        rc = err_errno(err, ERR_IO, errno, "open the image %.12s", id);
    return rc;
}

int buildah_close_roots(struct buildah *b, struct err *err)
{
    const struct command command = make_command(b, (const char *const[]){"rm", "--all", NULL});
    char answer[PATH_MAX];
    int rc = b->has_containers ? ask(&command, answer, err) : ERR_NONE;

    b->has_containers = false;
    return rc;
}

/* ---- base images ---- */

static int write_base_file(const json_t *document, const char *name, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, BASE_FOLDER "/%s", name);

    if (rc == ERR_NONE && json_dump_file(document, path, JSON_COMPACT) != 0)
        rc = err_errno(err, ERR_IO, errno, "write %s", path);
    return rc;
}

static json_t *make_base_manifest(const json_t *image, const char *digest)
{
    const json_t *digests = json_object_get(json_object_get(image, "rootfs"), "diff_ids");
    json_t *layers = json_array();

    for (size_t i = 0; i < json_array_size(digests); i++) {
        json_t *layer =
            json_pack("{s:s, s:O, s:i}", "mediaType", "application/vnd.oci.image.layer.v1.tar",
                      "digest", json_array_get(digests, i), "size", -1);

        if (json_array_append_new(layers, layer) != 0) {
            json_decref(layers);
            return NULL;
        }
    }
    return json_pack("{s:i, s:{s:s, s:s+, s:i}, s:o}", "schemaVersion", 2, "config", "mediaType",
                     "application/vnd.oci.image.config.v1+json", "digest", "sha256:", digest,
                     "size", -1, "layers", layers);
}

/* Writes @image as the "dir:" transport has it, but without its layers, which the store has. */
static int write_base(const json_t *image, char id[STORE_ID_TEXT], struct err *err)
{
    json_t *manifest = NULL;
    char path[PATH_MAX];
    int rc = os_folder_make(BASE_FOLDER, 0700, 0700, err);

    if (rc == ERR_NONE)
        rc = write_base_file(image, "config", err);
    if (rc == ERR_NONE)
        rc = build_files_hash(BASE_FOLDER "/config", id, err);
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, BASE_FOLDER "/%s", id);
    if (rc == ERR_NONE && rename(BASE_FOLDER "/config", path) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", path);
    if (rc == ERR_NONE) {
        manifest = make_base_manifest(image, id);
        rc = write_base_file(manifest, "manifest.json", err);
    }
    json_decref(manifest);
    return rc;
}

static bool lacks_history(const json_t *image)
{
    return json_array_size(json_object_get(image, "history")) == 0;
}

static bool add_to_history(json_t *history, bool is_empty)
{
    return json_array_append_new(history,
                                 json_pack("{s:s, s:s, s:b}", "created", "2000-01-01T00:00:00Z",
                                           "created_by", "covey", "empty_layer", is_empty)) == 0;
}

/* A history is optional, but buildah needs an entry for each layer. The last entry keeps it from
 * reusing a step of the original. False: there is no memory. */
static bool extend_history(json_t *image)
{
    size_t layers = json_array_size(json_object_get(json_object_get(image, "rootfs"), "diff_ids"));
    size_t missing = lacks_history(image) ? layers : 0;
    bool is_done =
        !lacks_history(image) || json_object_set_new(image, "history", json_array()) == 0;

    for (size_t i = 0; is_done && i < missing; i++)
        is_done = add_to_history(json_object_get(image, "history"), false);
    return is_done && add_to_history(json_object_get(image, "history"), true);
}

/* buildah would run the ONBUILD instructions itself, and Debian 12's drops what a RUN writes to a
 * volume. So it gets the same layers without either, and @id becomes that image. */
static int adapt_base(struct buildah *b, const json_t *original, char id[STORE_ID_TEXT],
                      struct err *err)
{
    const struct command command =
        make_command(b, (const char *const[]){"pull", "--quiet", ("dir:" BASE_FOLDER), NULL});
    json_t *image = json_deep_copy(original), *stored = NULL;
    int rc = ERR_NONE;

    (void)json_object_del(json_object_get(image, "config"), "Volumes");
    (void)json_object_del(json_object_get(image, "config"), "OnBuild");
    if (!extend_history(image))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = write_base(image, id, err);
    if (rc == ERR_NONE && (stored = store_load_config(b->store, id)) == NULL)
        rc = make_image(b, &command, "", id, err);
    text_put(&b->used, "%s\n", id);
    json_decref(stored);
    json_decref(image);
    return rc;
}

/* With a platform, buildah's own policy would ask the registry for each build, and follow the tag.
 */
static int pull_if_missing(struct buildah *b, const char *name, const char *platform,
                           char id[STORE_ID_TEXT], struct err *err)
{
    const struct command look = make_command(
        b, (const char *const[]){"pull", "--policy=never", "--platform", platform, name, NULL});
    const struct command pull =
        make_command(b, (const char *const[]){"pull", "--platform", platform, name, NULL});
    char answer[PATH_MAX];

    if (ask(&look, answer, NULL) != ERR_NONE || strlen(answer) != STORE_ID_TEXT - 1)
        return make_image(b, &pull, "", id, err);
    memcpy(id, answer, STORE_ID_TEXT);
    text_put(&b->used, "%s\n", id);
    return ERR_NONE;
}

int buildah_find_image(void *b, const char *name, const char *platform, json_t **image,
                       struct err *err)
{
    json_t *whole, *config;
    char id[STORE_ID_TEXT];
    int rc = pull_if_missing(b, name, platform, id, err);

    if (rc != ERR_NONE)
        return err_wrap(err, "pull %.200s", name);
    whole = store_load_config(((struct buildah *)b)->store, id);
    if (whole == NULL)
        return err_set(err, ERR_IO, "buildah's store lacks the image %.12s", id);
    config = json_object_get(whole, "config");
    if (json_object_size(json_object_get(config, "Volumes")) > 0 ||
        json_array_size(json_object_get(config, "OnBuild")) > 0 || lacks_history(whole))
        rc = adapt_base(b, whole, id, err);
    if (rc == ERR_NONE && (*image = json_pack("{s:s, s:O?}", "id", id, "config", config)) == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(whole);
    return rc;
}

/* ---- beginning and end ---- */

/* These variables make buildah use the present user namespace, and name its user outside of that.
 * The process for a RUN gets no HOME, and on Debian 13 needs to write in that user's home. */
static int name_outer_user(struct err *err)
{
    const struct passwd *account = getpwnam(IMAGE_BUILD_ACCOUNT);
    char id[sizeof "4294967295"];

    if (account == NULL)
        return err_set(err, ERR_IO, "the build's /etc/passwd lacks " IMAGE_BUILD_ACCOUNT);
    snprintf(id, sizeof id, "%u", account->pw_uid);
    if (setenv("_CONTAINERS_USERNS_CONFIGURED", "done", 1) != 0 ||
        setenv("_CONTAINERS_ROOTLESS_UID", id, 1) != 0)
        return err_errno(err, ERR_IO, errno, "prepare to run buildah");
    return ERR_NONE;
}

/* What a RUN keeps with --mount=type=cache is below TMPDIR. After pivot_root, the buildah of
 * Debian 13 would try to make the sandbox's read-only root writable, and fail. */
int buildah_open(struct buildah *b, const char *home, struct err *err)
{
    char temporary[PATH_MAX];
    int rc;

    *b = (struct buildah){0};
    rc = os_path_format(b->store, err, "%s/store", home);
    if (rc == ERR_NONE)
        rc = os_path_format(temporary, err, "%s/tmp", home);
    if (rc == ERR_NONE)
        rc = os_path_format(b->staged, err, "%s/staged", temporary);
    if (rc == ERR_NONE)
        rc = os_folder_remove(b->staged, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(b->staged, 0755, 0755, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, REGISTRIES_FILE, "", 0, 0644, OS_VOLATILE, err);
    if (rc == ERR_NONE)
        rc = name_outer_user(err);
    if (rc == ERR_NONE &&
        (mkdir(RUN_ROOT, 0700) != 0 || unshare(CLONE_NEWNS) != 0 ||
         setenv("TMPDIR", temporary, 1) != 0 || setenv("XDG_RUNTIME_DIR", RUN_ROOT, 1) != 0 ||
         setenv("BUILDAH_NOPIVOT", "1", 1) != 0 ||
         setenv("CONTAINERS_REGISTRIES_CONF", REGISTRIES_FILE, 1) != 0))
        rc = err_errno(err, ERR_IO, errno, "prepare to run buildah");
    return rc;
}

/* An earlier RUN may have left a configuration in the cache, which could name a program to run. So
 * that is not buildah's home now. */
int buildah_log_in(const char *logins, struct err *err)
{
    char line[LOGIN_LINE_MAX], encoded[BASE64_TEXT(LOGIN_LINE_MAX)];
    json_t *file = json_pack("{s:{}}", "auths");
    int rc = ERR_NONE;

    while (text_next_line(&logins, line, sizeof line)) {
        char *login = line;
        const char *registry = strsep(&login, " ");

        if (login == NULL || text_starts_with(registry, "http://")) /* a FROM needs TLS */
            continue;
        (void)base64_encode(BASE64_STANDARD, login, strlen(login), encoded);
        (void)json_object_set_new(json_object_get(file, "auths"), registry,
                                  json_pack("{s:s}", "auth", encoded));
    }
    if (json_dump_file(file, LOGINS_FILE, 0) != 0 ||
        setenv("REGISTRY_AUTH_FILE", LOGINS_FILE, 1) != 0 || setenv("HOME", RUN_ROOT, 1) != 0)
        rc = err_errno(err, ERR_IO, errno, "give buildah the logins");
    json_decref(file);
    return rc;
}

/* A failure only costs room. */
void buildah_close(struct buildah *b, bool prunes)
{
    struct command command = make_command(b, (const char *const[]){"rmi", NULL});
    json_t *unused = prunes && b->used.size > 0 && !b->used.failed
                         ? store_list_unused(b->store, b->used.data)
                         : NULL;
    char answer[PATH_MAX];

    (void)buildah_close_roots(b, NULL);
    for (size_t i = 0; i < json_array_size(unused); i++)
        add_word(&command, json_string_value(json_array_get(unused, i)));
    if (json_array_size(unused) > UNUSED_STEPS_MAX)
        (void)ask(&command, answer, NULL);
    if (b->staged[0] != '\0')
        (void)os_folder_remove(b->staged, NULL);
    json_decref(unused);
    text_free(&b->used);
}
