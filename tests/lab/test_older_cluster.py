"""A cluster of release 0.4 is checked, upgraded, taken back in each way, and then protected."""

import json
import os
import re
import shlex
import shutil
import signal
import subprocess

import upgrade_lab
from app_lab import server
from flock import eventually, run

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
        cls.bootstrap("--yes")
        cls.trust_ca()
        cls.pull()
        cls.flock.git("push", "covey@pi1:flock.git", f"{cls.flock.write(WIKI)}:main")

    def agentctl(self, pi, *words):
        return [self.top / "new/agentctl", "--socket", pi.run / "agent.sock", *words]

    def switch(self, pi, program):
        said = run(*self.agentctl(pi, "upgrade", self.top / program)).stderr
        eventually(lambda: len({one.member(pi.name)["version"] for one in self.flock.pis}) == 1,
                   "its peer has not learnt of the upgrade")
        if program.startswith("new"):
            eventually(lambda: "covey_policy" in self.rules(pi), "no policy is enforced")
        return said

    def steps(self):
        said = run(*self.agentctl(self.pi1, "-o", "json", "upgrade", "--check")).stdout
        return "\n".join(json.loads(said)["steps"])

    def rules(self, pi):
        """Without the elements of sets, which follow the leases."""
        listed = run(*pi.inside("nft", "--terse", "--stateless", "list", "ruleset")).stdout
        return "\n".join(sorted(listed.splitlines()))

    def expect_rules(self, rules):
        self.assertNotIn("covey_policy", self.rules(self.pi1))
        eventually(lambda: self.rules(self.pi1) == rules,
                   lambda: set(self.rules(self.pi1).splitlines()) ^ set(rules.splitlines()))

    def test_1_the_check_names_a_connection_and_its_remedy(self):
        self.push("shop", {**PROCFILE, **server("v1")})
        self.push("blog", {**PROCFILE, **server("v1")})
        self.push("blog", {"serve": "exit(7)"}, succeeds=False)
        self.config("shop", "set", "WIKI=http://10.77.0.11:9510")
        steps = self.steps()
        self.assertIn("blog: what is held back", steps)
        self.assertIn("blog, shop: the app's next push", steps)
        [remedy] = re.findall("shop can no longer connect to wiki.*agentctl (.*)", steps)
        self.shell(*shlex.split(remedy))
        self.assertNotIn("can no longer", self.steps())

    def test_2_a_failed_upgrade_leaves_no_rules(self):
        rules = self.rules(self.pi1)
        command = self.agentctl(self.pi1, "upgrade", self.top / "new/agentd")
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as upgrade:
            eventually(lambda: "missingSettings" in self.pi1.status(), "no new agent runs")
            self.rules(self.pi1)  # nft takes as long for the agent
            self.pi1.status()
            self.pi1.process.send_signal(signal.SIGABRT)
            self.assertIn("crashed by signal 6", upgrade.stderr.read())
        self.expect_rules(rules)

    def test_3_a_downgrade_leaves_no_rules(self):
        rules = self.rules(self.pi1)
        self.assertIn("wiki: a Route with auth or allow", self.switch(self.pi1, "new/agentd"))
        self.assertEqual(self.steps(), "")
        self.switch(self.pi1, "old/agentd")
        self.expect_rules(rules)

    def test_4_nor_does_a_restart_into_an_older_package(self):
        shutil.copy(self.top / "new/agentd", self.top / "new/installed")
        self.switch(self.pi1, "new/installed")
        os.replace(shutil.copy(self.top / "old/agentd", self.top), self.top / "new/installed")
        self.pi1.kill(signal.SIGTERM)
        self.addCleanup(self.pi1.start)
        self.assertNotIn("covey_policy", self.rules(self.pi1))

    def test_5_one_command_adds_the_protections(self):
        self.ssh.write_text(self.ssh.read_text().replace("/old/", "/new/"))
        for pi in self.flock.pis:
            self.switch(pi, "new/agentd")
        self.shell("wait", "healthy", "settled", "--timeout", "120")
        run(*self.agentctl(self.pi1, "diff"))
        status = self.shell("status").stdout
        self.assertRegex(status, r"ssh covey@pi1.local protect\n.*memoryLimit.*\n.* blog, shop\.")
        self.assertNotIn("backup: {", status)

        head = self.in_cluster("rev-parse", "main")
        self.assertRegex(self.shell("protect").stdout,
                         r"(?s)\+  backup: {}.*shop: convert.*left out.*blog: convert.*Nothing has")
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
