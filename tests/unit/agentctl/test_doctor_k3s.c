/* The k3s checks of agentctl doctor find each problem in a copy of the kernel's files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include <cmocka.h>

#include "agent/desired/k3s_version.h"
#include "agent/sys/os_child.h"
#include "tools/agentctl/status/doctor/os_doctor.h"

#define TCP_HEAD "  sl  local_address rem_address   st tx_queue\n"

static char root[] = "/tmp/covey-doctor-XXXXXX";
static char proc[64], sys[64];

static void write_file(const char *path, const char *text)
{
    char whole[512];
    FILE *file;

    snprintf(whole, sizeof whole, "%s/%s", root, path);
    for (char *slash = strchr(whole + sizeof root, '/'); slash != NULL;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(whole, 0755);
        *slash = '/';
    }
    file = fopen(whole, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static int make_root(void **state)
{
    (void)state;
    assert_non_null(mkdtemp(root));
    snprintf(proc, sizeof proc, "%s/proc", root);
    snprintf(sys, sizeof sys, "%s/sys", root);
    return 0;
}

static int remove_root(void **state)
{
    (void)state;
    return child_call((const char *const[]){"rm", "-r", root, NULL}, "", 10000, NULL);
}

/* @expected_text must appear in the finding's evidence, cause or fix. */
static void expect_finding(const char *name, bool server, enum doctor_result result,
                           const char *expected_text)
{
    const struct doctor_where where = {.proc = proc, .sys = sys, .k3s_server = server};
    struct doctor_finding finding = {.result = DOCTOR_OK};
    const struct doctor_check *check = doctor_k3s_checks;
    char all[3 * DOCTOR_TEXT_MAX + 4];

    while (strcmp(check->name, name) != 0)
        check++;
    check->look(&where, &finding);
    snprintf(all, sizeof all, "%s: %s: %s", finding.cause, finding.evidence, finding.fix);
    if (finding.result != result || strstr(all, expected_text) == NULL)
        fail_msg("%s: %s: %s", name, doctor_result_name(finding.result), all);
    assert_int_equal(finding.cause[0] != '\0', result != DOCTOR_OK);
    assert_int_equal(finding.fix[0] != '\0', result != DOCTOR_OK);
}

static void detects_missing_memory_cgroup(void **state)
{
    (void)state;
    write_file("sys/fs/cgroup/cgroup.controllers", "cpuset cpu io pids");
    expect_finding("k3s-cgroups", true, DOCTOR_BAD, "cgroup_enable=memory");
    write_file("sys/fs/cgroup/cgroup.controllers", "cpuset cpu io memory pids");
    expect_finding("k3s-cgroups", true, DOCTOR_OK, "has control groups");
}

static void detects_missing_modules(void **state)
{
    struct utsname kernel;
    char path[256];

    (void)state;
    assert_int_equal(uname(&kernel), 0);
    write_file("proc/filesystems", "nodev\toverlay\n");
    write_file("sys/module/br_netfilter/refcnt", "0");
    expect_finding("k3s-modules", true, DOCTOR_BAD, "no module vxlan");
    snprintf(path, sizeof path, "lib/modules/%s/modules.dep", kernel.release);
    write_file(path, "kernel/drivers/net/vxlan/vxlan.ko.xz: kernel/net/ipv4/udp_tunnel.ko.xz\n");
    expect_finding("k3s-modules", true, DOCTOR_OK, "are there");
}

static void detects_low_memory(void **state)
{
    (void)state;
    write_file("proc/meminfo", "MemTotal:         930000 kB\nMemFree: 1 kB\n");
    expect_finding("k3s-memory", true, DOCTOR_BAD, "2 GB");
    expect_finding("k3s-memory", false, DOCTOR_OK, "908 MiB");
}

static void detects_swap_on_disk(void **state)
{
    (void)state;
    write_file("proc/swaps", "Filename\tType\tSize\n/dev/zram0 partition 1\n");
    expect_finding("k3s-swap", true, DOCTOR_OK, "compressed");
    write_file("proc/swaps",
               "Filename\tType\tSize\n/dev/zram0 partition 1\n/var/swap file 102396\n");
    expect_finding("k3s-swap", true, DOCTOR_WARNING, "/var/swap");
}

static void detects_ports_in_use(void **state)
{
    (void)state;
    /* a connection to a remote port 6443, and port 10250 closing */
    write_file("proc/net/tcp", TCP_HEAD "   0: 0B004D0A:A0F6 0B004D0A:192B 01 0:0\n"
                                        "   1: 0100007F:280A 0B004D0A:192B 06 0:0\n");
    expect_finding("k3s-ports", true, DOCTOR_OK, "free");
    write_file("proc/net/tcp6", TCP_HEAD "   0: 00000000000000000000000000000000:192B "
                                         "00000000000000000000000000000000:0000 0A 0:0\n");
    write_file("proc/net/udp", TCP_HEAD "  12: 00000000:2118 00000000:0000 07 0:0\n");
    expect_finding("k3s-ports", true, DOCTOR_BAD, "taken: 6443 8472");
    expect_finding("k3s-ports", false, DOCTOR_BAD, "taken: 8472");
}

static void detects_unknown_or_unsupported_version(void **state)
{
    static const char *const versions[] = {
        "v1.35.7", (K3S_KNOWN_VERSION ".19"), "v1.100.0", "v2.0.0", "v1.34.7", "v1.20.1"};
    const struct doctor_where where = {.proc = proc, .sys = sys, .now = 1798761600}; /* 2027 */
    char text[128];

    (void)state;
    write_file("proc/swaps", "");
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++) {
        struct doctor_finding finding = {.result = DOCTOR_OK};
        snprintf(text, sizeof text, "#!/bin/sh\necho k3s version %s+k3s1\n", versions[i]);
        write_file("usr/local/bin/k3s", text);
        snprintf(text, sizeof text, "%s/usr/local/bin/k3s", root);
        assert_int_equal(chmod(text, 0755), 0);
        doctor_k3s_version(&where, &finding);
        assert_int_equal(finding.result, i < 2 ? DOCTOR_OK : DOCTOR_WARNING);
        assert_int_equal(strstr(finding.cause, "end of support") != NULL, i >= 4);
    }
    assert_true(k3s_version_is_unsupported(K3S_KNOWN_VERSION ".0", INT64_MAX)); /* it has a date */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(detects_missing_memory_cgroup),
        cmocka_unit_test(detects_missing_modules),
        cmocka_unit_test(detects_low_memory),
        cmocka_unit_test(detects_swap_on_disk),
        cmocka_unit_test(detects_ports_in_use),
        cmocka_unit_test(detects_unknown_or_unsupported_version),
    };

    return cmocka_run_group_tests(tests, make_root, remove_root);
}
