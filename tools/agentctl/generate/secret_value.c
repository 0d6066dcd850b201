#include "tools/agentctl/generate/secret_value.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define REFERENCE_MARK '\001'
#define DIGITS "0123456789"
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS
#define BLANKS " \t\r\n"
#define WORD_MAX 64        /* bytes of a word of a name that are compared */
#define KEY_SIZE 64        /* of a value in a SealedSecret */
#define TOKEN_BYTES_MIN 16 /* after its prefix */

/* ---- names ---- */

enum name_kind {
    NAME_ORDINARY,
    NAME_SECRET,           /* DB_PASSWORD */
    NAME_SECRET_QUALIFIED, /* PASSWORD_ADMIN, but also TOKEN_BUCKET */
    NAME_LOGIN,            /* NEO4J_AUTH=user/password, but also AUTH=basic */
};

/* Copies the word at @at in capitals, and returns what follows. "apiKey" has two words. */
static const char *read_word(const char *at, const char *end, char word[WORD_MAX])
{
    size_t length = 0;

    for (bool is_over = false; at < end && isalpha((unsigned char)*at) && !is_over; at++) {
        if (length + 1 < WORD_MAX)
            word[length++] = (char)toupper((unsigned char)*at);
        is_over = islower((unsigned char)at[0]) && isupper((unsigned char)at[1]);
    }
    word[length] = '\0';
    return at;
}

static bool is_secret_word(const char *word, bool is_first)
{
    static const char *const endings[] = {"PASSWORD",   "PASSWD",     "PASSPHRASE", "SECRET",
                                          "TOKEN",      "APIKEY",     "AUTHKEY",    "ACCESSKEY",
                                          "PRIVATEKEY", "SECRETKEY",  "MASTERKEY",  "DBPASS",
                                          "CREDENTIAL", "CREDENTIALS"};
    static const char *const words[] = {"PASS", "PW", "PSK", "SALT", "PEPPER", "PASSCODE", NULL};

    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++)
        if (text_ends_with(word, endings[i]))
            return true;
    return text_list_has(words, word) || (!is_first && strcmp(word, "PWD") == 0);
}

/* With such a last word, a variable says something about a secret, and is none. */
static bool is_property(const char *word)
{
    static const char *const words[] = {
        "FILE",     "FILENAME", "PATH",       "DIR",       "FOLDER",   "URL",      "URI",
        "ENDPOINT", "HOST",     "PORT",       "DOMAIN",    "NAME",     "ID",       "USER",
        "USERNAME", "EMAIL",    "LENGTH",     "SIZE",      "TTL",      "TIMEOUT",  "LIFETIME",
        "EXPIRY",   "EXPIRES",  "EXPIRATION", "IN",        "AGE",      "DURATION", "INTERVAL",
        "TYPE",     "MODE",     "METHOD",     "ALGORITHM", "HASHER",   "POLICY",   "REGEX",
        "PATTERN",  "HEADER",   "FIELD",      "PREFIX",    "PROVIDER", "BACKEND",  "STORE",
        "STORAGE",  "ISSUER",   "AUDIENCE",   "SCOPE",     "SUBJECT",  "TEMPLATE", "COMMAND",
        "ENABLED",  "VERSION",  "TAG",        "IMAGE",     "ARN",      NULL};

    return text_list_has(words, word);
}

static bool makes_key_public(const char *word)
{
    static const char *const words[] = {"PUBLIC",  "PUB",     "PUBLISHABLE", "SITE",
                                        "SORT",    "PRIMARY", "FOREIGN",     "PARTITION",
                                        "ROUTING", "CACHE",   "AUTHORIZED",  NULL};

    return text_list_has(words, word);
}

static enum name_kind classify_name(const char *at, const char *end)
{
    char word[WORD_MAX] = "", previous[WORD_MAX] = "";
    bool has_secret_word = false, has_public_word = false, is_key, is_cookie;

    while (at < end) {
        if (!isalpha((unsigned char)*at)) {
            at++;
            continue;
        }
        memcpy(previous, word, sizeof previous);
        at = read_word(at, end, word);
        has_secret_word = has_secret_word || is_secret_word(word, previous[0] == '\0');
        has_public_word = has_public_word || makes_key_public(word);
    }
    is_key = (strcmp(word, "KEY") == 0 || strcmp(word, "KEYS") == 0) && !has_public_word;
    is_cookie = strcmp(word, "COOKIE") == 0 && strcmp(previous, "ERLANG") == 0;
    if (is_key || is_cookie || is_secret_word(word, previous[0] == '\0'))
        return NAME_SECRET;
    if (strcmp(word, "AUTH") == 0 && !has_secret_word)
        return NAME_LOGIN;
    return has_secret_word && !is_property(word) ? NAME_SECRET_QUALIFIED : NAME_ORDINARY;
}

/* ---- values; each has REFERENCE_MARK in place of its references ---- */

static void hide_references(char *value)
{
    static const char *const starts[] = {"${secret:", "${service:", "${node:", "${var:",
                                         "${file:",   "${self:",    "${port:", "${download:"};

    for (char *at = value; (at = strstr(at, "${")) != NULL; at++)
        for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++)
            if (text_starts_with(at, starts[i]) && strchr(at, '}') != NULL)
                memset(at, REFERENCE_MARK, strcspn(at, "}") + 1);
}

static bool is_switch(const char *value, size_t length)
{
    static const char *const words[] = {"true", "false", "yes", "no",  "on",
                                        "off",  "0",     "1",   "none"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strlen(words[i]) == length && strncasecmp(value, words[i], length) == 0)
            return true;
    return false;
}

/* A key in base64 may begin with a slash too, but has no dot. */
static bool is_path(const char *value, size_t length)
{
    size_t reference = strspn(value, (const char[]){REFERENCE_MARK, '\0'});
    bool has_ending = value[0] == '/' && memchr(value, '.', length) != NULL;
    bool begins_as_path = has_ending || text_starts_with(value, "./") ||
                          text_starts_with(value, "/run/") ||
                          (reference > 0 && value[reference] == '/');

    return begins_as_path && reference + strspn(value + reference, ALPHANUMERIC "/._-") >= length;
}

static bool is_named_secret(enum name_kind kind, const char *value, size_t length)
{
    size_t digits = strspn(value, DIGITS);
    bool is_quantity = digits > 0 && digits + 2 >= length && length < TOKEN_BYTES_MIN / 2;

    if (kind == NAME_ORDINARY || is_switch(value, length) || is_path(value, length))
        return false;
    if (kind == NAME_LOGIN)
        return strpbrk(value, ":/") != NULL && strstr(value, "://") == NULL;
    return kind == NAME_SECRET || !is_quantity;
}

static void mark(char *from, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if (from[i] != REFERENCE_MARK)
            from[i] = SECRET_MARK;
}

/* @login is followed by "USER:PASSWORD@", or by no login. A password may have an unescaped @ or /.
 */
static void mark_login(char *login)
{
    char *colon = login + strcspn(login, ":/?[" BLANKS), *at;
    size_t length, digits;

    if (*colon != ':')
        return;
    length = strcspn(colon, BLANKS);
    if (strstr(colon, "://") != NULL && (size_t)(strstr(colon, "://") - colon) < length)
        length = (size_t)(strstr(colon, "://") - colon); /* the next URL of a list */
    digits = strspn(colon + 1, DIGITS "\001");
    at = memrchr(colon, '@', length);
    if (at != NULL && (digits == 0 || strchr("/?", colon[1 + digits]) == NULL))
        mark(colon + 1, (size_t)(at - colon - 1));
}

static void mark_logins(char *value)
{
    for (char *at = value; (at = strstr(at, "://")) != NULL;) {
        at += strlen("://");
        mark_login(at);
    }
    if (strstr(value, "@tcp(") != NULL) /* Go's address of MySQL */
        mark_login(value);
}

/* As in "?password=x", "Pwd=x;" and "-Ddb.password=x". */
static void mark_assignments(char *value)
{
    for (char *sign = value; (sign = strchr(sign, '=')) != NULL; sign++) {
        char *name = sign, *own = sign + 1;
        bool is_quoted = *own == '"' || *own == '\'', is_pwd;
        size_t length =
            is_quoted ? strcspn(own + 1, (const char[]){*own, '\0'}) : strcspn(own, "&;" BLANKS);

        while (name > value && strchr(ALPHANUMERIC "._-", name[-1]) != NULL)
            name--;
        is_pwd = strncasecmp(name, "pwd=", strlen("pwd=")) == 0;
        own += is_quoted;
        if ((is_pwd || classify_name(name, sign) == NAME_SECRET) &&
            is_named_secret(NAME_SECRET, own, length))
            mark(own, length);
    }
}

/* What follows each of these gives access to a well-known service. */
static void mark_tokens(char *value)
{
    static const char *const prefixes[] = {"ghp_",
                                           "gho_",
                                           "ghs_",
                                           "github_pat_",
                                           "glpat-",
                                           "xoxb-",
                                           "xoxp-",
                                           "sk_live_",
                                           "sk_test_",
                                           "rk_live_",
                                           "whsec_",
                                           "sk-ant-",
                                           "sk-proj-",
                                           "tskey-",
                                           "AGE-SECRET-KEY-",
                                           "Bearer ",
                                           "hooks.slack.com/services/",
                                           "discord.com/api/webhooks/"};

    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        for (char *at = value; (at = strstr(at, prefixes[i])) != NULL;) {
            size_t length;

            at += strlen(prefixes[i]);
            length = strspn(at, ALPHANUMERIC "_-./+=");
            if (length >= TOKEN_BYTES_MIN)
                mark(at, length);
        }
}

static bool has_private_key(const char *value)
{
    return strstr(value, "-----BEGIN ") != NULL && strstr(value, "PRIVATE KEY") != NULL;
}

void secret_value_mark(const char *name, const char *value, struct text *marked)
{
    size_t length = strlen(value);
    bool must_stay_readable =
        strstr(value, "localhost:") != NULL || strstr(value, "127.0.0.1:") != NULL;
    char *copy;

    text_append(marked, value, length);
    if (marked->failed || length == 0)
        return;
    copy = marked->data;
    hide_references(copy);
    must_stay_readable = must_stay_readable || strchr(copy, REFERENCE_MARK) != NULL;
    if (has_private_key(copy) ||
        is_named_secret(classify_name(name, name + strlen(name)), copy, length))
        mark(copy, length);
    mark_logins(copy);
    mark_assignments(copy);
    mark_tokens(copy);
    if (!must_stay_readable && strchr(copy, SECRET_MARK) != NULL)
        mark(copy, length);
    for (size_t i = 0; i < length; i++)
        if (copy[i] != SECRET_MARK)
            copy[i] = value[i];
}

bool secret_value_is_plain(const char *name, const char *value)
{
    struct text marked = {0};
    bool is_plain;

    secret_value_mark(name, value, &marked);
    is_plain = marked.failed || (marked.size > 0 && strchr(marked.data, SECRET_MARK) != NULL);
    text_free(&marked);
    return is_plain;
}

static void choose_key(const char *name, const json_t *parts, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, "%.63s", name);
    for (unsigned number = 2; json_object_get(parts, key) != NULL; number++)
        snprintf(key, KEY_SIZE, "%.52s.%u", name, number);
}

void secret_value_split(const char *name, const char *value, const char *secret, json_t *parts,
                        struct text *stored)
{
    static const char marks[] = {SECRET_MARK, '\0'};
    struct text marked = {0};

    secret_value_mark(name, value, &marked);
    stored->failed |= marked.failed;
    for (size_t at = 0; at < marked.size && !stored->failed;) {
        size_t clear = strcspn(marked.data + at, marks);
        size_t length = strspn(marked.data + at + clear, marks);
        char key[KEY_SIZE];

        text_append(stored, value + at, clear);
        at += clear;
        if (length == 0)
            break;
        choose_key(name, parts, key);
        text_put(stored, "${secret:%s/%s}", secret, key);
        if (json_object_set_new(parts, key, json_stringn_nocheck(value + at, length)) != 0)
            stored->failed = true;
        at += length;
    }
    text_free(&marked);
}

int secret_value_check_clear(const char *name, const char *value, struct err *err)
{
    if (!secret_value_is_plain("", value))
        return ERR_NONE;
    return err_set(err, ERR_INVALID,
                   "the value of %.60s has a password or a token. It cannot be sealed, because the "
                   "Compose file uses it in an image, a port or a path. Give that place a variable "
                   "of its own, without the secret",
                   name);
}
