"""An app that Covey cannot start by itself gets there by the commands that its push names."""

import re
import shlex

import flock
from app_lab import SERVER, AppTest, server
from flock import eventually

NEEDY = 'import os\nos.environ["SHOP_KEY"], open("built"), open("config.ini")\n'
WORKER = "processes.mail=printenv MAILBOX && exec sleep infinity"


class Remedies(AppTest):
    @classmethod
    def prepare(cls) -> None:
        cls.let_sandbox_see_agentctl()

    def set(self, app: str, *words: str, succeeds: bool = True) -> str:
        done = self.shell("settings", app, "set", *words, check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stderr)
        return done.stderr

    def test_1_from_a_refusal_to_a_running_app(self) -> None:
        said = self.push("shop", {"a/b/serve": NEEDY + SERVER.format(version="v1")}, succeeds=False)
        self.assertIn("""ssh covey@pi1.local settings shop set "processes.web='COMMAND'""", said)
        self.set("shop", "processes.web=python3 serve", "source.folder=a/b", "source.build=false")
        self.assertRegex(self.push("shop", None, pi="pi2", succeeds=False),
                         '(?s)whole log: ssh covey@pi2.local builds .*help settings')
        self.assertIn("has no folder c", self.set("shop", "source.folder=c", succeeds=False))
        said = self.set("shop", "source.build=touch built", succeeds=False)
        self.assertRegex(said, r"(?s)config shop seal SHOP_KEY.*is: python3 serve.*help settings")
        self.assertLessEqual(said.count("ssh covey@"), 3, said)
        self.assertIn("processes.TYPE", self.shell("help", "settings").stdout)
        self.shell("files", "shop", "put", "config.ini", input="a = 1")
        self.config("shop", "seal", "SHOP_KEY", input="key")
        self.expect("shop", "/SHOP_KEY", "v1 key")

    def test_2_a_worker_outlasts_its_failure_and_a_rollback(self) -> None:
        said = self.push("blog", {"Procfile": "web: python3 serve", **server("v1")})
        # Indented lines are the build's output, or say that something takes long.
        self.assertLessEqual(len(re.findall(r"covey: \S", said)), 8, said)
        self.push("blog", server("v2"))
        self.assertNotIn("README", self.set("blog", WORKER, succeeds=False))
        self.config("blog", "set", "MAILBOX=inbox")
        eventually(lambda: "inbox" in self.shell("logs", "blog-mail").stdout, "no worker runs")
        self.shell("rollback", "blog")
        self.expect("blog", "/MAILBOX", "v1 inbox")
        self.assertIn("blog-mail", self.in_cluster("show", "main:apps/blog/blog.yaml"))
        self.shell("settings", "blog", "unset", "processes.mail")
        self.assertNotIn("blog-mail", self.in_cluster("show", "main:apps/blog/blog.yaml"))

    def test_3_a_submodule_is_left_out_on_request(self) -> None:
        theme = self.commit("theme", {"style.css": "blue"})
        self.flock.git("-c", "protocol.file.allow=always", "submodule", "add", theme, "a/theme",
                       folder=self.commit("site", {"index.html": "one"}))
        self.assertIn("site set source.submodules=skip", self.push("site", {}, succeeds=False))
        self.set("site", "source.submodules=skip")
        self.push("site", None)
        self.expect("site", "/", "one")

    def test_4_an_app_with_only_a_job(self) -> None:
        self.set("report", "processes.web=null", "jobs.main.schedule=@yearly",
                 "jobs.main.command=sh write")
        self.push("report", {"write": "printf done >result"})
        self.shell("cron", "run", "report-main", "--wait")
        self.assertEqual(self.shell("run", "report", "cat", "result").stdout, "done")
        self.assertIn("under these names: report-main", self.shell("logs", "report").stderr)
        said = self.push("report", {"write": "true"})
        self.assertNotRegex(said, "warning|note:|untried|probe|not applied")

    def test_4_the_pages_that_a_job_writes_are_served_as_advised(self) -> None:
        said = self.push("pages", {"Procfile": "web: false", "out/index.html": "old"},
                         succeeds=False)
        guide = (flock.ROOT / re.search(r"docs/\S+\.md", said)[0]).read_text()
        advice = re.search(r"pages that it writes \| `(.*)`", guide)[1].replace("shop", "pages")
        # The user's shell removes the outer quotes, and ssh joins the words.
        flock.run("sh", "-c", f"{self.ssh} covey@pi1 {advice.replace('FOLDER', 'out')}")
        self.set("pages", "jobs.main.schedule=@yearly",
                 "jobs.main.command=printf new >out/index.html")
        self.shell("cron", "run", "pages-main", "--wait")
        self.expect("pages", "/", "new")

    def test_5_an_app_that_expects_redis_on_localhost(self) -> None:
        self.set("queue", "packages=redis-server", "processes.redis=redis-server --bind 127.0.0.1",
                 "readinessProbe.httpGet=null", "readinessProbe.tcpSocket={port: http}")
        self.push("queue", {"Procfile": "web: redis-cli ping && python3 serve", **server("v1")})
        self.expect("queue", "/A", "v1 None")

    def test_6_a_new_package_reaches_the_running_program(self) -> None:
        self.push("wiki", {"Procfile": "web: RUN=$$ exec python3 serve", **server("v1")})
        self.expect("wiki", "/A", "v1 None")
        before = self.get("wiki", "/RUN")
        self.set("wiki", "packages=git")
        self.assertRegex(self.get("wiki", "/RUN"), rf"^(?!{before}$)v1 \d+$")

    def test_7_a_static_site_gets_a_file(self) -> None:
        self.push("board", {"index.html": "one"})
        put = ("files", "board", "put", "config.yml")
        said = self.shell(*put, input="mine", check=False).stderr
        self.set("board", *shlex.split(said.partition("settings board set ")[2].splitlines()[0]))
        self.shell(*put, input="mine")
        self.push("board", {"index.html": "two"})
        self.expect("board", "/", "two")
        self.assertEqual(self.get("board", "/config.yml"), "mine")

    def test_8_start_tries_a_first_push_again_whose_settings_came_before_it(self) -> None:
        self.set("bot", "processes.web=null", "processes.worker=cat token && exec sleep infinity")
        self.push("bot", {"README": "It needs the file token."}, succeeds=False)
        self.shell("files", "bot", "put", "token", input="abc\n")
        self.assertIn("covey: ready:", self.shell("start", "bot").stderr)


if __name__ == "__main__":
    flock.main()
