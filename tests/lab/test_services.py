"""Addresses of Services of k3s: agentd has them from agent-kube, whose place a script has here that
says what the tests write. tests/k3s/test_services.py has all of it with a real Kubernetes."""

import json
import os
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

import flock
from flock import WAIT_S, Pi, eventually, lab

# Says the lines of the file "says" beside the repository, as they come, and notes what it is told.
# Its metrics are what comes through a pipe beside the kubeconfig.
AGENT_KUBE = """#!/bin/bash
[[ $1 == metrics ]] && exec cat "$2.metrics"
cd "$(dirname "$1")"
tail -n +1 --pid=$$ -f says &
cat >> told
"""
AGENT_K3S = "#!/bin/sh\nexec cat\n"  # starts no k3s
K3S = "apiVersion: covey.dev/v1\nkind: K3s\nmetadata: {name: home}\nspec: {servers: [pi1]}\n"
METRICS = "http://127.0.0.1:8800/metrics/k3s?of=apiserver"
KUBECONFIG = """\
certificate-authority-data: Q0E=
client-certificate-data: QQ==
client-key-data: Qg==
"""
# A pod: a port of its Pi, which answers with the Pi's name.
POD = """
import socket, sys
server = socket.create_server(("", 8080))
while True:
    client = server.accept()[0]
    client.sendall(sys.argv[1].encode())
    client.close()
"""
UNJUDGED = ["commit"]  # the script never says that it has applied a commit
PODS = "pods\tweb\tsite\ttcp/80\t10.77.0.11:8080@pi1,10.77.0.12:8080@pi2"


class Flock(flock.Flock):
    """pi1 is the server of a k3s that was there before."""

    def __init__(self, found: bool = True) -> None:
        folder = Path(tempfile.mkdtemp(prefix="covey-services-"))
        folder.chmod(0o755)
        for program in flock.programs.iterdir():
            (folder / program.name).symlink_to(program)
        (folder / "agentd").unlink()
        shutil.copy(flock.programs / "agentd", folder)
        for name, text in (("agent-kube", AGENT_KUBE), ("agent-k3s", AGENT_K3S)):
            (folder / name).unlink(missing_ok=True)
            (folder / name).write_text(text)
            (folder / name).chmod(0o755)
        flock.programs = self.programs = folder
        self.pods: list[subprocess.Popen[bytes]] = []
        super().__init__(found)

    def make_pi(self, whole: flock.Flock, name: str) -> Pi:
        pi = Pi(whole, name)
        pi.state.mkdir()
        (pi.state / "says").touch()
        if name == "pi1":
            pi.kubeconfig = pi.folder / "k3s.yaml"
            pi.kubeconfig.touch()
            self.configs = {name: f"hooks: {pi.folder}/hooks.d\n"}
        return pi

    def start_pod(self, pi: Pi) -> None:
        """It ends with the Pi's network."""
        self.pods.append(subprocess.Popen(pi.inside("python3", "-c", POD, pi.name),
                                          stdin=subprocess.DEVNULL, start_new_session=True))

    def down(self) -> None:
        super().down()
        for pod in self.pods:
            pod.wait(WAIT_S)
        shutil.rmtree(self.programs, ignore_errors=True)


class Services(flock.FlockTest):
    make = Flock

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": flock.CLUSTER.replace("10.77.0.230", "10.77.0.212"),
                         "apps/edge/vip.yaml": flock.VIP}, despite=UNJUDGED)
        for pi in cls.flock.pis:
            cls.flock.start_pod(pi)

    def say(self, *lines: str) -> None:
        with open(self.pi1.state / "says", "a", encoding="utf-8") as says:
            says.writelines(line + "\n" for line in lines)

    def told(self) -> str:
        file = self.pi1.state / "told"
        return file.read_text() if file.exists() else ""

    def see(self, pis: list[Pi] | None = None, **wanted: str) -> None:
        """Until these Pis show these Services (NAMESPACE__NAME): an address, or why not."""
        services = {name.replace("__", "/"): text for name, text in wanted.items()}

        def shown(pi: Pi) -> dict[str, str]:
            return {v["name"]: v.get("address") or v["reason"] for v in pi.items("vip")
                    if "/" in v["name"]}

        for pi in pis or self.flock.pis:
            eventually(lambda p=pi: shown(p).keys() == services.keys() and
                       all(services[name] in text for name, text in shown(p).items()),
                       lambda p=pi: f"{p.name}: {p.items('vip')}")

    def ask(self, address: str, port: int = 80) -> str:
        """The name of the Pi whose pod answers; "" where none does."""
        with self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM) as client:
            client.settimeout(3)
            try:
                client.connect((address, port))
                return client.recv(100).decode()
            except OSError:
                return ""

    def answers(self, address: str, *names: str) -> None:
        """Until so many in a row are answered, by these Pis alone."""
        eventually(lambda: {self.ask(address) for _ in range(6)} == set(names),
                   lambda: f"{address} is answered by {[self.ask(address) for _ in range(6)]}")

    def test_1_an_address_leads_to_ready_pods(self) -> None:
        self.say("service\tweb\tsite\t-\tcluster\ttcp/80,udp/53", PODS, "services\tpi1,pi2")
        self.see(web__site="10.77.0.211")
        self.answers("10.77.0.211", "pi1", "pi2")
        eventually(lambda: "address web site 10.77.0.211\n" in self.told(), self.told)
        self.assertIn("node pi2 alive", self.told())
        eventually(lambda: [(r["workload"], [e["node"] for e in r["endpoints"]])
                            for r in self.pi2.items("routes") if r["at"] == "10.77.0.211:80"][:1]
                   == [("web/site", ["pi1", "pi2"])], lambda: self.pi2.items("routes"))
        self.say(PODS.rpartition(",")[0])
        self.answers("10.77.0.211", "pi1")
        self.say(PODS.rpartition("\t")[0] + "\t")
        eventually(lambda: "web/site has no backend" in self.pi2.headline(), self.pi2.headline)
        self.say(PODS)
        self.flock.settle(despite=UNJUDGED)

    def test_2_each_that_gets_none_says_why(self) -> None:
        self.say("service\tweb\tmine\t10.77.0.210\tcluster\ttcp/80",
                 "service\tweb\tfar\t192.0.2.7\tcluster\ttcp/80",
                 "service\tweb\tnear\t10.77.0.40\tlocal\ttcp/80",
                 "service\tweb\tone\t-\tcluster\ttcp/80", "service\tweb\ttwo\t-\tcluster\ttcp/80")
        self.see(web__site="10.77.0.211", web__mine="the IP of front", web__near="10.77.0.40",
                 web__far="not in the cluster's network: 192.0.2.7", web__one="10.77.0.212",
                 web__two="the pool has no free address")
        eventually(lambda: "is pending" in self.pi2.headline(), self.pi2.headline)
        eventually(lambda: "address web two -\n" in self.told(), self.told)
        self.a_host_has_it()
        self.say(*(f"unservice\tweb\t{name}" for name in ("mine", "far", "near", "one", "two")))
        self.see(web__site="10.77.0.211")
        eventually(lambda: all("10.77.0.40" not in pi.addresses() for pi in self.flock.pis),
                   "the address of a Service that has gone is still there")

    def a_host_has_it(self) -> None:
        """k3s must not hear of it: the Pis would reach that host no more."""
        client = flock.ADDRESS["client"]
        self.say(f"service\tweb\thost\t{client}\tcluster\ttcp/80")
        eventually(lambda: "address web host -\n" in self.told(), self.told)
        eventually(lambda: "a host outside the cluster uses" in self.pi1.ctl("vip").stdout,
                   lambda: self.pi1.items("vip"))
        self.assertNotIn(f"address web host {client}", self.told())
        self.say("unservice\tweb\thost")

    def test_3_only_a_pi_with_k3s_has_it(self) -> None:
        """The others have no way to the pods."""
        for name in ("pi1", "pi2"):
            self.say(f"services\t{name}")
            eventually(lambda n=name: {v["owner"] for pi in self.flock.pis for v in pi.items("vip")
                                       if v["name"] == "web/site"} == {n}, self.pi1.items("vip"))
            self.answers("10.77.0.211", "pi1", "pi2")
        self.say("services\tpi1,pi2")

    def test_4_agents_start_anew(self) -> None:
        """k3s is away meanwhile: nobody tells of Services."""
        (self.pi1.state / "says").write_text("")
        for pi in self.flock.pis:
            pi.kill()
        for pi in self.flock.pis:
            pi.start()
        self.see(web__site="10.77.0.211")
        self.answers("10.77.0.211", "pi1", "pi2")

    def test_5_the_server_dies_and_comes_back(self) -> None:
        lab("lab_host_down", self.flock.prefix, "pi1")
        self.pi1.process.wait(WAIT_S)
        shutil.rmtree(self.pi1.run)
        self.answers("10.77.0.211", "pi2")
        self.see([self.pi2], web__site="10.77.0.211")
        lab("lab_host_up", self.flock.prefix, "pi1")
        self.pi1.start()
        self.flock.start_pod(self.pi1)
        self.answers("10.77.0.211", "pi1", "pi2")
        self.say("services\tpi1,pi2")  # it has gone while nobody looked
        self.see()

    def test_6_all_were_without_power(self) -> None:
        """Each has the address that it had, whoever is told first."""
        self.say("service\tweb\tsite\t-\tcluster\ttcp/80", PODS)
        self.see(web__site="10.77.0.211")
        self.say("service\tweb\tapp\t-\tcluster\ttcp/80")
        self.see(web__site="10.77.0.211", web__app="10.77.0.212")
        for pi in self.flock.pis:
            lab("lab_host_down", self.flock.prefix, pi.name)
            pi.process.wait(WAIT_S)
            shutil.rmtree(pi.run)
        for pi in self.flock.pis:
            lab("lab_host_up", self.flock.prefix, pi.name)
            pi.start()
            self.flock.start_pod(pi)
        self.say("services\tpi1,pi2")
        self.see(web__site="10.77.0.211", web__app="10.77.0.212")
        self.answers("10.77.0.211", "pi1", "pi2")

    def test_7_slow_metrics_hold_up_no_hook(self) -> None:
        hook, ran = self.pi1.folder / "hooks.d/note", self.pi1.folder / "ran"
        hook.parent.mkdir()
        hook.write_text(f"#!/bin/sh\ntouch {ran}\n")
        hook.chmod(0o755)
        pipe = f"{self.pi1.kubeconfig}.metrics"
        os.mkfifo(pipe)
        curl = self.pi1.inside("curl", "-s", METRICS)
        with subprocess.Popen(curl, stdout=subprocess.PIPE) as scrape:
            with open(pipe, "wb") as metrics:  # once it is read; nobody reads after 9 s
                ran.unlink(missing_ok=True)
                self.say("service\tweb\tlate\t10.77.0.41\tcluster\ttcp/80")
                eventually(ran.exists, "no hook has run")
                metrics.write(b"up 1\n")
            self.assertEqual(scrape.communicate()[0], b"up 1\n")

    def test_7b_long_metrics_leave_no_memory_taken(self) -> None:
        process = Path(f"/proc/{self.pi1.process.pid}")
        if "san.so" in (process / "maps").read_text():
            self.skipTest("a sanitizer keeps what is freed")

        def taken_kib() -> int:
            return int((process / "status").read_text().partition("RssAnon:")[2].split()[0])

        metrics, text = Path(f"{self.pi1.kubeconfig}.metrics"), "up 1\n" * 1_500_000
        metrics.unlink(missing_ok=True)
        metrics.write_text(text)
        before = taken_kib()
        for _ in range(3):
            said = self.flock.inside("pi1", "curl", "-s", METRICS).stdout
            self.assertEqual(len(said), len(text))
        eventually(lambda: taken_kib() < before + 2048, lambda: f"{taken_kib() - before} KiB more")

    def test_7c_two_that_apply_without_a_document_are_warned(self) -> None:
        self.pi2.kill()
        self.pi2.kubeconfig = self.pi1.kubeconfig
        self.pi2.write_config()
        self.pi2.start()
        eventually(lambda: "another node also applies commits" in self.pi1.ctl("status").stdout,
                   self.pi1.headline)
        self.flock.push({"apps/home/k3s.yaml": K3S})
        eventually(lambda: "also applies" not in self.pi1.text("status"), self.pi1.headline)

    def test_7d_kubectl_is_never_led_to_a_services_address(self) -> None:
        def names(address: str) -> None:
            for pi in self.flock.pis:
                eventually(lambda p=pi: f"server: https://{address}:6443\n"
                           in p.ctl("kubeconfig").stdout, lambda p=pi: p.ctl("kubeconfig"))

        self.pi1.kubeconfig.write_text(KUBECONFIG)
        self.say("service\tweb\tsite\t-\tcluster\ttcp/80", PODS, "services\tpi1,pi2")
        self.answers("10.77.0.211", "pi1", "pi2")
        self.flock.push({"apps/home/k3s.yaml": K3S})
        names("10.77.0.210")
        self.flock.push({"apps/edge/vip.yaml": None})
        names(self.pi1.address)

    def test_8_a_dead_pis_kubelet_is_no_target(self) -> None:
        def parts() -> list[str]:
            said = self.flock.inside("pi1", "curl", "-s", "http://127.0.0.1:8800/v1/targets").stdout
            return [t["labels"]["instance"] for t in json.loads(said)
                    if t["labels"]["job"] == "k3s"]

        self.pi2.kill()
        self.flock.push({"apps/home/k3s.yaml": K3S})
        eventually(lambda: parts() == ["apiserver.pi1", "kubelet.pi1", "cadvisor.pi1"], parts)


if __name__ == "__main__":
    flock.main()
