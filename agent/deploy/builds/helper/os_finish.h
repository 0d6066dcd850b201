/* Changes to the files of a result, made while no command runs. */
#ifndef COVEY_BUILDS_HELPER_OS_FINISH_H
#define COVEY_BUILDS_HELPER_OS_FINISH_H

#include "agent/deploy/builds/helper/os_job.h"

#define SCRIPT_BYTES_MAX (4 << 20) /* a larger script keeps its line ends */

/* Makes the scripts and ELF programs in @folder executable, because Windows and zip files lose that
 * bit. With @are_sources, also removes CRLF and byte order marks from scripts, backdates compiled
 * files, and notes links that leave the folder. Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT,
 * ERR_NOMEM. */
int finish_programs(struct job *job, const char *folder, bool are_sources, struct err *err);

/* Takes the result away from the build's user, makes it readable for all, and syncs it. Errors:
 * ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int finish_result(const struct job *job, uint64_t *bytes, struct err *err);

#endif
