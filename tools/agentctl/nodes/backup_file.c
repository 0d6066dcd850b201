#include "tools/agentctl/nodes/backup_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "proto/base/unicode.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/repository/files/secret_file.h"

/* ---- the passphrase ---- */

int passphrase_prompt(const char *question, char line[BACKUP_PASSPHRASE_MAX + 2], struct err *err)
{
    struct termios shown;
    struct termios hidden;
    bool read;

    if (tcgetattr(STDIN_FILENO, &shown) != 0)
        return err_errno(err, ERR_IO, errno, "ask for the passphrase");
    hidden = shown;
    hidden.c_lflag &= ~(tcflag_t)ECHO;
    hidden.c_lflag |= ICANON | ECHONL;
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
    fprintf(stderr, "%s: ", question);
    read = fgets(line, BACKUP_PASSPHRASE_MAX + 2, stdin) != NULL;
    (void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &shown);
    return read ? ERR_NONE : err_set(err, ERR_INVALID, "no passphrase was given");
}

static int prompt_passphrase(bool twice, char **text, size_t *len, struct err *err)
{
    char again[BACKUP_PASSPHRASE_MAX + 2] = "";
    char *line = calloc(1, BACKUP_PASSPHRASE_MAX + 2);
    int rc = ERR_NONE;

    if (line == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = passphrase_prompt("Passphrase of the backup", line, err);
    if (rc == ERR_NONE && twice)
        rc = passphrase_prompt("Repeat the passphrase", again, err);
    if (rc == ERR_NONE && twice && strcmp(line, again) != 0)
        rc = err_set(err, ERR_INVALID, "the two passphrases do not match");
    keys_wipe(again, sizeof again);
    if (rc != ERR_NONE) {
        secret_free(line, BACKUP_PASSPHRASE_MAX + 2);
        return rc;
    }
    *text = line;
    *len = strlen(line);
    return ERR_NONE;
}

int passphrase_read(const char *file, bool twice, char **text, size_t *len, struct err *err)
{
    const size_t file_max = 2 * (BACKUP_PASSPHRASE_MAX + sizeof "\r\n"); /* in UTF-16 */
    const char *oddity = NULL;
    int rc =
        file == NULL && isatty(STDIN_FILENO)
            ? prompt_passphrase(twice, text, len, err)
            : secret_file_read_text(file != NULL ? file : "-", file_max, text, len, &oddity, err);
    size_t line, least = BACKUP_PASSPHRASE_MIN;

    if (rc != ERR_NONE)
        return rc;
    if (!twice && oddity != NULL)
        least -= strlen(UTF8_BOM); /* see read_with_bom */
    line = strcspn(*text, "\r\n");
    secret_warn_of_blanks("passphrase", *text, line);
    if (line >= least && line <= BACKUP_PASSPHRASE_MAX) {
        keys_wipe(*text + line, *len - line);
        *len = line;
        return ERR_NONE;
    }
    secret_free(*text, *len);
    *text = NULL;
    return err_set(err, ERR_INVALID, "the passphrase must be one line of %d to %d characters",
                   BACKUP_PASSPHRASE_MIN, BACKUP_PASSPHRASE_MAX);
}

/* ---- writing ---- */

static int write_bytes(FILE *out, const void *data, size_t len, struct err *err)
{
    if (fwrite(data, 1, len, out) == len)
        return ERR_NONE;
    return err_errno(err, ERR_IO, errno, "write the backup");
}

int backup_write_begin(struct backup_writer *writer, FILE *out, const char *passphrase, size_t len,
                       struct err *err)
{
    uint8_t header[BACKUP_HEADER];
    int rc;

    writer->out = out;
    writer->backup = NULL;
    writer->used = 0;
    if (passphrase == NULL)
        return ERR_NONE;
    rc = backup_create(passphrase, len, header, &writer->backup, err);
    return rc == ERR_NONE ? write_bytes(out, header, sizeof header, err) : rc;
}

static int seal_piece(struct backup_writer *writer, bool last, struct err *err)
{
    uint8_t sealed[BACKUP_PIECE + BACKUP_SEAL];
    size_t len = writer->used;

    writer->used = 0;
    if (writer->backup == NULL)
        return write_bytes(writer->out, writer->piece, len, err);
    backup_seal(writer->backup, writer->piece, len, last, sealed);
    return write_bytes(writer->out, sealed, len + BACKUP_SEAL, err);
}

int backup_write(struct backup_writer *writer, const void *data, size_t len, struct err *err)
{
    const uint8_t *from = data;
    int rc = ERR_NONE;

    while (len > 0 && rc == ERR_NONE) {
        size_t available = BACKUP_PIECE - writer->used;
        size_t part = len < available ? len : available;
        memcpy(writer->piece + writer->used, from, part);
        writer->used += part;
        from += part;
        len -= part;
        if (writer->used == BACKUP_PIECE)
            rc = seal_piece(writer, false, err);
    }
    return rc;
}

int backup_write_end(struct backup_writer *writer, bool good, struct err *err)
{
    int rc = ERR_NONE;

    if (good)
        rc = seal_piece(writer, true, err);
    if (good && rc == ERR_NONE && fflush(writer->out) != 0)
        rc = err_errno(err, ERR_IO, errno, "write the backup");
    backup_free(writer->backup);
    keys_wipe(writer->piece, sizeof writer->piece);
    return rc;
}

/* ---- reading ---- */

/* The beginning of a backup, which is kept for a second passphrase. */
struct start {
    uint8_t header[BACKUP_HEADER];
    uint8_t sealed[BACKUP_PIECE + BACKUP_SEAL];
    size_t len;
};

/* After ERR_AUTH, nothing was read and @start is unchanged. */
static int read_pieces(FILE *in, struct start *start, const char *passphrase, size_t passphrase_len,
                       struct archive_reader *reader, struct err *err)
{
    uint8_t plain[BACKUP_PIECE];
    struct backup *backup = NULL;
    bool first = true;
    bool last = false;
    int rc = backup_open(passphrase, passphrase_len, start->header, &backup, err);

    while (rc == ERR_NONE && !last) {
        size_t len = first ? start->len : fread(start->sealed, 1, sizeof start->sealed, in);
        if (len < BACKUP_SEAL)
            rc = err_set(err, ERR_CORRUPT, "the backup is incomplete: it was cut off");
        else if (backup_unseal(backup, start->sealed, len, plain, &last) != ERR_NONE)
            rc = first ? err_set(err, ERR_AUTH,
                                 "cannot decrypt the backup: the passphrase is wrong, or the file "
                                 "is incomplete")
                       : err_set(err, ERR_CORRUPT, "the backup is damaged, or was cut off");
        else
            rc = archive_read(reader, plain, len - BACKUP_SEAL, err);
        first = false;
    }
    keys_wipe(plain, sizeof plain);
    backup_free(backup);
    if (rc == ERR_NONE && (!reader->ended || fgetc(in) != EOF))
        rc = err_set(err, ERR_CORRUPT, "the backup is damaged at its end");
    return rc;
}

/* Releases up to 0.5 took the byte order mark of a passphrase's file as part of the passphrase. */
static int read_with_bom(FILE *in, struct start *start, const char *passphrase, size_t len,
                         struct archive_reader *reader, struct err *err)
{
    char marked[sizeof UTF8_BOM + BACKUP_PASSPHRASE_MAX];
    int rc;

    snprintf(marked, sizeof marked, UTF8_BOM "%.*s", (int)len, passphrase);
    rc = read_pieces(in, start, marked, strlen(marked), reader, err);
    keys_wipe(marked, sizeof marked);
    return rc;
}

static int read_plain(FILE *in, struct archive_reader *reader, struct err *err)
{
    uint8_t piece[BACKUP_PIECE];
    size_t len = sizeof piece;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && len == sizeof piece) {
        len = fread(piece, 1, sizeof piece, in);
        rc = archive_read(reader, piece, len, err);
    }
    keys_wipe(piece, sizeof piece);
    return rc == ERR_NONE && !reader->ended ? err_set(err, ERR_CORRUPT, "the backup was cut off")
                                            : rc;
}

int backup_read(FILE *in, const char *passphrase, size_t len, struct archive_reader *reader,
                struct err *err)
{
    struct start start;
    int rc;

    if (passphrase == NULL)
        return read_plain(in, reader, err);
    if (fread(start.header, 1, sizeof start.header, in) != sizeof start.header)
        return err_set(err, ERR_INVALID, "this file is not a backup from agentctl backup");
    start.len = fread(start.sealed, 1, sizeof start.sealed, in);
    rc = read_pieces(in, &start, passphrase, len, reader, err);
    return rc == ERR_AUTH ? read_with_bom(in, &start, passphrase, len, reader, err) : rc;
}
