"""docs/reference/databases.md with Redis and RabbitMQ."""

import flock
from link_lab import PLAIN, LinkTest

# Sends a message, and prints the length of the queue.
PUBLISH = """import pika, sys
channel = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()
channel.confirm_delivery()
channel.queue_declare("jobs", durable=True)
channel.basic_publish("", "jobs", "job", pika.BasicProperties(delivery_mode=2))
print(channel.queue_declare("jobs", passive=True).method.message_count)
"""


class Queues(LinkTest):
    def redis(self, app: str, command: str) -> str:
        return self.inside(app, f"redis-cli --no-auth-warning -u $REDIS_URL {command}")

    def publish(self, app: str, url: str = "$AMQP_URL") -> str:
        return self.inside(app, f"/usr/bin/python3 publish {url}")

    def test_redis(self) -> None:
        for app in ("one", "two"):
            self.shell("add", "redis", "--for", app)
            self.push(app, PLAIN)
            self.assertEqual(self.redis(app, "incr visits"), "1")
        dump = self.db_with_bytes("export", "one", "--in", "redis").stdout
        self.redis("one", "incr visits")
        self.shell("data", "backup", "redis-one")
        backup = self.pi1.newest_copy("redis-one")
        self.redis("one", "incr visits")
        self.assertIn(b"not a complete RDB file",
                      self.db_with_bytes("import", "one", "--in", "redis", dump=dump[:-9]).stderr)
        self.db_with_bytes("import", "one", "--in", "redis", dump=dump).check_returncode()
        self.shell("restart", "redis-one")
        self.assertEqual(self.db("open", "one", "--in", "redis", input="get visits\n").stdout,
                         "1\n")
        self.refused("add --yes", "db", "import", "one", "--in", "redis")
        for words, visits in (("restore one --undo", "3"),
                              (f"restore one {backup} --only redis", "2"),
                              ("restore one --undo", "3"), (f"restore redis-one {backup}", "2")):
            self.shell(*words.split())
            self.assertEqual(self.redis("one", "get visits"), visits, words)
        self.refused("restore redis-one --undo", "restore", "one", "--undo")
        self.assertRegex(self.db("list").stdout, r"two +redis .*B +REDIS_URL")
        self.assertRegex(self.shell("add").stdout, "redis-two +added")
        self.assertIn("nothing was changed", self.shell("add", "redis-two", "--update").stderr)
        self.assertIn("destroy redis-two", self.db("unlink", "two", "--in", "redis").stderr)

    def test_rabbitmq(self) -> None:
        pids = set()
        for app in ("shop", "my-blog"):
            self.push(app, {**PLAIN, "publish": PUBLISH})
            self.shell("add", "rabbitmq", "--for", app)
            self.assertEqual(self.publish(app), "1")
            pids |= self.pids("rabbitmq")
        self.assertEqual(len(pids), 1)
        self.assertIn("NOT_ALLOWED", self.publish("shop", "${AMQP_URL%/*}/app_my_blog"))
        url = self.inside("my-blog", "echo $AMQP_URL")
        self.db("unlink", "my-blog", "--in", "rabbitmq")
        self.assertIn("ACCESS_REFUSED", self.publish("shop", url))
        self.assertIn("jobs\t1", self.db("open", "my-blog", "--in", "rabbitmq").stdout)
        self.refused("no dumps", "db", "export", "shop", "--in", "rabbitmq")
        self.db("remove", "my-blog", "--in", "rabbitmq", "--yes")
        self.assertNotIn("my-blog", self.db("list").stdout)
        self.assertEqual(self.publish("shop"), "2")

    def test_rabbitmq_of_an_older_catalogue(self) -> None:
        """Its reload hook fails, as that of 0.5 does on Debian 13."""
        older = self.flock.folder / "agentctl"
        older.write_bytes((flock.programs / "agentctl").read_bytes().replace(
            b"reload) reload ;;", b"reload) exit 1 ;;"))
        older.chmod(0o755)
        self.shell("add", "rabbitmq")
        flock.run(older, "--socket", self.pi1.run / "agent.sock", "add", "rabbitmq", "--update")
        self.push("mail", {**PLAIN, "publish": PUBLISH})
        self.assertIn("First run: add rabbitmq --update",
                      self.shell("add", "rabbitmq", "--for", "mail", check=False).stderr)
        self.shell("add", "rabbitmq", "--update")
        self.shell("add", "rabbitmq", "--for", "mail")
        self.assertEqual(self.publish("mail"), "1")


if __name__ == "__main__":
    flock.main()
