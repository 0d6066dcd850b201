/* What a restore says of the data that it sets aside or lacks. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>
#undef fail /* agentctl has a function of that name */

#include "proto/wire/jobs.h"
#include "tools/agentctl/data/restore/restore.h"
#include "tools/agentctl/worker/points/job.h"

#define SAID_MAX 1024
#define ASIDE "Its present folder would be set aside"
#define ONLY_THERE "What it wrote after that copy was made is only in that previous folder"
#define MISSING "What it wrote on pi1 after that copy was made may be missing"

static const struct context context;
static const struct restore_call call = {.context = &context};

struct capture {
    int fd, former;
};

static struct capture begin_capture(int fd)
{
    struct capture capture = {fd, fcntl(fd, F_DUPFD, JOBS_MESSAGES_FD + 1)};
    int file = memfd_create("said", 0);

    assert_int_equal(fflush(stdout), 0);
    assert_int_equal(dup2(file, fd), fd);
    if (file != fd)
        close(file);
    return capture;
}

static bool has_said(struct capture capture, const char *words)
{
    char said[SAID_MAX] = "";
    bool is_read = fflush(stdout) == 0 && pread(capture.fd, said, sizeof said - 1, 0) > 0;

    if (dup2(capture.former, capture.fd) >= 0)
        close(capture.former);
    assert_true(is_read);
    return strstr(said, words) != NULL;
}

/* It is switched off, so nothing waits for its start. */
static struct listing_item make_item(enum listing_state state)
{
    return (struct listing_item){.name = "notes.0", .node = "pi1", .state = state, .off = true};
}

static bool dry_run_says(struct listing_item item, const char *words)
{
    const struct folder_plan plan = {&item, RESTORE_FROM_BACKUP, .node = "pi2", .of = "a copy"};
    const struct capture capture = begin_capture(STDOUT_FILENO);

    folder_add_to_dry_run(&call, &plan, NULL);
    return has_said(capture, words);
}

static bool report_says(struct listing_item item, const char *words)
{
    const struct folder_plan plan = {&item, RESTORE_FROM_BACKUP, .node = "pi2", .of = "a copy"};
    const struct capture capture = begin_capture(STDOUT_FILENO);
    struct err err;

    return folder_report(&call, &plan, NULL, &err) == ERR_NONE && has_said(capture, words);
}

static void test_a_dry_run_says_what_it_would_set_aside(void **state)
{
    struct listing_item empty = make_item(LISTING_IN_USE);

    (void)state;
    empty.empty = true;
    assert_true(dry_run_says(make_item(LISTING_IN_USE), ASIDE));
    assert_false(dry_run_says(make_item(LISTING_WAITING), ASIDE));
    assert_false(dry_run_says(empty, ASIDE));
}

static void test_a_restore_says_what_its_copy_lacks(void **state)
{
    struct listing_item renamed = make_item(LISTING_WAITING);

    (void)state;
    renamed.claim.renamed = true;
    assert_true(report_says(make_item(LISTING_IN_USE), ONLY_THERE));
    assert_true(report_says(make_item(LISTING_WAITING), MISSING));
    assert_false(report_says(make_item(LISTING_IN_USE), MISSING));
    assert_false(report_says(renamed, MISSING));
}

static bool repetition_says(const char *former, const char *words)
{
    struct point_label first = {.id = "first", .time = 100, .of = "then"}, second;
    struct point point = {first.id, POINT_RESTORE, first.time, .label = &first};
    const struct job job = {
        .app = "store", .node = "pi1", .survey.timeline = {.points = &point, .count = 1}};
    const struct capture capture = begin_capture(JOBS_OUTPUT_FD);

    (void)LABEL_COPY(first.former, former);
    second = first;
    (void)LABEL_COPY(second.id, "second");
    keep_say_how_to_undo(&job, &second);
    return has_said(capture, words);
}

static void test_a_repetition_names_the_point_of_the_first_time(void **state)
{
    (void)state;
    assert_true(repetition_says(
        "", "taken back to that time before. What that replaced is the point first"));
    assert_true(
        repetition_says("shop", "has got that data before. What that replaced is the point first"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_dry_run_says_what_it_would_set_aside),
        cmocka_unit_test(test_a_restore_says_what_its_copy_lacks),
        cmocka_unit_test(test_a_repetition_names_the_point_of_the_first_time)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
