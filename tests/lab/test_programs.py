"""What ordinary programs need: their own port, /dev/stdout, groups, folders and disks."""

import grp
import os
import shutil
import socket

import flock
import own_mounts
from data_lab import DataTest
from flock import eventually, fixture

ON_PI1 = {"nodeSelector": {"disk": "ssd"}}


def shell(script: str) -> list[str]:
    return ["sh", "-ec", f"{script}\nexec sleep 1d"]


class Programs(DataTest):
    make = own_mounts.Flock

    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER})

    def logs(self, name: str, line: str):
        def lines() -> list[str]:
            return self.pi1.text("logs", name, "--raw").splitlines()

        eventually(lambda: line in lines(), lambda: f"{lines()} {self.pi1.instances(name)}")

    def state(self, name: str) -> tuple:
        found = self.alive().instances(name).get(f"{name}.0", {})
        return found.get("state"), found.get("node")

    def test_placeholders_have_the_substitute_port(self):
        taken = self.flock.socket("pi1", socket.AF_INET, socket.SOCK_STREAM)
        taken.bind(("", 7777))
        taken.listen()
        own = "${self:host}:${port:http}"
        self.flock.write({"apps/a/port.yaml": fixture(
            "port", shell('echo "args $1 $2 env $A"; cat $CONFIG_DIR/a $CONFIG_DIR/raw'),
            args=["-", own, "${PORT}"], env=[{"name": "A", "value": own}],
            ports=[{"name": "http", "port": 7777}],
            files=[{"path": "a", "content": f"file {own} $(PORT)\n"},
                   {"path": "raw", "content": f"raw {own}\n", "template": False}],
            lifecycle={"preStart": {"exec": {"command": ["echo", "hook", own, "${file:a}"]}}},
            readinessProbe={"exec": {"command": ["grep", "-qF", own, "${file:a}"]},
                            "timeoutSeconds": 30}, **ON_PI1)})
        self.assertIn("write ${port:http}", self.flock.push_head().stderr)
        eventually(lambda: self.state("port")[0] == "ready", lambda: self.pi1.instances("port"))
        port = int(self.flock.must(self.pi1, "exec", "port", "--", "printenv", "PORT").stdout)
        self.assertNotEqual(port, 7777)
        real = f"{self.pi1.address}:{port}"
        for line in (f"hook {real} {self.pi1.run}/files/port.0/a",
                     f"args {real} ${{PORT}} env {real}",
                     f"file {real} $(PORT)", f"raw {own}"):
            self.logs("port", line)

    def test_files_are_executable_although_the_run_folder_is_noexec(self):
        self.assertTrue(os.statvfs(self.pi1.run).f_flag & os.ST_NOEXEC)
        folder = self.flock.desired / "apps/run/files"
        folder.mkdir(parents=True)
        shutil.copy("/bin/sleep", folder)
        script = {"exec": {"command": ["${file:script}"]}}
        spec = {"files": [{"path": "sleep", "source": "sleep", "mode": "0550"},
                          {"path": "script", "content": "#!/bin/sh\necho ran\n", "mode": "0550"}],
                "lifecycle": {"preStart": script},
                "readinessProbe": {**script, "timeoutSeconds": 30}, **ON_PI1}
        command = ["${file:sleep}", "1d"]
        no_sandbox = {"privateTmp": False, "readOnlyRootFilesystem": False}
        self.flock.apply({
            "apps/run/closed.yaml": fixture("closed", command, **spec),
            "apps/run/open.yaml": fixture("open", command, securityContext=no_sandbox, **spec)})
        for name in "closed", "open":
            self.assertEqual(self.state(name), ("ready", "pi1"))
            self.logs(name, "ran")
            self.assertTrue(os.statvfs(self.pi1.run / f"files/{name}.0").f_flag & os.ST_NOEXEC)

    def test_standard_streams_path_groups_and_a_later_user(self):
        folder = self.flock.desired / "apps/a/files/site/images"
        folder.mkdir(parents=True)
        (folder / "a b.png").write_bytes(b"\x89\0\xff")
        script = 'echo out >/dev/stdout; echo error >/dev/stderr; echo "path ${PATH##*:}"\n' \
                 'echo $(id -un) $(od -An -tx1 "$CONFIG_DIR/www/images/a b.png")'
        spec = {"files": [{"path": "www", "source": "site"}], **ON_PI1,
                "securityContext": {"supplementalGroups": ["dialout", 4242]}}
        self.flock.apply({"apps/a/plain.yaml": fixture("plain", shell(script), **spec)})
        for line in "out", "error", "path /usr/sbin", "covey-plain 89 00 ff":
            self.logs("plain", line)
        groups = self.flock.must(self.pi1, "exec", "plain", "--", "id", "-G").stdout.split()
        self.assertEqual(groups[1:], [str(grp.getgrnam("dialout").gr_gid), "4242"])
        self.assertNotEqual(groups[0], "0")
        self.flock.push({
            "apps/a/plain.yaml": fixture("plain", shell(script), user="nobody", **spec)})
        self.logs("plain", "nobody 89 00 ff")

    def test_it_runs_only_while_its_disk_is_mounted(self):
        self.pi1.sh("mount -t tmpfs tmpfs /mnt; mkdir '/mnt/my disk'")
        self.flock.push({"apps/a/disk.yaml": fixture(
            "disk", shell("echo x >>'/mnt/my disk/starts'"), requiredMounts=["/mnt/my disk"],
            securityContext={"writablePaths": ["/mnt/my disk"]}, **ON_PI1)})
        for _ in range(2):
            eventually(lambda: self.state("disk")[0] == "waiting" and "/mnt/my disk is not mounted"
                       in self.pi2.instances("disk").get("disk.0", {}).get("reason", ""),
                       lambda: self.pi2.instances("disk"))
            self.assertEqual(self.pi1.sh("ls '/mnt/my disk'").stdout, "")
            self.pi1.sh("mount -t tmpfs tmpfs '/mnt/my disk'")
            eventually(lambda: self.pi1.has("'/mnt/my disk/starts'"), self.pi1.events)
            self.pi1.sh("umount '/mnt/my disk'")
        self.flock.apply({"apps/a/disk.yaml": None})

    def test_workloads_that_share_a_folder_follow_it(self):
        def both_run_on(pi: flock.Pi):
            eventually(lambda: self.state("owner") == self.state("guest") == ("ready", pi.name),
                       lambda: self.alive().instances(), 90)

        # The guest's last write, as it stops, must be in what is moved.
        guest = "trap 'sleep 1; echo stop >>notes; exit' TERM; echo start >>notes; sleep 1d & wait"
        self.flock.push({"apps/b/owner.yaml": fixture("owner", shell("touch owned")),
                         "apps/b/guest.yaml": fixture("guest", ["sh", "-c", guest],
                                                      dataFrom="owner")})
        first = self.kept("owner")
        second = self.flock.other(first)
        both_run_on(first)
        eventually((first.state / "instances/owner.0/notes").exists, "the guest has not written")
        self.must("data", "move", "owner", second.name)
        both_run_on(second)
        notes = second.state / "instances/owner.0/notes"
        eventually(lambda: notes.read_text().split() == ["start", "stop", "start"], notes.read_text)
        self.power_off(second)
        eventually(lambda: f"waits for {second.name}" in str(first.app("guest")),
                   lambda: first.app("guest"))
        self.assertNotIn("guest.0", dict(first.processes()))
        notes.parent.rename(second.folder / "lost")
        self.power_on(second)
        eventually(lambda: "which is missing" in second.instances("guest").get("guest.0", {})
                   .get("reason", ""), lambda: second.app("guest"))
        self.assertFalse(notes.parent.exists())
        (second.folder / "lost").rename(notes.parent)
        both_run_on(second)


if __name__ == "__main__":
    flock.main()
