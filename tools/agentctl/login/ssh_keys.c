#include "tools/agentctl/login/ssh_keys.h"

#include <string.h>

#include "proto/base/bytes.h"
#include "proto/base/encoding.h"
#include "proto/base/unicode.h"

#define KEY_BYTES_MAX 4096 /* OpenSSH's largest RSA key has half of that */
#define LENGTH_BYTES 4
#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
#define PUTTY_PRIVATE "PuTTY-User-Key-File"
#define EXAMPLE "\"ssh-ed25519 AAAA… ann@laptop\""

/* A key is its type's name and so many more strings, each after its length: RFC 4253 section 6.6,
 * RFC 5656, RFC 8709, and OpenSSH's PROTOCOL.u2f. */
static const struct key_type {
    const char *name;
    int strings;
} types[] = {
    {"ssh-ed25519", 1},
    {"ssh-rsa", 2},
    {"ecdsa-sha2-nistp256", 2},
    {"ecdsa-sha2-nistp384", 2},
    {"ecdsa-sha2-nistp521", 2},
    {"sk-ssh-ed25519@openssh.com", 2},
    {"sk-ecdsa-sha2-nistp256@openssh.com", 3},
};

static const struct {
    const char *mark, *advice;
} other_formats[] = {
    {"PRIVATE KEY", "this is a private key, which you should not share: give the matching file "
                    "that ends in .pub"},
    {PUTTY_PRIVATE, "this is a private key of PuTTY, which you should not share: load it in "
                    "PuTTYgen, and copy the public key from the top of that window"},
    {"BEGIN SSH2 PUBLIC KEY",
     "this key is in PuTTY's format: convert it with ssh-keygen -i -f FILE"},
    {"BEGIN PUBLIC KEY",
     "this key is in PEM format: convert it with ssh-keygen -i -m PKCS8 -f FILE"},
    {"BEGIN PGP", "this is a key of GnuPG: give an SSH key, such as " EXAMPLE},
};

struct key {
    const struct key_type *type;
    const char *start; /* of the type's name */
    const char *data;  /* in base64 */
    size_t len;
};

/* Finds the first name of a type that is followed by the beginning of a key, or by nothing. */
static bool find_key(const char *line, struct key *key)
{
    for (const char *at = line; *at != '\0'; at++) {
        for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
            const char *end, *data;

            if (!text_starts_with(at, types[i].name))
                continue;
            end = at + strlen(types[i].name);
            data = end + strspn(end, " \t");
            *key = (struct key){&types[i], at, data, strcspn(data, " \t\r")};
            if (*data == '\0' || (data > end && *data == 'A'))
                return true;
        }
    }
    return false;
}

static bool is_whole(const struct key *key)
{
    uint8_t bytes[KEY_BYTES_MAX];
    size_t name = strlen(key->type->name), size, at = 0;

    if (key->len % 4 != 0 ||
        !base64_decode(BASE64_STANDARD, key->data, key->len, bytes, sizeof bytes, &size))
        return false;
    for (int i = 0; i <= key->type->strings; i++) {
        uint64_t length;

        if (size - at < LENGTH_BYTES)
            return false;
        length = get_uint(bytes + at, LENGTH_BYTES);
        at += LENGTH_BYTES;
        if (length > size - at)
            return false;
        if (i == 0 && (length != name || memcmp(bytes + at, key->type->name, name) != 0))
            return false;
        at += (size_t)length;
    }
    return at == size;
}

bool ssh_keys_is_whole(const char *line)
{
    struct key key;

    return find_key(line, &key) && is_whole(&key);
}

/* Whether the text after a line begins with a word of base64. */
static bool continues(const char *rest)
{
    size_t len;

    rest += strspn(rest, " ");
    len = strspn(rest, BASE64);
    return len > 0 && len == strcspn(rest, " \n");
}

/* What is wrong with @line, which @rest follows; NULL: nothing. */
static const char *find_fault(const char *line, const char *rest, enum ssh_keys_form form)
{
    struct key key, second;

    if (!find_key(line, &key))
        return strstr(line, "SHA256:") != NULL
                   ? "is a fingerprint: give the key itself, from the file that ends in .pub"
                   : "is not a valid public key, or is the end of a wrapped line; expected each "
                     "key on one line, " EXAMPLE;
    if (form == SSH_KEYS_PLAIN && (key.start != line || strchr(line, '"') != NULL))
        return "has quotes, options or other text around its key: give only " EXAMPLE;
    if (form == SSH_KEYS_SIGNERS && (key.start == line || key.start[-1] != ' '))
        return "has no name before its key: expected \"ann@home ssh-ed25519 AAAA…\"";
    if (line[0] == '"' && strchr(line + 1, '"') == line + strlen(line) - 1)
        return "is in quotes: remove them";
    if (find_key(key.data, &second) && second.len > 0)
        return "has two keys: put each on a line of its own";
    if (is_whole(&key))
        return NULL;
    if (key.data[key.len] == '\0' && continues(rest))
        return "has a key that is wrapped onto the next line: put the whole key on one line";
    return "has a key that is cut off or damaged: copy the whole line of the .pub file again";
}

/* Web pages and mail have no-break spaces, and each of several joined files may have its BOM. */
static void unify_blanks(char *text)
{
    static const char *const blanks[] = {"\t", NO_BREAK_SPACE, UTF8_BOM};

    for (size_t i = 0; i < sizeof blanks / sizeof blanks[0]; i++)
        for (char *at = text; (at = strstr(at, blanks[i])) != NULL;)
            memset(at, ' ', strlen(blanks[i]));
}

static char *trim(char *line)
{
    size_t len = strlen(line);

    while (len > 0 && line[len - 1] == ' ')
        line[--len] = '\0';
    return line + strspn(line, " ");
}

static int check_line(const char *line, const char *rest, int number, enum ssh_keys_form form,
                      struct err *err)
{
    const char *fault = find_fault(line, rest, form);

    if (fault == NULL)
        return ERR_NONE;
    for (size_t i = 0; i < sizeof other_formats / sizeof other_formats[0]; i++)
        if (strstr(line, other_formats[i].mark) != NULL)
            return err_set(err, ERR_INVALID, "%s", other_formats[i].advice);
    return err_set(err, ERR_INVALID, "line %d %s", number, fault);
}

int ssh_keys_read(char *text, size_t size, enum ssh_keys_form form, struct text *out,
                  struct err *err)
{
    bool has_key = false;

    if (strlen(text) < size)
        return err_set(err, ERR_INVALID, "the keys contain a zero byte: save them as UTF-8 text");
    (void)newline_convert(text, size, NEWLINE_ANY_CR);
    unify_blanks(utf8_repair(text)); /* on Windows, a comment can be in a code page */
    for (int number = 1; text != NULL && *text != '\0'; number++) {
        const char *line = trim(strsep(&text, "\n"));
        bool is_key = line[0] != '\0' && line[0] != '#';

        if (is_key && check_line(line, text != NULL ? text : "", number, form, err) != ERR_NONE)
            return ERR_INVALID;
        has_key = has_key || is_key;
        text_put(out, "%s\n", line);
    }
    if (!has_key)
        return err_set(err, ERR_INVALID, "the input has no key: expected a line with " EXAMPLE);
    return out->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

int ssh_keys_check_private(const char *text, struct err *err)
{
    const char *begin = strstr(text, "PRIVATE KEY-----");
    const char *end = begin != NULL ? strstr(begin, "\n-----END ") : NULL;

    if (strstr(text, PUTTY_PRIVATE) != NULL)
        return err_set(
            err, ERR_INVALID,
            "the SSH key is in PuTTY's format: export it from PuTTYgen as an OpenSSH key");
    if (begin == NULL)
        return err_set(err, ERR_INVALID,
                       "the SSH key is not a private key: give the file without .pub");
    if (end == NULL || strstr(end, "KEY-----") == NULL)
        return err_set(err, ERR_INVALID,
                       "the SSH key is cut off, or its lines were joined or indented: give the "
                       "file as ssh-keygen wrote it");
    return ERR_NONE;
}
