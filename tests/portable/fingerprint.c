/* Prints what this build computes from manifests and records. Every architecture must print the
 * same, or two members would disagree about a commit.
 *
 *   fingerprint commit FOLDER...    the digests of each folder's workloads, or its error
 *   fingerprint numbers FOLDER...   the same with each number of a manifest replaced in turn
 *   fingerprint records FILE...     whether a record is accepted with each byte replaced in turn */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/results.h"
#include "agent/sys/os_file.h"
#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/repository/files/os_tree.h"

#define COMMIT "0123456789012345678901234567890123456789"
#define RECORD_MAX 4096

extern size_t values_accepted; /* of fuzz_value_codec.c */

/* Where 32 bits end, also after a multiplication by 1000, 2^10 or 2^20, and where 64 bits end. */
static const uint64_t boundaries[] = {4097,       4194305,    4294968,   2147483648,
                                      4294967295, 4294967297, INT64_MAX, UINT64_MAX};
#define BOUNDARIES (sizeof boundaries / sizeof boundaries[0])

static void print_commit(const struct desired_file *files, size_t count)
{
    const struct platform platform = {"armhf", .release = "bookworm"};
    struct desired *desired = NULL;
    struct err err;

    if (desired_parse(COMMIT, files, count, &desired, NULL, &err) != ERR_NONE) {
        printf(" refused: %s\n", err.text);
        return;
    }
    printf(" accepted:");
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        char id[RESULT_ID_MAX];

        printf(" %s %016" PRIx64 " %016" PRIx64, w->name, w->generation, w->digest);
        for (size_t k = 0; k < w->result_count; k++) {
            result_format_id(&w->results[k], &platform, id);
            printf(" %016" PRIx64 " %s", w->results[k].key, id);
        }
    }
    putchar('\n');
    desired_free(desired);
}

static bool is_digit(const struct desired_file *file, size_t at)
{
    return at < file->size && file->data[at] >= '0' && file->data[at] <= '9';
}

static void replace_numbers(struct desired_file *files, size_t count, struct desired_file *file)
{
    const struct desired_file original = *file;

    for (size_t start = 0, end = 0; start < original.size; start = ++end) {
        while (is_digit(&original, end))
            end++;
        for (size_t i = 0; end > start && i < BOUNDARIES; i++) {
            struct text changed = {0};

            text_put(&changed, "%.*s%" PRIu64 "%.*s", (int)start, original.data, boundaries[i],
                     (int)(original.size - end), original.data + end);
            if (changed.failed)
                abort();
            *file = (struct desired_file){original.path, changed.data, strlen(changed.data)};
            printf("%s, byte %zu, %" PRIu64, original.path, start, boundaries[i]);
            print_commit(files, count);
            text_free(&changed);
        }
    }
    *file = original;
}

static int print_folder(const char *folder, bool numbers, struct err *err)
{
    const struct desired_file *found;
    struct desired_file *files;
    struct os_tree *tree;
    size_t count;

    if (os_tree_read(folder, &tree, err) != ERR_NONE)
        return err->code;
    found = os_tree_files(tree, &count);
    files = calloc(count + 1, sizeof *files);
    if (files == NULL)
        abort();
    memcpy(files, found, count * sizeof *files);
    printf("%s", folder);
    print_commit(files, count);
    for (size_t i = 0; numbers && i < count; i++)
        if (strstr(files[i].path, ".yaml") != NULL)
            replace_numbers(files, count, &files[i]);
    free(files);
    os_tree_free(tree);
    return ERR_NONE;
}

/* Writes @value as msgpack's shortest integer of 16 bits or more, and returns the length. */
static size_t put_integer(uint8_t *to, uint64_t value)
{
    size_t width = value > UINT32_MAX ? 8 : value > UINT16_MAX ? 4 : 2;

    to[0] = width == 8 ? 0xcf : width == 4 ? 0xce : 0xcd;
    for (size_t i = 0; i < width; i++)
        to[1 + i] = (uint8_t)(value >> (8 * (width - 1 - i)));
    return 1 + width;
}

/* The fuzz target aborts unless an accepted record is encoded to the same bytes again. */
static int print_record(const char *path, struct err *err)
{
    char record[RECORD_MAX];
    uint8_t changed[RECORD_MAX + 8];
    ssize_t size = os_file_read_into(AT_FDCWD, path, 0, record, sizeof record);

    if (size < 0)
        return err_set(err, ERR_IO, "cannot read %s", path);
    for (size_t at = 1; at < (size_t)size; at++) {
        for (size_t i = 0; i < BOUNDARIES; i++) {
            size_t before = values_accepted;
            size_t len = at + put_integer(changed + at, boundaries[i]);

            memcpy(changed, record, at);
            memcpy(changed + len, record + at + 1, (size_t)size - at - 1);
            LLVMFuzzerTestOneInput(changed, len + (size_t)size - at - 1);
            if (values_accepted > before)
                printf("%s, byte %zu, %" PRIu64 " accepted:\n", path, at, boundaries[i]);
        }
    }
    return ERR_NONE;
}

int main(int argc, char **argv)
{
    struct err err;

    for (int i = 2; i < argc; i++) {
        int rc = strcmp(argv[1], "records") == 0
                     ? print_record(argv[i], &err)
                     : print_folder(argv[i], strcmp(argv[1], "numbers") == 0, &err);

        if (rc != ERR_NONE) {
            fprintf(stderr, "%s\n", err.text);
            return 1;
        }
    }
    return 0;
}
