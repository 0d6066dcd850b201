#include "agent/supervisor/instance/instance_env.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/instance/instance_spec.h"
#include "agent/supervisor/instance/os_image.h"
#include "agent/supervisor/instance/placeholders.h"

#define FIXED_MAX (18 + 2 * VALUE_PORTS_MAX) /* variables of the agent's own */
#define NOTE_PROBE "@probe"                  /* no name of a port */
#define NOTE_ENDPOINTS "@to"
#define NOTE_HOSTS "@at=x" /* not a number, so that earlier releases do not take it for a port */
#define NOTE_HOSTS_DIGITS 16

struct instance_env {
    size_t count;
    size_t room;
    bool failed;
    const char *prefix; /* of the names that are set from now on */
    char **entries;
};

static void set(struct instance_env *env, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Sets NAME; a later value replaces an earlier one. */
static void set(struct instance_env *env, const char *name, const char *format, ...)
{
    size_t len = strlen(env->prefix) + strlen(name);
    char *value = NULL;
    char *entry = NULL;
    va_list args;
    size_t i;
    int n;

    va_start(args, format);
    n = vasprintf(&value, format, args);
    va_end(args);
    if (n < 0 || asprintf(&entry, "%s%s=%s", env->prefix, name, value) < 0) {
        env->failed = true;
        if (n >= 0)
            instance_secret_free(value);
        return;
    }
    instance_secret_free(value); /* it may be a secret */
    for (i = 0; i < env->count; i++)
        if (strncmp(env->entries[i], entry, len + 1) == 0)
            break;
    if (i == env->count && env->count == env->room) {
        env->failed = true;
        instance_secret_free(entry);
        return;
    }
    if (i == env->count)
        env->count++;
    else
        instance_secret_free(env->entries[i]);
    env->entries[i] = entry;
}

/* "PORT_ADMIN_API" of "admin-api". */
static void port_variable(const char *port, char *name, size_t size)
{
    size_t used = (size_t)snprintf(name, size, "PORT_");

    for (; *port != '\0' && used + 1 < size; port++)
        name[used++] = *port == '-' ? '_' : (char)toupper((unsigned char)*port);
    name[used] = '\0';
}

static void set_ports(struct instance_env *env, const struct value_port *ports, uint8_t count)
{
    char name[VALUE_PORT_NAME_MAX + 8];

    for (uint8_t i = 0; i < count; i++) {
        port_variable(ports[i].name, name, sizeof name);
        set(env, name, "%u", (unsigned)ports[i].port);
        if (i == 0)
            set(env, "PORT", "%u", (unsigned)ports[i].port);
        if (strcmp(ports[i].name, "metrics") == 0)
            set(env, "METRICS_PORT", "%u", (unsigned)ports[i].port);
    }
}

/* As sd_listen_fds_with_names(3). */
static void set_names(struct instance_env *env, const struct value_port *ports, uint8_t count)
{
    char names[VALUE_PORTS_MAX * VALUE_PORT_NAME_MAX + sizeof "probe"];
    size_t used = 0;

    for (uint8_t i = 0; i < count; i++)
        used += (size_t)snprintf(names + used, sizeof names - used, "%s:", ports[i].name);
    snprintf(names + used, sizeof names - used, "probe");
    set(env, "LISTEN_FDNAMES", "%s", names);
}

static void set_pair(struct instance_env *env, const struct effect_start *effect)
{
    char copy[PAIR_COPY_TEXT], host[ADDR_TEXT];

    pair_copy_format(effect->pair.copy, copy);
    set(env, "PAIR_ROLE", "%s", effect->pair.standby ? "standby" : "primary");
    set(env, "PAIR_COPY", "%s", copy);
    if (!effect->pair.standby)
        return;
    addr_format_ip(&effect->pair.primary, host);
    set(env, "PAIR_PRIMARY_HOST", "%s", host);
    set(env, "PAIR_PRIMARY_PORT", "%u", (unsigned)effect->pair.primary.port);
    set(env, "PAIR_CLEAN", "%s", effect->pair.clean ? "yes" : "no");
}

static bool has_line(const struct text *lines, const char *name, size_t length)
{
    for (const char *line = lines->data; *line != '\0'; line += strcspn(line, "\n") + 1)
        if (strncmp(line, name, length) == 0 && line[length] == '\n')
            return true;
    return false;
}

static void list_volumes(const struct desired_container *own, struct text *lines)
{
    text_put(lines, "%s", "");
    for (size_t i = 0; own != NULL && i < own->group_count; i++) {
        const struct schema_list mounts = own->group[i].spec->mounts;
        const struct kind_mount *mount = mounts.items;

        for (size_t k = 0; k < mounts.count && !lines->failed; k++) {
            size_t length =
                mount[k].type == CONTAINER_MOUNT_VOLUME ? strcspn(mount[k].source, "/") : 0;

            if (length > 0 && !has_line(lines, mount[k].source, length))
                text_put(lines, "%.*s\n", (int)length, mount[k].source);
        }
    }
}

/* A command beside an image lacks its mounts, and learns here where their sources are. */
static void describe_mounts(struct instance_env *env, const struct effect_start *effect,
                            const char *run_dir)
{
    struct text mounts = {0}, volumes = {0};

    os_image_list_mounts(effect->workload, &mounts);
    list_volumes(effect->workload->container, &volumes);
    if (mounts.size > 0)
        set(env, IMAGE_MOUNTS_VARIABLE, "%s", mounts.data);
    if (volumes.data != NULL)
        set(env, IMAGE_VOLUMES_VARIABLE, "%s", volumes.data);
    set(env, IMAGE_FILES_VARIABLE, "%s/files/%s", run_dir, effect->instance);
    env->failed |= mounts.failed || volumes.failed;
    text_free(&mounts);
    text_free(&volumes);
}

/* An image has its own PATH and HOME, and its own uses for HOST and PORT. It learns only of a port
 * for which its manifest has no number. */
static void begin_image(struct instance_env *env, const struct effect_start *effect,
                        const struct value_port *ports, uint8_t count, const char *folder)
{
    char place[INSTANCE_PLACE_MAX];

    set(env, IMAGE_ROOT_VARIABLE, "%s/%s" OVERLAY_MAIN, folder,
        os_image_format_place(effect->workload, place));
    env->prefix = IMAGE_VARIABLE_PREFIX;
    if (count > 0 && effect->workload->ports[0].inside == 0)
        set(env, "PORT", "%u", (unsigned)ports[0].port);
    if (effect->file_count > 0)
        set(env, "CONFIG_DIR", IMAGE_CONFIG_DIR);
}

int instance_env_build(const struct uv_instances_config *config, const struct effect_start *effect,
                       const struct value_port *ports, uint8_t port_count, bool sockets,
                       const char *folder, struct instance_env **out, struct err *err)
{
    struct instance_env *env = calloc(1, sizeof *env);
    bool is_image = effect->workload->image != NULL;
    char host[ADDR_TEXT];
    char base[INSTANCE_MAX];

    if (env == NULL)
        goto err_memory;
    env->prefix = "";
    env->room = FIXED_MAX + effect->env.count;
    env->entries = calloc(env->room, sizeof *env->entries);
    if (env->entries == NULL)
        goto err_memory;
    placeholders_format_host(effect->workload, &config->address, host);
    set(env, "PATH", "%s" INSTANCE_PATH_END, config->path);
    set(env, "HOME", "%s", folder);
    set(env, "LANG", "C.UTF-8");
    if (is_image && effect->is_beside_image)
        describe_mounts(env, effect, config->run_dir);
    if (is_image)
        begin_image(env, effect, ports, port_count, folder);
    if (effect->terminal != NULL)
        set(env, "TERM", "%s", effect->terminal);
    set(env, "NODE_NAME", "%s", config->node_name);
    effect_base(effect->instance, base);
    set(env, "INSTANCE", "%s", base);
    if (!is_image)
        set(env, "HOST", "%s", host);
    if (!is_image && effect->file_count > 0)
        set(env, "CONFIG_DIR", "%s/files/%s", config->run_dir, effect->instance);
    if (instance_memory_limit(effect) != 0)
        set(env, "COVEY_MEMORY_LIMIT", "%" PRIu64, instance_memory_limit(effect));
    if (!is_image)
        set_ports(env, ports, port_count);
    if (sockets)
        set_names(env, ports, port_count);
    for (size_t i = 0; i < effect->env.count; i++) {
        const struct desired_pair *pair = &effect->env.pairs[i];
        char *filled;
        int rc = instance_secret_text(config->identity, effect->desired, pair->value, &filled, err);
        if (rc != ERR_NONE) {
            instance_env_free(env);
            return rc;
        }
        set(env, pair->name, "%s", filled != NULL ? filled : pair->value);
        instance_secret_free(filled);
    }
    if (effect->pair.copy != 0)
        set_pair(env, effect);
    if (env->failed)
        goto err_memory;
    *out = env;
    return ERR_NONE;

err_memory:
    instance_env_free(env);
    return err_set(err, ERR_NOMEM, "build the environment of %s: %s", effect->instance,
                   err_text(ERR_NOMEM));
}

void instance_env_free(struct instance_env *env)
{
    if (env == NULL)
        return;
    for (size_t i = 0; env->entries != NULL && i < env->count; i++)
        instance_secret_free(env->entries[i]);
    free(env->entries);
    free(env);
}

void instance_env_copy(const struct instance_env *env, const char **out, size_t max)
{
    size_t n = env->count < max ? env->count : max;

    for (size_t i = 0; i < n; i++)
        out[i] = env->entries[i];
    out[n] = NULL;
}

/* Half a number would be another port: what does not fit is left out. */
static bool add_note(char *note, size_t size, size_t *used, const char *name, uint16_t port)
{
    int n =
        snprintf(note + *used, size - *used, "%s%s=%u", *used > 0 ? "," : "", name, (unsigned)port);

    if (n < 0 || (size_t)n >= size - *used) {
        note[*used] = '\0';
        return false;
    }
    *used += (size_t)n;
    return true;
}

static void add_endpoints(char *text, size_t size, size_t *used, const struct endpoints *endpoints)
{
    size_t begin = *used;
    int n = snprintf(text + begin, size - begin, "%s" NOTE_ENDPOINTS "=", begin > 0 ? "," : "");

    for (uint8_t i = 0; n >= 0 && (size_t)n < size - *used; i++) {
        *used += (size_t)n;
        if (i == endpoints->count)
            return;
        n = snprintf(text + *used, size - *used, "%04x", (unsigned)endpoints->tags[i]);
    }
    text[begin] = '\0'; /* not all of them: then the process counts as one that kept none */
}

static void add_hosts(char *text, size_t size, size_t *used, const struct endpoints *endpoints)
{
    if ((endpoints->host | endpoints->primary) != 0 &&
        size - *used > strlen("," NOTE_HOSTS) + NOTE_HOSTS_DIGITS)
        *used +=
            (size_t)snprintf(text + *used, size - *used, "%s" NOTE_HOSTS "%08" PRIx32 "%08" PRIx32,
                             *used > 0 ? "," : "", endpoints->host, endpoints->primary);
}

void instance_note_write(const struct instance_note *note, char *text, size_t size)
{
    size_t used = 0;

    text[0] = '\0';
    for (uint8_t i = 0; i < note->port_count; i++)
        if (!add_note(text, size, &used, note->ports[i].name, note->ports[i].port))
            return;
    if (note->probe_port != 0 && !add_note(text, size, &used, NOTE_PROBE, note->probe_port))
        return;
    add_hosts(text, size, &used, &note->endpoints);
    if (note->endpoints.known)
        add_endpoints(text, size, &used, &note->endpoints);
}

static void read_endpoints(const char *text, struct endpoints *endpoints)
{
    while (strspn(text, "0123456789abcdef") >= 4) {
        char tag[5] = "";

        memcpy(tag, text, 4);
        endpoints_add(endpoints, (uint16_t)strtoul(tag, NULL, 16));
        text += 4;
    }
    endpoints->known = *text == '\0';
}

/* Returns what follows the hashes, or @text if it does not begin with them. */
static const char *read_hosts(const char *text, struct endpoints *endpoints)
{
    const char *digits;
    unsigned long long both;

    if (strncmp(text, NOTE_HOSTS, strlen(NOTE_HOSTS)) != 0)
        return text;
    digits = text + strlen(NOTE_HOSTS);
    if (strspn(digits, "0123456789abcdef") != NOTE_HOSTS_DIGITS)
        return text;
    both = strtoull(digits, NULL, 16);
    endpoints->host = (uint32_t)(both >> 32);
    endpoints->primary = (uint32_t)both;
    return digits + NOTE_HOSTS_DIGITS + (digits[NOTE_HOSTS_DIGITS] == ',');
}

void instance_note_read(const char *text, struct instance_note *note)
{
    memset(note, 0, sizeof *note);
    while (*(text = read_hosts(text, &note->endpoints)) != '\0') {
        size_t len = strcspn(text, "=,");
        unsigned long port;
        char *end;
        if (text[len] != '=' || len == 0 || len >= VALUE_PORT_NAME_MAX)
            break;
        if (len == strlen(NOTE_ENDPOINTS) && strncmp(text, NOTE_ENDPOINTS, len) == 0) {
            read_endpoints(text + len + 1, &note->endpoints);
            break;
        }
        port = strtoul(text + len + 1, &end, 10);
        if (port == 0 || port > 65535 || (*end != ',' && *end != '\0'))
            break;
        if (len == strlen(NOTE_PROBE) && strncmp(text, NOTE_PROBE, len) == 0) {
            note->probe_port = (uint16_t)port;
        } else {
            if (note->port_count == VALUE_PORTS_MAX)
                break;
            memcpy(note->ports[note->port_count].name, text, len);
            note->ports[note->port_count++].port = (uint16_t)port;
        }
        text = *end == ',' ? end + 1 : end;
    }
}
