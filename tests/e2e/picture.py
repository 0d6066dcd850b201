"""Takes pictures of the status page.

    /usr/bin/python3 tests/e2e/picture.py

starts the demo with the programs of build/release, lets it collect four minutes of history, signs
in, writes an app's view to docs/guides/status-page.png for the README, and stops the demo. Like the
demo, it needs root or sudo.

    /usr/bin/python3 tests/e2e/picture.py URL FOLDER

shows a page that is already served as on a tablet, a phone and a desktop, light and dark."""
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))
from browser import Browser, Page  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
SIZES = {"tablet": (1280, 800), "phone": (390, 844), "desktop": (1680, 1000)}
DEMO = [str(ROOT / "provisioning/demo.sh"), "--name", "picture"]
PORT = 8870
HISTORY_S = 240


def take(browser, url, path, size, dark=False):
    page = Page(browser, *size, dark=dark)
    page.open(url)
    page.until("document.querySelector('.age.live, #begin')", "the page to be live")
    page.picture(path)
    page.close()


def all_sizes(browser, url, folder):
    Path(folder).mkdir(parents=True, exist_ok=True)
    for name, size in SIZES.items():
        for colours in ("light", "dark"):
            take(browser, url, f"{folder}/{name}-{colours}.png", size, dark=colours == "dark")


def sign_in(page, app):
    """Ends in the view of @app."""
    link = subprocess.check_output([*DEMO, "ssh", "covey@pi1.local", "page", app, "-q"], text=True)
    page.open(link.strip())
    page.evaluate("document.querySelector('[name=name]').value = 'Laptop';"
                  "document.querySelector('button.primary').click()")
    page.until(f"location.pathname === '/apps/{app}' && document.readyState === 'complete'",
               "the app's view")


def readme(browser):
    path = ROOT / "docs/guides/status-page.png"
    demo = subprocess.Popen([*DEMO, "--build", "build/release", "--port", str(PORT)], cwd=ROOT)
    try:
        try:
            sys.exit(f"the demo exited early with code {demo.wait(HISTORY_S)}: see above")
        except subprocess.TimeoutExpired:
            pass
        # The demo begins with a warning that this version is available.
        subprocess.run([*DEMO, "ssh", "covey@pi1.local", "image", "update", "hello", ":2"],
                       check=True)
        subprocess.run([*DEMO, "ctl", "pi1", "--timeout", "60", "wait", "members=2", "healthy"],
                       check=True)
        page = Page(browser, *SIZES["tablet"])
        sign_in(page, "notes")
        page.until("!document.body.innerText.includes('measuring')", "the use of the CPU")
        page.picture(path)
        print(f"wrote {path}")
    finally:
        if demo.poll() is None:
            subprocess.run([*DEMO, "down"], check=True)  # it runs as root, so a signal may not do
            demo.wait()


def main(arguments):
    if len(arguments) not in (0, 2):
        sys.exit(__doc__)
    browser = Browser()
    try:
        if arguments:
            all_sizes(browser, *arguments)
        else:
            readme(browser)
    finally:
        browser.close()


if __name__ == "__main__":
    main(sys.argv[1:])
