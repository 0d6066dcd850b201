/* A node that has not seen a release pass asks its peers what they know of it, one release at a
 * time. So all come to the same record, and a push that passes costs no message. */
#include <stdio.h>
#include <string.h>

#include "agent/core/commit/app_releases.h"
#include "agent/core/commit/exchange.h"

#define QUESTION_KEY "release-question"
#define ANSWER_KEY "release-answer/%s"

/* ---- answering ---- */

static bool is_asked(const struct commits *commits, const struct value_release_question *question)
{
    for (size_t i = 0; i < question->count; i++)
        if (question->asked[i].v == commits->core->config.self.v)
            return true;
    return false;
}

/* False: @peer asks this node nothing, or the answer is still to come. */
static bool find_answer(const struct commits *commits, const struct peer *peer,
                        struct value_app_release *answer)
{
    struct value_release_question question;
    const struct app_release *release;

    if (!flock_read(commits->flock, peer->id, QUESTION_KEY, &value_release_question_codec,
                    &question) ||
        !is_asked(commits, &question))
        return false;
    release = release_log_find(&commits->releases.log, question.app, question.commit);
    if (release != NULL) {
        *answer = release->value;
        return answer->result != APP_RELEASE_OPEN;
    }
    *answer = (struct value_app_release){.result = APP_RELEASE_UNKNOWN};
    memcpy(answer->app, question.app, sizeof answer->app);
    memcpy(answer->commit, question.commit, sizeof answer->commit);
    return strcmp(peer->revisions.head, commits->revisions.summary.head) == 0;
}

static void answer_peers(struct commits *commits)
{
    bool has_answered = commits->releases.has_answers;

    commits->releases.has_answers = false;
    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];
        struct value_app_release answer;
        bool has_answer = !peer->self && flock_present(peer) && find_answer(commits, peer, &answer);
        char key[RECORD_KEY_MAX];

        if (!has_answer && !has_answered)
            continue;
        snprintf(key, sizeof key, ANSWER_KEY, peer->head.name);
        if (has_answer &&
            flock_publish_value(commits->flock, key, &value_app_release_codec, &answer))
            commits->releases.has_answers = true;
        else
            flock_unpublish(commits->flock, key);
    }
}

/* ---- asking ---- */

struct respondents {
    struct value_release_question question; /* names them */
    bool is_complete;                       /* no member is absent */
    uint64_t key;                           /* identifies all this; never 0 */
};

/* A release passes only with all present nodes, so a few of them know enough. */
static struct respondents find_respondents(const struct commits *commits)
{
    struct respondents found = {.is_complete = true};

    for (size_t i = 0; i < commits->flock->peer_count; i++) {
        const struct peer *peer = &commits->flock->peers[i];

        if (!peer_applies_commits(peer))
            continue;
        if (!flock_present(peer)) {
            found.is_complete = false;
        } else if (found.question.count < APP_RELEASE_ASKED_MAX) {
            found.question.asked[found.question.count++] = peer->id;
            found.key = hash64_mix(found.key, peer->id.v);
        }
    }
    found.key = hash64_mix(found.key, found.is_complete) | 1U;
    return found;
}

static bool is_unsettled(const struct app_release *release)
{
    return release->value.result != APP_RELEASE_OPEN && !release->value.is_agreed;
}

bool release_questions_is_due(const struct commits *commits, const struct app_release *release)
{
    return is_unsettled(release) && release->asked != find_respondents(commits).key;
}

/* The newest comes first, because its push may be waiting. NULL: there is nothing to ask. */
static struct app_release *choose_release(const struct release_log *log, uint64_t key)
{
    struct app_release *newest = NULL;

    for (size_t i = 0; i < log->count; i++) {
        struct app_release *release = log->items[i];
        bool is_due = is_unsettled(release) && release->asked != key;

        if (is_due && (newest == NULL || release->value.place > newest->value.place))
            newest = release;
    }
    return newest;
}

/* False: an answer is missing. */
static bool take_answers(struct commits *commits, const struct respondents *peers,
                         struct app_release *release)
{
    struct value_app_release answers[APP_RELEASE_ASKED_MAX], *own = &release->value;
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, ANSWER_KEY, commits->core->config.head.name);
    for (size_t i = 0; i < peers->question.count; i++) {
        (void)flock_read(commits->flock, peers->question.asked[i], key, &value_app_release_codec,
                         &answers[i]);
        if (strcmp(answers[i].app, own->app) != 0 || strcmp(answers[i].commit, own->commit) != 0)
            return false;
    }
    for (size_t i = 0; i < peers->question.count; i++)
        release_log_merge(&commits->releases.log, release, &answers[i]);
    release->asked = peers->key;
    if (peers->is_complete) {
        own->is_agreed = true;
        release_log_touch(&commits->releases.log, release);
    }
    return true;
}

static void ask_peers(struct commits *commits)
{
    const struct release_log *log = &commits->releases.log;
    struct respondents peers = find_respondents(commits);
    struct app_release *release;

    if (commits->releases.asked == hash64_mix(peers.key, log->number))
        return;
    do
        release = choose_release(log, peers.key);
    while (release != NULL && take_answers(commits, &peers, release));
    if (release == NULL) {
        commits->releases.asked = hash64_mix(peers.key, log->number);
        flock_unpublish(commits->flock, QUESTION_KEY);
        return;
    }
    commits->releases.asked = 0;
    memcpy(peers.question.app, release->value.app, sizeof peers.question.app);
    memcpy(peers.question.commit, release->value.commit, sizeof peers.question.commit);
    flock_publish_value(commits->flock, QUESTION_KEY, &value_release_question_codec,
                        &peers.question);
}

void release_questions_update(struct commits *commits)
{
    ask_peers(commits);
    answer_peers(commits);
}
