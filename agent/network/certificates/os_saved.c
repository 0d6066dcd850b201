#include "agent/network/certificates/os_saved.h"

#include <stdlib.h>
#include <string.h>

#include "agent/sys/os_file.h"
#include "proto/keys/seal.h"

/* The first line of the file is the sealed key. Each further line is a piece of the text. */
#define NAME "certificates"
#define FILE_MAX ((size_t)32 << 20)

/* Replaces the lines of @file with the text that they hold, which is shorter. */
static int decrypt(const struct keys_identity *identity, struct text *file)
{
    char *piece = malloc(SEAL_VALUE_MAX + 1);
    char *rest = file->data;
    uint8_t key[SEAL_KEY];
    size_t size = 0;
    int rc = piece != NULL ? seal_open_key(identity, strsep(&rest, "\n"), key) : ERR_NOMEM;

    while (rc == ERR_NONE && rest != NULL && *rest != '\0') {
        size_t len = 0;

        rc = seal_open_value(key, NAME, NAME, strsep(&rest, "\n"), piece, &len);
        if (rc == ERR_NONE)
            memcpy(file->data + size, piece, len);
        size += len;
    }
    text_truncate(file, size);
    keys_wipe(key, sizeof key);
    if (piece != NULL)
        keys_wipe(piece, SEAL_VALUE_MAX + 1);
    free(piece);
    return rc;
}

int os_certificates_load(const char *state_dir, const struct keys_identity *identity,
                         struct entries *entries, struct err *err)
{
    char path[PATH_MAX];
    struct text file = {0};
    int rc = os_path_format(path, err, "%s/" NAME, state_dir);

    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW, FILE_MAX, &file, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    rc = decrypt(identity, &file);
    if (rc == ERR_NONE)
        rc = entries_parse(entries, file.data, 0);
    entries_wipe(&file);
    if (rc != ERR_NONE)
        return err_set(err, ERR_INVALID, "%.200s is damaged, or belongs to another node", path);
    return ERR_NONE;
}

static int encrypt_pieces(const uint8_t public_key[KEYS_PUBLIC], const struct text *plain,
                          struct text *file)
{
    char *line = malloc(SEAL_VALUE_TEXT_MAX);
    uint8_t key[SEAL_KEY];
    int rc;

    if (line == NULL)
        return ERR_NOMEM;
    seal_new_key(key);
    rc = seal_key(public_key, key, line);
    for (size_t at = 0; rc == ERR_NONE; at += SEAL_VALUE_MAX) {
        text_put(file, "%s\n", line);
        if (at >= plain->size)
            break;
        rc =
            seal_value(key, NAME, NAME, plain->data + at,
                       plain->size - at < SEAL_VALUE_MAX ? plain->size - at : SEAL_VALUE_MAX, line);
    }
    keys_wipe(key, sizeof key);
    free(line);
    return file->failed ? ERR_NOMEM : rc;
}

int os_certificates_save(const char *state_dir, const uint8_t public_key[KEYS_PUBLIC],
                         const struct text *plain, struct err *err)
{
    char path[PATH_MAX];
    struct text file = {0};
    int rc = plain->failed ? ERR_NOMEM : encrypt_pieces(public_key, plain, &file);

    if (rc != ERR_NONE)
        err_set(err, rc, "encrypt the certificates: %s", err_text(rc));
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/" NAME, state_dir);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, path, file.data, file.size, 0600, OS_DURABLE, err);
    text_free(&file);
    return rc;
}
