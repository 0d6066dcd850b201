/* The report and the next step for each state of a connection. */
#include <assert.h>
#include <string.h>

#include "agent/deploy/git/remote/remote.h"

#define SHOW "agentctl remote" /* for the details, after a step without a command */
#define SYNC "agentctl remote sync"
#define CONNECT "agentctl remote connect"
#define WITHOUT_HISTORY CONNECT " --yes --without-history"

/* clang-format off */
static const struct description {
    const char *name, *subject, *what, *next, *command;
    bool quotes; /* the message says more than .what */
} descriptions[REMOTE_STATES] = {
    [REMOTE_SYNCING] = {"Syncing", .what = "this Pi is exchanging commits with the Git remote"},
    [REMOTE_IN_SYNC] = {"InSync", .what = "the Git remote and this Pi have the same commit"},
    [REMOTE_BEHIND] = {"Behind", .what = "the Git remote lacks commits of the cluster"},
    [REMOTE_AHEAD] = {"Ahead", .what = "the Git remote has commits that the cluster lacks"},
    [REMOTE_REWRITTEN] = {"Rewritten", REMOTE_TROUBLE_REWRITTEN,
        .what = "the history of the Git remote was rewritten, so no commit is sent or taken",
        "Disconnect it, or to send the removed commits again, begin with: {}", CONNECT},
    [REMOTE_HELD] = {"Held", NULL,
        .what = "another Pi has seen that the history of the Git remote was rewritten",
        "See {}", "agentctl status"},

    [REMOTE_UNREACHABLE] = {"Unreachable", REMOTE_TROUBLE_PAUSED,
        .what = "the Git remote is unreachable",
        "Commands work, and their commits follow when it is back.", NULL, true},
    [REMOTE_HOST_KEY_CHANGED] = {"HostKeyChanged", REMOTE_TROUBLE_REFUSED,
        .what = "the host key of the Git remote has changed",
        "Compare the new fingerprint with the one that the host publishes: {}", CONNECT},
    [REMOTE_KEY_REFUSED] = {"KeyRefused", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote does not accept the deploy key",
        "Add the key to the repository, with write access. To print it, run: {}", CONNECT},
    [REMOTE_NO_REPOSITORY] = {"NoRepository", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote has no such repository, or the deploy key belongs to another one",
        "Check the URL. If the repository has moved, disconnect, and connect the new one.", NULL,
        true},
    [REMOTE_FETCH_REFUSED] = {"FetchRefused", REMOTE_TROUBLE_REFUSED,
        .what = "the commits of the Git remote cannot be fetched",
        "Correct that, and run: {}", SYNC, true},

    [REMOTE_NEEDS_CONSENT] = {"NeedsConsent", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote gets no commits, as a file may hold secrets",
        "Remove it, and run: {}", WITHOUT_HISTORY, true},
    [REMOTE_READ_ONLY] = {"ReadOnly", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote lacks the newest commits, because the deploy key may only read",
        "Delete the key there, and add it again with write access. To print it, run: {}", CONNECT},
    [REMOTE_PROTECTED] = {"Protected", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote lacks the newest commits, because its branch is protected",
        "Let deploy keys bypass its rules, or remove those. Then run: {}", SYNC},
    [REMOTE_FILE_REFUSED] = {"FileRefused", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote refuses a file",
        "Remove it, and run: {}", WITHOUT_HISTORY, true},
    [REMOTE_SECRET_REFUSED] = {"SecretRefused", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote refuses a commit that has a secret in plain text",
        "Remove that secret, and run: {}", WITHOUT_HISTORY},
    [REMOTE_DECLINED] = {"Declined", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote refuses the push",
        "Check its rules, and that the deploy key may write. Then run: {}", SYNC, true},

    [REMOTE_COMMIT_REFUSED] = {"CommitRefused", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote's commit is not applied",
        "Push a fix to the remote.", NULL, true},
    [REMOTE_DIVERGED] = {"Diverged", REMOTE_TROUBLE_REFUSED,
        .what = "the Git remote has diverged from the cluster",
        "In a clone of flock.git, run git pull --no-rebase with the remote's URL and branch, and "
        "push the merge.", NULL, true},

    [REMOTE_SEALED] = {"Sealed", REMOTE_TROUBLE_PAUSED,
        .what = "this Pi cannot open the deploy key of the Git remote",
        "It gets the key from another Pi. If none has it, connect again with the URL: {}",
        CONNECT, true},
    [REMOTE_OTHER_CLUSTER] = {"OtherCluster", REMOTE_TROUBLE_PAUSED,
        .what = "the Git remote was connected to another cluster, so this one does not use it",
        "If that cluster is gone, run: {}", CONNECT},
    [REMOTE_SIGNED] = {"Signed", REMOTE_TROUBLE_PAUSED,
        .what = "this Pi accepts only signed commits, so it does not use the connected Git remote",
        "Remove " REMOTE_FOLDER " in a signed commit."},
};
/* clang-format on */

const char *remote_state_name(enum remote_state state)
{
    assert(state < REMOTE_STATES);
    return descriptions[state].name;
}

const char *remote_describe(enum remote_state state, const char *message, struct problem *problem)
{
    const struct description *description = &descriptions[state];
    bool adds_details =
        description->subject != NULL && description->command == NULL && message != NULL;
    int quoted = description->quotes && message != NULL ? (int)strcspn(message, "\n") : 0;

    problem_describe(problem, "%s%s%.*s", description->what, quoted > 0 ? ": " : "", quoted,
                     quoted > 0 ? message : "");
    if (description->next != NULL)
        advice_set(&problem->next, "%s%s", description->next,
                   adds_details ? " For details: {}" : "");
    if (description->command != NULL || adds_details)
        advice_add_command(&problem->next, "%s", adds_details ? SHOW : description->command);
    return description->subject;
}
