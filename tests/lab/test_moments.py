"""What a restore says about time, and which release a point names."""

import json
import re
import time
from pathlib import Path

import flock
from flock import eventually
from link_lab import PLAIN
from points_lab import REDIS, PointsTest

NOTES = f'cat "$HOME/note"; {REDIS} get note'


class Moments(PointsTest):
    def write(self, note: str) -> None:
        self.inside("shop", f'echo {note} >"$HOME/note"; {REDIS} set note {note}')

    def next_second(self) -> int:
        mark = int(time.time()) + 1
        eventually(lambda: time.time() > mark, "the clock stands still")
        return mark

    def running(self, app: str) -> str:
        releases = json.loads(self.shell("releases", app, "-o", "json").stdout)["items"]
        return next(release["commit"] for release in releases if release["running"])

    def list_infos(self, app: str) -> list[Path]:
        return [info for pi in self.flock.pis
                for info in pi.state.glob(f"data/copies/{app}.0/*/2*/info")]

    def test_1_parts_from_different_moments_are_named(self) -> None:
        self.shell("add", "redis", "--for", "shop", "--node", "pi1")
        self.push("shop", PLAIN)
        self.write("a")
        self.create()
        self.write("b")
        self.next_second()
        self.shell("data", "backup", "shop")
        west = time.strftime("%F %T -0500", time.gmtime(self.next_second() - 5 * 3600)).split()

        self.refused("different moments, so choose", "restore", "shop", "--at", *west)
        self.assertEqual(self.inside("shop", NOTES).split(), ["b", "b"])
        for words in (["--dry-run"], ["--yes"]):
            said = self.restore("shop", "--at", *west, *words)
            self.assertIn("back to different moments", said)
            self.assertNotIn("Taking shop back to", said)
        self.assertRegex(said, r"to different moments \(files as of .*, redis as of .*\) is done")
        self.assertEqual(self.inside("shop", NOTES).split(), ["b", "a"])
        common = re.search(r"For all of them as of .*: ssh covey@\S+ (restore .*)", said)[1]
        done = self.shell(*common.split())
        self.assertNotIn("different moments", done.stdout + done.stderr)
        self.assertEqual(self.inside("shop", NOTES).split(), ["a", "a"])

    def test_2_redis_is_dumped_before_an_update_without_a_step(self) -> None:
        self.write("c")
        self.push("shop", {"version": "two"})
        at = f"@{self.next_second()}"
        self.write("d")
        self.restore("shop", "--at", at, "--only", "redis")
        self.assertEqual(self.inside("shop", NOTES).split(), ["d", "c"])

    def test_3_a_copy_records_the_release_that_wrote_it(self) -> None:
        migrates = {**PLAIN, "Procfile": "web: python3 serve\nrelease: sh migrate\n"}
        self.push("diary", {**migrates, "migrate": 'echo one >"$HOME/schema"\n'})
        self.shell("data", "backup", "diary")
        releases = {"one": self.running("diary")}
        for info in self.list_infos("diary"):  # the first copy is made before the push has passed
            self.assertEqual(info.read_text().split()[7:], [releases["one"]])
        self.push("diary", {"migrate": 'echo two >"$HOME/schema"\n'})
        self.shell("data", "backup", "diary")
        releases["two"] = self.running("diary")

        listed = {point["id"]: point["release"] for point in self.listed("diary")}
        recorded = set()
        for info in self.list_infos("diary"):
            release = releases[(info.parent / "files/schema").read_text().strip()]
            self.assertEqual(listed.get(info.parent.name, release), release)
            recorded.update(info.read_text().split()[7:])
        self.assertEqual(recorded, set(releases.values()))


if __name__ == "__main__":
    flock.main()
