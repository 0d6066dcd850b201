#include "agent/supervisor/image/project.h"

enum project_action project_choose_action(const struct project_file *file)
{
    bool is_written = file->present != PROJECT_ABSENT && file->present != file->before;

    if (file->pushed == file->before || file->pushed == file->present)
        return PROJECT_KEEP;
    /* A database may have changed in its log alone. */
    if (file->is_database)
        return PROJECT_KEEP;
    if (!is_written)
        return PROJECT_REPLACE;
    return file->pushed == PROJECT_ABSENT ? PROJECT_KEEP : PROJECT_SET_ASIDE;
}
