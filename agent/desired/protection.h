/* What a change of commit does to the passwords and allowed networks of Routes. Pure. */
#ifndef COVEY_DESIRED_PROTECTION_H
#define COVEY_DESIRED_PROTECTION_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"

/* Appends a line "file:line: …" for each workload that @next lets more clients reach than @before,
 * which may be NULL, or whose password is no longer encrypted. */
void protection_report(const struct desired *before, const struct desired *next,
                       struct text *lines);

/* Likewise for each workload with "listen: all" whose ports a Route closes for the first time. */
void protection_report_closed_ports(const struct desired *before, const struct desired *next,
                                    struct text *lines);

/* Likewise for each Route whose list of users changes if @earlier replaces @current, which may be
 * NULL. */
void protection_report_earlier_users(const struct desired *current, const struct desired *earlier,
                                     struct text *lines);

/* Whether a workload of @app would lose protection, or get other users, if @next replaced @before.
 */
bool protection_is_lost(const struct desired *before, const struct desired *next, const char *app);

/* Whether the own network policy of a workload of @app would then allow more. */
bool protection_loosens_policy(const struct desired *before, const struct desired *next,
                               const char *app);

/* Call it when @desired runs instead of the rolled-back commit @failed. A workload that would lose
 * protection, or get earlier passwords back, keeps its Routes of @failed. Takes over @failed.
 * Errors: ERR_NOMEM, which leaves @desired unchanged. */
int protection_keep(struct desired *desired, struct desired *failed);

#endif
