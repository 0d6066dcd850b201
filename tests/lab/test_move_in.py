"""docs/guides/move-from-docker.md with podman's volumes, and "run" in the app's containers. The
cases build on each other."""

import contextlib
import os
import pty
import re
import shlex
import signal
import subprocess
import termios
from collections.abc import Iterator
from pathlib import Path

import debian_images as images
import flock
import trees
from debian_images import Image, Layer
from flock import eventually, run
from image_lab import ImageTest

GUIDE = Path(__file__).resolve().parents[2] / "docs/guides/move-from-docker.md"
COMPOSE = """
services:
  web:
    image: {image}
    command: httpd -f -h /www
    ports: ["8080:80"]
    volumes: ["uploads:/www/uploads", "./config:/config"]
    secrets: [key]
    stop_signal: SIGKILL
  db:
    image: {image}
    user: abc
    command: sh -c 'echo running >/scratch/mark; exec sleep 9999'
    volumes: ["db:/data"]
    tmpfs: /scratch
    read_only: true
    cap_drop: [all]
    stop_signal: SIGKILL
volumes: {{db: , uploads: }}
secrets: {{key: {{file: key.txt}}}}
"""
# The host's own commands. podman has no "compose" without another program.
HOST = """set -e
sudo() {{ "$@"; }}
docker() {{
    [ "$1" = compose ] || podman --root {root} --runroot {root}.run --tmpdir {root}.tmp \\
        --storage-driver vfs --events-backend none --network-backend netavark "$@"
}}
"""


class Terminal:
    """As "ssh -t" gives one."""

    def __init__(self, command: list[object]) -> None:
        self.master, slave = pty.openpty()
        self.modes = termios.tcgetattr(self.master)
        termios.tcsetwinsize(self.master, (30, 100))
        os.set_blocking(self.master, False)
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=slave, stdout=slave,
                                        stderr=slave, env={**os.environ, "TERM": "vt220"})
        os.close(slave)
        self.shown = ""

    def expect(self, pattern: str) -> None:
        def has_appeared() -> object:
            with contextlib.suppress(OSError):
                self.shown += os.read(self.master, 65536).decode()
            return re.search(pattern, self.shown)

        eventually(has_appeared, lambda: f"{pattern!r} is not in {self.shown!r}")

    def type(self, keys: str, answer: str) -> None:
        self.shown = ""
        os.write(self.master, keys.encode())
        self.expect(answer)


class MoveIn(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        files = Layer().file("/www/index.html", "wiki").folder("/data", 911)
        image = Image([images.base(), files.file("/data/initial", "of the image")], {"Cmd": ["sh"]})
        cls.compose = COMPOSE.format(image=cls.registry.push("box:1", image))
        cls.host = cls.flock.folder / "host"
        cls.volumes = cls.host / "storage/volumes"
        cls.host.mkdir()

    def on_host(self, script: str) -> None:
        script = script.replace("/var/lib/docker/volumes", str(self.volumes))
        run("sh", "-c", HOST.format(root=self.volumes.parent) + script, cwd=self.host)

    def on_pc(self, line: str) -> None:
        """cmd expands no "~"."""
        if line.startswith("git push"):
            self.push("wiki", {"compose.yaml": self.compose, "key.txt": "made-up"})
            return
        line = shlex.split(line)[2] if line.startswith("cmd /c") else line
        run("sh", "-c", line.replace("~", "\\~").replace("ssh", str(self.ssh), 1), cwd=self.host,
            stdin=subprocess.DEVNULL)

    def follow_guide(self, *blocks: int, without: str = "\n") -> None:
        found = re.findall(r"```(sh)?\n(.*?)```", GUIDE.read_text(), re.DOTALL)
        for is_on_host, text in (found[number] for number in blocks):
            if is_on_host:
                self.on_host(text)
                continue
            for line in text.splitlines():
                if without not in line:
                    self.on_pc(line)

    def find_stored(self, path: str) -> Path:
        return self.home("wiki").folder / "state/instances/wiki.0" / path

    def piped(self, line: str, data: bytes = b"", pi: str = "pi1",
              **options: object) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([self.ssh, f"covey@{pi}", line], input=data, capture_output=True,
                              check=False, **options)

    @contextlib.contextmanager
    def terminal(self, line: str) -> Iterator[Terminal]:
        terminal = Terminal([self.ssh, "covey@pi2", line])
        try:
            yield terminal
        finally:
            os.close(terminal.master)
            terminal.process.wait(flock.WAIT_S)

    def test_1_the_volumes_arrive_before_the_first_start(self) -> None:
        sources = {"volumes/db": self.volumes / "wiki_db/_data", "project/config":
                   self.host / "config", "volumes/uploads": self.volumes / "wiki_uploads/_data"}
        self.on_host("docker volume create wiki_db; docker volume create wiki_uploads")
        for seed, source in enumerate(sources.values()):
            trees.make(source, seed, count=16)
        self.follow_guide(0, 1, 2, 3, without=" start ")
        self.assertIn("did you mean wiki", self.shell("stop", "wikki", check=False).stderr)
        self.shell("start", "wiki")
        self.expect("wiki", "/", "wiki")
        for path, source in sources.items():
            self.assertEqual(trees.describe(self.find_stored(path)), trees.describe(source), path)
        info = sources["volumes/db"].stat()
        self.assertEqual(self.sh("wiki-db", "stat -c %u:%g /data"), f"{info.st_uid}:{info.st_gid}")
        self.assertEqual(self.shell("files", "wiki", "get", "/run/secrets/key").stdout, "made-up")

    def test_2_what_no_container_can_have_is_refused_with_the_remedy(self) -> None:
        for layer, remedy in ((Layer().file("x", "", owner=197609), b"--no-same-owner"),
                              (Layer().add("x", mode=0o4755), b"--mode=u-s"),
                              (Layer().add("x", type=b"3", devmajor=1, devminor=3), b"--exclude")):
            self.assertIn(remedy, self.piped("files wiki put /refused/", layer.archive).stderr)
        self.assertEqual(self.sh("wiki", "ls -a / | grep 'refused\\|covey'; true"), "")

    def test_2_a_large_archive_passes_either_pi(self) -> None:
        data = os.urandom(3 << 20)
        archive = Layer().add("large", data).archive
        for pi in ("pi1", "pi2"):
            cut = self.piped(f"files wiki put /{pi}/", archive[:512 + len(data)], pi)
            self.assertIn(b"cut off", cut.stderr)
            self.assertEqual(self.piped(f"files wiki put /{pi}/", archive, pi).stderr, b"")
            self.assertTrue(self.piped(f"files wiki get /{pi}/large", pi=pi).stdout == data)
        eventually(lambda: not list(self.flock.run_folder.glob("*/one-off-*")), "a fifo is left")

    def test_3_run_is_in_the_running_container(self) -> None:
        data = os.urandom(1 << 20)
        for pi in ("pi1", "pi2"):
            self.assertEqual(self.sh("wiki-db", "cat /scratch/mark; pidof sleep; id -un", pi),
                             "running\n1\nabc")
            done = self.piped("run wiki-db sh -c 'cat >/dev/stdout; exit 3'", data, pi)
            self.assertEqual((done.returncode, done.stdout == data, done.stderr), (3, True, b""))
        self.assertEqual(self.piped("run wiki-db missing").returncode, 127)
        self.assertEqual(self.piped("run --new wiki-db ls /scratch").stdout, b"")
        groups = "grep -E '^0::|:memory:|:pids:' /proc/{}/cgroup"
        self.assertEqual(self.sh("wiki-db", groups.format("self")),
                         self.sh("wiki-db", groups.format(1)))

    def test_4_another_user_has_the_same_protections(self) -> None:
        script = shlex.quote("id -u; id -g; echo $HOME; grep -E 'CapEff|Seccomp:' /proc/self/status"
                             "; touch /x 2>/dev/null || echo read-only")
        locked = ["CapEff:", "0" * 16, "Seccomp:", "2", "read-only"]
        for words, user in (("--user root wiki-db", ["0", "0", "/root"]),
                            ("wiki-db -u git:dip", ["1000", "30", "/data/git"]),
                            ("--new --user=101 wiki-db", ["101", "101", "/nonexistent"])):
            self.assertEqual(self.piped(f"run {words} sh -c {script}").stdout.decode().split(),
                             user + locked)
        self.assertIn(b"no user ann", self.piped("run --user ann wiki-db id").stderr)
        self.assertIn(b"no container", self.piped("run --user root welcome id").stderr)
        self.assertEqual(self.piped("run --user git wiki cat /run/secrets/key").stdout, b"made-up")
        self.assertIn(b"USER:GROUP", self.piped("run --user '' wiki-db id").stderr)
        self.assertEqual(self.piped("run wiki-db echo --user -u").stdout, b"--user -u\n")
        limited = {**os.environ, "FORCED": "allow run push-only blog"}
        self.assertIn(b"limited to blog",
                      self.piped("run --user blog wiki-db id", env=limited).stderr)

    def test_5_a_terminal(self) -> None:
        for line in ("run wiki-db sh", "run --new wiki-db sh", "run welcome sh"):
            with self.subTest(line), self.terminal(line) as terminal:
                terminal.expect(r"\$ ")
                terminal.type("tty; stty size; echo $TERM\r", r"/dev/pts/\d+\r\n30 100\r\nvt220")
                terminal.type("sh -c 'trap \"stty size\" WINCH; echo $((6 * 7)); "
                              "while :; do sleep 0.1; done'\r", "42")
                termios.tcsetwinsize(terminal.master, (40, 120))
                terminal.expect("40 120")
                terminal.type("\x03", r"\$ ")
                terminal.type("exit 5\r", "exit 5")
                self.assertEqual(terminal.process.wait(flock.WAIT_S), 5)
                self.assertEqual(termios.tcgetattr(terminal.master), terminal.modes)

    def test_6_a_command_ends_with_its_client_and_with_agentd(self) -> None:
        def count() -> str:
            return self.sh("wiki-db", "ps -o args | grep -c '^sleep 777'; true")

        home = self.home("wiki")
        before = home.instances("wiki-db")["wiki-db.0"]["pid"]
        with self.terminal("run wiki-db sh") as terminal:
            terminal.type("sleep 777\r", "777")
            eventually(lambda: count() == "1", "it has not started")
        eventually(lambda: count() == "0", "it has outlived its terminal")
        for restarts_agentd in (False, True):
            with subprocess.Popen([self.ssh, "covey@pi1", "run wiki-db sh -c 'sleep 777; :'"],
                                  stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as client:
                eventually(lambda: count() == "1", "it has not started")
                if restarts_agentd:
                    home.kill()
                    home.start()
                    self.flock.settle()
                client.send_signal(signal.SIGTERM)
            eventually(lambda: count() == "0", "it lives on")
        self.assertEqual(home.instances("wiki-db")["wiki-db.0"]["pid"], before)

    def test_7_the_volume_moves_out(self) -> None:
        target = self.volumes / "wiki_db/_data"
        wanted = trees.describe(target)
        self.on_host("docker volume rm wiki_db")
        self.follow_guide(4, 5)
        self.assertEqual(trees.describe(target), wanted)

    def test_8_without_a_running_container_run_says_so(self) -> None:
        done = self.piped("run wiki-db sh -c 'ls /scratch; id -un'")
        self.assertEqual(done.stdout, b"abc\n")
        self.assertIn(b"wiki-db does not run, so the command gets a new container", done.stderr)

    def test_9_an_app_that_has_started_can_begin_empty_again(self) -> None:
        self.shell("restore", "wiki", "--empty")
        self.follow_guide(0, 1, without="git push")
        self.assertEqual(trees.describe(self.find_stored("volumes/db")),
                         trees.describe(self.volumes / "wiki_db/_data"))


if __name__ == "__main__":
    flock.main()
