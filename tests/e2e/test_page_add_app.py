"""Adding an app in Chromium at a phone's width, from a pasted Compose file and from a store.

    /usr/bin/python3 tests/e2e/test_page_add_app.py build/release/bin"""

import json
import re
import sys
from pathlib import Path

from phone import PhoneTest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
import flock  # noqa: E402
from page_lab import ORIGIN  # noqa: E402
from store_lab import ENTRY, URL, StoreTest  # noqa: E402

COMPOSE = """services:
  web:
    image: {image}
    ports: ["8080:80"]
    environment: {{TOKEN: "${{TOKEN}}", WORD: "</textarea>{word}"}}
    cap_add: [SYS_TIME]"""


class AddApp(StoreTest, PhoneTest):
    @classmethod
    def prepare(cls):
        StoreTest.prepare.__func__(cls)
        PhoneTest.prepare.__func__(cls)

    def choose(self, value):
        self.page.evaluate(f"document.querySelector('[value={json.dumps(value)}]').click()")

    def test_1_a_pasted_file_is_refused_answered_and_edited(self):
        self.page.open(self.link())
        self.press("Sign in", name="phone")
        self.page.open(f"{ORIGIN}/apps")
        text = COMPOSE.format(image=self.notes_image, word="one")
        self.press("Run the Compose file", app="wiki", file=text, env="TOKEN=made-up-token")
        self.assertIn("compose.yaml, line 6 cap_add: [SYS_TIME]", self.finish("bad"))
        self.assertNotIn("made-up-token", self.page.evaluate("document.body.innerHTML"))
        self.look("compose-refused")
        self.choose("source.without=SYS_TIME")
        self.press("Try again")
        self.assertNotIn("Ctrl-C", self.finish())
        self.assertEqual(self.page.evaluate("document.querySelector('#state + p a').href"),
                         "https://wiki.local/")
        self.look("compose-installed")
        self.assertEqual(self.sh("wiki", "echo $TOKEN $WORD"), "made-up-token </textarea>one")

        self.page.open(f"{ORIGIN}/apps/wiki")
        self.press("Edit its Compose file")
        self.finish()
        shown = self.page.evaluate("document.querySelector('textarea').value")
        self.assertEqual(shown, text + "\n")
        self.press("Deploy this file", file=text.replace("one", "two"), env="TOKEN=other-token")
        self.finish()
        self.assertEqual(self.sh("wiki", "echo $TOKEN $WORD"), "other-token </textarea>two")
        self.page.open(f"{ORIGIN}/apps/wiki")
        self.press("Show the variables")
        self.assertEqual(self.finish().count("TOKEN="), 1)

    def test_2_a_store_is_connected_searched_and_installed_from(self):
        entry = ENTRY.format(image=self.notes_image, more="").replace("Writes", "<i>Writes")
        self.flock.write({"Apps/Diary/docker-compose.yml": entry}, folder=self.store)
        self.page.open(f"{ORIGIN}/apps")
        self.press("Search the stores")
        self.assertIn("No store is connected", self.finish())
        self.page.open(f"{ORIGIN}/apps")
        self.press("Connect the store", url=URL)
        self.finish()
        self.press("Show the apps")
        self.finish()
        self.press("Search the stores", words="days notes")
        self.assertIn("<i>Writes your days down", self.finish())
        self.look("store-search")
        self.press("diary")
        self.assertIn(f"From the store lab, {URL}", self.finish())
        self.look("store-app")
        self.press("Install it")
        self.assertIn("not been given the folder /DATA/TV Shows", self.finish("bad"))
        self.look("store-refused")
        self.choose("own")
        self.press("Try again")
        password = re.search(r"ADMIN_PASSWORD is (\w+)", self.finish())[1]
        self.look("store-installed")
        self.assertEqual(self.sh("diary", "echo $ADMIN_PASSWORD"), password)
        self.assertNotIn("2222", self.shell("routes", "--open").stdout)
        self.page.open(f"{ORIGIN}/apps")
        self.press("Search the stores")
        self.press("diary")
        self.press("Update diary to this version", ports="2222")
        self.assertIn("any edit of it", self.finish("idle"))
        self.press("Update it")
        self.finish()
        self.assertIn("2222", self.shell("routes", "--open").stdout)


if __name__ == "__main__":
    flock.main()
