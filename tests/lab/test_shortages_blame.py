"""docs/reference/shortages.md: who is stopped for space that is not in an app's own named files."""

import contextlib
import os
import shutil
import subprocess

import flock
from flock import eventually
from link_lab import MIGRATES, PSQL, LinkTest
from shortage_lab import LARGEST, MIB, STOPPED, CardTest

SHOP_STOPPED = "shop is stopped because its database was filling the disk"
# One statement that writes about 3 MB a second, and would fill the card.
INSERT = ("INSERT INTO events SELECT repeat('x', 1500) FROM generate_series(1, 1000000) AS i "
          "WHERE i % 200 > 0 OR pg_sleep(0.1) IS NOT NULL")


def leave_free(pi, mib):
    flock.run("fallocate", "-l", shutil.disk_usage(pi.state).free - mib * MIB, pi.state / "ballast")


class Files(CardTest):
    def test_1_a_deleted_file_counts_while_it_is_open(self):
        pi = self.deploy(1, "backup: null")
        for count, folder in enumerate(("~", "."), 1):
            size = shutil.disk_usage(pi.state).free - 60 * MIB
            self.start(f"exec 3>{folder}/gone; rm {folder}/gone; fallocate -l {size} /dev/fd/3; "
                       "sleep 1d")
            eventually(lambda count=count: len(pi.has_event("resolved", STOPPED)) == count,
                       pi.events)
            self.expect("guest", "/", "up")
            self.flock.settle()

    def test_2_writable_paths_count_for_no_app_even_if_one_says_so(self):
        pi = self.find_pi()
        outside = pi.state / "outside"
        outside.mkdir()
        outside.chmod(0o777)
        self.configure(1, f"backup: null, securityContext: {{writablePaths: [{outside}]}}")
        self.inside("echo welcome ../../outside > ~/.covey-databases")
        processes = pi.processes()
        for name, left_mib in ("first", 150), ("second", 60):
            size = shutil.disk_usage(pi.state).free - left_mib * MIB
            self.assertEqual(self.inside(f"fallocate -l {size} {outside}/{name}"), "")
        eventually(lambda: "nearly full" in pi.text("status"), pi.headline)
        self.assertNotIn("is stopped", pi.text("status"))
        self.assertEqual(pi.processes(), processes)
        for file in outside.iterdir():
            file.unlink()

    def test_3_a_server_is_named_and_not_stopped(self):
        pi = self.find_pi()
        self.configure(1, "backup: null, oomScoreAdjust: -500")
        stops = pi.has_event(STOPPED)
        self.take(pi, "rows", 60)
        eventually(lambda: LARGEST in pi.text("status"), pi.headline)
        self.assertEqual(self.get("guest", "/"), "up")
        self.assertEqual(pi.has_event(STOPPED), stops)


class Postgres(CardTest, LinkTest):
    def query(self, statement):
        return self.db("open", "shop", "--", "-qAt", input=statement).stdout.strip()

    def test_1_an_app_with_files_is_stopped_while_postgres_takes_writes(self):
        self.shell("add", "postgres", "--for", "shop")
        self.await_pair()
        self.push("shop", MIGRATES)
        pi = self.deploy(1, "backup: null")
        servers = self.pids("postgres")
        size = shutil.disk_usage(pi.state).free - 60 * MIB
        with contextlib.suppress(flock.NoAnswer):
            self.get("guest", "/", "-H", f"Run: fallocate -l {size} ~/large")
        self.await_stop(pi)
        self.query("INSERT INTO notes VALUES ('kept')")
        self.assertEqual(self.query("SELECT * FROM notes"), "kept")
        self.assertEqual(self.pids("postgres"), servers)
        self.shell("run", "guest", "sh", "-c", "rm ~/large", input="")
        self.expect("guest", "/", "up")

    def fill_database(self, pi):
        """By a one-off command on @pi, until that is stopped."""
        done = flock.run(*pi.inside(
            flock.programs / "agentctl", "--socket", pi.run / "agent.sock", "one-off", "shop", "sh",
            "-c", f'{PSQL} "$DATABASE_URL" -c "{INSERT}"'), stdin=subprocess.DEVNULL, check=False)
        self.assertIn("because it was filling the disk", done.stderr)
        inserts = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'INSERT%'"
        eventually(lambda: self.query(inserts) == "0", "the statement goes on")

    def test_2_an_app_is_stopped_for_its_database_on_the_other_pi(self):
        (instance,) = self.pi1.instances("shop").values()
        pi = getattr(self.flock, instance["node"])
        full = self.flock.other(pi)
        others = self.pids("postgres", "guest")
        self.query("CREATE TABLE events (body text)")
        leave_free(full, 110)
        self.fill_database(pi)
        eventually(lambda: SHOP_STOPPED in pi.headline(), pi.headline)
        self.assertIn(f"ssh covey@{full.name}.local db open shop", pi.text("status"))
        eventually(lambda: not os.path.exists(f"/proc/{instance['pid']}"), "the app still runs")
        self.assertRegex(self.db("list").stdout, r"shop +postgres .*\d+ MB")
        self.assertEqual(self.query("TRUNCATE events; SELECT * FROM notes"), "kept")
        self.assertEqual(self.pids("postgres", "guest"), others)

        # The server's log keeps its size, so the card is still nearly full.
        self.await_saved(full, True, "database/shop")
        full.kill()
        full.start()
        eventually(lambda: SHOP_STOPPED in full.headline(), full.headline)
        eventually(lambda: "filling the disk" in full.text("apps"), full.headline)
        self.shell("restart", "shop")
        self.expect("shop", "/echo%20up", "up")
        (full.state / "ballast").unlink()

    def test_3_the_database_for_undo_is_listed_and_can_be_dropped(self):
        self.db("import", "shop", input="CREATE TABLE notes (note text);")
        self.assertRegex(self.db("list").stdout, r"\d+ kB \+ \d+ kB for undo")
        self.query('DROP DATABASE "app_shop.previous"')
        self.assertNotIn("undo", self.db("list").stdout)

    def test_4_a_returning_primary_makes_no_copy_that_would_fill_its_card(self):
        self.flock.await_votes()
        self.await_pair()
        old = getattr(self.flock, self.pi1.status()["pairs"][0]["primary"])
        new = self.flock.other(old)
        self.flock.power_off(old)
        eventually(lambda: new.status()["pairs"][0]["primary"] == new.name, new.headline)
        (old.state / "instances/postgres.0/data/standby.signal").touch()  # so it is not rewound
        shutil.chown(old.state / "instances/postgres.0/data/standby.signal", "postgres")
        leave_free(old, 85)
        self.flock.power_on(old)
        eventually(lambda: "a copy of the primary needs" in new.text("status"), new.headline)
        (old.state / "ballast").unlink()
        self.await_pair()


if __name__ == "__main__":
    flock.main()
