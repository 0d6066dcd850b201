/* Each fact is a file with one line. That of "last" is "TIME REPOSITORY". */
#include "agent/data/os_offsite.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/offsite.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define FACT_PATH "%s/" OFFSITE_FOLDER "/%s"
#define FACT_MAX (OFFSITE_REPOSITORY_MAX + 32)

static const char *const damages[] = {"", "mending", "lacking"};

/* @line is "" if the file is missing. */
static char *read_fact(const char *state_dir, const char *name, char *line, size_t size)
{
    char path[PATH_MAX];

    if (os_path_format(path, NULL, FACT_PATH, state_dir, name) != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, 0, line, size) < 0)
        line[0] = '\0';
    line[strcspn(line, "\n")] = '\0';
    return line;
}

/* An empty @value removes the file. */
static int write_fact(const char *state_dir, const char *name, const char *value,
                      enum os_durability durability, struct err *err)
{
    char path[PATH_MAX], line[FACT_MAX + 1];
    int rc = os_path_format(path, err, FACT_PATH, state_dir, name);

    if (rc == ERR_NONE && value[0] == '\0')
        return unlink(path) == 0 || errno == ENOENT
                   ? ERR_NONE
                   : err_errno(err, ERR_IO, errno, "remove %s", path);
    snprintf(line, sizeof line, "%s\n", value);
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(path, 0700, true, err);
    return rc == ERR_NONE
               ? os_file_replace(AT_FDCWD, path, line, strlen(line), 0600, durability, err)
               : rc;
}

int64_t os_offsite_read_last(const char *state_dir, const char *repository)
{
    char line[FACT_MAX], *end;
    int64_t time = strtoll(read_fact(state_dir, "last", line, sizeof line), &end, 10);

    return time > 0 && *end == ' ' && strcmp(end + 1, repository) == 0 ? time : 0;
}

int os_offsite_write_last(const char *state_dir, const char *repository, int64_t time,
                          struct err *err)
{
    char line[FACT_MAX];

    snprintf(line, sizeof line, "%" PRId64 " %s", time, repository);
    return write_fact(state_dir, "last", line, OS_DURABLE, err);
}

uint64_t os_offsite_read_proven(const char *state_dir)
{
    char line[FACT_MAX];

    return strtoull(read_fact(state_dir, "proven", line, sizeof line), NULL, 16);
}

int os_offsite_write_proven(const char *state_dir, const char *digest, struct err *err)
{
    return write_fact(state_dir, "proven", digest, OS_DURABLE, err);
}

bool os_offsite_read_problem(const char *state_dir, char *problem, size_t size)
{
    return read_fact(state_dir, "problem", problem, size)[0] != '\0';
}

int os_offsite_write_problem(const char *state_dir, const char *problem,
                             enum os_durability durability, struct err *err)
{
    return write_fact(state_dir, "problem", problem, durability, err);
}

enum offsite_damage os_offsite_read_damage(const char *state_dir)
{
    char line[FACT_MAX];

    if (read_fact(state_dir, "damage", line, sizeof line)[0] == '\0')
        return OFFSITE_WHOLE;
    return strcmp(line, damages[OFFSITE_LACKING]) == 0 ? OFFSITE_LACKING : OFFSITE_MENDING;
}

int os_offsite_write_damage(const char *state_dir, enum offsite_damage damage, struct err *err)
{
    return write_fact(state_dir, "damage", damages[damage], OS_DURABLE, err);
}

bool os_offsite_read_recovered(const char *state_dir, char *repository, size_t size)
{
    return read_fact(state_dir, "recovered", repository, size)[0] != '\0';
}

int os_offsite_write_recovered(const char *state_dir, const char *repository, struct err *err)
{
    return write_fact(state_dir, "recovered", repository, OS_DURABLE, err);
}

bool os_offsite_has_request(const char *state_dir)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/" OFFSITE_REQUEST, state_dir) == ERR_NONE &&
           access(path, F_OK) == 0;
}
