/* The recovery sheet: the destination and its credentials, as the text that the owner keeps. Pure.
 * In memory it is {"repository", "secret"}, with the keys of agent/desired/offsite.h. */
#ifndef COVEY_AGENTCTL_OFFSITE_SHEET_H
#define COVEY_AGENTCTL_OFFSITE_SHEET_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define SHEET_MAX 16384 /* bytes */
#define SHEET_LABEL_MAX 64

/* The destination usb:LABEL is the repository SHEET_DISKS/LABEL/covey. */
#define SHEET_DISKS "/run/covey-offsite/usb"

/* Adds to @sheet the lines NAME=VALUE and the private SSH key in @text, which has LF line ends.
 * Other lines are skipped. Errors: ERR_INVALID, ERR_NOMEM. */
int sheet_parse(const char *text, json_t *sheet, struct err *err);
int sheet_set_destination(json_t *sheet, const char *destination, struct err *err);

/* Whether it has all that its kind of destination needs. Errors: ERR_INVALID. */
int sheet_check(const json_t *sheet, struct err *err);

void sheet_write(const json_t *sheet, struct text *out);

/* Removes from @values what belongs to an S3 key that the secret @given replaces. */
void sheet_drop_replaced(json_t *values, const json_t *given);

/* False: @repository is not on a disk that Covey mounts. */
bool sheet_find_label(const char *repository, char label[SHEET_LABEL_MAX + 1]);

#endif
