"""The status and the history say all that an automatic rollback has undone."""

import contextlib
import os
import pty
import subprocess
import termios

import flock
from flock import eventually, workload

SLEEP = ["sleep", "1d"]


def cluster(timeout):
    """Without an update order, a crash loop lasts until the timeout, so it can be looked at."""
    return flock.OLD_DEFAULTS + f"  sync: {{healthTimeoutSeconds: {timeout}}}\n"


def on_terminal(pi, *words):
    """The lines that agentctl prints on a terminal of 80 columns."""
    ours, its = pty.openpty()
    termios.tcsetwinsize(its, (24, 80))
    command = [flock.programs / "agentctl", "--no-color", "--socket", pi.run / "agent.sock", *words]
    text = b""
    with subprocess.Popen(command, stdout=its), contextlib.suppress(OSError):  # EIO at its end
        os.close(its)
        while part := os.read(ours, 65536):
            text += part
    os.close(ours)
    return text.decode().splitlines()


class Report(flock.FlockTest):
    def test_a_rollback_over_two_pushes(self):
        web = "apps/web/web.yaml"
        self.flock.apply({"cluster.yaml": cluster(600), "apps/web/vip.yaml": flock.VIP,
                          web: flock.http_workload("web", replicas=2)})
        eventually(lambda: all(
            pi.commit()["health"] == "good" for pi in self.flock.pis), "the commit is accepted")
        first = self.flock.push({
            "apps/blog/wiki.yaml": workload("wiki", SLEEP),
            "apps/blog/nginx.yaml": workload("nginx", SLEEP, dependsOn=["php"]),
            "apps/blog/php.yaml": workload("php", ["false"], replicas=2,
                                           readinessProbe={"exec": {"command": ["false"]}}),
        })
        eventually(lambda: "php has no ready replica: " in self.pi1.headline(), self.pi1.headline)
        eventually(lambda: "wiki.0" in self.pi1.ctl("apps", "blog").stdout, "apps knows the app")
        self.assertRegex(self.pi1.ctl("history").stdout, r"\* .* checking")
        eventually(lambda: self.pi2.commit()["commit"] == self.pi1.commit()["commit"], "pi2 has it")

        for command in ("apps", "routes", "vip", "describe php", "members", "events"):
            lines = on_terminal(self.pi1, *command.split())
            self.assertIn(max(map(len, lines)), range(40, 81), "\n".join(lines))

        self.flock.push({"cluster.yaml": cluster(5), "apps/blog/README": "a second push\n"})
        undone = "The rollback removed nginx, php, wiki"
        eventually(lambda: undone in self.pi1.headline(), self.pi1.headline, 120)

        def states():
            return [(one["state"], one["ready"]) for one in self.pi1.json("history")["items"]]

        expected = [("applied", True), ("failed", False), ("applied", False), ("applied", False),
                    ("applied", True)]
        eventually(lambda: states()[:5] == expected, states)
        results = [one["result"] for one in self.pi1.json("history")["deployments"]]
        self.assertEqual(results[:3], ["failed", "undone", "ready"])
        waited = self.pi1.ctl("--timeout", "600", "wait", "healthy", f"commit={first}")
        self.assertEqual(waited.status, 3, waited.stderr)
        self.assertIn(f"also undone: {first[:10]}", waited.stderr)
        self.assertIn("is not ready after 5 s", waited.stderr)

    def test_flux_is_not_rolled_back(self):
        def beside_flux(timeout):
            return cluster(timeout) + "  sync: {applier: flux}\n"

        good = self.flock.push({"cluster.yaml": beside_flux(600), **dict.fromkeys(
            self.flock.git("ls-files", "apps/blog").stdout.split())})
        eventually(lambda: all((pi.commit()["commit"], pi.commit()["health"]) == (good, "good")
                               for pi in self.flock.pis), self.pi1.headline)
        self.flock.write({"cluster.yaml": beside_flux(5), "apps/x/x.yaml": workload(
            "x", SLEEP, readinessProbe={"exec": {"command": ["false"]}})})
        said = self.flock.git("push", "-q", self.pi1.repository, "HEAD:main").stderr
        self.assertIn("k3s was not rolled back", said)
        self.assertIn("does not roll k3s back", self.pi1.ctl("rollback", good).stderr)


if __name__ == "__main__":
    flock.main()
