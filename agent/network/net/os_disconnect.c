#include "agent/network/net/os_disconnect.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/text.h"

#define MAPPED_PREFIX "0000000000000000FFFF0000" /* of an IPv4 address in /proc/net/tcp6 */
#define SOCKET_LINK "socket:["

struct clients {
    char address[sizeof "F1004D0A:"]; /* as the kernel prints it before a port */
    enum os_disconnect_move move;
    uint64_t inodes[OS_DISCONNECT_MAX];
    size_t count;
};

static bool has_address(const struct clients *clients, const char *endpoint)
{
    if (text_starts_with(endpoint, MAPPED_PREFIX))
        endpoint += strlen(MAPPED_PREFIX);
    return text_starts_with(endpoint, clients->address);
}

/* The columns are those of proc_net(5). A socket that no process has open has the inode 0. */
static void find_clients(struct clients *clients, const char *path)
{
    FILE *table = fopen(path, "re");
    char line[256], local[48], remote[48], inode[24];

    if (table == NULL)
        return;
    while (clients->count < OS_DISCONNECT_MAX && fgets(line, sizeof line, table) != NULL) {
        if (sscanf(line, "%*s %47s %47s %*s %*s %*s %*s %*s %*s %23s", local, remote, inode) != 3 ||
            !has_address(clients, remote) || strcmp(inode, "0") == 0)
            continue;
        if (has_address(clients, local) == (clients->move == OS_ADDRESS_LEFT))
            clients->inodes[clients->count++] = strtoull(inode, NULL, 10);
    }
    fclose(table);
}

/* The descriptor @number may have been reused since it was listed. */
static bool shut_down(int pid, int number, uint64_t inode)
{
    int process = (int)syscall(SYS_pidfd_open, pid, 0);
    int fd = process >= 0 ? (int)syscall(SYS_pidfd_getfd, process, number, 0) : -1;
    struct stat info;
    bool is_same = fd >= 0 && os_fstat(fd, &info) == 0 && info.st_ino == inode;

    if (is_same)
        (void)shutdown(fd, SHUT_RDWR);
    if (fd >= 0)
        close(fd);
    if (process >= 0)
        close(process);
    return is_same;
}

/* Shuts down those of @clients that the process @pid has open, and takes them off the list. */
static void search_process(struct clients *clients, int pid)
{
    const struct dirent *entry;
    char path[32];
    DIR *folder;

    snprintf(path, sizeof path, "/proc/%d/fd", pid);
    folder = opendir(path);
    if (folder == NULL)
        return;
    while ((entry = readdir(folder)) != NULL) {
        int number = (int)strtol(entry->d_name, NULL, 10);
        char target[40] = "";
        uint64_t inode;

        if (readlinkat(dirfd(folder), entry->d_name, target, sizeof target - 1) < 0 ||
            !text_starts_with(target, SOCKET_LINK))
            continue;
        inode = strtoull(target + strlen(SOCKET_LINK), NULL, 10);
        for (size_t i = 0; i < clients->count; i++)
            if (clients->inodes[i] == inode && shut_down(pid, number, inode))
                clients->inodes[i] = clients->inodes[--clients->count];
    }
    closedir(folder);
}

void os_disconnect_clients(struct ipv4 address, enum os_disconnect_move move)
{
    struct clients clients = {.move = move};
    const struct dirent *entry;
    uint32_t word;
    DIR *processes;

    memcpy(&word, address.byte, sizeof word);
    snprintf(clients.address, sizeof clients.address, "%08" PRIX32 ":", word);
    find_clients(&clients, "/proc/net/tcp");
    find_clients(&clients, "/proc/net/tcp6");
    processes = opendir("/proc");
    if (processes == NULL)
        return;
    while (clients.count > 0 && (entry = readdir(processes)) != NULL) {
        int pid = (int)strtol(entry->d_name, NULL, 10);

        if (pid > 0)
            search_process(&clients, pid);
    }
    closedir(processes);
}
