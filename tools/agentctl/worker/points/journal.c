#include "tools/agentctl/worker/points/journal.h"

#include <string.h>

#include "tools/agentctl/data/job_order.h"

struct journal_folder *journal_add_folder(struct job_journal *journal, const char *name,
                                          const char *node)
{
    struct journal_folder *folder = &journal->folders[journal->folder_count];

    if (journal->folder_count == RESTORE_PARTS_MAX || !LABEL_COPY(folder->name, name) ||
        !LABEL_COPY(folder->node, node))
        return NULL;
    journal->folder_count++;
    return folder;
}

bool journal_add_database(struct job_journal *journal, const char *name)
{
    if (name == NULL || journal->database_count == RESTORE_PARTS_MAX ||
        !LABEL_COPY(journal->databases[journal->database_count], name))
        return false;
    journal->database_count++;
    return true;
}

struct restore_parts journal_count_parts(const struct job_journal *journal)
{
    return (struct restore_parts){journal->database_count, journal->folder_count,
                                  .has_file = journal->file[0] != '\0'};
}

const struct listing_entry *journal_find_aside(const struct journal_folder *folder,
                                               const struct listing_item *item)
{
    const struct listing_entry *found = NULL;

    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (other->kind == LISTING_ASIDE && strcmp(other->node, folder->node) == 0 &&
            !listing_has_name(folder->others, other->id))
            found = other;
    return found;
}

void journal_free(struct job_journal *journal)
{
    for (size_t i = 0; i < journal->folder_count; i++) {
        json_decref(journal->folders[i].order);
        json_decref(journal->folders[i].source);
        json_decref(journal->folders[i].others);
    }
    json_decref(journal->nodes);
    json_decref(journal->other_apps);
    memset(journal, 0, sizeof *journal);
}

/* ---- writing ---- */

static bool encode_parts(const struct job_journal *journal, json_t *databases, json_t *folders)
{
    bool is_whole = true;

    for (size_t i = 0; i < journal->database_count && is_whole; i++)
        is_whole = json_array_append_new(databases, json_string(journal->databases[i])) == 0;
    for (size_t i = 0; i < journal->folder_count && is_whole; i++) {
        const struct journal_folder *f = &journal->folders[i];
        json_t *json =
            json_pack("{s:s, s:s, s:O*, s:O*, s:O*, s:I, s:b}", "name", f->name, "node", f->node,
                      "order", f->order, "source", f->source, "others", f->others, "epoch",
                      (json_int_t)f->epoch, "isDone", i < journal->progress.installed);

        is_whole = json_array_append_new(folders, json) == 0;
    }
    return is_whole;
}

json_t *journal_encode(const struct job_journal *journal)
{
    const char *const texts[][2] = {{"of", journal->of},
                                    {"ran", journal->ran},
                                    {"release", journal->release},
                                    {"retried", journal->retried},
                                    {"withdrawn", journal->withdrawn}};
    const struct restore_journal *progress = &journal->progress;
    json_t *databases = json_array(), *folders = json_array();
    bool is_whole = encode_parts(journal, databases, folders);
    json_t *json = json_pack("{s:s, s:o, s:o, s:o, s:O*, s:O*, s:I, s:b, s:b}", "id", journal->id,
                             "databases", databases, "folders", folders, "label",
                             label_encode(&journal->label), "nodes", journal->nodes, "others",
                             journal->other_apps, "begun", (json_int_t)progress->begun, "installs",
                             progress->installs, "forward", progress->forward);

    for (size_t i = 0; i < sizeof texts / sizeof texts[0] && is_whole; i++)
        is_whole = texts[i][1][0] == '\0' || job_order_add_text(json, texts[i][0], texts[i][1]);
    if (is_whole && journal->file[0] != '\0')
        is_whole = json_object_set_new(json, "file",
                                       json_pack("{s:s, s:s}", "name", journal->file_instance,
                                                 "path", journal->file)) == 0;
    if (is_whole)
        return json;
    json_decref(json);
    return NULL;
}

/* ---- reading ---- */

static bool decode_folder(json_t *json, struct job_journal *journal)
{
    json_t *order = NULL, *source = NULL, *others = NULL;
    struct journal_folder *folder;
    const char *name, *node;
    json_int_t epoch = 0;
    int is_done = 0;

    if (json_unpack(json, "{s:s, s:s, s?o, s?o, s?o, s?I, s?b}", "name", &name, "node", &node,
                    "order", &order, "source", &source, "others", &others, "epoch", &epoch,
                    "isDone", &is_done) != 0)
        return false;
    if (is_done && journal->progress.installed == journal->folder_count)
        journal->progress.installed++;
    folder = journal_add_folder(journal, name, node);
    if (folder == NULL)
        return false;
    folder->order = json_incref(order);
    folder->source = json_incref(source);
    folder->others = json_incref(others);
    folder->epoch = epoch;
    return true;
}

static bool decode_plan(json_t *json, struct job_journal *journal)
{
    const char *of = NULL, *ran = NULL, *release = NULL, *retried = NULL, *withdrawn = NULL;
    const char *instance = NULL, *file = NULL;
    json_t *databases, *folders;
    bool is_whole;

    if (json_unpack(json, "{s:o, s:o, s?s, s?s, s?s, s?s, s?s, s?{s:s, s:s}}", "databases",
                    &databases, "folders", &folders, "of", &of, "ran", &ran, "release", &release,
                    "retried", &retried, "withdrawn", &withdrawn, "file", "name", &instance, "path",
                    &file) != 0)
        return false;
    is_whole = LABEL_COPY(journal->of, of) && LABEL_COPY(journal->ran, ran) &&
               LABEL_COPY(journal->release, release) && LABEL_COPY(journal->retried, retried) &&
               LABEL_COPY(journal->withdrawn, withdrawn) &&
               LABEL_COPY(journal->file_instance, instance) && LABEL_COPY(journal->file, file);
    for (size_t i = 0; i < json_array_size(databases) && is_whole; i++)
        is_whole = journal_add_database(journal, json_string_value(json_array_get(databases, i)));
    for (size_t i = 0; i < json_array_size(folders) && is_whole; i++)
        is_whole = decode_folder(json_array_get(folders, i), journal);
    return is_whole && json_is_array(databases) && json_is_array(folders);
}

bool journal_decode(json_t *json, struct job_journal *journal)
{
    json_t *label, *nodes = NULL, *other_apps = NULL;
    int installs = 0, forward = 0;
    json_int_t begun = 0;
    const char *id;

    memset(journal, 0, sizeof *journal);
    if (json_unpack(json, "{s:s}", "id", &id) != 0 || !LABEL_COPY(journal->id, id))
        return false;
    if (json_unpack(json, "{s:o, s?o, s?o, s?I, s?b, s?b}", "label", &label, "nodes", &nodes,
                    "others", &other_apps, "begun", &begun, "installs", &installs, "forward",
                    &forward) != 0)
        return false;
    if (begun < 0 || begun > RESTORE_PARTS_MAX)
        return false;
    journal->nodes = json_incref(nodes);
    journal->other_apps = json_incref(other_apps);
    journal->progress =
        (struct restore_journal){.begun = (size_t)begun, .installs = installs, .forward = forward};
    return decode_plan(json, journal) && label_decode(label, &journal->label) &&
           restore_journal_fits(journal_count_parts(journal), &journal->progress);
}
