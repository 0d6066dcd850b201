#include "tools/agentctl/k3s/kube_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <yaml.h>

#include "agent/sys/os_file.h"

static const yaml_char_t *get_scalar(yaml_document_t *document, int id)
{
    const yaml_node_t *node = yaml_document_get_node(document, id);

    return node != NULL && node->type == YAML_SCALAR_NODE ? node->data.scalar.value : NULL;
}

/* The pair of @key in the mapping @id; NULL: there is none. */
static yaml_node_pair_t *find_pair(yaml_document_t *document, int id, const char *key)
{
    const yaml_node_t *node = yaml_document_get_node(document, id);

    if (node == NULL || node->type != YAML_MAPPING_NODE)
        return NULL;
    for (yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         pair < node->data.mapping.pairs.top; pair++) {
        const yaml_char_t *name = get_scalar(document, pair->key);
        if (name != NULL && strcmp((const char *)name, key) == 0)
            return pair;
    }
    return NULL;
}

/* Copies node @id of @from into @to and returns its new id; 0: out of memory. The recursion is as
 * deep as the document that libyaml parsed. */
static int copy_node(yaml_document_t *from, int id,
                     yaml_document_t *to) // NOLINT(misc-no-recursion)
{
    const yaml_node_t *node = yaml_document_get_node(from, id);
    int made = 0;

    if (node->type == YAML_SCALAR_NODE)
        return yaml_document_add_scalar(to, NULL, node->data.scalar.value,
                                        (int)node->data.scalar.length, node->data.scalar.style);
    if (node->type == YAML_SEQUENCE_NODE) {
        made = yaml_document_add_sequence(to, NULL, YAML_BLOCK_SEQUENCE_STYLE);
        for (const yaml_node_item_t *item = node->data.sequence.items.start;
             made != 0 && item < node->data.sequence.items.top; item++) {
            int part = copy_node(from, *item, to);
            if (part == 0 || !yaml_document_append_sequence_item(to, made, part))
                return 0;
        }
        return made;
    }
    made = yaml_document_add_mapping(to, NULL, YAML_BLOCK_MAPPING_STYLE);
    for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
         made != 0 && pair < node->data.mapping.pairs.top; pair++) {
        int key = copy_node(from, pair->key, to);
        int value = key != 0 ? copy_node(from, pair->value, to) : 0;
        if (value == 0 || !yaml_document_append_mapping_pair(to, made, key, value))
            return 0;
    }
    return made;
}

/* Sets @key of the root; false: no memory. */
static bool set_root_key(yaml_document_t *document, const char *key, int value)
{
    yaml_node_pair_t *pair = find_pair(document, 1, key);
    int name;

    if (pair != NULL) {
        pair->value = value;
        return true;
    }
    name = yaml_document_add_scalar(document, NULL, (const yaml_char_t *)key, -1,
                                    YAML_PLAIN_SCALAR_STYLE);
    return name != 0 && yaml_document_append_mapping_pair(document, 1, name, value) != 0;
}

/* The only item of @list in @from replaces the item of the same name in @to, or is appended. */
static bool merge_list(yaml_document_t *from, yaml_document_t *to, const char *list)
{
    int item =
        *yaml_document_get_node(from, find_pair(from, 1, list)->value)->data.sequence.items.start;
    const char *name = (const char *)get_scalar(from, find_pair(from, item, "name")->value);
    int made = copy_node(from, item, to);
    const yaml_node_pair_t *pair = find_pair(to, 1, list);
    const yaml_node_t *node = pair != NULL ? yaml_document_get_node(to, pair->value) : NULL;
    int sequence;

    if (made == 0)
        return false;
    if (node == NULL || node->type != YAML_SEQUENCE_NODE) { /* "clusters: null" is usual */
        sequence = yaml_document_add_sequence(to, NULL, YAML_BLOCK_SEQUENCE_STYLE);
        return sequence != 0 && yaml_document_append_sequence_item(to, sequence, made) != 0 &&
               set_root_key(to, list, sequence);
    }
    for (yaml_node_item_t *old = node->data.sequence.items.start;
         old < node->data.sequence.items.top; old++) {
        const yaml_node_pair_t *name_pair = find_pair(to, *old, "name");
        const yaml_char_t *old_name = name_pair != NULL ? get_scalar(to, name_pair->value) : NULL;
        if (old_name != NULL && strcmp((const char *)old_name, name) == 0) {
            *old = made;
            return true;
        }
    }
    return yaml_document_append_sequence_item(to, pair->value, made) != 0;
}

static bool merge_documents(yaml_document_t *from, yaml_document_t *to)
{
    int current = copy_node(from, find_pair(from, 1, "current-context")->value, to);

    return merge_list(from, to, "clusters") && merge_list(from, to, "users") &&
           merge_list(from, to, "contexts") && current != 0 &&
           set_root_key(to, "current-context", current);
}

/* Closes @file. */
static bool load_document(FILE *file, yaml_document_t *document)
{
    yaml_parser_t parser;
    bool loaded = false;

    if (yaml_parser_initialize(&parser)) {
        yaml_parser_set_input_file(&parser, file);
        loaded = yaml_parser_load(&parser, document) != 0;
        yaml_parser_delete(&parser);
    }
    fclose(file);
    return loaded;
}

/* Frees @document. */
static bool dump_document(FILE *file, yaml_document_t *document)
{
    yaml_emitter_t emitter;
    bool written;

    if (!yaml_emitter_initialize(&emitter)) {
        yaml_document_delete(document);
        return false;
    }
    yaml_emitter_set_output_file(&emitter, file);
    yaml_emitter_set_width(&emitter, -1);
    written = yaml_emitter_open(&emitter) && yaml_emitter_dump(&emitter, document) &&
              yaml_emitter_close(&emitter);
    yaml_emitter_delete(&emitter);
    return written;
}

/* Replaces @path atomically, with mode 0600, by @document, which is freed, or if that is NULL by
 * @text. */
static int replace_file(const char *path, const char *text, yaml_document_t *document,
                        struct err *err)
{
    struct os_replacement file;
    FILE *out;
    bool written;
    int rc;

    if (document == NULL)
        return os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, err);
    rc = os_file_begin(&file, AT_FDCWD, path, 0600, err);
    if (rc != ERR_NONE) {
        yaml_document_delete(document);
        return rc;
    }
    out = fdopen(dup(file.fd), "w");
    written = out != NULL && dump_document(out, document);
    if (out != NULL && fclose(out) == 0 && written)
        return os_file_commit(&file, OS_VOLATILE, err);
    os_file_abort(&file);
    return err_errno(err, ERR_IO, errno, "write %s", path);
}

int kube_file_merge(const char *path, char *text, struct err *err)
{
    FILE *file = fopen(path, "re");
    yaml_document_t existing, added;
    const yaml_node_t *root;
    bool merged;

    if (file == NULL && errno != ENOENT)
        return err_errno(err, ERR_IO, errno, "read %s", path);
    if (file == NULL)
        return replace_file(path, text, NULL, err);
    if (!load_document(file, &existing))
        return err_set(err, ERR_INVALID, "%s is not valid YAML: fix it, or move it away", path);
    root = yaml_document_get_root_node(&existing);
    if (root == NULL || root->type != YAML_MAPPING_NODE) {
        bool empty = root == NULL;
        yaml_document_delete(&existing);
        return empty
                   ? replace_file(path, text, NULL, err)
                   : err_set(err, ERR_INVALID, "%s is not a valid kubeconfig: move it away", path);
    }
    file = fmemopen(text, strlen(text), "r");
    merged = file != NULL && load_document(file, &added);
    if (merged) {
        merged = merge_documents(&added, &existing);
        yaml_document_delete(&added);
    }
    if (!merged) {
        yaml_document_delete(&existing);
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    return replace_file(path, text, &existing, err);
}
