"""A pair under its owner's commands: the first copy, restart, upgrade and promote; and a pod."""

import re

from postgres_lab import DOCUMENT, SETTLE_S, Cluster, Pi, eventually, flock, run

# isort: split
from machine_lab import Machine

# At this rate, 20 MB that do not compress take longer to copy than this program may run.
HELD = "    - {name: COPY_RATE, value: 32k}\n"
BALLAST = """CREATE TABLE IF NOT EXISTS ballast AS SELECT string_agg(sha256(n::text::bytea), '')
FROM generate_series(1, 625000) n GROUP BY n / 1000"""
BLOCK_STANDBY = """add table ip block
add chain ip block in {{ type filter hook input priority 0; }}
add rule ip block in tcp dport 5432 ip saddr {address} reject with tcp reset
"""
# It notes whether the Pi that apt upgrades still runs PostgreSQL.
WHILE_INSTALLING = """state=stopped
[ ! -e "{pi.state}/instances/postgres.0/data/postmaster.pid" ] || state=runs
echo "{pi.name} $state" >>{pi.flock.folder}/upgraded
"""
# As k3s and flannel set it up.
POD_BRIDGE = """ip link add cni0 up type bridge; ip address add 10.42.0.1/24 dev cni0
ip link add veth0 up master cni0 type veth peer name eth0 netns {pod}
sysctl -qw net.ipv4.ip_forward=1; sysctl -qew net.bridge.bridge-nf-call-iptables=1
nft 'add table ip pods; add chain ip pods out {{ type nat hook postrouting priority 100; }}
     add rule ip pods out ip saddr 10.42.0.0/16 ip daddr != 10.42.0.0/16 masquerade'
"""
POD = (
    "ip address add 10.42.0.5/24 dev eth0; ip link set eth0 up; ip route add default via 10.42.0.1"
)


class Machines(Cluster):
    make_pi = Machine


class Commands(flock.FlockTest):
    make = Machines

    @classmethod
    def prepare(cls) -> None:
        cls.flock.switch_on_pair()

    def edit(self, old: str, new: str) -> dict[str, str]:
        text = (self.flock.desired / DOCUMENT).read_text()
        self.assertIn(old, text)
        return {DOCUMENT: text.replace(old, new, 1)}

    def expect(self, pattern: str, *command: str) -> None:
        """Until the command prints this on each Pi that is on."""
        for pi in self.flock.alive():

            def shown(pi: Pi = pi) -> str:
                socket = f"COVEY_SOCKET={pi.run}/agent.sock"
                return run(*pi.inside("env", socket, *command), check=False).stdout

            eventually(lambda shown=shown: re.search(pattern, shown()), shown, SETTLE_S)

    def add_row(self, text: str, host: str | None = None) -> None:
        self.flock.sql(f"INSERT INTO t SELECT '{text}' EXCEPT SELECT a FROM t", client=host)

    def test_1_the_first_copy_shows_its_progress_and_does_not_delay_the_commit(self) -> None:
        agentctl = str(flock.programs / "agentctl")
        for pi in self.flock.pis:
            rules = BLOCK_STANDBY.format(address=self.flock.other(pi).address)
            self.flock.inside(pi.name, "nft", "-f", "-", input=rules)
        commit = self.flock.push(self.edit("  env:\n", "  env:\n" + HELD))
        self.expect("cannot log in to the primary", agentctl, "status")
        self.flock.sql(BALLAST, client="client")
        for pi in self.flock.pis:
            self.flock.inside(pi.name, "nft", "delete table ip block")

        progress = r"while it is copied to pi.: \d+ \w+ of \d+ MB, \d+%"
        self.expect(progress, agentctl, "status")
        self.expect(progress, agentctl, "data")
        self.expect(progress, "curl", "-s", "http://127.0.0.1:8800/data")
        self.expect(
            r'(?s)state="copying"} 1\n.*\ncovey_pair_copied_ratio{workload="postgres"} 0',
            *("curl", "-s", "http://127.0.0.1:8800/metrics"),
        )
        for pi in self.flock.pis:
            eventually(
                lambda pi=pi: pi.commit().items() >= {("commit", commit), ("health", "good")},
                pi.commit,
                SETTLE_S,
            )
        self.flock.await_state("copying")
        self.flock.sql("DROP TABLE IF EXISTS ballast")
        self.flock.sql("CREATE TABLE IF NOT EXISTS t AS SELECT 'first' AS a")
        self.flock.push(self.edit(HELD, ""))
        self.flock.paired()

    def test_2_a_restart_switches_over_and_a_pod_follows(self) -> None:
        def restart(primary: Pi) -> None:
            before = {self.flock.server_pid(pi) for pi in self.flock.pis}
            self.flock.must(primary, "restart", "postgres")
            self.assertFalse(before & {self.flock.server_pid(pi) for pi in self.flock.pis})

        pod = f"{self.flock.prefix}-pod"
        run("ip", "netns", "add", pod)
        self.addCleanup(run, "ip", "netns", "delete", pod)
        self.flock.inside("pi1", "sh", "-ec", POD_BRIDGE.format(pod=pod))
        self.flock.inside("pod", "sh", "-ec", POD)
        self.add_row("pod before", "pod")
        self.flock.switches_over(restart)
        self.add_row("pod after", "pod")

    def test_3_a_system_upgrade_switches_over_first(self) -> None:
        """Also if the cluster is unhealthy for another reason, so that health is not waited for."""
        for pi in self.flock.pis:
            pi.offer_update(WHILE_INSTALLING.format(pi=pi))
        unready = flock.workload("unready", ["true"], nodeSelector={"covey.dev/node": "pi9"})
        cluster = (self.flock.desired / "cluster.yaml").read_text()
        cluster = cluster.replace("  nodes:\n", "  nodes:\n    - {name: pi9}\n")  # it never joins
        self.flock.push({"cluster.yaml": cluster, "apps/unready/unready.yaml": unready})
        self.expect("unready", str(flock.programs / "agentctl"), "status")
        self.flock.make_primary(self.pi2)  # which is upgraded first
        result = self.pi1.ctl("system", "update")
        self.assertIn("all 2 are upgraded", result.stdout, result.stderr)
        self.assertEqual((self.flock.folder / "upgraded").read_text(), "pi2 stopped\npi1 stopped\n")

    def test_4_the_owner_accepts_the_loss(self) -> None:
        self.flock.make_primary(self.pi1)
        self.add_row("paired")
        self.flock.lose("pi2")
        self.add_row("alone")
        self.flock.power_off(self.pi1)
        self.flock.power_on(self.pi2)
        command = "restore postgres --accept-loss"
        self.expect(f"agentctl {command}", str(flock.programs / "agentctl"), "status")
        self.flock.must(self.pi2, *command.split())
        self.add_row("promoted")
        self.flock.power_on(self.pi1)
        self.flock.make_primary(self.pi1)
        self.assertEqual(
            self.flock.sql("SELECT a FROM t WHERE a !~ 'pod' ORDER BY a"),
            ["first", "paired", "promoted"],
        )
        self.assertTrue(list(self.pi1.state.glob("data/aside/postgres.0/*/data/PG_VERSION")))


if __name__ == "__main__":
    flock.main()
