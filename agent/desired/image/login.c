#include "agent/desired/image/login.h"

#include <stdio.h>

const char *login_format_registry(const struct image_name *image, char text[LOGIN_REGISTRY_MAX])
{
    snprintf(text, LOGIN_REGISTRY_MAX, "%s%s", image->is_plain_http ? "http://" : "",
             image->registry);
    return text;
}
