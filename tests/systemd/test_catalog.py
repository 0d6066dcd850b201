"""Adds each entry of the catalogue that needs only Debian's packages, under the packaged unit. The
Pis install those packages themselves. Its arguments are those of test_install.py."""

import json

import yaml
from test_install import HOME, ROOT, TwoPis, main, on_pc, type_in

PROVISIONING = ROOT / "provisioning"
ENTRIES = {path.stem: yaml.safe_load(path.read_text())
           for path in sorted(PROVISIONING.glob("catalog/*.yaml"))}
# What an entry refuses to be added without.
ARGUMENTS = {"alerts": "WEBHOOK_URL=http://127.0.0.1:9/", "media": "--node pi1"}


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
    paths = PROVISIONING.glob(f"{entry['from']}/*.yaml") if "from" in entry else []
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
        self.install()
        self.bootstrap()
        on_pc("ssh pi1 sudo mount --mkdir -t tmpfs usb /media/usb")  # the disk of media
        for name in PACKAGED:
            with self.subTest(name):
                type_in(HOME, f"ssh covey@pi1.local add {name} {ARGUMENTS.get(name, '')}")
        self.wait_for("healthy")
        listed = json.loads(on_pc("ssh covey@pi1.local add -o json").stdout)["items"]
        self.assertCountEqual([item["name"] for item in listed if item["state"] == "added"],
                              PACKAGED)
        self.check_units()


if __name__ == "__main__":
    main()
