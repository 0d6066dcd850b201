/* The URL of a connection. It reaches Git, ssh and commands that people paste, so it may have no
 * character that one of those, or a shell, would read as more than text. */
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/remote/remote.h"
#include "proto/base/text.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define PATH_CHARACTERS NAME_CHARACTERS "/~+"
#define SCHEME "ssh://"
#define WEB_SCHEME "https://"
#define PORT_DIGITS_MAX 5

struct url_parts {
    const char *host;
    size_t host_len;
    const char *path;
};

static bool split_url(const char *url, struct url_parts *parts)
{
    bool has_scheme = text_starts_with(url, SCHEME);
    const char *user = has_scheme ? url + strlen(SCHEME) : url, *rest;
    size_t user_len = strspn(user, NAME_CHARACTERS);
    bool has_user = user_len > 0 && user[user_len] == '@';

    parts->host = has_user ? user + user_len + 1 : user;
    parts->host_len = strspn(parts->host, NAME_CHARACTERS);
    rest = parts->host + parts->host_len;
    if ((!has_scheme && !has_user) || parts->host_len == 0 || *user == '-' || *parts->host == '-')
        return false;
    if (has_scheme && *rest == ':') {
        size_t digits = strspn(rest + 1, "0123456789");

        if (digits == 0 || digits > PORT_DIGITS_MAX)
            return false;
        rest += 1 + digits;
    }
    if (*rest != (has_scheme ? '/' : ':'))
        return false;
    parts->path = rest + 1 + strspn(rest + 1, "/");
    return *parts->path != '\0' && *parts->path != '-' &&
           parts->path[strspn(parts->path, PATH_CHARACTERS)] == '\0';
}

/* GitHub and GitLab also serve ssh on port 443, under a name of its own. */
static void drop_ssh_label(struct url_parts *parts)
{
    static const char *const labels[] = {"ssh.", "altssh."};

    for (size_t i = 0; i < sizeof labels / sizeof labels[0]; i++) {
        size_t len = strlen(labels[i]);

        if (parts->host_len > len && text_starts_with(parts->host, labels[i]) &&
            memchr(parts->host + len, '.', parts->host_len - len) != NULL) {
            parts->host += len;
            parts->host_len -= len;
            return;
        }
    }
}

int remote_check_url(const char *url, char web_url[REMOTE_WEB_URL_MAX], struct err *err)
{
    struct url_parts parts;

    if (strlen(url) >= REMOTE_URL_MAX)
        return err_set(err, ERR_INVALID, "the URL has more than %d characters", REMOTE_URL_MAX - 1);
    /* Such a URL may have a token in it, so it is not repeated. */
    if (text_starts_with(url, WEB_SCHEME) || text_starts_with(url, "http://"))
        return err_set(err, ERR_INVALID,
                       "a deploy key works only over SSH. Use the repository's SSH URL, such as "
                       "git@github.com:ann/home.git");
    if (!split_url(url, &parts))
        return err_set(err, ERR_INVALID,
                       "that is no SSH URL of a repository. Expected USER@HOST:PATH or "
                       "ssh://USER@HOST:PORT/PATH, with letters, digits and . _ - / ~ +");
    drop_ssh_label(&parts);
    snprintf(web_url, REMOTE_WEB_URL_MAX, WEB_SCHEME "%.*s/%s", (int)parts.host_len, parts.host,
             parts.path);
    return ERR_NONE;
}
