"""A program that awaits an answer from a virtual IP learns that the address has moved."""

import contextlib
import socket

import flock

PORT = 4000


class Disconnect(flock.FlockTest):
    def connect(self, pi: flock.Pi, address: str) -> socket.socket:
        client = self.enterContext(self.flock.socket(pi.name, socket.AF_INET, socket.SOCK_STREAM))
        client.settimeout(flock.WAIT_S)
        client.connect((address, PORT))
        return client

    def test_clients_on_the_old_and_on_the_new_holder(self) -> None:
        self.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP})
        old = self.flock.owner()
        new = self.flock.other(old)
        server = self.enterContext(self.flock.socket(old.name, socket.AF_INET, socket.SOCK_STREAM))
        server.bind(("", PORT))
        server.listen()
        bystander = self.connect(new, old.address)
        served = self.enterContext(server.accept()[0])
        clients = [self.connect(pi, old.vip()["address"]) for pi in (old, new)]
        self.flock.hand_to(new)
        for client in clients:
            with contextlib.suppress(ConnectionResetError):
                self.assertEqual(client.recv(1), b"")
        served.send(b"x")
        self.assertEqual(bystander.recv(1), b"x")


if __name__ == "__main__":
    flock.main()
