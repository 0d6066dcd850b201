#include "agent/supervisor/instance/uv_instances_quote.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "proto/base/mask.h"
#include "proto/base/quote.h"

int instance_open_secrets(const struct uv_instances *instances, const struct desired *desired,
                          const struct desired_workload *w, char **values, struct err *err)
{
    struct text list = {0};
    int rc = ERR_NONE;

    *values = NULL;
    for (size_t i = 0; w != NULL && i < text_list_count(w->secrets); i++) {
        const struct desired_secret *secret = desired_secret(desired, w->secrets[i]);

        for (size_t k = 0; secret != NULL && k < secret->data.count; k++)
            text_put(&list, "${secret:%s/%s}\n", secret->name, secret->data.pairs[k].name);
    }
    if (list.failed)
        rc = err_set(err, ERR_NOMEM, "open its secrets: %s", err_text(ERR_NOMEM));
    else if (list.size > 0)
        rc = instance_secret_text(instances->config.identity, desired, list.data, values, err);
    text_free(&list);
    return rc;
}

/* uv_instances_run would not find a run that has just ended. */
static const char *find_kept_secrets(const struct uv_instances *instances, const char *process)
{
    for (const struct run *run = instances->runs; run != NULL; run = run->next)
        if (run->secrets != NULL && strcmp(run->name, process) == 0)
            return run->secrets;
    return "";
}

char *instance_mask(struct uv_instances *instances, const char *process, const char *output)
{
    const struct uv_instances_config *config = &instances->config;
    const char *own = find_kept_secrets(instances, process);
    const struct desired *desired =
        config->find_desired != NULL ? config->find_desired(config->report_context) : NULL;
    char workload[NODE_NAME_MAX + 1];
    const struct desired_workload *w;
    char *values = NULL;
    struct text masked = {0};
    struct err err;

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(process, "."), process);
    w = desired != NULL ? desired_workload(desired, workload) : NULL;
    if (instance_open_secrets(instances, desired, w, &values, &err) == ERR_NONE) {
        const char *const secrets[] = {own, values, NULL}; /* each line is masked by itself */
        struct mask mask = {.secrets = secrets};

        mask_feed(&mask, output, strlen(output), true, &masked);
    } else {
        text_put(&masked, QUOTE_HIDDEN);
    }
    instance_secret_free(values);
    return text_take(&masked);
}

void instance_quote(struct uv_instances *instances, const char *process, const char *output,
                    char *out, size_t size)
{
    char *masked = instance_mask(instances, process, output);

    quote_format(out, size, masked != NULL ? masked : QUOTE_HIDDEN);
    free(masked);
}
