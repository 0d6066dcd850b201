/* The list of all data folders and their copies, for agentctl data and the status page. Pure.
 *
 * Each node reports what is on its disk (os_inventory.h):
 *
 *   {"nodeId": ID, "entries": [ENTRY], "operations": [{"name", "type", "step", ...}]}
 *   ENTRY = {"name": INSTANCE, "kind", "id", "path", "folder": ID, "time", "bytes",
 *            "partial": true if it has more bytes, "damaged", "empty": it has no files,
 *            "emptied": it had some,
 *            "verification": {"time", "copy", "problem"}, on the newest copy of a folder,
 *            "file": {"type": "file" | "dir" | "symlink", "bytes", "modified"}, if one was asked
 * for}
 *
 * "kind" is "folder" (STATE/instances), "aside", or "files" or "dump" for a copy. Any other kind,
 * such as a volume of k3s, is a folder in use that belongs to something other than a workload.
 *
 * The list has one item for each name:
 *
 *   {"name", "kind", "workload", "data": "keep" | "scratch" | "unset" | "-",
 *    "backup": "none" | "files" | "stop" | "dump", "node", "folder", "bytes", "partial",
 *    "state": "in use" | "waiting" | "unused" | "orphaned", "note": what to do, or "",
 *    "claim": {"nodeId", "epoch", "renamed"}, "nodes": [where it may run now], "off",
 *    "filesOn": the node that last had files of an instance without a claim, "operation",
 *    "dumpNode": where backup.exec runs, "backupOverdue", "lastBackup": a time,
 *    "lastVerified": a time, or "verificationProblem" if the last test restore has failed,
 *    "copies": [ENTRY], "others": [ENTRY]}
 *
 * An item may also have "offsite" (the cluster has off-site backups), "dumpsOf" (the instance that
 * this job backs up), "awaitedBy" (a renamed instance) and "needed" (its folders must not be
 * deleted), and "beforeUpdate" as in its manifest.
 * Its claim has "unpinned" if the manifest would let it run on another node.
 *
 * "others" are the folders that are not in use. Both arrays are sorted newest first, and their
 * entries also have "node". A copy whose test restore has failed has "problem". */
#ifndef COVEY_DATA_LISTING_H
#define COVEY_DATA_LISTING_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct listing_copy {
    const char *name, *from, *kind, *id, *folder;
    int64_t time; /* Unix seconds */
    uint64_t bytes;
    bool damaged;
};

/* The ENTRY of a copy, and a "time". NULL: out of memory. */
json_t *listing_copy_entry(const struct listing_copy *copy);
json_t *listing_time(int64_t seconds);

/* @expected has one item for each instance that the desired state or a claim names, with the
 * members up to "folder", "claim", "nodes", "off" and "reason" (why it does not run); "node" is
 * that of the claim, or else where the instance runs. @answers is [{node, answer} or {node,
 * problem}]. Instances without data are left out unless @all is set. Returns {"items": [...],
 * "nodes": [that have answered], "problems": [{node, problem}]}, or NULL without memory. */
json_t *listing_make(const json_t *expected, const json_t *answers, bool all);

/* Returns the newest undamaged copy of the folder that @item uses (borrowed), or NULL. Copies on
 * the node @except do not count; it may be NULL. */
const json_t *listing_newest_copy(const json_t *item, const char *except);

/* Returns the newest of "others" that is a version of @item's folder and is newer than its newest
 * copy, if that copy is a dump (borrowed); or NULL. */
const json_t *listing_newer_folder(const json_t *item);

#endif
