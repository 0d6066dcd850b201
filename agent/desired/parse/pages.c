/* spec.page of a workload: the request of a visitor, and the ports at which to try it. */
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/policy/home.h"
#include "agent/desired/tunnels.h"

#define PAGE_TIMEOUT_S 10

static bool is_open_to_strangers(const struct desired_route *route, const struct tunnels *tunnels)
{
    for (const char *const *host = route->hosts; *host != NULL; host++)
        if (home_is_public_name(*host) || tunnels_lead_to(tunnels, *host))
            return true;
    return false;
}

/* The other ports are open only at home, and one of them may be for the program's administrator. */
static bool may_lead_elsewhere(const struct desired *desired, const char *workload,
                               const char *port)
{
    struct tunnels tunnels = tunnels_list(desired, NULL);
    bool is_private = !tunnels.hosts.failed;

    for (size_t i = 0; is_private && i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];

        if (text_equals(route->workload, workload) && text_equals(route->port, port))
            is_private = !is_open_to_strangers(route, &tunnels);
    }
    text_free(&tunnels.hosts);
    return is_private;
}

/* A port that the workload lacks is one that the owner has taken out of publishedPorts. */
static void add_other_ports(const struct desired_workload *w, struct desired_page *page)
{
    for (const char *const *text = w->spec->page->other_ports; *text != NULL; text++) {
        const struct desired_port *port = desired_port(w, *text, false);

        if (port != NULL && !port->udp)
            page->ports[page->port_count++] = port->name;
    }
}

static void read_page(struct build *build, struct desired_workload *w)
{
    const struct kind_page *written = w->spec->page;
    const char *port = desired_port(w, written->port != NULL ? written->port : "", false)->name;
    struct desired_page *page = arena_array(build->arena, 1, sizeof *page);

    if (page == NULL) {
        (void)report_no_memory(&build->report);
        return;
    }
    *page = (struct desired_page){.probe = w->readiness,
                                  .follows_check = w->readiness.kind != DESIRED_PROBE_HTTP ||
                                                   strcmp(w->readiness.port, port) != 0,
                                  .is_optional = written->is_optional,
                                  .port_count = 1,
                                  .ports = {port}};
    if (page->follows_check) {
        page->probe = (struct desired_probe){.kind = DESIRED_PROBE_HTTP,
                                             .path = written->path != NULL ? written->path : "/",
                                             .port = port,
                                             .timeout_s = PAGE_TIMEOUT_S,
                                             .client_errors = true};
        probe_set_origin(build, w->name, &page->probe);
    }
    if (written->other_ports != NULL && may_lead_elsewhere(build->desired, w->name, port))
        add_other_ports(w, page);
    w->page = page;
}

void pages_finish(struct build *build)
{
    if (report_failed(&build->report, 0))
        return;
    for (size_t i = 0; i < build->desired->workload_count; i++) {
        struct desired_workload *w = &build->workloads[i];

        /* "readinessProbe=null" is the owner's way to switch all of this off. */
        if (w->spec->page != NULL && w->readiness.kind != DESIRED_PROBE_NONE)
            read_page(build, w);
    }
}
