"""Who reaches the pages of a Compose file: test_compose_pages.py PATH-OF-test_plan_compose."""

import sys
import unittest

import test_compose
import yaml
from test_compose import Case


def list_routes(answer):
    return {d["spec"]["hosts"][0]: (d["spec"]["service"]["name"], d["spec"]["service"]["port"],
                                    d["spec"].get("accessFrom"))
            for d in yaml.safe_load_all(answer["manifest"]) if d["kind"] == "Route"}


class Pages(Case):
    PASSWORD = "route: {auth: {secret: app-login}}"
    MEDIA = """
services:
  web: {image: x, ports: ["8080:80", "9091:9090"]}
  films: {image: x, ports: ["7878:7878", "7879:7878", "2222:22", "8443:443", "6881:6881",
                            "6881:6881/udp", "127.0.0.1:81:81"]}"""

    def test_a_page_for_one_address_begins_behind_a_password(self):
        for ports, address in (('["127.0.0.1:8080:80"]', "127.0.0.1"), ('["[::1]::80"]', "[::1]"),
                               ('["100.64.0.7:80:80"]', "100.64.0.7"),
                               ("[{target: 80, published: 81, host_ip: 127.0.0.1}]", "127.0.0.1")):
            self.plan_one(f"ports: {ports}")
            self.assertEqual(self.answer["password"], f"the file binds it to {address}")
        for ports in '["8080:80"]', '["80"]', '["0.0.0.0:81:80"]', '["127.0.0.1:81:80", "82:80"]':
            self.plan_one(f"ports: {ports}")
            self.assertFalse(self.answer.get("password"), ports)

    def test_a_network_can_bind_all_ports(self):
        option = "com.docker.network.bridge.host_binding_ipv4: 127.0.0.1"
        spec = self.plan_one('ports: ["80:80", "5432:5432", "0.0.0.0:22:22"]',
                             rest=f"networks: {{default: {{driver_opts: {{{option}}}}}}}")
        self.assertEqual((self.answer["password"], spec["publishedPorts"]),
                         ("the file binds it to 127.0.0.1", ["22:22"]))

    def test_a_page_whose_login_is_left_out_begins_behind_a_password(self):
        self.plan("services: {proxy: {image: traefik}, a: {image: x, expose: [80], "
                  "labels: [traefik.http.middlewares.m.basicauth.users=u]}}", source="skip: proxy")
        self.assertIn("is left out", self.answer["password"])

    def test_the_owners_decision_stays(self):
        for setting in self.PASSWORD, "route: {auth: null}", "route: {allow: [10.0.0.0/8]}":
            self.plan_one('ports: ["127.0.0.1:8080:80"]', source=setting)
            self.assertFalse(self.answer.get("password"), setting)

    def test_a_page_that_loses_its_allow_gets_a_password_at_once(self):
        keys, allow = 'ports: ["127.0.0.1:8080:80"]', "{allow: [10.0.0.0/8]}"
        self.plan_one(keys, source=f"route: {allow}")
        self.plan_one(keys, source=f"deployedRoute: {allow}", previous=self.answer["manifest"],
                      command=True)
        self.assertTrue(self.answer["password"])

    def test_a_port_for_one_address_is_not_published(self):
        spec = self.plan_one('ports: ["80:80", "10.8.0.1:6379:6379", "5432:5432"]')
        self.assertEqual(spec["publishedPorts"], ["5432:5432"])
        self.assertIn("6379:6379 is not published, because the file binds it to 10.8.0.1",
                      self.answer["notes"])

    def test_only_a_push_closes_what_is_open(self):
        self.plan_one('ports: ["80:80", "6379:6379"]')
        bound = 'ports: ["127.0.0.1:80:80", "10.8.0.1:6379:6379"]'
        previous = self.answer["manifest"]
        spec = self.plan_one(bound, previous=previous, command=True)
        self.assertEqual((self.answer.get("password") or "", spec["publishedPorts"]),
                         ("", ["6379:6379"]))
        self.assertRegex(self.answer["openings"], "reaches app.local, .*\n.*reaches 6379:6379, ")
        self.assertNotIn("publishedPorts", self.plan_one(bound, previous=previous))
        self.assertTrue(self.answer["password"])

    def test_a_password_covers_the_other_pages(self):
        specs = self.plan(self.MEDIA, source=self.PASSWORD)
        self.assertEqual(list_routes(self.answer),
                         {"app.local": ("app", "http", None),
                          "app-9090.local": ("app", "tcp-9090", "app"),
                          "app-films.local": ("app-films", "tcp-7878", "app")})
        self.assertEqual([spec.get("publishedPorts") for spec in specs.values()],
                         [None, ["2222:22", "6881:6881", "6881:6881/udp"]])
        self.assertIn("port 8443 of films is closed", self.answer["notes"])

    def test_without_a_password_a_service_has_a_name_beside_its_port(self):
        specs = self.plan(self.MEDIA)
        self.assertEqual(list_routes(self.answer),
                         {"app.local": ("app", "http", None),
                          "app-films.local": ("app-films", "tcp-7878", "app")})
        self.assertIn("7878:7878", specs["films"]["publishedPorts"])
        for request in ({"source": "workloads: {app-films: {publishedPorts: null}}"},
                        {"opensNoPort": True}):
            self.plan(self.MEDIA, **request)
            self.assertEqual(list(list_routes(self.answer)), ["app.local"], request)

    def test_a_name_lets_no_limited_key_choose_another_number(self):
        self.plan(self.MEDIA)
        specs = self.plan(self.MEDIA.replace('"7878:7878", "7879:', '"53:'), limited=True,
                          previous=self.answer["manifest"], opensNoPort=True)
        self.assertNotIn("53:7878", specs["films"]["publishedPorts"])

    def test_an_exempt_port_stays_published_and_a_closed_one_closed(self):
        specs = self.plan(self.MEDIA, source="""
route: {auth: {secret: app-login}, exemptPorts: [9091]}
workloads: {app-films: {publishedPorts: null}}""")
        self.assertEqual((specs["web"]["publishedPorts"], list(list_routes(self.answer))),
                         (["9091:9090"], ["app.local"]))

    def test_the_owners_rollback_has_the_ports_of_its_release(self):
        keys = 'ports: ["80:80", "2223:22"]'
        self.plan_one(keys)
        release = self.answer["manifest"]
        self.plan_one('ports: ["80:80"]')
        request = {"previous": self.answer["manifest"], "release": release, "opensNoPort": True}
        self.assertEqual(self.plan_one(keys, **request)["publishedPorts"], ["2223:22"])
        self.assertNotIn("publishedPorts", self.plan_one(keys, limited=True, **request))

    def test_the_web_port_is_published_only_while_its_route_checks_nothing(self):
        for port, source, published in (
                ("8096:80", "{}", ["8096:80"]), ("80:8080", "{}", None), ("8080", "{}", None),
                ("8096:80", "route: {auth: {secret: s}}", None),
                ("8096:80", "route: {allow: [10.0.0.0/24]}", None),
                ("8096:80", "route: {auth: {secret: s}, exemptPorts: [8096]}", ["8096:80"]),
                ("127.0.0.1:8096:80", "route: {auth: null}", None)):
            spec = self.plan_one(f"ports: ['{port}']", source=source)
            self.assertEqual(spec.get("publishedPorts"), published, (port, source))

    def test_the_pages_return_to_their_ports_without_the_password(self):
        self.plan(self.MEDIA, source=self.PASSWORD)
        specs = self.plan(self.MEDIA, source="deployedRoute: {auth: {secret: s}}", command=True,
                          previous=self.answer["manifest"], opensNoPort=True)
        self.assertEqual(specs["web"]["publishedPorts"], ["9091:9090"])
        self.assertIn("warning: 8443:443 of films is not published", self.answer["notes"])

    def test_a_way_around_an_earlier_password_waits_for_the_push(self):
        self.plan(self.MEDIA)
        previous, new = self.answer["manifest"], self.PASSWORD
        earlier = new + "\ndeployedRoute: {auth: {secret: s}}"
        for source, is_command, count in (earlier, True, 2), (earlier, False, 3), (new, True, 3):
            self.plan(self.MEDIA, source=source, previous=previous, command=is_command)
            self.assertEqual(len(list_routes(self.answer)), count, (source, is_command))


if __name__ == "__main__":
    test_compose.PROGRAM = sys.argv.pop(1)
    unittest.main()
