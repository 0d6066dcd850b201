"""The status page in a browser: what people see, live, without JavaScript, on a phone, by ear.

    /usr/bin/python3 tests/e2e/test_page.py build/debug/bin/page_server [TestCase.test_name ...]"""
import re
import signal
import subprocess
import sys
import unittest
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))
from browser import CONTRAST, Browser, Page  # noqa: E402
from ports import free_port  # noqa: E402

SCENARIOS = ("healthy", "degraded", "empty", "outside", "crowd", "hostile")
VIEWS = ("", "deployments", "apps", "nodes", "addresses", "events")
WEB = Path(__file__).resolve().parents[2] / "agent/daemon/web"
DEAD_S = 10  # within so long the page of a dead agent says so
PAGE_MAX = 60 * 1024  # bytes, uncompressed, with everything that the page loads

# What a screen reader would stumble over.
STRUCTURE = """(() => {
  const bad = [];
  const all = (selector) => [...document.querySelectorAll(selector)];
  const expect = (condition, what) => { if (!condition) bad.push(what); };
  expect(document.documentElement.lang === "en", "language");
  expect(document.title.length > 5, "title");
  for (const one of ["main", "body > header", "body footer", "h1"])
    expect(all(one).length === 1, `one ${one}`);
  const ids = all("[id]").map((e) => e.id);
  expect(new Set(ids).size === ids.length, "an id stands twice");
  for (const e of all("[aria-labelledby]"))
    expect(document.getElementById(e.getAttribute("aria-labelledby"))?.textContent.trim(),
           `label of ${e.outerHTML.slice(0, 60)}`);
  for (const e of all("img")) expect(e.hasAttribute("alt"), "alt of an image");
  for (const e of all("svg"))
    expect(e.hidden || e.hasAttribute("hidden") || e.getAttribute("aria-hidden") === "true" ||
           (e.getAttribute("role") === "img" &&
            (e.getAttribute("aria-label") || e.querySelector(":scope > title")?.textContent)),
           "name of a drawing");
  for (const e of all("use"))
    expect(document.querySelector(e.getAttribute("href")), `symbol ${e.getAttribute("href")}`);
  for (const e of all("th")) expect(e.scope, "scope of a head cell");
  for (const e of all("table"))
    for (const row of e.rows) expect(row.cells.length === e.rows[0].cells.length, "cells of a row");
  for (const e of all("td[data-label]"))
    expect(e.closest("table").tHead.rows[0].cells[e.cellIndex].textContent === e.dataset.label,
           `label ${e.dataset.label}`);
  for (const e of all("a")) expect(e.textContent.trim() && e.href, "text of a link");
  let level = 0;
  for (const e of all("h1, h2, h3, h4")) {
    const next = Number(e.tagName[1]);
    expect(next <= level + 1, `heading ${e.textContent} skips a level`);
    level = next;
  }
  for (const e of all(".badge, .ready, .headline"))
    expect(e.textContent.trim(), "a colour without a word");
  for (const e of all(".badge"))
    expect(e.querySelector("use"), "a badge without a symbol");
  return bad;
})()"""


class Server:
    """A page_server of its own."""

    program = None

    def __init__(self, scenario="healthy", port=0):
        self.process = subprocess.Popen([self.program, scenario, str(port or free_port())],
                                        stdout=subprocess.PIPE, text=True)
        self.port = int(self.process.stdout.readline())
        self.url = f"http://127.0.0.1:{self.port}/"

    def ask(self, method, path):
        request = urllib.request.Request(self.url + path, method=method)
        with urllib.request.urlopen(request, timeout=20) as answer:
            return answer.read().decode()

    def become(self, scenario):
        self.ask("POST", "scenario?name=" + scenario)

    def stop(self):
        """Ends it, as agentd would be; it must not leak or hang."""
        if self.process.poll() is None:
            self.ask("POST", "quit")
        status = self.process.wait(20)
        self.process.stdout.close()
        return status


class PageTest(unittest.TestCase):
    browser = None

    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()

    @classmethod
    def tearDownClass(cls):
        cls.browser.close()

    def setUp(self):
        self.server = Server()

    def tearDown(self):
        self.assertEqual(self.server.stop(), 0)

    def page(self, scenario=None, **options):
        if scenario is not None:
            self.server.become(scenario)
        page = Page(self.browser, **options)
        self.addCleanup(page.close)
        page.open(self.server.url)
        return page

    def everywhere(self, page):
        """All scenarios, the fuller ones in all views, one after the other, each loaded."""
        for before, scenario in zip((None, *SCENARIOS), SCENARIOS, strict=False):
            if "outside" in (before, scenario):  # an open page would reload itself meanwhile
                page.open("about:blank")
            self.server.become(scenario)
            for view in VIEWS if scenario in ("degraded", "crowd", "hostile") else VIEWS[:1]:
                page.open(self.server.url + view)
                yield f"{scenario} /{view}"

    def text(self, page, selector):
        return page.evaluate(f"document.querySelector({selector!r})?.textContent ?? ''")

    def test_says_it_all(self):
        page = self.page()
        self.assertEqual(self.text(page, "h1"), "All good: 2 nodes, 4 workloads (1 off), 1 address")
        self.assertEqual(self.text(page, ".health"), "Healthy")
        tiles = page.evaluate("[...document.querySelectorAll('.tile h3')].map((e) => e.textContent)")
        self.assertEqual(tiles, ["batch", "web", "10.77.0.210", "pi1", "pi2"])
        self.assertEqual(page.evaluate("document.querySelector('.open').href"), "http://api.local/")
        self.assertIn("Temperature 48 °C", self.text(page, "[data-key=node-pi1]"))
        page.open(self.server.url + "nodes")
        self.assertEqual(page.evaluate("document.querySelectorAll('#nodes ~ table tbody tr').length"), 2)
        self.assertIn("10.77.0.210", self.text(page, ".map"))
        self.assertIn("3 ms", self.text(page, ".map"))
        page.open(self.server.url + "apps")
        self.assertEqual(page.evaluate("document.querySelectorAll('.app').length"), 3)
        self.assertEqual(page.complaints(), [])

    def test_one_glance_is_one_screen_of_a_tablet(self):
        for scenario in ("healthy", "degraded"):
            page = self.page(scenario, width=1280, height=800)
            self.assertLess(page.evaluate("document.querySelector('.events').getBoundingClientRect().top"), 700)

    def test_every_format_is_one_that_the_page_knows(self):
        """html_put has its own small printf: what it does not know would stand there as it is."""
        seen = 0
        for source in WEB.glob("*.c"):
            for call in re.findall(r"\bhtml_put\((.*?)\);\n", source.read_text(), re.S):
                text = "".join(re.findall(r'"((?:[^"\\]|\\.)*)"', call))
                for form in re.findall(r"%(?:%|[^a-zA-Z%]*[a-zA-Z]+)", text):
                    seen += 1
                    self.assertRegex(form, r"^%(?:%|(?:\.\d+)?s|d|u|zu)", f"{source.name}: {call}")
        self.assertGreater(seen, 100)

    def test_loads_nothing_from_elsewhere_and_is_small(self):
        page = self.page("degraded")
        page.until("document.querySelector('.age.live')", "the script")
        for url in page.requested():
            self.assertTrue(url.startswith(self.server.url), url)
        size = sum(len(self.server.ask("GET", path).encode())
                   for path in ("", "style.css", "app.js", "icon.svg"))
        self.assertLessEqual(size, PAGE_MAX)

    def test_follows_the_stream_without_a_reload(self):
        page = self.page(height=400)
        page.until("document.querySelector('.age.live')", "the script")
        page.evaluate("window.kept = document.querySelector('h1'); scrollTo(0, 300);"
                      "document.querySelector('[data-key=about] a').focus({preventScroll: true})")
        # The headline grows, and what the reader looks at must stay in its place.
        below_headline = "document.querySelector('#headline').getBoundingClientRect().bottom"
        before = page.evaluate(below_headline)
        self.server.become("degraded")
        page.until("document.querySelector('.health').textContent === 'Failed'", "the news")
        self.assertRegex(self.text(page, "h1"), "^pi2 is not responding, and was last")
        self.assertIn("dead", self.text(page, "[data-key=node-pi2]"))
        self.assertIn("Failed", page.evaluate("document.title"))
        self.assertTrue(page.evaluate("window.kept === document.querySelector('h1')"))
        self.assertAlmostEqual(page.evaluate(below_headline), before, delta=1)
        self.assertTrue(page.evaluate("document.activeElement.matches('[data-key=about] a')"))
        self.assertTrue(page.evaluate("document.querySelector('[aria-live=polite] h1') !== null"))
        page.open(self.server.url + "apps")
        for scenario in SCENARIOS[2:3] + SCENARIOS[4:] + SCENARIOS[:1]:
            self.server.become(scenario)
            fresh = "fetch('/apps').then((a) => a.text()).then((t) => new DOMParser()" \
                    ".parseFromString(t, 'text/html'))"
            page.until(f"{fresh}.then((d) => d.querySelector('#page').textContent.replace(/\\d+ \\w+ ago|now|in \\d+ \\w+/g, '')"
                       " === document.querySelector('#page').textContent.replace(/\\d+ \\w+ ago|now|in \\d+ \\w+/g, ''))",
                       f"the page to be that of {scenario}")
        self.assertEqual(page.complaints(), [])

    def test_enters_a_flock(self):
        page = self.page("outside")
        self.assertEqual(self.text(page, "h1"), "This node is not in a cluster yet")
        self.server.become("healthy")
        page.until("document.querySelectorAll('.tile').length === 5", "the flock")

    def test_the_stream_is_closed_while_nobody_looks(self):
        page = self.page()
        page.until(lambda: self.server.ask("GET", "streams") == "1", "the stream")
        hide = "Object.defineProperty(document, 'hidden', {value: %s, configurable: true});" \
               "document.dispatchEvent(new Event('visibilitychange'))"
        page.evaluate(hide % "true")
        page.until(lambda: self.server.ask("GET", "streams") == "0", "the stream to be closed")
        self.server.become("degraded")
        page.evaluate(hide % "false")
        page.until("document.querySelector('.health').textContent === 'Failed'", "the news")
        page.until(lambda: self.server.ask("GET", "streams") == "1", "the stream again")

    def test_the_warning_is_due_in_time(self):
        """By the script's own periods: a starved browser shows it later."""
        script = self.server.ask("GET", "app.js")
        periods = re.search(r"SILENT_MS = (\d+);.*setInterval\(watch, (\d+)\)", script, re.S)
        self.assertLess(sum(map(int, periods.groups())), DEAD_S * 1000)

    def test_says_when_the_agent_does_not_answer_and_recovers(self):
        page = self.page()
        page.until("document.querySelector('.age.live')", "the script")
        self.assertEqual(self.server.stop(), 0)
        page.until("!document.querySelector('#lost').hidden", "the warning")
        self.assertIn("No answer from 127.0.0.1", page.evaluate("document.title"))
        self.assertEqual(page.evaluate("document.querySelector('#lost a').href"), "http://10.77.0.12:8800/")
        self.assertGreater(page.evaluate("parseFloat(getComputedStyle(document.querySelector('#lost')).fontSize)"),
                           page.evaluate("parseFloat(getComputedStyle(document.querySelector('h1')).fontSize)"))
        self.assertIn("grayscale", page.evaluate("getComputedStyle(document.querySelector('#page')).filter"))
        self.assertIn("is not responding", self.text(page, "#lost"))
        self.assertEqual(self.text(page, ".health"), "Healthy")  # what was known stays readable
        page.until("document.querySelector('.age.stale')", "the age")
        self.server = Server("degraded", self.server.port)
        page.until("document.querySelector('.health').textContent === 'Failed'", "the news", bound=40)
        self.assertTrue(page.evaluate("document.querySelector('#lost').hidden"))
        self.assertIn("Failed", page.evaluate("document.title"))
        self.assertFalse(page.evaluate("document.documentElement.matches('.dead')"))

    def test_an_agent_that_hangs_is_dead_too(self):
        """Its Pi has no power: nothing refuses a connection."""
        page = self.page()
        page.until("document.querySelector('.age.live')", "the script")
        self.server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.server.process.send_signal, signal.SIGCONT)
        page.until("document.documentElement.matches('.dead')", "the warning")
        self.server.process.send_signal(signal.SIGCONT)
        page.until("!document.documentElement.matches('.dead')", "the answer", bound=20)

    def test_is_complete_without_javascript(self):
        page = self.page("degraded", javascript=False)
        self.assertRegex(self.text(page, "h1"), "^pi2 is not responding, and was last")
        self.assertTrue(page.evaluate("document.querySelector('noscript a').checkVisibility()"))
        for view in VIEWS[1:]:
            link = f"document.querySelector('nav a[href=\"/{view}\"]').href"
            page.open(page.evaluate(link))
            self.assertEqual(page.evaluate("document.querySelector('nav a[aria-current=page]').href"),
                             self.server.url + view)
        page.open(self.server.url + "apps")
        self.assertIn("backing off", self.text(page, "main"))
        self.assertIn("2 min ago", self.text(page, "main"))
        self.assertEqual([u for u in page.requested() if "live" in u], [])

    def test_texts_of_others_are_only_text(self):
        page = self.page("hostile")
        page.until("document.querySelector('.age.live')", "the script")
        self.assertNotEqual(page.evaluate("document.title"), "pwned")
        self.assertEqual(page.evaluate("document.querySelectorAll('main script, main img').length"), 0)
        self.assertIn("<script>", self.text(page, "h1"))
        self.assertEqual(page.complaints(), [])

    def test_the_policy_forbids_what_is_inline(self):
        page = self.page()
        page.evaluate("document.body.append(Object.assign(document.createElement('script'),"
                      "{textContent: 'window.ran = 1'}))")
        self.assertIsNone(page.evaluate("window.ran"))
        page.until(lambda: any("Content Security Policy" in c for c in page.complaints()),
                   "the browser's complaint")

    def test_every_view_can_be_heard_and_read_and_fits_every_width(self):
        page = self.page()
        for shown in self.everywhere(page):
            self.assertEqual(page.evaluate(STRUCTURE), [], shown)
            grounds = set()
            for dark in (True, False):
                page.colours(dark)
                self.assertEqual(page.evaluate(CONTRAST), [], f"{shown}, dark: {dark}")
                grounds.add(page.evaluate("getComputedStyle(document.body).backgroundColor"))
            self.assertEqual(len(grounds), 2, shown)
            for width in (320, 600, 981, 1920, 1280):
                page.resize(width, 700)
                self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), width,
                                     f"{shown} at {width}")

    def test_a_reason_leaves_the_table_its_width(self):
        page = self.page("unplaced")
        page.open(self.server.url + "apps")
        self.assertIn("not placed", self.text(page, ".apps"))
        widths = page.evaluate(
            "[...document.querySelectorAll('.app table')].map((t) => t.offsetWidth)")
        self.assertGreater(min(widths), 800)

    def test_tables_stay_tables_on_a_phone(self):
        page = self.page(width=320)
        names = set()
        for view, rows in (("nodes", 3 + 3), ("apps", 2 + 2 + 3), ("addresses", 3)):
            page.open(self.server.url + view)
            nodes = page.send("Accessibility.getFullAXTree")["nodes"]
            roles = [n["role"]["value"] for n in nodes if not n.get("ignored")]
            self.assertEqual(roles.count("row"), rows, view)
            for landmark in ("banner", "main", "contentinfo", "status", "navigation"):
                self.assertIn(landmark, roles)
            names |= {n["name"]["value"] for n in nodes if n.get("role", {}).get("value") == "table"}
        self.assertEqual(names, {"Nodes", "Reverse proxy", "Connectivity", "batch-job",
                                 "metrics-app", "rest-api"})


if __name__ == "__main__":
    Server.program = sys.argv.pop(1)
    unittest.main(verbosity=2)
