/* All that the reference of Dockerfiles has, and what Covey does with it. What is in no table here
 * is refused. docs/reference/dockerfiles.md says the same for users. */
#include <string.h>

#include "agent/supervisor/image/dockerfile/inside.h"
#include "proto/base/encoding.h"

enum verdict {
    HONOURED,
    NO_EFFECT,    /* it cannot change the image */
    OPEN_NETWORK, /* a protection that Covey cannot give; the push decides */
    REFUSED,
};

struct rule {
    const char *where;
    const char *what; /* NAME stands for all its values, after the rules for NAME=VALUE */
    enum verdict verdict;
    const char *advice;
};

#define NO_SECRETS                                                                                 \
    "a build gets no secret as a file. Declare an ARG, and give it a sealed variable of the "      \
    "app's config"

static const char *const keywords[] = {"ADD",     "ARG",    "CMD",     "COPY",       "ENTRYPOINT",
                                       "ENV",     "EXPOSE", "FROM",    "LABEL",      "MAINTAINER",
                                       "ONBUILD", "RUN",    "SHELL",   "STOPSIGNAL", "HEALTHCHECK",
                                       "USER",    "VOLUME", "WORKDIR", NULL};

static const struct rule options[] = {
    {"FROM", "platform", HONOURED, NULL},
    {"RUN", "mount", HONOURED, NULL},
    {"RUN", "network=default", NO_EFFECT, NULL},
    {"RUN", "network=host", NO_EFFECT, NULL},
    {"RUN", "network=none", OPEN_NETWORK, "that step reaches the internet and the home network"},
    {"RUN", "security=sandbox", NO_EFFECT, NULL},
    {"RUN", "security", REFUSED, "a build has no privileges. Remove that option"},
    {"RUN", "device", REFUSED, "a build gets no device. Remove that option"},
    {"COPY", "from", HONOURED, NULL},
    {"COPY", "chown", HONOURED, NULL},
    {"COPY", "chmod", HONOURED, NULL},
    {"COPY", "exclude", HONOURED, NULL},
    {"COPY", "parents", HONOURED, NULL},
    {"COPY", "link", NO_EFFECT, NULL},
    {"ADD", "chown", HONOURED, NULL},
    {"ADD", "chmod", HONOURED, NULL},
    {"ADD", "exclude", HONOURED, NULL},
    {"ADD", "checksum", HONOURED, NULL},
    {"ADD", "unpack", HONOURED, NULL},
    {"ADD", "link", NO_EFFECT, NULL},
    {"ADD", "keep-git-dir", NO_EFFECT, NULL},
    {"HEALTHCHECK", "interval", HONOURED, NULL},
    {"HEALTHCHECK", "timeout", HONOURED, NULL},
    {"HEALTHCHECK", "retries", HONOURED, NULL},
    {"HEALTHCHECK", "start-period", NO_EFFECT, NULL},
    {"HEALTHCHECK", "start-interval", NO_EFFECT, NULL},
    {NULL, NULL, REFUSED, "Covey knows no such option. Check its spelling, or remove it"},
};

/* Docker too leaves out a secret or an agent that the build has not got, unless it is required. */
static const struct rule mounts[] = {
    {"bind", "target", HONOURED, NULL},
    {"bind", "source", HONOURED, NULL},
    {"bind", "from", HONOURED, NULL},
    {"bind", "rw", HONOURED, NULL},
    {"bind", "id", NO_EFFECT, NULL},
    {"cache", "target", HONOURED, NULL},
    {"cache", "id", HONOURED, NULL},
    {"cache", "rw", HONOURED, NULL},
    {"cache", "mode", HONOURED, NULL},
    {"cache", "uid", HONOURED, NULL},
    {"cache", "gid", HONOURED, NULL},
    {"cache", "sharing", NO_EFFECT, NULL},
    {"cache", "from", REFUSED, "a cache begins empty. Use type=bind with rw"},
    {"cache", "source", REFUSED, "a cache begins empty. Remove that key"},
    {"tmpfs", "target", HONOURED, NULL},
    {"tmpfs", "rw", HONOURED, NULL},
    {"tmpfs", "size", NO_EFFECT, NULL},
    {"secret", "required=true", REFUSED, NO_SECRETS},
    {"secret", "", NO_EFFECT, NULL},
    {"ssh", "required=true", REFUSED, "a build has no ssh agent. Use an https:// address"},
    {"ssh", "", NO_EFFECT, NULL},
    {NULL, NULL, REFUSED, "Covey knows no such mount. Check its spelling, or remove it"},
};

static bool covers(const struct rule *rule, const char *what)
{
    size_t length = strlen(rule->what);

    return length == 0 ||
           (text_starts_with(what, rule->what) && (what[length] == '\0' || what[length] == '='));
}

/* @written names the thing for the message. */
static bool judge(struct reading *r, const struct rule *rule, const char *where, const char *what,
                  const char *written)
{
    struct dockerfile_fault *fault;

    while (rule->where != NULL && (strcmp(rule->where, where) != 0 || !covers(rule, what)))
        rule++;
    if (rule->verdict == REFUSED)
        reading_refuse(r, "%.60s%.60s: %s", written, what, rule->advice);
    if (rule->verdict == OPEN_NETWORK && (fault = reading_refuse(r, "%s", rule->advice)) != NULL)
        fault->is_open_network = true;
    return rule->verdict != REFUSED;
}

void verdicts_judge_frontend(struct reading *r, const char *image)
{
    static const char *const own[] = {"dockerfile", "dockerfile-upstream", NULL};
    const char *slash = strrchr(image, '/'), *name = slash != NULL ? slash + 1 : image;

    if (!text_list_has(own, reading_format(r, "%.*s", (int)strcspn(name, ":@ "), name)))
        reading_refuse(r,
                       "syntax=%.80s: Covey reads only the syntax of docker/dockerfile. Write "
                       "the file in that, and remove this line",
                       image);
}

static bool is_utf8(const char *text)
{
    return utf8_valid_length(text, strlen(text)) == strlen(text);
}

/* Docker passes a command and a path as UTF-8, and a label changes nothing. */
static bool has_readable_text(const struct instruction *instruction)
{
    bool is_run = strcmp(instruction->keyword, "RUN") == 0;

    for (const struct dockerfile_document *d = instruction->documents; d != NULL; d = d->next)
        if (is_run && !is_utf8(d->content))
            return false;
    return is_utf8(instruction->text) || strcmp(instruction->keyword, "LABEL") == 0 ||
           strcmp(instruction->keyword, "MAINTAINER") == 0;
}

bool verdicts_judge_instruction(struct reading *r)
{
    const struct instruction *instruction = r->at.instruction;
    const char *keyword = instruction->keyword;
    bool is_accepted = true;

    if (!has_readable_text(instruction)) {
        reading_refuse(r, "it is not UTF-8. Save the file as UTF-8");
        return false;
    }
    if (!text_list_has(keywords, keyword)) {
        bool is_pasted = strstr(keyword, "\xc2\xa0") != NULL;

        reading_refuse(r, "%.40s is no instruction. %s", keyword,
                       is_pasted ? "It has a no-break space, as web pages have them; type a space"
                                 : "Check its spelling, and the end of the line before it");
        return false;
    }
    if (instruction->arguments[0] == '\0' && strcmp(keyword, "CMD") != 0 &&
        strcmp(keyword, "ENTRYPOINT") != 0) {
        reading_refuse(r, "%s needs an argument", keyword);
        return false;
    }
    for (size_t i = 0; i < json_array_size(instruction->options); i++)
        is_accepted &= judge(r, options, keyword, reading_item(instruction->options, i),
                             reading_format(r, "%s --", keyword));
    return is_accepted;
}

bool verdicts_judge_mount(struct reading *r, const char *type, const char *key)
{
    return judge(r, mounts, type, key, reading_format(r, "RUN --mount=type=%.20s,", type));
}

static bool is_git_repository(struct reading *r, const char *source)
{
    const char *address = reading_format(r, "%.*s", (int)strcspn(source, "#?"), source);

    if (dockerfile_is_url(source))
        return text_ends_with(address, ".git");
    return text_starts_with(source, "git://") || text_starts_with(source, "ssh://") ||
           (text_starts_with(source, "git@") && strchr(source, ':') != NULL);
}

bool verdicts_judge_source(struct reading *r, const char *source)
{
    if (is_git_repository(r, source))
        reading_refuse(r, "Covey does not add a Git repository. Write a RUN with git clone, or "
                          "ADD --unpack with the address of its archive");
    else if (dockerfile_is_url(source) && strcmp(r->at.instruction->keyword, "COPY") == 0)
        reading_refuse(r, "COPY downloads nothing. Write ADD");
    else
        return true;
    return false;
}
