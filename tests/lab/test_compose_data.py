"""A service writes each number to PostgreSQL, then to Redis, then to a file, without pause. Any
copy of the app must have all three as they were at one instant. The cases build on each other."""

import re
from pathlib import Path

import debian_images as images
import flock
from flock import eventually
from image_lab import ImageTest

COMPOSE = """
services:
  writer:
    image: {postgres}
    entrypoint: [sh, /write.sh]
    volumes: ["./write.sh:/write.sh:ro", "files:/files"]
    ports: ["80:80"]
    stop_signal: SIGKILL
    depends_on: [db, redis]
  db: {{image: "{postgres}", volumes: ["./pgdata:/var/lib/postgresql/data"]}}
  redis:
    image: {redis}
    command: redis-server --protected-mode no --appendonly yes --appendfsync always
volumes: {{files: }}
"""
# /start has the three numbers with which it has begun.
WRITE = """set -e
sql() { psql -h db -U postgres -qAtc "$1"; }
sql 'create table if not exists numbers (n int primary key)'
until [ "$(redis-cli -h redis ping)" = PONG ]; do :; done
touch /files/numbers /tmp/index.html
n=$(sql 'select coalesce(max(n), 0) from numbers')
in_file=$(sed -n '$p' /files/numbers | grep . || echo 0)
echo $n $(redis-cli -h redis incrby n 0) $in_file >/tmp/start
redis-cli -h redis set n $n >/dev/null
echo $n >>/files/numbers
ln -sf /files/numbers /tmp/numbers
httpd -p 80 -h /tmp
while n=$((n + 1)); do
    sql "insert into numbers values ($n)"
    redis-cli -e -h redis set n $n >/dev/null
    echo $n >>/files/numbers
done
"""
ROUNDS = 3
LONG_S = 6 * flock.WAIT_S


def has_number(copy: Path, number: int) -> bool:
    """Whether the complete one of a current copy's two folders has it."""
    try:
        complete = "ab"[int((copy / "info").read_text().split()[7])]
        return str(number) in (copy / complete / "volumes/files/numbers").read_text().split()
    except FileNotFoundError:
        return False


class Ledger(ImageTest):
    def read_last(self) -> int:
        return int(self.get("ledger", "/numbers").split()[-1])

    def await_writes(self) -> int:
        before = eventually(lambda: self.read_last() + 1, "the writer does not answer", LONG_S)
        eventually(lambda: self.read_last() > before + 5, "the writer does not write")
        return self.read_last()

    def await_copied_writes(self, holder: flock.Pi) -> int:
        last = self.await_writes()
        eventually(lambda: has_number(holder.state / "data/current/ledger.0", last),
                   holder.headline, LONG_S)
        return last

    def assert_one_instant(self) -> int:
        self.home("ledger")
        start = eventually(lambda: self.get("ledger", "/start", "--fail"), "there is no start",
                           LONG_S)
        database, redis, file = map(int, start.split())
        self.assertTrue(database >= redis >= file >= database - 1, start)
        return database

    def test_1_the_push_mentions_the_cluster_s_own_database(self) -> None:
        compose = COMPOSE.format(postgres=self.registry.push("postgres:1", images.postgres()),
                                 redis=self.registry.push("redis:1", images.redis()))
        said = self.push("ledger", {"compose.yaml": compose, "write.sh": WRITE})
        self.assertIn("Covey's own PostgreSQL fails over without loss", said)
        self.assertEqual(self.assert_one_instant(), 0)

    def test_2_each_restore_point_is_of_one_instant(self) -> None:
        for _ in range(ROUNDS):
            before = self.await_writes()
            self.shell("data", "backup", "ledger")
            listed = self.shell("restore", "ledger", "--list").stdout
            self.await_writes()
            self.shell("restore", "ledger", re.search(r"\d+T\d+Z", listed)[0])
            self.assertGreaterEqual(self.assert_one_instant(), before)

    def test_2b_one_file_comes_back_by_its_path_in_the_container(self) -> None:
        self.sh("ledger", "echo kept >/files/note; echo kept >/etc/note")
        self.shell("data", "backup", "ledger")
        point = re.search(r"\d+T\d+Z", self.shell("restore", "ledger", "--list").stdout)[0]
        self.sh("ledger", "rm /files/note /etc/note")
        for path in ("/files/note", "/etc/note"):
            self.shell("restore", "ledger", point, "--file", path)
            self.assertEqual(self.sh("ledger", f"cat {path}"), "kept")
        self.assertIn("write volumes/VOLUME/PATH", self.shell(
            "restore", "ledger", point, "--file", "/data/other", check=False).stderr)

    def test_3_a_move_loses_nothing(self) -> None:
        other = self.flock.other(self.home("ledger"))
        self.await_copied_writes(other)  # a move does not wait long for the first, whole copy
        before = self.await_writes()
        self.shell("data", "move", "ledger", other.name)
        self.assertGreaterEqual(self.assert_one_instant(), before)
        self.assertIs(self.home("ledger-db"), other)

    def test_4_all_services_start_from_the_copy_of_a_dead_pi(self) -> None:
        self.shell("settings", "ledger", "set", "backup.failoverAfterSeconds=30")
        dead = self.home("ledger")
        other = self.flock.other(dead)
        before = self.await_copied_writes(other)
        self.await_all_good()
        self.flock.await_votes()
        self.registry.stop()
        self.flock.power_off(dead)
        eventually(lambda: self.home("ledger") is other, other.headline, LONG_S)
        self.assertGreaterEqual(self.assert_one_instant(), before)
        self.await_writes()
        self.assertEqual(list(other.state.glob("data/current/*/?/containers/*/app/tmp/start")), [])


if __name__ == "__main__":
    flock.main()
