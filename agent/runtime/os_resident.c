#include "agent/runtime/os_resident.h"

#include <link.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/mman.h>

static int lock_object(struct dl_phdr_info *object, size_t size, void *context)
{
    bool is_library = object->dlpi_name[0] != '\0';

    (void)size;
    (void)context;
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        /* NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as numbers */
        const void *start = (const void *)(object->dlpi_addr + segment->p_vaddr);

        if (segment->p_type == PT_LOAD && (segment->p_flags & PF_W) == 0)
            (void)mlock2(start, segment->p_filesz, is_library ? MLOCK_ONFAULT : 0);
    }
    return 0;
}

void os_resident_lock_code(void)
{
    (void)dl_iterate_phdr(lock_object, NULL);
}
