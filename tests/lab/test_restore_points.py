"""docs/guides/restore.md, with two apps on one PostgreSQL. The tests run in the order of their
names, and only the last two leave the cluster changed."""

import contextlib
import json
import os
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Iterator

import flock
from flock import eventually
from link_lab import PLAIN
from points_lab import FIRST, SQL, PointsTest, advice, write

DROPS = f"{SQL} -c 'ALTER TABLE notes RENAME note TO text'\n"


class Points(PointsTest):
    is_set_up = False

    def setUp(self) -> None:
        if not Points.is_set_up:
            self.shell("add", "postgres", "redis", "--for", "shop", "--node", "pi1")
            self.shell("add", "postgres", "--for", "blog")
            self.push("shop", FIRST)
            self.push("blog", PLAIN)
            Points.is_set_up = True
        self.inside("shop", write("a"))
        self.a = self.create()

    @contextlib.contextmanager
    def asking(self, app: str, command: str) -> Iterator[list[str]]:
        """Yields the answers to requests that follow each other until the block ends."""
        answers, ended = [], threading.Event()

        def ask() -> None:
            while not ended.is_set():
                try:
                    answers.append(self.get(app, "/" + urllib.parse.quote(command, safe="")))
                except flock.NoAnswer as error:
                    answers.append(str(error))

        thread = threading.Thread(target=ask)
        thread.start()
        try:
            yield answers
        finally:
            ended.set()
            thread.join()

    def mark_time(self) -> int:
        mark = int(time.time()) + 1
        eventually(lambda: time.time() > mark, "the clock stands still")
        return mark

    def test_1_a_failed_push_names_the_command_that_undoes_it(self) -> None:
        self.inside("shop", write("b"))
        with self.asking("blog", f"{SQL} -c 'SELECT 1'") as answers:
            said = self.push("shop", {"migrate": f"{write('bad')}\n{DROPS}exit 1"}, succeeds=False)
            self.assertNotIn("restore shop.0", said)
            for command in ("status", "releases shop"):
                shown = self.shell(*command.split(), check=False).stdout
                self.assertIn(" ".join(advice(said)), shown)
            said = self.shell(*advice(said)).stdout
        self.assertNotIn("restore shop", self.shell("status", check=False).stdout)
        eventually(lambda: self.shell("status", check=False).returncode == 0, self.pi1.headline)
        self.assertEqual(self.state(), ["b"] * 3)
        self.assertEqual(set(answers), {"1"})
        for part in ("files", "postgres", "redis"):
            self.assertRegex(said, rf"{part} +as of [\d :-]+ \w+")
        said = self.shell(*advice(said)).stdout
        self.assertEqual((self.state()[0], self.sql("shop", "SELECT text FROM notes")),
                         ("bad", "bad"))
        self.shell(*advice(said))
        self.push("shop", FIRST)

    def test_2_an_app_without_files_or_a_step_gets_a_first_point(self) -> None:
        self.flock.settle()
        first = [point for point in self.listed("blog") if point["reason"] == "first"]
        self.assertEqual([sorted(point["on"]) for point in first], [["pi1", "pi2"]])
        self.assertNotIn("blog.points", self.shell("data").stdout)
        self.sql("blog", "CREATE TABLE posts ()")
        self.restore("blog", first[0]["id"])
        self.assertEqual(self.sql("blog", "SELECT to_regclass('posts')"), "")

    def test_3_single_parts_and_another_app(self) -> None:
        self.inside("shop", write("b") + '; echo kept >"$HOME/other"')
        self.restore("shop", self.a, "--dry-run")
        self.refused("has no part", "restore", "shop", self.a, "--only", "db,flies")
        self.refused("no file other", "restore", "shop", self.a, "--file", "other")
        self.refused("no file x", "restore", "shop", self.a, "--file=x", "--dry-run")
        self.refused("needs --at", "restore", "shop", "16:55")
        self.assertIn("--into", self.restore("--help"))
        self.refused("needs a path", "restore", "shop", self.a, "--file", "../x")
        self.shell("add", "postgres", "--for", "look")
        self.restore("shop", self.a, "--into", "look")
        self.assertEqual(self.db("open", "look", "--", "-Atc", "TABLE notes").stdout, "a\n")
        said = self.restore("shop", self.a, "--into", "blog", "--only", "files")
        self.assertEqual(self.inside("blog", 'cat "$HOME/note"'), "a")
        self.shell(*advice(said))
        self.assertIn("No such file", self.inside("blog", 'cat "$HOME/note"'))
        self.assertEqual(self.state(), ["b"] * 3)

        for pi in ("pi1", "pi2"):  # on one of them, the files are apart from the database
            self.shell("data", "move", "shop", pi, check=pi == "pi2")
            said = self.restore("shop", self.a, "--file", "note", pi="pi2")
            self.assertEqual(self.inside("shop", 'cd; touch note; cat note other'), "a\nkept")
            self.shell(*advice(said))
        repeated = "back to that time before"
        self.assertNotIn(repeated, self.restore("shop", self.a, "--only", "db"))
        self.assertIn(repeated, self.restore("shop", self.a, "--only", "db"))
        self.assertEqual(self.state(), ["b", "a", "b"])
        self.assertIn("data backup shop --with-db", self.shell("data", "backup", "shop").stderr)

    def test_4_the_code_goes_back_and_its_step_runs_again(self) -> None:
        self.push("shop", {"migrate": DROPS, "version": "two"})
        self.refused("--only db,code", "restore", "shop", self.a, "--only", "db")
        said = self.restore("shop", self.a)
        self.assertEqual((self.inside("shop", "cat version"), self.state()), ("one", ["a"] * 3))
        said = self.shell(*advice(said)).stdout  # the step would fail if it ran twice
        self.assertEqual(self.inside("shop", "cat version"), "two")
        self.shell(*advice(said))
        self.shell("rollback", "shop")
        self.assertEqual(self.sql("shop", "SELECT text FROM notes"), "a")
        self.restore("shop", self.a, "--keep-code")
        self.assertEqual((self.inside("shop", "cat version"), self.state()), ("two", ["a"] * 3))
        self.push("shop", FIRST)

    def test_4_the_code_goes_back_after_a_rollback_has_failed(self) -> None:
        checks = f"web: {SQL} -c 'SELECT note FROM notes' && exec python3 serve\n"
        self.push("shop", {"Procfile": checks + "release: sh migrate\n"})
        point = self.create()
        self.push("shop", {**FIRST, "migrate": DROPS, "version": "two"})
        self.assertIn("restore shop --list", self.shell("rollback", "shop", check=False).stderr)
        self.shell("restore", "shop", point)
        self.assertEqual((self.inside("shop", "cat version"), self.state()), ("one", ["a"] * 3))
        self.push("shop", FIRST)

    def test_4_the_step_of_a_push_that_failed_later_runs_again(self) -> None:
        crashes = {"migrate": DROPS, "Procfile": "web: false\nrelease: sh migrate\n"}
        for files in (crashes, None):
            said = self.push("shop", files, succeeds=False)
            self.assertEqual(self.sql("shop", "SELECT text FROM notes"), "a")
            self.shell(*advice(said))
            self.assertEqual(self.state(), ["a"] * 3)
        self.push("shop", FIRST)

    def test_5_a_time_and_the_rows_up_to_a_release_step(self) -> None:
        eventually(lambda: "any time" in self.restore("shop", "--list"), "there is no archive", 120)
        self.inside("shop", write("b"))
        at = time.strftime("%F %T UTC", time.gmtime(self.mark_time()))
        self.sql("shop", "DELETE FROM notes; CREATE TABLE later ()")
        with self.asking("blog", f"{SQL} -c 'SELECT 1'") as answers:
            self.restore("shop", "--at", *at.split(), "--only", "db")
        self.assertEqual(self.state(), ["b"] * 3)
        self.assertEqual(set(answers), {"1"})
        self.refused("oldest point is from", "restore", "shop", "--at", "9 days ago")
        self.refused("log archive", "restore", "shop", "--at=9 days ago", "--only=db")

        self.sql("shop", "CREATE TABLE orders (id serial)")
        order = f"{SQL} -c 'INSERT INTO orders DEFAULT VALUES RETURNING id'"
        with self.asking("shop", order) as ids:
            said = self.push("shop", {"migrate": f"{SQL} -c 'DROP TABLE orders'; exit 1"},
                             succeeds=False)
        self.shell(*advice(said))
        self.assertEqual(self.sql("shop", "TABLE orders").split(), list(filter(str.isdigit, ids)))
        self.push("shop", FIRST)

    def test_6_a_part_that_fails_undoes_the_others(self) -> None:
        self.inside("shop", write("b"))
        for pi in self.flock.pis:
            for note in pi.state.glob("data/copies/shop.0/*/*/files/note"):
                note.write_text("damaged")  # the files come after both databases
        self.refused("nothing was restored", "restore", "shop", self.a)
        self.assertEqual(self.state(), ["b"] * 3)

    def test_6_a_restore_that_was_given_up_is_not_resumed(self) -> None:
        self.shell("data", "move", "shop", "pi2")
        self.inside("shop", write("b"))
        delay = "open shop --in redis -- config set rdb-key-save-delay".split()
        journal = self.pi1.state / "data/points/shop/journal.json"
        self.db(*delay, "3000000")
        with subprocess.Popen([self.ssh, "covey@pi2", "restore", "shop", self.a]) as ssh:
            eventually(lambda: journal.exists() and json.loads(journal.read_text())["begun"] == 2,
                       "PostgreSQL is not loaded", 180)
            self.pi1.kill()
            ssh.kill()
        self.assertIn("restore shop --cancel --force", self.restore("shop", "--list", pi="pi2"))
        self.restore("shop", "--cancel", "--force", pi="pi2")
        self.pi1.start()
        eventually(lambda: self.pi1.has_event("is left unfinished"), self.pi1.headline, 120)
        self.db(*delay, "0")
        self.assertEqual(self.state()[:2], ["b", "a"])

    def test_7_a_limited_key_restores_nothing(self) -> None:
        env = {**os.environ, "FORCED": "allow all push-only shop"}
        self.assertIn(self.a, self.restore("shop", "--list", env=env))
        for words in ("restore blog --list", "data backup blog --with-db", f"restore shop {self.a}",
                      "restore shop --cancel", "data remove shop --points --yes"):
            self.assertEqual(self.shell(*words.split(), env=env, check=False).returncode, 5, words)

    def test_8_without_a_point_no_step_runs_and_nothing_is_all_good(self) -> None:
        lock = self.pi1.state / "instances/redis-shop.0/db.lock"
        lock.unlink()
        lock.mkdir()
        self.assertIn("without a restore point",
                      self.push("shop", {"migrate": write("bad")}, succeeds=False))
        self.assertEqual(self.state(), ["a"] * 3)
        self.shell("rollback", "shop")
        self.shell("data", "remove", "shop", "--points", "--yes")
        eventually(lambda: "shop has no restore point" in self.pi2.headline(), self.pi2.headline)
        self.assertNotIn("All good", self.pi2.headline())
        lock.rmdir()
        eventually(lambda: "restore point" not in self.pi2.headline(), self.pi2.headline, 120)

    def test_9_with_one_pi_off(self) -> None:
        self.shell("data", "move", "shop", "pi1")
        self.inside("blog", 'touch "$HOME/note"')
        of_blog = self.create("blog")
        self.shell("data", "move", "blog", "pi2", check=False)  # it may be there already
        self.flock.hand_to(self.pi1)
        self.flock.await_votes()
        self.flock.power_off(self.pi2)
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        point = self.create()
        self.inside("shop", write("b"))
        self.assertIn("pi2 does not answer", self.restore("shop", point))
        self.assertEqual(self.state(), ["a"] * 3)
        self.refused("it may be on pi2", "restore", "shop", "20200101T000000Z")
        self.assertIn("blog waits for pi2",
                      self.restore("blog", of_blog, "--only=db", check=False))


if __name__ == "__main__":
    flock.main()
