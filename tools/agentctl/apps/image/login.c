/* The option --login. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define PASSWORD_MAX 4096

int image_read_login(const struct context *context, char **login, struct err *err)
{
    const char *user = option_value(context, "--login");
    char *password = NULL;
    size_t length = 0;
    int rc;

    if (user == NULL)
        return ERR_NONE;
    if (user[0] == '\0' || strchr(user, ':') != NULL)
        return err_set(err, ERR_USAGE,
                       "--login takes only the user's name. The password or token is read from "
                       "standard input, where other users of the Pi cannot see it");
    if (isatty(STDIN_FILENO)) {
        rc = secret_prompt("the password or token", &password, &length, err);
    } else {
        fprintf(stderr, "Reading the password or token of %s from standard input.\n", user);
        rc = secret_file_read_text("-", PASSWORD_MAX, &password, &length, NULL, err);
    }
    if (rc != ERR_NONE)
        return rc;
    password[strcspn(password, "\r\n")] = '\0';
    if (password[0] == '\0')
        rc = err_set(err, ERR_USAGE, "--login needs the password or token on standard input");
    else if (asprintf(login, "%s:%s", user, password) < 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    secret_free(password, length);
    return rc;
}
