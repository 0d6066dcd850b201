"""Network rules for pushed apps, through changes, and on a Pi that cannot enforce them. The cluster
does not isolate its apps, as one from before release 0.5."""

import json
import os
import shutil
from unittest import mock

import flock
from app_lab import server
from flock import eventually
from policy_lab import ASK, INTERNET, LAN, OUTSIDE_PORT, PI1, PI2, PYTHON, PolicyTest, program

DIARY = f"{PI2}:6003"
OUTSIDE = f"{LAN}:{OUTSIDE_PORT} {INTERNET}:{OUTSIDE_PORT}"
BROKEN_NFT = """#!/bin/sh
script=$(cat)
case $script in *covey_policy*) [ -e "$0.fails" ] && echo "not supported" && exit 1 ;; esac
printf '%s\\n' "$script" | {nft} "$@"
"""
# Keeps asking for each port that "moving" has written down before it listened.
WATCH = """import os, socket, sys, time
seen = set()
while not time.sleep(0.002):
    for name in os.listdir(sys.argv[1]):
        with socket.socket() as link:
            refused = link.connect_ex((name.split(":")[0], int(name.split(":")[1])))
        if (name, refused) not in seen:
            seen.add((name, refused))
            print("refused" if refused else "reached", name, flush=True)
"""


def settings(app: str, **spec: object) -> dict[str, str]:
    return {f"apps/{app}/settings.yaml": json.dumps(
        {"apiVersion": "covey.dev/v1", "kind": "Settings", "metadata": {"name": app}, "spec": spec},
        indent=1)}


class PolicyApps(PolicyTest):
    @classmethod
    def prepare(cls) -> None:
        cls.add_outside()
        written = (cls.flock.desired / "cluster.yaml").read_text()
        cls.flock.apply({"cluster.yaml": written.replace("Isolated", "Open"),
                         **program("plain", "pi2", 0)})

    def edit(self, files: dict[str, str]) -> None:
        self.pull()
        self.flock.apply(files)

    def push_guest(self, version: str, targets: str) -> list[str]:
        """Returns what its build, its release step and its process have found."""
        def line(step: str) -> str:
            return f"echo {version}-{step}: `python3 ask {targets}`"

        claims = "${service:diary/http} localhost:6003 localhost:8800/v1/targets cloudflared"
        with mock.patch.dict(os.environ, FORCED="push-only guest"):
            self.push("guest", {
                **server(version), "ask": ASK, "a.c": "",
                "Makefile": f"a: a.c\n\t{line('build')} >built\n",
                "Procfile": f"web: true '{claims}'; cat built; {line('web')}; python3 serve\n"
                            f"release: {line('release')}\n"})
        return [self.await_log("guest", f"{version}-{step}:")
                for step in ("build", "release", "web")]

    def test_1_a_cluster_that_closes_nothing_has_no_rules(self) -> None:
        self.assertNotIn("covey_policy", self.flock.inside("pi1", "nft", "list tables").stdout)

    def test_2_a_password_closes_the_port_and_a_procfile_opens_nothing(self) -> None:
        self.flock.must(self.pi1, "drain", "pi1")
        self.push("diary", {"Procfile": "web: python3 serve\n", **server("diary")})
        users = "ann:" + flock.run("openssl", "passwd", "-6", "secret").stdout
        sealed = self.flock.must(self.pi1, "secret", "seal", "users", "htpasswd", input=users)
        self.edit({"apps/diary/users.yaml": sealed.stdout, **settings(
            "diary", routes={"diary": {"auth": {"secret": "users"}}},
            workloads={"diary": {"ports": [{"name": "http", "port": 6003}],
                                 "nodeSelector": {"covey.dev/node": "pi2"}}})})
        self.flock.must(self.pi1, "undrain", "pi1")
        targets = f"{DIARY} 127.0.0.1:15000 {self.endpoint('plain')}"
        self.assertEqual(self.push_guest("one", targets), ["refused refused open"] * 3)
        one_off = self.shell("run", "guest", "python3", "ask", *targets.split(), input="")
        self.assertEqual(one_off.stdout, "refused refused open\n")
        self.assertEqual(self.get("diary", "/X", "-u", "ann:secret"), "diary None")
        self.assertRegex(self.pi1.text("describe", "diary"), r"guest \(build\) .* a link to diary")

    def test_3_the_owners_settings_link_and_limit_every_step(self) -> None:
        egress = {"homeNetwork": False, "internet": False}
        env = [{"name": "DIARY", "value": "${service:diary/http}"}]
        for version, in_build in ("two", "refused"), ("three", "open"):
            policy = {"egress": {**egress, "exceptBuild": in_build == "open"}}
            self.edit(settings("guest", workloads={"guest": {"networkPolicy": policy, "env": env}}))
            self.assertEqual(self.push_guest(version, f"{DIARY} {OUTSIDE}"),
                             [f"open refused {in_build}", *["open refused refused"] * 2])
            said = " ".join(self.pi1.text("describe", "guest").split())
            self.assertEqual("not the internet, except in its build" in said, in_build == "open")

    def test_4_a_first_build_has_the_policy_of_its_push(self) -> None:
        self.edit({"apps/new/src/ask": ASK, **program(
            "new", "pi1", workingDir="${self:buildDir}",
            networkPolicy={"egress": {"internet": False, "to": ["diary"]}},
            build={"command": ["sh", "-c", f"python3 ask {DIARY} {OUTSIDE} >built"]})})
        self.assertEqual(self.flock.must(self.pi1, "exec", "new", "--", "cat", "built").stdout,
                         "open open refused\n")

    def test_5_a_port_stays_closed_through_updates_moves_and_a_restart(self) -> None:
        ports = self.flock.folder / "ports"
        ports.mkdir()
        ports.chmod(0o777)
        self.edit({"apps/watch/watch.yaml": flock.workload(
            "watch", [*PYTHON, WATCH, str(ports)], nodeSelector={"covey.dev/node": "pi1"})})
        for version, node in enumerate(("pi2", "pi2", "pi1", "pi1")):
            note = ["sh", "-c", f'touch "{ports}/{flock.ADDRESS[node]}:$PORT" # {version}']
            self.edit(program("moving", node, 0, networkPolicy={"ingress": {"from": ["new"]}},
                              updateStrategy={"order": "StartFirst"},
                              securityContext={"writablePaths": [str(ports)]},
                              lifecycle={"preStart": {"exec": {"command": note}}}))
            self.assert_all("open", "new", self.endpoint("moving"))
            self.await_log("watch", f"refused {self.endpoint('moving')}")
        self.pi1.kill()
        self.pi1.start()
        self.flock.settle()
        self.edit({"apps/moving/moving.yaml": None})
        self.assertNotIn("reached", self.pi1.text("logs", "watch"))
        self.edit({"apps/watch/watch.yaml": None})

    def test_6_a_pi_says_what_it_cannot_enforce(self) -> None:
        nft = self.flock.folder / "tools/nft"
        nft.parent.mkdir()
        nft.write_text(BROKEN_NFT.format(nft=shutil.which("nft")))
        nft.chmod(0o755)
        nft.with_suffix(".fails").touch()
        self.pi1.kill()
        self.flock.inside("pi1", "nft", "delete table inet covey_policy")
        with mock.patch.dict(os.environ, PATH=f"{nft.parent}:{os.environ['PATH']}"):
            self.pi1.start()
        problem = "network policies are not enforced"
        eventually(lambda: problem in self.pi2.text("status"), self.pi2.headline)
        self.edit(program("easy", "pi1", 6004))
        self.assertIn(f"pi1: {problem}", self.pi2.text("describe", "easy"))
        self.pi1.ctl("--timeout", "1", "restart", "new")  # it has a policy of its own
        eventually(lambda: self.pi1.has_event("new.0", problem), self.pi1.events)
        nft.with_suffix(".fails").unlink()
        eventually(lambda: problem not in self.pi2.text("status"), self.pi2.headline)
        self.assertEqual(self.ask("easy", DIARY, f"{PI1}:6004"),
                         {DIARY: "refused", f"{PI1}:6004": "open"})

    def test_7_and_that_it_has_no_limits_or_separate_users(self) -> None:
        self.pi2.kill()
        self.pi2.write_config("workload_user: daemon\n")
        enter = self.pi2.inside("unshare", "--mount", "sh", "-ec",
                                'mount -r -t tmpfs none /sys/fs/cgroup; exec "$@"', "sh")
        with mock.patch.object(self.pi2, "inside", lambda *command: [*enter, *command]):
            self.pi2.start()
        for problem in ("workload_user in agent.yaml", "run without memory"):
            eventually(lambda text=problem: text in self.pi1.text("status"), self.pi1.headline)


if __name__ == "__main__":
    flock.main()
