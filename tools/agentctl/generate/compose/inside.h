/* What the files of this folder share. A step that finds a fault records it and goes on, so that
 * one push names them all. */
#ifndef COVEY_AGENTCTL_COMPOSE_INSIDE_H
#define COVEY_AGENTCTL_COMPOSE_INSIDE_H

#include "agent/desired/desired.h"
#include "agent/desired/image/grants.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/generate/compose/way.h"

#define COMPOSE_FILES_MAX 64      /* that are merged, included or extended */
#define COMPOSE_VALUES_MAX 100000 /* of all those files, with their aliases written out */
#define COMPOSE_KEYS_MAX 2000     /* of one map */
#define COMPOSE_TEXT_MAX 262144   /* bytes of one value, with its variables filled in */
#define COMPOSE_FAULTS_MAX 20     /* that one push prints */
#define COMPOSE_PORTS_MAX 64      /* that are read of one service */
#define COMPOSE_NAME_VARIABLE "COMPOSE_PROJECT_NAME"
#define COMPOSE_PWD "/covey/project" /* the value of $PWD: in a path, the Compose file's folder */
#define COMPOSE_NO_PRIVILEGES "a container has no privileges on the Pi"

/* A value of a Compose file, without aliases and with its variables filled in. */
struct entry {
    enum tree_kind kind;
    const char *key;  /* NULL in a list */
    const char *text; /* of a scalar; NULL: it is null */
    const char *tag;  /* such as "!reset", or NULL */
    const char *file;
    int line;
    const char *folder;    /* of the app, at which its relative paths begin; "": the top */
    const json_t *scope;   /* the variables of an included file's own .env, or NULL */
    const char *variables; /* those that it names, each after a space; or NULL */
    const char *unset;     /* likewise, those of them that have neither a value nor a default */
    const char *fault;     /* why its variables cannot be filled in, or NULL */
    bool is_plain;         /* it has no quotes and no variables, so YAML may take it for a number */
    bool lacks_required;   /* that is because a ${NAME:?} has no value */
    struct entry *first, *next;
};

struct service_port {
    struct image_port port; /* .published 0: the file names no number outside */
    const struct entry *entry;
    const char *address; /* the only one on which Docker would publish it; NULL: on all */
};

struct volume { /* as the file declares it */
    const char *name, *place;
    const char *former_name; /* in the deployed file, if that is another one; or NULL */
    bool is_external;
    bool is_tmpfs;              /* with .options, instead of a name and a place */
    const struct entry *device; /* likewise, the folder that it binds; or NULL */
    const char *options;
};

struct data_mount { /* a mount, as far as it decides which data its service sees */
    const char *path;
    const char *place; /* as in places.c; or the path of a folder of the Pi; or "" */
    const char *name;  /* under which the setting source.data knows its source; or NULL */
    const struct entry *entry;
    struct volume volume;
    bool is_read_only;
    bool has_data;         /* a program may keep there what Git lacks */
    bool has_pushed_files; /* other than those that only make Git keep an empty folder */
    bool is_part;          /* of what has that name */
    bool is_filled;        /* from the service's own files, while it is empty */
    bool must_exist;       /* Docker would not create it */
    struct data_mount *next;
};

struct service {
    const char *name;
    const char *workload;
    const struct entry *entry;
    json_t *spec;        /* of its Workload */
    json_t *config;      /* of its image, as far as that is known */
    json_t *bases;       /* the names of its Dockerfile's base images, or NULL */
    const char *context; /* the folder from which it is built, or NULL */
    const char *tag;     /* under which other services can name what it builds; or NULL */
    struct service_port ports[COMPOSE_PORTS_MAX];
    size_t port_count;
    struct data_mount *mounts;
    uint16_t web_port; /* 0: it is not behind the app's Route */
    bool has_page;     /* a further Route leads to it */
    bool is_needed;    /* another service depends on it */
    bool runs_once;
    unsigned grants; /* bits of enum grant: those that it asks for */
};

struct compose {
    const struct compose_input *input;
    struct compose_output *output;
    struct arena arena;
    struct entry spare; /* takes the place of one for which there is no memory */
    bool lacks_memory;
    size_t values, files;

    const char *file, *folder; /* the first Compose file, and where it is */
    struct entry *top;
    const struct tree_document *deployed; /* input->previous, once it has been parsed */
    json_t *pushed;                       /* the variables of the pushed .env; or NULL */
    json_t *built_in;                     /* PWD and the project's name */
    const char *name_variables;           /* those in that name, as in an entry; or NULL */
    json_t *scopes;                       /* the list that keeps those of the entries */
    json_t *used, *unset;                 /* sets of variables */
    json_t *needed_in_clear;              /* those that a manifest must have in clear, but cannot */
    json_t *passed_over;                  /* the set of keys that have no effect here */
    json_t *lacking_devices; /* the path of each entry that the setting "devices" lacks */
    json_t *lacking_folders; /* for each path that "folders" lacks, whether it is written to */
    json_t *lacking_grants;  /* the set of entries that the setting "grants" lacks */
    json_t *to_leave_out;    /* the cost of each entry that would help in source.without */
    json_t *asked;         /* the set of protections, each as "SERVICE NAME"; the volumes' names */
    json_t *places;        /* the setting source.data: the place of each name */
    json_t *left_places;   /* the setting source.leaveData: "" for each place */
    struct text allowance; /* comments of the manifest, which allowance.c reads again */
    struct text faults;    /* lines */
    size_t fault_count;
    struct text to_skip;         /* the services that cannot run here, with commas between them */
    const char *builds_with_env; /* a service whose build may copy the pushed .env, or NULL */
    const char *missing_env;     /* a required env_file that is not in the push, or NULL */
    bool lacks_required;         /* as one of the entries that were read */

    struct service services[CONTAINERS_MAX];
    size_t service_count;
    struct service *main;    /* the workload with the app's name, which owns the data folder */
    struct service *current; /* about which messages are; or NULL */
    struct text routes;      /* the documents for the further pages */
    bool has_password;
    bool has_skipped;
    bool keeps_earlier_values; /* earlier.c has said so in this conversion */
    bool has_lost_login;       /* a skipped service has checked the visitors */
    bool asks_registries;
};

/* ---- entry.c ---- */

void compose_begin(struct compose *c, const struct compose_input *input,
                   struct compose_output *output);
void compose_end(struct compose *c);

/* The result lives in the arena. It is "" if there is no memory. */
const char *compose_format(struct compose *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* A new entry without children, at the place of @origin. */
struct entry *entry_new(struct compose *c, const struct entry *origin, enum tree_kind kind,
                        const char *key, const char *text);
struct entry *entry_copy(struct compose *c, const struct entry *entry);
void entry_append(struct entry *parent, struct entry *child);

/* These take NULL, and return it for what is not there. A null counts as not there. */
struct entry *entry_get(const struct entry *map, const char *key);
struct entry *entry_first(const struct entry *parent);
bool entry_is_true(const struct entry *entry);

/* The text of a scalar, which may have references to secrets. Anything else is a fault. */
const char *entry_text(struct compose *c, const struct entry *entry);
/* The same for a text that decides the manifest, and so cannot be sealed. NULL also if one of its
 * variables is sealed or has no value, which is recorded. */
const char *entry_clear_text(struct compose *c, const struct entry *entry);

/* Each records a line about @entry. */
void compose_refuse(struct compose *c, const struct entry *entry, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void compose_note(struct compose *c, const struct entry *entry, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* For the status: the app as it is deployed lacks the protection that @entry asks for. */
void compose_note_opening(struct compose *c, const struct entry *entry, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* These two are also printed for a command. */
void compose_tell(struct compose *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void compose_warn(struct compose *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
void compose_pass_over(struct compose *c, const char *key);

/* The command that gives the app @setting, such as "source.skip=proxy". */
const char *compose_suggest(struct compose *c, const char *setting);
/* The value of the setting source.@name, or NULL. */
const char *compose_read_setting(const struct compose_input *input, const char *name);
/* Whether @list, which may be NULL, has @name between its commas. */
bool compose_list_has(const char *list, const char *name);
struct service *compose_find_service(struct compose *c, const char *name); /* NULL: none */
/* The object @key of @parent, or the array; each is added if need be. */
json_t *compose_object(json_t *parent, const char *key);
json_t *compose_array(json_t *parent, const char *key);

/* ---- paths.c: paths in the app, in which "" is its top ---- */

/* NULL: @path is absolute, or leads out of the app. */
const char *path_resolve(struct compose *c, const char *folder, const char *path);
const char *path_folder(struct compose *c, const char *path);
/* The part of @path below @folder, or NULL. */
const char *path_below(const char *path, const char *folder);
bool path_is_file(const struct compose_input *input, const char *path);
bool path_is_link(const struct compose_input *input, const char *path);
/* The pushed file that is @path but for capitals, as on Windows; NULL: there is none. */
const char *path_find_file(const struct compose_input *input, const char *path);
/* A hash of the file or of all in the folder @path; 0: the push has nothing there. */
uint64_t path_hash(const struct compose *c, const char *path);

/* ---- load.c, merge.c ---- */

void load_project(struct compose *c); /* sets .file, .folder, .pushed and .top */
/* Gives the keys of @service that have a short and a long form the long one. */
void merge_normalize(struct compose *c, struct entry *service);
void merge_put(struct entry *map, struct entry *child); /* it replaces one with the same key */
/* Changes the map @base by @change, as a later file changes an earlier one. */
void merge_entries(struct compose *c, struct entry *base, const struct entry *change);

/* ---- interpolate.c ---- */

const char *interpolate_find(const struct compose *c, const char *name); /* NULL: it is not set */
json_t *interpolate_list_all(const struct compose *c);                   /* a new object */
/* The value for @pair, which has only a name; or NULL. */
const char *interpolate_pass_on(struct compose *c, const struct entry *pair);
/* A variable that Compose reads itself, such as COMPOSE_FILE. NULL: it is empty, or sealed. */
const char *interpolate_read_option(struct compose *c, const char *name);
void interpolate_entry(struct compose *c, struct entry *scalar);

/* ---- env_files.c ---- */

void env_files_read_pushed(struct compose *c); /* sets .pushed and .built_in */
/* The variables for the files that the @item of "include" names, whose project is in @folder. */
const json_t *env_files_read_included(struct compose *c, const struct entry *item,
                                      const char *folder);
/* Adds those of c->current to @values. @own has the variables of its "environment". */
void env_files_read_service(struct compose *c, json_t *own, json_t *values);
/* The app's config as the text of a .env. */
const char *env_files_write(struct compose *c);
/* For source.c, where @dockerfile is built from @context. */
void env_files_check_build(struct compose *c, const char *context, const char *dockerfile);

/* ---- earlier.c ---- */

/* Whether the app has run with the values that Covey 0.7 gives, and has not been rid of them. */
bool earlier_applies(const struct compose *c);
/* The same; and if so, warns that it keeps the value at @entry, which may be NULL. */
bool earlier_keeps(struct compose *c, const struct entry *entry, const char *what,
                   const char *remedy);
void earlier_put_comment(const struct compose *c, struct text *manifest);

/* ---- values.c ---- */

/* The text that Compose makes of a scalar without quotes: 8 for 010, and true for True. */
const char *value_convert_plain(struct compose *c, const char *text);
/* Splits @line as Covey 0.7 has; words.h has the rules of Compose. NULL: a quotation has no end. */
json_t *value_split_words(const char *line);
bool value_parse_duration(const char *text, int64_t *nanoseconds);
bool value_parse_bytes(const char *text, uint64_t *bytes);

/* ---- protections.c: @name tells the protections of c->current apart, and is plain English ---- */

/* Whether this change may close what is open, although that can stop the app or its clients. */
bool protections_are_due(const struct compose *c);
/* Whether the manifest is to have the protection that @entry asks for. A service that runs without
 * it gets it only by a push, because it may stop working. @is_deployed: it runs with it. */
bool protections_take(struct compose *c, const struct entry *entry, const char *name,
                      bool is_deployed);
/* Refuses what Covey cannot do, unless the deployed service has asked for it too. @loss says what
 * happens without it. */
void protections_refuse(struct compose *c, const struct entry *entry, const char *name,
                        const char *loss);
/* Whether the deployed file has had the line @name too, so that it must not be refused now. Without
 * c->current, that is a line outside the services. */
bool protections_were_asked(struct compose *c, const char *name);
/* Whether @entry, which Covey 0.7 has passed over, is to take effect. That restarts a deployed
 * service, and so waits for a push. @is_deployed: it has taken effect already. */
bool protections_may_add(struct compose *c, const struct entry *entry, bool is_deployed);
/* As entry_clear_text, but a command does not fail for a variable that no push has needed. */
const char *protections_read_text(struct compose *c, const struct entry *entry);
bool protections_read_flag(struct compose *c, const struct entry *entry);

/* ---- skip.c: services that are left out ---- */

/* c->current needs what it does not get. @can_be_granted: it would with the owner's word. */
void skip_offer(struct compose *c, bool can_be_granted);
bool skip_is_vpn(const struct entry *service);
/* Whether @s is a VPN, or another service has its network. */
bool skip_may_carry_traffic(const struct compose *c, const struct service *s);
void skip_put_offer(struct compose *c, struct text *lines);
void skip_check(struct compose *c);
/* The service that runs under @name, or NULL. */
const struct service *skip_find_running(const struct compose *c, const char *name);
/* Whether c->current can have the network of the container @name. Otherwise @mode is refused. */
bool skip_check_shared_network(struct compose *c, const struct entry *mode, const char *name);

/* ---- grants.c ---- */

void grants_read(struct compose *c);
/* A service with NET_ADMIN in the network of @s, which may be @s itself; or NULL. */
const struct service *grants_find_vpn(struct compose *c, const struct service *s);
/* Each refuses @entry unless the owner has granted it. The second returns whether that is so. */
void grants_ask_tun(struct compose *c, const struct entry *entry);
bool grants_ask_path(struct compose *c, const struct entry *entry, const char *path);
void grants_report(struct compose *c);

/* ---- without.c: @name is as in source.without, and @cost says what the app then lacks ---- */

bool without_has(struct compose *c, const char *name);
/* The same, and if so, the push repeats the cost. */
bool without_takes(struct compose *c, const struct entry *entry, const char *name,
                   const char *cost);
void without_offer(struct compose *c, const char *name, const char *cost); /* beside a refusal */
/* Refuses @entry for the reason @why, and returns false; unless the setting has @name, or the
 * service is deployed with that line. */
bool without_ask(struct compose *c, const struct entry *entry, const char *name, const char *why,
                 const char *cost);
const char *without_describe_capability(const char *name);
const char *without_describe_path(const char *path);
void without_put_offer(struct compose *c, struct text *lines);

/* ---- places.c: paths in the data folder ---- */

/* The mount that has a path, and the place of that path. */
struct location {
    const char *place;
    const struct data_mount *mount; /* NULL: the path is in the service's layer */
    bool is_top;                    /* the mount is at that very path */
};

struct view { /* what one version of a service sees */
    const char *service;
    struct data_mount *mounts;
};

void places_read_settings(struct compose *c); /* sets .places and .left_places */
bool places_is_left(const struct compose *c, const char *place);
/* The place that the owner has given to a volume, ./FOLDER or SERVICE:/PATH; or NULL. */
const char *places_find(const struct compose *c, const char *name);
/* Sets the type, the source and the subpath of a mount of @place. False: there is no such mount. */
bool places_split(struct compose *c, const char *place, struct kind_mount *mount);
const char *places_join(struct compose *c, const char *place, const char *below); /* may be NULL */
/* Where @service writes to its absolute @path, if that is in no mount. */
const char *places_of_layer(struct compose *c, const char *service, const char *path);
const char *places_of_deployed(struct compose *c, const struct tree_node *mount); /* or NULL */
bool places_contains(const char *outer, const char *place); /* also for absolute paths */
struct location places_locate(struct compose *c, const struct view *view, const char *path);
/* Whether a deployed service mounts @place, a part of it, or a folder that has it. */
bool places_is_deployed(struct compose *c, const char *place);

/* ---- pages.c ---- */

void pages_find_password(struct compose *c);      /* sets .has_password, once .main is known */
bool pages_had_password(const struct compose *c); /* before this change */
/* Whether the web port may be published, which leads around all that its Route checks. */
bool pages_may_publish_web(const struct compose *c, struct image_port port);
/* Whether that port of c->current would lead around the password, and so must not be published. */
bool pages_need_cover(struct compose *c, struct image_port port);
void pages_cover(struct compose *c, struct image_port port);
/* Gives c->current a name for its published @port, if that is the first that may serve pages. */
void pages_add_name(struct compose *c, struct image_port port);

/* ---- allowance.c ---- */

/* Keeps a limited key's services within the owner's limits, after they have their health checks. */
void allowance_apply(struct compose *c);
bool allowance_is_recorded(const char *manifest); /* it is by Covey 0.8 or later */

/* ---- each of these reads some keys of c->current ---- */

void keys_check_top(struct compose *c);
void keys_check_service(struct compose *c);
void keys_check_extends(struct compose *c, const struct entry *extends); /* for load.c */
void devices_read(struct compose *c);
/* For mounts.c: a volume that is the device @source counts as an entry of "devices". */
void devices_read_mount(struct compose *c, const struct entry *entry, const char *source,
                        const char *path);
/* For mounts.c. False: the app may not mount the Pi's folder @source, and that has been said. */
bool host_folders_grant(struct compose *c, const struct entry *entry, const char *source,
                        bool is_read_only);
/* For mounts.c: nothing gives it the Pi's path @source, so only source.without helps. */
void host_folders_refuse(struct compose *c, const struct entry *entry, const char *source,
                         const char *why);
void environment_read(struct compose *c);
/* The value of an entry of "environment" or "args", or NULL. */
const char *environment_read_value(struct compose *c, const struct entry *pair);
/* @word, or if it has a reference, a word that stands for a new variable with that value. With
 * @is_split, that stands for all the words of the value. */
json_t *environment_make_word(struct compose *c, const char *word, bool is_split);
void mounts_read(struct compose *c);
bool mounts_looks_like_file(const char *path);
/* For mounts.c: the volume @key, which @mount names. False: it has been refused. */
bool volumes_read(struct compose *c, const struct entry *mount, const char *key,
                  struct volume *volume);
/* For mounts.c: the options of a tmpfs for its manifest, or NULL. @list may be NULL. */
const char *tmpfs_read_list(struct compose *c, const struct entry *entry, const char *list);
const char *tmpfs_read_map(struct compose *c, const struct entry *map);
void networks_read(struct compose *c);
void resolver_read(struct compose *c); /* for networks.c: dns and its two companions */
bool networks_has_none(const struct service *s);
bool networks_has_host(const struct service *s);
const struct service *networks_find_owner(const struct compose *c,
                                          const struct service *s); /* or NULL */
const char *networks_find_address(struct compose *c); /* for ports that name none; or "" */
void sandbox_read(struct compose *c);                 /* before its mounts */
/* In capitals and without CAP_, as Docker reads it. @text may be NULL. */
const char *sandbox_name_capability(struct compose *c, const char *text);
/* Gives the container's @field the @value, which it releases, unless that must wait. */
void sandbox_restrict(struct compose *c, const struct entry *entry, const char *name,
                      const char *field, json_t *value);
void ports_read(struct compose *c);
void process_read(struct compose *c);
void process_read_health(struct compose *c);                  /* after its image and the web port */
uint16_t process_find_database_port(const struct service *s); /* of its image; 0: it is none */
/* For source.c: gives @build a revision if an earlier Covey has misread its .dockerignore. */
void ignore_file_read(struct compose *c, const char *context, const char *dockerfile,
                      json_t *build);
void source_read_build(struct compose *c);
/* Returns its new spec.build. @dockerfile must be below @context. */
json_t *source_begin_build(struct compose *c, const char *context, const char *dockerfile);
void source_read_image(struct compose *c); /* after the builds of all services */

void runtime_read(struct compose *c); /* after its mounts, and after the workloads have names */
/* Whether the container's @field is to be set for @entry now, as protections_may_add decides. */
bool runtime_may_set(struct compose *c, const struct entry *entry, const char *field);
bool runtime_may_mount(struct compose *c, const struct entry *entry, const char *path); /* alike */
void runtime_set(struct compose *c, const char *field, json_t *value); /* releases @value */
void restart_read(struct compose *c);                                  /* for order.c */

void publish_ports(struct compose *c); /* after its health check */
bool plan_has_active_profile(struct compose *c, const struct entry *service);
/* The configuration of the image from which @config is built. NULL: its registry cannot tell, which
 * is no fault here, because the build says why. */
const json_t *dockerfile_describe_base(const struct compose *c, const json_t *config);
void dockerfile_inherit_check(struct compose *c); /* that image's HEALTHCHECK, if it has no own */
void bases_pin(struct compose *c);
void aliases_check(struct compose *c);    /* after order_write of all services */
void page_probe_write(struct compose *c); /* likewise */
void external_read(struct compose *c);    /* after that */
void order_read(struct compose *c);       /* sets .is_needed and .runs_once of the others */
void order_imply(struct compose *c); /* after that: adds to depends_on what it names elsewhere */
void order_write(struct compose *c); /* after the workloads have their names */

/* ---- across the services ---- */

const struct tree_document *compare_read_previous(struct compose *c); /* or NULL */
/* The spec of the Workload that runs @s now, or NULL. */
const struct tree_node *compare_find_deployed(struct compose *c, const struct service *s);
/* Its whole Workload in the previous manifest, or for a rollback in the release's; or NULL. */
const struct tree_node *compare_find_origin(struct compose *c, const struct service *s);

/* The name of the Route that leads to port @number of @s now, or NULL. */
const char *compare_find_page(struct compose *c, const struct service *s, uint16_t number);
bool compare_publishes(struct compose *c, const struct service *s, struct image_port port);
/* Whether @port is published or is a further page, now or in the release that the owner goes back
 * to. */
bool compare_was_opened(struct compose *c, const struct service *s, struct image_port port);

bool ports_is_for_this_host(const struct service_port *listed);
bool ports_has_udp(const struct service *s, uint16_t number);
void ports_choose_web(struct compose *c);
bool ports_serve_pages(struct compose *c); /* a service other than a developer's tool does */
void compare_with_previous(struct compose *c);
void cut_off_check(struct compose *c);        /* after the mounts and the images */
void restart_tie_services(struct compose *c); /* after all else has changed their specs */
void runtime_report_memory(struct compose *c);
void devices_report(struct compose *c);
void host_folders_report(struct compose *c);
void environment_report(struct compose *c);
/* The file of @folder in which the app's makers list its variables, or NULL. */
const char *environment_find_example(struct compose *c, const char *folder);

/* ---- dockerfile_config.c ---- */

/* Judges the Dockerfile @path, and returns what its stage @target, or for NULL its last one, says
 * about its image: ExposedPorts, Healthcheck and Env as an object, and besides those the "Base"
 * image, its "Arguments", and its "Command" as one line. NULL: it has been refused. */
json_t *dockerfile_read_config(struct compose *c, const char *path, const char *target,
                               const json_t *arguments);

/* A new list of the names of its base images, or NULL. */
json_t *dockerfile_list_bases(const struct compose *c, const char *path, const char *target,
                              const json_t *arguments);

/* ---- write.c ---- */

/* Writes the manifest of the services, or gives the reasons why there is none. @way is for its
 * first lines. Errors: ERR_INVALID, ERR_NOMEM. */
int write_result(struct compose *c, const char *way, struct err *err);

#endif
