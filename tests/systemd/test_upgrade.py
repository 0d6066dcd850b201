"""A pair with the previous release's packages is upgraded under writes, by the README's commands
and then by the changelog's steps. PACKAGES must be for this machine's Debian.

    test_upgrade.py PACKAGES [12|13]
"""

import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import test_install
from new_cards import STORES, NewCards, covey, read_status
from test_install import (
    HOME,
    NAMES,
    REGISTRY,
    ROOT,
    await_answer,
    debian_images,
    main,
    make_repository,
    on_pc,
    pis,
    readme_block,
    request,
    type_in,
)

PREVIOUS, PREVIOUS_VERSION = "36ec00ab", "0.7"
VERSION = re.search(r"project\(covey VERSION (\d+\.\d+)", (ROOT / "CMakeLists.txt").read_text())[1]
COMPOSE = f"""services:
  web: {{build: web, ports: ["8080:80"], volumes: ["./uploads:/uploads"], depends_on: [db]}}
  db:
    image: http://{REGISTRY}/redis:7
    command: redis-server --protected-mode no --appendonly yes --appendfsync always
    volumes: ["db:/data"]
volumes: {{db: }}
"""
DOCKERFILE = """FROM scratch
ADD programs.tar /
COPY store /www/cgi-bin/store
RUN chmod +x /www/cgi-bin/store && echo wiki >/www/index.html
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-h", "/www"]
"""
# POST /cgi-bin/store?STORE adds its body to that store, and GET lists what it has.
STORE = """#!/bin/sh
said=$(case $REQUEST_METHOD-$QUERY_STRING in
    POST-file) echo "$(cat)" >>/uploads/notes && sync /uploads/notes /uploads ;;
    POST-db) redis-cli -e -h db rpush notes "$(cat)" ;;
    GET-file) cat /uploads/notes ;;
    GET-db) redis-cli -e -h db lrange notes 0 -1 ;;
esac 2>&1) || printf 'Status: 500 Failed\\r\\n'
printf 'Content-Type: text/plain\\r\\n\\r\\nok %s' "$said"
"""
# apt's lists then name a file that the archive no longer has, as after an update of Debian.
AGE_LISTS = ("cd /var/lib/apt/lists && rm *Release && "
             "sed -i 's,^Filename: ./libarchive,&-replaced,' *Packages")
WIKI_STORES = (("wiki", "/cgi-bin/store?file"), ("wiki", "/cgi-bin/store?db"))


def read_items(command):
    return json.loads(on_pc(f"ssh -n pi1 agentctl -o json {command}").stdout)["items"]


def read_processes():
    return {(instance["name"], instance["node"], instance["pid"])
            for app in read_items("apps") if app["kind"] == "Workload"
            for instance in app["instances"]}


def read_holders():
    return {name: sorted(re.findall(r"inet (10\.77\.\S+)", on_pc(f"ssh -n {name} ip -4 a").stdout))
            for name in NAMES}


def push_again(folder, app):
    type_in(HOME / folder, "git commit -q --allow-empty -m again\n"
                           f"git push covey@pi1.local:{app}.git main")


class Upgrade(NewCards):
    more_packages = (*NewCards.more_packages, "skopeo", "umoci", "buildah", "netavark", "crun")
    stores = (*STORES, *WIKI_STORES)

    def install_previous_release(self):
        """From its download, by its own README."""
        packages = Path(subprocess.check_output(
            ["bash", "-ec", f". {ROOT}/tests/systemd/machine.sh; machine_released {self.release}"],
            text=True).strip()).parent
        pis("fetch", *packages.glob("*.deb"))
        (HOME / "previous").mkdir()
        on_pc(f"git -C {ROOT} archive {PREVIOUS} | tar -C previous -x")
        make_repository("previous")
        on_pc(f"unzip -q $(previous/provisioning/download.sh --packages {packages})")
        download = next(HOME.glob("covey-*"))
        type_in(download, readme_block("setup.sh", download))
        shutil.rmtree(download)
        shutil.rmtree(HOME / "previous")
        self.wait_for("members=2")
        self.check_version(PREVIOUS_VERSION)

    def check_version(self, version):
        self.assertEqual([member["version"][:len(version)] for member in read_items("members")],
                         [version] * len(NAMES))

    def add_apps(self):
        super().add_apps()
        self.publish("redis:7", debian_images.redis())
        web = HOME / "wiki/web"
        web.mkdir(parents=True)
        programs = debian_images.Layer()
        programs.entries.update(debian_images.base().entries)
        (web / "programs.tar").write_bytes(programs.program("redis-cli").archive)
        (web / "Dockerfile").write_text(DOCKERFILE)
        (web / "store").write_text(STORE)
        (HOME / "wiki/compose.yaml").write_text(COMPOSE)
        make_repository("wiki")
        type_in(HOME / "wiki", "git push covey@pi1.local:wiki.git main")

    def write_round(self, note):
        for store in self.stores:
            if request(*store, f"-d {note}"):
                self.acknowledged[store].add(note)
            else:
                self.refused.append((store, note))

    def read_stores(self):
        return {store: await_answer(*store) for store in self.stores}

    def upgrade(self):
        """The guide promises that no app restarts, and that no virtual IP moves."""
        download = self.unpack_download()
        before = read_processes(), read_holders()
        self.refused.clear()
        commands = f"ssh-agent bash -exc {shlex.quote(readme_block('upgrade --all'))}"
        for name in NAMES:
            pis("pc", "ssh", name, f"sudo sh -c {shlex.quote(AGE_LISTS)}")
        # 0.7 does not renew the lists, so the changelog has that step. Without it, nothing changes.
        self.assertRegex(on_pc(f"cd {download}; {commands}", check=False).stdout,
                         "(?s)nothing is compiled.*Failed to fetch.*libarchive.*was not upgraded")
        self.check_version(PREVIOUS_VERSION)
        for name in NAMES:
            type_in(HOME, f"ssh {name} sudo apt-get update")
        said = type_in(download, commands)
        self.assertEqual(said.count("can run this node's agent.yaml"), len(NAMES))
        self.check_version(VERSION)
        self.await_writes()
        self.assertEqual((read_processes(), read_holders()), before)
        self.assertEqual(self.refused, [])

    def take_steps_of_changelog(self):
        covey("protect")
        covey("protect --yes")
        covey("add")
        for entry in read_items("add"):
            if entry["state"] == "outdated":
                covey(f"add {entry['name']} --update")
        self.assertNotIn("outdated", [entry["state"] for entry in read_items("add")])
        for app in ("notes", "blog", "diary"):
            push_again("app", app)
        push_again("wiki", "wiki")
        covey("rebuild wiki --no-cache")
        covey("decline alerts offsite")

    def test_no_confirmed_write_is_lost(self):
        self.refused = []
        self.install_previous_release()
        self.bootstrap()
        self.add_apps()
        self.begin_writing()
        self.await_writes()
        self.wait_for("healthy")
        self.upgrade()
        self.wait_for("healthy")
        print(read_status("pi1"), flush=True)
        self.take_steps_of_changelog()
        self.await_writes()
        self.wait_for("healthy")
        # Each Pi must be able to run what the other one has stored.
        for name in NAMES:
            covey(f"data move --all {name}")
            self.await_writes()
            self.wait_for("healthy")
        self.check_a_restore("pi1")
        self.check_nothing_is_lost()
        self.check_units()


if __name__ == "__main__":
    test_install.LIMIT_S = 3500  # below its TIMEOUT in CMakeLists.txt
    main()
