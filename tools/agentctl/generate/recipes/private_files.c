#include "tools/agentctl/generate/recipes/private_files.h"

#include <regex.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/yaml/values.h"

#define PATTERN_MARK "@PRIVATE@"
#define EXCEPTIONS_MARK "@EXCEPTIONS@"

/* Parts of the manifests of Covey 0.5 to 0.7. */
#define SITE_LINK "ln -s "
#define SITE_LINK_END " .site\n"
#define PHP_ROOT "\"ROOT=$PWD/"
#define PHP_RULE "<FilesMatch \"(?i)(\\.(db"
#define DJANGO_HANDLER "def _serve_static_files("
#define SCRIPT_BEGIN "      - |\n"
#define SCRIPT_FOLDER "\n        cd ./"
#define WORKING_FOLDER "workingDir: ${self:buildDir}/"

#define HIDDEN_PATTERN "/[.][^./]"
#define FLAGS (REG_EXTENDED | REG_ICASE | REG_NOSUB)

void private_files_fill_in(struct text *out, const char *line, size_t length)
{
    for (const char *end = line + length; line < end;)
        if (text_starts_with(line, PATTERN_MARK)) {
            text_put(out, "%s", PRIVATE_FILES_PATTERN);
            line += strlen(PATTERN_MARK);
        } else if (text_starts_with(line, EXCEPTIONS_MARK)) {
            text_put(out, "%s", PRIVATE_FILES_EXCEPTIONS);
            line += strlen(EXCEPTIONS_MARK);
        } else {
            text_append(out, line++, 1);
        }
}

bool private_files_lacks_rule(const char *manifest)
{
    bool serves = strstr(manifest, SITE_LINK_END) != NULL || strstr(manifest, PHP_ROOT) != NULL ||
                  strstr(manifest, DJANGO_HANDLER) != NULL;

    return serves && strstr(manifest, PRIVATE_FILES_PATTERN) == NULL;
}

/* ---- what an earlier manifest serves ---- */

struct server {
    char folder[DESIRED_PATH_MAX]; /* that Apache serves, between slashes; "": none */
    bool is_built;                 /* it serves what a build copies from public or static there */
    bool has_django;
    regex_t private, exceptions, hidden, denied;
};

/* Adds the folder whose name begins at @name. */
static void enter_folder(struct server *server, const char *name)
{
    size_t length = strcspn(name, " \n");

    if (text_starts_with(name, "./")) {
        name += strlen("./");
        length -= strlen("./");
    }
    if (length > 0 && name[length - 1] == '/')
        length--;
    if (length > 1 || (length == 1 && name[0] != '.'))
        text_join(server->folder, sizeof server->folder, "", "%.*s/", (int)length, name);
}

static const char *find_last(const char *from, const char *to, const char *wanted)
{
    const char *last = NULL;

    for (const char *at = from; (at = strstr(at, wanted)) != NULL && at < to; at++)
        last = at;
    return last;
}

static void find_site(const char *manifest, const char *end, struct server *server)
{
    const char *link = find_last(manifest, end, SITE_LINK);
    const char *script = find_last(manifest, end, SCRIPT_BEGIN);
    const char *folder = script != NULL ? find_last(script, end, SCRIPT_FOLDER) : NULL;

    if (link == NULL)
        return;
    strcpy(server->folder, "/");
    if (folder != NULL)
        enter_folder(server, folder + strlen(SCRIPT_FOLDER));
    server->is_built = link[strlen(SITE_LINK)] == '"';
    if (!server->is_built)
        enter_folder(server, link + strlen(SITE_LINK));
}

static void find_folder(const char *manifest, struct server *server)
{
    const char *site = strstr(manifest, SITE_LINK_END), *php = strstr(manifest, PHP_ROOT);
    const char *working = strstr(manifest, WORKING_FOLDER);

    server->has_django = strstr(manifest, DJANGO_HANDLER) != NULL;
    if (site != NULL) {
        find_site(manifest, site, server);
    } else if (php != NULL) {
        strcpy(server->folder, "/");
        if (working != NULL)
            enter_folder(server, working + strlen(WORKING_FOLDER));
        enter_folder(server, php + strlen(PHP_ROOT));
    }
}

static bool matches(const regex_t *pattern, const char *path)
{
    return regexec(pattern, path, 0, NULL, 0) == 0;
}

static bool is_hidden(const struct server *server, const char *path)
{
    return matches(&server->hidden, path) && strstr(path, "/.well-known/") == NULL;
}

static bool has_private_name(const struct server *server, const char *path)
{
    return matches(&server->private, path) && !matches(&server->exceptions, path);
}

static bool is_sent(const struct server *server, const char *path)
{
    const char *inner = path + strlen(server->folder);

    if (server->has_django && (strstr(path, "/static/") || strstr(path, "/staticfiles/")))
        return true;
    if (server->folder[0] == '\0' || !text_starts_with(path, server->folder))
        return false;
    if (server->is_built && !text_starts_with(inner, "public/") &&
        !text_starts_with(inner, "static/"))
        return false;
    return !is_hidden(server, inner - 1) && !matches(&server->denied, strrchr(path, '/') + 1);
}

/* Files that only keep an empty folder in Git give nothing away. */
static bool is_private(const struct server *server, const char *path)
{
    static const char *const harmless[] = {"/.gitkeep", "/.keep", "/.gitignore", "/.DS_Store",
                                           NULL};

    return has_private_name(server, path) ||
           (is_hidden(server, path) && !text_list_has(harmless, strrchr(path, '/')));
}

static void list_files(const struct server *server, json_t *files, struct text *lines)
{
    const char *name;
    json_t *link;

    json_object_foreach(files, name, link)
    {
        char path[DESIRED_PATH_MAX], target[DESIRED_PATH_MAX];

        snprintf(path, sizeof path, "/%s", name);
        snprintf(target, sizeof target, "/%s", json_is_string(link) ? json_string_value(link) : "");
        if (is_sent(server, path) && (is_private(server, path) || is_private(server, target)))
            text_put(lines, "its web server sends the file %s\n", name);
    }
}

void private_files_list_served(const char *manifest, json_t *files, struct text *lines)
{
    const char *rule = strstr(manifest, PHP_RULE);
    struct server server = {0};
    struct text denied = {0};
    const char *patterns[] = {PRIVATE_FILES_PATTERN, PRIVATE_FILES_EXCEPTIONS, HIDDEN_PATTERN,
                              "^$"};
    regex_t *const compiled[] = {&server.private, &server.exceptions, &server.hidden,
                                 &server.denied};
    size_t count = 0, wanted = sizeof compiled / sizeof compiled[0];

    if (rule != NULL) {
        rule = strchr(rule, ')') + 1;
        text_append(&denied, rule, strcspn(rule, "\""));
    }
    if (denied.size > 0)
        patterns[wanted - 1] = denied.data;
    find_folder(manifest, &server);
    while (count < wanted && regcomp(compiled[count], patterns[count], FLAGS) == 0)
        count++;
    if (count == wanted)
        list_files(&server, files, lines);
    else
        lines->failed = true;
    while (count > 0)
        regfree(compiled[--count]);
    text_free(&denied);
}
