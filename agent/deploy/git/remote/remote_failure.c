/* Git has one exit code for every failure, so the kind of one is read from the words of ssh and of
 * the server. It selects the advice and the pause before the next push, and nothing else. */
#include <string.h>

#include "agent/deploy/git/remote/remote.h"
#include "proto/base/text.h"

#define PREFIX "remote:"
#define LABEL "error:"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

struct sign {
    const char *words; /* in either case */
    enum remote_state state;
};

static const struct sign fetch_signs[] = {
    {"Host key verification failed", REMOTE_HOST_KEY_CHANGED},
    {"Permission denied (", REMOTE_KEY_REFUSED},
    {"Repository not found", REMOTE_NO_REPOSITORY},
    {"you were looking for could not be found", REMOTE_NO_REPOSITORY}, /* GitLab */
    {"does not appear to be a git repository", REMOTE_NO_REPOSITORY},
    {"Cannot find repository", REMOTE_NO_REPOSITORY}, /* Gitea, as the next */
    {"not authorized to read", REMOTE_NO_REPOSITORY},
    {NULL, REMOTE_FETCH_REFUSED},
};

/* Only these say that the host has not answered. They count after the other signs. */
static const char *const network_signs[] = {"ssh: ",
                                            "timed out",
                                            "not responding",
                                            "closed by remote host",
                                            "Broken pipe",
                                            "Connection closed",
                                            "Connection reset",
                                            "did not end within",
                                            "unexpected disconnect"};

/* The first that is found counts. GitHub's GH013 stands for any rule, and it also prints GH001 as a
 * mere warning beside another refusal. */
static const struct sign push_signs[] = {
    {"cannot contain secrets", REMOTE_SECRET_REFUSED},
    {"GH009", REMOTE_SECRET_REFUSED},
    {"file size limit", REMOTE_FILE_REFUSED},
    {"GH006", REMOTE_PROTECTED},
    {"GH013", REMOTE_PROTECTED},
    {"protected branch", REMOTE_PROTECTED},
    {"GH001", REMOTE_FILE_REFUSED},
    {"GH008", REMOTE_FILE_REFUSED}, /* a pointer of Git LFS */
    {"LFS objects are missing", REMOTE_FILE_REFUSED},
    {"not authorized to write", REMOTE_READ_ONLY},
    {"marked as read only", REMOTE_READ_ONLY},
    {"denied to deploy key", REMOTE_READ_ONLY},
    {"not have write access", REMOTE_READ_ONLY},
    {"not allowed to write", REMOTE_READ_ONLY},
    {"unable to create temporary object directory", REMOTE_READ_ONLY}, /* Git on a plain server */
    {"[remote rejected]", REMOTE_DECLINED},
    {NULL, REMOTE_DECLINED},
};

static enum remote_state find_sign(const struct sign *sign, const char *said)
{
    while (sign->words != NULL && strcasestr(said, sign->words) == NULL)
        sign++;
    for (size_t i = 0; sign->words == NULL && i < sizeof network_signs / sizeof *network_signs; i++)
        if (strcasestr(said, network_signs[i]) != NULL)
            return REMOTE_UNREACHABLE;
    return sign->state;
}

enum remote_state remote_judge_fetch(const char *said)
{
    return find_sign(fetch_signs, said);
}

enum remote_state remote_judge_push(const char *said)
{
    return find_sign(push_signs, said);
}

/* Git ends each failure of ssh with the same advice. */
static bool is_noise(const char *line)
{
    static const char *const starts[] = {"Warning: Permanently added",
                                         "Please make sure you have the correct access rights",
                                         "and the repository exists", "Resolving deltas"};

    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++)
        if (text_starts_with(line, starts[i]))
            return true;
    if (text_starts_with(line, LABEL)) /* Gitea frames its message with lines that have only this */
        line += strlen(LABEL);
    return strcspn(line, LETTERS) >= strcspn(line, "\r\n");
}

void remote_clean_message(const char *said, char *text, size_t size)
{
    size_t used = 0;

    for (const char *end; *said != '\0'; said = end + strspn(end, "\r\n")) {
        end = said + strcspn(said, "\r\n");
        said += text_starts_with(said, PREFIX) ? strlen(PREFIX) : 0;
        said += strspn(said, " ");
        if (is_noise(said))
            continue;
        if (used > 0 && used + 1 < size)
            text[used++] = '\n';
        for (; said < end && used + 1 < size; said++)
            if (*said >= ' ' && *said <= '~')
                text[used++] = *said;
        while (used > 0 && text[used - 1] == ' ')
            used--;
    }
    text[used] = '\0';
}
