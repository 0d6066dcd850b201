"""docs/guides/status-page.md in Chromium, for a pushed app with a file, a database and a job.

    /usr/bin/python3 tests/e2e/test_app_view.py build/release/bin

The tests run in the order of their names. COVEY_PICTURES names a folder for screenshots."""

import os
import re
import shlex
import sys
from pathlib import Path

from browser import CONTRAST, Browser, Page

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
import flock  # noqa: E402
from link_lab import MIGRATES  # noqa: E402
from page_lab import PageTest  # noqa: E402
from points_lab import PointsTest  # noqa: E402

PRINTED = "<i>only-for-the-owner"


def card(name):
    return f"document.querySelector('section[aria-labelledby={name}]')"


def complaints(page):
    """Chromium ignores that header without HTTPS, and says so."""
    return [text for text in page.complaints() if "Cross-Origin-Opener-Policy" not in text]


class AppView(PointsTest, PageTest):
    @classmethod
    def prepare(cls):
        cls.browser = Browser(["nsenter", f"--net=/run/netns/{cls.flock.prefix}-client"])
        cls.addClassCleanup(cls.browser.close)

    def url(self, path="apps/shop", pi=None):
        return f"http://{(pi or self.pi1).address}:8800/{path}"

    def fetch(self, url):
        return self.flock.inside("client", "curl", "-sS", "-m", "20", "--noproxy", "*", url).stdout

    def visit(self, url, **options):
        page = Page(self.browser, **options)
        self.addCleanup(page.close)
        self.assertIsNone(page.open(url))
        return page

    def await_text(self, page, name, text):
        page.until(f"{card(name)}?.innerText.includes({text!r})",
                   lambda: f"no {text!r} in: " + page.evaluate("document.body.innerText"), 120)

    def run_command(self, page, name, part):
        self.await_text(page, name, part)
        commands = page.evaluate(
            f"[...{card(name)}.querySelectorAll('.command')].map((c) => c.innerText)")
        flock.run(self.ssh, *shlex.split(next(c for c in commands if part in c))[1:], input="")

    def test_0_the_first_answer_has_the_usage(self):
        self.assertRegex(self.fetch(self.url("apps/welcome")), r'"Memory"[^>]*><span>\d')

    def test_1_the_commands_on_the_page_work(self):
        self.shell("add", "postgres", "--for", "shop")
        self.push("shop", {**MIGRATES, "version": "one"})
        page = self.visit(self.url())
        self.await_text(page, "failure", "It has written no file yet")
        self.inside("shop", "echo a > ~/note")
        point = self.create()
        self.inside("shop", "echo b > ~/note")
        self.run_command(page, "points", f"restore shop {point}")
        self.assertEqual(self.inside("shop", "cat ~/note"), "a")
        self.push("shop", {"version": "two"})
        self.run_command(page, "releases", "rollback shop")
        self.assertEqual(self.inside("shop", "cat version"), "one")
        self.run_command(page, "jobs", "settings shop set")
        self.run_command(page, "jobs", "cron run shop-nightly")
        self.await_text(page, "jobs", "succeeded")
        self.assertEqual(complaints(page), [])

    def test_2_port_8800_shows_no_output(self):
        self.push("shop", {"migrate": f"echo '{PRINTED}'; exit 1\n"}, succeeds=False)
        page = self.visit(self.url())
        self.await_text(page, "releases", "[output hidden]")
        self.await_text(page, "log", "ssh covey@pi1.local page shop")
        for path in "", "apps/shop", "log?name=shop", "log?name=shop&follow=1":
            self.assertNotRegex(self.fetch(self.url(path)), "the-owner|GET /echo")

    def test_3_mistakes_are_refused(self):
        self.assertIn("there is no app shp", self.fetch(self.url("apps/shp")))

    def test_5_it_fits_a_phone_and_a_desktop(self):
        for width, dark in (360, True), (1280, False):
            page = self.visit(self.url(), width=width, dark=dark)
            self.await_text(page, "failure", "restore shop")
            if "COVEY_PICTURES" in os.environ:
                page.resize(width, page.evaluate("document.documentElement.scrollHeight"))
                page.picture(Path(os.environ["COVEY_PICTURES"], f"app-{width}.png"))
            self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), width)
            self.assertEqual(page.evaluate(CONTRAST), [])
            self.assertEqual(complaints(page), [])

    def test_6_the_other_pi_shows_it_after_a_power_cut(self):
        node = self.pi1.app("shop")["instances"][0]["node"]
        home = next(pi for pi in self.flock.pis if pi.name == node)
        page = self.visit(self.url(pi=self.flock.other(home)))
        self.await_text(page, "failure", "For a reboot it moves")
        survivor = self.flock.other(home)
        self.assertIn("</svg>in use", self.fetch(self.url("data", survivor)))
        self.flock.power_off(home)
        self.await_text(page, "points", f"may be incomplete: {node} does not answer")
        self.await_text(page, "failure", f"{node} does not respond")
        self.assertRegex(self.fetch(self.url("data", survivor)),
                         rf"data-shop.0-{node}.*</svg>waiting")
        log = self.sign_in("phone", pi=survivor.name).ask("/log?name=shop-nightly&follow=1").body
        self.assertIn(f"{node} is off", log)
        self.run_command(page, "failure", "restore shop")
        self.assertEqual(self.inside("shop", "cat ~/note"), "a")

        self.flock.power_on(home)
        below_100 = r"app-shop.*?</svg>\d?\d\.\d % up"
        flock.eventually(lambda: re.search(below_100, self.fetch(self.url("", home))),
                         "the Pi that was off has not learned of the outage")


if __name__ == "__main__":
    flock.main()
