#include "agent/desired/versions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/report.h"

#define MINORS 100 /* per major version */
#define DIGITS "0123456789"

unsigned versions_schema(const char *version)
{
    size_t major = strspn(version, DIGITS);
    size_t minor = version[major] == '.' ? strspn(version + major + 1, DIGITS) : 0;

    if (major < 1 || major > 4 || minor < 1 || minor > 2)
        return SCHEMA_0_1;
    return (unsigned)(strtoul(version, NULL, 10) * MINORS + strtoul(version + major + 1, NULL, 10));
}

bool versions_is_too_old(const char *version)
{
    return version[strspn(version, DIGITS)] == '.' &&
           versions_schema(version) < SCHEMA_OLDEST_MEMBER;
}

/* The newest release that works beside @schema. Only 0.6 works beside two. */
static unsigned find_next_schema(unsigned schema)
{
    return schema == SCHEMA_0_4 ? SCHEMA_0_6 : schema + 1;
}

void versions_describe_too_old(const char *name, const char *version, struct problem *problem)
{
    unsigned schema = versions_schema(version), next = find_next_schema(schema);

    problem_describe(problem, "%s runs Covey %u.%u, which cannot work beside Covey %d.%d", name,
                     schema / MINORS, schema % MINORS, SCHEMA_CURRENT / MINORS,
                     SCHEMA_CURRENT % MINORS);
    advice_set(&problem->next, "Install Covey %u.%u there first. If it is gone for good, run: {}",
               next / MINORS, next % MINORS);
    advice_add_command(&problem->next, "agentctl node revoke %s", name);
}

int versions_check_age(const char *name, const char *version, struct err *err)
{
    struct problem problem = {0};
    char text[sizeof err->text];

    if (!versions_is_too_old(version))
        return ERR_NONE;
    versions_describe_too_old(name, version, &problem);
    problem_write(&problem, text, sizeof text);
    return err_set(err, ERR_VERSION, "%s", text);
}

int versions_check_ages(const struct outdated_members *members, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < members->count; i++)
        rc = versions_check_age(members->items[i].name, members->items[i].version, err);
    return rc;
}

void versions_add_member(struct outdated_members *members, const char *name, const char *version,
                         unsigned schema)
{
    struct outdated_member *slot = NULL;

    if (schema >= SCHEMA_CURRENT)
        return;
    if (members->count < VERSIONS_MEMBERS_MAX)
        slot = &members->items[members->count++];
    for (size_t i = 0; slot == NULL && i < members->count; i++)
        if (members->items[i].schema > schema ||
            (members->items[i].version[0] == '\0' && version[0] != '\0'))
            slot = &members->items[i];
    if (slot == NULL)
        return;
    snprintf(slot->name, sizeof slot->name, "%s", name);
    snprintf(slot->version, sizeof slot->version, "%s", version);
    slot->schema = schema;
}

/* The member's name comes early, because the status shows only the start of a long error. */
static void report_use(struct report *errors, const struct desired_use *use,
                       const struct outdated_member *member)
{
    if (member->name[0] == '\0')
        report_add(errors, ERR_VERSION, use->file, use->line,
                   "%s needs a recent Covey on every Pi, but this Pi's agent is not responding, so "
                   "their versions are unknown. Start it (systemctl start agentd) and push again",
                   use->what);
    else if (member->version[0] == '\0')
        report_add(errors, ERR_VERSION, use->file, use->line,
                   "%s has not reported its version and may not know %s. Switch it on, or remove "
                   "it: agentctl node revoke %s",
                   member->name, use->what, member->name);
    else
        report_add(errors, ERR_VERSION, use->file, use->line,
                   "%s runs an older Covey (%s) that does not know %s. Upgrade it first (agentctl "
                   "upgrade --all), or revoke it if it is gone for good",
                   member->name, member->version, use->what);
}

int versions_check_members(const struct desired *before, const struct desired *next,
                           const struct outdated_members *members, char **report, struct err *err)
{
    struct report errors = {0};

    for (const struct desired_use *use = next->uses; use != NULL; use = use->next)
        for (size_t i = 0; i < members->count; i++) {
            const struct outdated_member *member = &members->items[i];
            bool checked_before =
                member->version[0] == '\0' && before != NULL && use->since <= before->schema;

            if (use->since > member->schema && !checked_before)
                report_use(&errors, use, member);
        }
    return report_finish(&errors, report, err);
}

int versions_check_downgrade(const struct desired *desired, const char *version, struct err *err)
{
    unsigned schema = versions_schema(version);

    if (versions_is_too_old(version))
        return err_set(err, ERR_VERSION,
                       "Covey %.40s cannot work beside this version. Go back to Covey %d.%d on all "
                       "Pis first",
                       version, SCHEMA_OLDEST_MEMBER / MINORS, SCHEMA_OLDEST_MEMBER % MINORS);
    for (const struct desired_use *use = desired != NULL ? desired->uses : NULL; use != NULL;
         use = use->next)
        if (use->since > schema)
            return err_set(err, ERR_VERSION,
                           "Covey %.40s does not know %.60s, which %.80s:%d uses. Remove it and "
                           "push before you downgrade",
                           version, use->what, use->file, use->line);
    return ERR_NONE;
}
