#include "agent/network/proxy/uv_proxy_secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/wanted.h"
#include "agent/network/proxy/plan/served.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/process/os_files.h"
#include "agent/sys/os_clock.h"
#include "proto/base/unicode.h"

static int load_users(const struct self *self, const struct desired *desired,
                      struct proxy_policy *policy, struct err *err)
{
    char *lines = NULL;
    int rc = instance_secret_text(&self->identity, desired, policy->route->users, &lines, err);

    if (rc == ERR_NONE)
        rc = proxy_policy_add_users(policy, lines, err);
    else
        policy->blocked = true;
    instance_secret_free(lines);
    return rc;
}

/* OpenSSL ignores empty lines between PEM blocks, but misses a block after a byte order mark, or
 * with CR alone. */
static void repair_pem(char *pem)
{
    (void)newline_convert(pem, strlen(pem), NEWLINE_ANY_CR);
    while ((pem = strstr(pem, UTF8_BOM)) != NULL)
        memset(pem, '\n', strlen(UTF8_BOM));
}

static int load_policy(const struct self *self, const struct desired *desired,
                       struct proxy_policy *policy, struct err *err)
{
    const struct desired_route *route = policy->route;
    int rc = ERR_NONE;

    if (route->users != NULL || desired_route_has_tls(route))
        rc = os_files_in_memory(self->config->run_dir, err);
    if (rc != ERR_NONE) {
        policy->blocked = true;
        return rc;
    }
    if (route->users != NULL)
        rc = load_users(self, desired, policy, err);
    if (route->certificate != NULL &&
        instance_secret_text(&self->identity, desired, route->certificate, &policy->certificate,
                             rc == ERR_NONE ? err : NULL) != ERR_NONE) {
        policy->blocked = true;
        rc = rc != ERR_NONE ? rc : ERR_DENIED;
    }
    if (policy->certificate != NULL)
        repair_pem(policy->certificate);
    return rc;
}

static void load_thumbprint(const struct entries *entries, const struct desired *desired,
                            struct proxy_policy *policy)
{
    const struct desired_acme *acme = wanted_acme(desired, policy->route);
    const char *thumbprint = wanted_thumbprint(entries, desired);

    if (acme != NULL && acme->dns == NULL && thumbprint != NULL)
        snprintf(policy->thumbprint, sizeof policy->thumbprint, "%s", thumbprint);
}

/* Updates the Route pointers, because the same Routes may have been parsed again. */
static void update_routes(struct policies *policies, const struct desired *desired)
{
    size_t count = 0;

    for (size_t i = 0; desired_site(desired, i) != NULL; i++)
        if (proxy_has_policy(desired_site(desired, i)))
            policies->list[count++].route = desired_site(desired, i);
}

/* The commit's id does not identify them: a suspended app has the documents of an earlier commit
 * until it is resumed, and a replaced card gets its keys later (agent/cluster/trust/reseal.c). */
static uint64_t hash_sources(const struct desired *desired)
{
    uint64_t hash = desired->failed != NULL ? hash64_string(desired->failed->commit) : 0;

    for (size_t i = 0; i < desired->secret_count; i++) {
        hash = hash64_mix(hash, hash64_string(desired->secrets[i].name));
        hash = hash64_mix(hash, desired->secrets[i].digest);
        for (size_t k = 0; k < desired->secrets[i].recipient_count; k++)
            hash = hash64_mix(hash, hash64_string(desired->secrets[i].recipients[k].key));
    }
    for (size_t i = 0; desired_site(desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(desired, i);
        const char *const texts[] = {route->name, route->users, route->certificate};

        for (const char *const *host = route->hosts; *host != NULL; host++)
            hash = hash64_mix(hash, hash64_string(*host));
        for (size_t k = 0; proxy_has_policy(route) && k < sizeof texts / sizeof texts[0]; k++)
            hash = hash64_mix(hash, hash64_string(texts[k] != NULL ? texts[k] : ""));
    }
    return hash;
}

bool policies_are_outdated(const struct policies *policies, const struct entries *entries)
{
    return policies->validity !=
           proxy_served_digest(policies->list, policies->count, entries, os_clock_wall_ms() / 1000);
}

int policies_load(struct policies *policies, const struct self *self, const struct desired *desired,
                  const struct entries *entries, uint64_t entries_digest)
{
    uint64_t digest =
        hash64_mix(hash64_mix(hash_sources(desired) + desired->mixture, wanted_digest(desired)),
                   entries_digest);
    int64_t now = os_clock_wall_ms() / 1000;

    if (policies->list != NULL && policies->digest == digest &&
        !policies_are_outdated(policies, entries) &&
        strcmp(policies->commit, desired->commit) == 0) {
        update_routes(policies, desired);
        return ERR_NONE;
    }
    policies_free(policies);
    policies->list = calloc(desired->route_count + 1 /* the page */, sizeof *policies->list);
    if (policies->list == NULL)
        return ERR_NOMEM;
    memcpy(policies->commit, desired->commit, sizeof policies->commit);
    policies->digest = digest;
    for (size_t i = 0; desired_site(desired, i) != NULL; i++) {
        struct proxy_policy *policy = &policies->list[policies->count];
        struct err err = {0};
        if (!proxy_has_policy(desired_site(desired, i)))
            continue;
        policy->route = desired_site(desired, i);
        policies->count++;
        if (load_policy(self, policy->route->of_failed ? desired->failed : desired, policy, &err) !=
                ERR_NONE &&
            policies->err.code == ERR_NONE)
            err_set(&policies->err, err.code, "the Route %s: %s", policy->route->name, err.text);
        if (policy->route->issuer != DESIRED_ISSUER_NONE && !policy->blocked)
            load_thumbprint(entries, desired, policy);
    }
    if (proxy_served_choose(policies->list, policies->count, entries, desired, now) != ERR_NONE) {
        policies_free(policies);
        return ERR_NOMEM;
    }
    policies->validity = proxy_served_digest(policies->list, policies->count, entries, now);
    return ERR_NONE;
}

void policies_free(struct policies *policies)
{
    proxy_policies_free(policies->list, policies->count);
    *policies = (struct policies){.list = NULL};
}
