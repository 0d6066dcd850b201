"""The verdicts on the keys of a Compose file, and the setting source.without:
test_compose_keys.py PATH-OF-test_plan_compose."""

import json
import re
import sys
import unittest
from pathlib import Path

import test_compose
from test_compose import Case, ask, list_mounts

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))
from reference import read_compose_keys

LISTS = {"include", "volumes", "ports", "secrets", "configs", "devices", "env_file"}
# What a map needs beside the key that is tried.
COMPLETE = {"volumes": {"type": "volume", "target": "/v"}, "ports": {"target": 1},
            "secrets": {"source": "s"}, "configs": {"source": "s"}}


def one(keys, rest=""):
    return f"services:\n  a:\n    image: x\n    {keys}\n{rest}"


def list_keys(verdict):
    """As the manual's page has them."""
    return [key for key in read_compose_keys() if key.verdict == verdict]


def nest(path, value, is_of_service):
    """A file with @value at @path."""
    head, dot, option = path.partition(".com.")
    keys = head.replace("*", "default").split(".") + ([dot[1:] + option] if dot else [])
    for key in reversed(keys[1:]):
        value = {key: value}
    if is_of_service and keys[0] in LISTS and keys[1:]:
        value = [COMPLETE.get(keys[0], {}) | value]
    sources = {kind: {"s": {"environment": "S"}} for kind in ("secrets", "configs")}
    file = {"services": {"a": {"image": "x"}}} | (sources if is_of_service else {})
    (file["services"]["a"] if is_of_service else file)[keys[0]] = value
    return json.dumps(file, indent=1)


def find_line(text, word):
    return text[:text.index(word)].count("\n") + 1


class Keys(Case):
    def test_each_refused_key_has_its_line_and_its_remedy(self):
        rows = list_keys("REFUSED")
        self.assertGreater(len(rows), 50)
        for is_of_service, path, *_, cost in rows:
            with self.subTest(path):
                value = "off" if path.endswith(("enable_ipv4", "name_alias")) else "odd"
                compose, request = nest(path, value, is_of_service), {"variables": {"S": "1"}}
                said = self.refuse(compose, **request)
                self.assertIn(f"compose.yaml:{find_line(compose, json.dumps(value))}: ", said)
                if cost:
                    name = path.replace(".*", "")
                    self.assertIn(f'set "source.without={name}"\n  without {name}, ', said)
                    self.plan(compose, source=f"without: {name}", **request)
                    self.assertIn(f"leaves out {name}, so ", self.answer["notes"])

    def test_each_key_that_is_passed_over_is_listed(self):
        for is_of_service, path, *_ in list_keys("PASSED_OVER")[1:]:  # the first is "version"
            with self.subTest(path):
                self.plan(nest(path, "1", is_of_service), variables={"S": "1"}, source="{}")
                self.assertIn(f"no effect here: {path.replace('.*', '')}\n", self.answer["notes"])

    def test_an_unknown_key_is_refused_at_every_depth(self):
        for is_of_service, path, *_ in read_compose_keys():
            parent = path.rpartition(".")[0]
            if parent and not path.endswith("*") and "driver_opts" not in parent:
                compose = nest(f"{parent}.odd", "1", is_of_service)
                if parent == "include":
                    compose = json.dumps({"include": [{"odd": 1}], "services": {"a": {}}}, indent=1)
                self.assertRegex(self.refuse(compose, variables={"S": "1"}),
                                 f"compose.yaml:{find_line(compose, 'odd')}: .*odd: .*no such key")
        self.assertIn("no such key", self.refuse(one("healthcheck.test: x")))

    def test_what_asks_for_nothing_is_accepted(self):
        self.plan_one("ipc: shareable\n    pid: ''\n    pull_policy: ${P:-missing}\n    gpus: []\n"
                      "    secrets: [{source: s, mode: 0400}]\n    deploy: {replicas: 1, x-a: 1}",
                      {"s": ""}, "secrets: {s: {file: s}}\nnetworks: {n: {enable_ipv6: 'False'}}")

    def test_an_alias_that_would_lead_to_two_services_is_refused(self):
        def services(*lines):
            return "services:\n" + "".join(f"  {name}: {{image: x, {line}}}\n"
                                           for name, line in zip("abcd", lines, strict=False))

        named = "networks: {%s: {aliases: [db]}%s}"
        networks = "networks: {x: {}, y: {}}"
        for compose in (services("", "", "links: ['a:db']", "links: ['b:db']"),
                        services("", "", "links: ['a:b']"),
                        services(named % ("x", ", y: {}"), named % ("y", "")) + networks):
            self.assertRegex(self.refuse(compose), r"compose.yaml:2: .* would also lead to b")
        for compose in (services("", "links: ['a:db']", "links: ['a:db']"),
                        services(named % ("x", ""), named % ("x", "")) + networks,
                        services(named % ("x", ""), named % ("y", "")) + networks):
            self.plan(compose)

    def test_nocopy_needs_a_name(self):
        self.assertIn("nocopy needs a volume with a name", self.refuse(
            one("volumes: [{type: volume, target: /d, volume: {nocopy: true}}]")))

    def test_a_repeated_merge_is_named_by_its_own_line(self):
        self.assertIn("compose.yaml:5: <<: this key appears twice", self.refuse(
            "x-a: &a {image: x}\nservices:\n  a:\n    <<: *a\n    <<: *a\n"))

    def test_a_deployed_line_only_warns(self):
        previous = ask({"compose.yaml": one("")})["manifest"]
        for keys, rest in (("cap_add: [SYS_NICE]", ""), ("cap_add: [NET_RAW]", ""),
                           ("networks: {default: {ipv4_address: 10.0.0.2}}", ""),
                           ("networks: {default: {odd: 1}}", ""), ("scale: 2", ""),
                           ("depends_on: [b]", "  b: {image: x, profiles: [dev]}"),
                           ("extra_hosts: ['h:host-gateway']", ""), ("sysctls: [kernel.a=1]", ""),
                           ("", "networks: {default: {enable_ipv6: true}}")):
            with self.subTest(keys or rest):
                self.refuse(one(keys, rest), previous=previous,
                            before={"files": {"compose.yaml": one("")}})
                self.plan(one(keys, rest), previous=previous, source="{}",
                          before={"files": {"compose.yaml": one(keys, rest)}})
                self.assertIn("warning: compose.yaml:", self.answer["notes"])
                self.assertEqual(self.answer["manifest"], previous)


class Process(Case):
    FIELDS = {"init: true": {"init": True}, "tty: 'True'": {"terminal": True},
              "stdin_open: true": {"openInput": True}, "domainname: a.lan": {"domain": "a.lan"},
              "group_add: [audio, 20, audio]": {"groups": ["audio", "20"]},
              "umask: 027": {"umask": "0027"}, "umask: '77'": {"umask": "0077"},
              "command: []": {"imageCommand": "entrypoint"},
              "entrypoint: ''": {"imageCommand": "cmd"},
              "volumes: ['/etc/localtime:/t']": {"mounts": [{"type": "host", "path": "/t",
                                                             "source": "etc/localtime"}]},
              "shm_size: 1m": {"mounts": [{"type": "tmpfs", "path": "/dev/shm",
                                           "options": "size=1048576"}]}}

    def test_a_push_gives_each_field_and_a_command_restarts_nothing(self):
        bare = self.plan_one("init: false")
        old = self.answer["manifest"]
        for keys, fields in self.FIELDS.items():
            with self.subTest(keys):
                self.assertEqual(self.plan_one(keys, previous=old, command=True), bare)
                pushed = self.plan_one(keys, previous=old)
                self.assertEqual(pushed["container"], bare["container"] | fields)
                self.assertEqual(
                    self.plan_one(keys, previous=self.answer["manifest"], command=True), pushed)

    def test_restart(self):
        for keys, policy in (("restart: 'no'", "Never"), ("restart: on-failure", "OnFailure"),
                             ("restart: always", None), ("", None),
                             ("deploy: {restart_policy: {condition: none}}", "Never")):
            self.assertEqual(self.plan_one(f"ports: [80]\n    {keys}").get("restartPolicy"), policy)
        self.assertIn("does not count", self.refuse(one("restart: on-failure:3")))

    def test_a_service_restarts_with_the_one_that_it_names(self):
        def find_revision(flag, user):
            keys = f"depends_on: {{b: {{condition: service_started, restart: {flag}}}}}"
            specs = self.plan(one(keys, f"  b: {{image: x, user: {user}}}"))
            return specs["a"]["container"].get("revision")

        self.assertNotEqual(find_revision("true", "one"), find_revision("true", "two"))
        self.assertEqual(find_revision("false", "one"), find_revision("false", "two"))

    def test_a_service_waits_for_those_that_it_links_to(self):
        specs = self.plan(one("links: ['b:x']", "  b: {image: x, links: [c]}\n"
                                                "  c: {image: x, links: [a]}"), source="{}")
        self.assertEqual([spec.get("dependsOn") for spec in specs.values()],
                         [["app-b"], ["app-c"], None])

    def test_the_default_memory_limit_is_named(self):
        self.plan(one("mem_limit: 1g", "  b: {image: x, shm_size: 2g}\n  c: {image: x}"),
                  source="workloads: {app-c: {resources: {limits: {memory: 2Gi}}}}")
        self.assertRegex(self.answer["notes"], "(?s)b: shm_size: warning: .*app-b.*=3072Mi.*"
                                               "limit of 1024Mi: b\\. .*app-b.*memory=2048Mi")


class Without(Case):
    EXTRAS = ("cap_add: [NET_ADMIN, cap_sys_time]\n    devices: [/dev/dri]\n"
              "    volumes: ['/run/udev:/u:ro', '/var/run/docker.sock:/s', "
              "'/sys:/y', '/dev/a:/dev/b']")

    def test_one_setting_leaves_out_capabilities_and_paths(self):
        said = self.refuse(one(self.EXTRAS))
        names = re.search(r'set "source.without=(\S+)"', said)[1]
        self.assertEqual(set(names.split(",")), {"NET_ADMIN", "SYS_TIME", "/dev/dri", "/run/udev",
                                                 "/var/run/docker.sock", "/sys", "/dev/a"})
        self.assertIn("  without SYS_TIME, it cannot set the clock", said)
        self.assertEqual(self.plan_one(self.EXTRAS, source=f"without: '{names}'"),
                         self.plan_one("", source="{}"))

    def test_a_grant_wins(self):
        spec = self.plan_one(
            "cap_add: [NET_ADMIN]\n    volumes: ['/run/udev:/u']",
            source="{without: 'NET_ADMIN,/run/udev', grants: [NET_ADMIN, /run/udev]}",
            settings="{apiVersion: covey.dev/v1, kind: Settings, spec: {workloads: {app: "
                     "{grants: [NET_ADMIN, /run/udev]}}}}")
        self.assertEqual((spec["container"]["grants"], list_mounts(spec)),
                         (["NET_ADMIN"], [("host", "run/udev", "/u", False)]))

    def test_a_vpn_keeps_its_tunnel(self):
        for compose in (one("cap_add: [NET_ADMIN]", "  b: {image: x, network_mode: 'service:a'}"),
                        one("devices: [/dev/net/tun]")):
            self.assertNotIn("source.without",
                             self.refuse(compose, source="without: 'NET_ADMIN,/dev/net/tun'"))

    def test_a_folder_for_data_is_not_offered(self):
        self.assertNotIn("source.without", self.refuse(one("volumes: ['/srv/films:/f']")))


if __name__ == "__main__":
    test_compose.PROGRAM = sys.argv.pop(1)
    unittest.main()
