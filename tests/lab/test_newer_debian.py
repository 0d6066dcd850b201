"""Pis with different Debian releases (docs/guides/newer-debian.md). Each Pi has an /etc/os-release
of its own here. package.newer_debian has the real systems and servers."""

import json
import re
import subprocess
import threading

import flock
from flock import CLUSTER, eventually, workload
from link_lab import PLAIN, PSQL, LinkTest
from test_secret import Flock

RELEASE = 'release=$(sed -n "s/^VERSION_ID=//p" /etc/os-release)\n'
# A server that opens only the files of its own release, and writes a line as it stops.
SERVER = RELEASE + """[ -e format ] || echo $release >format
[ "$(cat format)" = $release ] || { echo "error: the files are of another version" >&2; exit 1; }
echo "$release $(getconf LONG_BIT)" >.covey-debian
trap 'echo stopped >>rows; exit' TERM
touch rows /tmp/ready
sleep infinity & wait
"""
# Files in FAULTS make a hook fail or wait.
FAULT = """[ ! -e FAULTS/$1-fails ] || { echo "error: the $1 is broken" >&2; exit 1; }
while [ -e FAULTS/$1-waits ]; do sleep 0.1; done
"""
EXPORT = RELEASE + FAULT + '[ "$(cat format)" = $release ] && cp rows "$BACKUP_DIR"'
PREPARE = RELEASE + FAULT + "echo $release >format"
IMPORT = FAULT + 'cp "$BACKUP_DIR/rows" .'


class Pi(flock.Pi):
    def set_release(self, release):
        (self.folder / "os-release").write_text(f"ID=debian\nVERSION_ID={release}\n")

    def write_config(self, extra=""):
        super().write_config(extra)
        self.set_release(12)

    def inside(self, *command):
        cover = f'mount --bind {self.folder}/os-release /etc/os-release && exec "$@"'
        return super().inside("unshare", "--mount", "--propagation", "slave", "sh", "-c", cover,
                              "sh", *command)

    def upgrade_in_place(self, release):
        self.flock.power_off(self)
        self.set_release(release)
        self.flock.power_on(self)
        self.await_release(release)
        other = self.flock.other(self)
        eventually(lambda: self.member(other.name).get("state") == "alive" and
                   "debian" in self.member(other.name), self.headline)

    def await_release(self, release):
        other = self.flock.other(self)
        eventually(lambda: other.member(self.name).get("debian", {}).get("release") == release,
                   other.headline)


class Systems(Flock):
    make_pi = Pi


def hook(script, name, faults):
    return {"exec": {"command": ["sh", "-ec", script.replace("FAULTS", str(faults)), "sh", name]}}


def server(name, **spec):
    probe = {"exec": {"command": ["test", "-e", "/tmp/ready"]}, "periodSeconds": 1,
             "timeoutSeconds": 30}
    return workload(name, ["sh", "-ec", SERVER], data="keep", readinessProbe=probe,
                    **{"backup": {"suspend": True}, **spec})


class NewCardTest(flock.FlockTest):
    """pi2 has Debian 13, and has yet to join pi1."""

    make = Systems
    found = False

    @classmethod
    def prepare(cls):
        cls.faults = cls.flock.folder / "faults"
        cls.faults.mkdir()
        cls.pi2.set_release(13)
        cls.pi1.start()
        cls.pi2.start()
        cls.flock.must(cls.pi1, "init")

    @classmethod
    def join(cls):
        token = cls.flock.must(cls.pi1, "token", "create").stdout
        return cls.flock.must(cls.pi2, "join", "-", input=token).stderr

    @staticmethod
    def rows(pi, name="books"):
        return pi.state / f"instances/{name}.0/rows"

    def fault(self, name):
        (self.faults / name).touch()
        self.addCleanup((self.faults / name).unlink, missing_ok=True)
        return self.faults / name

    def expect_on(self, pi, name="books"):
        def is_there():
            found = pi.instances(name).get(f"{name}.0", {})
            return (found.get("node"), found.get("state")) == (pi.name, "ready")

        eventually(is_there, pi.headline, 2 * flock.WAIT_S)
        self.assertTrue(self.rows(pi, name).read_text().startswith("first\n"))

    def fails(self, pattern, *words):
        done = self.pi1.ctl(*words)
        self.assertNotEqual(done.status, 0, done.stdout)
        self.assertRegex(done.stderr, pattern)

    def pid(self, name):
        return self.pi1.instances(name)[f"{name}.0"]["pid"]

    def begin(self, until, *words):
        command = self.enterContext(subprocess.Popen(
            [flock.programs / "agentctl", "--socket", self.pi2.run / "agent.sock", "data", *words],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(command.kill)
        said = ""
        while until not in said and (line := command.stdout.readline()):
            said += line
        self.assertIn(until, said)
        return command


class Moves(NewCardTest):
    def built(self, name):
        return {f"apps/{name}/src/source": name, f"apps/{name}/{name}.yaml": flock.fixture(
            name, ["sh", "-c", "echo first >>~/rows; exec sleep infinity"], data="keep",
            backup={"suspend": True}, build=hook(FAULT, name, self.faults)["exec"])}

    def test_1_an_app_runs_on_until_the_new_pi_has_built_it(self):
        self.flock.push({"cluster.yaml": CLUSTER, **self.built("slow"), **self.built("broken"),
                         "apps/plain/plain.yaml":
                             server("plain", backup={"currentCopy": "always"})})
        for name in ("slow", "broken"):
            eventually(self.rows(self.pi1, name).exists, self.pi1.headline, 2 * flock.WAIT_S)
        self.flock.must(self.pi1, "wait", "settled")
        slow, broken = self.pid("slow"), self.pid("broken")
        waits = self.fault("slow-waits")
        self.fault("broken-fails")
        self.join()
        move = self.begin("Waiting for the packages and builds on pi2", "move", "slow", "pi2")
        self.assertEqual(self.pid("slow"), slow)
        waits.unlink()
        self.assertEqual(move.wait(), 0, move.stdout.read())
        self.expect_on(self.pi2, "slow")
        self.fails("pi2 cannot run it yet: .*Nothing has changed", "data", "move", "broken", "pi2")
        self.assertEqual(self.pid("broken"), broken)

    def test_2_the_move_of_a_drain_is_undone_when_the_drain_ends(self):
        self.rows(self.pi1, "plain").write_text("first\n")
        self.flock.apply({"apps/broken/broken.yaml": None, "apps/broken/src/source": None})
        self.flock.must(self.pi1, "drain")
        eventually(lambda: self.pi2.instances("plain").get("plain.0", {}).get("restarts", 0) >= 3,
                   self.pi2.headline, 2 * flock.WAIT_S)
        self.assertFalse(self.pi2.has_event("plain.0 does not start on pi2"))
        self.flock.must(self.pi1, "undrain")
        self.expect_on(self.pi1, "plain")


class Upgrade(NewCardTest):
    @classmethod
    def prepare(cls):
        super().prepare()
        cls.joined = cls.join()
        cls.flock.settle()
        hooks = {"prepare": hook(PREPARE, "prepare", cls.faults),
                 "export": hook(EXPORT, "export", cls.faults),
                 "import": hook(IMPORT, "import", cls.faults)}
        for spec in ({"nodeSelector": {"covey.dev/node": "pi1"}}, {}):
            cls.flock.apply({"cluster.yaml": CLUSTER,
                             "apps/books/books.yaml": server("books", dataFormat=hooks, **spec),
                             "apps/plain/plain.yaml": server("plain", **spec)})
        for name in ("books", "plain"):
            cls.rows(cls.pi1, name).write_text("first\n")

    def test_1_the_join_and_the_status_say_what_differs(self):
        self.assertIn("pi2 has Debian 13, and pi1 has Debian 12", self.joined)
        self.assertRegex(self.pi1.text("status"),
                         r"(?s)pi2 has Debian 13, and pi1 has Debian 12.*move --all --convert")

    def test_2_files_do_not_move_to_a_system_that_cannot_open_them(self):
        pid = self.pid("books")
        self.fails("is from Debian 12.*data move books pi2 --convert",
                   "data", "move", "books", "pi2")
        self.fails("nothing was moved.*data move --all --convert", "data", "move", "--all", "pi2")
        self.assertEqual(self.pid("books"), pid)

    def test_3_a_move_whose_program_does_not_start_is_undone(self):
        self.fails("does not start on pi2, so it runs on pi1 again", "data", "move", "plain", "pi2")
        self.expect_on(self.pi1, "plain")
        self.assertTrue(self.pi2.has_event("plain.0 does not start on pi2"))

    def test_4_a_failed_hook_leaves_the_old_folder_in_use(self):
        pid, fault = self.pid("books"), self.fault("prepare-fails")
        self.fails("the prepare is broken.*keeps its old folder",
                   "data", "move", "books", "--convert")
        self.assertEqual(self.pid("books"), pid)
        fault.unlink()
        for name in ("export", "import"):
            fault = self.fault(f"{name}-fails")
            self.fails(f"the {name} is broken.*keeps its old folder",
                       "data", "move", "books", "--convert")
            self.expect_on(self.pi1)
            fault.unlink()
        eventually(lambda: not (self.pi1.state / "instances/books.0.export").exists(),
                   "the export stays on the card")
        self.assertFalse((self.pi2.state / "data/staging/books.0").exists())

    def test_5_an_export_ends_before_its_server_starts_again(self):
        self.fault("export-waits")
        upgrade = self.begin("Exporting", "move", "books", "--convert")

        def exports():
            return [pid for name, pid in self.pi1.processes() if name == "books.0.export"]

        eventually(exports, "the export does not run")
        self.pi1.kill()
        self.pi1.start()
        self.assertNotEqual(upgrade.wait(), 0)
        self.expect_on(self.pi1)
        self.assertEqual(exports(), [])

    def test_6_a_power_cut_during_the_import_goes_back(self):
        waits = self.fault("import-waits")
        self.begin("Importing", "move", "books", "--convert")
        for pi in self.flock.pis:
            eventually(lambda pi=pi: re.search(
                "^.*the data of books.0 is being upgraded to Debian 13 on pi2(?s:.*)Next: +Wait",
                pi.text("status")), lambda pi=pi: pi.text("status"))
            self.assertNotIn("--convert", pi.text("status"))
        self.flock.power_off(self.pi2)
        waits.unlink()
        self.expect_on(self.pi1)
        self.flock.power_on(self.pi2)
        self.flock.settle()

    def test_7_the_upgrade_keeps_the_last_write_and_the_old_folder(self):
        written = self.rows(self.pi1).read_text() + "stopped\n"
        said = self.flock.must(self.pi1, "data", "move", "books", "--convert").stdout
        self.assertIn("books.0 was upgraded to Debian 13 and is ready on pi2", said)
        self.assertEqual(self.rows(self.pi2).read_text(), written)
        newest = max((self.pi1.state / "data/aside/books.0").glob("*/rows"))
        self.assertEqual(newest.read_text(), written)
        self.assertIn("Nothing was changed",
                      self.flock.must(self.pi1, "data", "move", "books", "--convert").stdout)
        self.fails("is from Debian 13.*Write Debian 13 to a new card",
                   "data", "move", "books", "pi1")
        self.fails("is from Debian 13", "data", "move", "books", "pi1", "--convert")
        folder = re.findall(r"aside-\d+", self.pi1.text("data", "list", "books"))[0]
        self.fails(f"is from Debian 12.*{folder} --node pi1", "restore", "books", folder)

        self.flock.must(self.pi1, "restore", "books", folder, "--node", "pi1")
        self.expect_on(self.pi1)
        self.assertEqual(self.rows(self.pi1).read_text(), written)
        self.flock.must(self.pi1, "data", "move", "books", "--convert")

    def test_8_a_pi_that_was_upgraded_in_place_has_the_other_one_export(self):
        self.flock.apply({"apps/plain/plain.yaml": None})
        self.assertRegex(self.pi1.text("status"), "No app has its data on pi1.*node replace pi1")
        self.flock.power_off(self.pi1)
        eventually(lambda: re.search("(?s)pi1 is not responding.*node replace pi1",
                                     self.pi2.text("status")), self.pi2.headline)
        self.flock.power_on(self.pi1)
        self.pi2.upgrade_in_place(14)
        eventually(lambda: re.search("(?s)books.0 does not start.*Next: .*--convert",
                                     self.pi1.text("status")), self.pi1.headline)
        self.fails("is intact, but only Debian 13 can open it",
                   "data", "move", "--all", "--convert")
        self.pi1.upgrade_in_place(13)
        self.assertIn("upgraded to Debian 14 and is ready on pi2",
                      self.flock.must(self.pi1, "data", "move", "--all", "--convert").stdout)
        self.expect_on(self.pi2)


class Pair(LinkTest):
    """PostgreSQL has the same version on both systems here, so the pair outlives their change."""

    make = Systems

    def insert_until(self, stop, acknowledged):
        number = 0
        while not stop.is_set():
            number += 1
            # psql would wait for minutes for an address that no Pi holds.
            said = self.inside("shop", f'timeout 10 {PSQL} -qAtXw "$DATABASE_URL" '
                                       f'-c "INSERT INTO notes VALUES ({number}) RETURNING n"')
            if said == str(number):
                acknowledged.append(number)

    def test_no_acknowledged_row_is_lost_and_dumps_go_on(self):
        self.shell("add", "postgres", "--for", "shop")
        refusal = self.flock.folder / "refusal"  # with it, the server does not start on Debian 13
        self.configure_server(json.dumps({"command": ["sh", "-ec", RELEASE + (
            f'[ $release = 12 ] || [ ! -e {refusal} ]; exec sh "$CONFIG_DIR/pair.sh" run')]}))
        self.push("shop", PLAIN)
        self.sql("shop", "CREATE TABLE notes (n int)")
        self.await_pair()
        new = getattr(self.flock, self.pi1.status()["pairs"][0]["standby"])
        old = self.flock.other(new)
        new.upgrade_in_place(13)
        self.await_pair()

        self.shell("data", "backup", "postgres")
        copies = old.items_of("data", "list", "postgres")[0]["copies"]
        self.assertEqual({copy["node"] for copy in copies[:2]}, {"pi1", "pi2"})
        self.assertEqual(old.items_of("data", "list", "postgres")[0]["dumpNode"], old.name)

        stop, acknowledged = threading.Event(), []
        writer = threading.Thread(target=self.insert_until, args=(stop, acknowledged))
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        eventually(lambda: acknowledged, "no row is written")
        refusal.touch()
        self.refused(f"so it runs on {old.name} again", "data", "move", "postgres", "--convert")
        refusal.unlink()
        said = self.shell("data", "move", "postgres", "--convert").stdout
        before = len(acknowledged)
        eventually(lambda: len(acknowledged) > before + 1, new.headline)
        stop.set()
        writer.join()
        self.assertIn(f"is ready on {new.name}", said)
        stored = map(int, re.findall(r"\d+", self.sql("shop", "TABLE notes")))
        self.assertEqual(set(acknowledged) - set(stored), set())
        self.shell("restore", "postgres", "--verify")


if __name__ == "__main__":
    flock.main()
