"""64-bit images of WordPress, MariaDB and a program under s6 go through an update, failed updates,
a rollback and a new card, while clients write. A 32-bit system runs this too, as a Pi 4 would."""

import contextlib
import itertools
import threading
import xmlrpc.client
from collections.abc import Callable

import card_lab
import flock
import wordpress_images as images
from flock import eventually
from image_lab import HOST, OPEN, PLATFORMS, ImageTest

LONG_S = 8 * flock.WAIT_S
APPS = ("blog", "notes")
COMPOSE = f"""services:
  wordpress:
    image: http://{HOST}:{OPEN}/wordpress:${{WORDPRESS_VERSION}}
    restart: always
    ports: ["8080:80"]
    environment:
      WORDPRESS_DB_HOST: db
      WORDPRESS_DB_NAME: blog
      WORDPRESS_DB_USER: blog
      WORDPRESS_DB_PASSWORD: ${{DB_PASSWORD}}
    volumes: ["wordpress:/var/www/html"]
    depends_on: {{db: {{condition: service_healthy}}}}
  db:
    image: http://{HOST}:{OPEN}/mariadb:${{MARIADB_VERSION}}
    restart: always
    environment:
      MARIADB_DATABASE: blog
      MARIADB_USER: blog
      MARIADB_PASSWORD: ${{DB_PASSWORD}}
    volumes: ["db:/var/lib/mysql"]
    healthcheck: {{test: "mariadb-admin -h 127.0.0.1 ping", interval: 2s, start_period: 2m}}
volumes: {{wordpress: null, db: null}}
"""
ADMIN = ("ann", "made-up-password")
INSTALLATION = (f"weblog_title=Blog&user_name={ADMIN[0]}&admin_password={ADMIN[1]}&"
                f"admin_password2={ADMIN[1]}&admin_email=ann@blog.example")


class Writer(threading.Thread):
    """@write returns whether the app has confirmed a note."""

    def __init__(self, write: Callable[[str], bool]) -> None:
        super().__init__()
        self.write, self.confirmed, self.is_done = write, [], threading.Event()

    def run(self) -> None:
        for number in itertools.count():
            with contextlib.suppress(flock.NoAnswer):
                if self.write(f"note{number}"):
                    self.confirmed.append(f"note{number}")
            if self.is_done.wait(0.3):
                return

    def stop(self) -> None:
        self.is_done.set()
        self.join()

    def await_write(self) -> set[str]:
        """Returns all notes that were confirmed until one more was."""
        count = len(self.confirmed)
        eventually(lambda: len(self.confirmed) > count, "no write is confirmed", LONG_S)
        return set(self.confirmed)


class Flock(card_lab.Flock):
    card_size = "4G"


class WordPress(ImageTest):
    make = Flock

    def upload(self, note: str) -> bool:
        """WordPress stores a file in its own volume, and a row in MariaDB."""
        file = {"name": f"{note}.txt", "type": "text/plain", "bits": note.encode()}
        call = xmlrpc.client.dumps((1, *ADMIN, file), "wp.uploadFile")
        return f"/{note}.txt<" in self.get("blog", "/xmlrpc.php", "--data-binary", call)

    def post(self, note: str) -> bool:
        return self.get("notes", f"/cgi-bin/notes?{note}", "-d", "") == "added"

    def query(self, statement: str) -> list[str]:
        return self.sh("blog-db", f'mariadb -u blog -p"$MARIADB_PASSWORD" -Ne "{statement}" blog',
                       self.home("blog").name).split()

    def check(self, version: str) -> None:
        """All three programs have this version, take writes, and have each confirmed one."""
        uploaded, posted = (writer.await_write() for writer in self.writers)
        pi = self.home("blog").name
        self.assertEqual([self.get("blog", "/version"), self.sh("blog-db", "cat /version", pi),
                          self.get("notes")], [version] * 3)
        rows = self.query("SELECT REPLACE(post_title, '.txt', '') FROM wp_posts")
        files = self.sh("blog", "grep -rh note wp-content/uploads", pi).split()
        self.assertEqual([uploaded - set(rows), uploaded - set(files),
                          posted - set(self.notes("notes"))], [set()] * 3)

    def install(self) -> None:
        for name, make in (("wordpress", images.wordpress), ("mariadb", images.mariadb),
                           ("notebook", images.notebook)):
            for version in "123":
                self.registry.push(f"{name}:{version}", make(version, is_broken=version == "3"),
                                   PLATFORMS[images.WIDE])
        self.shell("timeout", "600")
        self.config("blog", "set", "WORDPRESS_VERSION=1", "MARIADB_VERSION=1", "DB_PASSWORD=a1b2")
        self.push("blog", {"compose.yaml": COMPOSE})
        self.assertIn("Success!",
                      self.get("blog", "/wp-admin/install.php?step=2", "-d", INSTALLATION))
        self.assertEqual(self.query("SELECT @@version_compile_machine LIKE '%64'"), ["1"])
        self.image("add", "notes", f"http://{HOST}:{OPEN}/notebook:1", "--user", "1000:1000")

    def fail_after_migrating(self, app: str, *command: str) -> None:
        done = self.shell(*command, check=False, input="")
        self.assertNotEqual(done.returncode, 0, done.stderr)
        self.assertIn(f"{app} has its files from before the update", done.stdout + done.stderr)
        self.check("2")
        self.shell("rollback", app)

    def find_migrated(self) -> set[str]:
        """The folders in which the failed versions have left their marks."""
        return {path.parent.name for pi in self.flock.pis
                for path in pi.state.glob("data/**/migrated")}

    def replace_card(self, failing: flock.Pi) -> None:
        """As docs/guides/replace-card.md says for a card that has become read-only."""
        other = self.flock.other(failing)
        card_lab.make_read_only(failing)
        eventually(lambda: all(self.home(app) is other for app in APPS), other.headline, LONG_S)
        eventually(lambda: f"node replace {failing.name}" in
                   self.shell("status", pi=other.name, check=False).stdout, other.headline)
        self.flock.power_off(failing)
        card_lab.replace(failing, Flock.card_size)
        self.flock.power_on(failing)
        self.flock.must(failing, "join", "-",
                        input=self.flock.must(other, "-q", "node", "replace", failing.name).stdout)

    def test_no_confirmed_write_is_lost(self) -> None:
        self.install()
        self.writers = [Writer(self.upload), Writer(self.post)]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.stop)
        self.check("1")

        self.config("blog", "set", "WORDPRESS_VERSION=2", "MARIADB_VERSION=2")
        self.image("update", "notes", ":2")
        self.check("2")

        self.fail_after_migrating("blog", "config", "blog", "set", "MARIADB_VERSION=3")
        self.fail_after_migrating("blog", "config", "blog", "set", "WORDPRESS_VERSION=3")
        self.fail_after_migrating("notes", "image", "update", "notes", ":3")
        self.assertEqual(self.find_migrated(), {"db", "wp-content", "config"})

        self.registry.stop()
        for app in APPS:
            self.shell("rollback", app)
        self.check("1")

        new = self.home("blog")
        self.replace_card(new)
        self.check("1")
        self.shell("data", "move", "--all", new.name)
        self.assertEqual([self.home(app) for app in APPS], [new, new])
        self.await_all_good()
        self.check("1")


if __name__ == "__main__":
    flock.main()
