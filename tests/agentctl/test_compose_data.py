"""Which data each service of a Compose file sees, also after a change:
test_compose_data.py PATH-OF-test_plan_compose."""

import json
import random
import re
import shlex
import sys
import unittest

import test_compose
from test_compose import Case, ask, list_specs

IMAGES = {"docker.io/library/db:1": {"Volumes": {"/data/": {}, "/tmp": {}}},
          "docker.io/library/postgres:16": {"ExposedPorts": {"5432/tcp": {}}}}
FOLDERS = {"volume": "volumes", "project": "project", "layer": "containers"}
ALONG, EMPTY = "take the data along", "start without it"
SEEDS = 40


def write(mounts, volumes="{a: , b: }", name="s", image="x", others=""):
    return {"compose.yaml": f"services:\n  {name}: {{image: '{image}', volumes: [{mounts}]}}\n"
                            f"{others}volumes: {volumes}\n"}


def locate(answer, path, service=None):
    """The place in the data folder that the first service has at @path."""
    specs = list_specs(answer)
    container = specs[service or min(specs)]["container"]
    place = layer = f"containers/{container['name']}/app{path}"
    for mount in container.get("mounts", []):
        if f"{path}/".startswith(mount["path"] + "/"):
            parts = [FOLDERS.get(mount["type"], ""), mount.get("source"), mount.get("subpath")]
            place = layer if mount["type"] == "image" else (
                "/".join(part for part in parts if part is not None) + path[len(mount["path"]):])
    return place


def find_answer(answer, choice):
    """The settings of the suggested command, as they arrive through two shells."""
    found = re.search(f"to {choice}, .* settings app set (.*)\n", answer["notes"])
    words = shlex.split(" ".join(shlex.split(found[1]))) if found else []
    return dict(word.removeprefix("source.").split("=", 1) for word in words)


def push(files, after=None, data=None, **request):
    """@after is the answer to the push that is deployed."""
    if after:
        request.update(previous=after["manifest"], before={"files": after["files"]})
    if data:
        request["source"] = json.dumps(data)
    answer = ask(files, images=IMAGES, **request)
    assert "invalid" not in answer, answer
    return {**answer, "files": files}


class Changes(Case):
    def test_a_change_that_hides_data_waits_for_one_of_two_answers(self):
        keep = {"old/.gitkeep": "", "new/.gitkeep": ""}
        config = {"old/a.conf": "", "new/a.conf": ""}
        cases = [  # before, after, the path, its place before, and its place after "empty"
            (write("'a:/d'"), write("'b:/d'"), "/d", "volumes/a", "volumes/b"),
            (write("'./old:/d'"), write("'./new:/d'"), "/d", "project/old", "project/new"),
            (write("'./old:/d'") | keep, write("'a:/d'") | keep, "/d", "project/old", "volumes/a"),
            (write("'a:/d'") | keep, write("'./new:/d'") | keep, "/d", "volumes/a", "project/new"),
            (write("'./old:/d'") | config, write("'./new:/d'") | config, "/d", "project/old",
             "project/new"),
            (write("'./my old:/d'"), write("'./my new:/d'"), "/d", "project/my old",
             "project/my new"),
            (write("/d"), write("'./new:/d'"), "/d", "containers/s/app/d", "project/new"),
            (write("", image="db:1"), write("'./new:/data'", image="db:1"), "/data",
             "containers/s/app/data", "project/new"),
            (write("'a:/d'"), write(""), "/d", "volumes/a", "containers/s/app/d"),
            (write("'a:/d'"), write("'a:/d', 'b:/d/in'"), "/d/in", "volumes/a/in", "volumes/b"),
            (write("'a:/d'"), write("'b:/d'", name="t", image="y"), "/d", "volumes/a", "volumes/b"),
            (write("", image="db:1"), write("", name="t", image="db:1"), "/data",
             "containers/s/app/data", "containers/t/app/data"),
            (write("'a:/d'", "{a: {name: v15}}"), write("'a:/d'", "{a: {name: v17}}"), "/d",
             "volumes/a", "volumes/v17"),
            (write("'a:/d'", "{a: {name: v15}}"), write("'a:/d'"), "/d", "volumes/a",
             "volumes/a-new"),
            (write("'a:/d'", "{a: {name: v}}"), write("'b:/d'", "{b: {name: v}}"), "/d",
             "volumes/a", "volumes/b"),
            (write("'a:/d'"), write("{type: volume, source: a, target: /d, volume: {subpath: x}}"),
             "/d", "volumes/a", "volumes/a/x"),
        ]
        for before, after, path, old, fresh in cases:
            with self.subTest(after=after):
                first = push(before)
                self.assertEqual(locate(first, path), old)
                refused = push(after, first)
                self.assertIn("error", refused)
                self.assertRegex(refused["notes"], f"^compose.yaml:2: .*~/{old}\n")
                for choice, place in ((ALONG, old), (EMPTY, fresh)):
                    data = find_answer(refused, choice)
                    # The setting comes before the push, and changes nothing until then.
                    self.assertEqual(locate(push(before, first, data, command=True), path), old)
                    second = push(after, first, data)
                    self.assertEqual(locate(second, path), place)
                    self.assertEqual(push(after, second, data)["manifest"], second["manifest"])

    def test_a_change_that_hides_nothing_passes(self):
        files = {"a.conf": "", "b.conf": "", "old/x": "", "new/x": ""}
        for before, after in (
                (write("'a:/d'"), write("'a:/e'")),
                (write("'a:/d'"), write("'a:/d'", name="t")),
                (write("'a:/d'"), write("'a:/d', 'b:/e', './f:/f'")),
                (write("'a:/d'"), write("'a:/d', './a.conf:/d/a.conf'")),
                (write("'./a.conf:/a.conf'"), write("'./b.conf:/a.conf'")),
                (write("'./old:/d:ro'"), write("'./new:/d:ro'")),
                (write("'./f/g:/d/g'"), write("'./f:/d'")),
                (write("/d"), write("'a:/d'")),  # the start fills it
                (write("'a:/d'"), write("'a:/d'", "{a: {name: app_a}}"))):
            with self.subTest(after=after):
                self.assertNotIn("error", push(after | files, push(before | files)))

    def test_a_removed_service_and_a_rollback_only_cause_a_warning(self):
        first = push(write("'a:/d'", others="  u: {image: y}\n"))
        self.assertIn("no service uses ~/volumes/a any more",
                      push(write("", name="u", image="y"), first)["notes"])
        back = push(write("'b:/d'"), first, release=first["manifest"])
        self.assertEqual(locate(back, "/d"), "volumes/b")
        self.assertIn("That stays as ~/volumes/a", back["notes"])

    def test_a_variable_and_the_setting_s_removal_are_changes_too(self):
        files = write("'${AT}:/d'")
        first = push(files, variables={"AT": "./old"})
        self.assertEqual(find_answer(push(files, first, variables={"AT": "./new"}, command=True),
                                     ALONG), {"data": "./new=project/old"})
        second = push(files, first, {"data": "./new=project/old"}, variables={"AT": "./new"})
        self.assertIn("error", push(files, second, variables={"AT": "./new"}, command=True))

    def test_what_cannot_be_taken_along_is_not_offered(self):
        for before, after in ((write("'a:/d'"), write("'./new:/d'") | {"new/a.conf": ""}),
                              (write("", image="postgres:16"),
                               write("", name="t", image="postgres:16")),
                              (write("'a:/d'"), write("'/mnt/disk/d:/d'"))):
            first, granted = push(before), {"folders": ["/mnt/disk:rw"]}
            refused = push(after, first, granted)
            self.assertEqual(find_answer(refused, ALONG), {})
            self.assertIn("copy it with the command files", refused["notes"])
            self.assertNotIn("error", ask(after, images=IMAGES, previous=first["manifest"], source=
                                          json.dumps(granted | find_answer(refused, EMPTY))))

    def test_no_series_of_pushes_hides_data_that_the_owner_takes_along(self):
        sources = ["a:", "b:", "c:", "./p:", "./q:", "./p/in:", "", None]
        paths = ["/d", "/e"]
        for seed in range(SEEDS):
            rng = random.Random(seed)
            deployed, data = None, None
            for _ in range(3):
                chosen = dict(zip(paths, rng.sample(sources, len(paths)), strict=True))
                files = write(", ".join(f"'{source}{path}'" for path, source in chosen.items()
                                        if source is not None), "{a: , b: , c: }")
                answer = push(files, deployed, data)
                for _ in paths:  # one answer can hide what has moved to that path
                    if "error" in answer:
                        data = find_answer(answer, ALONG)
                        answer = push(files, deployed, data)
                self.assertNotIn("error", answer, f"seed {seed}")
                seen = [locate(answer, path) for path in paths]
                for path in paths if deployed else []:
                    old = locate(deployed, path)
                    is_seen = any(f"{old}/".startswith(place + "/") for place in seen)
                    self.assertTrue(is_seen or old.startswith("containers/"), f"seed {seed}")
                deployed = answer


class Volumes(Case):
    def test_an_external_volume_is_awaited(self):
        no_folder = "{type: bind, source: ./p, target: /d, bind: {create_host_path: false}}"
        for files in (write("'a:/d'", "{a: {external: true}}"), write(no_folder),
                      write("'a:/d'", "{a: {external: {name: old}}}")):
            refused = push(files)
            self.assertIn("stop app. Then push again", refused["notes"])
            self.assertNotIn("error", push(files, data=find_answer(refused, EMPTY)))
            self.assertNotIn("error", push(files, push(files, stopped=True), command=True))

    def test_keys_with_one_name_are_one_volume(self):
        answer = push(write("'a:/d', 'b:/e', 'c:/f'", "{a: {name: v}, b: {name: v}, c: }"))
        self.assertEqual([locate(answer, path) for path in ("/d", "/e", "/f")],
                         ["volumes/a", "volumes/a", "volumes/c"])
        self.assertIn("no other app shares it", answer["notes"])

    def test_the_options_of_a_volume(self):
        answer = push(write("'a:/d', 'b:/e:nocopy'",
                            "{a: {driver_opts: {type: none, o: 'bind,ro', device: ./p}}, b: }"))
        self.assertEqual(list_specs(answer)["s"]["container"]["mounts"], [
            {"type": "project", "source": "p", "path": "/d", "readOnly": True},
            {"type": "volume", "source": "b", "path": "/e", "noCopy": True}])
        for files, data, reason in (
                (write("'a:/d'", "{a: {driver_opts: {type: nfs, device: ':/x'}}}"), None, ":3: "),
                (write("{type: volume, source: a, target: /d, volume: {subpath: ../b}}"), None,
                 "inside a named volume"),
                (write("'a:/d'"), "a=../other", "Expected NAME=PLACE"),
                (write("'a:/d'"), "a=volumes/../../x", "Expected NAME=PLACE"),
                (write("'a:/d'"), "a=/etc", "Expected NAME=PLACE")):
            answer = push(files, data={"data": data})
            self.assertIn("error", answer)
            self.assertIn(reason, answer["notes"])

    def test_a_dependency_without_a_wait_still_orders_the_stop(self):
        specs = self.plan("services: {web: {image: x, ports: ['80:80']}, "
                          "job: {image: x, depends_on: [web]}}")
        self.assertNotIn("dependsOn", specs["job"])
        self.assertEqual(specs["job"]["container"]["stopsBefore"], ["app"])


if __name__ == "__main__":
    test_compose.PROGRAM = sys.argv.pop(1)
    unittest.main()
