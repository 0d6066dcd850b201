#include "agent/deploy/builds/uv_logins.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/node.h"
#include "agent/desired/image/fields.h"
#include "agent/desired/image/login.h"
#include "agent/supervisor/instance/instance_secret.h"

static char *open_value(const struct self *self, const struct desired_secret *secret,
                        const char *key)
{
    char reference[sizeof "${secret:/" LOGIN_REGISTRY_KEY "}" + NODE_NAME_MAX], *value = NULL;
    struct err err;

    if (strcmp(secret->app, LOGIN_APP) != 0 || !text_starts_with(secret->name, LOGIN_SECRET_PREFIX))
        return NULL;
    snprintf(reference, sizeof reference, "${secret:%s/%s}", secret->name, key);
    if (instance_secret_text(&self->identity, node_desired(self->node), reference, &value, &err) !=
        ERR_NONE)
        return NULL;
    return value;
}

char *logins_open_one(const struct self *self, const char *image)
{
    const struct desired *desired = node_desired(self->node);
    char wanted[LOGIN_REGISTRY_MAX], *login = NULL;
    struct image_name name;

    if (desired == NULL || image_name_parse(image, &name, NULL) != ERR_NONE)
        return NULL;
    (void)login_format_registry(&name, wanted);
    for (size_t i = 0; login == NULL && i < desired->secret_count; i++) {
        char *registry = open_value(self, &desired->secrets[i], LOGIN_REGISTRY_KEY);

        if (text_equals(registry, wanted))
            login = open_value(self, &desired->secrets[i], IMAGE_LOGIN_KEY);
        instance_secret_free(registry);
    }
    return login;
}

char *logins_open_all(const struct self *self)
{
    const struct desired *desired = node_desired(self->node);
    struct text lines = {0};

    for (size_t i = 0; desired != NULL && i < desired->secret_count; i++) {
        char *registry = open_value(self, &desired->secrets[i], LOGIN_REGISTRY_KEY);
        char *login = open_value(self, &desired->secrets[i], IMAGE_LOGIN_KEY);

        if (registry != NULL && login != NULL)
            text_put(&lines, "%s %s\n", registry, login);
        instance_secret_free(registry);
        instance_secret_free(login);
    }
    return lines.data;
}
