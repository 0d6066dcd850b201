"""docs/guides/store.md: an app without Git, from a Compose file on standard input or from a store.
The cases build on each other."""

import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import flock
from store_lab import ENTRY, URL, StoreTest

COMPOSE = """\
# Grüße
services:
  web:
    image: {image}:${{TAG}}
    environment: {{TOKEN: "${{TOKEN}}", WORD: {word}}}
    ports: ["8080:80"]
"""
GREEDY = """\
services:
  greedy:
    image: {image}
    network_mode: host
    volumes: ["/etc:/host", "/DATA/AppData/../../../../etc:/up"]
"""


class WithoutGit(StoreTest):
    def ssh_with(self, line: str, data: bytes = b"", status: int = 0) -> tuple[str, str]:
        """In pi1's network, from which the store is reached."""
        done = subprocess.run(
            self.pi1.inside(self.ssh, "covey@pi1", line),
            input=data,
            capture_output=True,
            check=False,
        )
        self.assertEqual(done.returncode != 0, status != 0, done.stderr.decode())
        return done.stdout.decode(), done.stderr.decode()

    def says(self, line: str, data: bytes = b"", status: int = 0) -> str:
        return "".join(self.ssh_with(line, data, status))

    def compose(self, word: str) -> str:
        return COMPOSE.format(image=self.notes_image.removesuffix(":1"), word=word)

    def has_in_git(self, text: str) -> bool:
        objects = subprocess.check_output(
            [
                "git",
                "-c",
                "safe.directory=*",
                "--git-dir",
                self.pi1.repository,
                "cat-file",
                "--batch-all-objects",
                "--batch",
            ]
        )
        return text.encode() in objects

    def test_1_a_file_from_windows_becomes_an_app(self) -> None:
        text = self.compose("one")
        saved = text.rstrip().replace("\n", "\r\n").encode("utf-16")
        said = self.says(
            "compose up wiki", saved + b"--- .env \r\n\xef\xbb\xbfTAG=1\r\nTOKEN=made-up-token\r\n"
        )
        self.assertIn("wiki is at https://wiki.local/", said)
        self.assertEqual(self.sh("wiki", "echo $TOKEN $WORD"), "made-up-token one")
        self.assertFalse(self.has_in_git("made-up-token"))
        self.assertEqual(self.ssh_with("compose show wiki")[0], text)
        self.assertIn("runs this file already", self.says("compose up wiki", text.encode()))
        self.add("wiki", "kept")

    def test_2_a_refusal_has_its_line_and_changes_nothing(self) -> None:
        head = self.in_cluster("rev-parse", "main")
        text = (self.compose("two") + "    network_mode: host\n").encode()
        result = json.loads(self.ssh_with("compose up wiki -o json", text, status=1)[0])
        self.assertEqual(result["result"], "refused")
        self.assertIn(
            ("compose.yaml", 7), [(m.get("file"), m.get("line")) for m in result["messages"]]
        )
        self.assertIn(
            'settings wiki set "grants=hostNetwork"', [m.get("command") for m in result["messages"]]
        )
        good = self.compose("two").encode()
        for line, data, message in (
            ("compose up wiki", b"", "has no Compose file"),
            ("compose up wiki", good + b"TOKEN=x\n", "line 7 sets TOKEN"),
            ("compose up wiki", b"services: [", "compose.yaml:"),
            ("compose up wiki --new", good, "has an app wiki"),
            ("compose up welcome", good, "not generated from a Compose file"),
            ("compose up ../x", good, "not a valid name"),
            ("compose show none", b"", "there is no app none"),
        ):
            self.assertIn(message, self.says(line, data, status=1))
        self.assertIn("would be accepted", self.says("compose up wiki --dry-run", good))
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

    def test_2_a_command_for_one_image_does_not_replace_the_file(self) -> None:
        for line in ("image update wiki :2", "image set wiki --port 81"):
            self.assertIn("comes from a Compose file", self.says(line, status=6))

    def test_2_a_setting_answers_it(self) -> None:
        text = (self.compose("one") + "    cap_add: [SYS_TIME]\n").encode()
        self.assertIn("source.without=SYS_TIME", self.says("compose up wiki", text, status=1))
        self.says("compose up wiki --new --set source.without=SYS_TIME", text, status=1)
        self.assertNotIn("SYS_TIME", self.says("settings wiki"))
        for _ in range(2):
            said, _ = self.ssh_with("compose up wiki --set source.without=SYS_TIME -o json", text)
            self.assertEqual(json.loads(said)["result"], "ready")

    def test_3_it_is_cloned_pushed_replaced_and_rolled_back(self) -> None:
        clone = self.flock.folder / "own" / "wiki"
        self.flock.git("clone", "-q", "covey@pi2:wiki.git", clone, folder=self.flock.folder)
        self.assertEqual(sorted(path.name for path in clone.iterdir()), [".git", "compose.yaml"])
        said = self.push("wiki", {"compose.yaml": self.compose("two"), "README": "mine"})
        self.assertNotIn("not in the pushed history", said)
        self.flock.git("pull", "-q", "--no-rebase", "covey@pi1:wiki.git", folder=clone)
        text = (self.compose("three") + "--- .env\nIDLE=idle-value\n").encode()
        self.assertIn("uses no variable of the .env", self.says("compose up wiki", text, status=1))
        text += b"TOKEN=other-token\n"
        self.says("compose up wiki", text)
        self.assertEqual(self.sh("wiki", "echo $TOKEN $WORD"), "other-token three")
        self.assertIn("runs this file already", self.says("compose up wiki", text))
        self.assertFalse(self.has_in_git("idle-value"))
        self.flock.git("pull", "-q", "--no-rebase", "covey@pi1:wiki.git", folder=clone)
        self.assertEqual(Path(clone, "compose.yaml").read_text(), self.compose("three"))
        self.assertEqual(Path(clone, "README").read_text(), "mine")
        self.says("rollback wiki")
        self.assertEqual(self.sh("wiki", "echo $WORD"), "two")
        self.assertEqual(self.notes("wiki"), ["kept"])

    def test_4_a_store_is_connected_without_its_pictures(self) -> None:
        (self.store / "picture.png").write_bytes(os.urandom(1 << 20))
        self.flock.write(
            {
                "Apps/Diary/docker-compose.yml": ENTRY.format(image=self.notes_image, more=""),
                "Apps/Greedy/docker-compose.yml": GREEDY.format(image=self.notes_image),
                "Apps/Wiki/docker-compose.yml": "services: {a: {image: b}}",
                "Apps/Broken/docker-compose.yml": "{",
            },
            folder=self.store,
        )
        for url in (
            "/etc",
            "file:///etc",
            "ext::true",
            f"{URL}.zip",
            "https://a:b@git.test/c",
            URL + "x",
        ):
            self.says(f"store add {url}", status=1)
        said = self.says(f"store add {URL}")
        self.assertRegex(said, r"(?s)The store lab has 3 apps.*left out: Apps/Broken")
        self.assertLess(self.sent, 1 << 16)
        self.assertIn("None has changed", self.says("store update lab"))
        flock.eventually(
            lambda: "diary" in self.shell("store", "search", "DAYS", "notes", pi="pi2").stdout,
            "pi2 lacks the store",
        )
        self.assertNotIn("greedy", self.says("store search days"))
        self.assertIn("./DATA/AppData/diary/config", self.says("store show diary"))
        self.assertIn("did you mean diary", self.says("add dairy", status=1))

    def test_5_an_entry_gets_no_right_and_no_other_app(self) -> None:
        head = self.in_cluster("rev-parse", "main")
        said = self.says("add greedy", status=1)
        for part in "not been granted hostNetwork", "/etc", "outside":
            self.assertIn(part, said)
        self.assertIn("another app wiki", self.says("add wiki --update", status=1))
        self.assertIn("the catalogue has", self.says("add diary --name postgres", status=1))
        self.assertIn("has no port 23", self.says("add diary --publish 23", status=1))
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

    def test_6_an_app_asks_only_for_its_folder(self) -> None:
        said = self.says("add diary", status=1)
        self.assertRegex(said, "settings diary set \"'folders=.*/DATA/TV Shows:rw'\"")
        self.assertNotIn("not been given the device", said)
        said = self.says("add diary --folders own " + shlex.quote("LANGUAGE=it's $ü"))
        self.assertIn(f"comes from the store lab, {URL}", said)
        self.assertIn("| ready: it is all good", said)
        password = re.search(r"ADMIN_PASSWORD is (\w{24})", said)[1]
        self.assertEqual(
            self.sh("diary", "echo $ADMIN_PASSWORD $PUID $LANGUAGE"), f"{password} 1000 it's $ü"
        )
        self.assertFalse(self.has_in_git(password))
        self.assertNotIn("2222", self.says("routes --open"))
        self.sh("diary", "echo kept > /config/file")

        self.flock.write(
            {
                "Apps/Diary/docker-compose.yml": ENTRY.format(
                    image=self.notes_image, more=', "2323:23"'
                )
            },
            folder=self.store,
        )
        self.says("store update lab")
        self.says("add diary --update --publish 2222")
        self.assertIn("runs this file already", self.says("add diary --update"))
        opened = self.says("routes --open")
        self.assertTrue("2222" in opened and "2323" not in opened, opened)
        self.assertEqual(
            self.sh("diary", "echo $ADMIN_PASSWORD $(cat /config/file)"), f"{password} kept"
        )

    def test_7_the_data_of_a_removed_app_is_not_given_away(self) -> None:
        self.says("destroy diary --yes")
        flock.eventually(lambda: "orphaned" in self.says("data"), "diary has left no data")
        self.assertIn("has left its data", self.says("add diary --folders own", status=1))
        self.says("store remove lab")
        self.assertIn("No store is connected", self.says("store"))


if __name__ == "__main__":
    flock.main()
