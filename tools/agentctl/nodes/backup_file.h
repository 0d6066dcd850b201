/* Reads and writes the file of agentctl backup and restore, in the formats of proto/keys/backup.h
 * and archive.h, and reads its passphrase. */
#ifndef COVEY_AGENTCTL_ADMIN_BACKUP_FILE_H
#define COVEY_AGENTCTL_ADMIN_BACKUP_FILE_H

#include <stdbool.h>
#include <stdio.h>

#include "proto/keys/archive.h"
#include "proto/keys/backup.h"

#define BACKUP_PUSHERS ".ssh" /* holds the keys of agentctl ssh-key, in the state directory */

/* Reads one line from @file, or from standard input if @file is NULL. On a terminal it prompts
 * without echo, a second time if @twice. Free *@text with secret_free. Errors: ERR_INVALID (too
 * short, or the two entries differ), ERR_IO. */
int passphrase_read(const char *file, bool twice, char **text, size_t *len, struct err *err);

/* Asks @question on the terminal and reads one line without echo. Errors: ERR_INVALID, ERR_IO. */
int passphrase_prompt(const char *question, char line[BACKUP_PASSPHRASE_MAX + 2], struct err *err);

/* For agentctl offsite, whose repository encrypts and deduplicates: these write and read the
 * archive unencrypted, and with the claims of the data folders. The second restores only to a card
 * that is in no cluster and has no data; with @in NULL it only checks that. */
struct context;
int backup_node_plain(const struct context *context, const char *path, struct err *err);
int restore_node_plain(const struct context *context, FILE *in, struct err *err);

/* Unpacks such an archive into the new @folder. */
int restore_node_into(const char *folder, FILE *in, struct err *err);

/* Records the time of a backup, for agentctl doctor and the status summary. */
void backup_note(const char *state_dir);

struct backup_writer {
    FILE *out;
    struct backup *backup;
    size_t used;
    uint8_t piece[BACKUP_PIECE];
};

/* With @passphrase NULL, this and backup_read handle the plain archive. */
int backup_write_begin(struct backup_writer *writer, FILE *out, const char *passphrase, size_t len,
                       struct err *err);
int backup_write(struct backup_writer *writer, const void *data, size_t len, struct err *err);
/* Writes the last piece if there was no error so far (@good), and releases @writer in either case.
 */
int backup_write_end(struct backup_writer *writer, bool good, struct err *err);

/* Decrypts all of @in and passes it to @reader. Errors: ERR_AUTH (wrong passphrase), ERR_CORRUPT
 * (the file is damaged or truncated), and those of backup_open and of @reader's callbacks. */
int backup_read(FILE *in, const char *passphrase, size_t len, struct archive_reader *reader,
                struct err *err);

/* agentctl restore FILE. Returns the exit status. */
int restore_node(const struct context *context, int argc, char **argv);

#endif
