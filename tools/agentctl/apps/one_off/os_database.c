#include "tools/agentctl/apps/one_off/os_database.h"

#include <sqlite3.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define HEADER "SQLite format 3"

bool database_has_header(const char *path)
{
    char header[sizeof HEADER];
    struct stat info;
    bool found;
    int fd;

    if (os_stat(path, &info) != 0 || !S_ISREG(info.st_mode))
        return false;
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    found = os_read_all(fd, header, sizeof header) == sizeof header &&
            memcmp(header, HEADER, sizeof header) == 0;
    close(fd);
    return found;
}

bool database_is_log(const char *path)
{
    static const char *const suffixes[] = {"-wal", "-shm", "-journal"};
    char database[PATH_MAX];

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++)
        if (text_ends_with(path, suffixes[i])) {
            snprintf(database, sizeof database, "%.*s", (int)(strlen(path) - strlen(suffixes[i])),
                     path);
            return database_has_header(database);
        }
    return false;
}

static int report(int result, const char *name, struct err *err)
{
    switch (result) {
    case SQLITE_OK:
        return ERR_NONE;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return err_set(err, ERR_BUSY,
                       "the app has kept %.200s locked for %d s. Try again, or stop the app first",
                       name, DATABASE_BUSY_S);
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return err_set(err, ERR_CORRUPT, "the SQLite database %.200s is damaged", name);
    default:
        return err_set(err, result == SQLITE_FULL ? ERR_NOSPACE : ERR_IO,
                       "copy the SQLite database %.200s: %s", name, sqlite3_errstr(result));
    }
}

/* The caller closes *@db, after a failure too. */
static int open_database(const char *path, int flags, sqlite3 **db)
{
    int result = sqlite3_open_v2(path, db, flags, NULL);

    return result == SQLITE_OK ? sqlite3_busy_timeout(*db, DATABASE_BUSY_S * 1000) : result;
}

/* One step copies all pages, because a write between two steps would start the copy again. */
static int copy_pages(sqlite3 *from, sqlite3 *to)
{
    sqlite3_backup *backup = sqlite3_backup_init(to, "main", from, "main");
    int result;

    if (backup == NULL)
        return sqlite3_errcode(to);
    result = sqlite3_backup_step(backup, -1);
    (void)sqlite3_backup_finish(backup); /* it repeats the result of the step */
    return result == SQLITE_DONE ? SQLITE_OK : result;
}

int database_snapshot(const char *path, const char *to, struct err *err)
{
    sqlite3 *source = NULL, *copy = NULL;
    /* Opening a pushed file for writing would turn it into the app's data. */
    int result = open_database(path, SQLITE_OPEN_READONLY, &source);

    if (result == SQLITE_OK)
        result = open_database(to, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &copy);
    if (result == SQLITE_OK)
        result = sqlite3_exec(copy, "PRAGMA synchronous = OFF", NULL, NULL, NULL);
    if (result == SQLITE_OK)
        result = copy_pages(source, copy);
    sqlite3_close(copy);
    sqlite3_close(source);
    return report(result, path, err);
}

static int require_ok(void *unused, int count, char **values, char **names)
{
    (void)unused;
    (void)names;
    return count != 1 || !text_equals(values[0], "ok");
}

int database_check(const char *path, const char *name, struct err *err)
{
    sqlite3 *db = NULL;
    int result = open_database(path, SQLITE_OPEN_READWRITE, &db);

    if (result == SQLITE_OK)
        result = sqlite3_exec(db, "PRAGMA quick_check", require_ok, NULL, NULL);
    sqlite3_close(db);
    if (result == SQLITE_ABORT || result == SQLITE_CORRUPT || result == SQLITE_NOTADB)
        return err_set(err, ERR_CORRUPT,
                       "the new %.200s fails SQLite's integrity check, so nothing was changed. In "
                       "PowerShell, which alters binary input, write: cmd /c \"ssh ... < FILE\"",
                       name);
    /* SQLITE_ERROR: the check needs an extension or a collation that only the app has. */
    return result == SQLITE_ERROR ? ERR_NONE : report(result, name, err);
}

static int read_page_size(sqlite3 *db, int *size)
{
    sqlite3_stmt *statement = NULL;
    /* The pragma alone does not read the file. */
    int result = sqlite3_exec(db, "PRAGMA schema_version", NULL, NULL, NULL);

    if (result == SQLITE_OK)
        result = sqlite3_prepare_v2(db, "PRAGMA page_size", -1, &statement, NULL);
    if (result == SQLITE_OK && sqlite3_step(statement) == SQLITE_ROW)
        *size = sqlite3_column_int(statement, 0);
    return result == SQLITE_OK ? sqlite3_finalize(statement) : result;
}

/* A database in use keeps its journal mode, and in WAL mode its page size cannot change. */
static int adapt_source(sqlite3 *source, sqlite3 *target)
{
    char statements[64];
    int have = 0, wanted = 0;
    int result = sqlite3_exec(source, "PRAGMA journal_mode = DELETE", NULL, NULL, NULL);

    if (result == SQLITE_OK)
        result = read_page_size(source, &have);
    if (result == SQLITE_OK)
        result = read_page_size(target, &wanted);
    if (result != SQLITE_OK || have == wanted)
        return result;
    snprintf(statements, sizeof statements, "PRAGMA page_size = %d; VACUUM", wanted);
    return sqlite3_exec(source, statements, NULL, NULL, NULL);
}

int database_replace(const char *path, const char *from, struct err *err)
{
    bool exists = database_has_header(path);
    sqlite3 *source = NULL, *target = NULL;
    int result = open_database(from, SQLITE_OPEN_READWRITE, &source);

    if (result == SQLITE_OK)
        result = open_database(path, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, &target);
    if (result == SQLITE_OK && exists)
        result = adapt_source(source, target);
    if (result == SQLITE_OK)
        result = copy_pages(source, target);
    sqlite3_close(target);
    sqlite3_close(source);
    if (result == SQLITE_CORRUPT || result == SQLITE_NOTADB)
        return err_set(err, ERR_CORRUPT,
                       "the app's %.200s is too damaged to be replaced while in use. Stop the app, "
                       "move that file and its -wal away with run, and try again",
                       path);
    return report(result, path, err);
}
