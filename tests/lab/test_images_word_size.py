"""docs/reference/images.md, "32 and 64 bits". A 32-bit system runs this too, as a Pi 4 would."""

import subprocess
import tempfile
import unittest

import debian_images as images
import flock
from debian_images import Image, Layer
from image_lab import ARCHITECTURE, ImageTest

# Programs without a C library, so that either system can compile both. Each exits with its size.
SOURCES = {32: "mov $1, %eax; mov $32, %ebx; int $0x80",
           64: "mov $60, %eax; mov $64, %edi; syscall"}
ARCHITECTURES = {32: "i386", 64: "amd64"}
DOCKERFILE = """FROM scratch
ADD base.tar /
ARG TARGETARCH
RUN echo $TARGETARCH $(uname -m) >/built
STOPSIGNAL SIGKILL
CMD ["sleep", "1000"]
"""
COMPOSE = """services:
  web: {{image: "{image}", ports: ["80:80"]}}
  worker: {{build: .}}
"""


def make_image(bits: int, version: str) -> Image:
    with tempfile.NamedTemporaryFile() as program:
        subprocess.run(["gcc", f"-m{bits}", "-nostdlib", "-static", "-x", "assembler", "-", "-o",
                        program.name], input=f".globl _start\n_start: {SOURCES[bits]}\n",
                       text=True, check=True)
        with open(program.name, "rb") as written:
            return images.dropping(version).changed(
                Layer().add("/bin/bits", written.read(), mode=0o755))


@unittest.skipUnless(ARCHITECTURE in ARCHITECTURES.values(), "its programs are for x86")
class WordSizes(ImageTest):
    def publish(self, tagged: str, *sizes: int) -> str:
        return self.registry.push_variants(
            tagged, {ARCHITECTURES[bits]: make_image(bits, tagged) for bits in sizes})

    def find_size(self, app: str) -> int:
        return int(self.sh(app, "bits; echo $?"))

    def test_a_new_app_takes_64_bits_and_keeps_what_it_has(self) -> None:
        self.image("add", "notes", self.publish("notes:1", 32, 64))
        self.assertEqual(self.find_size("notes"), 64)
        self.assertIn("no variant for amd64",
                      self.image("update", "notes", self.publish("notes:2", 32), succeeds=False))
        self.shell("settings", "notes", "set", "imageBits=32")
        self.assertEqual(self.find_size("notes"), 32)
        self.image("update", "notes", self.publish("notes:3", 32, 64))
        self.assertEqual((self.get("notes"), self.find_size("notes")), ("notes:3", 32))
        self.assertIn("set imageBits=64",
                      self.image("update", "notes", self.publish("notes:4", 64), succeeds=False))

        self.shell("destroy", "notes", "--yes")
        self.image("add", "notes", self.publish("notes:5", 32, 64))
        self.assertEqual(self.find_size("notes"), 32)

    def test_all_services_of_an_app_have_one_size(self) -> None:
        self.push_with_base("wide", {"Dockerfile": DOCKERFILE,
                                     "compose.yaml": COMPOSE.format(image=self.publish("a:1", 64))})
        self.assertEqual((self.find_size("wide"), self.sh("wide-worker", "cat /built")),
                         (64, "amd64 x86_64"))

        both = COMPOSE.format(image=self.publish("b:1", 32, 64))
        self.push_with_base("narrow", {"Dockerfile": DOCKERFILE, "compose.yaml": both})
        self.shell("settings", "narrow", "set", "imageBits=32")
        self.assertEqual((self.find_size("narrow"), self.sh("narrow-worker", "cat /built")),
                         (32, "386 i686"))

    def test_data_without_a_recorded_size_stays_with_its_own(self) -> None:
        """As an app of Covey 0.7 is. Its folder says that it is from the other kind of system."""
        bits = 64 if ARCHITECTURE == "i386" else 32
        self.image("add", "early", self.publish("early:1", 32, 64))
        self.shell("settings", "early", "set", "imageBits=0")
        self.add("early", "first")
        home = self.home("early")
        other = self.flock.other(home)
        (home.state / "instances/early.0/.covey-debian").write_text(f"12 {bits}\n")
        home.kill()
        home.start()
        self.await_all_good()
        said = self.shell("data", "move", "early", other.name, check=False).stderr
        self.assertIn(f"settings early set imageBits={bits}", said)
        self.shell("settings", "early", "set", f"imageBits={bits}")
        self.shell("data", "move", "early", other.name)
        self.assertEqual((self.home("early"), self.find_size("early"), self.notes("early")),
                         (other, bits, ["first"]))

    def test_an_image_with_only_32_bits_needs_a_32_bit_pi(self) -> None:
        has_one = ARCHITECTURE == "i386"
        self.image("add", "old", self.publish("old:1", 32), succeeds=has_one)
        if has_one:
            self.image("update", "old", self.publish("old:2", 32, 64))
            self.assertEqual(self.find_size("old"), 32)


if __name__ == "__main__":
    flock.main()
