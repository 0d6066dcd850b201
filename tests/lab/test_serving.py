"""A version that passes its probe and yet cannot serve is rolled back, with the real nginx behind
the real HAProxy. unit.serving and unit.compare have the variations."""

import subprocess
import sys

import flock
from flock import eventually

CLUSTER = flock.CLUSTER
WEB = "apps/web/web.yaml"
TEMPORARY = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")

# Asks for each path in turn until its input ends.
CLIENT = """
import contextlib, select, sys, urllib.request
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
while not select.select([sys.stdin], [], [], 0.05)[0]:
    for path in sys.argv[2:]:
        with contextlib.suppress(OSError):
            opener.open(sys.argv[1] + path, timeout=30).read()
"""


def nginx(home, node):
    """@home is the directive that answers at /."""
    conf = f"""daemon off; pid /tmp/pid; events {{}}
        http {{ access_log off; {" ".join(f"{kind}_temp_path /tmp/{kind};" for kind in TEMPORARY)}
        server {{ listen ${{port:http}};
        location /ready {{ return 200; }}
        location /closed {{ return 503; }}
        location /unsupported {{ return 501; }}
        location / {{ {home}; }} }} }}"""
    command = ["nginx", "-e", "stderr", "-c", "${file:nginx.conf}"]
    document = flock.workload(
        "web",
        command,
        data="scratch",
        listen="all",
        nodeSelector={"covey.dev/node": node.name},
        ports=[{"name": "http", "port": 8081}],
        readinessProbe={
            "httpGet": {"path": "/ready", "port": "http"},
            "periodSeconds": 1,
            "timeoutSeconds": 10,
        },
        files=[{"path": "nginx.conf", "content": conf, "onChange": "Signal"}],
        lifecycle={"preReload": {"exec": {"command": [*command, "-t"]}}},
    )
    return {WEB: document}


class Serving(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/front/vip.yaml": flock.VIP})
        cls.holder = cls.flock.owner()  # each Pi counts only what it proxies
        cls.host = cls.flock.other(cls.holder)  # so that the counts must travel
        cls.url = f"http://{cls.pi1.vip()['address'].partition('/')[0]}:8081"

    def push(self, home):
        self.flock.write(nginx(home, self.host))
        return self.flock.git("push", self.pi1.repository, "HEAD:main").stderr

    def ask(self):
        return self.flock.inside(
            "client", "curl", "-s", "--noproxy", "*", "-m", "5", self.url, check=False
        ).stdout

    def start_client(self, *paths):
        command = [sys.executable, "-c", CLIENT, self.url, *paths]
        client = subprocess.Popen(
            ["ip", "netns", "exec", f"{self.flock.prefix}-client", *command], stdin=subprocess.PIPE
        )
        self.addCleanup(client.communicate, timeout=flock.WAIT_S)

    def await_requests(self, count):
        """Waits until the proxy has read so many more requests from HAProxy."""

        def counted():
            return max(item.get("requests") or 0 for item in self.holder.items("routes"))

        wanted = counted() + count
        eventually(lambda: counted() >= wanted, lambda: self.holder.items("routes"))

    def test_1_a_file_that_nginx_would_refuse(self):
        self.assertIn("covey: ready: ", self.push("return 200 one"))
        self.assertRegex(
            self.push("retrun 200 two"),
            'failed: preReload of web.0 failed: .*unknown directive "retrun" in nginx.conf:7',
        )
        folder = self.host.run / "files/web.0"
        self.assertEqual([path.name for path in folder.iterdir()], ["nginx.conf"])
        self.assertNotIn("retrun", (folder / "nginx.conf").read_text())
        self.assertEqual(self.ask(), "one")

    def test_2_bad_clients_and_a_503_on_purpose_fail_nothing(self):
        self.start_client("/", "/closed")
        self.await_requests(50)
        self.doCleanups()
        self.start_client("/unsupported")
        self.assertIn("covey: ready: ", self.push("return 200 two"))
        self.start_client("/", "/closed")
        self.await_requests(50)
        self.assertIn("covey: ready: ", self.push("return 200 three"))
        self.assertEqual(self.ask(), "three")

    def test_3_a_version_whose_requests_fail(self):
        self.start_client("/", "/unsupported")
        self.await_requests(50)
        self.assertRegex(
            self.push("return 500"), r"failed: web answered \d+ of \d+ requests with a server error"
        )
        eventually(lambda: self.ask() == "three", self.ask)


if __name__ == "__main__":
    flock.main()
