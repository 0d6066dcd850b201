#include "tools/agentctl/apps/settings_devices.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/hardware/device.h"
#include "agent/sys/os_device.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define STABLE_NAMES "/dev/{serial,v4l}/by-id/*"
#define USUAL_DEVICES                                                                              \
    "/dev/{{serial,v4l}/by-id/*,serial0,gpiochip*,i2c-*,spidev*,video[0-9],snd,dri}"

static void print_usual_devices(const char *node)
{
    glob_t found = {0};

    if (glob(USUAL_DEVICES, GLOB_BRACE, NULL, &found) == 0)
        fprintf(stderr, VERDICT_PREFIX "%s has these devices, among others:\n", node);
    for (size_t i = 0; i < found.gl_pathc; i++)
        fprintf(stderr, VERDICT_PREFIX "  %s\n", found.gl_pathv[i]);
    globfree(&found);
}

/* The kernel numbers USB devices in the order in which they appear. */
static void print_stable_name(const struct device *device, uint64_t identity, bool is_image)
{
    struct os_device other;
    glob_t found = {0};

    if (strstr(device->path, "/by-") == NULL)
        (void)glob(STABLE_NAMES, GLOB_BRACE, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (os_device_inspect(found.gl_pathv[i], &other, NULL) == ERR_NONE &&
            other.identity == identity)
            fprintf(stderr,
                    VERDICT_PREFIX "warning: %s may get another number. In its place, set %s%s%s\n",
                    device->path, found.gl_pathv[i], is_image ? ":" : "",
                    is_image ? device->inside : "");
    globfree(&found);
}

static int check_device(const char *text, const char *node, bool is_image, struct err *err)
{
    struct os_device found;
    struct device device;
    struct err why;

    if (!device_parse(text, &device))
        return err_set(err, ERR_USAGE, "expected %s", format_device.expected);
    if (os_device_inspect(device.path, &found, &why) == ERR_NONE) {
        print_stable_name(&device, found.identity, is_image);
        return ERR_NONE;
    }
    if (why.code != ERR_NOTFOUND)
        return err_set(err, why.code, "%s", why.text);
    print_usual_devices(node);
    return err_set(err, why.code,
                   "%.250s on %s. Plug it in, or run this command on the Pi that has it", why.text,
                   node);
}

static int check_devices(const struct tree_node *list, const char *node, bool is_image,
                         struct err *err)
{
    int rc = ERR_NONE;

    for (const struct tree_node *item = list->first; item != NULL && rc == ERR_NONE;
         item = item->next)
        rc = check_device(item->text, node, is_image, err);
    return rc;
}

static void find_data(const json_t *status, struct device_home *home)
{
    char instance[INSTANCE_MAX];
    const json_t *folder, *holder;

    snprintf(instance, sizeof instance, "%s.0", home->workload);
    folder = member_find(json_object_get(status, "data"), "instance", instance);
    holder = member_find(json_object_get(status, "nodes"), "name", member_string(folder, "node"));
    home->has_data_elsewhere =
        member_true(folder, "kept") && !member_is(folder, "node", home->node);
    home->is_holder_off = holder == NULL || member_is(holder, "state", "dead");
}

/* After a failed first push, the branch has the workload, but no node has. Its data would keep the
 * next push on the wrong Pi. */
static int check_movable(const json_t *status, const struct device_home *home, struct err *err)
{
    const char *name = home->workload;
    bool is_deployed = member_find(json_object_get(status, "apps"), "name", name) != NULL;

    if (!home->has_data_elsewhere || is_deployed)
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "an earlier push of %s has left data on another Pi, which cannot move to %s "
                   "while the app is not deployed. If you do not need that data, run \"data remove "
                   "%s.0 --yes\" and repeat this command. To save it first, run on a Pi: sudo "
                   "agentctl data export %s.0 --to FILE",
                   name, home->node, name, name);
}

/* Its owner has chosen its Pis in another way than by one name. */
static bool is_placed_by_labels(const struct desired_workload *w)
{
    return w != NULL && !desired_selects(w, "", NULL) &&
           desired_map_get(&w->node_selector, "covey.dev/node") == NULL;
}

int devices_choose_home(const json_t *status, const struct desired *desired, const char *app,
                        const char *name, const char *node, struct device_home *home,
                        struct err *err)
{
    const struct desired_workload *w = desired_workload(desired, name);

    if (is_placed_by_labels(w))
        return ERR_NONE;
    snprintf(home->workload, sizeof home->workload, "%s",
             w == NULL              ? app
             : w->data_from != NULL ? w->data_from
                                    : w->name);
    snprintf(home->node, sizeof home->node, "%s", node);
    find_data(status, home);
    if (check_movable(status, home, err) != ERR_NONE)
        return ERR_CONFLICT;
    home->is_kept_off = w != NULL && !desired_selects(w, node, NULL);
    if (home->is_kept_off && home->setting == NULL)
        return err_set(err, ERR_CONFLICT,
                       "the nodeSelector of %s keeps it off %s, which has the disk. Plug the disk "
                       "into its Pi, or first run: settings %s unset nodeSelector",
                       name, node, app);
    if (home->is_kept_off && w->replicas > 0)
        return err_set(err, ERR_CONFLICT,
                       "%s is kept on another Pi: run this command there. To move it to %s "
                       "instead, run \"stop %s\", this command, and \"start %s\"",
                       name, node, app, app);
    return ERR_NONE;
}

int devices_find_home(const struct context *context, const struct desired *desired, const char *app,
                      const char *name, const char *yaml, struct device_home *home, struct err *err)
{
    const struct desired_workload *w = desired_workload(desired, name);
    const struct tree_document *list = NULL;
    struct arena arena = {0};
    json_t *status = NULL;
    const char *self;
    int rc = tree_parse(&arena, "devices", yaml, strlen(yaml), &list, err);

    *home = (struct device_home){.setting = "devices"};
    if (rc == ERR_NONE && list->root->first != NULL && !is_placed_by_labels(w)) {
        status = client_get(context, "/v1/status", err);
        rc = status != NULL ? ERR_NONE : err->code;
    }
    self = member_string(json_object_get(status, "self"), "name");
    if (status != NULL)
        rc = check_devices(list->root, self, w != NULL && w->image != NULL, err);
    if (status != NULL && rc == ERR_NONE)
        rc = devices_choose_home(status, desired, app, name, self, home, err);
    json_decref(status);
    arena_free(&arena);
    return rc;
}

int devices_check_selector(const struct desired *desired, const char *name, struct err *err)
{
    const struct desired_workload *w = desired_workload(desired, name);

    if (w == NULL || text_list_count(w->devices) == 0 || is_placed_by_labels(w))
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "%s has devices. To move it, stop it, and set those with its new Pi: ssh "
                   "covey@PI.local settings %s set devices=%.200s",
                   name, w->app, w->devices[0]);
}

void devices_warn_misplaced(const struct context *context, const char *name)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    char instance[INSTANCE_MAX];
    const json_t *folder;

    snprintf(instance, sizeof instance, "%s.0", name);
    folder = member_find(json_object_get(status, "data"), "instance", instance);
    if (member_is(folder, "problem", "misplaced"))
        fprintf(stderr, VERDICT_PREFIX "warning: %s\n", member_string(folder, "message"));
    json_decref(status);
}

int devices_fetch_data(const struct context *context, struct device_home *home)
{
    char verb[] = "move", *words[] = {verb, home->workload, home->node, NULL};

    if (!home->has_data_elsewhere)
        return 0;
    if (home->is_holder_off) {
        fprintf(stderr,
                VERDICT_PREFIX "the Pi with the data of %s is off. If it is off for good, run: "
                               "restore %s\n",
                home->workload, home->workload);
        return home->is_kept_off ? 0 : err_exit_status(ERR_CONFLICT);
    }
    fprintf(stderr, VERDICT_PREFIX "%s moves to %s, with its data\n", home->workload, home->node);
    return command_named("data")->run(context, 3, words);
}
