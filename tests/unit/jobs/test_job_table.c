/* The table of jobs, with a shell script in the place of agentctl. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/runtime/jobs/uv_job_table.h"

#define DAY_MS 86400000

/* It runs the order's member "run", in which ' stands for a double quote that is printed. */
static const char script[] = "#!/bin/sh\n"
                             "eval \"$(cut -d'\"' -f4 <&3 | sed \"s/'/'\\\"'/g\")\"\n";

struct bench {
    uv_loop_t loop;
    struct config config;
    struct self self;
    struct job_table table;
    char program[32], note[32];
    unsigned ends;
};

static void on_ended(void *context, struct agent_job *job)
{
    assert_false(agent_job_is_running(job));
    ((struct bench *)context)->ends++;
}

static void on_note(void *context, struct agent_job *job, const char *line)
{
    struct bench *b = context;

    (void)job;
    snprintf(b->note, sizeof b->note, "%s", line);
}

static struct agent_job_spec specify(struct bench *b, const char *subject, const char *commands)
{
    return (struct agent_job_spec){
        AGENT_JOB_POINTS,    subject, json_pack("{s:s}", "run", commands), on_ended, b, on_note,
        .keeps_output = true};
}

static struct agent_job *start(struct bench *b, const char *subject, const char *commands)
{
    const struct agent_job_spec spec = specify(b, subject, commands);

    return job_table_start(&b->table, &spec, NULL);
}

static struct agent_job *finish(struct bench *b, struct agent_job *job)
{
    assert_non_null(job);
    while (agent_job_is_running(job))
        uv_run(&b->loop, UV_RUN_ONCE);
    return job;
}

static void expect_text(const struct agent_job *job, enum agent_job_stream stream, long at,
                        const char *expected)
{
    char *text = agent_job_read(job, stream, at, 64, NULL);

    assert_string_equal(text, expected);
    free(text);
}

static int set_up(void **state)
{
    struct bench *b = calloc(1, sizeof *b);
    int fd;

    assert_non_null(b);
    snprintf(b->program, sizeof b->program, "./job-XXXXXX");
    fd = mkstemp(b->program);
    assert_true(dprintf(fd, "%s", script) > 0 && fchmod(fd, 0700) == 0 && close(fd) == 0);
    assert_int_equal(uv_loop_init(&b->loop), 0);
    b->config.run_dir = "/nonexistent";
    b->self = (struct self){.loop = &b->loop, .config = &b->config};
    b->table = (struct job_table){&b->self, .agentctl = b->program};
    *state = b;
    return keys_start(NULL);
}

static int tear_down(void **state)
{
    struct bench *b = *state;
    int rc;

    job_table_close(&b->table);
    uv_run(&b->loop, UV_RUN_DEFAULT);
    rc = uv_loop_close(&b->loop) | unlink(b->program);
    free(b);
    return rc;
}

static void output_result_and_error_are_kept(void **state)
{
    struct bench *b = *state;
    const struct agent_job *job =
        finish(b, start(b, "shop",
                        "printf out >&4; printf said >&5; echo stored; "
                        "echo result {'a':1}; echo result {'b':2}; "
                        "echo result nonsense; echo error 2 no room; exit 1"));

    expect_text(job, AGENT_JOB_OUTPUT, 1, "ut");
    expect_text(job, AGENT_JOB_MESSAGES, 0, "said");
    assert_string_equal(b->note, "stored");
    assert_int_equal(json_integer_value(json_object_get(job->result, "a")), 1);
    assert_int_equal(json_integer_value(json_object_get(job->result, "b")), 2);
    assert_int_equal(job->err.code, 2);
    assert_string_equal(job->err.text, "no room");
    assert_int_equal(b->ends, 1);
}

static void an_end_without_a_report_is_a_failure(void **state)
{
    struct bench *b = *state;

    assert_string_equal(finish(b, start(b, "shop", "exit 7"))->err.text,
                        "the job exited with code 7");
    b->table.agentctl = "/nonexistent";
    assert_int_equal(start(b, "shop", "true")->exit.status, -1);
    assert_int_equal(b->ends, 2);
}

static void a_secret_is_not_found_as_another_kind(void **state)
{
    struct bench *b = *state;
    struct agent_job_spec spec = specify(b, "", "printf sheet >&4");
    const struct agent_job *job;

    spec.kind = AGENT_JOB_OFFSITE;
    spec.is_secret = true;
    job = finish(b, job_table_start(&b->table, &spec, NULL));
    assert_null(job->spec.order);
    assert_ptr_equal(job_table_find(&b->table, AGENT_JOB_OFFSITE, job->id), job);
    assert_null(job_table_find(&b->table, AGENT_JOB_POINTS, job->id));
    assert_null(job_table_find(&b->table, AGENT_JOB_OFFSITE, NULL));
}

static void only_an_optional_job_yields(void **state)
{
    static const char *const apps[AGENT_JOBS_POINTS_MAX] = {"a", "b", "c", "d"};
    struct bench *b = *state;
    struct agent_job *jobs[AGENT_JOBS_POINTS_MAX];

    for (size_t i = 0; i < AGENT_JOBS_POINTS_MAX; i++)
        jobs[i] = start(b, apps[i], "read line");
    assert_null(start(b, "a", "true"));
    assert_null(start(b, "e", "true"));
    assert_false(jobs[0]->is_cancelled);
    jobs[1]->is_optional = true;
    assert_null(start(b, "e", "true"));
    assert_true(jobs[1]->is_cancelled);
    assert_int_equal(finish(b, jobs[1])->err.code, ERR_NONE);
    assert_non_null(start(b, "e", "true"));
    agent_job_cancel(jobs[0], "it was cancelled");
    assert_string_equal(finish(b, jobs[0])->err.text, "it was cancelled");
}

static struct agent_job *resume(struct bench *b, int64_t pause_ms)
{
    const struct agent_job_spec spec = specify(b, "shop", "false");

    return job_table_resume(&b->table, &spec, pause_ms, 100 * pause_ms);
}

static void stored_work_is_resumed_after_a_pause_that_doubles(void **state)
{
    struct bench *b = *state;
    struct agent_job *job = resume(b, DAY_MS);

    assert_null(resume(b, DAY_MS)); /* it is running */
    finish(b, job);
    assert_null(resume(b, DAY_MS));
    job->ended = mono_add(job->ended, -DAY_MS);
    job = finish(b, resume(b, DAY_MS));
    job->ended = mono_add(job->ended, -DAY_MS);
    assert_null(resume(b, DAY_MS));
    job->ended = mono_add(job->ended, -DAY_MS);
    assert_int_equal(finish(b, resume(b, DAY_MS))->repeats, 2);
}

static void old_jobs_are_forgotten(void **state)
{
    struct bench *b = *state;
    struct agent_job *other = finish(b, start(b, "diary", "true"));
    size_t count = 0;

    for (size_t i = 0; i < AGENT_JOBS_KEPT + 2; i++)
        finish(b, start(b, "shop", "true"));
    assert_ptr_equal(job_table_next(&b->table, NULL, AGENT_JOB_POINTS, "diary"), other);
    other->ended = mono_add(other->ended, -DAY_MS);
    job_table_expire(&b->table);
    for (const struct agent_job *job = b->table.first; job != NULL; job = job->next)
        count++;
    assert_int_equal(count, AGENT_JOBS_KEPT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(output_result_and_error_are_kept),
                                       TEST(an_end_without_a_report_is_a_failure),
                                       TEST(a_secret_is_not_found_as_another_kind),
                                       TEST(only_an_optional_job_yields),
                                       TEST(stored_work_is_resumed_after_a_pause_that_doubles),
                                       TEST(old_jobs_are_forgotten)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
