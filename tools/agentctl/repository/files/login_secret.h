/* The passwords that Covey makes up, and the secret with the login of an app. */
#ifndef COVEY_AGENTCTL_REPOSITORY_FILES_LOGIN_SECRET_H
#define COVEY_AGENTCTL_REPOSITORY_FILES_LOGIN_SECRET_H

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

#define LOGIN_PASSWORD_SIZE 25 /* with the zero. 24 bytes are also a key for AES */

struct login_secret {
    char name[NODE_NAME_MAX + 1];
    char path[DESIRED_PATH_MAX];
    char *document; /* the caller frees it */
};

void login_make_password(char password[LOGIN_PASSWORD_SIZE]); /* letters and digits */

/* Sets *@values to those of a secret that a Route's auth can name. */
int login_make_htpasswd(const char *user, const char *password, json_t **values, struct err *err);

/* Seals them for all nodes, as the login of @app. */
int login_secret_make(const struct context *context, const char *app, const char *user,
                      const char *password, struct login_secret *secret, struct err *err);

#endif
