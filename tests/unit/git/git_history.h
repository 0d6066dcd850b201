/* A repository with the apps shop and blog, whose history a test writes in short scripts. */
#ifndef COVEY_TESTS_GIT_HISTORY_H
#define COVEY_TESTS_GIT_HISTORY_H

#include "tests/unit/git/git_bench.h"

/* "app NAME VERSION [WORKLOAD]" writes a manifest, "limit NAME NETWORK" gives it a Route,
 * "code FILE" adds a source file to shop, and "at SECOND [MESSAGE]" commits. */
#define FUNCTIONS                                                                                  \
    "doc() { printf 'apiVersion: covey.dev/v1\\nkind: %s\\nmetadata: {name: %s}\\nspec: {%s}\\n'"  \
    " \"$@\"; }\n"                                                                                 \
    "app() { mkdir -p apps/$1; doc Workload ${3:-$1}"                                              \
    " \"command: [$2], ports: [{name: http}]\" >apps/$1/w.yaml; }\n"                               \
    "limit() { doc Route $1 \"hosts: [$1.local], service: {name: $1}, allow: [$2]\" "              \
    ">apps/$1/r.yaml; }\n"                                                                         \
    "code() { mkdir -p apps/shop/src; touch apps/shop/src/$1; }\n"                                 \
    "at() { git add -A; GIT_COMMITTER_DATE=\"170000000$1 +0000\""                                  \
    " git commit -q --allow-empty -m change -m \"${2:-}\"; }\n"                                    \
    "has() { grep -q $2 apps/$1/w.yaml; }\n"

static char git_folder[PATH_ROOM + 8];
static const struct git_repo repo = {.path = git_folder, .branch = "main"};

static inline void on(const struct bench *bench, const char *branch, const char *script)
{
    char text[2048];

    snprintf(text, sizeof text, "%s git checkout -q %s; %s", FUNCTIONS, branch, script);
    person(bench, text, NULL);
}

static inline int set_up_base(void **state)
{
    int rc = set_up(state);
    const struct bench *bench = *state;

    snprintf(git_folder, sizeof git_folder, "%s/.git", bench->work);
    on(bench, "-b base", "doc Cluster home '' >cluster.yaml; app shop v1; app blog v1; at 0");
    return rc;
}

#endif
