/* spec.page of the web service. The numbers in a file only suggest where its page is, so agentd
 * asks the ports. */
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/image_config.h"

static enum image_port_protocol guess_protocol(const struct service *s, uint16_t number)
{
    return image_port_guess(number, ports_has_udp(s, number));
}

/* The app's name must open nothing that the file keeps from the home network. */
static bool may_be_page(const struct service *s, const struct service_port *listed)
{
    struct image_port port = listed->port;
    bool is_open = port.published != 0 && listed->address == NULL;
    bool is_single_tcp = !port.udp && port.following == 0;

    for (const struct service_port *earlier = s->ports; earlier < listed; earlier++)
        if (earlier->port.number == port.number)
            return false;
    return is_open && is_single_tcp && port.number != s->web_port &&
           image_rank_web_port(port.number) > 0 && !ports_has_udp(s, port.number);
}

static void add_search(struct compose *c, const struct service *s, json_t *page)
{
    /* The owner's own code is expected to serve pages, and so is a port such as 80. */
    bool is_built = json_object_get(s->spec, "build") != NULL;
    bool is_optional = !is_built && guess_protocol(s, s->web_port) != IMAGE_PORT_HTTP;
    struct text numbers = {0};
    size_t count = 0;

    for (const struct service_port *at = s->ports; at < s->ports + s->port_count; at++) {
        if (!may_be_page(s, at) || ++count >= DESIRED_PORTS_MAX)
            continue;
        is_optional &= guess_protocol(s, at->port.number) != IMAGE_PORT_HTTP;
        c->lacks_memory |=
            json_array_append_new(compose_array(page, "otherPorts"),
                                  json_sprintf("%u", (unsigned)at->port.number)) != 0;
        text_put(&numbers, "%s%u", count > 1 ? ", then " : "", (unsigned)at->port.number);
    }
    if (numbers.size > 0)
        compose_note(c, NULL, "if port %u does not answer HTTP, Covey looks for the page at %s",
                     (unsigned)s->web_port, numbers.data);
    text_free(&numbers);
    if (is_optional)
        c->lacks_memory |= json_object_set_new(page, "optional", json_true()) != 0;
}

void page_probe_write(struct compose *c)
{
    struct service *s = c->current;
    bool has_check = json_object_get(json_object_get(s->spec, "readinessProbe"), "exec") != NULL;
    json_t *page;

    if (s->web_port == 0 || c->input->has_0_7)
        return;
    page = json_pack("{s:s}", "port", IMAGE_WEB_PORT);
    if (compose_read_setting(c->input, "web") == NULL)
        add_search(c, s, page);
    if (has_check || json_object_size(page) > 1) {
        c->lacks_memory |= json_object_set(s->spec, "page", page) != 0;
        json_object_del(s->spec, "startupProbe"); /* it only connects to the same port */
    }
    json_decref(page);
}
