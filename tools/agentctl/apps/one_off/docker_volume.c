#include "tools/agentctl/apps/one_off/docker_volume.h"

#include <string.h>

bool docker_volume_match(const char *volumes, const char *name, char found[DOCKER_VOLUME_NAME_MAX])
{
    char volume[DOCKER_VOLUME_NAME_MAX];

    found[0] = '\0';
    while (text_next_line(&volumes, volume, sizeof volume)) {
        size_t project;

        if (!text_ends_with(name, volume) || strlen(volume) <= strlen(found))
            continue;
        project = strlen(name) - strlen(volume);
        if (project == 0 || name[project - 1] == '_')
            memcpy(found, volume, sizeof volume);
    }
    return found[0] != '\0';
}
