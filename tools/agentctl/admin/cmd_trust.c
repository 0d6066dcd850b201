/* agentctl trust, rollback: whose commits count, and a commit that goes back. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/desired/protection.h"
#include "tools/agentctl/admin/ssh_keys.h"
#include "tools/agentctl/apps/apps.h"
#include "tools/agentctl/deploy/secret_file.h"
#include "tools/agentctl/lib/agentctl.h"

#define SIGNERS_MAX 32768
#define SIGNATURE_MAX 16384
#define COMMIT_POLL_MS 200
#define COMMIT_WAIT_MS 10000

static int read_file(const char *path, char *text, size_t size, struct err *err)
{
    if (os_file_read_into(AT_FDCWD, path, 0, text, size) >= 0)
        return ERR_NONE;
    if (errno == EFBIG)
        return err_set(err, ERR_LIMIT, "%s is longer than %zu bytes", path, size - 1);
    return err_errno(err, ERR_NOTFOUND, errno, "read %s", path);
}

static int read_signers(const char *path, struct text *signers, struct err *err)
{
    char *text = NULL;
    size_t size = 0;
    int rc = secret_file_read_text(path, SIGNERS_MAX, &text, &size, NULL, err);

    if (rc == ERR_NONE)
        rc = ssh_keys_read(text, size, SSH_KEYS_SIGNERS, signers, err);
    secret_free(text, size);
    return rc;
}

static void print_trust(const struct context *context, const json_t *document)
{
    (void)context;
    printf("%s: %s\n  allowed signers: %s\n", member_true(document, "on") ? "on" : "off",
           member_string(document, "message"), member_string(document, "file"));
}

static int cmd_trust(const struct context *context, int argc, char **argv)
{
    struct text signers = {0};
    json_t *document = NULL;
    struct err err;
    int rc = ERR_NONE;

    if (argc == 0)
        return show(context, "/v1/trust", print_trust);
    if (argc == 2 && strcmp(argv[0], "on") == 0)
        rc = read_signers(argv[1], &signers, &err);
    else if (argc != 1 || strcmp(argv[0], "off") != 0)
        return usage("trust", "needs on FILE, or off");
    if (rc == ERR_NONE)
        rc = client_post(context, "/v1/trust",
                         json_pack("{s:s}", "signers", signers.size > 0 ? signers.data : ""),
                         &document, &err);
    text_free(&signers);
    if (rc != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_json(context, document);
    else if (!context->quiet)
        print_trust(context, document);
    json_decref(document);
    return 0;
}

/* ssh-keygen -Y sign, as git does; the key may ask for its passphrase on the terminal. */
static int run_ssh_keygen(const char *key, const char *file, struct err *err)
{
    pid_t child = fork();
    int status = 0;

    if (child == 0) {
        execlp("ssh-keygen", "ssh-keygen", "-q", "-Y", "sign", "-n", "git", "-f", key, file,
               (char *)NULL);
        _exit(127);
    }
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    if (child > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return ERR_NONE;
    return err_set(err, ERR_DENIED, "ssh-keygen cannot sign with %s", key);
}

/* @signed_text: the commit with its signature in the header, where git looks for it. */
static int insert_signature(const char *text, const char *signature, char *signed_text, size_t size,
                            struct err *err)
{
    const char *blank = strstr(text, "\n\n");
    size_t used;

    if (blank == NULL)
        return err_set(err, ERR_INVALID, "the agent's commit has no message");
    used = (size_t)(blank - text) + 1;
    if (used + 2 * strlen(signature) + strlen(blank) + 16 > size)
        return err_set(err, ERR_LIMIT, "the signed commit is too long");
    memcpy(signed_text, text, used);
    used += (size_t)snprintf(signed_text + used, size - used, "gpgsig");
    while (*signature != '\0') {
        size_t len = strcspn(signature, "\n");
        used += (size_t)snprintf(signed_text + used, size - used, " %.*s\n", (int)len, signature);
        signature += len + (signature[len] == '\n');
    }
    snprintf(signed_text + used, size - used, "%s", blank + 1);
    return ERR_NONE;
}

static int sign(const char *key, const char *text, char *signed_text, size_t size, struct err *err)
{
    char file[] = "/tmp/agentctl-commit.XXXXXX";
    char signature_file[sizeof file + 4];
    static char signature[SIGNATURE_MAX];
    size_t len = strlen(text);
    int fd = mkstemp(file);
    int rc = ERR_NONE;

    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "create a temporary file");
    snprintf(signature_file, sizeof signature_file, "%s.sig", file);
    if (!os_write_all(fd, text, len))
        rc = err_errno(err, ERR_IO, errno, "write %s", file);
    close(fd);
    if (rc == ERR_NONE)
        rc = run_ssh_keygen(key, file, err);
    if (rc == ERR_NONE)
        rc = read_file(signature_file, signature, sizeof signature, err);
    unlink(file);
    unlink(signature_file);
    return rc == ERR_NONE ? insert_signature(text, signature, signed_text, size, err) : rc;
}

/* What the history says of @commit: 1 applied, -1 failed, and why; 0 nothing. */
static int find_history(const struct context *context, const char *commit, char *why, size_t size)
{
    json_t *history = client_get(context, "/v1/history?limit=1000", NULL);
    const json_t *entry = member_find(json_object_get(history, "items"), "commit", commit);
    int found = entry == NULL ? 0 : member_is(entry, "state", "failed") ? -1 : 1;

    snprintf(why, size, "%s", member_string(entry, "reason"));
    json_decref(history);
    return found;
}

/* What is no valid state is refused before it gets into the history: that is an event. */
static bool find_refusal(const struct context *context, const char *commit, char *why, size_t size)
{
    json_t *events = client_get(context, "/v1/events?limit=20", NULL);
    const json_t *event;
    bool found = false;
    char id[sizeof "commit " + 10];
    size_t i;

    /* The refusal of another commit may name this one too, as the head that it does not follow. */
    snprintf(id, sizeof id, "commit %.10s", commit);
    json_array_foreach(json_object_get(events, "items"), i, event)
    {
        if (strcmp(member_string(event, "severity"), "info") == 0 ||
            strstr(member_string(event, "text"), id) == NULL)
            continue;
        found = true;
        snprintf(why, size, "%s", member_string(event, "text"));
    }
    json_decref(events);
    return found;
}

/* Until the agent has applied it or said no. What takes longer is under way, and events tell. */
static int await_commit(const struct context *context, const char *commit, struct err *err)
{
    char why[ERR_TEXT_MAX];

    for (int left = COMMIT_WAIT_MS / COMMIT_POLL_MS; left > 0; left--) {
        int found = find_history(context, commit, why, sizeof why);
        if (found > 0)
            return ERR_NONE;
        if (found < 0 || find_refusal(context, commit, why, sizeof why))
            return err_set(err, ERR_CONFLICT, "%.10s is not applied: %s", commit, why);
        os_clock_sleep(COMMIT_POLL_MS);
    }
    return ERR_NONE;
}

int submit_commit(const struct context *context, const json_t *proposal, json_t **done,
                  struct err *err)
{
    static char signed_text[2 * SIGNATURE_MAX];
    const char *text = member_string(proposal, "text"), *key = option_value(context, "--key");
    int rc;

    if (key == NULL && member_true(proposal, "mustBeSigned"))
        return err_set(err, ERR_DENIED,
                       "this cluster accepts only signed commits: add --key with the private key "
                       "of an allowed signer");
    if (key != NULL) {
        rc = sign(key, text, signed_text, sizeof signed_text, err);
        if (rc != ERR_NONE)
            return rc;
        text = signed_text;
    }
    rc = client_send(context, "/v1/commit", text, done, err);
    return rc == ERR_NONE ? await_commit(context, member_string(*done, "commit"), err) : rc;
}

int submit_files(const struct context *context, json_t *body, const char *parent, json_t **done,
                 struct err *err)
{
    json_t *proposal = NULL;
    int rc = client_post(context, "/v1/files", body, &proposal, err);
    const char *found = strstr(member_string(proposal, "text"), "\nparent ");

    if (rc == ERR_NONE && parent != NULL && found != NULL &&
        strncmp(found + strlen("\nparent "), parent, COMMIT_TEXT - 1) != 0)
        rc = err_set(err, ERR_CONFLICT,
                     "another commit has just arrived, so nothing was changed: try again");
    if (rc == ERR_NONE)
        rc = submit_commit(context, proposal, done, err);
    json_decref(proposal);
    return rc;
}

static void warn_of_opening(const struct context *context, const char *to)
{
    struct desired *before = fetch_desired(context, "/v1/files?rev=branch", NULL, NULL), *next;
    struct text lines = {0};
    char path[128];

    snprintf(path, sizeof path, "/v1/files?rev=%.64s", to);
    next = fetch_desired(context, path, NULL, NULL);
    if (next != NULL) {
        protection_report(before, next, &lines);
        protection_report_earlier_users(before, next, &lines);
        if (next->sync.applier == DESIRED_APPLIER_FLUX)
            text_put(&lines, "this does not roll k3s back: it keeps what Flux has applied until "
                             "Flux's own repository has this commit\n");
    }
    print_prefixed("warning: ", lines.data);
    text_free(&lines);
    desired_free(before);
    desired_free(next);
}

static int cmd_rollback(const struct context *context, int argc, char **argv)
{
    const char *revision = argv[0];
    json_t *document = NULL, *done = NULL;
    char why[ERR_TEXT_MAX];
    bool again = option_given(context, "--again");
    char path[256];
    struct err err;
    int rc;

    if (option_given(context, "--app") || (argc > 1 && apps_has_releases(context, revision)))
        return apps_rollback(context, argc, argv);
    if (argc > 1)
        return usage("rollback", "does not understand \"%s\"", argv[1]);
    if (revision == NULL || strlen(revision) > 100 ||
        strcspn(revision, " ?#%&+") != strlen(revision))
        return usage("rollback",
                     "needs an app, or the commit to roll back to; see agentctl history");
    snprintf(path, sizeof path, "/v1/rollback?rev=%s", revision);
    rc = client_request(context, "GET", path, NULL, &document, NULL, &err);
    if (apps_has_releases(context, revision)) {
        json_decref(document);
        if (rc != ERR_NONE)
            return apps_rollback(context, argc, argv);
        return usage("rollback", "%s names both an app and a commit: add --app, or write %s~0",
                     revision, revision);
    }
    if (rc == ERR_NONE && !again &&
        find_history(context, member_string(document, "to"), why, sizeof why) < 0)
        rc = err_set(&err, ERR_CONFLICT,
                     "%.10s has failed here (%s), so nothing was changed. Add --again to try "
                     "it once more",
                     member_string(document, "to"), why);
    if (rc == ERR_NONE) {
        warn_of_opening(context, member_string(document, "to"));
        rc = submit_commit(context, document, &done, &err);
    }
    if (rc == ERR_NONE && context->json)
        print_json(context, done);
    else if (rc == ERR_NONE && !context->quiet)
        printf("%.10s rolls back to %.10s\n", member_string(done, "commit"),
               member_string(document, "to"));
    json_decref(document);
    json_decref(done);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option rollback_options[] = {
    {"--app", .help = "the argument is an app, even if a commit has that name too"},
    {"--again", .help = "roll back even to a commit that has failed"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command rollback_command = {
    .name = "rollback",
    .arguments = "APP [RELEASE] | REV [--again] [--key FILE]",
    .summary = "roll back one app or the whole cluster, by a new commit",
    .help = "With APP, that app gets the code of its previous release, or of RELEASE, and the\n"
            "command waits for its health check. If its last change has failed, only that is\n"
            "taken back. A key that may push can run: ssh covey@PI rollback APP [RELEASE]\n\n"
            "With REV, all apps and cluster.yaml go back to that commit.\n\n"
            "The commit is created on this node, on top of its branch. The command waits\n"
            "until it is applied or refused. Rolling back to a commit that has failed\n"
            "requires --again. If the cluster accepts only signed commits, the commit is\n"
            "signed here with the key of an allowed signer.\n",
    .examples = "  agentctl rollback shop\n"
                "  agentctl rollback main~1\n"
                "  agentctl rollback 1a2b3c4d5e --key ~/.ssh/id_ed25519\n",
    .options = rollback_options,
    .run = cmd_rollback,
};

const struct command trust_command = {
    .name = "trust",
    .arguments = "[on FILE | off]",
    .summary = "accept only commits that are signed by an allowed signer",
    .help = "Each line of FILE has a name and a public key; see ALLOWED SIGNERS in\n"
            "ssh-keygen(1). The file is copied to this node and kept outside the repository,\n"
            "so that no commit can change it.\n",
    .examples = "  echo \"ann@home $(cat ~/.ssh/id_ed25519.pub)\" > signers\n"
                "  sudo agentctl trust on signers\n",
    .place = PLACE_PI,
    .run = cmd_trust,
};
