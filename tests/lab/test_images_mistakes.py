"""Logins, and what can go wrong with a registry or an image. An error changes nothing."""

import gzip
import os
import re
import tarfile
from unittest import mock

import card_lab
import flock
import debian_images as images
from flock import eventually
from image_lab import FAULTY, HOST, LOGIN, OPEN, WITH_TOKENS, ImageTest, list_folders
from debian_images import Layer

S6_OVERLAY_INIT = """#!/bin/sh -e
[ "$(stat -c %u /run)" = "$(id -u)" ] || exit 100
rm -rf /run/s6
mkdir -p /run/s6/basedir
exec httpd -f -p 80 -h /app
"""


class Mistakes(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        cls.registry.start_with_tokens()
        cls.registry.start_faulty()
        cls.good = cls.registry.push("notes:1", images.dropping(), port=FAULTY)
        cls.shell(cls, "image", "add", "notes", cls.good)

    def refused(self, pattern: str, *words: str, **options: object) -> None:
        """Before any commit."""
        before = self.in_cluster("rev-parse", "main")
        self.assertRegex(self.image(*words, succeeds=False, **options), pattern)
        self.assertEqual(self.in_cluster("rev-parse", "main"), before)

    def fails(self, pattern: str, image: str) -> None:
        """Only the pull can tell. The app is not even restarted."""
        pid = self.pi1.instances("notes")["notes.0"]["pid"]
        self.assertRegex(self.image("update", "notes", image, succeeds=False), pattern)
        self.assertEqual(self.pi1.instances("notes")["notes.0"]["pid"], pid)
        self.shell("rollback", "notes")

    def test_names_and_options(self) -> None:
        self.refused("has no such image or tag", "update", "notes", ":missing")
        self.refused("begin the image's name with http://", "add", "x", f"{HOST}:{OPEN}/notes:1")
        self.refused("cannot be reached", "add", "x", f"http://{HOST}:1/notes:1")
        self.refused("only words of a-z", "add", "x", f"http://{HOST}:{OPEN}/Notes:1")
        self.refused("exists already", "add", "notes", self.good)
        self.refused("name of a Pi", "add", "pi2", self.good)
        self.refused("expected 53, 53/udp", "add", "x", self.good, "--publish", "53/sctp")
        self.refused("443", "add", "x", self.good, "--publish", "443:80")
        self.refused("--volume takes", "add", "x", self.good, "--volume", "/srv:/data")
        self.refused("there is no app x", "update", "x")

    def test_no_variant_for_a_pi(self) -> None:
        name = self.registry.push("notes:other", images.dropping(), {"architecture": "s390x"})
        self.refused(r"no variant for \w+, which pi\d needs; it has linux/s390x", "add", "x", name)

    def test_the_formats_of_docker_and_with_zstd(self) -> None:
        for form in "docker", "zstd":
            without_script = images.dropping(form).changed(Layer().file("/app/.wh.cgi-bin", ""))
            self.image("add", form, self.registry.push(f"{form}:1", without_script, form=form))
            self.assertEqual((self.get(form), self.sh(form, "ls -A /app")), (form, "index.html"))

    def test_logins(self) -> None:
        public = self.registry.push("public/notes:1", images.dropping("open"), port=WITH_TOKENS)
        self.image("add", "open", public)
        private = self.registry.push("ann/notes:1", images.dropping("own"), port=WITH_TOKENS)
        self.refused("if it is private, give a login", "add", "own", private)
        self.refused("has refused the login", "add", "own", private, "--login", "ann",
                     input="wrong")
        self.image("add", "own", private, "--login", LOGIN[0], input=LOGIN[1] + "\r\n")
        self.registry.push("ann/notes:1", images.dropping("newer"))
        self.image("update", "own")
        self.assertEqual((self.get("open"), self.get("own")), ("open", "newer"))
        seen = [self.in_cluster("log", "-p"),
                self.shell("builds", "own", check=False).stdout,
                self.sh("own", "env"), *(pi.log.read_text() for pi in self.flock.pis)]
        self.assertNotIn(LOGIN[1], "".join(seen))

    def test_one_login_serves_all_apps(self) -> None:
        private = self.registry.push("ann/shop:1", images.dropping("shop"), port=WITH_TOKENS)
        registry = f"http://{HOST}:{WITH_TOKENS}"
        self.refused(f"image login {registry} --login USER", "add", "shop", private)
        self.refused("is no registry", "login", "ann", "--login", LOGIN[0], input=LOGIN[1])
        self.image("login", registry, "--login", LOGIN[0], input=LOGIN[1])
        self.push_with_base("shop", {
            "compose.yaml": f'services:\n  web: {{image: "{private}", ports: ["80:80"]}}\n'
                            "  worker: {build: ., stop_signal: SIGKILL}\n",
            "Dockerfile": "FROM scratch\nADD base.tar /\nRUN env >/seen\nCMD sleep 1000\n"})
        self.assertEqual(self.get("shop"), "shop")
        self.assertNotIn(LOGIN[1], self.in_cluster("log", "-p", "--", "apps/registry-logins") +
                         self.sh("shop-worker", "cat /seen; env"))
        files = {"compose.yaml": f'services:\n  web: {{image: "{private}", ports: ["80:80"]}}\n'}
        with mock.patch.dict(os.environ, FORCED="push-only guest"):
            self.assertIn("source.logins=true", self.push("guest", files, succeeds=False))
        self.shell("settings", "guest", "set", "source.logins=true")
        with mock.patch.dict(os.environ, FORCED="push-only guest"):
            self.push("guest", {"README": ""})
        self.image("logout", registry)
        self.refused("if it is private", "show", private)

    def test_s6_overlay_owns_run_as_another_user(self) -> None:
        """Its preinit exits with 100 unless it does, or can use a setuid program."""
        preinit = Layer().folder("/package/admin/s6-overlay-3").link(
            "/package/admin/s6-overlay", "s6-overlay-3").file("/init", S6_OVERLAY_INIT)
        self.image("add", "six", self.registry.push(
            "six:1", images.dropping("six").changed(preinit, Entrypoint=["/init"])),
            "--user", "1000:1000")
        self.assertEqual(self.get("six"), "six")
        self.image("set", "six", "--user", "911:911")

    def test_a_volume_is_not_on_an_overlay(self) -> None:
        """As the entrypoint of Immich's PostgreSQL demands."""
        check = Layer().link("/linked", "/srv").folder("/srv/db")
        check.file("/entrypoint.sh", """#!/bin/sh
stat -f -c %T /data /linked/db /not/there | grep -i -e overlay -e unknown || exec "$@"
touch /refused
""")
        self.image("add", "picky", self.registry.push(
            "picky:1", images.dropping("picky").changed(check)), "--volume", "/linked/db",
            "--volume", "/not/there")
        self.assertEqual(self.sh("picky", "ls /refused 2>&-; stat -c %a /not /not/there"),
                         "755\n755")
        self.add("picky", "first")
        both = Layer().file("data/put", "in the volume").file("etc/put", "beside it")
        self.shell("files", "picky", "put", "/", input=both.archive.decode())
        self.assertEqual(self.sh("picky", "cat /data/notes /data/put /etc/put"),
                         "first\nin the volumebeside it")

    def test_a_rate_limit_and_a_pull_that_is_cut_off(self) -> None:
        newer = self.registry.push("notes:2", images.dropping("2"), port=FAULTY)
        self.addCleanup(setattr, self.registry, "fault", "")
        self.registry.fault = "rate limit"
        self.refused("rate limit", "update", "notes", newer)
        self.registry.fault = "cut off"
        self.image("update", "notes", newer, "--no-wait")
        eventually(lambda: "was cut off" in self.shell("status", check=False).stdout,
                   self.pi1.headline)
        self.assertEqual(self.get("notes"), "1")
        self.registry.fault = ""
        self.expect("notes", "/", "2", 4 * flock.WAIT_S)
        self.flock.settle()

    def test_layers_that_lead_outside_or_have_another_size(self) -> None:
        target = self.flock.folder / "outside"
        climbing = Layer().file("a/" + "../" * 12 + str(target)[1:], "x")
        hard = Layer().add("/keys", type=tarfile.LNKTYPE, linkname="../../../../../identity")
        for tag, layer in ("up", climbing), ("hard", hard):
            self.fails("leads out",
                       self.registry.push(f"notes:{tag}", images.dropping().changed(layer)))
        for size in 1000, 6 << 20:  # the kernel stops the larger one
            larger = images.dropping().changed(Layer().add("/noise", os.urandom(size)))
            self.fails("has more than the 10 bytes", self.registry.push(
                "notes:size", larger, edit_layers=lambda layers: layers[-1].update(size=10)))

        # A symbolic link may point anywhere, because it is followed inside the image.
        linked = images.dropping().changed(Layer().link("/door", str(self.flock.folder)),
                                           Layer().file("/door/outside", "x"))
        self.image("add", "linked", self.registry.push("notes:linked", linked))
        self.assertFalse(target.exists())

    def test_a_damaged_layer(self) -> None:
        whole = Layer().file("/a", "a").add("/b", os.urandom(300_000))
        cut, flipped, short = Layer(), Layer(), Layer()
        cut.archive = whole.archive[:200_000]
        flipped.archive = whole.archive[:1024] + b"c" + whole.archive[1025:]
        short.compressed = gzip.compress(whole.archive + bytes(4 << 20))[:-20]
        for pattern, layer in (("create /b", cut), ("a damaged one", flipped),
                               ("cannot be decompressed", short)):
            self.fails(pattern, self.registry.push("notes:bad", images.dropping().changed(layer)))

    def test_a_pull_never_fills_a_card(self) -> None:
        large = images.dropping().changed(Layer().add("/zeros", bytes(300 << 20)))
        for pi in self.flock.pis:
            space = os.statvfs(pi.state)
            with open(pi.state / "filler", "wb") as filler:
                os.posix_fallocate(filler.fileno(), 0,
                                   space.f_bavail * space.f_frsize - (300 << 20))
            self.addCleanup(card_lab.make_room, pi)
        self.image("update", "notes", self.registry.push("notes:large", large), "--no-wait")
        eventually(lambda: re.search(r"needs 30\d.* MiB, and the card has room for",
                                     self.shell("status", check=False).stdout), self.pi1.headline)
        self.shell("rollback", "notes")

    def test_an_image_that_can_never_fit_fails_at_once(self) -> None:
        self.fails("the whole card has|may have at most", self.registry.push(
            "notes:huge", images.dropping(),
            edit_layers=lambda layers: layers[-1].update(size=20 << 30)))

    def test_a_moved_tag_is_reported_and_old_images_are_removed(self) -> None:
        name = self.registry.push("moving:1", images.dropping("m0"), port=FAULTY)
        self.image("add", "moving", name)
        for number in range(1, 5):
            self.registry.push("moving:1", images.dropping(f"m{number}"))
            self.image("update", "moving")

        def list_kept(pi: flock.Pi) -> list[str]:
            versions = [path.read_text() for result in pi.state.glob("builds/results/*")
                        for folder in list_folders(pi.state, result.name)
                        for path in folder.glob("app/index.html")]
            return sorted(version for version in versions if version.startswith("m"))

        self.registry.push("moving:1", images.dropping("m5"))
        self.registry.requests.clear()
        for pi in self.flock.pis:
            pi.kill()
            pi.start()
        eventually(lambda: "image update moving" in self.shell("status", check=False).stdout,
                   self.pi1.headline, 2 * flock.WAIT_S)
        self.assertEqual({method for method, path in self.registry.requests
                          if "/tags/list" not in path}, {"HEAD"})
        for pi in self.flock.pis:
            eventually(lambda pi=pi: list_kept(pi) == ["m2", "m3", "m4"],
                       lambda pi=pi: list_kept(pi))
        self.image("update", "moving")
        eventually(lambda: "image update moving" not in self.shell("status").stdout, "it stays")


if __name__ == "__main__":
    flock.main()
