"""docs/guides/devices.md, with a pseudo-terminal as a serial stick. Both Pis see it, as both have
pins of the same name. The cases build on each other."""

import os
import shutil
import tempfile
import tty
from pathlib import Path
from unittest import mock

import debian_images as images
import flock
from app_lab import server
from flock import eventually
from image_lab import ImageTest

METER = """import http.server, os, threading
stick = open("{link}", "rb", buffering=0)
def record():
    for line in stick:
        with open("readings", "ab") as readings:
            readings.write(line)
threading.Thread(target=record, daemon=True).start()
http.server.HTTPServer(("", int(os.environ["PORT"])),
                       http.server.SimpleHTTPRequestHandler).serve_forever()
"""
COMPOSE = """
services:
  web: {{image: "{image}", ports: ["80:80"]}}
  radio:
    image: "{image}"
    user: git
    entrypoint: [sh, -c, "exec 3<>/dev/ttyACM0; echo started >&3; while :; do sleep 9; done"]
    devices: ["/dev/ttyUSB7:/dev/ttyACM0:rwm"]
    restart: always
    stop_signal: SIGKILL
"""


class Stick:
    def __init__(self, folder: Path) -> None:
        self.link = folder / "usb-Lab_Stick-0:0"
        self.ends: tuple[int, ...] = ()

    def plug_in(self, group: str = "dialout") -> None:
        """If it is plugged in already, the new one replaces it with no time between."""
        old, self.ends = self.ends, os.openpty()
        tty.setraw(self.ends[1])
        os.set_blocking(self.ends[0], False)
        path = Path(os.ttyname(self.ends[1]))
        shutil.chown(path, group=group)
        path.chmod(0o660)
        self.link.with_name("new").symlink_to(path)
        self.link.with_name("new").replace(self.link)
        for end in old:
            os.close(end)

    def pull_out(self) -> None:
        self.link.unlink(missing_ok=True)
        for end in self.ends:
            os.close(end)
        self.ends = ()

    def read(self) -> bytes:
        try:
            return os.read(self.ends[0], 100)
        except BlockingIOError:
            return b""


class Devices(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        folder = Path(tempfile.mkdtemp(prefix="covey-lab-", dir="/dev"))
        folder.chmod(0o755)
        cls.addClassCleanup(shutil.rmtree, folder)
        cls.stick = Stick(folder)
        cls.addClassCleanup(cls.stick.pull_out)
        cls.stick.plug_in()

    def grant(self, app: str, devices: object, pi: str = "pi1", succeeds: bool = True) -> str:
        done = self.shell("settings", app, "set", f"devices={devices}", pi=pi, check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stderr)
        return done.stderr

    def assert_reads(self, word: str) -> None:
        os.write(self.stick.ends[0], f"{word}\n".encode())
        eventually(lambda: word in self.get("meter", "/readings").split(), self.pi1.headline)

    def await_reason(self, app: str, reason: str) -> None:
        def waits() -> bool:
            instance = self.pi1.instances(app).get(f"{app}.0", {})
            return instance.get("state") == "waiting" and reason in instance.get("reason", "")

        eventually(waits, lambda: self.pi1.instances(app))

    def test_1_a_denied_device_is_answered_with_the_setting(self) -> None:
        said = self.push("meter", {"app.py": METER.format(link=self.stick.link)}, succeeds=False)
        self.assertIn(f"settings meter set devices={self.stick.link}", said)
        self.assertIn("run this command on the Pi that has it",
                      self.grant("meter", "/dev/ttyUSB7", succeeds=False))
        self.assertIn("only root may use", self.grant("meter", "/dev/kmsg", succeeds=False))
        self.assertIn("meter now runs only on pi2", self.grant("meter", self.stick.link, "pi2"))
        self.assertIs(self.home("meter"), self.pi2)
        self.assert_reads("first")

    def test_2_it_waits_for_its_device_and_gets_the_new_one(self) -> None:
        self.stick.pull_out()
        self.await_reason("meter", f"the device {self.stick.link} is missing")
        eventually(lambda: "is missing" in self.pi1.headline(), self.pi1.headline)
        eventually(lambda: "is missing" in self.shell("status", "meter", check=False).stdout,
                   self.pi1.headline)
        self.stick.plug_in("audio")
        self.assert_reads("second")
        self.stick.plug_in()
        self.assert_reads("third")
        self.await_all_good()

    def test_3_it_stays_through_a_drain_and_follows_only_the_setting(self) -> None:
        self.flock.must(self.pi2, "drain", "pi2")
        self.flock.settle()
        self.assertIs(self.home("meter"), self.pi2)
        self.flock.must(self.pi2, "undrain", "pi2")

        said = self.shell("settings", "meter", "set", "nodeSelector.covey.dev/node=pi1",
                          check=False)
        self.assertIn("meter has devices", said.stderr)
        self.assertIn("kept on another Pi", self.grant("meter", self.stick.link, succeeds=False))
        self.shell("stop", "meter")
        self.assertIn("meter moves to pi1", self.grant("meter", self.stick.link))
        self.shell("start", "meter")
        self.assertIs(self.home("meter"), self.pi1)
        self.assertEqual(self.get("meter", "/readings").split(), ["first", "second", "third"])
        self.shell("destroy", "meter", "--yes")

        self.push("late", {"Procfile": "web: echo x >>written; python3 serve\n", **server("1")})
        other = self.flock.other(self.home("late"))
        said = self.shell("settings", "late", "set", f"nodeSelector.covey.dev/node={other.name}")
        self.assertIn("data move late.0", said.stderr)
        self.assertIn(f"late moves to {other.name}", self.grant("late", "/dev/null", other.name))
        self.assertIs(self.home("late"), other)

    def test_4_a_service_gets_only_what_the_owner_has_given_the_app(self) -> None:
        compose = COMPOSE.format(image=self.registry.push("nginx:1", images.nginx()))
        said = self.push("hub", {"compose.yaml": compose}, succeeds=False)
        self.assertIn("settings hub set devices=/dev/ttyUSB7:/dev/ttyACM0", said)
        with mock.patch.dict(os.environ, FORCED="allow all push-only hub"):
            self.assertIn("only the cluster's owner",
                          self.grant("hub", self.stick.link, succeeds=False))
        self.grant("hub", f"{self.stick.link}:/dev/ttyACM0", "pi2")
        self.push("hub", None)
        self.assertIs(self.home("hub-radio"), self.pi2)
        eventually(lambda: self.stick.read() == b"started\n", self.pi2.headline)
        self.assertEqual(self.sh("hub-radio", "ls /dev/tty?* /dev/pts").split(),
                         ["/dev/ttyACM0", "/dev/pts:", "ptmx"])
        self.stick.plug_in()
        eventually(lambda: self.stick.read() == b"started\n", self.pi2.headline)
        self.assertIn("has not been given the device",
                      self.shell("settings", "hub", "unset", "devices", check=False).stderr)
        self.shell("destroy", "hub", "--yes")

    def test_5_a_group_alone_gets_a_warning_and_debian_s_modules_are_found(self) -> None:
        files = {"app.py": "import yaml\n" + str(server("1")["serve"]), "requirements.txt": ""}
        self.assertIn("packages=python3-NAME", self.push("camera", files, succeeds=False))
        said = self.shell("settings", "camera", "set", "packages=python3-yaml",
                          "securityContext.supplementalGroups=video").stderr
        self.assertIn("camera has the group video but no nodeSelector", said)
        self.expect("camera", "/x", "1 None")

    def test_5b_data_of_a_failed_first_push_is_in_the_way_only_until_its_owner_says(self) -> None:
        opens = f'open("rows", "w").write("x")\nopen("{self.stick.link}")\n'
        self.push("probe", {"app.py": opens + str(server("1")["serve"])}, succeeds=False)
        holder = eventually(lambda: next((folder["node"] for folder in self.pi1.status()["data"]
                                          if folder["instance"] == "probe.0"), None),
                            self.pi1.headline)
        other = "pi1" if holder == "pi2" else "pi2"
        self.assertIn('run "data remove probe.0 --yes" and repeat',
                      self.grant("probe", self.stick.link, other, succeeds=False))
        saved = self.flock.folder / "probe.tar.gz"
        self.flock.must(self.pi1, "data", "export", "probe.0", "--to", str(saved))
        self.assertIn("rows", flock.run("tar", "-tf", saved).stdout)
        self.shell("data", "remove", "probe.0", "--yes")
        eventually(lambda: not any(folder["instance"] == "probe.0" and folder["kept"]
                                   for pi in self.flock.pis for folder in pi.status()["data"]),
                   self.pi1.headline)
        self.grant("probe", self.stick.link, other)
        self.expect("probe", "/x", "1 None")
        self.shell("destroy", "probe", "--yes")

    def test_6_a_device_moves_away_from_a_dead_pi(self) -> None:
        dead = self.home("late")
        other = self.flock.other(dead)
        self.shell("data", "backup", "late")
        self.flock.await_votes()
        self.flock.power_off(dead)
        eventually(lambda: f"{dead.name} is not responding" in other.headline(), other.headline)
        self.shell("stop", "late", pi=other.name)
        self.assertIn("run: restore late", self.grant("late", "/dev/null", other.name))
        self.shell("restore", "late", pi=other.name)
        self.shell("start", "late", pi=other.name)
        self.assertIs(self.home("late"), other)
        self.assertGreater(int(self.sh("late", "wc -l <written", other.name)), 2)


if __name__ == "__main__":
    flock.main()
