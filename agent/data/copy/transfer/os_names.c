/* Gives a receiver's target the names of the sender's instant, and no others. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_look.h"
#include "agent/data/copy/transfer/os_receiver.h"
#include "proto/base/bytes.h"
#include "proto/base/encoding.h"

int receiver_take_names(struct receiver *r, const struct relay_message *message, struct err *err)
{
    uint8_t bytes[RELAY_NAMES_MAX * 8];
    size_t size;

    if (!base64_decode(BASE64_URL, message->text, strlen(message->text), bytes, sizeof bytes,
                       &size) ||
        size % 8 != 0)
        return relay_unexpected(message, err);
    for (size_t at = 0; at < size; at += 8)
        hashes_add(&r->names, get_uint(bytes + at, 8));
    r->has_names = true;
    return r->names.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

struct pruning {
    const struct receiver *receiver;
    size_t found;
    const char *below; /* the directory of a scope that is being searched */
};

static int prune_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct pruning *pruning = context;
    char path[PATH_MAX];
    struct stat parent;
    int rc;

    if (hashes_have(&pruning->receiver->names, look_hash_name(entry->path, entry->stat.st_mode))) {
        pruning->found++;
        return ERR_NONE;
    }
    rc = os_path_format(path, err, "%s/%s", pruning->receiver->target, entry->path);
    if (rc == ERR_NONE && os_fstat(entry->dir, &parent) != 0)
        rc = err_errno(err, ERR_IO, errno, "remove %.200s", path);
    if (rc == ERR_NONE && unlinkat(entry->dir, entry->name, 0) != 0)
        rc = os_folder_remove(path, err); /* a directory */
    if (rc != ERR_NONE)
        return rc;
    (void)futimens(entry->dir, (struct timespec[]){parent.st_atim, parent.st_mtim});
    return WALK_SKIP;
}

static int prune_below(void *context, const struct tree_entry *inner, struct err *err)
{
    const struct pruning *pruning = context;
    struct tree_entry entry = *inner;
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", pruning->below, inner->path);

    entry.path = path;
    return rc == ERR_NONE ? prune_entry(context, &entry, err) : rc;
}

/* A scope has all that a changed directory holds. But while that directory was new, an earlier
 * round may have brought files of which the watcher has never learnt. */
static int prune_change(void *context, const struct tree_entry *entry, uint64_t changed_at,
                        struct err *err)
{
    struct pruning *pruning = context;
    struct pruning inner = {pruning->receiver, .below = entry->path};
    int dir, rc = prune_entry(pruning, entry, err);

    if (rc != ERR_NONE || changed_at == 0 || !S_ISDIR(entry->stat.st_mode))
        return rc;
    dir = os_layer_open(entry->dir, entry->name);
    if (dir < 0)
        return err_errno(err, ERR_IO, errno, "open %.200s in the copy", entry->path);
    rc = os_folder_walk(dir, 0, prune_below, &inner, err);
    close(dir);
    pruning->found += inner.found;
    return rc == ERR_NONE ? WALK_SKIP : rc;
}

static int prune_scope(struct pruning *pruning, struct err *err)
{
    const struct receiver *r = pruning->receiver;
    int top = os_layer_open(AT_FDCWD, r->target);
    int rc;

    if (top < 0)
        return err_errno(err, ERR_IO, errno, "open %s", r->target);
    rc = os_scope_walk(top, &r->scope, prune_change, pruning, err);
    close(top);
    return rc;
}

int receiver_apply_names(struct receiver *r, bool is_complete, struct err *err)
{
    struct pruning pruning = {.receiver = r};
    int rc;

    hashes_sort(&r->names);
    rc = r->has_scope ? prune_scope(&pruning, err)
                      : os_folder_walk_path(r->target, 0, prune_entry, &pruning, err);
    if (rc == ERR_NONE && is_complete && pruning.found < r->names.count)
        return err_set(err, ERR_TIMEOUT,
                       "a directory was moved while it was copied. The last whole copy is kept");
    return rc;
}
