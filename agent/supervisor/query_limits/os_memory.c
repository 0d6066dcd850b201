/* Shares the server's memory limit among its sessions. PostgreSQL ends one query when malloc fails,
 * but all sessions when the kernel kills a process. */
#include <errno.h>
#include <fcntl.h>
#include <dlfcn.h>
#include <linux/magic.h>
#include <malloc.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "agent/supervisor/query_limits/os_server.h"

#define SESSIONS_MAX 1024       /* further ones are limited too, but the others do not count them */
#define STEP_BYTES (MIB / 2)    /* a session allocates this much between two checks */
#define OVERHEAD_BYTES MIB      /* of a process: its page tables, its stack, and one step */
#define GRANTED_BYTES (3 * MIB) /* a session up to this size is never refused */
#define SMALL_BYTES (8 * MIB)
#define LARGE_FACTOR 4  /* a database's sessions may have this many times what they leave free */
#define SMALL_FACTOR 8  /* the same when a small session asks, so that a large one fails first */
#define RESERVE_PART 10 /* of the limit: for the server's other processes and the page cache */
#define LEAST_PART 4    /* of the limit: what the sessions get even if shared_buffers leaves less */
#define STATM_DATA 5    /* the index of the field for writable private pages */

struct session {
    pid_t pid; /* 0: the entry is free */
    uint32_t database;
    int64_t private_bytes; /* as of its last check */
    int64_t segment_bytes; /* an upper bound of the shared segments that it has made */
};

struct ledger { /* shared by all processes of the server */
    pthread_mutex_t lock;
    int64_t limit;
    int64_t inherited_bytes;  /* the private pages that the server had at its start */
    int64_t foreign_segments; /* the bytes that /dev/shm held then */
    bool has_segments;
    size_t count;
    struct session sessions[SESSIONS_MAX];
};

static struct ledger *ledger; /* NULL: there is no limit */
static _Thread_local __attribute__((tls_model("initial-exec"))) int64_t unchecked_bytes;

void *libc_malloc(size_t size) __asm__("__libc_malloc");
void *libc_calloc(size_t count, size_t size) __asm__("__libc_calloc");
void *libc_realloc(void *old, size_t size) __asm__("__libc_realloc");
void *limited_malloc(size_t size) REPLACES("malloc");
void *limited_calloc(size_t count, size_t size) REPLACES("calloc");
void *limited_realloc(void *old, size_t size) REPLACES("realloc");
int limited_fallocate(int fd, off_t offset, off_t len) REPLACES("posix_fallocate" LARGE_FILE);

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* Pages count before they are touched, because nothing can refuse them then. 0: @pid has ended. */
static int64_t measure_process(pid_t pid)
{
    char text[128], *at = text;
    int64_t pages = 0;
    ssize_t len;
    int fd;

    snprintf(text, sizeof text, "/proc/%d/statm", (int)pid);
    fd = open(text, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return 0;
    len = read(fd, text, sizeof text - 1);
    close(fd);
    text[len > 0 ? len : 0] = '\0';
    for (int field = 0; field <= STATM_DATA; field++)
        pages = strtoll(at, &at, 10);
    return pages * sysconf(_SC_PAGESIZE);
}

/* Parallel queries share their memory through files there. Each instance has its own /dev/shm. */
static int64_t measure_segments(void)
{
    struct statfs fs;

    return statfs("/dev/shm", &fs) == 0 ? (int64_t)(fs.f_blocks - fs.f_bfree) * fs.f_bsize : 0;
}

static void measure_session(struct session *session)
{
    int64_t bytes = session->pid != 0 ? measure_process(session->pid) : 0;

    if (bytes == 0)
        *session = (struct session){0};
    else
        session->private_bytes = bytes - smaller(bytes, ledger->inherited_bytes) + OVERHEAD_BYTES;
}

static void measure_sessions(void)
{
    for (size_t i = 0; i < ledger->count; i++)
        measure_session(&ledger->sessions[i]);
}

/* Returns the entry of @pid, or else a free one, or else NULL. */
static struct session *find_session(pid_t pid)
{
    struct session *unused = NULL;

    for (struct session *s = ledger->sessions; s < ledger->sessions + ledger->count; s++) {
        if (s->pid == pid)
            return s;
        if (s->pid == 0)
            unused = s;
    }
    if (unused == NULL && ledger->count < SESSIONS_MAX)
        return &ledger->sessions[ledger->count++];
    return unused;
}

static int64_t find_budget(void)
{
    int64_t budget = ledger->limit - ledger->limit / RESERVE_PART - os_server_shared_bytes();

    return budget > ledger->limit / LEAST_PART ? budget : ledger->limit / LEAST_PART;
}

/* A database's share is a multiple of what stays free, so it always leaves some to the others. */
static bool has_room(const struct session *own, int64_t wanted)
{
    int64_t segments = ledger->has_segments ? measure_segments() : 0;
    int64_t size = own->private_bytes + wanted, all = size, database = size, made = 0;

    segments -= smaller(segments, ledger->foreign_segments);
    for (struct session *s = ledger->sessions; s < ledger->sessions + ledger->count; s++) {
        int64_t bytes = s != own ? s->private_bytes : 0;

        s->segment_bytes = smaller(s->segment_bytes, segments);
        all += bytes;
        if (s->database == own->database) {
            database += bytes;
            made += s->segment_bytes;
        }
    }
    size += own->segment_bytes;
    database += smaller(made, segments);
    if (size <= GRANTED_BYTES)
        return true;
    return database / (size <= SMALL_BYTES ? SMALL_FACTOR : LARGE_FACTOR) <=
           find_budget() - all - segments;
}

/* Nobody reports what it has freed, or its exit. So all are measured again before a refusal. */
static bool reserve(int64_t wanted, bool is_segment)
{
    struct session unlisted = {0}, *own = find_session(getpid());

    if (own == NULL) {
        measure_sessions();
        own = &unlisted;
    }
    own->pid = getpid();
    own->database = os_server_database();
    measure_session(own);
    if (!has_room(own, wanted)) {
        measure_sessions();
        if (!has_room(own, wanted))
            return false;
    }
    if (is_segment) {
        own->segment_bytes += wanted;
        ledger->has_segments = true;
    } else {
        own->private_bytes += wanted;
    }
    return true;
}

enum admission {
    UNCHECKED,
    RESERVED, /* the ledger stays locked until the memory can be measured */
    REFUSED,
};

/* A refusal begins a new step, which gives the session the memory to report its error. */
static enum admission begin_allocation(uint64_t size, bool is_segment)
{
    int64_t wanted;
    int saved_errno, rc;
    bool is_reserved;

    if (ledger == NULL)
        return UNCHECKED;
    wanted = size < (uint64_t)ledger->limit ? (int64_t)size : ledger->limit;
    unchecked_bytes += wanted;
    if (unchecked_bytes < STEP_BYTES || os_server_database() == 0)
        return UNCHECKED;
    unchecked_bytes = 0;
    rc = pthread_mutex_lock(&ledger->lock);
    if (rc == EOWNERDEAD)
        rc = pthread_mutex_consistent(&ledger->lock);
    if (rc != 0)
        return UNCHECKED;
    saved_errno = errno;
    is_reserved = reserve(wanted, is_segment);
    errno = saved_errno;
    if (is_reserved)
        return RESERVED;
    pthread_mutex_unlock(&ledger->lock);
    os_server_report(SERVER_MEMORY);
    errno = ENOMEM;
    return REFUSED;
}

static void end_allocation(enum admission admission)
{
    if (admission == RESERVED)
        pthread_mutex_unlock(&ledger->lock);
}

void *limited_malloc(size_t size)
{
    enum admission admission = begin_allocation(size, false);
    void *memory = admission != REFUSED ? libc_malloc(size) : NULL;

    end_allocation(admission);
    return memory;
}

void *limited_calloc(size_t count, size_t size)
{
    /* The C library refuses a product that overflows. */
    enum admission admission = begin_allocation((uint64_t)count * size, false);
    void *memory = admission != REFUSED ? libc_calloc(count, size) : NULL;

    end_allocation(admission);
    return memory;
}

void *limited_realloc(void *old, size_t size)
{
    size_t had = malloc_usable_size(old);
    enum admission admission = size > had ? begin_allocation(size - had, false) : UNCHECKED;
    void *memory = admission != REFUSED ? libc_realloc(old, size) : NULL;

    end_allocation(admission);
    return memory;
}

/* PostgreSQL 16 and later also extend tables with this. */
int limited_fallocate(int fd, off_t offset, off_t len)
{
    void *symbol = dlsym(RTLD_NEXT, "posix_fallocate64");
    int (*allocate)(int, off_t, off_t);
    enum admission admission = UNCHECKED;
    struct statfs fs;
    int rc;

    if (symbol == NULL)
        return ENOSYS;
    memcpy((void *)&allocate, (const void *)&symbol, sizeof allocate);
    if (offset == 0 && fstatfs(fd, &fs) == 0 && fs.f_type == TMPFS_MAGIC)
        admission = begin_allocation((uint64_t)len, true);
    rc = admission != REFUSED ? allocate(fd, offset, len) : ENOMEM;
    end_allocation(admission);
    return rc;
}

/* The lock outlives a process that is killed, and a signal handler cannot deadlock on it. */
static bool create_lock(pthread_mutex_t *lock)
{
    pthread_mutexattr_t kind;

    return pthread_mutexattr_init(&kind) == 0 &&
           pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED) == 0 &&
           pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST) == 0 &&
           pthread_mutexattr_settype(&kind, PTHREAD_MUTEX_ERRORCHECK) == 0 &&
           pthread_mutex_init(lock, &kind) == 0;
}

__attribute__((constructor)) static void create_ledger(void)
{
    const char *text = getenv("COVEY_MEMORY_LIMIT");
    int64_t limit = text != NULL ? strtoll(text, NULL, 10) : 0;
    struct ledger *made;

    if (limit <= 0 || !os_server_is_present())
        return;
    made = mmap(NULL, sizeof *made, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (made == MAP_FAILED || !create_lock(&made->lock)) {
        fputs("query-limits.so cannot share memory, so one query can use all of it\n", stderr);
        return;
    }
    made->limit = limit;
    made->inherited_bytes = measure_process(getpid());
    made->foreign_segments = measure_segments();
    /* By default, an idle session keeps up to 64 MiB that its last query has freed. */
    (void)mallopt(M_MMAP_THRESHOLD, (int)MIB);
    (void)mallopt(M_TRIM_THRESHOLD, (int)MIB);
    ledger = made;
}
