#include "agent/data/copy/instant/os_overwrite.h"

#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define HEADER_BYTES 100
#define PAGE_MAX 65536

static struct overwrite *find_overwrite(const sqlite3_file *file)
{
    return (struct overwrite *)file->pMethods;
}

static int read_page(sqlite3_file *file, void *bytes, int size, sqlite3_int64 at)
{
    const struct overwrite *overwrite = find_overwrite(file);

    if (at < overwrite->size)
        return overwrite->real->xRead(file, bytes, size, at);
    memset(bytes, 0, (size_t)size);
    return SQLITE_IOERR_SHORT_READ;
}

static int write_page(sqlite3_file *file, const void *bytes, int size, sqlite3_int64 at)
{
    struct overwrite *overwrite = find_overwrite(file);
    char old[PAGE_MAX];

    if (at + size > overwrite->size)
        overwrite->size = at + size;
    if (size <= PAGE_MAX && overwrite->real->xRead(file, old, size, at) == SQLITE_OK &&
        memcmp(old, bytes, (size_t)size) == 0)
        return SQLITE_OK;
    return overwrite->real->xWrite(file, bytes, size, at);
}

static int set_size(sqlite3_file *file, sqlite3_int64 size)
{
    find_overwrite(file)->size = size;
    return SQLITE_OK;
}

static int get_size(sqlite3_file *file, sqlite3_int64 *size)
{
    *size = find_overwrite(file)->size;
    return SQLITE_OK;
}

/* SQLite reads the header as it opens a file, and would keep the old size of its pages. */
static bool clear_header(const char *path)
{
    static const char zeros[HEADER_BYTES];
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    bool is_cleared = fd >= 0 && os_write_all(fd, zeros, sizeof zeros);

    if (fd >= 0)
        close(fd);
    return is_cleared;
}

int os_overwrite_open(struct overwrite *overwrite, const char *path)
{
    int rc;

    *overwrite = (struct overwrite){0};
    if (!clear_header(path))
        return SQLITE_FULL;
    rc = sqlite3_open_v2(path, &overwrite->db, SQLITE_OPEN_READWRITE, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_file_control(overwrite->db, "main", SQLITE_FCNTL_FILE_POINTER,
                                  (void *)&overwrite->file);
    if (rc != SQLITE_OK)
        return rc;
    overwrite->real = overwrite->file->pMethods;
    overwrite->methods = *overwrite->real;
    overwrite->methods.iVersion = 1; /* later ones could map the old content */
    overwrite->methods.xRead = read_page;
    overwrite->methods.xWrite = write_page;
    overwrite->methods.xTruncate = set_size;
    overwrite->methods.xFileSize = get_size;
    overwrite->file->pMethods = &overwrite->methods;
    return sqlite3_exec(overwrite->db, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF", NULL,
                        NULL, NULL);
}

int os_overwrite_close(struct overwrite *overwrite)
{
    int rc = SQLITE_OK;

    if (overwrite->real != NULL) {
        overwrite->file->pMethods = overwrite->real;
        rc = overwrite->real->xTruncate(overwrite->file, overwrite->size);
    }
    return sqlite3_close(overwrite->db) == SQLITE_OK ? rc : SQLITE_IOERR;
}
