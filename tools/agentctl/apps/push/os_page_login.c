#include "tools/agentctl/apps/push/os_page_login.h"

#include "proto/wire/keys.h"
#include "tools/agentctl/generate/settings_file.h"

#define USER "admin"

/* A pushed .env may have changed the settings already. */
static int name_in_settings(const struct container_push *push, struct import_changes *changes,
                            struct err *err)
{
    const char *app = push->import->name;
    const char *const keys[] = {"spec", "routes", app, "auth", "secret", NULL};

    if (changes->settings.size == 0) {
        text_put(&changes->settings, "%s", push->settings_text);
        if (push->settings == NULL)
            settings_file_write(&changes->settings, app, "", NULL);
    }
    return settings_file_set(&changes->settings, changes->settings_path, keys, changes->login.name,
                             err);
}

int page_login_add(const struct container_push *push, const char *host, const char *reason,
                   struct import_changes *changes, struct err *err)
{
    const struct import *import = push->import;
    char password[LOGIN_PASSWORD_SIZE];
    int rc = keys_start(err);

    if (import->context == NULL || import->is_rollback)
        return err_set(err, ERR_DENIED,
                       "%s.local needs a password, because %s, and only a push can generate one. "
                       "Push these files to covey@%s:%s.git",
                       import->name, reason, host, import->name);
    if (rc != ERR_NONE)
        return rc;
    login_make_password(password);
    rc = login_secret_make(import->context, import->name, USER, password, &changes->login, err);
    if (rc == ERR_NONE)
        rc = name_in_settings(push, changes, err);
    text_put(&changes->notice,
             "%s.local asks for a password, because %s\n"
             "log in as " USER " with the password %s\n"
             "it cannot be shown again. To open the page to the whole home network, run: ssh "
             "covey@%s password %s remove\n",
             import->name, reason, password, host, import->name);
    keys_wipe(password, sizeof password);
    return rc == ERR_NONE && changes->notice.failed
               ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
               : rc;
}
