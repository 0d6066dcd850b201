"""The C recipe from its push to a power cut, as curl sees it over HTTPS."""

import flock
from flock import eventually, lab
from front import route
from https_lab import fetch_ca
from test_https import Pis

SOURCE = "apps/hello/src/hello.c"
MANIFEST = (flock.ROOT / "provisioning/catalog/c/hello.yaml").read_text()
PROGRAM = (flock.ROOT / "provisioning/catalog/c/src/hello.c").read_text()


class MainJob(flock.FlockTest):
    make = Pis

    def push(self, files):
        """Waits for the verdict, as the README's push does."""
        commit = self.flock.write(files)
        said = self.flock.git("push", self.pi1.repository, "HEAD:main").stderr
        self.assertIn(f"ready: commit {commit[:10]} runs on pi1, pi2", said)

    def curl(self):
        done = self.flock.inside(
            "client", "curl", "-sS", "-m", "5", "--noproxy", "*", "--cacert", self.ca, "--resolve",
            f"hello.lan:443:{self.address}", "https://hello.lan/", check=False)
        return done.stdout + done.stderr

    def test_it_is_built_served_changed_and_fails_over(self):
        for pi in self.flock.pis:
            pi.synchronize_clock()
        self.push({"cluster.yaml": flock.CLUSTER, "apps/hello/vip.yaml": flock.VIP,
                   "apps/hello/hello.yaml": MANIFEST, SOURCE: PROGRAM,
                   "apps/hello/route.yaml": route("hello", "hello.lan", "hello",
                                                  tls={"issuer": "cluster"})})
        self.address = eventually(lambda: self.pi1.vip().get("address"), self.pi1.headline)
        self.ca = self.flock.folder / "ca.crt"
        self.ca.write_text(eventually(lambda: fetch_ca(self.flock, self.pi1), self.pi1.headline))
        eventually(lambda: self.curl().startswith("Hello from hello."), self.curl)

        self.flock.hand_to(self.pi1)
        self.push({SOURCE: PROGRAM.replace("Hello", "Good morning")})
        self.assertRegex(self.curl(), "^Good morning from hello")

        self.flock.await_votes()
        self.flock.settle()
        lab("lab_host_down", self.flock.prefix, "pi1")
        eventually(lambda: self.curl().startswith("Good morning from hello."), self.curl)
        self.assertEqual(self.pi2.vip()["owner"], "pi2")


if __name__ == "__main__":
    flock.main()
