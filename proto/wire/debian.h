/* An operating system, as far as it decides which data a node can open
 * (docs/design/data-formats.md). Its text is "12 64": Debian's release and the word size. That is
 * the value of two records, and the content of a file:
 *
 *   "debian"           the author's own
 *   "debian/INSTANCE"  that of the author's data folder, if it is another one
 *   .covey-debian      in a data folder: the system whose program has last opened it */
#ifndef COVEY_WIRE_DEBIAN_H
#define COVEY_WIRE_DEBIAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DEBIAN_KEY "debian"
#define DEBIAN_FILE ".covey-debian"
#define DEBIAN_RELEASE_MAX 999
#define DEBIAN_TEXT 32 /* bytes of either text, terminating zero included */

struct debian { /* all zero: it is not known */
    uint16_t release;
    uint16_t bits; /* 32 or 64 */
};

/* Reads "12 64", after which a newline may follow. Anything else is an unknown system. */
struct debian debian_parse(const char *text, size_t len);
size_t debian_format(struct debian system, char text[DEBIAN_TEXT]); /* returns the length */

/* Writes "Debian 12", or "32-bit Debian 12" if @other has another word size. Returns @text. */
const char *debian_describe(struct debian system, struct debian other, char text[DEBIAN_TEXT]);

/* Whether both are known, and are not the same. */
bool debian_differs(struct debian a, struct debian b);
/* Whether both are known, and @a has an earlier release than @b, or the same with fewer bits. */
bool debian_is_older(struct debian a, struct debian b);

#endif
