"""Four images keep their files, with owners and modes, through a reboot of each Pi under writes, a
bad update, a restore, a dead card and a fire. The cases build on each other."""

import contextlib
import itertools
import json
import re
import signal
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import card_lab
import flock
import debian_images as images
import recovery_lab
from flock import eventually, run
from image_lab import ImageTest
from proc import list_descendants
from debian_images import Layer

APPS = ("web", "six", "git", "dns")
GITEA_LOGIN = ("-u", "ann:made-up-1")
UPLOADS = "/usr/share/nginx/html/uploads"
# A folder of each, and a script that gives it every kind of owner and mode.
FOLDERS = {"web": UPLOADS + "/.odd", "six": "/config/odd", "git": "/data/odd", "dns": "/srv/odd"}
MAKE_ODD = """mkdir -p shared secret; touch shared/a secret/key; ln -s /etc/passwd link
chown 70:71 shared secret/key; chown -h 65534:5 link shared/a; chmod 2770 shared; chmod 500 secret
chmod 400 secret/key; chmod 1777 ."""
LIST_ODD = "find . | sort | xargs stat -c '%n %u:%g %a'"
LONG_S = 6 * flock.WAIT_S
numbers = itertools.count()


class Data(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        found = run(Path(__file__).with_name("gitea.sh"), check=False, timeout=900)
        if found.returncode != 0:
            print(found.stderr, file=sys.stderr)
            raise SystemExit(found.returncode)
        cls.images = {"web": images.nginx(), "six": images.under_s6(), "dns": images.dnsmasq(),
                      "git": images.gitea(found.stdout.strip())}
        cls.written = {app: [] for app in APPS}
        cls.odd = {}

    def write(self, app: str, note: str) -> bool:
        """Whether the app has confirmed it."""
        if app == "web":
            return self.get(app, f"/uploads/{note}", "-X", "PUT", "-d", ".",
                            "-w%{http_code}") == "201"
        if app == "git":
            return "html_url" in self.get(app, "/api/v1/repos/ann/home/issues", *GITEA_LOGIN,
                                          "--json", json.dumps({"title": note}))
        if app == "six":
            return self.get(app, f"/cgi-bin/notes?{note}", "-d", "") == "added"
        return self.shell("run", app, "sh", "-c", f"echo 192.0.2.7 {note} >>/data/hosts/own",
                          pi=self.living().name, input="", check=False).returncode == 0

    def read(self, app: str) -> set[str]:
        if app == "git":
            text = "".join(self.get(app, f"/api/v1/repos/ann/home/issues?limit=50&page={page + 1}")
                           for page in range(len(self.written[app]) // 50 + 2))
        elif app == "dns":
            text = " ".join(note for note in self.written[app] if self.dig(note) == "192.0.2.7")
        else:
            text = self.get(app, "/uploads/" if app == "web" else "/cgi-bin/notes")
        return set(re.findall(r"note\d+", text))

    def living(self) -> flock.Pi:
        return next(pi for pi in self.flock.pis if pi.process.poll() is None)

    @contextlib.contextmanager
    def writing(self, apps: tuple[str, ...] = APPS) -> Iterator[None]:
        ended = threading.Event()

        def keep_writing(app: str) -> None:
            while not ended.wait(0.5):
                note = f"note{next(numbers)}"
                with contextlib.suppress(flock.NoAnswer):
                    if self.write(app, note):
                        self.written[app].append(note)

        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(keep_writing, app) for app in apps]
            try:
                self.await_writes(apps)
                yield
                self.await_writes(apps)
            finally:
                ended.set()
            for writer in writers:
                writer.result()

    def await_writes(self, apps: tuple[str, ...]) -> None:
        before = {app: len(self.written[app]) for app in apps}
        eventually(lambda: all(len(self.written[app]) > before[app] for app in apps),
                   lambda: (self.living().headline(), before), LONG_S)

    def list_odd(self, app: str) -> str:
        return self.sh(app, f"cd {FOLDERS[app]} && {LIST_ODD}", self.living().name)

    def assert_whole(self, apps: tuple[str, ...] = APPS) -> None:
        for app in apps:
            self.home(app)
            eventually(lambda app=app: self.read(app) >= set(self.written[app]),
                       lambda app=app: f"{app} lacks {set(self.written[app]) - self.read(app)}")
            self.assertEqual(self.list_odd(app), self.odd[app])

    def test_1_each_takes_one_command(self) -> None:
        options = {"six": ["--env", "PUID=1234"], "dns": ["--publish", "53/udp"]}
        for app in APPS:
            self.image("add", app, self.registry.push(f"{app}:1", self.images[app]),
                       *options.get(app, []))
            self.sh(app, f"mkdir -p {FOLDERS[app]}; cd {FOLDERS[app]}; {MAKE_ODD}")
        self.shell("run", "git", "gosu", "git", "/app/gitea/gitea", "admin", "user", "create",
                   "--username", "ann", "--password", "made-up-1", "--email", "ann@example.org",
                   "--must-change-password=false", input="")
        self.get("git", "/api/v1/user/repos", *GITEA_LOGIN, "--json", '{"name": "home"}')
        self.odd.update({app: self.list_odd(app) for app in APPS})
        self.assertIn("./shared 70:71 2770", self.odd["web"])

    def test_2_the_virtual_ip_follows_the_dns_server(self) -> None:
        home = self.flock.other(self.flock.owner())
        if self.home("dns") is not home:
            self.shell("data", "move", "dns", home.name)
        eventually(lambda: self.flock.owner() is home, home.headline, LONG_S)
        eventually(lambda: self.dig("last.shop.example"), "dnsmasq does not answer")
        self.assertIn(f"last.shop.example from {flock.ADDRESS['client']}",
                      self.shell("logs", "dns").stdout)

    def test_3_a_reboot_of_each_pi(self) -> None:
        for pi in self.flock.pis:
            self.await_all_good()
            self.flock.await_votes()
            with self.writing():
                pi.kill(signal.SIGPWR)
                card_lab.sync(pi)
                self.flock.power_off(pi)
            self.assert_whole()
            self.flock.power_on(pi)

    def test_4_a_bad_update(self) -> None:
        self.await_all_good()
        for app in APPS:
            broken = self.images[app].changed(Entrypoint=["sh", "-c", "echo no good; exit 1"])
            with self.writing((app,)):
                said = self.image("update", app, self.registry.push(f"{app}:2", broken),
                                  succeeds=False)
            self.assertIn("no good", said)
            self.shell("rollback", app)
        self.assert_whole()

    def test_5_a_restore_undoes_an_update_that_has_done_damage(self) -> None:
        for app in APPS:
            newer = self.images[app].changed(Layer().file("/newer", ""))
            said = self.image("update", app, self.registry.push(f"{app}:3", newer))
            self.sh(app, f"rm -rf {FOLDERS[app]}/secret {UPLOADS}/n*; chown -R 1:1 {FOLDERS[app]}")
            self.shell(*re.search(rf"restore {app} \w+", said)[0].split())
            self.assertNotIn("newer", self.sh(app, "ls /"))
        self.assert_whole()

    def test_6_a_dead_card_needs_no_registry(self) -> None:
        self.await_all_good()
        self.registry.stop()
        self.addCleanup(self.registry.start)
        dead = self.home("git")
        other = self.flock.other(dead)
        confirmed = {app: list(notes) for app, notes in self.written.items()}
        self.flock.await_votes()
        with self.writing():
            self.flock.power_off(dead)  # and it never returns
            eventually(lambda: "restore" in other.ctl("status").stdout, other.headline, LONG_S)
            self.flock.must(other, "restore", "--all")
        self.written.update(confirmed)  # a copy may lack the last seconds
        self.assert_whole()


class Takeover(ImageTest):
    def test_a_cut_off_image_ends_with_its_lease_and_starts_from_its_copy(self) -> None:
        self.image("add", "six", self.registry.push("six:1", images.under_s6()))
        self.add("six", "a")
        self.shell("settings", "six", "set", "backup.failoverAfterSeconds=30")
        home = self.home("six")
        other = self.flock.other(home)
        eventually(lambda: list(other.state.glob("data/current/six.0/?/app/config/notes")),
                   other.headline, LONG_S)
        self.await_all_good()
        self.flock.await_votes()
        processes = list_descendants(home.instances("six")["six.0"]["pid"])
        self.registry.stop()
        home.kill()
        self.flock.inside("ap", "ip", "link", "set", f"port-{home.name}", "down")
        eventually(lambda: self.home("six") is other, other.headline, LONG_S)
        self.assertEqual([pid for pid in processes if Path(f"/proc/{pid}/root").exists()], [])
        self.expect("six", "/cgi-bin/notes", "a\n")


class Fire(ImageTest):
    def test_owners_and_modes_reach_a_new_cluster(self) -> None:
        disk = recovery_lab.plug_in_disk(self)
        self.image("add", "notes", self.registry.push("notes:1", images.under_s6()))
        self.add("notes", "a")
        folders = ("/config/odd", "/srv/odd")
        odd = [self.sh("notes", f"mkdir -p {folder}; cd {folder}; {MAKE_ODD}; {LIST_ODD}")
               for folder in folders]
        self.shell("data", "move", "notes", "pi2")
        sheet = self.shell("add", "offsite", f"usb:{recovery_lab.LABEL}").stdout
        recovery_lab.cheapen_key(disk / "covey", sheet)
        self.shell("offsite", "backup")
        recovery_lab.rebuild(self, ("attic", "cellar"))
        self.shell("restore", "--sheet", input=sheet)
        self.expect("notes", "/cgi-bin/notes", "a\n")
        self.assertEqual([self.sh("notes", f"cd {folder}; {LIST_ODD}") for folder in folders], odd)
        self.add("notes", "b")


if __name__ == "__main__":
    flock.main()
