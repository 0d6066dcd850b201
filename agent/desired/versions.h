/* Mixed versions: which Covey knows which parts of a document.
 *
 * An agent rejects a commit with a field that it does not know and keeps running the previous one.
 * So every field, kind and value is marked in its table (yaml/schema.h) with the schema version
 * that introduced it, and a commit is accepted only when all members know what it uses. Pure. */
#ifndef COVEY_DESIRED_VERSIONS_H
#define COVEY_DESIRED_VERSIONS_H

#include <stddef.h>

#include "agent/desired/desired.h"
#include "proto/base/advice.h"
#include "proto/base/text.h"

/* The schema version of Covey MAJOR.MINOR is MAJOR * 100 + MINOR. A release that adds to the
 * documents adds a line here and raises the version in CMakeLists.txt. The marks of versions up to
 * SCHEMA_OLDEST_MEMBER stay, because digests and members of unknown version depend on them. */
enum {
    SCHEMA_0_1 = 1, /* release 0041352 */
    SCHEMA_0_2 = 2, /* release c305fcdb */
    SCHEMA_0_3 = 3, /* release b39fcf96 */
    SCHEMA_0_4 = 4, /* release 27ad2f3c */
    SCHEMA_0_5 = 5, /* release 0377163a */
    SCHEMA_0_6 = 6, /* release d4d9c1c1 */
    SCHEMA_0_7 = 7, /* release 36ec00ab */
    SCHEMA_0_8 = 8,
    SCHEMA_CURRENT = SCHEMA_0_8,
    SCHEMA_OLDEST_MEMBER = SCHEMA_0_7, /* that this release works beside */
};

#define VERSIONS_MEMBERS_MAX 8 /* outdated members that an error names */
#define VERSIONS_TEXT_MAX 24   /* bytes of a version, terminating zero included */

struct outdated_member {
    char name[NODE_NAME_MAX + 1];    /* "": no agent answered, so no member's version is known */
    char version[VERSIONS_TEXT_MAX]; /* "": unknown */
    unsigned schema;
};

/* The members whose schema version is below SCHEMA_CURRENT, dead ones included. {0}: none. */
struct outdated_members {
    struct outdated_member items[VERSIONS_MEMBERS_MAX];
    size_t count;
};

/* The schema version of a program or package version such as "0.2.0" or "0.2.0.512~deb12u1". Any
 * other text counts as SCHEMA_0_1. */
unsigned versions_schema(const char *version);

/* Whether @version is before SCHEMA_OLDEST_MEMBER. False for a text that is no version. */
bool versions_is_too_old(const char *version);

/* Says that the member @name runs @version, which is too old, and which version to install. */
void versions_describe_too_old(const char *name, const char *version, struct problem *problem);

/* Checks that the member @name, with @version, is not too old. Errors: ERR_VERSION. */
int versions_check_age(const char *name, const char *version, struct err *err);

/* The same for all @members. One that is too old would never learn of a commit. */
int versions_check_ages(const struct outdated_members *members, struct err *err);

/* Adds a member if it is outdated. A full list keeps the oldest members. */
void versions_add_member(struct outdated_members *members, const char *name, const char *version,
                         unsigned schema);

/* Checks that all @members know everything that @next uses. A member of unknown version is assumed
 * to know what @before (may be NULL) uses, because that was checked when it was pushed. *@report is
 * as in desired_parse. Errors: ERR_VERSION, ERR_NOMEM. */
int versions_check_members(const struct desired *before, const struct desired *next,
                           const struct outdated_members *members, char **report, struct err *err);

/* Checks that Covey @version is not too old, and knows everything that @desired (may be NULL) uses.
 * Errors: ERR_VERSION. */
int versions_check_downgrade(const struct desired *desired, const char *version, struct err *err);

#endif
