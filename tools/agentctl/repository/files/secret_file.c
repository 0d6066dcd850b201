#include "tools/agentctl/repository/files/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "agent/desired/kinds.h"
#include "agent/sys/os_file.h"
#include "proto/keys/seal.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/repository/files/secret_text.h"

#define KEYS_FILE_MAX 65536

/* ---- values ---- */

void secret_warn_of_lost_letters(const char *text, const char *oddity)
{
    if (oddity != NULL && strchr(text, '?') != NULL)
        fputs("warning: the value comes from Windows and has a question mark. PowerShell 5.1 pipes "
              "each non-ASCII letter as one. If the value had such letters, repeat the command "
              "after: $OutputEncoding = [Text.UTF8Encoding]::new()\n",
              stderr);
}

void secret_warn_of_blanks(const char *what, const char *text, size_t len)
{
    bool is_one_line = len > 0 && strcspn(text, "\n") >= len;

    if (is_one_line && (strchr(" \t", text[0]) != NULL || strchr(" \t", text[len - 1]) != NULL))
        fprintf(stderr,
                "warning: the %s begins or ends with a space or a tab, which counts as part of it. "
                "If you did not mean that, repeat the command without it\n",
                what);
}

void secret_free(char *text, size_t len)
{
    if (text != NULL)
        explicit_bzero(text, len);
    free(text);
}

/* One buffer of the largest size: growing would leave copies of a secret behind. */
static int read_all(int fd, const char *name, size_t max, char **text, size_t *len, struct err *err)
{
    char *buffer = malloc(max + 2);
    ssize_t n;

    if (buffer == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    n = os_read_all(fd, buffer, max + 1);
    if (n >= 0 && (size_t)n <= max) {
        *len = (size_t)n;
        buffer[*len] = '\0';
        *text = buffer;
        return ERR_NONE;
    }
    if (n < 0)
        err_errno(err, ERR_IO, errno, "read %s", name);
    else
        err_set(err, ERR_LIMIT, "%s has more than %zu bytes", name, max);
    secret_free(buffer, max + 1);
    return err->code;
}

int secret_file_read(const char *path, size_t max, char **text, size_t *len, struct err *err)
{
    int fd, rc;

    if (strcmp(path, "-") == 0)
        return read_all(STDIN_FILENO, "standard input", max, text, len, err);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "open %s", path);
    rc = read_all(fd, path, max, text, len, err);
    close(fd);
    return rc;
}

int secret_file_read_text(const char *path, size_t max, char **text, size_t *len,
                          const char **oddity, struct err *err)
{
    int rc = secret_file_read(path, max, text, len, err);

    if (rc != ERR_NONE)
        return rc;
    if (oddity != NULL)
        *oddity = secret_text_oddity(*text, *len);
    rc = secret_text_clean(text, len);
    if (rc == ERR_NONE)
        return ERR_NONE;
    secret_free(*text, *len);
    *text = NULL;
    return err_set(err, rc, "read %s: %s", strcmp(path, "-") == 0 ? "standard input" : path,
                   rc == ERR_INVALID ? "it is not valid text: save it as UTF-8" : err_text(rc));
}

int secret_prompt(const char *name, char **text, size_t *len, struct err *err)
{
    struct termios shown, hidden;
    int rc;

    if (tcgetattr(STDIN_FILENO, &shown) != 0)
        return err_errno(err, ERR_IO, errno, "ask for %s", name);
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)ECHO;
    hidden.c_lflag |= ICANON | ECHONL;
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
    fprintf(stderr, "%s, then Enter and Ctrl-D: ", name);
    rc = read_all(STDIN_FILENO, name, SEAL_VALUE_MAX + 1, text, len, err);
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
    return rc;
}

/* ---- public keys ---- */

static int read_key_line(const char *path, int number, char *line, json_t *keys, struct err *err)
{
    uint8_t public_key[KEYS_PUBLIC];
    char *rest = NULL;
    const char *node = strtok_r(line, " \t\r", &rest);
    const char *key = strtok_r(NULL, " \t\r", &rest);

    if (node == NULL || node[0] == '#')
        return ERR_NONE;
    if (!name_valid(node) || key == NULL || strtok_r(NULL, " \t\r", &rest) != NULL ||
        seal_public_parse(key, public_key) != ERR_NONE)
        return err_set(err, ERR_INVALID,
                       "%s:%d: expected a node and its key, as agentctl secret keys prints them",
                       path, number);
    json_array_append_new(keys, json_pack("{s:s, s:s}", "node", node, "key", key));
    return ERR_NONE;
}

int secret_read_keys(const char *path, json_t **keys, struct err *err)
{
    json_t *list = json_array();
    char *text = NULL;
    size_t len = 0;
    int number = 0;
    int rc = secret_file_read_text(path, KEYS_FILE_MAX, &text, &len, NULL, err);

    for (char *rest = text; rc == ERR_NONE && rest != NULL;)
        rc = read_key_line(path, ++number, strsep(&rest, "\n"), list, err);
    secret_free(text, len);
    if (rc == ERR_NONE && json_array_size(list) == 0)
        rc = err_set(err, ERR_INVALID, "%s names no node", path);
    if (rc == ERR_NONE)
        *keys = list;
    else
        json_decref(list);
    return rc;
}

/* ---- documents ---- */

json_t *secret_json(const struct desired_secret *secret)
{
    static const char *const scopes[] = {
        [SECRET_SCOPE_CLUSTER] = "Cluster", [SECRET_SCOPE_RECIPIENTS] = "Recipients"};
    json_t *recipients = json_array(), *data = json_object();

    for (size_t i = 0; i < secret->recipient_count; i++)
        json_array_append_new(recipients,
                              json_pack("{s:s, s:s}", "node", secret->recipients[i].node, "key",
                                        secret->recipients[i].key));
    for (size_t i = 0; i < secret->data.count; i++)
        json_object_set_new(data, secret->data.pairs[i].name,
                            json_string(secret->data.pairs[i].value));
    return json_pack("{s:s, s:o, s:o, s:s*}", "name", secret->name, "recipients", recipients,
                     "encryptedData", data, "scope", scopes[secret->spec->scope]);
}

int secret_read_document(const char *path, json_t **secret, struct err *err)
{
    struct desired_file file = {.path = "apps/secret/secret.yaml"};
    struct desired *desired = NULL;
    char *text = NULL;
    size_t len = 0;
    int rc = secret_file_read(path, DESIRED_FILE_MAX, &text, &len, err);

    if (rc != ERR_NONE)
        return rc;
    file.data = text;
    file.size = len;
    rc = desired_parse(NO_COMMIT, &file, 1, &desired, NULL, err);
    if (rc != ERR_NONE)
        err_wrap(err, "%s", path);
    else if (desired->secret_count != 1 || desired->workload_count + desired->vip_count +
                                                   desired->route_count + desired->k3s_count +
                                                   desired->foreign_count >
                                               0)
        rc = err_set(err, ERR_INVALID,
                     "%s must contain one SealedSecret and nothing else, because the whole file is "
                     "rewritten",
                     path);
    else
        *secret = secret_json(&desired->secrets[0]);
    desired_free(desired);
    secret_free(text, len);
    return rc;
}

char *secret_document(const json_t *secret)
{
    const json_t *recipients = json_object_get(secret, "recipients");
    json_t *data = json_object_get(secret, "encryptedData");
    const json_t *recipient, *value;
    const char *scope = json_string_value(json_object_get(secret, "scope"));
    const char *part;
    struct text out = {0};
    size_t i;

    text_put(&out,
             "# Written by agentctl secret: only agents of this cluster can open it.\n"
             "apiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata:\n  name: \"%s\"\nspec:\n",
             json_string_value(json_object_get(secret, "name")));
    if (scope != NULL)
        text_put(&out, "  scope: %s\n", scope);
    text_put(&out, "  recipients:\n");
    json_array_foreach(recipients, i, recipient)
        text_put(&out, "    - node: \"%s\"\n      key: %s\n",
                 json_string_value(json_object_get(recipient, "node")),
                 json_string_value(json_object_get(recipient, "key")));
    text_put(&out, "  encryptedData:\n");
    json_object_foreach(data, part, value)
        text_put(&out, "    \"%s\": %s\n", part, json_string_value(value));
    return text_take(&out);
}

int secret_file_write(const char *path, const char *text, struct err *err)
{
    struct stat st = {.st_mode = 0644};

    (void)os_stat(path, &st);
    return os_file_replace(AT_FDCWD, path, text, strlen(text), st.st_mode & 07777, OS_DURABLE, err);
}
