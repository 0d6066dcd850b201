"""The write probes of docs/reference/updates.md, with the catalogue's servers."""

import re
import shlex
import subprocess

import flock
from flock import eventually
from link_lab import PLAIN, PSQL, LinkTest
from test_links_queues import PUBLISH

# The catalogue's periods would make each case a minute longer.
OFTEN = ("apiVersion: covey.dev/v1\nkind: Settings\nspec:\n  workloads:\n"
         "    %s: {writeProbe: {periodSeconds: 1}}\n")


class Writes(LinkTest):
    def link(self, entry: str, app: str, server: str, *options: str) -> None:
        self.push(app, PLAIN)
        self.shell("add", entry, "--for", app, *options)
        self.pull()
        self.flock.write({f"apps/{server}/settings.yaml": OFTEN % server})
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")

    def findings(self) -> list[str]:
        return [finding["message"] for finding in self.pi2.status()["findings"]
                if finding["code"] == "ServerTakesNoWrites"]

    def check_reported(self, server: str, app: str, reason: str) -> None:
        eventually(lambda: any(reason in message for message in self.findings()),
                   self.pi2.headline)
        done = self.shell("status", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(f"{server} takes no writes: {reason}", done.stdout)
        self.assertIn(f"{app} cannot write to its database or broker", done.stdout)

    def await_end(self) -> None:
        eventually(lambda: not self.findings(), self.pi2.headline)

    def check_one_read_only_database(self) -> None:
        def alter(statement: str) -> None:
            self.db("open", "shop", input=f"SET {setting} = off;\nALTER {statement};\n")

        def expect(words: str) -> None:
            eventually(lambda: words in self.pi2.ctl("status", "shop").stdout,
                       lambda: self.pi2.ctl("status", "shop").stdout)

        setting = "default_transaction_read_only"
        alter(f"DATABASE app_shop SET {setting} = on")
        expect("the database of shop is read-only")
        said = self.shell("status", pi="pi2", check=False).stdout
        self.assertIn("shop cannot write to its database or broker", said)
        self.assertNotIn("postgres takes no writes", said)
        self.assertIn("is read-only", self.shell("events", "shop").stdout)
        self.db("open", "shop", input=re.search("BEGIN .*?COMMIT;", " ".join(said.split()))[0])
        expect("is healthy")
        alter(f"ROLE app_shop SET {setting} = on")
        expect("the database of shop is read-only")
        alter(f"ROLE app_shop IN DATABASE app_shop SET {setting} = off")  # the narrowest one wins
        expect("is healthy")

    def test_a_full_redis(self) -> None:
        self.link("redis", "cache", "redis-cache")
        before = self.pids("redis-cache", "cache")
        cli = "redis-cli --no-auth-warning -u $REDIS_URL"
        for key in ("a", "b"):
            self.inside("cache", f"{cli} setrange {key} 60000000 x")
        self.assertIn("OOM", self.inside("cache", f"{cli} set c x"))
        self.check_reported("redis-cache", "cache", "it has reached its maxmemory")
        self.inside("cache", f"{cli} del a b")
        self.await_end()
        self.assertEqual(self.inside("cache", f"{cli} dbsize"), "0")
        self.assertEqual(self.pids("redis-cache", "cache"), before)

    def test_rabbitmq_with_an_alarm(self) -> None:
        def control(words: str) -> None:
            node = self.pi1.app("rabbitmq")["instances"][0]["node"]
            pi = self.pi1 if node == "pi1" else self.pi2
            # Its tool connects to 127.0.0.1, so it must run in the network of that Pi.
            flock.run(*pi.inside(flock.programs / "agentctl", "--socket", pi.run / "agent.sock",
                                 "exec", "rabbitmq", "--", "sh", "-c",
                                 f"sh $CONFIG_DIR/rabbitmq.sh ctl {words}"))

        self.link("rabbitmq", "mail", "rabbitmq")
        before = self.pids("rabbitmq", "mail")
        control("set_vm_memory_high_watermark 0.0001")
        self.check_reported("rabbitmq", "mail", "it has an alarm for memory")
        control("set_disk_free_limit 1000000GB")
        self.check_reported("rabbitmq", "mail", "it has an alarm for its disk")
        control("set_vm_memory_high_watermark 0.6")
        control("set_disk_free_limit 1MB")
        self.await_end()
        self.assertEqual(self.pids("rabbitmq", "mail"), before)

        self.config("rabbitmq", "set", "QUEUE_GROWTH_SECONDS=1", "QUEUE_GROWTH_MESSAGES=2")
        self.push("mail", {"publish": PUBLISH})

        def is_shown() -> bool:
            self.inside("mail", "/usr/bin/python3 publish $AMQP_URL")
            page = self.flock.inside("pi2", "curl", "-s", "http://127.0.0.1:8800/").stdout
            return "the queue jobs in app_mail only grows" in page

        eventually(is_shown, self.pi2.headline)
        control("purge_queue --vhost app_mail jobs")
        eventually(lambda: "only grows" not in self.pi2.headline(), self.pi2.headline)

    def test_a_pair_that_is_read_only_or_has_no_connection_left(self) -> None:
        def alter(statement: str) -> None:
            primary = self.pi1.status()["pairs"][0]["primary"]
            pi = self.pi1 if primary == "pi1" else self.pi2
            pi.text("exec", "postgres", "--", "sh", "-c",
                    f'{PSQL} -h /tmp -p $PORT postgres -c "{statement}" '
                    '-c "SELECT pg_reload_conf()"')

        self.link("postgres", "shop", "postgres")
        self.await_pair()
        before = self.pids("postgres", "shop")
        alter("ALTER SYSTEM SET default_transaction_read_only = on")
        self.check_reported("postgres", "shop", "it is read-only")
        self.assertEqual(len(self.findings()), 1)  # the standby is not named
        alter("ALTER SYSTEM RESET default_transaction_read_only")
        self.await_end()

        self.check_one_read_only_database()

        alter("ALTER ROLE app_shop CONNECTION LIMIT -1")
        # The clients end with their command, so it runs until the report is there. The probe takes
        # a connection too, and a client that is refused meanwhile must ask again.
        clients = (f"for i in $(seq 100); do until {PSQL} $DATABASE_URL -c 'SELECT pg_sleep(900)'; "
                   "do sleep 1; done >/dev/null 2>&1 & done; read -r line")
        with subprocess.Popen([self.ssh, "covey@pi1", f"run shop sh -c {shlex.quote(clients)}"],
                              stdin=subprocess.PIPE):
            eventually(lambda: any("all its 97" in message for message in self.findings()),
                       self.pi2.headline, 3 * flock.WAIT_S)
            self.check_reported("postgres", "shop", "all its 97 connections are in use")
        alter("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app_shop'")
        self.await_end()
        self.assertEqual(self.pids("postgres", "shop"), before)


if __name__ == "__main__":
    flock.main()
