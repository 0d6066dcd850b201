"""The page in Chromium at a phone's width. COVEY_PICTURES names a folder for screenshots."""

import json
import os
import sys
from pathlib import Path

from browser import CONTRAST, Browser, Page

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
from page_lab import PageTest  # noqa: E402

WIDTH = 390
ENDED = "['ok', 'bad', 'idle'].includes(document.getElementById('state')?.dataset.state)"


class PhoneTest(PageTest):
    @classmethod
    def prepare(cls):
        browser = Browser(["nsenter", f"--net=/run/netns/{cls.flock.prefix}-client"],
                          [f"--host-resolver-rules=MAP *.local {cls.address}", "--no-proxy-server",
                           "--ignore-certificate-errors"])
        cls.addClassCleanup(browser.close)
        cls.page = Page(browser, width=WIDTH, height=844, dark=True)
        cls.let_sandbox_see_agentctl()

    def text(self):
        return self.page.evaluate("document.body.innerText")

    def await_text(self, text):
        self.page.until(f"document.body?.innerText.includes({json.dumps(text)})",
                        lambda: f"no {text!r} in: {self.text()}", 120)

    def look(self, name):
        """Checks the view as it is now."""
        page = self.page
        for dark in False, True:
            page.colours(dark)
            self.assertEqual(page.evaluate(CONTRAST), [], name)
        self.assertLessEqual(page.evaluate("document.documentElement.scrollWidth"), WIDTH, name)
        if "COVEY_PICTURES" in os.environ:
            page.resize(WIDTH, page.evaluate("document.documentElement.scrollHeight"))
            page.picture(Path(os.environ["COVEY_PICTURES"], f"{name}.png"))
            page.resize(WIDTH, 844)

    def press(self, label, **fields):
        """Types into the form of the button, presses it with the keyboard, and waits for the next
        page."""
        page = self.page
        button = (f"[...document.querySelectorAll('button')].find((b) => "
                  f"b.textContent === {json.dumps(label)})")
        page.until(button, lambda: f"no button {label!r} in: {self.text()}", 120)
        page.evaluate("window.oldAddress = location.href")
        page.evaluate(f"{button}.closest('details')?.setAttribute('open', '')")
        for name, value in fields.items():
            field = f"{button}.form.elements[{json.dumps(name)}]"
            if page.holds(f"{field}.options"):
                page.evaluate(f"{field}.value = {json.dumps(value)}")
            else:
                page.evaluate(f"{field}.focus(); {field}.select()")
                page.send("Input.insertText", {"text": value})
        page.evaluate(f"{button}.focus()")
        page.send("Input.dispatchKeyEvent", {"type": "keyDown", "key": "Enter", "text": "\r",
                                             "windowsVirtualKeyCode": 13})
        page.until("window.oldAddress !== location.href && document.readyState === 'complete'",
                   f"{label} led nowhere")

    def finish(self, state="ok"):
        self.page.until(ENDED, self.text, 180)
        self.assertEqual(self.page.evaluate("document.getElementById('state').dataset.state"),
                         state, self.text())
        return self.text()
