"""doctor --try: it passes on a good cluster, names each fault, and leaves nothing behind.

Every run names an image of the lab's registry, because the default one is on Docker Hub."""

import json
import os
import signal
import subprocess
from unittest import mock

import card_lab
import flock
from debian_images import Image, Layer, base
from flock import eventually, http_workload
from image_lab import HOST, ImageTest

APP = "doctor-trial"
PASSED = ("kernel on pi1", "kernel on pi2", "address-move", "address-router", "address-peer",
          "image on pi1", "image on pi2")


class Trials(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        cls.small = cls.registry.push("small:1", Image(
            [base()], {"Cmd": ["sh"], "ExposedPorts": {"80/tcp": {}}}))
        cls.unserved = f"http://{HOST}:5999/small:1"  # quick, for the cases that are about the rest

    def setUp(self) -> None:
        self.await_all_good()
        self.flock.await_votes()

    def read(self, output: str) -> dict[str, dict]:
        self.report = json.loads(output)
        return {" on ".join(filter(None, (item["name"], item.get("node")))): item
                for item in self.report["items"]}

    def doctor(self, image: str, *options: str) -> dict[str, dict]:
        done = self.shell("doctor", "--try", "--image", image, "-o", "json", *options, check=False,
                          input="", timeout=300)
        self.assertIn(done.returncode, (0, 3), done.stderr)
        return self.read(done.stdout)

    def begin(self) -> subprocess.Popen:
        return subprocess.Popen(
            [self.ssh, "covey@pi1", "doctor", "--try", "--image", self.small, "-o", "json"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            start_new_session=True)

    def check(self, items: dict[str, dict], name: str, result: str, word: str = "") -> None:
        item = items[name]
        self.assertEqual(item["result"], result, item)
        self.assertIn(word, f"{item['cause']} {item['evidence']} {item['fix']}")
        if result != "ok":
            self.assertTrue(item["cause"] and item["evidence"] and item["fix"], item)
            self.assertFalse(self.report["good"])

    def has_app(self) -> bool:
        return APP in self.in_cluster("ls-tree", "-r", "main")

    def describe_cluster(self) -> tuple:
        return self.in_cluster("rev-parse", "main^{tree}"), self.flock.owner().name

    def check_nothing_is_left(self, before: tuple) -> None:
        self.assertEqual(self.describe_cluster(), before)

        def find_traces() -> list:
            """Covey neither lists nor deletes a folder without files."""
            files = [path for pi in self.flock.pis
                     for path in pi.state.glob(f"instances/{APP}*/**/*") if not path.is_dir()]
            return [*files, *self.pi1.instances(APP)]

        eventually(lambda: not find_traces(), find_traces)
        self.assertNotIn(APP, self.shell("data").stdout)
        self.await_all_good()

    def test_a_good_cluster_passes(self) -> None:
        before = self.describe_cluster()
        items = self.doctor(self.small, "--yes")
        for name in PASSED:
            self.check(items, name, "ok")
        self.assertRegex(items["card-speed on pi2"]["evidence"], r"takes [\d.]+ ms.* [\d.]+ MiB/s")
        self.check(items, "fence on pi2", "ok")
        self.check_nothing_is_left(before)

    def test_an_option_is_no_image(self) -> None:
        done = self.shell("doctor", "--try", "--image=--json", check=False, input="")
        self.assertIn("needs the name of an image", done.stderr)

    def test_no_registry(self) -> None:
        head = self.in_cluster("rev-parse", "main")
        self.check(self.doctor(self.unserved), "image", "bad", "--image")
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

    def test_an_image_that_does_not_start(self) -> None:
        before = self.describe_cluster()
        empty = self.registry.push("empty:1", Image([Layer().file("/a", "")], {"Cmd": ["/a"]}))
        items = self.doctor(empty)
        for pi in ("pi1", "pi2"):
            self.check(items, f"image on {pi}", "bad", "did not start")
        self.assertIn("not found", items["image on pi1"]["evidence"])
        self.check_nothing_is_left(before)

    def test_a_router_that_misses_the_announcements(self) -> None:
        before = self.describe_cluster()
        guest = self.flock.other(self.flock.owner())
        self.flock.inside("ap", "nft", "-f", "-", input=(
            "add table bridge filter\n"
            "add chain bridge filter input { type filter hook input priority 0; }\n"
            f"add rule bridge filter input iifname port-{guest.name} "
            f"arp saddr ip {self.address} drop\n"))
        try:
            items = self.doctor(self.unserved, "--yes")
        finally:
            self.flock.inside("ap", "nft", "delete", "table", "bridge", "filter")
        self.check(items, "address-router", "bad", f"did not reach {guest.name}")
        self.check_nothing_is_left(before)

    def test_a_router_that_answers_no_pings(self) -> None:
        setting = "net.ipv4.icmp_echo_ignore_all"
        self.flock.inside("ap", "sysctl", f"{setting}=1")
        self.addCleanup(self.flock.inside, "ap", "sysctl", f"{setting}=0")
        self.check(self.doctor(self.unserved, "--yes"), "address-router", "skipped", "no pings")

    def test_a_kernel_that_refuses_a_rule(self) -> None:
        """This machine's kernel has every feature, so pi2's agent gets an nft that lacks one."""
        folder = self.flock.folder / "path"
        folder.mkdir()
        (folder / "nft").write_text('#!/bin/sh\n[ "$1" = --check ] || exec /usr/sbin/nft "$@"\n'
                                    'sed "s/dup to/unknown/" | /usr/sbin/nft "$@"\n')
        (folder / "nft").chmod(0o755)
        for path in (f"{folder}:{os.environ['PATH']}", os.environ["PATH"]):
            with mock.patch.dict(os.environ, PATH=path):
                self.pi2.kill(signal.SIGTERM)
                self.pi2.start()
            self.await_all_good()
            if path.startswith(str(folder)):
                items = self.doctor(self.unserved)
        self.check(items, "kernel on pi2", "bad", "lacks nft dup (for published ports)")
        self.check(items, "kernel on pi1", "ok")

    def test_a_card_without_room(self) -> None:
        if not self.pi2.state.is_mount():
            self.skipTest("the Pis have no cards of their own")
        room = os.statvfs(self.pi2.state)
        flock.run("fallocate", "-l", str(room.f_bavail * room.f_frsize - (450 << 20)),
                  self.pi2.state / "filler")
        self.addCleanup(card_lab.make_room, self.pi2)
        self.check(self.doctor(self.unserved), "card-speed on pi2", "skipped", "too little room")

    def test_a_pi_that_is_off(self) -> None:
        self.flock.hand_to(self.pi1)
        self.flock.power_off(self.pi2)
        self.addCleanup(self.flock.power_on, self.pi2)
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        items = self.doctor(self.small, "--yes")
        for name in ("kernel on pi2", "card-speed on pi2", "address-move", "image on pi2"):
            self.check(items, name, "skipped")
        self.check(items, "image on pi1", "ok")
        self.assertNotIn("address-router", items)
        self.assertNotIn("image-removal", items)
        self.assertFalse(self.has_app() or list(self.pi1.state.glob(f"instances/{APP}*")))

    def test_ctrl_c_during_the_move(self) -> None:
        before = self.describe_cluster()
        guest = self.flock.other(self.flock.owner())
        # The router's silence keeps the address away for long enough.
        self.flock.inside("ap", "nft", "-f", "-", input=(
            "add table bridge mute\n"
            "add chain bridge mute input { type filter hook input priority 0; }\n"
            f"add rule bridge mute input iifname port-{guest.name} ip protocol icmp drop\n"))
        self.addCleanup(self.flock.inside, "ap", "nft", "delete", "table", "bridge", "mute")
        with self.begin() as process:
            eventually(lambda: guest.vip()["here"], "the address does not move")
            os.killpg(process.pid, signal.SIGINT)
            items = self.read(process.communicate()[0])
        self.check(items, "image", "skipped", "interrupted")
        self.assertNotEqual(items["address-peer"]["result"], "ok")
        self.check_nothing_is_left(before)

    def test_ctrl_c_during_the_start(self) -> None:
        before = self.describe_cluster()
        with self.begin() as process:
            eventually(self.has_app, "the app is not added", 4 * flock.WAIT_S)
            os.killpg(process.pid, signal.SIGINT)
            process.communicate()
        self.check_nothing_is_left(before)

    def test_the_next_doctor_removes_the_app_of_a_killed_one(self) -> None:
        before = self.describe_cluster()
        with self.begin() as process:
            eventually(self.has_app, "the app is not added", 4 * flock.WAIT_S)
            process.kill()
        self.doctor(self.unserved)
        self.check_nothing_is_left(before)

    def test_an_app_of_the_owner_is_neither_interrupted_nor_named_by_its_domain(self) -> None:
        route = json.dumps({"apiVersion": "covey.dev/v1", "kind": "Route",
                            "metadata": {"name": APP},
                            "spec": {"hosts": ["shop.ann-at-home.example"],
                                     "service": {"name": APP}}})
        self.pull()
        self.flock.apply({f"apps/{APP}/web.yaml": http_workload(APP),
                          f"apps/{APP}/route.yaml": route})
        self.addCleanup(self.shell, "destroy", APP, "--yes")
        epoch = self.pi1.vip()["epoch"]
        items = self.doctor(self.small)
        self.check(items, "address-move", "skipped", "--yes")
        self.check(items, "image", "skipped", "already")
        self.assertEqual(self.pi1.vip()["epoch"], epoch)
        self.assertTrue(self.has_app())
        self.assertIn("ann-at-home", self.shell("doctor", check=False).stdout)
        self.assertNotIn("ann-at-home", json.dumps(self.report))

    def test_the_data_of_an_earlier_app_stays(self) -> None:
        self.pull()
        self.flock.apply({f"apps/{APP}/web.yaml": flock.workload(
            APP, ["sh", "-c", "echo mine >note; exec sleep 1d"], data="keep")})
        note = self.home(APP).state / f"instances/{APP}.0/note"
        eventually(note.exists, "it has not written")
        self.shell("destroy", APP, "--yes")
        self.addCleanup(self.shell, "data", "remove", f"{APP}.0", "--yes")
        self.check(self.doctor(self.small), "image", "skipped", "has left data")
        self.assertTrue(note.exists())

    def test_the_report_has_no_secret(self) -> None:
        """The report quotes the last words of a container that fails."""
        planted = ("covey1-a1", "hunter2", "203.0.113.7", "2001:db8::7", "ann.example", "Ann home")
        words = "{} password={} {} {} {} SSID: {}".format(*planted)
        image = self.registry.push("loud:1", Image(
            [base()], {"Entrypoint": ["sh", "-c", f"echo '{words}'; exit 1"]}))
        for form in ("table", "json"):
            done = self.shell("doctor", "--try", "--image", image, "-o", form, check=False,
                              input="", timeout=300)
            self.assertIn("(a token) password=(hidden) (an address) (an address) (a name) SSID: ",
                          done.stdout)
            for secret in planted:
                self.assertNotIn(secret, done.stdout + done.stderr)


if __name__ == "__main__":
    flock.main()
