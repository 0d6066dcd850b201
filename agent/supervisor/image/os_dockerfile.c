#include "agent/supervisor/image/os_dockerfile.h"

#include <dirent.h>
#include <errno.h>
#include <pwd.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/desired/image/dockerfile.h"
#include "agent/desired/image/dockerignore.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_container.h"
#include "agent/supervisor/image/os_pull.h"
#include "agent/supervisor/image/os_store.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/unicode.h"

/* These are in the sandbox's own /tmp. */
#define SIMPLE_FILE "/tmp/Dockerfile"
#define SIMPLE_IGNORE_FILE "/tmp/dockerignore"
#define RUN_ROOT "/tmp/buildah"
#define SHORT_NAMES "/tmp/registries.conf"

#define ARGUMENTS_MAX 128 /* of the Dockerfile */
#define WORDS_MAX (ARGUMENTS_MAX + 32)
#define STEP_PREFIX "--> "               /* buildah prints this and the id of each step's image */
#define STEP_DUMP " &imagebuilder.Step{" /* follows an error, with all arguments of the build */
#define UNUSED_STEPS_MAX 16              /* removing them takes time, so it waits for this many */
#define REMOVAL_MS (600 * 1000)

struct command {
    const char *words[WORDS_MAX + 1];
    size_t count;
    char store[PATH_MAX];
};

struct made_images {          /* as buildah's output names them */
    struct text steps;        /* the lines with their shortened ids */
    char last[STORE_ID_TEXT]; /* the whole id of the result */
};

static void add_word(struct command *command, const char *word)
{
    if (command->count < WORDS_MAX)
        command->words[command->count++] = word;
}

static void begin_command(struct command *command, const char *verb)
{
    const char *const words[] = {"buildah",   "--root", command->store,
                                 "--runroot", RUN_ROOT, "--storage-driver=overlay",
                                 verb};

    memset((void *)command->words, 0, sizeof command->words);
    memcpy((void *)command->words, (const void *)words, sizeof words);
    command->count = sizeof words / sizeof words[0];
}

/* ---- before the build ---- */

/* Sets the empty @plain to the file @path of @context, in UTF-8 and with LF. */
static int read_plain(int context, const char *path, struct text *plain, struct err *err)
{
    int fd = os_root_open(context, path, O_RDONLY), rc;
    struct text written = {0};

    if (fd < 0)
        return err_errno(err, ERR_INVALID, errno, "open %s", path);
    rc = os_fd_read(fd, path, DOCKERFILE_MAX, &written, err);
    if (rc == ERR_NONE && !unicode_make_plain(written.data, written.size, plain))
        rc = plain->failed
                 ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                 : err_set(err, ERR_INVALID, "%s cannot be read as text. Save it as UTF-8", path);
    text_free(&written);
    close(fd);
    return rc;
}

static int write_simple(const char *path, const struct text *simple, struct err *err)
{
    if (simple->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return os_file_replace(AT_FDCWD, path, simple->size > 0 ? simple->data : "", simple->size, 0644,
                           OS_VOLATILE, err);
}

static int write_simple_dockerfile(int context, const char *dockerfile, struct err *err)
{
    struct text plain = {0}, simple = {0};
    int rc = read_plain(context, dockerfile, &plain, err);

    if (rc == ERR_NONE) {
        dockerfile_simplify(plain.data, &simple);
        rc = write_simple(SIMPLE_FILE, &simple, err);
    }
    text_free(&plain);
    text_free(&simple);
    return rc;
}

/* Changes @path to the spelling that the context has, as Windows finds it. False: it has none. A
 * link that leads nowhere counts, so that reading it fails. */
static bool find_spelling(int context, char *path)
{
    char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    char folder[PATH_MAX], found[NAME_MAX + 1] = "";
    const struct dirent *entry;
    DIR *listing;
    int fd;

    snprintf(folder, sizeof folder, "./%.*s", (int)(name - path), path);
    fd = os_root_open(context, folder, O_RDONLY | O_DIRECTORY);
    listing = fd >= 0 ? fdopendir(fd) : NULL;
    if (listing == NULL) {
        if (fd >= 0)
            close(fd);
        return true;
    }
    while (strcmp(found, name) != 0 && (entry = readdir(listing)) != NULL)
        if (strcasecmp(entry->d_name, name) == 0)
            snprintf(found, sizeof found, "%s", entry->d_name);
    closedir(listing);
    memcpy(name, found, strlen(found));
    return found[0] != '\0';
}

static bool find_ignore_file(int context, const char *dockerfile, char path[PATH_MAX])
{
    const char *const names[][2] = {
        {dockerfile, ".dockerignore"}, {"", ".containerignore"}, {"", ".dockerignore"}};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (os_path_format(path, NULL, "%s%s", names[i][0], names[i][1]) == ERR_NONE &&
            find_spelling(context, path))
            return true;
    return false;
}

/* buildah itself would ignore nothing if it could not read the file. */
static int write_simple_ignore_file(int context, const char *dockerfile, struct err *err)
{
    struct text plain = {0}, simple = {0};
    char path[PATH_MAX];
    size_t line = 0;
    int rc = ERR_NONE;

    if (find_ignore_file(context, dockerfile, path))
        rc = read_plain(context, path, &plain, err);
    if (rc == ERR_NONE && plain.size > 0)
        line = dockerignore_simplify(plain.data, &simple);
    if (line > 0)
        rc = err_set(err, ERR_INVALID, "line %zu of %.200s is not UTF-8. Save it as UTF-8", line,
                     path);
    if (rc != ERR_NONE)
        err_wrap(err, "the build would get the files that it is to ignore");
    else
        rc = write_simple(SIMPLE_IGNORE_FILE, &simple, err);
    text_free(&plain);
    text_free(&simple);
    return rc;
}

static int write_simple_files(const char *dockerfile, struct err *err)
{
    int context = open(IMAGE_CONTEXT, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;

    if (context < 0)
        return err_errno(err, ERR_IO, errno, "open the build's context");
    rc = write_simple_dockerfile(context, dockerfile, err);
    if (rc == ERR_NONE)
        rc = write_simple_ignore_file(context, dockerfile, err);
    close(context);
    return rc;
}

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

/* As with Docker, a name without a registry is on Docker Hub. What a RUN keeps with
 * --mount=type=cache is below TMPDIR. After pivot_root, the buildah of Debian 13 would try to make
 * the sandbox's read-only root writable, and fail. */
static int prepare_buildah(const char *home, struct err *err)
{
    static const char short_names[] = "unqualified-search-registries = [\"docker.io\"]\n";
    char temporary[PATH_MAX];
    int rc = os_path_format(temporary, err, "%s/tmp", home);

    if (rc == ERR_NONE)
        rc = os_folder_make(temporary, 0755, 0755, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, SHORT_NAMES, short_names, strlen(short_names), 0644,
                             OS_VOLATILE, err);
    if (rc == ERR_NONE)
        rc = name_outer_user(err);
    if (rc == ERR_NONE &&
        (mkdir(RUN_ROOT, 0700) != 0 || unshare(CLONE_NEWNS) != 0 ||
         setenv("TMPDIR", temporary, 1) != 0 || setenv("XDG_RUNTIME_DIR", RUN_ROOT, 1) != 0 ||
         setenv("BUILDAH_NOPIVOT", "1", 1) != 0 ||
         setenv("CONTAINERS_REGISTRIES_CONF", SHORT_NAMES, 1) != 0))
        rc = err_errno(err, ERR_IO, errno, "prepare to run buildah");
    return rc;
}

/* ---- the build ---- */

/* buildah reads the value of an argument from its own variable of that name, and so no secret is in
 * its command line. @names keeps the words. */
static void add_arguments(struct command *command, json_t *names)
{
    json_t *values = json_object(), *value;
    const char *name;

    for (char **variable = environ; *variable != NULL; variable++) {
        const char *own = *variable + strlen(IMAGE_VARIABLE_PREFIX);

        if (text_starts_with(*variable, IMAGE_VARIABLE_PREFIX))
            (void)json_object_setn_new_nocheck(values, own, strcspn(own, "="),
                                               json_string_nocheck(strchr(own, '=') + 1));
    }
    json_object_foreach(values, name, value)
    {
        /* buildah needs its own HOME and PATH. */
        json_t *word = getenv(name) != NULL
                           ? json_sprintf("--build-arg=%s=%s", name, json_string_value(value))
                           : json_sprintf("--build-arg=%s", name);

        if (json_array_append_new(names, word) == 0 &&
            setenv(name, json_string_value(value), 0) == 0)
            add_word(command, json_string_value(word));
    }
    json_decref(values);
}

static void make_build_command(struct command *command, const char *target, json_t *names)
{
    /* Docker's format keeps HEALTHCHECK and SHELL. With --iidfile, buildah would name no step. */
    static const char *const options[] = {"--isolation=chroot", "--layers", "--format=docker",
                                          ("--file=" SIMPLE_FILE),
                                          ("--ignorefile=" SIMPLE_IGNORE_FILE)};

    begin_command(command, "build");
    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++)
        add_word(command, options[i]);
    if (target[0] != '\0') {
        add_word(command, "--target");
        add_word(command, target);
    }
    add_arguments(command, names);
    add_word(command, IMAGE_CONTEXT);
}

static bool is_id_line(const char *line)
{
    size_t digits = strspn(line, "0123456789abcdef");

    return digits == STORE_ID_TEXT - 1 && line[digits] == '\n';
}

/* Passes buildah's output on. A step's id follows its output, which may end within a line. */
static void follow_output(FILE *output, struct made_images *made)
{
    char *line = NULL;
    size_t size = 0;

    while (getline(&line, &size, output) > 0) {
        char *dump = strstr(line, STEP_DUMP);
        const char *step;

        if (dump != NULL)
            memcpy(dump, "\n", sizeof "\n");
        step = strstr(line, STEP_PREFIX);
        if (step != NULL)
            text_put(&made->steps, "%s", step);
        if (is_id_line(line))
            memcpy(made->last, line, sizeof made->last - 1);
        if (step != line || strstr(line, "Using cache") != NULL)
            fputs(line, stdout);
        fflush(stdout);
    }
    free(line);
}

static int run_build(const struct command *command, struct made_images *made, int *status,
                     struct err *err)
{
    int ends[2], ended = 0;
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
    follow_output(output, made);
    fclose(output);
    if (waitpid(buildah, &ended, 0) != buildah)
        return err_errno(err, ERR_IO, errno, "wait for buildah");
    *status = container_exit_status(ended);
    return ERR_NONE;
}

/* ---- after the build ---- */

static int export_image(const char *store, const char *id, struct err *err)
{
    json_t *config = NULL;
    int rc;

    if (id[0] == '\0')
        return err_set(err, ERR_IO, "buildah has not named its image");
    rc = os_folder_remove(IMAGE_ROOTFS, err);
    if (rc == ERR_NONE)
        rc = store_export(store, id, IMAGE_ROOTFS, &config, err);
    if (rc == ERR_NONE)
        rc = pull_finish(config, err);
    json_decref(config);
    return rc;
}

/* A failure only costs room. */
static void remove_unused_steps(struct command *command, const char *steps)
{
    json_t *unused = store_list_unused(command->store, steps), *id;
    struct child_spec spec = {.argv = command->words,
                              .env = (const char *const *)environ,
                              .output_max = IMAGE_CONFIG_MAX,
                              .timeout_ms = REMOVAL_MS};
    struct child_result result;
    size_t i;

    begin_command(command, "rmi");
    json_array_foreach(unused, i, id) add_word(command, json_string_value(id));
    if (json_array_size(unused) > UNUSED_STEPS_MAX && child_run(&spec, &result, NULL) == ERR_NONE)
        child_result_free(&result);
    json_decref(unused);
}

int dockerfile_build(const char *dockerfile, const char *target, int *status, struct err *err)
{
    const char *variable = getenv("HOME"), *home = variable != NULL ? variable : "";
    struct command command = {0};
    struct made_images made = {0};
    json_t *names = json_array();
    int rc = os_path_format(command.store, err, "%s/store", home);

    if (rc == ERR_NONE)
        rc = write_simple_files(dockerfile, err);
    if (rc == ERR_NONE)
        rc = prepare_buildah(home, err);
    if (rc == ERR_NONE) {
        make_build_command(&command, target, names);
        rc = run_build(&command, &made, status, err);
    }
    if (rc == ERR_NONE && *status == 0) {
        rc = chdir(home) == 0 ? export_image(command.store, made.last, err)
                              : err_errno(err, ERR_IO, errno, "open the build's cache");
        if (rc == ERR_NONE && made.steps.size > 0 && !made.steps.failed)
            remove_unused_steps(&command, made.steps.data);
    }
    text_free(&made.steps);
    json_decref(names);
    return rc;
}
