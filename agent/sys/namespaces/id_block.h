/* An id block is a range of user and group ids that a container image sees as 0 to 65535. So its
 * root is an unprivileged user of the Pi, and each id names both the app and a user inside it. */
#ifndef COVEY_SYS_NAMESPACES_ID_BLOCK_H
#define COVEY_SYS_NAMESPACES_ID_BLOCK_H

#include <stdbool.h>
#include <stdint.h>

/* The blocks lie above the users of other workloads, and below systemd's range of foreign ids. They
 * are aligned, so a mask finds the block of an id. */
#define ID_BLOCK_SIZE UINT32_C(65536)
#define ID_BLOCK_COUNT 2046
#define ID_BLOCK_FIRST (UINT32_C(30720) * ID_BLOCK_SIZE)
#define ID_BLOCK_LAST (ID_BLOCK_FIRST + ID_BLOCK_COUNT * ID_BLOCK_SIZE - 1)
#define ID_BLOCK_MASK "0xffff0000"

/* The containers that Covey 0.7 has started have their localhost here. Each block has a /24. */
#define ID_BLOCK_NETWORK "127.64.0.0/13"
#define ID_BLOCK_NETWORK_FIRST UINT32_C(0x7f400000)

static inline bool id_block_has(uint32_t id)
{
    return id >= ID_BLOCK_FIRST && id <= ID_BLOCK_LAST;
}

/* The first id of the block of @id. An id outside the blocks stays as it is. */
static inline uint32_t id_block_root(uint32_t id)
{
    return id_block_has(id) ? id - id % ID_BLOCK_SIZE : id;
}

/* The id of a file that had @old, when its folder is given to @owner. From block to block, the
 * image goes on seeing the same id. */
static inline uint32_t id_block_move(uint32_t old, uint32_t owner)
{
    if (!id_block_has(old) || !id_block_has(owner))
        return owner;
    return id_block_root(owner) + old % ID_BLOCK_SIZE;
}

/* The first loopback address of the block of @id, in host order. */
static inline uint32_t id_block_network(uint32_t id)
{
    return ID_BLOCK_NETWORK_FIRST + ((id - ID_BLOCK_FIRST) / ID_BLOCK_SIZE << 8);
}

#endif
