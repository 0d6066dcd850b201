/* Comparing, moving and removing the entries of a layer that is not mounted. The *companions* of a
 * SQLite database are its -wal, -journal and -shm files. Every call blocks. */
#ifndef COVEY_OVERLAY_OS_ENTRY_H
#define COVEY_OVERLAY_OS_ENTRY_H

#include "agent/supervisor/overlay/os_layer.h"

/* Finds the path of @entry below @top, which may be -1. If it is missing, @twin's mode is 0. Call
 * os_entry_close in either case. */
void os_entry_find(int top, const struct tree_entry *entry, struct tree_entry *twin);
void os_entry_close(const struct tree_entry *twin);

/* Opens a regular file for reading. Returns -1 for anything else. */
int os_entry_open(const struct tree_entry *entry);

/* Whether both are files or links with the same content. False if one cannot be read. */
bool os_entry_equals(const struct tree_entry *a, const struct tree_entry *b);

bool os_entry_is_program(const struct tree_entry *entry); /* compiled, or a script with #! */
bool os_entry_is_opaque(const struct tree_entry *entry);  /* a directory with LAYER_OPAQUE */
bool os_entry_is_database(const struct tree_entry *entry);
bool os_entry_is_companion(const struct tree_entry *entry);
bool os_entry_has_log(const struct tree_entry *entry); /* a -wal or -journal that is not empty */

/* Hides the companions that the directory @build has and the database @entry has not. SQLite would
 * apply a committed log to the program's database. Errors: ERR_IO, ERR_NOSPACE. */
int os_entry_hide_companions(const struct tree_entry *entry, int build, struct err *err);

/* These three take the companions first, so that a call after a power cut completes the work.
 * Errors: ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_entry_remove(const struct tree_entry *entry, struct err *err);
int os_entry_move(const struct tree_entry *entry, int to_dir, struct err *err);
/* Moves it to OVERLAY_REPLACED/@label/PATH in @home; if that exists, to @label.2 and so on. */
int os_entry_set_aside(const struct tree_entry *entry, int home, const char *label,
                       struct err *err);

/* Adds its path to a list of struct overlay_conflicts. */
void os_entry_list(const struct tree_entry *entry, char names[OVERLAY_NAMES_MAX]);

/* Removes the empty ones among the directories @paths below @top, the last one first. Each path
 * ends with a zero byte. */
void os_entry_prune(int top, const struct text *paths);

#endif
