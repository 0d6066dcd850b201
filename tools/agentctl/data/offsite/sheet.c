#include "tools/agentctl/data/offsite/sheet.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/offsite.h"
#include "tools/agentctl/data/offsite/decode.h"

#define USB "usb:"
#define KEY_ID OFFSITE_ENV_PREFIX "ACCESS_KEY_ID"
#define SECRET_KEY OFFSITE_ENV_PREFIX "SECRET_ACCESS_KEY"
#define NAME_SIZE 64
#define BLANKS " \t"

bool sheet_find_label(const char *repository, char label[SHEET_LABEL_MAX + 1])
{
    size_t len;

    if (!text_starts_with(repository, SHEET_DISKS "/"))
        return false;
    repository += strlen(SHEET_DISKS "/");
    len = strcspn(repository, "/");
    if (len == 0 || len > SHEET_LABEL_MAX || repository[0] == '.')
        return false;
    memcpy(label, repository, len);
    label[len] = '\0';
    return text_equals(repository + len, "/covey");
}

int sheet_set_destination(json_t *sheet, const char *destination, struct err *err)
{
    bool is_usb = text_starts_with(destination, USB);
    json_t *value = is_usb ? json_sprintf(SHEET_DISKS "/%s/covey", destination + strlen(USB))
                           : json_string(destination);
    const char *repository = json_string_value(value);
    char label[SHEET_LABEL_MAX + 1];

    if (json_object_set_new(sheet, "repository", value) != 0 ||
        !offsite_is_repository(repository) || (is_usb && !sheet_find_label(repository, label)))
        return err_set(err, ERR_INVALID,
                       "that is no destination. Expected usb:LABEL, sftp:USER@HOST:FOLDER, "
                       "s3:https://HOST/BUCKET, or a folder on a mounted disk");
    return ERR_NONE;
}

/* ---- reading ---- */

static int set_secret(json_t *sheet, const char *key, const char *value, size_t len,
                      struct err *err)
{
    if (json_object_set_new(offsite_decode_request(sheet).secret, key, json_stringn(value, len)) !=
        0)
        return err_set(err, ERR_INVALID, "%s is not UTF-8: save the file as that", key);
    return ERR_NONE;
}

/* Takes off the blanks and the pair of quotes around the *@len bytes at @value. */
static const char *trim_value(const char *value, size_t *len)
{
    size_t blanks = strspn(value, BLANKS);

    value += blanks;
    *len -= blanks;
    while (*len > 0 && isblank((unsigned char)value[*len - 1]))
        (*len)--;
    if (*len < 2 || strchr("\"'", value[0]) == NULL || value[*len - 1] != value[0])
        return value;
    *len -= 2;
    return value + 1;
}

/* It also reads the forms of a shell and of ~/.aws/credentials. Nothing is an escape. */
static int parse_line(const char *line, json_t *sheet, struct err *err)
{
    char name[NAME_SIZE] = "", destination[OFFSITE_REPOSITORY_MAX + 2];
    size_t len = 0;

    line += text_starts_with(line, "export ") ? strlen("export ") : 0;
    while ((isalnum((unsigned char)*line) || *line == '_') && len < sizeof name - 1)
        name[len++] = (char)toupper((unsigned char)*line++);
    line += strspn(line, BLANKS);
    if (*line++ != '=')
        return ERR_NONE;
    len = strcspn(line, "\n");
    line = trim_value(line, &len);
    if (text_equals(name, "PASSWORD") || text_equals(name, "RESTIC_PASSWORD"))
        return set_secret(sheet, OFFSITE_PASSWORD, line, len, err);
    if (text_starts_with(name, OFFSITE_ENV_PREFIX))
        return set_secret(sheet, name, line, len, err);
    if (!text_equals(name, "DESTINATION") && !text_equals(name, "RESTIC_REPOSITORY"))
        return ERR_NONE;
    snprintf(destination, sizeof destination, "%.*s", (int)len, line);
    return sheet_set_destination(sheet, destination, err);
}

int sheet_parse(const char *text, json_t *sheet, struct err *err)
{
    struct text key = {0};
    bool is_in_key = false;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && *(text += strspn(text, BLANKS "\n")) != '\0') {
        size_t len = strcspn(text, "\n");

        is_in_key = is_in_key || text_starts_with(text, "-----BEGIN ");
        if (is_in_key)
            text_put(&key, "%.*s\n", (int)len, text);
        else
            rc = parse_line(text, sheet, err);
        is_in_key = is_in_key && !text_starts_with(text, "-----END ");
        text += len;
    }
    if (rc == ERR_NONE && is_in_key)
        rc = err_set(err, ERR_INVALID, "the SSH key lacks its last line, -----END ...");
    if (rc == ERR_NONE && key.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && key.size > 0)
        rc = set_secret(sheet, OFFSITE_SSH_KEY, key.data, key.size, err);
    text_free(&key);
    return rc;
}

int sheet_check(const json_t *sheet, struct err *err)
{
    static const struct {
        const char *prefix, *key, *what;
    } needs[] = {{"", OFFSITE_PASSWORD, "the line PASSWORD=..."},
                 {"sftp:", OFFSITE_SSH_KEY, "the private SSH key (the file without .pub)"},
                 {"s3:", KEY_ID, "the line " KEY_ID "=..."},
                 {"s3:", SECRET_KEY, "the line " SECRET_KEY "=..."}};
    const char *repository = offsite_decode_request(sheet).repository;
    const char *lacking = offsite_is_repository(repository) ? NULL : "the line DESTINATION=...";

    for (size_t i = 0; lacking == NULL && i < sizeof needs / sizeof needs[0]; i++)
        if (text_starts_with(repository, needs[i].prefix) &&
            map_get_text(offsite_decode_request(sheet).secret, needs[i].key)[0] == '\0')
            lacking = needs[i].what;
    if (lacking == NULL)
        return ERR_NONE;
    return err_set(err, ERR_INVALID,
                   "the input lacks %s. Pipe it in: cat FILE | ssh covey@pi1.local ...", lacking);
}

void sheet_drop_replaced(json_t *values, const json_t *given)
{
    const char *key;
    json_t *value;
    void *next;

    json_object_foreach_safe(values, next, key, value)
    {
        if (map_has(given, KEY_ID) && text_starts_with(key, OFFSITE_ENV_PREFIX))
            json_object_del(values, key);
    }
}

/* ---- writing ---- */

static void put_line(struct text *out, const char *name, const char *value)
{
    size_t len = strcspn(value, "\r\n"), trimmed = len;
    const char *quote;

    (void)trim_value(value, &trimmed);
    quote = trimmed != len ? "'" : "";
    text_put(out, "%s=%s%.*s%s\n", name, quote, (int)len, value, quote);
}

void sheet_write(const json_t *sheet, struct text *out)
{
    const char *repository = offsite_decode_request(sheet).repository, *key;
    json_t *secret = offsite_decode_request(sheet).secret, *value;
    char usb[sizeof USB + SHEET_LABEL_MAX] = USB;

    text_put(out,
             "# Covey recovery sheet. Save it as recovery.txt, and keep it outside the house.\n"
             "# It opens all your data and secrets, and nothing can be restored without it.\n"
             "# On new Pis: cat recovery.txt | ssh covey@pi1.local restore --sheet\n");
    put_line(out, "DESTINATION",
             sheet_find_label(repository, usb + strlen(USB)) ? usb : repository);
    put_line(out, "PASSWORD", map_get_text(secret, OFFSITE_PASSWORD));
    json_object_foreach(secret, key, value)
    {
        if (text_starts_with(repository, "s3:") && text_starts_with(key, OFFSITE_ENV_PREFIX))
            put_line(out, key, map_get_text(secret, key));
    }
    key = map_get_text(secret, OFFSITE_SSH_KEY);
    if (text_starts_with(repository, "sftp:"))
        text_put(out, "%s%s", key, text_ends_with(key, "\n") ? "" : "\n");
    text_put(out, "# End of the recovery sheet.\n");
}
