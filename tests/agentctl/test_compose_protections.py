"""A Compose file's protections, and the limits of a limited key:
test_compose_protections.py PATH-OF-test_plan_compose."""

import sys
import unittest

import test_compose
from test_compose import SEALED, Case, ask, list_mounts, list_specs


def one(keys, rest=""):
    return f"services:\n  a:\n    image: x\n    {keys}\n{rest}"


class Protections(Case):
    ALL = ["CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "SETGID", "SETUID", "SETPCAP",
           "SETFCAP", "SYS_CHROOT", "NET_BIND_SERVICE"]
    HONOURED = ["read_only: true", "cap_drop: [ALL]", "ulimits: {core: 0}", "tmpfs: /t:noexec",
                "tmpfs: /t:ro", "cpu_quota: 50000", "volumes: ['/data:ro']", "network_mode: none",
                "dns: 9.9.9.9", "dns_search: .", "dns_opt: [use-vc]"]
    REFUSED = [("network_mode: none\n    ports: ['1:1']", "", 4), ("dns: '2001:db8::1'", "", 4),
               ("dns: [10.5.0.2]\n    networks: {default: {ipv4_address: 10.5.0.2}}", "", 4),
               ("build: {network: none}", "", 4), ("security_opt: ['seccomp:a.json']", "", 4),
               ("security_opt: [apparmor=own]", "", 4), ("security_opt: ['label:level:s0']", "", 4),
               ("cap_drop: [CHOWM]", "", 4), ("tmpfs: /t:nr_inodes=9", "", 4)]

    def plan_as_0_7(self):
        """The manifest of a service that runs without any protection."""
        self.plan_one("attach: true")
        return "".join(line for line in self.answer["manifest"].splitlines(True)
                       if "owner's limits" not in line)

    def test_capabilities_in_any_spelling(self):
        cases = {"cap_drop: [ALL]": self.ALL, "cap_drop: all": self.ALL,
                 "cap_drop: [all]\n    cap_add: [cap_chown, Dac_Override]": self.ALL[2:],
                 "cap_drop: [cap_kill, CHOWN, NET_RAW]": ["CHOWN", "KILL"],
                 "cap_drop: [NET_RAW, MKNOD]": None, "cap_add: [chown]": None}
        for keys, dropped in cases.items():
            self.assertEqual(self.plan_one(keys)["container"].get("dropCapabilities"), dropped)

    def test_a_read_only_root_keeps_its_volumes(self):
        spec = self.plan_one("read_only: ${R}\n    volumes: [/tmp, /data]", variables={"R": "yes"})
        self.assertEqual((spec["container"]["readOnlyRoot"], spec["volumes"], list_mounts(spec)),
                         (True, ["/data"], [("image", None, "/tmp", False)]))
        self.assertNotIn("readOnlyRoot", self.plan_one("read_only: false")["container"])

    def test_mounts_keep_their_restrictions(self):
        spec = self.plan_one(
            "tmpfs: ['/a:rw,noexec,nosuid,size=1m,mode=1770,uid=7', '/b:ro']\n"
            "    volumes: [{type: tmpfs, target: /c, tmpfs: {size: 2k, mode: 0700}},"
            " 't:/d', /e:ro]\n"
            "    volumes_from: ['b:ro']",
            rest="  b: {image: x, volumes: ['v:/f']}\n"
                 "volumes: {v: , t: {driver_opts: {type: tmpfs, o: size=1k}}}", source="{}")
        self.assertEqual([mount.get("options") or mount["readOnly"]
                          for mount in spec["container"]["mounts"]],
                         ["noexec,size=1048576,mode=1770,uid=7", True, "size=2048,mode=700",
                          "size=1024", True, True])

    def test_ulimits_and_the_quota(self):
        spec = self.plan_one("ulimits: {core: 0, nproc: {soft: 5, hard: 9}, memlock: -1}\n"
                             "    cpu_quota: 25000\n    cpu_period: 50000")
        self.assertEqual((spec["container"]["ulimits"], spec["resources"]["limits"]),
                         (["core=0:0", "nproc=5:9"], {"cpu": "500m"}))

    def plan_networks(self, services, networks):
        fields = ("networks", "internal", "networkOf")
        self.plan("services:\n" + "".join(f"  {name}: {{image: x, {keys}}}\n"
                                          for name, keys in services.items())
                  + f"networks: {{{networks}}}", source="{}")
        return {spec["container"]["name"]: [spec["container"].get(field) for field in fields]
                for spec in list_specs(self.answer).values()}

    def test_services_reach_only_those_of_their_networks(self):
        self.assertEqual(self.plan_networks(
            {"front": "", "app": "networks: [default, back]", "db": "networks: [back]",
             "side": "network_mode: 'service:db'", "alone": "network_mode: none"},
            "back: {internal: 'True'}"),
            {"front": [["default"], None, None], "app": [None, None, None],
             "db": [["back"], True, None], "side": [None, None, "db"],
             "alone": [["none"], True, None]})
        for option, expected in (("enable_icc", [["none"], None, None]),
                                 ("enable_ip_masquerade", [None, True, None])):
            self.assertEqual(self.plan_networks(
                {"a": "", "b": ""},
                f"default: {{driver_opts: {{com.docker.network.bridge.{option}: 'false'}}}}"),
                {"a": expected, "b": expected})

    def test_a_shared_network_has_one_owner(self):
        for keys, reason in (("network_mode: 'service:c'", "no service c runs"),
                             ("network_mode: 'service:a'", "a has no network of its own"),
                             ("network_mode: 'service:b'\n    dns: 9.9.9.9", "move this line")):
            self.assertIn(reason, self.refuse(one(keys, "  b: {image: x}")))

    def test_name_servers_and_sysctls(self):
        container = self.plan_one(
            "dns: ['2001:db8::1', 127.0.0.1, 9.9.9.9]\n    dns_search: lan\n"
            "    sysctls: [net.core.somaxconn=99, kernel.shmmax=1, net.core.rmem_max=9]",
            source="without: 'kernel.shmmax,net.core.rmem_max'"
        )["container"]
        self.assertEqual([container[field] for field in ("dns", "dnsSearch", "sysctls")],
                         [["127.0.0.1", "9.9.9.9"], ["lan"], ["net.core.somaxconn=99"]])
        self.assertIn("leaves out kernel.shmmax", self.answer["notes"])

    def test_what_holds_anyway_is_accepted(self):
        self.plan_one("security_opt: [no-new-privileges, 'no-new-privileges:true',\n"
                      "      {no-new-privileges: true}, 'apparmor:unconfined', label=disable]\n"
                      "    dns: []", rest="networks: {unused: {internal: true}}", source="{}")
        self.assertNotIn("warning", self.answer["notes"])
        self.assertIn("cannot loosen", self.refuse(one("security_opt: ['seccomp:unconfined']")))

    def test_a_deployed_service_gets_a_protection_only_by_a_push(self):
        old = self.plan_as_0_7()
        for keys in self.HONOURED:
            with self.subTest(keys):
                bare = self.plan_one(keys, previous=old, command=True)
                self.assertRegex(self.answer["openings"], "^compose.yaml:4: a: .*runs without")
                self.assertEqual(self.plan_one(keys, previous=old, release=old), bare)
                pushed = self.plan_one(keys, previous=old)
                self.assertNotEqual(pushed, bare)
                new = self.answer["manifest"]
                self.assertEqual(self.plan_one(keys, previous=new, command=True), pushed)
                self.assertEqual(self.answer["openings"], "")
                self.assertEqual(self.plan_one(keys, previous=old, release=new), pushed)

    def test_what_covey_cannot_give_is_refused_unless_it_is_deployed(self):
        old, plain = self.plan_as_0_7(), {"files": {"compose.yaml": one("attach: true")}}
        for keys, rest, line in self.REFUSED:
            with self.subTest(keys):
                compose = one(keys, rest)
                for request in {}, {"previous": old, "before": plain}:
                    self.assertRegex(self.refuse(compose, **request),
                                     rf"(?m)^compose.yaml:{line}: a: .*Without that, \w+")
                for request in ({"before": {"files": {"compose.yaml": compose}}}, {"command": True},
                                {"before": plain, "release": old}):
                    self.plan(compose, previous=old, source="{}", **request)
                    self.assertIn(f"warning: compose.yaml:{line}: a: Covey cannot",
                                  self.answer["notes"])
                    self.assertRegex(self.answer["openings"], f"^compose.yaml:{line}: a: ")

    def test_a_step_of_a_build_without_a_network_is_refused(self):
        files = {"Dockerfile": "FROM scratch\nRUN podman --network=none\nRUN --network=none make\n"}
        self.assertRegex(self.refuse("services: {a: {build: .}}", files),
                         "^Dockerfile:3: a: .*reaches the internet.*\n$")
        self.assertRegex(ask(files, dockerfile=True)["notes"], "^Dockerfile:3: ")

    def test_a_sealed_value_does_not_make_a_command_fail(self):
        self.plan_one("dns: $V\n    read_only: $V\n    cap_drop: [$V]", previous=self.plan_as_0_7(),
                      command=True, variables={"V": SEALED})
        self.assertNotIn("secret", self.answer["openings"])

    def test_no_advice_removes_a_vpn(self):
        for name, mode in ("gluetun", "service:gluetun"), ("box", "container:own"):
            compose = ("services:\n"
                       f"  {name}: {{image: x, cap_add: [NET_ADMIN], container_name: own}}\n"
                       f"  torrent: {{image: x, network_mode: '{mode}'}}")
            said = self.refuse(compose)
            self.assertRegex(said, "compose.yaml:2: .*not been granted NET_ADMIN")
            self.assertNotRegex(said, "skip|Remove")
            self.assertIn("source.skip cannot leave it out, because torrent uses its network",
                          self.refuse(compose, source=f"skip: {name}"))
        self.assertRegex(self.refuse(one("network_mode: service:gluetun", "  gluetun: {image: x}")),
                         "compose.yaml:4: .*would leave by the home's address")

    def test_no_advice_removes_the_device_of_a_vpn(self):
        said = self.refuse(one("devices: [/dev/net/tun]", "  b: {image: x}"))
        self.assertRegex(said, "compose.yaml:4: a: the app has not been granted tun")
        self.assertNotRegex(said, "skip|[Rr]emove|devices=")

    def test_advice_says_what_an_unknown_vpn_or_a_filter_has_done(self):
        compose = one("cap_add: [NET_ADMIN]", "  fail2ban: {image: x, privileged: true}\n"
                                              "  b: {image: x}")
        self.assertRegex(self.refuse(compose), "skip=a,fail2ban\nWithout a, any VPN .*\n"
                                               "Without fail2ban, the requests that it blocks")
        self.plan(compose, source="skip: 'a,fail2ban'")
        self.assertEqual(self.answer["notes"].count("warning: source.skip leaves out"), 2)

    def test_a_vpn_that_was_left_out_on_earlier_advice_is_an_opening_until_a_push(self):
        compose, old = one("attach: true", "  gluetun: {image: x}"), self.plan_as_0_7()
        self.plan(compose, source="skip: gluetun", previous=old, command=True)
        self.assertRegex(self.answer["openings"], "^compose.yaml:5: gluetun: .* this VPN")
        self.plan(compose, source="skip: gluetun", previous=old)
        self.plan(compose, source="skip: gluetun", previous=self.answer["manifest"], command=True)
        self.assertEqual(self.answer["openings"], "")

    def test_protect_gives_what_a_rollback_keeps(self):
        old = self.plan_as_0_7()
        self.assertIn("readOnlyRoot",
                      self.plan_one("read_only: true", previous=old, protect=True)["container"])
        new = self.answer["manifest"]
        self.plan_one("read_only: true", previous=new, command=True)
        self.assertEqual(self.answer["manifest"], new)
        self.plan_one("read_only: true", previous=new, release=new)
        self.assertEqual(self.answer["manifest"], new)

    def test_an_image_with_a_misread_dockerignore_is_built_again_by_a_push(self):
        base = {"Dockerfile": "FROM scratch", "compose.yaml": "services: {a: {build: .}}"}
        misread = {".dockerignore": "\ufeff.env"}, {".DockerIgnore": ".env"}
        for is_alone in False, True:
            old = ask(base, dockerfile=is_alone)["manifest"].replace("# The owner's", "# No")
            for files in misread:
                with self.subTest(is_alone=is_alone, files=files):
                    request = {"files": base | files, "dockerfile": is_alone}
                    kept = ask(**request, previous=old, command=True,
                               **({} if is_alone else {"before": request}))
                    self.assertRegex(kept["openings"], r"(?i)^\.dockerignore:1: ")
                    self.assertNotIn("revision", kept["manifest"])
                    pushed = ask(**request, previous=old)["manifest"]
                    self.assertIn("revision", pushed)
                    again = ask(**request, previous=pushed, command=True)
                    self.assertEqual((again["manifest"], again["openings"]), (pushed, ""))
        self.assertNotIn("revision", ask(base | {".dockerignore": ".env\r\n"})["manifest"])

    def test_advice_says_that_a_proxy_s_login_is_lost(self):
        compose = ("services:\n  traefik: {image: x, volumes: ['/var/run/docker.sock:/s']}\n"
                   "  a: {image: x, labels: [traefik.http.middlewares.m.basicauth.users=u]}")
        self.assertRegex(self.refuse(compose),
                         "skip=traefik\nWithout traefik, the login .* is gone")
        self.plan(compose, source="skip: traefik")
        self.assertRegex(self.answer["notes"], "warning: .*the login .* password app set")


class LimitedKey(Case):
    GREEDY = ("mem_limit: 64g\n    pids_limit: 1000000\n    ulimits: {nofile: 1000000}\n"
              "    stop_grace_period: 1h\n"
              "    healthcheck: {test: ok, interval: 1h, timeout: 9m, retries: 99}")

    def find_limits(self, compose, **request):
        return {name: spec.get("resources", {}).get("limits", {})
                for name, spec in self.plan(compose, **request).items()}

    def push(self, compose, **request):
        self.plan(compose, **request)
        return self.answer["manifest"]

    def test_it_gets_at_most_the_defaults_and_says_how_to_get_more(self):
        spec = self.plan_one(self.GREEDY, limited=True)
        self.assertNotIn("resources", spec)
        self.assertEqual((spec["terminationGracePeriodSeconds"],
                          *list(spec["readinessProbe"].values())[1:]), (30, 120, 60, 10))
        self.assertIn("settings app set workloads.app.resources.limits.memory=65536Mi",
                      self.answer["notes"])
        self.assertEqual(self.find_limits(one("mem_limit: 64m"), limited=True),
                         {"a": {"memory": "64Mi"}})
        self.assertNotIn("warning", self.answer["notes"])

    def test_the_times_of_a_dockerfile_are_bound_too(self):
        answer = ask({"Dockerfile": "FROM scratch\nHEALTHCHECK --interval=1h CMD ok"},
                     dockerfile=True, limited=True)
        self.assertEqual(list_specs(answer)["app"]["readinessProbe"]["periodSeconds"], 120)

    def test_it_may_lower_what_the_owner_has_pushed_and_go_back(self):
        last = self.push(one("mem_limit: 4g\n    cpus: 0.5"))
        for keys, memory in ("mem_limit: 2g", "2048Mi"), ("mem_limit: 8g\n    cpus: 4", "4096Mi"):
            self.assertEqual(self.find_limits(one(keys), limited=True, previous=last),
                             {"a": {"memory": memory, "cpu": "500m"}})
            last = self.answer["manifest"]

    def test_another_name_escapes_no_limit(self):
        self.assertEqual(self.find_limits("services: {b: {image: x}}", limited=True,
                                          previous=self.push(one("mem_limit: 128m"))),
                         {"b": {"memory": "128Mi"}})
        self.assertEqual(self.find_limits(
            "services: {a: {image: x}, b: {image: x}}", limited=True,
            source="workloads: {app: {resources: {limits: {memory: 96Mi}}}}")["b"]["memory"],
            "96Mi")

    def test_its_services_share_one_limit(self):
        compose = "services: {a: {image: x}, b: {image: x, mem_limit: 24m}, c: {image: x}}"
        self.assertEqual(self.find_limits(compose, limited=True),
                         {name: {"memory": memory, "pids": 341}
                          for name, memory in (("a", "500Mi"), ("b", "24Mi"), ("c", "500Mi"))})
        self.assertEqual(self.find_limits(compose, limited=True, previous=self.push(compose)),
                         {"a": {}, "b": {"memory": "24Mi"}, "c": {}})

    def test_only_the_owner_s_push_raises_what_a_key_has_asked_for(self):
        compose = one(self.GREEDY)
        owners, keys = self.push(compose), self.push(compose, limited=True)
        self.assertEqual(self.push(compose, previous=keys, command=True), keys)
        self.assertEqual(self.push(compose, previous=keys, protect=True), keys)
        self.assertEqual(self.push(compose, previous=owners, release=keys), keys)
        self.assertEqual(self.push(compose, previous=keys, release=owners, limited=True), keys)
        self.assertEqual(self.push(compose, previous=keys, release=owners), owners)
        self.assertEqual(self.push(compose, previous=owners, command=True), owners)
        self.assertEqual(self.push(compose, previous=keys), owners)

    def test_the_limits_of_an_older_manifest_last_until_a_key_changes_the_app(self):
        compose = one("mem_limit: 64g")
        old = self.push(compose).replace("# The owner's limits", "# Nothing")
        kept = self.push(compose, previous=old, command=True)
        self.assertIn("65536Mi", kept)
        self.assertNotIn("65536", self.push(compose, previous=kept, limited=True))
        protected = self.push(compose, previous=old, protect=True)
        self.assertIn("65536Mi", protected)
        self.assertNotIn("65536", self.push(compose, previous=protected, limited=True))

    def test_such_limits_are_an_opening_if_the_app_has_a_key(self):
        compose = one("mem_limit: 64g")
        owners = self.push(compose)
        old = owners.replace("# The owner's limits", "# Nothing")
        self.assertIn("65536Mi", self.push(compose, previous=old, command=True, hasKey=True))
        self.assertEqual(self.answer["openings"],
                         "a: a limited key may have raised the limit for memory\n")
        protected = self.push(compose, previous=old, protect=True, hasKey=True)
        self.assertNotIn("65536", protected)
        for previous, has_key in (old, False), (owners, True), (protected, True):
            self.push(compose, previous=previous, command=True, hasKey=has_key)
            self.assertEqual(self.answer["openings"], "")

    def test_no_spelling_of_unlimited_lifts_a_limit(self):
        last = self.push(one("mem_limit: 64m\n    pids_limit: 50\n    cpus: 0.5"))
        for keys in ("attach: true", "mem_limit: 0\n    pids_limit: -1\n    cpus: 0",
                     "pids_limit: 99999999999\n    cpus: 0.0001\n    mem_limit: 9000t",
                     "deploy: {resources: {limits: {memory: 9g, pids: 9999, cpus: '9'}}}",
                     "cpu_quota: -1\n    shm_size: 9g\n    memswap_limit: -1"):
            self.assertEqual(self.find_limits(one(keys), limited=True, previous=last),
                             {"a": {"memory": "64Mi", "pids": 50, "cpu": "500m"}}, keys)

    def test_the_times_of_an_image_are_bound_too(self):
        check = {"Test": ["CMD", "ok"], "Interval": 3600 * 10**9, "Retries": 99}
        probe = self.plan_one("attach: true", limited=True, images={
            "docker.io/library/x:latest": {"Healthcheck": check}})["readinessProbe"]
        self.assertEqual((probe["periodSeconds"], probe["failureThreshold"]), (120, 10))


if __name__ == "__main__":
    test_compose.PROGRAM = sys.argv.pop(1)
    unittest.main()
