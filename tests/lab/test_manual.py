"""Runs the manual's commands on programs, networking, access and troubleshooting."""

import os
import re

import flock
from flock import ADDRESS, ROOT, eventually
from test_secret import Flock

PORT = 8081
# What a person does: type a password.
HANDS = {
    "htpasswd": """[ "$*" = "-nB ann" ] && echo "ann:$(openssl passwd -6 'open sesame')" """,
}


def blocks(page: str) -> list[str]:
    """With the network of the lab in the place of a home's."""
    text = (ROOT / f"docs/{page}.md").read_text().replace("192.168.1.0/", "10.77.0.0/")
    return re.findall(r"^```\w*\n(.*?)^```", text, re.S | re.M)


def documents(page: str) -> dict[str, str]:
    """Files of the desired state, each with its path in its first line."""
    return {path[1]: block for block in blocks(page)
            if (path := re.match(r"# (apps/\S+)\n", block))}


class Manual(flock.FlockTest):
    """One after the other, as somebody reads them."""

    make = Flock  # /run is a tmpfs

    def type(self, block: str, host: str = "client") -> str:
        """On a machine beside the Pis, in the repository, with pi1's agent."""
        own = self.flock.folder / "own"
        own.mkdir(exist_ok=True)
        for name, script in HANDS.items():
            (own / name).write_text(f"#!/bin/sh\n{script}\n")
            (own / name).chmod(0o755)
        return str(self.flock.inside(
            host, "bash", "-e", "-o", "pipefail", "-c", block, cwd=self.flock.desired,
            env={**os.environ, "PATH": f"{own}:{flock.programs}:{os.environ['PATH']}",
                 "COVEY_SOCKET": str(self.pi1.run / "agent.sock")}).stdout)

    def test_1_run(self) -> None:
        files = {"cluster.yaml": flock.CLUSTER, "apps/lab/front.yaml": flock.VIP,
                 **documents("reference/workloads")}
        self.assertIn("apps/hello/files/hello.py", files)
        self.flock.apply(files)
        self.flock.hand_to(self.pi1)
        self.flock.must(self.pi1, "validate", ".", cwd=self.flock.desired)
        eventually(lambda: self.get() == "Good morning\n", self.get)
        eventually(lambda: "ready" in self.pi1.ctl("logs", "hello").stdout, "it has logged")

    def get(self) -> str:
        address = self.pi1.vip().get("address", ADDRESS["pi1"])
        return str(self.flock.inside("client", "curl", "-s", f"http://{address}:{PORT}/",
                                     check=False).stdout)

    def test_2_a_password(self) -> None:
        sealed = self.flock.must(self.pi1, "secret", "seal", "hello", "password",
                                 input="open sesame\n").stdout
        document = (self.flock.desired / "apps/hello/hello.yaml").read_text()
        env = next(b for b in blocks("reference/workloads") if "secret:hello/password" in b).strip()
        self.flock.apply({"apps/hello/secret.yaml": sealed, "apps/hello/hello.yaml": re.sub(
            r"env: \[.*\]", env.replace("PASSWORD", "GREETING"), document)})
        eventually(lambda: self.get() == "open sesame\n", "the secret")

    def test_3_trouble(self) -> None:
        """Each command is one, and has something to say of a flock that is well."""
        seen = 0
        for block in blocks("guides/troubleshooting"):
            for line in block.splitlines():
                command = line.partition("#")[0].replace("ssh covey@pi1.local", "agentctl")
                words = re.sub(r"^(ssh pi@\S+|sudo) ", "", command).split()
                if words[0] != "agentctl" or words[1] == "bugreport" or "--report" in words:
                    continue
                result = self.pi1.ctl(*words[1:])
                self.assertIn(result.status, (0, 3), f"{line}: {result.stderr}")
                seen += 1
        self.assertGreater(seen, 6)

    def test_4_reach(self) -> None:
        self.flock.push({"apps/lab/front.yaml": None, **documents("reference/networking")})
        address = eventually(lambda: self.pi1.vip().get("owner") and self.pi1.vip()["address"],
                             self.pi1.headline)

        def status(url: str, *options: str) -> str:
            return str(self.flock.inside(
                "client", "curl", "-sk", "-o", "/dev/null", "-w", "%{http_code}", "--resolve",
                f"*:80:{address}", "--resolve", f"*:443:{address}", *options, url,
                check=False).stdout)

        for url in (f"http://{address}:5000/ready", f"http://{address}:8080/ready",
                    "http://api.local/ready"):
            eventually(lambda u=url: status(u) == "200", lambda u=url: f"{u}: {status(u)}")
        typed = [b for b in blocks("reference/networking") if re.match("agentctl|curl", b)]
        self.assertEqual(len(typed), 2)
        for block in typed:
            self.type(block.replace("192.168.1.210", address))

        # Who may come.
        self.type(next(b for b in blocks("reference/access") if b.startswith("htpasswd")))
        seal = next(b for b in blocks("reference/access") if " secret seal users " in b)
        self.type(f"mkdir apps/shop\n{seal.removeprefix('ssh pi@pi1.local ')}rm users")
        self.flock.push({"apps/shop/shop.yaml": flock.http_workload("shop", port=8090),
                         **documents("reference/access")})
        eventually(lambda: status("https://shop.local/ready", "-u", "ann:open sesame") == "200",
                   self.pi1.headline)
        self.assertEqual(status("https://shop.local/ready"), "401")
        self.assertRegex(status("http://shop.local/ready"), "^30[1278]$")


if __name__ == "__main__":
    flock.main()
