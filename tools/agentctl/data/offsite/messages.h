/* Reads the error messages of restic 0.14 to 0.18. Its exit status does not tell them apart, and
 * before 0.18 neither "check" nor "restore" has JSON. Pure. A set is a JSON object. */
#ifndef COVEY_AGENTCTL_OFFSITE_MESSAGES_H
#define COVEY_AGENTCTL_OFFSITE_MESSAGES_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"

#define MESSAGE_RETRYING "returned error, retrying after "
#define MESSAGE_SEPARATOR ": " /* after a path, and between the parts of an error */
#define RESTIC_ID_LEN 64       /* hexadecimal digits of a SHA-256 */

/* ERR_NOSPACE, ERR_BUSY (a lock), ERR_CORRUPT, or else ERR_IO. With @is_one_read, restic was to
 * read one blob, so a file that is missing or too short is damage too. */
int messages_classify(const char *messages, bool is_one_read);

/* Adds to the set @ids each id of @length digits that follows @prefix. */
void messages_find_ids(const char *messages, const char *prefix, size_t length, json_t *ids);

/* Adds the packs that "restic check" has found damaged or missing to the set @packs, and the first
 * ten digits of such snapshots to @snapshots. Errors: ERR_IO (a pack could not be read for another
 * reason, such as the network). */
int messages_find_damaged(const char *messages, json_t *packs, json_t *snapshots, struct err *err);

/* Adds the paths that "restic restore" could not read to the set @paths, as true. A path may itself
 * contain the separator: @known is the set of the snapshot's paths that do. That set lacks names
 * that are not UTF-8, so if none of it fits, each longer reading is added too, as false. Errors:
 * ERR_IO (a file has failed for another reason than damage). */
int messages_find_unrestored(const char *messages, const json_t *known, json_t *paths,
                             struct err *err);

#endif
