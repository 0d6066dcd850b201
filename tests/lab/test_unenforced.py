"""docs/reference/isolation.md: a Pi that lacks a means runs its workloads, and says what is not
enforced."""

from unittest import mock

import flock
from flock import eventually
from policy_lab import PolicyTest, program

NOBODY = 65534
NETWORK = "+net_admin,+net_raw"  # agentd does not start without these capabilities


class Unenforced(PolicyTest):
    def start_through(self, pi: flock.Pi, *wrapper: str) -> None:
        enter = pi.inside(*wrapper)
        with mock.patch.object(pi, "inside", lambda *command: [*enter, *command]):
            pi.start()

    def restart_with_mount(self, arguments: str) -> None:
        self.pi2.kill()
        (self.pi2.run / "seccomp.bpf").unlink(missing_ok=True)
        self.start_through(self.pi2, "unshare", "--mount", "sh", "-ec",
                           f'mount {arguments}; exec "$@"', "sh")

    def await_note(self, pi: flock.Pi, note: str) -> None:
        eventually(lambda: note in pi.text("status"), pi.headline)
        self.assertNotIn("All good", pi.headline())
        eventually(lambda: "IsolationNotEnforced" in pi.text("alerts"), "there is no alert")

    def test_1_without_cgroups_only_temporary_folders_are_limited(self) -> None:
        self.restart_with_mount("-r -t tmpfs none /sys/fs/cgroup")
        self.await_note(self.pi2, "run without memory")
        written = (self.flock.desired / "cluster.yaml").read_text()
        script = ("python3 -c 'bytearray(100 << 20)' && "
                  "echo sizes: `df -m --output=size /tmp /var/tmp /dev/shm | tail -n 3`; sleep 1d")
        self.flock.apply({
            "cluster.yaml": written.replace("memoryLimit: 1Gi", "memoryLimit: 64Mi"),
            "apps/large/large.yaml": flock.workload("large", ["sh", "-c", script],
                                                    nodeSelector={"covey.dev/node": "pi2"})})
        self.assertEqual(self.await_log("large", "sizes:"), "64 64 64")

    def test_2_without_seccomp(self) -> None:
        self.restart_with_mount(f"--bind /bin/false {flock.programs}/agent-seccomp")
        self.await_note(self.pi2, "run without a system call filter")
        self.flock.apply(program("plain", "pi2"))

    def test_3_without_root(self) -> None:
        self.flock.power_off(self.pi2)
        flock.lab("lab_host_up", self.flock.prefix, "pi2")
        self.pi2.run.mkdir(exist_ok=True)
        flock.run("chown", "-R", str(NOBODY), self.pi2.folder, self.pi2.run)
        self.start_through(self.pi2, "setpriv", f"--reuid={NOBODY}", "--clear-groups",
                           f"--inh-caps={NETWORK}", f"--ambient-caps={NETWORK}")
        self.await_note(self.pi2, "agentd is not root: workloads run as its own user")
        self.await_note(self.pi2, "network policies are not enforced")


if __name__ == "__main__":
    flock.main()
