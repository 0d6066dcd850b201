"""docs/guides/images.md: ordinary images start as their makers intend, apart from other apps, and
the commands for apps work on them. The cases build on each other."""

import os
import re
import signal
import urllib.parse
from pathlib import Path

import flock
import debian_images as images
from app_lab import server
from flock import eventually
from image_lab import HOST, OPEN, ImageTest
from debian_images import Layer
from proc import list_descendants

HTML = "/usr/share/nginx/html"
JOB = """apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: notes-job}
spec:
  schedule: "0 0 29 2 *"
  imageFrom: notes
  command: [sh, -c, "echo job >>/data/notes; cat /run/config/word >/data/word"]
  imageUser: git
  files: [{path: word, content: given}]
  dataFrom: notes
"""


def read_status(pid: int, name: str) -> list[str]:
    return re.search(rf"(?m)^{name}:(.*)", Path(f"/proc/{pid}/status").read_text())[1].split()


class Images(ImageTest):
    def find_instance(self, app: str) -> dict:
        return self.pi1.instances(app)[f"{app}.0"]

    def find_endpoint(self, app: str) -> str:
        return f"{self.home(app).address}:{self.find_instance(app)['ports']['http']}"

    def is_reachable(self, host: str, endpoint: str) -> bool:
        return self.flock.inside(host, "curl", "-s", "-m", "5", "--noproxy", "*", endpoint,
                                 check=False).returncode == 0

    def test_1_one_command_for_each_of_three_images_on_port_80(self) -> None:
        said = self.image("add", "web", self.registry.push("nginx:1", images.nginx()))
        self.assertIn("web is at https://web.local/", said)
        self.assertEqual((self.get("web"), self.get("web", "/greeting")), ("1", "hello\n"))
        self.assertRegex(self.in_cluster("grep", "-h", "image:", "main"), r"nginx:1@sha256:\w{64}")

        said = self.image("add", "notes", self.registry.push("notes:1", images.dropping()))
        self.assertIn("it has the volume /data", said)
        self.image("add", "six", self.registry.push("six:1", images.under_s6()), "--env",
                   "PUID=1234")
        for app, path, expected in ("notes", "/data", "1000"), ("six", "/config", "1234"):
            self.add(app, "a")
            self.assertEqual(self.sh(app, f"stat -c %u {path}/notes"), expected)
        self.assertEqual(len(self.image("list").splitlines()), 4)
        for pi in self.flock.pis:
            self.assertEqual(len(list(pi.state.glob("builds/images/*/config.json"))), 3)

    def test_2_an_image_is_not_root_and_is_apart_from_others(self) -> None:
        blocks = set()
        for app in "web", "notes", "six":
            first = self.find_instance(app)["pid"]
            users = {int(uid) for pid in (first, *list_descendants(first))
                     for uid in read_status(pid, "Uid")}
            self.assertEqual(len({uid >> 16 for uid in users}), 1)
            blocks.add(min(users) >> 16)
            self.assertFalse(self.is_reachable("client", self.find_endpoint(app)))
        self.assertEqual(len(blocks - {0}), 3)

        self.push("plain", {**server("1"), "Procfile": "web: python3 serve\n"})
        for endpoint in self.find_endpoint("notes"), self.find_endpoint("plain"):
            self.assertIn("refused", self.sh("web", f"wget -O- {endpoint} 2>&1; true"))
        self.assertEqual(self.sh("web", "wget -qO- localhost"), "1")
        seen = self.flock.must(self.home("web"), "exec", "web", "--", "ps", input="").stdout
        self.assertEqual(("nginx: master" in seen, "agentd" in seen), (True, False))
        tried = f"mount -t tmpfs x /tmp; mknod /card b 179 0; ls {self.flock.folder}; unshare -U"
        self.assertEqual(len(self.sh("web", f"({tried}) 2>&1; true").splitlines()), 4)

    def test_3_no_process_outlives_the_shim(self) -> None:
        first = self.find_instance("six")["pid"]
        processes = [first, *list_descendants(first)]
        self.assertGreaterEqual(len(processes), 5)
        os.kill(int(read_status(first, "PPid")[0]), signal.SIGKILL)
        eventually(lambda: not any(Path(f"/proc/{pid}/root").exists() for pid in processes),
                   "a process of the image is left")
        self.expect("six", "/cgi-bin/notes", "a\n")

    def test_4_variables_logs_and_the_stop_signal(self) -> None:
        self.config("web", "set", "GREETING=a $b 'c'", "LD_PRELOAD=/missing.so")
        self.assertEqual(self.get("web", "/greeting"), "a $b 'c'\n")
        logs = self.shell("logs", "web").stdout
        self.assertIn("signal 3 (SIGQUIT) received", logs)
        self.assertIn("GET /greeting", logs)
        self.config("web", "unset", "LD_PRELOAD")

    def test_3_every_command_runs_to_its_end(self) -> None:
        for _ in range(30):  # the order in which crun's processes end varies
            done = self.shell("run", "web", "sh", "-c", "echo ran; exit 3", input="", check=False)
            self.assertEqual((done.stdout, done.returncode), ("ran\n", 3))

    def test_4_a_limit_holds(self) -> None:
        if self.pi1.has_event("unenforced/limits"):
            self.skipTest("this container has no cgroup controllers")
        self.shell("settings", "web", "set", "resources.limits.pids=20")
        idle = "tail -f /dev/null >/dev/null 2>&1"  # it ends with the command
        done = self.shell("run", "web", "sh", "-c", f"for i in $(seq 30); do {idle} & done",
                          input="", check=False)
        self.assertIn("can't fork", done.stderr)

    def test_5_files_outside_a_volume_survive_an_update_and_a_rollback(self) -> None:
        self.get("web", "/uploads/photo", "-X", "PUT", "-d", "me")
        self.sh("web", "echo '# mine' >>/etc/nginx/nginx.conf")
        self.assertIn("has that image already", self.image("update", "web"))
        config = Layer().file("/etc/nginx/nginx.conf", images.NGINX_CONFIG + "# new\n")
        self.registry.push("nginx:1", images.nginx("2").changed(config))
        self.assertIn("image update web", self.image("show", "web"))
        self.assertIn("etc/nginx/nginx.conf", self.image("update", "web"))
        self.assertEqual((self.get("web"), self.get("web", "/uploads/photo")), ("2", "me"))
        self.assertEqual(self.sh("web", f"stat -c %u:%a {HTML}/uploads/photo"), "101:600")

        self.registry.stop()
        self.addCleanup(self.registry.start)
        self.shell("rollback", "web")
        self.assertEqual((self.get("web"), self.get("web", "/uploads/photo")), ("1", "me"))
        self.assertEqual(self.sh("web", "tail -1 /etc/nginx/nginx.conf"), "# mine")

    def test_6_a_volume_is_filled_only_once(self) -> None:
        newer = images.dropping("2").changed(Layer().file("/data/notes", "x").file("/data/new", ""))
        self.registry.push("notes:2", newer)
        self.image("update", "notes", ":2")
        self.assertEqual((self.get("notes"), self.notes("notes")), ("2", ["a"]))
        self.assertEqual(self.sh("notes", "ls /data"), "notes")

    def test_6_a_rollback_reopens_no_port_and_a_new_web_port_is_asked_for(self) -> None:
        self.image("set", "web", "--publish", "8081:80")
        self.assertTrue(self.is_reachable("client", f"{self.address}:8081"))
        moved = images.nginx("3").changed(
            Layer().file("/etc/nginx/nginx.conf", images.NGINX_CONFIG.replace("80;", "8080;")),
            ExposedPorts=images.ports("8080/tcp"), Volumes=images.ports("/run/new", "/tmp"))
        name = self.registry.push("nginx:3", moved)
        self.assertIn("--port 8080", self.image("update", "web", name, succeeds=False))
        self.image("update", "web", name, "--port", "8080")
        self.assertEqual((self.get("web"), self.sh("web", "ls -d /run/new")), ("3", "/run/new"))
        self.image("set", "web", "--unpublish", "8081")
        self.shell("rollback", "web")
        self.assertEqual(self.get("web"), "1")
        self.assertFalse(self.is_reachable("client", f"{self.address}:8081"))

    def test_6_an_update_of_a_stopped_app_gets_its_copy_at_the_start(self) -> None:
        self.add("six", "precious")
        self.shell("stop", "six")
        damaging = images.under_s6().changed(Entrypoint=["sh", "-c", "rm /config/notes; exit 1"])
        self.assertIn("is stopped",
                      self.image("update", "six", self.registry.push("six:2", damaging)))
        said = self.shell("start", "six", check=False).stderr
        self.shell(*re.search(r"restore six\S* \w+", said)[0].split())
        self.image("update", "six", ":1")
        self.shell("start", "six")
        self.assertEqual(self.notes("six"), ["a", "precious"])

    def test_7_files_of_the_image_can_be_reset_at_each_start(self) -> None:
        self.sh("web", f"echo changed >{HTML}/index.html")
        self.shell("settings", "web", "set", "resetImageFiles=true")
        self.assertEqual((self.get("web"), self.get("web", "/uploads/photo")), ("1", "me"))

    def test_7_a_job_in_the_settings_and_a_password(self) -> None:
        self.shell("settings", "notes", "set", "jobs.mark.schedule=0 0 29 2 *",
                   "jobs.mark.command=echo $HOSTNAME >/data/mark")
        self.shell("cron", "run", "notes-mark", "--wait")
        self.assertEqual(self.sh("notes", "cat /data/mark"), "notes")
        self.shell("password", "web", "set", "ann")
        self.assertTrue(self.get("web", "/", "-w%{http_code}").endswith("401"))
        self.shell("password", "web", "remove")

    def test_7_files_go_in_and_out(self) -> None:
        self.shell("files", "notes", "put", "/data/given", input="text")
        self.assertEqual(self.sh("notes", "stat -c %u /data/given"), "1000")
        self.assertEqual(self.shell("files", "notes", "get", "/data/given").stdout, "text")

        self.shell("files", "notes", "put", "/data/given", "--force", input="other")
        for path in "/data", "~/", "~/files-replaced/..", "~/files-replaced/a/../..":
            refused = self.shell("files", "notes", "remove", path, check=False)
            self.assertIn("removes only", refused.stderr)
        self.shell("files", "notes", "remove", "~/files-replaced")
        again = self.shell("files", "notes", "remove", "~/files-replaced", check=False)
        self.assertIn("no folder", again.stderr)
        self.assertEqual(self.sh("notes", "cat /data/given"), "other")

    def test_7_a_policy_keeps_each_of_its_users_from_the_home_network(self) -> None:
        ask = f"gosu git wget -qO- {HOST}:{OPEN}/v2/ 2>&1; true"
        self.assertEqual(self.sh("notes", ask), "{}")
        self.shell("settings", "notes", "set", "networkPolicy.egress.homeNetwork=false")
        self.assertIn("refused", self.sh("notes", ask))

    def test_7_a_link_reaches_its_database(self) -> None:
        self.shell("add", "redis", "--for", "six")
        url = urllib.parse.urlsplit(self.sh("six", "echo $REDIS_URL"))
        ask = (f"printf 'AUTH {url.username} {url.password}\\nPING\\nQUIT\\n' "
               f"| nc {url.hostname} {url.port}")
        self.assertIn("+PONG", self.sh("six", ask))
        self.assertIn("refused", self.sh("web", ask + " 2>&1; true"))

    def test_8_a_job_of_a_manifest_shares_the_files(self) -> None:
        self.pull()
        self.flock.apply({"apps/notes/job.yaml": JOB})
        self.image("update", "notes", ":1")
        self.shell("cron", "run", "notes-job", "--wait")
        self.assertEqual(self.notes("notes"), ["a", "job"])
        self.assertEqual(self.sh("notes", "cat /data/word"), "given")

    def test_9_a_dns_server_sees_its_clients_and_survives_a_power_cut(self) -> None:
        self.image("add", "dns", self.registry.push("dnsmasq:1", images.dnsmasq()), "--replicas",
                   "2")
        self.assertNotIn("192.0.2.1", self.dig("shop.example"))
        said = self.image("set", "dns", "--publish", "53", "--publish", "53/udp")
        self.assertIn(f"published at {self.address}, UDP port 53", said)
        for protocol in "+notcp", "+tcp":
            eventually(lambda protocol=protocol: self.dig("shop.example", protocol) == "192.0.2.1",
                       f"dig {protocol} gets no answer")
        self.assertIn(f"from {flock.ADDRESS['client']}", self.shell("logs", "dns").stdout)
        self.flock.await_votes()
        self.flock.power_off(self.flock.owner())
        eventually(lambda: self.dig("shop.example") == "192.0.2.1", "no Pi answers")


if __name__ == "__main__":
    flock.main()
