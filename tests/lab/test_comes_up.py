"""A Pi comes up with whatever it has: what is missing or broken is waited for, done without, or
brought by the others, and named."""

import ctypes
import os
import shutil
import signal
import socket

import flock
from cluster_yaml import NO_RESERVE
from flock import PORT, eventually, fixture, run


CLONE_NEWNS = 0x20000


class SmallCard(flock.Flock):
    """pi2's state is on a disk of 64 MiB."""

    def form(self) -> None:
        # A mount of our own, which ends with this process and those that it has started.
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        run("mount", "--make-rprivate", "/")
        self.pi2.state.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=64m,mode=711", "lab", self.pi2.state)
        super().form()

    def down(self) -> None:
        super().down()
        run("umount", self.pi2.state, check=False)


class ComesUp(flock.FlockTest):
    make = SmallCard

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({
            "cluster.yaml": NO_RESERVE,
            "apps/web/web.yaml": fixture("web", ["sleep", "1000"], replicas=2),
        })

    def setUp(self) -> None:
        """pi2 is switched off."""
        self.pi2.kill(signal.SIGTERM)
        flock.kill_all(pid for _, pid in self.pi2.processes())
        eventually(self.forget_run, "its shims stay")

    def forget_run(self) -> bool:
        shutil.rmtree(self.pi2.run, ignore_errors=True)
        return not self.pi2.run.exists()

    def runs(self) -> bool:
        return any(i["state"] == "ready" and i["node"] == "pi2"
                   for i in self.pi2.instances("web").values())

    def comes_up(self) -> None:
        self.pi2.start()
        eventually(self.runs, lambda: self.pi2.log_tail())

    def whole(self) -> None:
        """All is as if nothing had been."""
        self.flock.settle()
        self.flock.apply({"apps/web/web.yaml": fixture("web", ["sleep", "1001"], replicas=2)},
                         to=self.pi2)
        self.flock.apply({"apps/web/web.yaml": fixture("web", ["sleep", "1000"], replicas=2)})

    def occupy(self, kind: socket.SocketKind, port: int) -> socket.socket:
        taken = self.flock.socket("pi2", socket.AF_INET, kind)
        taken.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        taken.bind(("0.0.0.0", port))
        if kind == socket.SOCK_STREAM:
            taken.listen()
        return taken

    def test_somebody_has_the_ports(self) -> None:
        taken = [self.occupy(socket.SOCK_STREAM, 8800), self.occupy(socket.SOCK_STREAM, PORT),
                 self.occupy(socket.SOCK_DGRAM, PORT)]
        self.comes_up()
        for subject, port in (("page", 8800), ("port", PORT)):
            self.assertTrue(self.pi2.has_event(f"warning {subject}:", str(port)), self.pi2.events())
        self.assertNotIn("All good", self.pi2.headline())
        for one in taken:
            one.close()
        eventually(lambda: self.pi2.has_event("info page: resolved"), self.pi2.events)
        self.whole()

    def test_the_interface_comes_late(self) -> None:
        def link(*words: str) -> None:
            run("ip", "-n", f"{self.flock.prefix}-pi2", "link", "set", *words)

        link("wlan0", "down")
        link("wlan0", "name", "later")
        self.comes_up()
        self.assertTrue(self.pi2.has_event("warning interface:", "wlan0", "later"))
        link("later", "name", "wlan0")
        link("wlan0", "up")
        self.flock.inside("pi2", "ip", "route", "replace", "default", "via", flock.ADDRESS["ap"])
        self.whole()

    def test_a_repository_without_its_first_lines(self) -> None:
        (self.pi2.repository / "HEAD").write_bytes(b"")
        (self.pi2.repository / "refs/heads/main").write_bytes(bytes(41))
        self.comes_up()
        self.whole()

    def test_a_flipped_byte_in_a_pack(self) -> None:
        for pack in (self.pi2.repository / "objects/pack").glob("*.pack"):
            data = bytearray(pack.read_bytes())
            data[len(data) // 2] ^= 0xFF
            pack.chmod(0o600)
            pack.write_bytes(data)
        self.comes_up()
        self.assertTrue(self.pi2.has_event("error git:", "flock.git.damaged"))
        self.whole()

    def test_a_full_disk(self) -> None:
        """Filled by root, to the last byte: what is spared for a start is enough for it."""
        filler = self.pi2.state / "filler"
        run("sh", "-c", f"cat /dev/zero >{filler}", check=False)
        self.comes_up()
        eventually(lambda: "disk" in self.pi2.headline(), self.pi2.headline)
        filler.unlink()
        self.whole()

    def test_a_wrong_configuration_is_told_once(self) -> None:
        good = self.pi2.config.read_text()
        self.pi2.run.mkdir()
        env = {**os.environ, "RUNTIME_DIRECTORY": str(self.pi2.run)}
        start = self.pi2.inside(flock.programs / "agentd", "--config", self.pi2.config)
        self.pi2.config.write_text(good + "role: leader\n")
        said = [run(*start, check=False, env=env).stderr for _ in range(3)]
        self.assertIn("leader", said[0])
        self.assertEqual(said[1:], ["", ""])
        self.pi2.config.write_text(good)
        self.comes_up()
        self.whole()


if __name__ == "__main__":
    flock.main()
