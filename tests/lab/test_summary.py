"""In six situations, the status names the cause, then the affected apps, then the next step."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import card_lab
import flock
from flock import eventually
from safe_lab import SERVE, SafeTest

# Files in its data folder make it crash, or wait before it listens.
NOTES = """import os, sys, time
HOME = os.environ["HOME"]
if os.path.exists(HOME + "/crash"):
    sys.exit("the configuration is invalid")
while os.path.exists(HOME + "/wait"):
    time.sleep(0.1)
def add(note): open(HOME + "/" + note, "w").close()
def notes(): return os.listdir(HOME)
add("started")
""" + SERVE


class Summary(SafeTest):
    make = card_lab.Flock

    def expect_status(self, pi: flock.Pi, word: str, cause: str, affected: str, step: str) -> str:
        """The last three are patterns. @word is the page's. Returns the line of the next step."""
        pattern = f"{cause}.*\nAffected: {affected}.*\nNext: +({step})\n"
        found = eventually(lambda: re.match(pattern, self.status(pi)), lambda: self.status(pi),
                           3 * flock.WAIT_S)
        eventually(lambda: f'<p class="health">{word}</p>' in self.page(pi), lambda: self.page(pi))
        return found[1]

    def status(self, pi: flock.Pi) -> str:
        return self.shell("status", pi=pi.name, check=False).stdout

    def page(self, pi: flock.Pi, view: str = "") -> str:
        return self.flock.inside("client", "curl", "-sS", "--noproxy", "*",
                                 f"http://{pi.address}:8800/{view}").stdout

    def run_step(self, step: str) -> str:
        """Runs the command that ends @step, with the owner's login."""
        return flock.run(self.ssh, *step.rpartition("run: ssh ")[2].split()).stdout

    def test_six_situations(self) -> None:
        self.push("notes", {"Procfile": "web: python3 serve\n", "serve": NOTES, "version": "one"})
        self.holder = self.home("notes")
        self.other = self.flock.other(self.holder)
        self.folder = self.holder.state / "instances/notes.0"
        for situation in (self.all_good, self.deployment, self.crash_loop, self.rollback,
                          self.silent_router, self.full_card, self.failed_build):
            self.flock.settle()
            situation()
        self.dead_pi()

    def all_good(self) -> None:
        self.assertRegex(self.status(self.other), r"\nnotes +\w{10} .* https://notes.local/\n")
        pages = "".join(self.page(self.other, view) for view in ("", "apps", "addresses"))
        self.assertRegex(pages, "Release <code>.*Last backup: .*>https://notes.local/<")
        for link in set(re.findall('href="(http://[^"]*)', pages)):
            self.flock.inside("client", "curl", "-sS", "-m", "20", "--noproxy", "*", link)

    def deployment(self) -> None:
        self.add("notes", "wait")
        with ThreadPoolExecutor() as pool:
            push = pool.submit(self.push, "notes", {"version": "two"})
            self.expect_status(self.other, "Deploying", "Deploying notes: ", "notes is starting.",
                               "Wait. .*")
            (self.folder / "wait").unlink()
            push.result()

    def crash_loop(self) -> None:
        self.add("notes", "crash")
        command = self.holder.inside(flock.programs / "agentctl", "--socket",
                                     self.holder.run / "agent.sock", "restart", "notes")
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as restart:
            said = restart.stderr.readline() + restart.stderr.readline()
            restart.terminate()
        self.assertRegex(said, "notes.0 .* exited with code 1.* logs -p notes.0\nWaiting up to")
        step = self.expect_status(self.other, "Failed", "notes keeps crashing", "notes is down.",
                                  ".* logs -p notes")
        eventually(lambda: "the configuration is invalid" in self.run_step(step), "no output")
        (self.folder / "crash").unlink()

    def rollback(self) -> None:
        """The crashes of the rejected version say nothing about the one that starts again."""
        good = self.holder.app("notes")["instances"][0]["generation"]
        self.add("notes", "wait")
        with ThreadPoolExecutor() as pool:
            push = pool.submit(self.push, "notes", {"serve": "raise SystemExit(1)"}, succeeds=False)
            eventually(lambda: self.is_starting(good), lambda: self.status(self.holder),
                       3 * flock.WAIT_S)
            status = self.status(self.holder)
            (self.folder / "wait").unlink()
            push.result()
        self.assertNotIn("crash", status)
        self.push("notes", {"serve": NOTES})

    def is_starting(self, generation: str) -> bool:
        instances = self.holder.app("notes")["instances"]
        shown = [(instance["state"], instance["generation"]) for instance in instances]
        return shown == [("running", generation)]

    def silent_router(self) -> None:
        self.flock.inside("ap", "nft", "-f", "-", input=(
            "add table bridge silent\n"
            "add chain bridge silent output "
            "{ type filter hook output priority 0; policy drop; }\n"))
        self.expect_status(self.other, "Warning", "The router does not answer", "No app is down.",
                           "Check the router.*")
        self.flock.inside("ap", "nft", "delete table bridge silent")
        eventually(lambda: "no router" not in self.other.headline(), self.other.headline)

    def full_card(self) -> None:
        card_lab.fill(self.other)
        self.expect_status(self.holder, "Degraded", f".*disk of {self.other.name} is full",
                           "No app is down.", "Free some space.*sudo du .*")
        eventually(lambda: "holds mostly" in self.holder.text("status"), self.holder.headline)
        status = self.holder.text("status")
        self.assertEqual((status.count("is full"), status.count("other files (")), (1, 1), status)
        card_lab.make_room(self.other)

    def failed_build(self) -> None:
        self.push("notes", {"main.c": "#error a header is missing\n"}, succeeds=False)
        step = self.expect_status(self.other, "Degraded", "notes failed to build",
                                  "notes still runs its previous release.", ".*builds notes")
        self.assertIn("a header is missing", self.run_step(step))

    def dead_agent(self) -> None:
        """The replicas without data move when the hold-down is over."""
        self.holder.kill()
        eventually(lambda: re.search(r"\nwelcome +2/2 ", status := self.status(self.other))
                   and " dead " in status, lambda: self.status(self.other))
        self.expect_status(self.other, "Failed", f"{self.holder.name} .*agentd may have stopped",
                           "notes may be down.", "Log in .* systemctl status agentd.*")
        for options in ((), ("--empty",)):
            refused = self.other.ctl("restore", "notes", *options)
            self.assertEqual(refused.returncode, 6, refused.stderr)
            self.assertRegex(refused.stderr, "(?s)notes.0 may still run there.*Add --force")

    def dead_pi(self) -> None:
        self.flock.must(self.holder, "data", "backup", "notes")
        self.flock.await_votes()
        self.dead_agent()
        self.flock.power_off(self.holder)
        cause = f"{self.holder.name} is not responding"
        step = self.expect_status(self.other, "Failed", cause, "notes is down.",
                                  "Check the power.* restore notes")
        self.assertRegex(self.other.status()["headline"], f"^{cause}")
        self.run_step(step)
        self.expect("notes", "/", "two")
        self.expect_status(self.other, "Degraded", f"{cause}, and was last heard", "",
                           f"Check the power.* new card with Debian .*replace {self.holder.name}.*")
        first = self.other.status()["findings"][0]
        self.assertEqual((first["code"], first["subject"]), ("PiAway", self.holder.name))
        checks = {item["name"]: item for item in self.other.items("doctor")}
        self.assertEqual(checks["members"]["fix"], first["next"])


class BootsAlone(SafeTest):
    def test_the_copies_on_a_pi_that_is_off_are_unknown(self) -> None:
        self.push("notes", {"Procfile": "web: python3 serve\n", "serve": NOTES, "version": "one"})
        holder = self.home("notes")
        eventually(lambda: holder.app("notes").get("lastBackup"), "the status names no backup",
                   3 * flock.WAIT_S)
        self.flock.power_off(*self.flock.pis)
        self.flock.power_on(holder)
        eventually(lambda: re.search(r"\nnotes +\w{10} +unknown ", holder.ctl("status").stdout),
                   lambda: holder.ctl("status").stdout)
        eventually(lambda: "no responding node has a copy" in holder.ctl("data").stdout,
                   lambda: holder.ctl("data").stdout)
        self.assertIn("are not known", holder.ctl("restore", "notes", "--force").stderr)


if __name__ == "__main__":
    flock.main()
