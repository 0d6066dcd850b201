/* The decisions about a connected remote, its URL, and the words of servers. */
#include "tests/unit/git/git_bench.h"

#include "agent/deploy/git/remote/remote.h"

static void only_a_remote_that_is_behind_gets_a_push(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < 16; bits++) {
        const struct remote_facts facts = {bits & 1, bits & 2, bits & 4, bits & 8};
        bool is_rewritten = facts.has_lost_shared || facts.is_rewritten_elsewhere;

        if (facts.is_equal && !facts.is_contained)
            continue;
        assert_int_equal(remote_compare(&facts) == REMOTE_BEHIND,
                         facts.is_contained && !facts.is_equal && !is_rewritten);
        assert_int_equal(remote_compare(&facts) == REMOTE_AHEAD,
                         !facts.is_contained && !is_rewritten);
        assert_int_equal(remote_compare(&facts) == REMOTE_REWRITTEN, facts.has_lost_shared);
    }
}

static void urls_are_plain_and_have_a_web_address(void **state)
{
    static const char *const good[][2] = {
        {"git@github.com:ann/home.git", "https://github.com/ann/home.git"},
        {"ssh://git@ssh.github.com:443/ann/home", "https://github.com/ann/home"},
        {"ssh://nas.local/~ann/home.git", "https://nas.local/~ann/home.git"},
        {"ann@ssh.local:/srv/home.git", "https://ssh.local/srv/home.git"}};
    static const char *const bad[] = {"",
                                      "github.com/ann/home",
                                      "git@github.com",
                                      "git@github.com:",
                                      "-oX@host:path",
                                      "git@-oX:path",
                                      "git@host:-path",
                                      "ssh://host:/path",
                                      "ssh://host:123456/path",
                                      "git@host:a b",
                                      "git@host:a;b",
                                      "git@host:a\r",
                                      "ext::sh",
                                      "file:///srv/home.git"};
    char web_url[REMOTE_WEB_URL_MAX], long_url[REMOTE_URL_MAX + 1];
    struct err err;

    (void)state;
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        OK(remote_check_url(good[i][0], web_url, &err));
        assert_string_equal(web_url, good[i][1]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        FAILS(remote_check_url(bad[i], web_url, &err), ERR_INVALID, "no SSH URL");
    FAILS(remote_check_url("https://ann:token@host/a", web_url, &err), ERR_INVALID, "over SSH");
    assert_null(strstr(err.text, "token"));
    snprintf(long_url, sizeof long_url, "a@b:%0*d", REMOTE_URL_MAX - 4, 0);
    FAILS(remote_check_url(long_url, web_url, &err), ERR_INVALID, "more than 255");
}

static void refusals_are_told_apart(void **state)
{
    static const struct {
        enum remote_state state;
        const char *said;
    } pushes[] = {
        {REMOTE_READ_ONLY,
         "ERROR: The key you are authenticating with has been marked as read only."},
        {REMOTE_PROTECTED, "remote: warning: GH001: Large files detected.\n"
                           "remote: error: GH006: Protected branch update failed for main."},
        {REMOTE_PROTECTED, "remote: error: GH013: Repository rule violations found for main.\n"
                           "remote: - Changes must be made through a pull request."},
        {REMOTE_SECRET_REFUSED, "remote: error: GH013: Repository rule violations found for main.\n"
                                "remote:     - Push cannot contain secrets"},
        {REMOTE_FILE_REFUSED, "remote: error: GH001: Large files detected."},
        {REMOTE_FILE_REFUSED, "remote: error: GH008: Your push referenced an unknown LFS object"},
        {REMOTE_DECLINED, "remote: the build timed out\n ! [remote rejected] main -> main"},
        {REMOTE_UNREACHABLE, "ssh: connect to host github.com port 22: Network is unreachable"},
        {REMOTE_DECLINED, ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof pushes / sizeof pushes[0]; i++)
        assert_int_equal(remote_judge_push(pushes[i].said), pushes[i].state);
    assert_int_equal(remote_judge_fetch("git@host: Permission denied (publickey)."),
                     REMOTE_KEY_REFUSED);
    assert_int_equal(remote_judge_fetch("ERROR: Repository not found."), REMOTE_NO_REPOSITORY);
    assert_int_equal(remote_judge_fetch("something new"), REMOTE_FETCH_REFUSED);
    assert_int_equal(remote_judge_fetch("ssh: Could not resolve hostname x"), REMOTE_UNREACHABLE);
    assert_int_equal(remote_judge_fetch("git did not end within 9 ms"), REMOTE_UNREACHABLE);
}

static void a_message_is_plain_text(void **state)
{
    char text[32];

    (void)state;
    remote_clean_message("Warning: Permanently added 'x'\r\nremote: \nremote: ---\nerror: \n"
                         "remote:  no\033[1m\xff  \nnever",
                         text, sizeof text);
    assert_string_equal(text, "no[1m\nnever");
    remote_clean_message("one\ntwo", text, 6);
    assert_string_equal(text, "one\nt");
}

static void every_trouble_has_a_whole_next_step(void **state)
{
    (void)state;
    for (enum remote_state s = 0; s < REMOTE_STATES; s++) {
        struct problem problem;
        const char *subject = remote_describe(s, "first\nsecond", &problem);

        assert_non_null(remote_state_name(s));
        assert_null(strstr(problem.what, "second"));
        assert_true(subject == NULL || advice_is_given(&problem.next));
        assert_int_equal(strstr(problem.next.words, ADVICE_SLOT) != NULL,
                         problem.next.commands[0][0] != '\0');
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_remote_that_is_behind_gets_a_push),
        cmocka_unit_test(urls_are_plain_and_have_a_web_address),
        cmocka_unit_test(refusals_are_told_apart),
        cmocka_unit_test(a_message_is_plain_text),
        cmocka_unit_test(every_trouble_has_a_whole_next_step),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
