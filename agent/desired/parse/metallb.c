#include "agent/desired/parse/metallb.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/parse/files.h"
#include "agent/desired/yaml/formats.h"

#define KIND "IPAddressPool"

/* Parses a CIDR such as "192.168.1.240/28", leaving out addresses that end in 0 or 255. */
static bool read_network(const char *address, const char *prefix, struct addr *first,
                         struct addr *last)
{
    char *end;
    long bits = strtol(prefix, &end, 10);

    if (*end != '\0' || bits < 16 || bits > 32 || !format_read_ipv4(address, first))
        return false;
    *last = *first;
    for (; bits < 32; bits++) {
        first->ip[bits / 8] &= (uint8_t) ~(0x80U >> (bits % 8));
        last->ip[bits / 8] |= (uint8_t)(0x80U >> (bits % 8));
    }
    if (first->ip[3] == 0)
        first->ip[3] = 1;
    if (last->ip[3] == 255)
        last->ip[3] = 254;
    return memcmp(first->ip, last->ip, 4) <= 0;
}

static bool read_range(const char *text, struct addr *first, struct addr *last)
{
    char plain[40], *slash;
    size_t used = 0;

    for (; *text != '\0' && used + 1 < sizeof plain; text++)
        if (*text != ' ')
            plain[used++] = *text;
    plain[used] = '\0';
    slash = strchr(plain, '/');
    if (slash == NULL)
        return format_read_pool(plain, first, last);
    *slash = '\0';
    return read_network(plain, slash + 1, first, last);
}

static void record_pool(struct metallb *found, const char *file, const struct tree_node *root)
{
    const struct tree_node *spec = tree_get(root, "spec"), *list = tree_get(spec, "addresses");

    if (strcmp(tree_text(spec, "autoAssign"), "false") == 0 ||
        tree_get(spec, "serviceAllocation") != NULL)
        return; /* the pool is reserved for particular Services */
    for (const struct tree_node *range = list != NULL && list->kind == TREE_LIST ? list->first
                                                                                 : NULL;
         range != NULL; range = range->next) {
        if (range->kind != TREE_SCALAR || strstr(range->text, "::") != NULL)
            continue;
        if (found->file == NULL) {
            found->file = file;
            found->line = range->line;
            if (!read_range(range->text, &found->first, &found->last))
                found->first.family = 0;
        } else if (found->file == file) {
            found->more = true;
        } else {
            found->other = file;
        }
    }
}

void metallb_scan(struct metallb *found, const struct desired_file *file)
{
    const struct tree_document *document = NULL;
    struct arena trees = {0};
    bool has_pool = false;

    if (memmem(file->data, file->size, "kind: " KIND, strlen("kind: " KIND)) == NULL ||
        files_has_line(file->data, file->size, "kind: CustomResourceDefinition"))
        return;
    if (tree_parse(&trees, file->path, file->data, file->size, &document, NULL) != 0)
        document = NULL;
    for (; document != NULL; document = document->next) {
        if (strcmp(tree_text(document->root, "kind"), KIND) != 0)
            continue;
        has_pool = true;
        record_pool(found, file->path, document->root);
    }
    if (!has_pool) /* a patch, whose result only kustomize knows */
        found->other = file->path;
    arena_free(&trees);
}

int metallb_finish(struct build *build, const struct metallb *found)
{
    struct desired *desired = build->desired;
    char first[ADDR_TEXT] = "FIRST", last[ADDR_TEXT] = "LAST", next[256];

    if (found->file == NULL)
        return 0;
    if (found->first.family != 0) {
        addr_format_ip(&found->first, first);
        addr_format_ip(&found->last, last);
    }
    if (build->cluster_line != 0)
        snprintf(next, sizeof next, "add to spec of " CLUSTER_FILE ": pool: %s-%s", first, last);
    else
        snprintf(next, sizeof next, DESIRED_ADD_CLUSTER("flock", ", spec: {pool: %s-%s}"), first,
                 last);
    if (found->first.family == 0)
        return note_line(
            build, found->file, found->line,
            "MetalLB's pool is not imported, because it is not a plain address range; %s", next);
    if (found->other != NULL)
        return note_line(
            build, found->file, found->line,
            "MetalLB's pool is not imported, because %.120s may change it; if it is correct, %s",
            found->other, next);
    desired->pool_place = build_text(build, build->arena, "%s:%d", found->file, found->line);
    desired->pool_first = found->first;
    desired->pool_last = found->last;
    if (!found->more)
        return 0;
    return note_line(
        build, found->file, found->line,
        "only this first range of MetalLB is imported; to confirm it or choose another, %s", next);
}
