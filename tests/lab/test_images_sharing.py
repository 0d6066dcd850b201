"""docs/reference/images.md: a layer is downloaded once and stored once, and the Pis give each other
their images. The cases build on each other."""

import os
import shutil
import struct
import subprocess
import tarfile
from pathlib import Path

import card_lab
import debian_images as images
import flock
from debian_images import Layer
from flock import eventually
from image_lab import FAULTY, ImageTest, compute_digest, copy_image, list_folders

NET_BIND_SERVICE = struct.pack("<5I", 0x2000001, 1 << 10, 0, 0, 0)  # struct vfs_cap_data
LAYERS_MAX = 256
LONG = "/srv/" + "ä" * 110
LOWER = (Layer().folder("/srv/own", owner=1000, mode=0o750).file("/srv/own/a", "a")
         .file("/srv/gone/a", "a").file("/srv/emptied/a", "a").file("/srv/file", "a"))
ODD = (Layer().file("/srv/own/b", "b").file("/srv/.wh.gone", "").file("/srv/emptied/b", "b")
       .file("/srv/emptied/.wh..wh..opq", "").folder("/srv/file")
       .file("/srv/npm", "of a large owner", owner=718322462).file(LONG, "long")
       .add("/srv/setuid", b"x", mode=0o4755, uid=7, gid=8, mtime=1000000000)
       .add("/srv/same", type=tarfile.LNKTYPE, linkname="srv/setuid")
       .add("/srv/pipe", type=tarfile.FIFOTYPE, mode=0o600)
       .add("/srv/null", type=tarfile.CHRTYPE, devmajor=1, devminor=3, mode=0o666)
       .add("/srv/capable", b"x", mode=0o755,
            pax_headers={"SCHILY.xattr.security.capability": NET_BIND_SERVICE.decode()}))
DOCKERFILE = """FROM scratch
ADD base.tar /
RUN mkdir /www; cat /proc/sys/kernel/random/uuid >/www/built; chown 7:8 /www/built; rm /bin/vi
RUN rm -r /root; mkdir /root
COPY index.html /www/
EXPOSE 80
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-h", "/www"]
"""


def describe(root: Path) -> dict[str, str]:
    def describe_file(path: Path) -> str:
        info = path.lstat()
        return f"{info.st_uid % 65536}:{info.st_gid % 65536} {info.st_mode:o}"

    return {str(path.relative_to(root)): describe_file(path) for path in root.rglob("*")}


class Sharing(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        cls.registry.start_faulty()

    def find_image(self, pi: flock.Pi, path: str, text: str) -> str:
        """The id of the one that has this file."""
        return next(result.name for result in pi.state.glob("builds/results/*")
                    for folder in list_folders(pi.state, result.name)
                    if (folder / path).exists() and (folder / path).read_text() == text)

    def find_root(self, pi: flock.Pi, path: str, text: str) -> Path:
        return copy_image(pi.state, self.find_image(pi, path, text), self.flock.folder)

    def count_downloads(self, layer: Layer) -> int:
        digest = compute_digest(layer.compressed)
        return sum(method == "GET" and path.endswith(digest)
                   for method, path in self.registry.requests)

    def read_logs(self, app: str) -> list[str]:
        return [self.shell("builds", app, "--node", pi.name).stdout
                for pi in self.flock.pis]

    def test_1_a_layer_is_downloaded_once_and_stored_once(self) -> None:
        for app in "one", "two":
            self.image("add", app,
                       self.registry.push(f"{app}:1", images.dropping(app), port=FAULTY))
        repaired = images.dropping("one").changed(Layer().file("/2", ""), Layer().file("/3", ""))
        broken = repaired.changed(Layer().file("../4", ""))
        self.image("update", "one", self.registry.push("one:2", broken, port=FAULTY),
                   succeeds=False)
        self.image("update", "one", self.registry.push("one:3", repaired, port=FAULTY))
        self.assertEqual([self.count_downloads(layer) for layer in repaired.layers], [1] * 4)
        for pi in self.flock.pis:
            self.assertEqual(len(list(pi.state.glob("builds/**/bin/busybox"))), 1)

    def test_2_both_pis_have_the_files_that_docker_would(self) -> None:
        self.image("add", "odd",
                   self.registry.push("odd:1", images.dropping("odd").changed(LOWER, ODD)))
        seen = self.shell("run", "odd", "--", "ls", "-A", "/srv/emptied").stdout
        self.assertEqual(seen.split(), ["b"])
        for pi in self.flock.pis:
            folder = self.find_root(pi, "app/index.html", "odd") / "srv"
            self.assertEqual(describe(folder), {
                "own": "0:0 40755", "own/a": "0:0 100644", "own/b": "0:0 100644",
                "emptied": "0:0 40755", "emptied/b": "0:0 100644", "file": "0:0 40755",
                "npm": "0:0 100644", Path(LONG).name: "0:0 100644", "setuid": "7:8 104755",
                "same": "7:8 104755", "pipe": "0:0 10600", "null": "0:0 100666",
                "capable": "0:0 100755"})
            self.assertEqual((folder / "same").stat().st_mtime, 1000000000)
            self.assertEqual(os.getxattr(folder / "capable", "security.capability")[4:20],
                             NET_BIND_SERVICE[4:])

    def test_2_odd_archives_are_read_as_docker_reads_them(self) -> None:
        names = ["a\u0308", "\u00e4", os.fsdecode(b"\xe4")]  # two spellings in UTF-8, and Latin-1
        named, empty, unpadded, sparse = Layer(), Layer(), Layer().file("/srv/last", "1"), Layer()
        for name in names:
            named.file(f"/srv/{name}", "").link(f"/srv/to-{name}", name)
        empty.archive = b""
        unpadded.archive = unpadded.archive.rstrip(b"\0")
        holes = self.flock.folder / "holes"
        with open(holes, "wb") as file:
            os.pwrite(file.fileno(), b"middle", 1 << 20)
            file.truncate(3 << 20)
        sparse.archive = subprocess.check_output(
            ["tar", "-cS", "--format=pax", "-C", holes.parent, holes.name])
        self.image("add", "forms", self.registry.push(
            "forms:1", images.dropping("forms").changed(named, empty, unpadded, sparse)))
        for pi in self.flock.pis:
            root = self.find_root(pi, "app/index.html", "forms")
            for name in names:
                self.assertTrue((root / "srv" / name).exists(), ascii(name))
                self.assertEqual(os.readlink(root / f"srv/to-{name}"), name)
            self.assertEqual((root / "srv/last").read_text(), "1")
            self.assertTrue((root / "holes").read_bytes() == holes.read_bytes())

    def test_2_an_image_may_have_the_most_layers_and_repeat_one(self) -> None:
        first = Layer().file("/app/index.html", "repeated")
        image = images.dropping("many").changed(first, Layer().file("/app/index.html", "between"))
        more = [Layer().file(f"/srv/{n}", "") for n in range(LAYERS_MAX - len(image.layers) - 1)]
        self.image("add", "many", self.registry.push("many:1", image.changed(*more, first)))
        self.assertEqual(self.get("many"), "repeated")
        self.assertEqual(len(self.shell("run", "many", "--", "ls", "/srv").stdout.split()),
                         len(more))
        self.shell("destroy", "many", "--yes")

    def test_3_one_pi_builds_and_the_other_takes_the_changed_layer(self) -> None:
        self.push_with_base("site", {"Dockerfile": DOCKERFILE, "index.html": "first"})
        said = self.push("site", {"index.html": "second"}, pi="pi2")
        self.assertEqual(self.get("site"), "second")
        roots = [self.find_root(pi, "www/index.html", "second") for pi in self.flock.pis]
        self.assertEqual(describe(roots[0]), describe(roots[1]))
        self.assertEqual(len({(root / "www/built").read_text() for root in roots}), 1)
        logs = self.read_logs("site")
        self.assertEqual(sorted(log.count("receiving layer") for log in logs), [0, 1], logs)
        self.assertIn("Using cache", self.shell("builds", "site").stdout, said)

    def test_4_a_new_card_needs_no_registry(self) -> None:
        """The image of "two" is as Covey 0.7 has left it, and the steps of "site" are gone."""
        self.registry.stop()
        self.flock.settle()
        new, old = sorted(self.flock.pis, key=lambda pi: (pi.state / "builds/layers/site").exists())
        two = self.find_image(old, "app/index.html", "two")
        flock.run("cp", "-aT", copy_image(old.state, two, self.flock.folder),
                  old.state / "builds/results" / two)
        (old.state / "builds/images" / two / "layers").unlink()
        shutil.rmtree(old.state / "builds/layers/site")
        self.flock.power_off(new)
        if new.state.is_mount():
            card_lab.replace(new, self.make.card_size)
        else:
            new.erase()
        self.flock.power_on(new)
        self.flock.must(new, "join", "-",
                        input=self.flock.must(old, "-q", "node", "replace", new.name).stdout)

        def list_roots(pi: flock.Pi) -> set[str]:
            return {item["id"] for item in pi.json("builds", "--node", pi.name)["items"]
                    if item["inUse"] and item["state"] == "ready"}

        eventually(lambda: list_roots(new) == list_roots(old), new.headline, 4 * flock.WAIT_S)
        for name in list_roots(old):
            self.assertEqual(*(describe(copy_image(pi.state, name, self.flock.folder))
                               for pi in (new, old)))

    def test_5_a_pi_that_wants_signed_commits_takes_no_image_from_a_peer(self) -> None:
        pi = self.flock.other(self.home("site"))
        name = self.find_image(pi, "www/index.html", "second")
        built = (self.find_root(pi, "www/index.html", "second") / "www/built").read_text()
        pi.kill()
        Path(f"{pi.repository}.signers").touch()
        shutil.rmtree(list_folders(pi.state, name)[1])  # an image without a layer is made again
        record = pi.state / "builds/records" / name
        before = record.read_text()
        shutil.rmtree(pi.state / "builds/layers/site", ignore_errors=True)
        pi.start()
        eventually(lambda: record.exists() and record.read_text() != before, pi.headline,
                   4 * flock.WAIT_S)
        self.assertNotEqual((copy_image(pi.state, name, self.flock.folder) / "www/built")
                            .read_text(), built)


if __name__ == "__main__":
    flock.main()
