/* The packages in a layer that is not mounted (overlay_is_package). Every call blocks. */
#ifndef COVEY_OVERLAY_OS_PACKAGE_H
#define COVEY_OVERLAY_OS_PACKAGE_H

#include "agent/supervisor/overlay/os_layer.h"

/* Sets .hides_pushed and .has_database for the layer's directory or whiteout @own. */
void os_package_inspect(const struct tree_entry *own, struct overlay_package *package);

/* Whether two builds have the same package, apart from the patterns @caches. False if either lacks
 * it, or cannot be read. */
bool os_package_equals(const struct tree_entry *a, const struct tree_entry *b, const char *caches);

/* Makes those directories in the open @folder opaque that the directory @base has too. Errors:
 * ERR_IO. */
int os_package_mark_replaced(int folder, const struct tree_entry *base, struct err *err);

#endif
