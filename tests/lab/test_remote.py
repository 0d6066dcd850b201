"""agentctl --host from another machine: a real ssh, and a real sshd on pi1, where ann is in the
group covey and bob is not."""

import ctypes
import json
import os
import pathlib
import re
import subprocess

import flock
from flock import eventually, fixture, run

HOST = flock.ADDRESS["pi1"]
CLONE_NEWNS = 0x20000
LOGINS = {"ann": 61001, "bob": 61002}
GROUP = 61003


def tunnels() -> set[pathlib.Path]:
    """Their folders. Those of an earlier test may still be going."""
    return set(pathlib.Path("/tmp").glob("agentctl-??????"))


class Logins(flock.Flock):
    """This process and those that it starts see two people more in /etc/passwd."""

    def form(self) -> None:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        run("mount", "--make-rprivate", "/")
        groups = [
            line
            for line in pathlib.Path("/etc/group").read_text().splitlines()
            if not line.startswith("covey:")
        ]
        people = [
            f"{name}:x:{number}:{number}::{self.folder}:/bin/sh" for name, number in LOGINS.items()
        ]
        for file, lines in {
            "passwd": [*pathlib.Path("/etc/passwd").read_text().splitlines(), *people],
            "group": [*groups, f"covey:x:{GROUP}:ann"],
        }.items():
            (self.folder / file).write_text("\n".join(lines) + "\n")
            run("mount", "--bind", self.folder / file, f"/etc/{file}")
        super().form()


class Remote(flock.FlockTest):
    make = Logins

    @classmethod
    def prepare(cls) -> None:
        cls.folder = cls.flock.folder / "ssh"
        cls.folder.mkdir()
        for name in ("host", "ann"):
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", cls.folder / name)
        (cls.folder / "authorized_keys").write_text((cls.folder / "ann.pub").read_text())
        (cls.folder / "known").write_text(f"{HOST} {(cls.folder / 'host.pub').read_text()}")
        (cls.folder / "sshd_config").write_text(
            f"ListenAddress {HOST}\nHostKey {cls.folder}/host\nPidFile none\nStrictModes no\n"
            f"AuthorizedKeysFile {cls.folder}/authorized_keys\nUsePAM no\nPermitRootLogin no\n"
            f"SetEnv PATH={flock.programs}:/usr/bin:/bin "
            f"COVEY_SOCKET={cls.flock.pi1.run}/agent.sock\n{flock.SSH_KEX}"
        )
        (cls.folder / "config").write_text(
            f"Host pi1\nHostName {HOST}\nUser ann\nIdentityFile {cls.folder}/ann\n"
            f"UserKnownHostsFile {cls.folder}/known\nStrictHostKeyChecking yes\nBatchMode yes\n"
        )
        pathlib.Path("/run/sshd").mkdir(exist_ok=True)
        cls.sshd = subprocess.Popen(
            [*cls.flock.pi1.inside("/usr/sbin/sshd", "-D", "-f", str(cls.folder / "sshd_config"))],
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        )
        eventually(
            lambda: f"{HOST}:22 " in cls.flock.inside("pi1", "ss", "-Hltn").stdout, "no sshd"
        )
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/web/web.yaml": fixture("web", ["sh", "-c", "echo hello; exec sleep 1d"]),
            }
        )

    @classmethod
    def tearDownClass(cls) -> None:
        cls.sshd.kill()
        cls.sshd.wait()
        super().tearDownClass()

    def ask(
        self, *words: str, socket: bool = True, **options: str
    ) -> subprocess.CompletedProcess[str]:
        """From the client, whose own socket is another one."""
        there = ["--socket", str(self.pi1.run / "agent.sock")] if socket else []
        return self.flock.inside(
            "client",
            flock.programs / "agentctl",
            "--host",
            "pi1",
            *there,
            *words,
            check=False,
            env={
                **os.environ,
                "COVEY_SSH": f"ssh -F {self.folder}/config",
                "COVEY_SOCKET": "/nonexistent",
            },
            **options,
        )

    def test_every_kind_of_command(self) -> None:
        before = tunnels()
        eventually(  # the status may change between the two
            lambda: self.ask("status").stdout == self.pi1.ctl("status").stdout,
            lambda: (self.ask("status"), self.pi1.ctl("status")),
        )
        self.assertEqual(
            self.ask("diff", str(self.flock.desired)).returncode, 0
        )  # a folder of the client's
        self.assertIn("pi1", self.ask("events", "-n", "1", "--node=pi1").stdout)
        sealed = self.ask("secret", "seal", "db", "password", input="it's\n")
        self.assertIn("kind: SealedSecret", sealed.stdout, sealed.stderr)
        # About the machine itself: there, with the words as they were typed.
        items = json.loads(self.ask("-o", "json", "doctor").stdout)["items"]
        self.assertTrue(
            [item for item in items if item["name"] == "agent" and item["result"] == "ok"]
        )
        odd = """it's a $HOME "agentd" \\"""
        self.assertIn(f"there is no program {odd}", self.ask("upgrade", odd).stderr)
        self.assertEqual(tunnels() - before, set())

    def test_nothing_stays_when_it_is_killed(self) -> None:
        before = tunnels()
        command = self.flock.pi2.inside(
            flock.programs / "agentctl",
            "--host",
            "pi1",
            "--socket",
            self.pi1.run / "agent.sock",
            "events",
            "-f",
        )
        with subprocess.Popen(
            [str(word) for word in command],
            stdout=subprocess.PIPE,
            env={**os.environ, "COVEY_SSH": f"ssh -F {self.folder}/config"},
        ) as follower:
            follower.stdout.readline()
            self.assertTrue(tunnels() - before)
            follower.kill()
        eventually(lambda: tunnels() <= before, "a tunnel is left")

    def test_as_the_manual_types_it(self) -> None:
        """docs/reference/logins.md, but for what wants root there."""
        own = self.flock.folder / "own"
        own.mkdir()
        (own / "ssh").write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {self.folder}/config "$@"\n')
        (own / "ssh").chmod(0o755)
        # Where an agent's socket is on a Pi; for this process alone.
        default = pathlib.Path("/run/covey")
        default.mkdir(exist_ok=True)
        self.addCleanup(default.rmdir)
        run("mount", "--bind", self.pi1.run, default)
        self.addCleanup(run, "umount", default)
        environment = {
            "PATH": f"{own}:{flock.programs}:/usr/bin:/bin",
            "HOME": str(self.flock.folder),
        }
        page = (flock.ROOT / "docs/reference/logins.md").read_text()
        page = page.partition("\n## Your own login\n")[2].replace("rest-api", "web")
        typed = 0
        for block in re.findall(r"^```(?:sh)?\n(.*?)^```", page, re.S | re.M):
            lines = [line for line in block.splitlines() if re.match("ssh|agentctl|export", line)]
            if not lines or " sudo " in block or "backup" in block:
                continue
            typed += len(lines)
            for endless in [line for line in lines if re.search("-[fw]( |$)", line)]:
                lines.remove(endless)
                command = [
                    "nsenter",
                    f"--net=/run/netns/{self.flock.prefix}-client",
                    *endless.partition(" #")[0].split(),
                ]
                with subprocess.Popen(command, stdout=subprocess.PIPE, env=environment) as process:
                    assert process.stdout is not None
                    self.assertTrue(process.stdout.readline(), endless)
                    process.kill()
            self.flock.inside(
                "client", "bash", "-ec", "\n".join(lines), cwd=self.flock.desired, env=environment
            )
        self.assertGreater(typed, 6)
        self.flock.must(self.pi2, "undrain")

    def test_it_is_the_login_that_may(self) -> None:
        self.assertEqual(self.ask("apps").returncode, 0)
        stranger = self.ask("--host", "bob@pi1", "apps")
        self.assertEqual((stranger.returncode, stranger.stdout), (5, ""))
        self.assertIn("your user on bob@pi1 may not access the agent", stranger.stderr)

    def test_what_stands_in_the_way(self) -> None:
        missing = self.ask("status", socket=False)
        self.assertEqual((missing.returncode, missing.stdout), (4, ""))
        self.assertIn("no agent runs on pi1", missing.stderr)
        self.assertEqual(self.ask("--host", "nobody.invalid", "status").returncode, 4)


if __name__ == "__main__":
    flock.main()
