"""docs/guides/status-page.md in Chromium at a phone's width: signing in, an app's daily work, and a
dead Pi.

    /usr/bin/python3 tests/e2e/test_page_actions.py build/release/bin

The tests run in the order of their names. COVEY_PICTURES names a folder for screenshots."""

import json
import shlex
import sys
from pathlib import Path

from phone import PhoneTest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
import flock  # noqa: E402
from flock import eventually  # noqa: E402
from link_lab import PLAIN  # noqa: E402
from page_lab import ORIGIN  # noqa: E402

FORGERY = f"""<form method="post" action="{ORIGIN}/run"><input name="action" value="stop">
<input name="app" value="shop"><input name="confirmed" value="yes"></form>
<iframe src="{ORIGIN}/apps/shop"></iframe>"""


class PageActions(PhoneTest):
    def act(self, label, *, asks=None, **fields):
        """Does one action from the app's view, and returns its result."""
        self.page.open(f"{ORIGIN}/apps/shop")
        self.press(label, **fields)
        if asks is not None:
            self.assertIn(asks, self.finish("idle"))
            self.look("asks-" + label.replace(" ", "-").lower())
            self.press(self.page.evaluate("document.querySelector('[name=confirmed]').textContent"))
        return self.finish()

    def upload(self, file, *, replaces=False):
        self.page.open(f"{ORIGIN}/apps/shop")
        field = self.page.send("Runtime.evaluate", {
            "expression": "document.querySelector('[type=file]')"})["result"]["objectId"]
        self.page.send("DOM.setFileInputFiles", {"objectId": field, "files": [str(file)]})
        self.page.until("document.querySelector('[data-action=upload]').checkValidity()", "no path")
        if replaces:
            self.page.evaluate("document.querySelector('[data-action=upload] .choice').click()")
        self.press("Upload the file")

    def count_current_copies(self):
        return self.shell("data").stdout.count("up to date")

    def home(self, app="shop"):
        node = self.pi1.app(app)["instances"][0]["node"]
        return next(pi for pi in self.flock.pis if pi.name == node)

    def test_0_a_link_signs_in(self):
        self.push("shop", {**PLAIN, "version": "one"})
        self.page.open(self.link("shop"))
        self.look("sign-in")
        self.press("Sign in", name="Ann's phone")
        self.assertEqual(self.page.evaluate("location.href"), f"{ORIGIN}/apps/shop")
        self.assertEqual(self.page.evaluate("document.cookie"), "")
        line = '{"level":"error","msg":"<b>paid</b>","sum":5}'
        self.inside("shop", f"echo '{line}' > /proc/$PPID/fd/1")
        self.await_text("error   <b>paid</b> sum=5")
        self.look("app")
        self.page.evaluate("document.querySelectorAll('details').forEach((d) => d.open = true);"
                           "document.querySelector('[name=value]').value = 'typed'")
        self.inside("shop", "echo a > ~/note")
        self.await_text("Its files are on")  # the view has been fetched again
        self.assertTrue(self.page.holds("document.querySelector('[open] [name=value]').value"))
        self.look("app-forms")
        for view in "", "apps", "devices":
            self.page.open(f"{ORIGIN}/{view}")
            self.look(f"view-{view}")
            self.assertEqual(self.page.complaints(), [])

    def test_1_an_app_in_the_same_browser_can_do_nothing(self):
        before = self.in_cluster("rev-parse", "main")
        self.page.open("https://shop.local/true")
        self.assertEqual(self.page.evaluate(
            f"fetch('{ORIGIN}/log?name=shop', {{credentials: 'include'}})"
            ".then((answer) => answer.text(), () => 'refused')"), "refused")
        self.page.evaluate(f"document.body.innerHTML = {json.dumps(FORGERY)}")
        self.page.until(lambda: "frame-ancestors" in str(self.page.complaints()), "it was framed")
        self.page.evaluate("document.forms[0].submit()")
        self.await_text("another site has sent this")
        self.assertEqual(self.in_cluster("rev-parse", "main"), before)

    def test_2_the_daily_work(self):
        pids = self.pids("shop")
        self.act("Restart")
        self.assertNotEqual(self.pids("shop"), pids)
        self.act("Stop", asks="Stop shop until")
        self.assertIn("is stopped", self.get("shop"))
        self.act("Start")
        self.act("Set the secret", name="API_KEY", value="two words")
        self.look("result")
        self.assertEqual(self.inside("shop", "printenv API_KEY"), "two words")
        self.assertRegex(self.act("Show the variables"), "API_KEY")
        self.look("variables")
        self.act("Limit the memory", size="200Mi")
        self.act("Limit the CPU", cores="500m")
        self.assertRegex(self.act("Show the settings"), "(?s)500m.*200Mi|200Mi.*500m")
        self.act("Add the domain", host="store.local")
        self.expect("store", "/echo%20up", "up")
        self.act("Set the password", user="ann", password="correct horse battery")
        self.assertEqual(self.get("shop", "/echo%20in", "-u", "ann:correct horse battery"), "in")
        self.act("Remove the password", asks="without a password?")
        self.push("shop", {"version": "two"})
        self.act("Roll back", asks="previous release")
        self.assertEqual(self.inside("shop", "cat version"), "one")
        self.act("Change the setting", key="processes.worker", value="sleep infinity")
        web, worker = self.pids("shop"), self.pids("shop-worker")
        self.assertIn("Back to shop", self.act("Restart: shop-worker"))
        self.assertEqual((self.pids("shop"), self.pids("shop-worker") & worker), (web, set()))
        self.act("Reset the setting", key="processes.worker")

    def test_3_long_work_goes_on_without_the_page(self):
        self.push("shop", {
            "Procfile": "web: while [ -e ~/wait ]; do sleep 0.1; done; python3 serve\n"})
        self.inside("shop", "touch ~/wait")
        self.page.open(f"{ORIGIN}/apps/shop")
        self.press("Restart")
        self.await_text("It goes on if you close this page")
        self.look("running")
        self.page.open(f"{ORIGIN}/")
        link = self.page.evaluate("document.querySelector('[data-key=tasks] a').href")
        self.page.open("about:blank")
        next(self.home().state.rglob("wait")).unlink()
        self.page.open(link)
        self.finish()

    def test_4_going_back_has_a_preview_and_an_undo(self):
        self.act("Back up now")
        self.inside("shop", "echo b > ~/note")
        self.act("Restore it", asks="Take shop back to this point?")
        self.assertEqual(self.inside("shop", "cat ~/note"), "a")
        self.act("Undo the last restore", asks="before its last restore?")
        self.assertEqual(self.inside("shop", "cat ~/note"), "b")
        self.page.open(f"{ORIGIN}/apps/shop")
        self.press("Go back to that time", time="teatime")
        self.assertNotIn("Take shop back", self.finish("bad"))
        self.look("failed")

    def test_4_going_on_anyway(self):
        self.inside("shop", "echo unsaved > ~/note")
        points = self.flock.other(self.home()).state / "data/copies/shop.points"
        away = points.rename(points.with_name("away"))
        points.touch()  # so the other Pi cannot store the point for an undo
        self.page.open(f"{ORIGIN}/apps/shop")
        self.press("Undo the last restore")
        self.finish("idle")
        self.press("Undo the last restore")
        self.assertIn("Go on with --force?", self.finish("bad"))
        self.look("go-on-anyway")
        self.assertEqual(self.inside("shop", "cat ~/note"), "unsaved")
        self.press("Go on anyway")
        self.assertNotIn("Go on anyway", self.finish())
        self.assertEqual(self.inside("shop", "cat ~/note"), "a")
        points.unlink()
        away.rename(points)
        self.inside("shop", "echo b > ~/note")

    def test_5_files(self):
        text, binary = "\n\ta </textarea> &amp; é\n", bytes(range(256)) * 40000
        upload = self.flock.folder / "up.bin"
        upload.write_bytes(binary)
        self.inside("shop", "mkdir ~/'a <b>'; seq 900000 > ~/large; printf 'a\\r\\n' > ~/dos; "
                    f"printf %s {shlex.quote(text)} > ~/'a <b>'/c.conf")
        self.assertIn("large", self.act("Browse its data"))
        self.look("files")
        for label in "a <b>/", "c.conf":
            self.press(label)
            self.finish()
        self.look("file")
        self.page.evaluate("document.querySelector('textarea').value += 'more\\n'")
        self.press("Save the file")
        self.finish()
        self.assertEqual(self.inside("shop", "cat ~/'a <b>'/c.conf; echo ."), text + "more\n.")
        self.act("Open the folder", path="~/a <b>/")
        self.press("c.conf")
        self.finish()
        self.inside("shop", "echo newer > ~/'a <b>'/c.conf")
        self.press("Save the file", text=text)
        self.assertIn("has changed since it was opened", self.finish("bad"))
        self.look("file-changed")
        self.assertEqual(self.inside("shop", "cat ~/'a <b>'/c.conf"), "newer")
        self.press("Replace the changed file with this text")
        self.finish()
        self.assertEqual(self.inside("shop", "echo .; cat ~/a*/c.conf; echo ."), f".\n{text}.")
        self.upload(upload)
        self.finish()
        for name in "large", "dos", "up.bin":
            self.act("Browse its data")
            self.press(name)
            self.assertIn("edits only", self.finish())
        saved = self.flock.folder / "downloads"
        saved.mkdir(mode=0o777)
        self.page.send("Page.setDownloadBehavior",
                       {"behavior": "allow", "downloadPath": str(saved)})
        self.page.evaluate("document.querySelector('[data-action=download] button').click()")
        eventually((saved / "up.bin").exists, lambda: f"downloads: {list(saved.iterdir())}")
        self.assertEqual((saved / "up.bin").read_bytes(), binary)

    def test_5_only_the_checkbox_lets_an_upload_replace_a_file(self):
        upload = self.flock.folder / "motto"
        upload.write_text("new")
        self.inside("shop", "echo old > ~/motto")
        self.upload(upload)
        self.assertIn("tick the box", self.finish("bad"))
        self.look("upload-refused")
        self.assertEqual(self.inside("shop", "cat ~/motto"), "old")
        self.upload(upload, replaces=True)
        self.finish()
        self.assertEqual(self.inside("shop", "cat ~/motto"), "new")
        self.assertEqual(self.inside("shop", "cat $(find ~/files-replaced -name motto)"), "old")

    def test_6_one_button_brings_the_apps_back(self):
        lost = self.flock.other(self.home())
        self.act("Move it", asks=f"Move shop to {lost.name}", node=lost.name)
        self.assertEqual(self.home(), lost)
        self.push("blog", PLAIN)
        self.inside("blog", "echo c > ~/note")
        eventually(lambda: self.count_current_copies() == 2, "blog has no current copy")
        if self.home("blog") != lost:
            self.shell("data", "move", "blog", lost.name)
        self.flock.hand_to(lost)
        self.page.open(f"{ORIGIN}/")
        eventually(lambda: self.count_current_copies() == 2, "a current copy is missing")
        self.flock.power_off(lost)
        self.await_text("Bring the apps back")
        self.await_text(f"seen from {self.flock.other(lost).name}")
        self.look("pi-off")
        alert = eventually(lambda: self.flock.other(lost).items("alerts"), "there is no alert")[0]
        self.assertEqual(alert["annotations"]["page"], f"{ORIGIN}/")
        self.press("Bring the apps back")
        preview = self.finish("idle")
        for app in "shop", "blog":
            self.assertRegex(preview, rf"{app}\.0 would start .* behind")
        self.look("pi-off-preview")
        self.press("Bring the apps back")
        self.finish()
        self.look("pi-off-result")
        self.assertEqual(self.inside("blog", "cat ~/note"), "c")
        self.assertEqual(self.inside("shop", "cat ~/note"), "b")

    def test_7_removing_and_signing_out(self):
        self.assertIn("Back to the overview", self.act("Remove the app", asks="Remove shop?"))
        self.page.open(f"{ORIGIN}/apps/shop")
        self.assertNotIn("Push a fix", self.text())
        self.page.open(f"{ORIGIN}/data")
        self.await_text("The files of a workload that was removed")
        line = self.page.evaluate(
            "document.querySelector('[value^=\"data remove shop.0 \"]').value")
        self.page.evaluate(f"document.querySelector('[value={json.dumps(line)}]').click()")
        self.assertIn(f"Delete {line.split()[-1]} of shop.0?", self.finish("idle"))
        self.press("Delete these files")
        self.assertIn("of shop.0 was deleted", self.finish())
        self.page.open(f"{ORIGIN}/devices")
        self.look("devices")
        self.press("Sign out")
        self.await_text("The page has no password")
        self.look("signed-out")


if __name__ == "__main__":
    flock.main()
