/* A commit while it is being read: what desired_parse keeps until all documents are known. */
#ifndef COVEY_DESIRED_PARSE_BUILD_H
#define COVEY_DESIRED_PARSE_BUILD_H

#include "agent/desired/kinds.h"
#include "proto/base/text.h"

/* Another object that a document names: looked up when all of them are known. */
struct need {
    const char *path; /* of the field that names it */
    int line;
    const char *name_path; /* of the field with @name, if @path has only @part; else @path */
    int name_line;
    const char *kind; /* "Workload", "SealedSecret", "VirtualIP", or any other for dependsOn */
    const char *name;
    const char *part; /* a port of the workload, or a key of the secret; NULL: all of it */
    bool order;       /* dependsOn: it must be ready before */
    bool reload;      /* it stands in a file whose change needs no restart */
    struct need *next;
};

struct needs {
    struct need *first, **end; /* @end NULL: empty */
    size_t count;
};

struct workload_item {
    struct desired_workload workload;
    struct needs needs;
    int data_from_line;
    struct desired_port *ports;     /* those of @workload */
    struct desired_result *results; /* those of @workload */
    int build_from_line;
    bool is_needed; /* by the release step that is being linked */
    struct workload_item *next;
};

struct vip_item {
    struct desired_vip vip; /* address: as written, family 0 where it is not */
    int address_line;
    struct desired_vip_port *ports; /* those of @vip */
    struct needs needs;
    struct vip_item *next;
};

struct route_item {
    struct desired_route route;
    struct desired_forward *forward; /* of @route */
    struct needs needs;
    struct route_item *next;
};

struct secret_item {
    struct desired_secret secret;
    struct secret_item *next;
};

struct foreign_item {
    struct desired_foreign foreign;
    struct needs needs;
    size_t number; /* its place in the repository */
    bool placed;   /* in the order of application */
    struct foreign_item *next;
};

struct build {
    struct desired *desired;
    struct arena *arena;  /* of the result */
    struct arena scratch; /* of everything that ends with the parse */
    struct report report;
    const struct desired_file *const *sources; /* files that workloads may take in, by path */
    size_t source_count;
    const char **source_texts; /* by position in @sources; see build_source_text */
    size_t shared_bytes;       /* that sharing them has saved; each use still costs time */
    int cluster_line;          /* of the Cluster document; 0: none yet */
    size_t objects;
    size_t values;                        /* of all documents so far */
    struct workload_item *workload_items; /* newest first */
    struct desired_workload *workloads;   /* those of @desired, after workloads_finish */
    struct vip_item *vip_items;
    struct route_item *route_items;
    struct secret_item *secret_items;
    struct foreign_item *foreign_items;
    size_t foreign_count;
    struct desired_note *notes; /* NULL, or room for DESIRED_NOTES_MAX */
    size_t note_count;
    struct desired_use *last_use; /* NULL: none yet */
};

/* Formats a text in @arena. Without memory it returns "", and the report says so. */
const char *build_text(struct build *build, struct arena *arena, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* A native document being read. */
struct object {
    struct build *build;
    const char *file; /* in the result's arena */
    const char *app;
    const struct tree_node *root;
    const struct kind_document *document;
};

/* Adds "file:line: path: message" for a field of @object and returns ERR_INVALID. */
int object_error(const struct object *object, const char *path, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Adds a note "file:line: path: message" on the document @root; 0, or ERR_NOMEM in the report.
 * @fault: no push may bring it, though it loads where it was accepted before. */
int note_add(struct build *build, bool fault, const char *file, const struct tree_node *root,
             const char *path, const char *format, ...) __attribute__((format(printf, 6, 7)));
/* Likewise, for people alone: nothing is refused for it. */
int note_line(struct build *build, const char *file, int line, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* A fault of several documents together. */
int note_fault(struct build *build, const char *file, int line, const char *message);
int notes_finish(struct build *build);

/* Notes that @object has something at @path that needs schema version @since (versions.h), where
 * the field tables cannot express it. Returns 0, or ERR_NOMEM in the report. */
int object_uses(const struct object *object, const char *path, unsigned since);

/* Reports an error at @path unless @text is a cron schedule. */
int object_check_schedule(const struct object *object, const char *path, const char *text);

/* The line of metadata.name. */
int object_line(const struct object *object);

/* Each turns one document into an item of the build (cluster_read: into the result itself). They
 * return 0 or the code of an error that stands in the report. */
int cluster_read(const struct object *object);
int offsite_finish(struct build *build); /* once all secrets are read */
int workload_read(const struct object *object, bool cron);
/* Whether agentd itself sets the variable @name. */
bool workload_env_reserved(const char *name, bool has_ports, bool has_files);
/* The first reads spec.envFrom. The second adds its variables, once all secrets are read. */
int workload_read_env_from(const struct object *object, const struct kind_workload *spec,
                           struct workload_item *item);
int workload_expand_env_from(struct build *build, struct workload_item *item);
/* Reads @texts, which may be NULL and have format_network, into the result's arena. */
int access_read_networks(struct build *build, const char *const *texts,
                         const struct desired_allowed **networks, size_t *count);
/* Reads spec.backup, if there is one. */
int workload_read_backup(const struct object *object, const struct kind_workload *spec,
                         struct workload_item *item);
int workload_read_data_format(const struct object *object, const struct kind_workload *spec,
                              struct workload_item *item);
/* Gives @w the backups and the current copy that it has neither set nor declined. Call it when
 * w->data is final: these copies follow a claim, and never make a folder kept. */
void workload_add_default_copies(struct desired_workload *w);
int workload_check_failover(struct build *build, const struct desired_workload *w); /* at the end */
/* Adds the CronWorkload of backup.exec. */
int workload_backup(const struct object *object, const struct desired_backup *backup);
/* Reads spec.pair, if there is one, after the ports. Adds the pair's VirtualIP. */
int workload_read_pair(const struct object *object, const struct kind_workload *spec,
                       struct desired_workload *w);
int vip_read(const struct object *object);
int route_read(const struct object *object);
int k3s_read(const struct object *object);
int secret_read(const struct object *object);

/* @root NULL: a folder. The texts of @foreign must last as long as the result. */
int foreign_add(struct build *build, const struct desired_foreign *foreign,
                const struct tree_node *root);

/* Notes that @object names another one (texts are copied). */
int needs_add(const struct object *object, struct needs *needs, const char *path, const char *kind,
              const char *name, const char *part, bool order);
/* For the fields name and port of the object at @path. */
int needs_add_service(const struct object *object, struct needs *needs, const char *path,
                      const char *name, const char *port);

/* Splits "name" or "Kind/name" of a dependsOn. @kind has @size bytes. */
const char *needs_split(const char *object, char *kind, size_t size);

/* Whom a Route lets in, and its certificate. */
int route_read_access(const struct object *object, struct route_item *item);

/* spec.ports of a VirtualIP. */
int vip_read_ports(const struct object *object, struct vip_item *item);

/* desired_port of the workload that is named @workload; NULL if there is none. */
const struct desired_port *workload_port(const struct desired *desired, const char *workload,
                                         const char *port, bool udp);

/* Writes "http, metrics", or @none. */
void workload_port_names(const struct desired_workload *workload, const char *none, char *text,
                         size_t size);

/* The file below the app's files/ folder, or NULL. */
const struct desired_file *build_source(const struct build *build, const char *app,
                                        const char *path);

/* The bytes of @file, one of the sources, and a zero after them, in the result's arena. All
 * workloads that take the file in, such as a server and its dump, share them. NULL: no memory. */
const char *build_source_text(struct build *build, const struct desired_file *file);

struct source_folder {
    const struct desired_file *const *files; /* at any depth, sorted by path */
    size_t count;                            /* 0: there is no such folder */
    size_t prefix_len;                       /* bytes of each path that name the folder */
};

/* The folder @path below the app's files/ folder. */
struct source_folder build_source_folder(const struct build *build, const char *app,
                                         const char *path);

/* Limits, privileges, hooks, log: what kinds_process.c describes. */
void workload_read_process(const struct kind_workload *spec, struct desired_workload *workload);
/* What it asks for, and agentd cannot give. */
int workload_check_process(const struct object *object, const struct desired_workload *workload);

/* Checks that need all documents, then the sorted arrays of the result. To be called only when the
 * report is empty. */
int graph_finish(struct build *build); /* names, references, cycles: before the others */
int vips_finish(struct build *build);
int secrets_finish(struct build *build);
int workloads_finish(struct build *build);
/* Names the line that lets a changed workload start first. @before may be NULL. */
void workloads_report_order(const struct desired *before, const struct desired *next,
                            struct text *warnings);
/* Sets .order, .fail_early and .has_dependents of @all. */
void workloads_choose_order(enum desired_order by_default, struct desired_workload *all,
                            size_t count);
/* For spec.accessFrom of @route, which is one of the sorted @routes. */
int route_inherit_access(struct build *build, const struct desired_route *routes, size_t count,
                         struct desired_route *route);
int routes_finish(struct build *build);
int ports_finish(struct build *build);  /* after routes, workloads and addresses */
int access_finish(struct build *build); /* after ports */
int pairs_finish(struct build *build);  /* after routes, workloads and addresses */
int foreign_finish(struct build *build);
void probe_origins_finish(struct build *build); /* after routes and workloads */
void probe_set_origin(struct build *build, const char *workload, struct desired_probe *probe);
void pages_finish(struct build *build);            /* after the probes' origins and the links */
void stable_addresses_finish(struct build *build); /* likewise */

/* Adds an error to @faults for each limit that @next exceeds by more than @before (may be NULL),
 * and a line to @warnings for each other one that it exceeds. */
void limits_check(const struct desired *before, const struct desired *next, struct report *faults,
                  struct text *warnings);

/* Where a text stands decides what may be in it. */
enum place { PLACE_ENV, PLACE_ARGS, PLACE_FILE };

/* Fills in variables and notes the other references of @text, which stands at @path. *@out is @text
 * or lies in the result's arena. */
int workload_text(const struct object *object, const struct kind_workload *spec,
                  struct workload_item *item, const char *path, enum place place, const char *text,
                  const char **out);
/* Only fills in the variables, up to @max bytes. *@out is @text where it has none. */
int workload_fill_variables(const struct object *object, const struct kind_workload *spec,
                            const char *path, const char *text, size_t max, const char **out);
/* Notes CRLF and a byte order mark in @file, which the field @path takes from files/@source. */
int line_ends_check(const struct object *object, const char *path, const char *source,
                    const struct desired_content *file);

int workload_files(const struct object *object, const struct kind_workload *spec,
                   struct workload_item *item);

/* Whether spec.files provides the file or folder @path. */
bool workload_has_file(const struct object *object, const struct kind_workload *spec,
                       const char *path);

/* Warns of unknown placeholders (placeholder.h) in @text. *@has_any: it has a known one. */
int workload_check_placeholders(const struct object *object, const struct kind_workload *spec,
                                const char *path, const char *text, bool *has_any);
/* Warns of $PORT, ${PORT}, $(PORT) and the same for HOST. In a script only of $(PORT). */
int workload_check_variables(const struct object *object, const struct kind_workload *spec,
                             const char *path, const char *text, bool is_script);
/* Whether the word @index of @command is the script of "sh -c". */
bool workload_is_script(const char *const *command, size_t index);
/* Fills in ${var:NAME} and ${file:PATH} in the hooks and exec probes of @workload. */
int workload_read_commands(const struct object *object, const struct kind_workload *spec,
                           struct desired_workload *workload);

/* spec.dataFrom. sharing_finish comes after graph_finish. */
int workload_read_sharing(const struct object *object, const struct kind_workload *spec,
                          struct workload_item *item);
int sharing_finish(struct build *build);

bool workload_has_image(const struct kind_workload *spec);
int images_finish(struct build *build); /* follows each spec.imageFrom */
/* spec.image and the fields that go with it, after the ports. */
int workload_read_image(const struct object *object, const struct kind_workload *spec,
                        struct workload_item *item);
/* Needs room for one more result. containers_finish comes after sharing_finish. */
int workload_read_container(const struct object *object, const struct kind_workload *spec,
                            struct workload_item *item);
int containers_finish(struct build *build);

/* Both come after sharing_finish. */
int workload_check_devices(struct build *build, const struct desired_workload *w);
int workload_read_storage(struct build *build, struct desired_workload *w);

/* workload_grants.c, after containers_finish. */
int workload_read_grants(struct build *build, struct workload_item *item);

/* spec.build, spec.buildFrom and spec.downloads. results_finish adds them to the generations. */
int workload_read_results(const struct object *object, const struct kind_workload *spec,
                          struct workload_item *item);
int results_finish(struct build *build);
/* Makes @result a plain copy of the folder @source, which @field names. */
int workload_read_copy(const struct object *object, const char *field, const char *source,
                       struct desired_result *result);

/* After secrets_finish: which nodes can open all the secrets that @item names, its generation and
 * its digest with the sealed values in them. */
int workload_secrets(struct build *build, struct workload_item *item);

/* Hash of the generation and of what needs no restart. */
uint64_t workload_digest(const struct desired_workload *workload);

/* Hash of all that a restart is needed for; never 0. */
uint64_t workload_generation(const struct desired_workload *workload);

/* links.c: sets the links of all workloads, and checks their network policies. */
void links_finish(struct build *build);

/* files.c: lists the apps and the folders that they build. */
void folders_finish(struct build *build);

#endif
