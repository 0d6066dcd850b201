/* Members of releases before 0.5, which judge whole commits and say so only in the record "commit".
 * Beside them all candidates are one group (rule 4 of revisions.h), so their word on a commit
 * counts for each of its candidates. */
#ifndef COVEY_CORE_COMMIT_OLDER_H
#define COVEY_CORE_COMMIT_OLDER_H

#include "agent/core/commit/exchange.h"

bool older_is_peer(const struct commits *commits, const struct peer *peer);
bool older_is_member(const struct commits *commits); /* any */
bool older_has_proven(const struct peer *peer);      /* the commit that it runs */
/* Whether a member is before 0.6, and so cannot read the record "progress". */
bool older_lacks_progress(const struct commits *commits);
/* A member before 0.6 answers no question about a release. */
bool older_lacks_releases(const struct commits *commits, const struct peer *peer);

void older_merge(struct commits *commits);
struct peer_progress older_progress(const struct commits *commits, const struct peer *peer,
                                    const struct group *group);
/* Whether the place of the commit that @peer runs is needed, although the head is past it. */
bool older_needs_place(const struct commits *commits, const struct peer *peer, const char *commit);
void older_publish_built(struct commits *commits, const char *commit);

/* The bad commit that a present peer still runs or prepares, having missed its mark; or NULL. */
const char *older_find_missed(const struct commits *commits);

#endif
