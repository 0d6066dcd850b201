"""What a Compose file or a Dockerfile becomes: test_compose.py PATH-OF-test_plan_compose.

With DOCKER_COMPOSE=PROGRAM, each file that is accepted is also compared with what that program's
"config" makes of it."""

import json
import os
import shlex
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml

PROGRAM = sys.argv.pop(1) if __name__ == "__main__" else ""
SEALED = "${secret:app-x/value}"
POSTGRES = {"docker.io/library/postgres:16": {"ExposedPorts": {"5432/tcp": {}}}}


def ask(files, **request):
    done = subprocess.run([PROGRAM], input=json.dumps({"files": files, **request}), text=True,
                          stdout=subprocess.PIPE, check=True)
    return json.loads(done.stdout)


def list_specs(answer):
    """By the name of the container, or of the workload."""
    workloads = [document for document in yaml.safe_load_all(answer["manifest"])
                 if document["kind"] == "Workload"]
    return {w["spec"].get("container", w["metadata"])["name"]:
            {**w["spec"], "workload": w["metadata"]["name"]} for w in workloads}


def read_variables(spec):
    return {variable["name"]: variable["value"] for variable in spec.get("env", [])}


def list_mounts(spec):
    return [(mount["type"], mount.get("source"), mount["path"], mount.get("readOnly", False))
            for mount in spec["container"].get("mounts", [])]


def summarize_ours(spec):
    paths = {path for _, _, path, _ in list_mounts(spec)} | set(spec.get("volumes", []))
    return {"env": read_variables(spec), "words": spec.get("command", []) + spec.get("args", []),
            "paths": {path for path in paths if not path.startswith("/run/secrets/")},
            "user": spec.get("imageUser", "")}


def summarize_theirs(service):
    """It writes each $ twice, so that its output can be read again."""
    def plain(text):
        return text.replace("$$", "$")

    paths = [mount["target"] for mount in service.get("volumes", [])]
    paths += [path.split(":")[0] for path in service.get("tmpfs", [])]
    paths += [config.get("target", "/" + config["source"]) for config in service.get("configs", [])]
    words = (service.get("entrypoint") or []) + (service.get("command") or [])
    return {"env": {name: plain(value) for name, value in service.get("environment", {}).items()
                    if value is not None},
            "words": [plain(word) for word in words],
            "paths": {path.rstrip("/") for path in paths} - {"/etc/timezone"},
            "user": service.get("user", "")}


def ask_docker_compose(program, files, variables):
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text)
        done = subprocess.run([program, "-p", "app", "config", "--format", "json"], cwd=folder,
                              env={"HOME": "/home/x", **variables}, capture_output=True, check=True)
    return {name: summarize_theirs(service)
            for name, service in json.loads(done.stdout)["services"].items()}


class Case(unittest.TestCase):
    maxDiff = None

    def plan(self, compose, files=None, **request):
        files = {"compose.yaml": compose, **(files or {})}
        self.answer = ask(files, **request)
        self.assertNotIn("error", self.answer)
        self.assertRegex(self.answer.get("invalid", ""), '^$|there is no SealedSecret "app-x"')
        specs, variables = list_specs(self.answer), request.get("variables", {})
        is_comparable = "source" not in request and "${secret:" not in self.answer["manifest"]
        if "DOCKER_COMPOSE" in os.environ and is_comparable:
            self.assertEqual({name: summarize_ours(spec) for name, spec in specs.items()},
                             ask_docker_compose(os.environ["DOCKER_COMPOSE"], files, variables))
        return specs

    def plan_one(self, keys, files=None, rest="", **request):
        return self.plan(f"services:\n  a:\n    image: x\n    {keys}\n{rest}", files,
                         **request)["a"]

    def refuse(self, compose, files=None, **request):
        answer = ask({"compose.yaml": compose, **(files or {})}, **request)
        self.assertIn("error", answer)
        return answer["notes"]


class Variables(Case):
    def test_each_operator(self):
        cases = {"$A": "1", "${A}x": "1x", "$$A": "$A", "${U:-d}": "d", "${E:-d}": "d",
                 "${E-d}": "",
                 "${A:+y}": "y", "${E:+y}": "", "${E+y}": "y", "${U+y}": "", "${A:?m}": "1",
                 "${U:-${V:-${A}}}": "1", "${U:-{x}}": "{x}", "a$": "a$", "$1": "$1", "$U.": "."}
        for written, expected in cases.items():
            spec = self.plan_one(f"environment: {{X: {json.dumps(written)}}}",
                                 variables={"A": "1", "E": ""})
            self.assertEqual(read_variables(spec), {"X": expected}, written)

    def test_the_forms_and_their_order(self):
        spec = self.plan_one("env_file: [a.env, {path: b.env}, {path: none.env, required: false}]\n"
                             "    environment: [B=c=d, A, U, discovery.type=single]",
                             {"a.env": "B=1\nC=1\nD=${A}x\n", "b.env": "# only this\nC='$2'\n"},
                             variables={"A": "1"})
        self.assertEqual(read_variables(spec),
                         {"A": "1", "B": "c=d", "C": "$2", "D": "1x", "discovery.type": "single"})

    def test_a_pushed_env_file_is_sealed_but_for_what_the_manifest_needs(self):
        self.plan("services: {a: {image: 'x:${TAG}', environment: [P=$P, Q=$Q]}}",
                  {".env": "TAG=2\nP=a\nQ=b\nUNUSED=c\n"}, variables={"Q": "own"})
        self.assertEqual((self.answer["clear"], self.answer["private"]), ({"TAG": "2"}, {"P": "a"}))

    def test_an_app_that_expects_variables_does_not_start_without_any(self):
        for keys, files in (("env_file: .env", {}),
                            ("environment: [P=$P]", {".env.example": "P=x"}),
                            ("environment: ['P=${P:?}']", {}),
                            ("environment: [P=$DB_PASSWORD]", {})):
            self.assertIn("config app import",
                          self.refuse(f"services: {{a: {{image: x, {keys}}}}}", files))
        self.plan_one("environment: [P=$P]")
        self.assertIn("have no value, and count as empty: P", self.answer["notes"])

    def test_a_sealed_variable_cannot_name_an_image(self):
        self.assertIn("config app set TAG=2", self.refuse("services: {a: {image: 'x:$TAG'}}",
                                                          {"example.env": "TAG=2"},
                                                          variables={"TAG": SEALED}))

    def test_a_secret_stays_out_of_the_command(self):
        spec = self.plan_one("command: serve --pass=$P\n    healthcheck: {test: ping $P}",
                             variables={"P": SEALED})
        self.assertEqual(spec["args"], ["serve", "(words COVEY_WORD_0)"])
        self.assertEqual(spec["readinessProbe"]["exec"]["command"][2], "(variable COVEY_WORD_1)")
        self.assertEqual(list(read_variables(spec).values()),
                         [f"--pass={SEALED}", f"ping {SEALED}"])

    def test_only_the_config_names_a_secret(self):
        for keys, files in (("environment: ['A=$${secret:b/c}']", {}),
                            ("environment: ['A=${U:-$$}{service:b/c}']", {}),
                            ("command: \"'$$'{secret:b/c}\"", {}),
                            ("env_file: a.env", {"a.env": "A='${secret:b/c}'"})):
            self.assertIn("only the app's config",
                          self.refuse(f"services: {{a: {{image: x, {keys}}}}}", files,
                                      variables={"P": SEALED}))


class Files(Case):
    def test_anchors_extends_include_and_the_override(self):
        specs = self.plan("""
x-common: &common {image: x, user: "1", environment: &env {A: a, B: a}}
include: [more/compose.yaml]
services:
  a: {<<: *common, user: "2", volumes: ["./one:/d", "./two:/e"], command: [old]}
  b: {extends: a, environment: {<<: [{B: b}, *env], C: c}}
  c: {extends: {file: more/base.yaml, service: base}}
""", {"more/compose.yaml": "services: {d: {image: x, volumes: ['./d:/d']}}",
      "more/base.yaml": "services: {base: {image: x, volumes: ['../c:/c']}}",
      "compose.override.yaml": "services:\n  a: {volumes: ['./new:/d'], "
                               "command: new, user: !reset null,"
                               " environment: !override [Z=z]}"})
        self.assertEqual(summarize_ours(specs["a"]),
                         {"env": {"Z": "z"}, "words": ["new"], "paths": {"/d", "/e"}, "user": ""})
        self.assertEqual((read_variables(specs["b"]), specs["b"]["imageUser"]),
                         ({"A": "a", "B": "b", "C": "c"}, "2"))
        self.assertEqual([list_mounts(specs[name])[0][1] for name in "abcd"],
                         ["new", "one", "c", "more/d"])

    def test_settings_choose_files_profiles_and_services(self):
        files = {"deploy/a.yml": "services: {a: {image: x, volumes: ['./d:/d']}, "
                                 "p: {image: x, profiles: [q]},"
                                 " s: {image: x, privileged: true}}",
                 "b.yml": "services: {a: {volumes: ['./e:/e'], depends_on: [s]}}"}
        specs = self.plan("no", files,
                          source="{composeFile: 'deploy/a.yml,b.yml', skip: s, profiles: q}")
        self.assertEqual(list(specs), ["a", "p"])
        self.assertEqual([mount[1] for mount in list_mounts(specs["a"])], ["deploy/d", "deploy/e"])
        self.assertNotIn("dependsOn", specs["a"])

    def test_files_that_would_never_end_are_refused(self):
        bomb = "a0: &a0 [x, x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n"
                                            for n in range(25))
        self.assertIn("more than 100000 values", self.refuse(bomb))
        self.assertIn("include each other", self.refuse("include: [compose.yaml]"))
        self.assertIn("no other service", self.refuse("services: {a: {extends: a}}"))

    def test_each_refusal_has_its_line_and_its_reason(self):
        cases = {"privileged: true": "no privileges", "cap_add: [NET_ADMIN]": "NET_ADMIN",
                 "volumes: ['/var/run/docker.sock:/s']": "no Docker",
                 "network_mode: host": "network",
                 "volumes: ['/srv:/s']": "has not been given the folder",
                 "volumes: ['/proc:/s']": "cannot see /proc",
                 "volumes: ['../x:/s']": "outside the app",
                 "volumes: ['C:\\x:/s']": "outside the app", "volumes: ['v:/s']": "have no v",
                 "devices: [/dev/x]": "not been given",
                 "enviroment: {}": "did you mean environment",
                 "ports: ['80:x']": "is no port", "ports: 80": "expected a list",
                 "depends_on: [c]": "the file lacks", "command: \"a 'b\"": "no end",
                 "environment: ['A=${']": "no valid variable", "mem_limit: much": "a size",
                 "healthcheck: {tests: x}": "did you mean test", "restart: often": "expected",
                 "image: y": "appears twice", "deploy: {resources: {limits: {gpu: 1}}}": "gpu"}
        for keys, reason in cases.items():
            said = self.refuse(f"services:\n  a:\n    image: x\n    {keys}\n  b: {{image: x}}")
            self.assertRegex(said, rf"^compose.yaml:4: .*{reason}")
        self.assertIn("set source.skip=a",
                      self.refuse("services: {a: {image: x, privileged: true}, b: {image: x}}"))

    def test_what_has_no_effect_is_named(self):
        self.plan_one("labels: [a=b]\n    cpu_shares: 2\n    privileged: false\n    x-own: 1")
        self.assertIn("these have no effect here: labels, cpu_shares\n", self.answer["notes"])


class Services(Case):
    def test_commands(self):
        line = "sh -c 'echo \"a  b\"' x\\ y ''"
        self.assertEqual(self.plan_one(f"command: {json.dumps(line)}")["args"], shlex.split(line))
        spec = self.plan_one("entrypoint: ''\n    command: [a, b]")
        self.assertEqual((spec["command"], "args" in spec), (["a", "b"], False))

    def test_mounts(self):
        spec = self.plan_one(
            "volumes: ['./app:/app/', '/app/node_modules', '/own', 'vol:/v:ro,z', '~/x:/x',\n"
            "      {type: bind, source: ./a.conf, target: /etc/a, read_only: true}]\n"
            "    tmpfs: '/t:size=1m'",
            {"app/main": "", "a.conf": ""}, "volumes: {vol: }")
        self.assertEqual(list_mounts(spec), [
            ("project", "app", "/app", False), ("image", None, "/app/node_modules", False),
            ("project", "a.conf", "/etc/a", True), ("tmpfs", None, "/t", False),
            ("volume", "vol", "/v", True), ("project", ".home/x", "/x", False)])
        self.assertEqual(spec["volumes"], ["/own"])

    def test_a_mount_s_revision_follows_only_its_files(self):
        def find_revision(files):
            return self.plan_one("volumes: ['./conf:/c']",
                                 files)["container"]["mounts"][0].get("revision")

        first = find_revision({"conf/a": "1", "config": "1"})
        self.assertEqual(find_revision({"conf/a": "1", "config": "2"}), first)
        self.assertNotIn(find_revision({"conf/a": "2"}), (first, None))
        self.assertIsNone(find_revision({"config": "1"}))

    def test_secrets(self):
        rest = "secrets: {pushed: {file: p.txt}, db-pass: {file: none.txt}}"
        spec = self.plan_one("secrets: [pushed, {source: db-pass, target: d}]", {"p.txt": "1"},
                             rest,
                             variables={"DB_PASS": SEALED})
        self.assertEqual(list_mounts(spec), [("file", "file-0", "/run/secrets/d", True),
                                             ("project", "p.txt", "/run/secrets/pushed", True)])
        self.assertEqual(spec["files"][0]["content"], SEALED)
        self.assertIn("config app seal DB_PASS",
                      self.refuse(f"services: {{a: {{image: x, secrets: [db-pass]}}}}\n{rest}"))

    def test_the_web_page_and_the_other_ports(self):
        specs = self.plan("""
services:
  api: {image: x, ports: ["80:8000", "127.0.0.1:9229:9229", "53:53/udp", "9999:1", "7-8:17-18"]}
  adminer: {image: adminer, ports: [{target: 8080, published: "8081"}]}
  site: {image: x, ports: ["3000:3000"], depends_on: [api]}""")
        self.assertEqual((specs["site"]["workload"], specs["site"]["ports"]),
                         ("app", [{"name": "http", "port": 3000}]))
        self.assertEqual([spec.get("publishedPorts") for spec in specs.values()],
                         [["3000:3000"], ["53:53/udp", "7:17", "8:18"], ["8081:8080"]])
        for reason in "80:8000 is not", "reach its port 9229", "9999:1 is not":
            self.assertIn(reason, self.answer["notes"])
        for reason in ("api at app.local:53/udp, app.local:7, app.local:8.",
                       "app-api.publishedPorts"):
            self.assertIn(reason, self.answer["notes"])

    def test_behind_a_proxy_that_is_left_out(self):
        specs = self.plan("services: {proxy: {image: traefik, ports: ['80:80']}, a: {image: x, "
                          "labels: [traefik.http.services.a.loadbalancer.server.port=81]}}",
                          source="skip: proxy")
        self.assertEqual(specs["a"]["ports"], [{"name": "http", "port": 81}])

    def test_who_waits_and_who_may_end(self):
        specs = self.plan("""
services:
  web: {image: x, ports: ["80"], depends_on: {My_Job: {condition: service_completed_successfully}}}
  My_Job: {image: x, restart: always, depends_on: [db]}
  worker: {image: x, depends_on: [web, db], links: ["db:sql"], restart: unless-stopped}
  db: {image: "postgres:16"}""", images=POSTGRES)
        self.assertEqual([(spec.get("dependsOn"), spec.get("restartPolicy"))
                          for spec in specs.values()],
                         [(["app-my-job"], None), (["app-db"], "OnFailure"), (["app-db"], None),
                          (None, None)])
        self.assertTrue(specs["My_Job"]["container"]["runsOnce"])
        self.assertEqual((specs["db"]["readinessProbe"], specs["db"]["container"]["aliases"]),
                         ({"tcpSocket": {"port": "tcp-5432"}}, ["sql"]))

    def test_a_worker_may_not_end(self):
        specs = self.plan("services: {mail-worker: {image: x}, seed: {image: x}}")
        self.assertEqual([spec.get("restartPolicy") for spec in specs.values()],
                         [None, "OnFailure"])

    def test_a_build_that_lacks_its_env_file_is_named(self):
        files = {"api/Dockerfile": "FROM x", "api/.env.example": "A=1"}
        for more, is_named in ("", True), (", environment: [A=2]", False):
            answer = ask({**files, "compose.yaml": f"services: {{api: {{build: api{more}}}}}"})
            self.assertEqual("those of api/.env.example" in answer["notes"], is_named)

    def test_a_service_gets_only_the_devices_of_the_setting(self):
        text = ("services: {a: {image: x, devices: ['/dev/ttyUSB0:/dev/ttyACM0:rwm', /dev/dri]},"
                " b: {image: x, devices: [{source: /dev/snd}]}}")
        notes = ask({"compose.yaml": text}, source="devices: [/dev/dri, /dev/ttyUSB0]")["notes"]
        self.assertIn("set devices=/dev/dri,/dev/ttyUSB0:/dev/ttyACM0,/dev/snd\n", notes)
        granted = ["/dev/serial/by-id/usb-A-0:0:/dev/ttyACM0", "/dev/dri", "/dev/snd"]
        answer = ask({"compose.yaml": text}, source=json.dumps({"devices": granted}))
        self.assertEqual([spec["devices"] for spec in list_specs(answer).values()],
                         [granted[:2], granted[2:]])
        self.assertIn("name the Pi that has them", answer["invalid"])

    def test_a_service_gets_only_the_folders_of_the_setting(self):
        text = "services: {a: {image: x, volumes: ['/srv/films/new:/in', '/var/music:/m:ro']}}"
        notes = ask({"compose.yaml": text}, source="folders: [/srv/film]")["notes"]
        self.assertIn("/srv/film,/srv/films/new:rw,/media/covey/DISK/FOLDER:/var/music", notes)
        granted = ["/srv/films", "/mnt/music:/var/music"]
        answer = ask({"compose.yaml": text}, source=json.dumps({"folders": granted}))
        self.assertEqual(next(iter(list_specs(answer).values()))["container"]["mounts"], [
            {"type": "folder", "source": "srv/films/new", "path": "/in"},
            {"type": "folder", "source": "var/music", "path": "/m", "readOnly": True}])
        self.assertIn("/srv/films/new is read-only", answer["notes"])

    def test_changes_that_cut_an_app_off_from_its_data_are_named(self):
        text = ("services: {db: {image: 'postgres:16', environment: [POSTGRES_PASSWORD=one],"
                " volumes: ['data:/data', './files:/files']}}\nvolumes: {data: , new: }")
        first = ask({"compose.yaml": text}, images=POSTGRES)["manifest"]
        for old, new, warning in (("", "", None),
                                  ("=one", "=two", "keeps the password of its first start"),
                                  ("{db:", "{sql:", "~/containers/db")):
            notes = ask({"compose.yaml": text.replace(old, new)}, images=POSTGRES,
                        previous=first)["notes"]
            self.assertEqual(notes.count("warning"), 1 if warning else 0, notes)
            self.assertIn(warning or "", notes)

    def test_a_variable_that_the_file_overrides_is_unused(self):
        text = "services: {a: {image: x, env_file: .env, environment: [HOST=db]}}"
        answer = ask({"compose.yaml": text}, variables={"HOST": "far", "NAME": "x"})
        self.assertEqual(answer["unused"], "HOST")

    def test_a_file_for_development_gets_advice(self):
        files = {"Dockerfile": "FROM x", "package.json": "{}", "compose.prod.yml": ""}
        for volumes, is_hidden in (".:/app", True), (".:/app, /app/node_modules", False):
            text = f"services: {{web: {{build: ., volumes: [{volumes}]}}}}"
            notes = ask({**files, "compose.yaml": text})["notes"]
            self.assertEqual("its mount at /app hides" in notes, is_hidden)
            self.assertIn("source.composeFile=compose.yaml,compose.prod.yml", notes)

    def test_a_link_leads_to_a_service_of_the_file(self):
        start = "services:\n  db: {image: x, container_name: mongo}\n  web: {image: x, "
        specs = self.plan(start + "links: ['db:one'], external_links: [mongo, 'mongo:two']}")
        self.assertEqual(specs["db"]["container"]["aliases"], ["mongo", "one", "two"])
        self.assertIn("compose.yaml:3: web: the file has no service far",
                      ask({"compose.yaml": start + "external_links: [far]}"})["notes"])

    def test_a_database_is_awaited_unless_its_port_is_unknown(self):
        for key, is_awaited in (("environment: [LOCAL_PORT=1]", True), ("command: -N 9", True),
                                ("command: postgres", True), ("environment: [PGPORT=1]", False),
                                ("command: psql -f /seed", False), ("entrypoint: sh", False)):
            specs = self.plan(f"services: {{db: {{image: 'postgres:16', {key}}}}}", images=POSTGRES)
            self.assertEqual("readinessProbe" in specs["db"], is_awaited, key)

    def test_the_web_page_is_not_a_dashboard_but_may_be_a_proxy(self):
        start = "services:\n  web: {image: x, ports: ['8004:8000']}\n"
        for name, main in ("dashboard", "web"), ("nginx", "nginx"):
            specs = self.plan(f"{start}  {name}: {{image: x, ports: ['81:80'], depends_on: [web]}}")
            self.assertEqual(specs[main]["workload"], "app")

    def test_a_page_whose_number_says_nothing(self):
        def find_page(ports, exposed, **request):
            image = {"ExposedPorts": {f"{number}/tcp": {} for number in exposed}}
            spec = self.plan_one(f"ports: {[f'{n}:{n}' for n in ports]}",
                                 images={"docker.io/library/x:latest": image}, **request)
            return next((port["port"] for port in spec.get("ports", [])), None)

        self.assertIsNone(find_page([1883, 9001], [1883]))  # Mosquitto
        self.assertEqual(find_page([8971, 8554], [5000, 8554]), 8971)  # Frigate
        self.assertEqual(find_page([32400, 8324], [32400, 8324]), 32400)  # Plex
        self.assertEqual(find_page([8324, 32400], [], previous=self.answer["manifest"]), 32400)

    def test_the_ports_at_which_a_page_is_sought(self):
        def find(lines, **request):
            return self.plan_one(lines, **request).get("page")

        self.assertIsNone(find("ports: ['8080:80']"))
        self.assertEqual(find("ports: ['81:80', '53:53', '3000:3000', '127.0.0.1:90:90', 9001]"),
                         {"port": "http", "otherPorts": ["3000"]})
        self.assertEqual(find("ports: ['7777:7777']"), {"port": "http", "optional": True})
        self.assertEqual(find("ports: ['81:80']\n    healthcheck: {test: ok}"), {"port": "http"})

    def test_a_link_can_name_any_service(self):
        specs = self.plan("services: {web: {image: x, ports: [80], expose: [81]},"
                          " broker: {image: x, expose: [1883]}}")
        self.assertEqual([[port["port"] for port in specs[name]["ports"]] for name in specs],
                         [[80], [1883]])

    def test_limits_and_the_health_check(self):
        spec = self.plan_one("deploy: {resources: {limits: {memory: 1.5G, cpus: '0.5'}}}\n"
                             "    healthcheck: {test: [CMD, ok], interval: 1m30s, retries: 5}\n"
                             "    stop_grace_period: 1500ms")
        self.assertEqual(spec["resources"]["limits"], {"memory": "1536Mi", "cpu": "500m"})
        self.assertEqual(spec["readinessProbe"], {"exec": {"command": ["ok"]}, "periodSeconds": 90,
                                                  "timeoutSeconds": 30, "failureThreshold": 5})
        self.assertEqual(spec["terminationGracePeriodSeconds"], 2)

    def test_a_built_service_has_the_health_check_of_its_base(self):
        images = {"docker.io/library/x:latest": {"Healthcheck": {"Test": ["CMD", "ok"]}}}
        for rest, probe in (("", {"command": ["ok"]}), ("HEALTHCHECK NONE", None)):
            specs = self.plan("services: {a: {build: .}}", {"Dockerfile": f"FROM x\n{rest}"},
                              images=images)
            self.assertEqual(specs["a"].get("readinessProbe", {}).get("exec"), probe)

    def test_builds(self):
        specs = self.plan("services: {a: {build: {context: s, dockerfile: d/F, target: T, "
                          "args: [A, U]},"
                          " image: own}, b: {image: own}}",
                          {"s/d/F": "FROM x AS t\nHEALTHCHECK --interval=5s CMD ok\nFROM y"},
                          variables={"A": "1"})
        self.assertEqual(specs["a"]["build"],
                         {"source": "src/s", "dockerfile": "d/F", "target": "T",
                                               "env": [{"name": "A", "value": "1"}],
                          "bases": ["docker.io/library/x:latest@sha256:" + 64 * "0"]})
        self.assertEqual(specs["b"]["build"], specs["a"]["build"])
        self.assertEqual(specs["a"]["readinessProbe"]["periodSeconds"], 5)

    def test_a_base_keeps_its_pin_until_it_is_renewed(self):
        def list_pins(dockerfile, **request):
            specs = self.plan("services: {a: {build: .}}", {"Dockerfile": dockerfile}, **request)
            return [re.sub(r".*/(\w+):.*(.)$", r"\1\2", pin)
                    for pin in specs["a"]["build"].get("bases", [])]

        self.assertEqual(list_pins("FROM scratch"), [])
        unpinned = self.answer["manifest"]
        self.assertEqual(list_pins("FROM x AS a\nFROM x\nCOPY --from=a / /"), ["x0"])
        newest = self.answer["manifest"]
        older = newest.replace(64 * "0", 64 * "1")
        self.assertCountEqual(list_pins("FROM x\nCOPY --from=y / /", previous=older), ["x1", "y0"])
        self.assertEqual(list_pins("FROM x", previous=older, renewsBasesOf="app"), ["x0"])
        self.assertEqual(list_pins("FROM x", previous=newest, release=older), ["x1"])
        self.assertEqual(list_pins("FROM x", previous=unpinned, command=True), [])

    def test_the_port_of_a_dockerfile_alone(self):
        cases = {"ARG P=81\nFROM x\nARG P\nEXPOSE 22 $P": 81, "FROM x AS a\nEXPOSE 82\nFROM a": 82,
                 "FROM x\nEXPOSE 1\nFROM y\nCMD [\"s\", \"--port\", \"83\"]": 83,
                 "from x\r\nenv PORT 84\r\n": 84, "FROM nginx": 80, "FROM x": 8080,
                 "FROM x\nEXPOSE 5432": None}
        for dockerfile, port in cases.items():
            answer = ask({"Dockerfile": dockerfile}, dockerfile=True,
                         images={"docker.io/library/nginx:latest":
                                 {"ExposedPorts": {"80/tcp": {}}}})
            self.assertNotIn("invalid", answer)
            ports = {port["name"]: port["port"] for port in list_specs(answer)["app"]["ports"]}
            self.assertEqual(ports.get("http"), port, dockerfile)


class Names(Case):
    def test_capitals_do_not_matter(self):
        answer = ask({"Docker-Compose.YML": "services: {a: {build: .}}",
                      "DockerFile": "FROM scratch",
                      "Docker-Compose.Override.yml": "services: {a: {user: b}}"})
        spec = list_specs(answer)["a"]
        self.assertEqual((spec["build"]["dockerfile"], spec["imageUser"]), ("DockerFile", "b"))


if __name__ == "__main__":
    unittest.main()
