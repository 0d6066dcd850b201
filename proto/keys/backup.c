#include "proto/keys/backup.h"

#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#define VERSION_AT 13
#define SALT_AT 15
#define OPERATIONS_AT (SALT_AT + crypto_pwhash_SALTBYTES)
#define KIB_AT (OPERATIONS_AT + 4)
#define STREAM_AT (KIB_AT + 4)

#define OPERATIONS 4
#define KIB (64 * 1024)

_Static_assert(STREAM_AT + crypto_secretstream_xchacha20poly1305_HEADERBYTES == BACKUP_HEADER, "");
_Static_assert(crypto_secretstream_xchacha20poly1305_ABYTES == BACKUP_SEAL, "");

static const uint8_t magic[SALT_AT] = {'c', 'o', 'v', 'e', 'y', ' ', 'b', 'a',
                                       'c', 'k', 'u', 'p', ' ', '1', '\n'};

struct backup {
    crypto_secretstream_xchacha20poly1305_state stream;
    uint8_t header[BACKUP_HEADER];
};

static void put_number(uint8_t *out, uint32_t value)
{
    for (int i = 0; i < 4; i++)
        out[i] = (uint8_t)(value >> (8 * i));
}

static uint32_t get_number(const uint8_t *in)
{
    return in[0] | (uint32_t)in[1] << 8 | (uint32_t)in[2] << 16 | (uint32_t)in[3] << 24;
}

static int derive_key(const char *passphrase, size_t len, const uint8_t header[BACKUP_HEADER],
                      uint8_t key[crypto_secretstream_xchacha20poly1305_KEYBYTES], struct err *err)
{
    if (crypto_pwhash(key, crypto_secretstream_xchacha20poly1305_KEYBYTES, passphrase, len,
                      header + SALT_AT, get_number(header + OPERATIONS_AT),
                      (size_t)get_number(header + KIB_AT) * 1024,
                      crypto_pwhash_ALG_ARGON2ID13) != 0)
        return err_set(err, ERR_NOMEM, "derive the backup's key: it needs %u MiB of memory",
                       (unsigned)(get_number(header + KIB_AT) / 1024));
    return ERR_NONE;
}

int backup_create(const char *passphrase, size_t len, uint8_t header[BACKUP_HEADER],
                  struct backup **backup, struct err *err)
{
    uint8_t key[crypto_secretstream_xchacha20poly1305_KEYBYTES];
    struct backup *b = calloc(1, sizeof *b);
    int rc;

    if (b == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    memcpy(header, magic, SALT_AT);
    randombytes_buf(header + SALT_AT, crypto_pwhash_SALTBYTES);
    put_number(header + OPERATIONS_AT, OPERATIONS);
    put_number(header + KIB_AT, KIB);
    rc = derive_key(passphrase, len, header, key, err);
    if (rc != ERR_NONE) {
        free(b);
        return rc;
    }
    crypto_secretstream_xchacha20poly1305_init_push(&b->stream, header + STREAM_AT, key);
    sodium_memzero(key, sizeof key);
    memcpy(b->header, header, BACKUP_HEADER);
    *backup = b;
    return ERR_NONE;
}

static int check_header(const uint8_t header[BACKUP_HEADER], struct err *err)
{
    uint32_t operations = get_number(header + OPERATIONS_AT);
    uint32_t kib = get_number(header + KIB_AT);

    if (memcmp(header, magic, VERSION_AT) != 0)
        return err_set(err, ERR_INVALID, "this file was not written by agentctl backup");
    if (memcmp(header, magic, SALT_AT) != 0)
        return err_set(err, ERR_VERSION, "this backup is from a newer Covey: install that");
    if (operations < crypto_pwhash_OPSLIMIT_MIN || operations > BACKUP_OPERATIONS_MAX ||
        kib < crypto_pwhash_MEMLIMIT_MIN / 1024 || kib > BACKUP_KIB_MAX)
        return err_set(err, ERR_LIMIT, "this backup is damaged: it asks for %u MiB of memory",
                       (unsigned)(kib / 1024));
    return ERR_NONE;
}

int backup_open(const char *passphrase, size_t len, const uint8_t header[BACKUP_HEADER],
                struct backup **backup, struct err *err)
{
    uint8_t key[crypto_secretstream_xchacha20poly1305_KEYBYTES];
    struct backup *b;
    int rc = check_header(header, err);

    if (rc == ERR_NONE)
        rc = derive_key(passphrase, len, header, key, err);
    if (rc != ERR_NONE)
        return rc;
    b = calloc(1, sizeof *b);
    if (b == NULL) {
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    } else {
        (void)crypto_secretstream_xchacha20poly1305_init_pull(&b->stream, header + STREAM_AT, key);
        memcpy(b->header, header, BACKUP_HEADER);
        *backup = b;
    }
    sodium_memzero(key, sizeof key);
    return rc;
}

void backup_free(struct backup *backup)
{
    if (backup != NULL)
        sodium_memzero(backup, sizeof *backup);
    free(backup);
}

void backup_seal(struct backup *b, const uint8_t *plain, size_t len, bool last, uint8_t *out)
{
    crypto_secretstream_xchacha20poly1305_push(
        &b->stream, out, NULL, plain, len, b->header, sizeof b->header,
        last ? crypto_secretstream_xchacha20poly1305_TAG_FINAL : 0);
}

int backup_unseal(struct backup *b, const uint8_t *sealed, size_t len, uint8_t *out, bool *last)
{
    uint8_t tag;

    if (len < BACKUP_SEAL || len > BACKUP_PIECE + BACKUP_SEAL ||
        crypto_secretstream_xchacha20poly1305_pull(&b->stream, out, NULL, &tag, sealed, len,
                                                   b->header, sizeof b->header) != 0)
        return ERR_AUTH;
    *last = tag == crypto_secretstream_xchacha20poly1305_TAG_FINAL;
    return ERR_NONE;
}
