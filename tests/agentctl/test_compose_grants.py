"""What a Compose file gets only with a grant, its ranges of ports and its external networks:
test_compose_grants.py PATH-OF-test_plan_compose."""

import sys
import unittest

import test_compose
from test_compose import Case, list_mounts

VPN = "NET_ADMIN, NET_RAW, tun"


def one(keys, rest=""):
    return f"services:\n  a:\n    image: x\n    {keys}\n{rest}"


def grants(words, without="null"):
    return {"source": f"{{grants: [{words}], without: {without}}}",
            "settings": "{apiVersion: covey.dev/v1, kind: Settings, spec: {workloads: "
                        f"{{app: {{grants: [{words}]}}}}}}}}"}


class Grants(Case):
    def test_the_push_names_one_setting_with_which_it_passes(self):
        cases = {"cap_add: [cap_net_admin, SYS_MODULE]": "NET_ADMIN,NET_RAW,tun",
                 "devices: [/dev/net/tun:/dev/net/tun]": "tun", "network_mode: host": "hostNetwork",
                 "privileged: true": "unprivileged", "volumes: ['/var/run/dbus/:/b']": "/run/dbus",
                 "privileged: yes\n    network_mode: host\n    volumes: ['/etc/machine-id:/i']":
                 "unprivileged,hostNetwork,/etc/machine-id"}
        for keys, setting in cases.items():
            said = self.refuse(one(keys))
            self.assertRegex(said, f'^compose.yaml:4: (.|\n)* set "grants={setting}"\n')
            for word in setting.split(","):
                self.assertIn(f"\n  {word} ", said)
            self.plan(one(keys), **grants(setting))
        self.assertIn('grants=tun,hostNetwork"\n',
                      self.refuse(one("network_mode: host"), **grants("tun")))

    def test_a_service_gets_only_what_it_asks_for(self):
        specs = self.plan(one("cap_add: [NET_ADMIN]", """
  b: {image: x}
  c: {image: x, cap_add: [NET_RAW]}
  d: {image: x, cap_add: [NET_ADMIN], cap_drop: [NET_RAW]}
  e: {image: x, network_mode: host, cap_add: [NET_ADMIN, NET_RAW], privileged: true}
  f: {image: x, network_mode: 'service:a', cap_add: [NET_RAW]}"""),
                          **grants(f"{VPN}, hostNetwork, unprivileged", "'NET_ADMIN,NET_RAW'"))
        self.assertEqual({name: spec["container"].get("grants") for name, spec in specs.items()}, {
            "a": ["NET_ADMIN", "tun", "NET_RAW"], "b": None, "c": ["NET_RAW"],
            "d": ["NET_ADMIN", "tun"], "e": ["hostNetwork"], "f": None})
        self.assertIn("f: it connects out only through a tunnel of a", self.answer["notes"])

    def test_a_privileged_vpn_does_not_run_without_its_tunnel(self):
        compose = one("privileged: true", "  b: {image: x, network_mode: 'service:a'}")
        self.assertIn("granted NET_ADMIN", self.refuse(compose, **grants("unprivileged")))

    def test_what_no_grant_gives(self):
        cases = {"cap_add: [SYS_MODULE]": "SYS_MODULE", "volumes: ['/run:/r']": "cannot see /run",
                 "volumes: ['/run/covey/agent.sock:/s']": "cannot see",
                 "volumes: ['/run/docker.sock:/s']": "no Docker",
                 "volumes: ['/run/dbus/../covey:/s']": "cannot see /run/covey",
                 "volumes: ['/run/dbus/other:/s']": "not been granted /run/dbus/other",
                 "network_mode: host\n    devices: [/dev/net/tun]": "cannot change the Pi's"}
        granted = grants(f"{VPN}, hostNetwork, /run/dbus")
        for keys, reason in cases.items():
            self.assertIn(reason, self.refuse(one(keys), **granted))
        self.assertEqual(list_mounts(self.plan_one("volumes: ['/run/dbus:/b']",
                                                   **grants("/run/dbus"))),
                         [("host", "run/dbus", "/b", False)])

    def test_a_page_in_the_pi_s_network_may_list_its_port(self):
        self.plan(one("network_mode: host\n    ports: ['8123:8123']"), **grants("hostNetwork"))
        self.assertIn("kind: Route", self.answer["manifest"])

    def test_a_long_range_keeps_its_numbers(self):
        spec = self.plan_one("ports: ['8080:80', '100-200:100-200/udp', '150:1/udp', '1-99:1-99',"
                             " '300-400:500-600', '700-710:700-710']")
        self.assertEqual(spec["publishedPorts"], ["100-200/udp", "700-710", "8080:80"])
        self.assertEqual(self.answer["notes"].count("is not published"), 3)

    def test_a_service_of_a_shared_network_declares_its_ports(self):
        keys = "networks: [x, y, z]\n    expose: [5/udp, 80]\n    ports: ['1:80']"
        specs = self.plan(one(keys, """
  b: {image: 'postgres:16', network_mode: 'service:a', healthcheck: {test: t}}
  c: {image: x, expose: [7]}
networks: {x: {external: true}, y: {name: other}, z: {}}"""), images=test_compose.POSTGRES)
        self.assertEqual(specs["a"]["container"]["externalNetworks"], ["x", "other"])
        self.assertEqual({name: [port["name"] for port in spec.get("ports", [])]
                          for name, spec in specs.items()},
                         {"a": ["http", "udp-5"], "b": ["tcp-5432"], "c": ["tcp-7"]})
        self.assertNotIn("reach no port", self.answer["notes"])
        self.plan(one("networks: [x]", "networks: {x: {external: true}}"))
        self.assertIn("other apps reach no port of a", self.answer["notes"])

    def test_a_network_must_be_defined(self):
        self.plan(one("networks: [default, front]", "networks: {front: }"))
        self.plan(one("networks: [store]"))
        self.plan(one("networks: [store]", "  b: {image: x, networks: [store]}"))
        for rest in "networks: {front: }", "  b: {image: x, networks: [front]}":
            answer = test_compose.ask({"compose.yaml": one("networks: [frnot]", rest)})
            self.assertIn("error", answer)
            self.assertRegex(answer["notes"], "compose.yaml:4: .*not define the network frnot")

    def test_the_outside_number_of_another_protocol_is_no_page(self):
        self.assertEqual(self.plan(one("ports: ['22:2200']"))["a"]["publishedPorts"], ["22:2200"])
        self.assertIn("no service lists a port for web pages", self.answer["notes"])


if __name__ == "__main__":
    test_compose.PROGRAM = sys.argv.pop(1)
    unittest.main()
