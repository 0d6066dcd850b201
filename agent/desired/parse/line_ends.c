/* Finds CR in line ends and byte order marks in the files that a workload takes from the
 * repository. Such files are installed byte for byte, and many programs then fail with an obscure
 * message. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

/* Whether the workload's command is @file itself, and not an interpreter that reads it. */
static bool is_command(const struct object *object, const struct desired_content *file)
{
    const struct kind_workload *spec = object->document->spec;
    const char *program = spec->command != NULL ? spec->command[0] : "";
    const char *name = strrchr(file->path, '/');
    char ending[DESIRED_PATH_MAX + sizeof "${file:}"];

    snprintf(ending, sizeof ending, "${file:%s}", file->path);
    if (strcmp(program, ending) == 0)
        return true;
    snprintf(ending, sizeof ending, "/%s", name != NULL ? name + 1 : file->path);
    return program[0] != '/' && text_ends_with(program, ending);
}

/* The kernel or a shell reads the script, and neither accepts CR or a byte order mark. */
static bool is_strict_script(const struct object *object, const struct desired_content *file,
                             const char *text)
{
    size_t first_line = strcspn(text, "\r\n");

    if (text_ends_with(file->path, ".sh"))
        return true;
    if (strncmp(text, "#!", 2) != 0)
        return false;
    return is_command(object, file) || memmem(text, first_line, "/sh", 3) != NULL ||
           memmem(text, first_line, " sh", 3) != NULL || memmem(text, first_line, "ash", 3) != NULL;
}

int line_ends_check(const struct object *object, const char *path, const char *source,
                    const struct desired_content *file)
{
    size_t bom = utf8_bom_length(file->text, strlen(file->text));
    const char *text = file->text + bom;
    bool script = is_strict_script(object, file, text);
    const char *effect = script ? "so the script cannot run" : "which some programs misread";

    if (bom > 0)
        return note_add(object->build, script, object->file, object->root, path,
                        "%s: apps/%s/files/%s begins with a byte order mark (BOM), %s. Save it "
                        "as UTF-8 without BOM, with LF line ends",
                        path, object->app, source, effect);
    if (newline_is_cr(text, strlen(text)))
        return note_add(object->build, script, object->file, object->root, path,
                        "%s: apps/%s/files/%s has lines that end in CR alone, %s. Save it with LF",
                        path, object->app, source, effect);
    if (strstr(text, "\r\n") != NULL)
        return note_add(object->build, script, object->file, object->root, path,
                        "%s: apps/%s/files/%s has Windows line ends (CRLF), %s. Save it with LF, "
                        "or run: sed -i 's/\\r$//' FILE",
                        path, object->app, source, effect);
    return 0;
}
