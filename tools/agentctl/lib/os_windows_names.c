#include "tools/agentctl/lib/os_windows_names.h"

#include <ctype.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/deploy/git/os_git_run.h"
#include "proto/base/unicode.h"

#define LISTING_MAX ((size_t)32 << 20)
#define WARNINGS_MAX 5
#define LENGTH_MAX 220 /* Windows' 260 characters, less those of a usual clone's folder */

/* An ending does not help: aux.c is the device AUX. */
static bool is_device(const char *name)
{
    static const char *const devices[] = {"con", "prn", "aux", "nul", "conin$", "conout$"};
    size_t length = strcspn(name, "./");

    while (length > 0 && name[length - 1] == ' ')
        length--;
    for (size_t i = 0; i < sizeof devices / sizeof devices[0]; i++)
        if (length == strlen(devices[i]) && strncasecmp(name, devices[i], length) == 0)
            return true;
    return length == 4 && isdigit((unsigned char)name[3]) &&
           (strncasecmp(name, "com", 3) == 0 || strncasecmp(name, "lpt", 3) == 0);
}

static const char *find_objection(const char *path)
{
    for (const char *at = path; *at != '\0'; at++) {
        bool begins_name = at == path || at[-1] == '/', ends_name = at[1] == '/' || at[1] == '\0';

        if ((unsigned char)*at < ' ' || strchr("<>:\"\\|?*", *at) != NULL)
            return "it has one of < > : \" \\ | ? * or a control character";
        if (begins_name && is_device(at))
            return "it has the name of a device, such as aux, con or nul";
        if (ends_name && (*at == '.' || *at == ' '))
            return "a name ends with a dot or a space";
    }
    return utf8_count(path) > LENGTH_MAX ? "it is too long, unless core.longpaths is set" : NULL;
}

static const char *fold_case(const char *path, char folded[PATH_MAX])
{
    snprintf(folded, PATH_MAX, "%s", path);
    for (char *at = folded; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    return folded;
}

/* Returns the paths of @commit in lower case; the value is true where several share one. */
static json_t *find_twins(const struct git_repo *repo, const char *commit)
{
    const struct git_call call = {.args = {"ls-tree", "-r", "-t", "-z", "--name-only", commit},
                                  .output_max = LISTING_MAX};
    struct child_result all;
    char folded[PATH_MAX];
    json_t *twins;

    if (git_read(repo, &call, &all, NULL, "list the files") != ERR_NONE)
        return NULL;
    twins = json_object();
    for (size_t at = 0; at < all.output_size; at += strlen(all.output + at) + 1) {
        bool is_known = json_object_get(twins, fold_case(all.output + at, folded)) != NULL;

        json_object_set_new_nocheck(twins, folded, json_boolean(is_known));
    }
    child_result_free(&all);
    return twins;
}

void windows_names_warn(const struct git_repo *repo, const char *old, const char *commit)
{
    const struct git_call call = {.args = {"diff-tree", "-r", "-z", "--name-only",
                                           "--diff-filter=A", old[0] != '\0' ? old : GIT_EMPTY_TREE,
                                           commit},
                                  .output_max = LISTING_MAX};
    struct child_result added;
    json_t *twins;
    size_t count = 0;

    if (git_read(repo, &call, &added, NULL, "list the new files") != ERR_NONE)
        return;
    twins = added.output_size > 0 ? find_twins(repo, commit) : NULL;
    for (size_t at = 0; at < added.output_size; at += strlen(added.output + at) + 1) {
        const char *path = added.output + at, *objection = find_objection(path);
        char text[PATH_MAX];

        if (objection == NULL && json_is_true(json_object_get(twins, fold_case(path, text))))
            objection = "another name differs from it only in case";
        if (objection == NULL || ++count > WARNINGS_MAX)
            continue;
        (void)git_take_line(path, text, sizeof text);
        fprintf(stderr, "covey: warning: Windows cannot check out \"%s\": %s\n", text, objection);
    }
    if (count > 0)
        fprintf(stderr,
                "covey: warning: rename %zu such file%s, or a clone of the cluster's repository "
                "does not work on Windows\n",
                count, count == 1 ? "" : "s");
    json_decref(twins);
    child_result_free(&added);
}
