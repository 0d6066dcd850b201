"""The cluster CA: one line in a Route, and a client that trusts one certificate from then on."""

import flock
from flock import eventually, lab
from front import AUTH, basic, mirror, route
from https_lab import HttpsTest, cluster, fetch_ca
from test_secret import Flock

TLS = {"issuer": "cluster"}
ANN = basic("ann:secret")
ISSUED = "has a new certificate"
PASSPHRASE = "three small words\n"


class Pi(flock.Pi):
    """Its /run/systemd is a folder of the test, which plays systemd-timesyncd."""

    def inside(self, *command):
        script = 'mkdir -p /run/systemd && mount --bind "$0" /run/systemd && exec "$@"'
        (self.folder / "systemd/timesync").mkdir(parents=True, exist_ok=True)
        return super().inside(
            "unshare", "-m", "sh", "-c", script, self.folder / "systemd", *command
        )

    def synchronize_clock(self):
        (self.folder / "systemd/timesync/synchronized").touch()


class Pis(Flock):
    make_pi = Pi


class ClusterCA(HttpsTest):
    make = Pis

    @classmethod
    def prepare(cls):
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/web/vip.yaml": flock.VIP,
                "apps/web/web.yaml": mirror("web", 5000, replicas=2),
                "apps/web/users.yaml": cls.users(),
            }
        )
        cls.hold_address(cls.pi1)

    def lose_card(self, pi):
        lab("lab_host_down", self.flock.prefix, pi.name)
        pi.process.wait(flock.WAIT_S)
        pi.erase()
        lab("lab_host_up", self.flock.prefix, pi.name)

    def test_1_nothing_is_issued_until_a_clock_is_right(self):
        self.assertEqual(fetch_ca(self.flock, self.pi1), "")
        self.flock.push({"apps/web/route.yaml": route("web", "web.lan", "web", auth=AUTH, tls=TLS)})
        self.expect_headline(
            self.pi1, "web has no certificate: no node's clock is known to be right"
        )
        self.expect(503, "web.lan", "/", ANN)
        self.assertEqual(self.count_events(ISSUED), 0)

        self.pi2.synchronize_clock()
        type(self).ca = eventually(lambda: fetch_ca(self.flock, self.pi2), "pi2 offers no CA")
        self.serial("web.lan", ANN)
        self.assertEqual(self.get("web.lan")[0], 401)
        self.assertEqual(self.ask("web.lan").status, 308)
        self.assertEqual(self.pi1.has_event(ISSUED), [])
        self.flock.settle()
        url = f"http://{self.pi1.address}:8800/addresses"
        page = self.flock.inside("client", "curl", "-s", url).stdout
        self.assertIn('href="/ca.crt"', page)

    def test_2_every_node_serves_it_and_stores_it_encrypted(self):
        serial = self.serial("web.lan", ANN)
        self.hold_address(self.pi2)
        self.assertEqual(self.serial("web.lan", ANN), serial)
        self.assertEqual(fetch_ca(self.flock, self.pi1), self.ca)
        eventually(lambda: all((pi.state / "certificates").exists() for pi in self.flock.pis), "")
        found = flock.run(
            "grep", "-rls", "PRIVATE KEY", self.pi1.state, self.pi2.state, check=False
        )
        self.assertEqual(found.stdout, "")

        for pi in self.flock.pis:
            pi.kill()
        self.pi1.start()  # its clock is still not set, and nobody can send it anything
        eventually(lambda: fetch_ca(self.flock, self.pi1) == self.ca, self.pi1.headline)
        self.pi2.start()
        self.flock.settle()
        self.assertEqual(self.serial("web.lan", ANN), serial)

    def test_3_new_names_and_new_traffic_keys_need_no_new_trust(self):
        self.flock.must(self.pi1, "keys", "rotate")
        self.flock.push({"apps/web/more.yaml": route("more", "*.apps.home.arpa", "web", tls=TLS)})
        self.serial("a.apps.home.arpa")
        self.flock.write({"apps/web/bad.yaml": route("bad", "example.com", "web", tls=TLS)})
        self.assertIn("the cluster CA cannot sign example.com", self.flock.push_head().stderr)
        self.flock.git("reset", "-q", "--hard", "HEAD^")

    def test_4_it_is_renewed_also_when_its_issuer_is_gone(self):
        before = self.serial("web.lan", ANN)
        self.flock.push({"cluster.yaml": cluster(lifetimeSeconds=10)})
        eventually(lambda: self.serial("web.lan", ANN) != before, self.pi2.events)
        self.pi2.kill()
        self.pi1.synchronize_clock()
        eventually(lambda: self.pi1.has_event(ISSUED), self.pi1.events, 90)
        self.pi2.start()
        self.flock.apply({"cluster.yaml": flock.CLUSTER})

    def test_5_both_cards_are_replaced(self):
        self.flock.must(self.pi1, "backup", "pi1.backup", cwd=self.flock.folder, input=PASSPHRASE)
        for pi in self.flock.pis:
            self.lose_card(pi)
        options = ("--state-dir", str(self.pi1.state))
        self.flock.must(
            self.pi1, "restore", "pi1.backup", *options, cwd=self.flock.folder, input=PASSPHRASE
        )
        self.pi1.synchronize_clock()
        for pi in self.flock.pis:
            pi.start()
        token = self.flock.must(self.pi1, "-q", "node", "replace", "pi2").stdout
        self.flock.must(self.pi2, "join", "-", input=token)
        self.flock.settle()
        self.hold_address(self.pi2)
        self.serial("a.apps.home.arpa")

    def test_6_a_new_generation_ends_the_old_trust(self):
        self.flock.push({"cluster.yaml": cluster(generation=2)})
        eventually(lambda: "VERIFY_FAILED" in self.get("a.apps.home.arpa")[1], self.pi1.events)
        self.ca = eventually(lambda: fetch_ca(self.flock, self.pi2), "pi2 offers no CA")
        self.serial("a.apps.home.arpa")


if __name__ == "__main__":
    flock.main()
