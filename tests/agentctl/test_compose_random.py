"""Random projects, read by Covey and by "docker compose config", which must agree:
test_compose_random.py PATH-OF-test_plan_compose [FIRST-SEED COUNT].

Debian 12 has only the Compose of 2021, so it comes from conda-forge, once for each machine."""

import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import test_compose
from test_compose import ask, list_mounts, list_specs, read_variables

VERSION = "5.5.1"
SKIP = 77
PWD = "/covey/project"
NAMES = ["A", "B", "C", "D", "E"]
WORDS = ["x", "y1", "a b", "", "7", "p=q", "é", "a#b", "-v", "a:b"]
PLAIN = ["010", "1.10", "True", "no", "0x1F", "1e3", "1_0", "089", "-4", ".5", "2024-02-03", "0o7",
         "1234567.5", "1.2.3", "~", "v1", "0", "+7", "1e-7", "12:30"]
PARTS = ["run", "'a b'", '"c d"', r"e\ f", "''", r'"g\"h"', r"i\nj", "--k=l", "`m n`", "&&", "2>x"]


class Plain(str):
    """YAML gets it as it is."""


def to_yaml(value):
    if isinstance(value, Plain):
        return value
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {to_yaml(item)}" for key, item in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(to_yaml, value)) + "]"
    return json.dumps(value, ensure_ascii=False)


class Project:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick, self.files = self.random.choice, {}
        self.config = {name: self.pick(WORDS) for name in self.some(NAMES, 2)}
        top = {"services": {name: self.make_service() | {"image": "x"} for name in "ab"}}
        if self.happens(0.4):
            self.files["sub/base.yaml"] = to_yaml({"services": {"s": self.make_service()}})
            top["services"]["b"]["extends"] = self.pick(
                ["a", {"file": "sub/base.yaml", "service": "s"}])
        if self.happens(0.4):
            top["include"] = [self.make_include()]
        if self.happens(0.3):
            top["name"] = self.pick(["own", "My.Own", "n${A:-z}"])
        self.files["compose.yaml"] = to_yaml(top)
        for name in "compose.override.yaml", "sub/more.yaml":
            if self.happens(0.6) or "more" in name:
                self.files[name] = to_yaml({"services": {"a": self.make_service(is_later=True)}})
        for name in ".env", "sub/.env", "1.env", "2.env", "sub/1.env", "sub/2.env":
            self.files[name] = self.make_env_file()
        self.files[".env"] += self.pick(["", "", "COMPOSE_FILE=compose.yaml:sub/more.yaml\n",
                                         "COMPOSE_PROJECT_NAME=set\n", "COMPOSE_PROFILES=p\n"])

    def happens(self, chance):
        return self.random.random() < chance

    def some(self, choices, most):
        return self.random.sample(choices, self.random.randint(0, most))

    def make_text(self, names=(*NAMES, "COMPOSE_PROJECT_NAME", "PWD"), depth=0):
        def make_part():
            name, colon = self.pick(names), self.pick(["", ":"])
            if self.happens(0.4) or depth > 1:
                return self.pick([*WORDS, "$$", "$$A"])
            if self.happens(0.5):
                return self.pick([f"${name}.", f"${{{name}}}"])
            sign = "?" if self.happens(0.01) else self.pick("-+")
            return f"${{{name}{colon}{sign}{self.make_text(names, depth + 1)}}}"

        return "".join(make_part() for _ in range(self.random.randint(0, 2)))

    def make_env_file(self):
        def make_line(name):
            text = self.make_text((*NAMES, "PWD"))
            return self.pick([f"{name}={text}", f"{name}={text} # note", f"{name}='{text}'", name,
                              f'{name}="{text}\\n\\"\\$A"', f"{name}=", f"# {name}=1",
                              f'{name}="{text}\nF=1"'])

        return "".join(make_line(name) + "\n" for name in self.some(NAMES * 2, 4))

    def make_include(self):
        self.files["sub/compose.yaml"] = to_yaml(
            {"services": {"c": self.make_service(has_names_alone=False) | {"image": "x"}}})
        return self.pick(["sub/compose.yaml", {"path": "sub/compose.yaml", "env_file": "2.env"},
                          {"path": ["sub/compose.yaml"], "project_directory": "."}])

    def make_environment(self, has_names_alone):
        alone = [None] if has_names_alone else []
        plain = [Plain(word) for word in PLAIN if has_names_alone or word != "~"]
        values = {name: self.pick([self.make_text(), self.make_text(), self.pick(plain), *alone])
                  for name in self.some(NAMES, 3)}
        if self.happens(0.5):
            return values
        return [name if value is None else f"{name}={value}" for name, value in values.items()]

    def make_command(self):
        words = [self.pick([*PARTS, f"w{self.make_text()}"]) for _ in range(3)]
        return self.pick([" ".join(["go", *words]), ["go", *words]])

    def make_mount(self):
        source = self.pick(["./d", "./e/../f/", "${PWD}/g", "./${U:-h}"])
        target = self.pick(["/m", "/n", "/m/o"])
        return self.pick([f"{source}:{target}", f"{source}:{target}:ro",
                          {"type": "bind", "source": source, "target": target,
                           "read_only": self.pick([True, "false"])}])

    def make_service(self, is_later=False, has_names_alone=True):
        choices = {
            "environment": self.make_environment(has_names_alone), "command": self.make_command(),
            "entrypoint": self.make_command(), "user": self.pick(["u", "1:2", "${U:-3}"]),
            "env_file": self.pick(["1.env", ["2.env", "1.env"], [{"path": "2.env"}]]),
            "volumes": [self.make_mount()],
            "init": self.pick([True, False, "${U:-true}"]), "tty": self.pick([True, "no"]),
            "mem_limit": self.pick(["64m", "1.5G", 33554432]),
            "group_add": self.some(["g", "h"], 2),
            "stop_grace_period": self.pick(["3s", "1m30s"]), "working_dir": self.pick(["/v", "/w"]),
            "healthcheck": {"test": self.pick([["CMD", "ok"], "ok || $A"]),
                            **self.pick([{}, {"retries": 7}, {"interval": "2m"}])}}
        service = {key: value for key, value in choices.items()
                   if self.happens(0.8 if key.startswith("env") else 0.3)}
        for key in self.some(list(choices), 2) if is_later else []:
            service[key] = Plain(self.pick(["!reset null", f"!override {to_yaml(choices[key])}"]))
        return service


def summarize_ours(spec):
    container, probe = spec["container"], spec.get("readinessProbe")
    return {"env": read_variables(spec), "entrypoint": spec.get("command"),
            "command": spec.get("args"), "user": spec.get("imageUser"),
            "mounts": {path: (source, flag) for _, source, path, flag in list_mounts(spec)},
            "init": container.get("init", False), "tty": container.get("terminal", False),
            "groups": set(container.get("groups", [])), "folder": spec.get("workingDir"),
            "memory": spec.get("resources", {}).get("limits", {}).get("memory"),
            "grace": spec["terminationGracePeriodSeconds"],
            "check": probe and (probe["exec"]["command"], probe["periodSeconds"],
                                probe["failureThreshold"])}


def count_seconds(text):
    return sum(int(number) * {"m": 60, "s": 1}[unit]
               for number, unit in re.findall(r"(\d+)(\w)", text))


def summarize_theirs(service):
    check, memory = service.get("healthcheck"), service.get("mem_limit")
    shell = ["/bin/sh", "-c"] if check and check["test"][0] == "CMD-SHELL" else []
    return {"env": {name: value for name, value in service.get("environment", {}).items()
                    if value is not None},
            "entrypoint": service["entrypoint"], "command": service["command"],
            "user": service.get("user"),
            "mounts": {mount["target"]: (os.path.relpath(mount["source"], PWD),
                                         mount.get("read_only", False))
                       for mount in service.get("volumes", [])},
            "init": service.get("init", False), "tty": service.get("tty", False),
            "groups": set(service.get("group_add", [])), "folder": service.get("working_dir"),
            "memory": memory and f"{int(memory) >> 20}Mi",
            "grace": count_seconds(service.get("stop_grace_period", "10s")),
            "check": check and (shell + check["test"][1:],
                                count_seconds(check.get("interval", "30s")),
                                check.get("retries", 3))}


def ask_compose(program, project):
    """The summaries of its services, or its complaint. The app's config stands for the shell."""
    with tempfile.TemporaryDirectory() as parent:
        folder = Path(parent, "app").resolve()
        for name, text in project.files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text, "utf-8")
        done = subprocess.run([program, "config", "--format", "json"], cwd=folder, encoding="utf-8",
                              env={"PWD": str(folder), **project.config}, capture_output=True)
    if done.returncode != 0:
        return done.stderr
    # It writes each $ twice, so that its output can be read again.
    model = json.loads(done.stdout.replace("$$", "$").replace(str(folder), PWD))
    return {name: summarize_theirs(service) for name, service in model["services"].items()}


def ask_covey(project):
    answer = ask(project.files, variables=project.config)
    if "error" in answer or "invalid" in answer:
        return answer.get("invalid", answer["notes"])
    return {name: summarize_ours(spec) for name, spec in list_specs(answer).items()}


def list_differences(ours, theirs):
    if isinstance(theirs, str):
        # Compose also fills in the lines that a later file replaces.
        is_excused = isinstance(ours, str) or "required variable" in theirs
        return [] if is_excused else [f"only Compose refuses it: {theirs}"]
    if isinstance(ours, str) or ours.keys() != theirs.keys():
        return [f"Covey says: {ours}"]
    return [f"{name}.{key}: Covey has {value!r}, and Compose {theirs[name][key]!r}"
            for name, summary in ours.items() for key, value in summary.items()
            if value != theirs[name][key]]


def find_compose():
    cache = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
    folder = cache / f"covey/docker-compose-{VERSION}"
    if not (folder / "bin/docker-compose").exists():
        if shutil.which("micromamba") is None:
            print("SKIP: Docker Compose comes through micromamba, which is missing")
            sys.exit(SKIP)
        subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", folder,
                        "--override-channels", "--channel", "conda-forge",
                        f"docker-compose={VERSION}"], check=True)
    return folder / "bin/docker-compose"


def main():
    test_compose.PROGRAM, *numbers = sys.argv[1:]
    first, count = map(int, numbers or (0, 100))
    program, failed, compared = find_compose(), 0, 0
    for seed in range(first, first + count):
        project = Project(seed)
        theirs = ask_compose(program, project)
        compared += isinstance(theirs, dict)
        if differences := list_differences(ask_covey(project), theirs):
            failed += 1
            print(f"seed {seed}:", *differences, sep="\n  ")
            if count == 1:
                files = (f"--- {name}\n{text}" for name, text in project.files.items())
                print(project.config, *files, sep="\n")
    print(f"{count} projects, of which Compose accepts {compared}; {failed} differ")
    return int(failed > 0 or 2 * compared < count - 1)


if __name__ == "__main__":
    sys.exit(main())
