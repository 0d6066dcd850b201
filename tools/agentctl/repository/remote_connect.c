/* agentctl remote connect: says what connecting does, and with consent commits the connection. A
 * @survey is the answer to POST /v1/remote/survey, which sends nothing to the remote. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/settings/remote_name.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/remote.h"

#define KEY_WAIT_MS 600000 /* for the owner to add the deploy key, unless --timeout is given */
#define PAUSE_MS 5000

struct connecting {
    const struct context *context;
    const json_t *remote;
    const char *url; /* NULL: the connected one */
    FILE *out;       /* for all but the result */
    json_t *survey;
};

static const char *read_value(const struct connecting *c, const char *name)
{
    return member_string(json_object_get(c->survey, "values"), name);
}

static bool is_without_history(const struct connecting *c)
{
    return read_value(c, CONNECTION_SNAPSHOT_BRANCH)[0] != '\0';
}

static const char *read_branch(const struct connecting *c)
{
    return read_value(c, is_without_history(c) ? CONNECTION_SNAPSHOT_BRANCH : CONNECTION_BRANCH);
}

static int take_survey(struct connecting *c, struct err *err)
{
    const struct context patient = remote_extend_timeout(c->context);
    bool wants_no_history = option_given(c->context, "--without-history");
    json_t *body =
        json_pack("{s:s*, s:s*, s:b}", "url", c->url, "branch",
                  option_value(c->context, "--branch"), "withoutHistory", wants_no_history);
    json_t *survey = NULL;
    int rc;

    if (body == NULL)
        return err_set(err, ERR_INVALID, "the URL or the branch is not valid text");
    rc = client_post(&patient, "/v1/remote/survey", body, &survey, err);
    if (rc == ERR_NOTFOUND)
        return err_set(err, rc, "this cluster has no commit yet. Run agentctl bootstrap on a Pi");
    if (rc != ERR_NONE)
        return rc;
    json_decref(c->survey);
    c->survey = survey;
    if (wants_no_history && !is_without_history(c))
        return err_set(err, ERR_VERSION, "this Pi's agent is older than 0.7: upgrade it first");
    return ERR_NONE;
}

static bool may_write(const struct connecting *c)
{
    return member_is(c->survey, "state", "Syncing");
}

static int first_line(const char *text)
{
    return (int)strcspn(text, "\n");
}

/* ---- the keys ---- */

static void print_keys(const struct connecting *c)
{
    static const char where[] =
        " Add it to the repository, with write access. On GitHub: Settings,\n"
        "Deploy keys, Add deploy key, and tick \"Allow write access\".";

    fprintf(c->out,
            "Deploy key.%s\n\n%s\n\n"
            "Host key. Compare its fingerprint with the one that the host publishes.\n\n%s\n\n",
            may_write(c) ? " The remote has it already." : where,
            member_string(c->survey, "deployKey"), member_string(c->survey, "fingerprint"));
}

static void print_access(const struct connecting *c)
{
    const char *message = member_string(c->survey, "message");

    if (may_write(c))
        fprintf(c->out, "The deploy key works, and may write.\n");
    else if (member_is(c->survey, "state", "KeyRefused"))
        fprintf(c->out, "The remote does not know the deploy key yet.\n");
    else if (member_is(c->survey, "state", "ReadOnly"))
        fprintf(c->out,
                "The deploy key may only read. Delete it there, and add it with write access.\n");
    else
        fprintf(c->out, "Not yet: %s (%.*s).\n", member_string(c->survey, "summary"),
                first_line(message), message);
    (void)fflush(c->out);
}

static bool has_new_host_key(const struct connecting *c)
{
    const char *known = member_string(c->survey, "knownFingerprint");

    return known[0] != '\0' && !member_is(c->survey, "fingerprint", known);
}

static int check_host(const struct connecting *c, struct err *err)
{
    const char *expected = option_value(c->context, "--fingerprint");

    if (expected != NULL && !member_is(c->survey, "fingerprint", expected))
        return err_set(err, ERR_AUTH, "the host key is not %.64s. Somebody may be in between",
                       expected);
    if (expected == NULL && has_new_host_key(c))
        return err_set(err, ERR_AUTH,
                       "the host key was %s, and has changed. If the host has announced the new "
                       "one, repeat this command with --yes, and --fingerprint followed by it",
                       member_string(c->survey, "knownFingerprint"));
    return ERR_NONE;
}

static enum wait_state check_access(struct wait *wait, struct err *err)
{
    struct connecting *c = wait->subject;
    char state[32];

    snprintf(state, sizeof state, "%s", member_string(c->survey, "state"));
    if (wait->checks > 0 && take_survey(c, err) != ERR_NONE)
        return WAIT_FAILED;
    if (!member_is(c->survey, "state", state))
        print_access(c);
    if (may_write(c))
        return WAIT_DONE;
    return wait_pending(err, "the deploy key still does not work. Add it with write access, and "
                             "repeat this command on the same Pi");
}

static int await_access(struct connecting *c, struct err *err)
{
    int64_t wait_ms = c->context->timeout_given ? c->context->timeout_s * 1000LL : KEY_WAIT_MS;
    struct wait wait = {c->context, c, wait_deadline(wait_ms), .interval_ms = PAUSE_MS};
    json_t *first = json_incref(c->survey);
    int rc;

    if (!may_write(c))
        fprintf(c->out, "Waiting for the key to work. Ctrl-C ends this, and changes nothing.\n");
    (void)fflush(c->out);
    rc = wait_until(&wait, check_access, err);
    if (rc == ERR_NONE && !member_is(c->survey, "fingerprint", member_string(first, "fingerprint")))
        rc = err_set(err, ERR_AUTH, "the host key has changed meanwhile. Repeat this command");
    json_decref(first);
    return rc;
}

/* ---- the history ---- */

static int check_history(const struct connecting *c, struct err *err)
{
    const char *branch = read_branch(c), *other = member_string(c->survey, "otherBranch");
    bool has_chosen = option_given(c->context, "--branch") || member_true(c->remote, "connected");

    if (member_is(c->survey, "history", "OtherBranch") && !has_chosen)
        return err_set(err, ERR_CONFLICT,
                       "the remote has the branch %s, and no %s. Add --branch %s to use that one, "
                       "or --branch %s to create a branch beside it",
                       other, branch, other, branch);
    if (!member_is(c->survey, "history", "Unrelated"))
        return ERR_NONE;
    fprintf(c->out,
            "\nThe remote has a history of its own, which Covey does not overwrite. To join the\n"
            "two, run this on your PC. The push deploys the remote's files too.\n\n"
            "  git clone covey@%s.local:flock.git joined\n"
            "  cd joined\n"
            "  git pull --no-rebase --no-edit --allow-unrelated-histories %s %s\n"
            "  git push\n\n"
            "If Git reports a conflict, edit that file, and run git commit -a before the push.\n\n",
            member_string(c->remote, "node"), read_value(c, "url"), branch);
    return err_set(err, ERR_CONFLICT,
                   "the histories are unrelated. Join them, and repeat this command");
}

/* ---- consent ---- */

static void print_notice(const struct connecting *c)
{
    bool was_rewritten =
        member_is(c->remote, "state", "Rewritten") || member_is(c->remote, "state", "Held");

    fprintf(c->out,
            "\nConnecting publishes the cluster's repository there, %s and\n"
            "every later commit: the source of all apps, their plain variables, and the\n"
            "manifests. Sealed secrets stay encrypted, and the apps' data stays on the Pis.\n"
            "Whoever can push to the remote can run any program as root on every Pi.\n",
            is_without_history(c) ? "with today's files" : "with its whole history");
    if (was_rewritten && !is_without_history(c))
        fprintf(c->out, "The commits that were removed from the remote are published again.\n");
    if (member_integer(c->remote, "readOnlyRemotes") > 0)
        fprintf(c->out, "While it is connected, the remotes of agent.yaml are not used.\n");
}

/* Returns the options that consent needs besides --yes. */
static const char *print_warnings(const struct connecting *c)
{
    bool is_public = member_is(c->survey, "visibility", "Public");
    long long secrets = member_integer(c->survey, "secretFileCount");

    if (member_is(c->survey, "history", "Related"))
        fprintf(c->out, "The remote has commits that the cluster lacks. They will be deployed.\n");
    if (is_public)
        fprintf(c->out, "\nWARNING: anybody can read this repository, without a login.\n");
    else if (member_is(c->survey, "visibility", "Unknown"))
        fprintf(c->out, "Covey could not find out who can read the remote. Check that yourself.\n");
    if (secrets > 0)
        fprintf(c->out,
                "\nWARNING: the %s has %lld file%s that may hold secrets in plain text:\n%s\n"
                "To keep such a file off the remote, remove it%s.\n",
                is_without_history(c) ? "newest commit" : "history", secrets,
                secrets == 1 ? "" : "s", member_string(c->survey, "secretFiles"),
                is_without_history(c) ? "" : ", and add --without-history");
    fprintf(c->out, "\n");
    (void)fflush(c->out);
    if (is_public)
        return secrets > 0 ? " --public --with-secrets" : " --public";
    return secrets > 0 ? " --with-secrets" : "";
}

/* --yes may have been typed before anything was shown, so each warning needs its own option. */
static bool has_consent(const struct connecting *c)
{
    bool is_public = member_is(c->survey, "visibility", "Public");
    bool has_secrets = member_integer(c->survey, "secretFileCount") > 0;

    return option_given(c->context, "--yes") &&
           (!is_public || option_given(c->context, "--public")) &&
           (!has_secrets || option_given(c->context, "--with-secrets"));
}

/* Consent is given to what the last survey has found, for which the key must work. */
static int obtain_consent(struct connecting *c, struct err *err)
{
    bool goes_on = option_given(c->context, "--yes") || can_confirm();
    const char *options;
    int rc = goes_on ? await_access(c, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = check_history(c, err);
    if (rc != ERR_NONE)
        return rc;
    print_notice(c);
    options = print_warnings(c);
    if (has_consent(c) || confirm("Connect, and publish the repository?"))
        return ERR_NONE;
    return err_set(err, ERR_USAGE, "to connect, %srepeat this command with --yes%s",
                   may_write(c) ? "" : "add the deploy key, and ", options);
}

/* ---- the command ---- */

/* The other states end without a commit, when the remote is put right. */
static bool needs_commit(const struct connecting *c)
{
    static const char *const states[] = {"Rewritten", "Held", "OtherCluster", "NeedsConsent", NULL};
    bool changes_consent =
        is_without_history(c) != member_true(c->remote, "withoutHistory") ||
        (option_given(c->context, "--with-secrets") && !member_true(c->remote, "withSecrets"));

    return !member_is(c->remote, "branch", read_branch(c)) || has_new_host_key(c) ||
           changes_consent || text_list_has(states, member_string(c->remote, "state"));
}

static int commit_connection(const struct connecting *c, struct err *err)
{
    bool with_secrets = option_given(c->context, "--with-secrets") ||
                        member_integer(c->survey, "secretFileCount") > 0;
    json_t *values = json_object_get(c->survey, "values");
    char *document = NULL;
    int rc;

    if (json_object_set_new(values, "withSecrets", json_string(with_secrets ? "yes" : "no")) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = secret_seal_values(c->context, member_string(c->remote, "secret"), values, &document, err);
    if (rc == ERR_NONE)
        rc = remote_commit(c->context, c->remote, document, err);
    free(document);
    return rc;
}

static int prepare(struct connecting *c, struct err *err)
{
    const char *message;
    int rc = take_survey(c, err);

    if (rc != ERR_NONE)
        return rc;
    message = member_string(c->survey, "message");
    if (member_is(c->survey, "fingerprint", ""))
        return err_set(err, ERR_UNREACHABLE,
                       "%s cannot reach the remote (%.*s). Check the URL and the Pi's network",
                       member_string(c->remote, "node"), first_line(message), message);
    print_keys(c);
    rc = check_host(c, err);
    if (rc != ERR_NONE)
        return rc;
    print_access(c);
    return needs_commit(c) ? obtain_consent(c, err) : ERR_NONE;
}

int remote_connect(const struct context *context, const json_t *remote, const char *url)
{
    struct connecting c = {context, remote, url, .out = context->json ? stderr : stdout};
    struct err err, why;
    int rc = prepare(&c, &why);
    bool is_new = rc == ERR_NONE && needs_commit(&c);

    (void)fflush(c.out);
    if (rc != ERR_NONE)
        err_set(&err, rc, "nothing was changed or published: %s", why.text);
    else if (is_new)
        rc = commit_connection(&c, &err);
    json_decref(c.survey);
    return rc == ERR_NONE ? remote_sync(context, is_new) : fail(&err);
}
