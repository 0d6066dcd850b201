#include "agent/supervisor/overlay/os_stack.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_layer.h"

bool os_stack_is_name(const char *name)
{
    size_t length = name != NULL ? strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789._-") : 0;

    return length > 0 && length < STACK_NAME_MAX && name[length] == '\0' && name[0] != '.';
}

int os_stack_read_names(const char *result, struct text *names, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/../../" STACK_DETAILS "/%s/" STACK_LIST, result,
                            basename(result));

    *names = (struct text){0};
    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, 0, (size_t)STACK_LAYERS_MAX * STACK_NAME_MAX, names, err);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc;
}

int os_stack_push(struct stack *stack, int dir, const char *path, struct err *err)
{
    int folder;

    if (stack->count > STACK_LAYERS_MAX)
        return err_set(err, ERR_LIMIT, "its image has more than %d layers", STACK_LAYERS_MAX);
    folder = os_layer_open(dir, path);
    if (folder < 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    stack->folders[stack->count++] = folder;
    return ERR_NONE;
}

static int push_layer(struct stack *stack, const char *result, const char *name, struct err *err)
{
    char path[PATH_MAX];
    int rc;

    if (!os_stack_is_name(name))
        return err_set(err, ERR_IO, "a layer of its image has no valid name");
    rc = os_path_format(path, err, "%s/../../" STACK_SHARED "/%s", result, name);
    return rc == ERR_NONE ? os_stack_push(stack, AT_FDCWD, path, err) : rc;
}

int os_stack_open(const char *result, struct stack *stack, struct err *err)
{
    char name[STACK_NAME_MAX + 1];
    struct text names;
    int rc = os_stack_read_names(result, &names, err);
    const char *rest = names.size > 0 ? names.data : "";

    stack->count = 0;
    while (rc == ERR_NONE && text_next_line(&rest, name, sizeof name))
        rc = push_layer(stack, result, name, err);
    text_free(&names);
    return rc == ERR_NONE ? os_stack_push(stack, AT_FDCWD, result, err) : rc;
}

void os_stack_close(struct stack *stack)
{
    while (stack->count > 0)
        close(stack->folders[--stack->count]);
}

/* The kernel gets descriptors, because a program could replace a directory by a link. They are
 * relative paths, because all options must fit into one page. */
bool os_stack_mount(const struct stack *stack, int upper, int work, const char *options)
{
    int here = open(".", O_PATH | O_CLOEXEC);
    char target[sizeof "2147483647"];
    struct text all = {0};
    bool is_mounted;

    snprintf(target, sizeof target, "%d", stack->folders[stack->count - 1]);
    text_put(&all, "%s,lowerdir=%s", options, target);
    for (size_t i = stack->count - 1; i-- > 0;)
        text_put(&all, ":%d", stack->folders[i]);
    if (upper >= 0 || work >= 0)
        text_put(&all, ",upperdir=%d,workdir=%d", upper, work);
    is_mounted = here >= 0 && !all.failed && chdir("/proc/self/fd") == 0 &&
                 mount("overlay", target, "overlay", MS_NOSUID | MS_NODEV, all.data) == 0;
    text_free(&all);
    if (here >= 0) {
        is_mounted &= fchdir(here) == 0;
        close(here);
    }
    return is_mounted;
}

bool os_stack_unshare(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0;
}

/* The open directory keeps the overlay alive, and the next mount needs its place. */
static int open_merged(const char *result, struct err *err)
{
    struct stack stack = {0};
    int top = -1;

    if (!os_stack_unshare()) {
        err_errno(err, ERR_IO, errno, "create a mount namespace");
    } else if (os_stack_open(result, &stack, err) == ERR_NONE) {
        if (os_stack_mount(&stack, -1, -1, "xino=off"))
            top = os_layer_open(AT_FDCWD, result);
        if (top < 0)
            err_errno(err, ERR_IO, errno, "mount the layers of its image");
        (void)umount2(result, MNT_DETACH);
    }
    os_stack_close(&stack);
    return top;
}

int os_stack_open_files(const char *result, struct err *err)
{
    struct stack stack;
    int rc = os_stack_open(result, &stack, err);

    if (rc == ERR_NONE && stack.count == 1)
        return stack.folders[0];
    os_stack_close(&stack);
    return rc == ERR_NONE ? open_merged(result, err) : -1;
}
