/* Compares a version with a range as npm, PEP 440 and Poetry write it: ">=3.10,<3.13", "^20
 * || 22.x",
 * "~=3.11.2" or "18 - 20". A version with fewer parts stands for all that begin with it. Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_VERSION_RANGE_H
#define COVEY_AGENTCTL_MANIFEST_VERSION_RANGE_H

#define VERSION_PARTS 3

/* From best to worst. A version between two alternatives is too new. */
enum version_fit { VERSION_FITS, VERSION_TOO_NEW, VERSION_TOO_OLD, VERSION_UNREADABLE };

/* Only the first @parts numbers of @version count, from 1 to VERSION_PARTS: with 2, "3.11.2" fits
 * if any 3.11 does. */
enum version_fit version_check_range(const char *version, const char *range, int parts);

#endif
