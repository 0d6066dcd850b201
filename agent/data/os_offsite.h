/* What this card remembers about off-site backups. agentctl offsite writes most of it.
 * Errors of each write: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
#ifndef COVEY_DATA_OS_OFFSITE_H
#define COVEY_DATA_OS_OFFSITE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/sys/os_file.h"
#include "proto/base/err.h"

#define OFFSITE_FOLDER "data/offsite" /* in the state directory */
#define OFFSITE_RESTIC "/usr/bin/restic"
#define OFFSITE_INDEX OFFSITE_FOLDER "/index"     /* of the snapshots, in JSON */
#define OFFSITE_REQUEST OFFSITE_FOLDER "/request" /* a restore that must be finished */

bool os_offsite_has_request(const char *state_dir);

/* In Unix seconds; 0: this card has made no complete backup to @repository. */
int64_t os_offsite_read_last(const char *state_dir, const char *repository);
int os_offsite_write_last(const char *state_dir, const char *repository, int64_t time,
                          struct err *err);

/* The digest of the settings with which the last attempt has succeeded, written in hexadecimal. It
 * is "", and read as 0, from the start of an attempt until its success. */
uint64_t os_offsite_read_proven(const char *state_dir);
int os_offsite_write_proven(const char *state_dir, const char *digest, struct err *err);

/* Why the last attempt has failed. False, and "" to write: it has succeeded. */
bool os_offsite_read_problem(const char *state_dir, char *problem, size_t size);
int os_offsite_write_problem(const char *state_dir, const char *problem,
                             enum os_durability durability, struct err *err);

enum offsite_damage {
    OFFSITE_WHOLE,
    OFFSITE_MENDING, /* a repair has begun */
    OFFSITE_LACKING, /* it has left snapshots that lack files */
};

enum offsite_damage os_offsite_read_damage(const char *state_dir);
int os_offsite_write_damage(const char *state_dir, enum offsite_damage damage, struct err *err);

/* Where restore --identity has found the repository, until the next backup succeeds. False,
 * and "" to write: nowhere. */
bool os_offsite_read_recovered(const char *state_dir, char *repository, size_t size);
int os_offsite_write_recovered(const char *state_dir, const char *repository, struct err *err);

#endif
