/* agentctl image check: asks the registries about all images now. */
#include <stdio.h>

#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/apps/image/newer.h"

static json_t *describe_image(const struct used_image *image)
{
    char name[IMAGE_NAME_MAX];

    return json_pack("{s:s, s:s, s:s, s:b, s:b, s:s, s:s}", "name", image->workload->name, "app",
                     image->workload->app, "image", image_name_format_tagged(&image->name, name),
                     "base", image->is_base, "moved", image->has_moved, "newerTag",
                     image->newer_tag, "error", image->err.code != ERR_NONE ? image->err.text : "");
}

static void print_advice(const struct used_images *images, const struct used_image *image)
{
    const char *name = image->workload->name;
    json_t *update = used_image_advise_update(images, image);
    json_t *version = used_image_advise_version(images, image);

    if (image->err.code != ERR_NONE)
        printf("%s could not be checked: %s\n", name, image->err.text);
    if (image->is_base && image->name.digest[0] == '\0' && !image->has_moved)
        printf("It is not known which base %s has. For the newest: %s\n", name,
               json_string_value(update));
    if (image->has_moved)
        printf("For the newer image of %s: %s\n", name, json_string_value(update));
    if (image->newer_tag[0] != '\0' && version != NULL)
        printf("For the newer version of %s: %s\n", name, json_string_value(version));
    else if (image->newer_tag[0] != '\0')
        printf("For the newer version of %s, change the tag %s to %s in its %s.\n", name,
               image->name.tag, image->newer_tag,
               image->is_base ? "Dockerfile or variable" : "file or variable");
    json_decref(update);
    json_decref(version);
}

static void print_table(const struct context *context, const struct used_images *images)
{
    static const char *const columns[] = {"NAME", "IMAGE", "TAG", "NEWER VERSION", NULL};
    struct table *table = table_new(context, columns);
    char name[IMAGE_NAME_MAX];

    for (const struct used_image *image = images->first; image != NULL; image = image->next) {
        bool is_compared = image->digest[0] != '\0' && image->name.digest[0] != '\0';
        const char *unmoved = is_compared ? "same" : "unknown";
        const char *no_version = image->err.code == ERR_NONE ? "-" : "unknown";

        table_cell(table, TABLE_PLAIN, "%s", image->workload->name);
        table_cell(table, TABLE_PLAIN, "%s%s", image->is_base ? "FROM " : "",
                   image_name_format_tagged(&image->name, name));
        table_cell(table, TABLE_PLAIN, "%s", image->has_moved ? "moved" : unmoved);
        table_cell(table, TABLE_PLAIN, "%s",
                   image->newer_tag[0] != '\0' ? image->newer_tag : no_version);
    }
    table_print(table);
    for (const struct used_image *image = images->first; image != NULL; image = image->next)
        print_advice(images, image);
}

int image_check(const struct context *context)
{
    struct used_images images = {0};
    json_t *items;
    struct err err;
    int status = 0;

    if (used_images_list(context, &images, &err) != ERR_NONE) {
        used_images_free(&images);
        return fail(&err);
    }
    used_images_ask_all(context, &images, true);
    items = json_array();
    for (const struct used_image *image = images.first; image != NULL; image = image->next) {
        json_array_append_new(items, describe_image(image));
        if (image->err.code != ERR_NONE)
            status = err_exit_status(image->err.code);
    }
    if (context->json)
        print_document(context, "ImageCheck", json_pack("{s:O}", "items", items));
    else if (images.first == NULL)
        printf("No app has an image with a tag.\n");
    else
        print_table(context, &images);
    json_decref(items);
    used_images_free(&images);
    return status;
}
