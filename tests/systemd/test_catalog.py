"""Adds each entry of the catalogue that needs only Debian's packages, under the packaged unit. The
Pis install those packages themselves. Its arguments are those of test_install.py."""

import json
import subprocess
import sys

import yaml
from test_install import HOME, PIS, ROOT, TwoPis, main, on_pc, type_in

PROVISIONING = ROOT / "provisioning"
ENTRIES = {path.parent.name: yaml.safe_load(path.read_text())
           for path in sorted(PROVISIONING.glob("catalog/*/entry.yaml"))}
# What an entry refuses to be added without.
ARGUMENTS = {"alerts": "WEBHOOK_URL=http://10.77.0.100:8000/", "media": "--node pi1"}
# It runs on the PC, because the sender of alerts is ready only while it can deliver them.
WEBHOOK = """import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(("10.77.0.100", 8000), Handler).serve_forever()
"""


def collect(value, key):
    """The items of all lists under @key, at any depth."""
    if isinstance(value, dict):
        return (value.get(key) or []) + collect(list(value.values()), key)
    if isinstance(value, list):
        return [item for element in value for item in collect(element, key)]
    return []


def read_documents(name):
    """An entry with its manifests, and the same for the entries that it needs."""
    entry = ENTRIES[name]
    paths = [path for path in PROVISIONING.glob(f"catalog/{name}/*.yaml")
             if path.name != "entry.yaml"]
    return [entry, [list(yaml.safe_load_all(path.read_text())) for path in paths],
            [read_documents(needed) for needed in entry.get("needs", [])]]


def needs_only_debian(name):
    documents = read_documents(name)
    from_vendor = any(package.startswith("vendor-") for package in collect(documents, "packages"))
    return not from_vendor and not collect(documents, "downloads")


PACKAGED = [name for name in ENTRIES if needs_only_debian(name)]


class Catalog(TwoPis):
    more_packages = sorted(set(collect([read_documents(name) for name in PACKAGED], "packages")))

    def test_each_entry_becomes_ready(self):
        self.assertIn("rabbitmq", PACKAGED)
        print("Not from Debian:", *sorted(ENTRIES.keys() - PACKAGED))
        webhook = self.enterContext(subprocess.Popen([PIS, "pc", sys.executable, "-c", WEBHOOK]))
        self.addCleanup(webhook.kill)
        self.install()
        self.bootstrap()
        on_pc("ssh pi1 sudo mount --mkdir -t tmpfs usb /media/usb")  # the disk of media
        for name in PACKAGED:
            type_in(HOME, f"ssh covey@pi1.local add {name} {ARGUMENTS.get(name, '')}")
        self.wait_for("healthy")
        listed = json.loads(on_pc("ssh covey@pi1.local add -o json").stdout)["items"]
        self.assertCountEqual([item["name"] for item in listed if item["state"] == "added"],
                              PACKAGED)
        self.check_units()


if __name__ == "__main__":
    main()
