"""A cluster of release 0.4 is upgraded, and then protected."""

import upgrade_lab
from app_lab import server
from flock import run

WIKI = {"apps/wiki/wiki.yaml": """\
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: wiki}
spec:
  command: [sh, -c, "echo hello > index.html; exec busybox httpd -f -p $HOST:$PORT"] # mine
  ports: [{name: http, port: 9510}]
  readinessProbe: {tcpSocket: {port: http}}
  data: keep
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: wiki}
spec: {hosts: [wiki.local], service: {name: wiki}, allow: [10.77.0.0/24]}
"""}
PROCFILE = {"Procfile": "web: touch ~/order; python3 serve\n"}


class OlderCluster(upgrade_lab.UpgradeTest):
    @classmethod
    def prepare(cls):
        super().prepare()
        cls.pull()
        cls.flock.git("push", "covey@pi1:flock.git", f"{cls.flock.write(WIKI)}:main")

    def test_one_command_adds_the_protections(self):
        self.push("shop", {**PROCFILE, **server("v1")})
        self.push("blog", {**PROCFILE, **server("v1")})
        self.push("blog", {"serve": "exit(7)"}, succeeds=False)
        self.config("shop", "set", "WIKI=http://10.77.0.11:9510")
        self.assertIn("this upgrade skips a version", self.upgrade(self.pi1))
        self.upgrade(self.pi2)
        self.config("shop", "set", "LINK_WIKI=${service:wiki/http}")
        self.shell("wait", "healthy", "settled", "--timeout", "120")
        run(self.top / "new/agentctl", "--socket", self.pi1.run / "agent.sock", "diff")
        status = self.shell("status").stdout
        self.assertRegex(status, r"ssh covey@pi1.local protect\n.*memoryLimit.*\n\n.* blog, shop\.")

        head = self.in_cluster("rev-parse", "main")
        self.assertRegex(self.shell("protect").stdout, r"(?s)memoryLimit.*Nothing has")
        self.pull()
        run("git", "-C", self.flock.desired, "apply", "--index",
            input=self.shell("protect", "--patch").stdout)
        for _ in range(2):
            self.shell("protect", "--yes")
            self.assertEqual(self.in_cluster("rev-parse", "main~"), head)
        self.assertEqual(self.flock.git("write-tree").stdout, self.in_cluster("rev-parse", "main:"))
        self.expect("shop", "/WIKI", "v1 http://10.77.0.11:9510")
        self.assertIn("hello", self.shell("run", "shop", "sh", "-c", "curl -sS $LINK_WIKI").stdout)
        self.shell("data", "backup", "wiki")

        self.push("blog", server("v2"))
        self.assertIn("no protection to add", self.shell("protect").stdout)
        self.assertNotIn(" protect\n", self.shell("status").stdout)


if __name__ == "__main__":
    upgrade_lab.main("0.4")
