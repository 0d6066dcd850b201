"""Programs and checks for the tests of network policies. All addresses are in the lab."""

import socket

import flock
from app_lab import AppTest
from flock import eventually

PI1, PI2, LAN = (flock.ADDRESS[host] for host in ("pi1", "pi2", "client"))
PI2_V6, LAN_V6 = "2001:db8:1::12", "2001:db8:1::100"
INTERNET, INTERNET_V6 = "203.0.113.1", "2001:db8:2::1"  # on the lab's router
OUTSIDE_PORT = 7000

# Takes TCP connections on $PORT, and echoes UDP there, on all addresses.
LISTEN = """import contextlib, os, socket, threading
at = ("::", int(os.environ["PORT"]))
udp = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
udp.bind(at)
tcp = socket.create_server(at, family=socket.AF_INET6, dualstack_ipv6=True)
def echo():
    while True:
        with contextlib.suppress(PermissionError):  # from another address, it is no reply
            udp.sendto(*udp.recvfrom(100))
threading.Thread(target=echo, daemon=True).start()
while True:
    tcp.accept()[0].close()
"""
# Prints "open" or "refused" for each argument HOST:PORT[/udp][@SOURCE].
ASK = """import socket, sys
socket.if_nametoindex("wlan0")  # it sends nothing without the interface of a lab's Pi
def ask(target):
    target, _, source = target.partition("@")
    host, _, port = target.removesuffix("/udp").rpartition(":")
    kind = socket.SOCK_DGRAM if target.endswith("/udp") else socket.SOCK_STREAM
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, kind) as link:
        link.settimeout(30)
        link.bind((source, 0))
        try:
            link.connect((host, int(port)))
            if kind == socket.SOCK_DGRAM:
                link.send(b"x")
        except (ConnectionRefusedError, PermissionError):
            return "refused"
        except OSError as error:
            return f"errno-{error.errno}"
    return "open"
print(*map(ask, sys.argv[1:]))
"""
PYTHON = ["python3", "-IS", "-c"]


def program(name: str, node: str, port: int | None = None, **spec: object) -> dict[str, str]:
    """An app of one workload. With a @port it listens there; 0 is any TCP port."""
    command = ["sleep", "1d"]
    if port is not None:
        command = [*PYTHON, LISTEN]
        both = [{"name": "tcp", "port": port}, {"name": "udp", "port": port, "protocol": "UDP"}]
        spec |= {"ports": both if port else [{"name": "tcp"}], "listen": "all"}
    probe = {"exec": {"command": ["true"]}} if port is None else {"tcpSocket": {"port": "tcp"}}
    probe |= {"timeoutSeconds": 30}
    return {f"apps/{name}/{name}.yaml": flock.workload(
        name, command, nodeSelector={"covey.dev/node": node}, readinessProbe=probe,
        **{"data": "scratch", **spec})}


class PolicyTest(AppTest):
    maxDiff = None

    @classmethod
    def add_outside(cls) -> None:
        """IPv6 in the LAN, a server there, and one behind the router."""
        def configure(host: str, *lines: str) -> None:
            cls.flock.inside(host, "ip", "-batch", "-", input="\n".join(lines))

        configure("ap", "address add 2001:db8:1::1/64 dev br0 nodad",
                  "link set lo up", f"address add {INTERNET} dev lo",
                  f"address add {INTERNET_V6} dev lo nodad")
        for host, address in ("pi1", "2001:db8:1::11"), ("pi2", PI2_V6), ("client", LAN_V6):
            configure(host, f"address add {address}/64 dev wlan0 nodad",
                      "route add ::/0 via 2001:db8:1::1")
        for host in ("ap", "client"):
            listener = cls.flock.socket(host, socket.AF_INET6)
            listener.bind(("::", OUTSIDE_PORT))
            listener.listen(1000)

    def node_of(self, name: str) -> flock.Pi:
        node = self.pi1.instances(name)[f"{name}.0"]["node"]
        return next(pi for pi in self.flock.pis if pi.name == node)

    def endpoint(self, name: str) -> str:
        instance = self.pi1.instances(name)[f"{name}.0"]
        return f"{flock.ADDRESS[instance['node']]}:{next(iter(instance['ports'].values()))}"

    def run_in(self, name: str, *command: str) -> str:
        pi = self.node_of(name)
        # The command stays in the network of agentctl, which must therefore run in the lab.
        return flock.run(*pi.inside(flock.programs / "agentctl", "--socket", pi.run / "agent.sock",
                                    "exec", name, "--", *command)).stdout

    def ask(self, name: str, *targets: str) -> dict[str, str]:
        said = self.run_in(name, *PYTHON, ASK, *targets)
        return dict(zip(targets, said.split(), strict=True))

    def assert_all(self, verdict: str, name: str, *targets: str) -> None:
        self.assertEqual(self.ask(name, *targets), dict.fromkeys(targets, verdict))

    def await_all(self, verdict: str, name: str, *targets: str) -> None:
        """After a change that starts no process, the rules follow the commit."""
        eventually(lambda: set(self.ask(name, *targets).values()) == {verdict},
                   lambda: self.ask(name, *targets))

    def await_log(self, name: str, start: str) -> str:
        """The rest of the last line with @start."""
        def find() -> list[str]:
            return self.pi1.ctl("--no-color", "logs", name).stdout.split(start)[1:]
        return eventually(find, f"{name} has not printed {start}")[-1].partition("\n")[0].strip()
