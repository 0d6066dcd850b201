"""Certificates from an ACME server, with Debian's lego against Debian's pebble. The lab's network
has no way out, and every commit here names pebble as its server."""

import json

import flock
from flock import eventually
from front import AUTH, basic, document, mirror, route
from https_lab import CLIENT, HttpsTest, Pebble, cluster

TLS = {"issuer": "acme"}
ANN = basic("ann:secret")
ORDER = "Added order"
TOKEN = "token-0123456789"
# A DNS provider for lego's "exec". Like real ones, it quotes a wrong token.
PROVIDER = f"""#!/bin/sh
[ "$TOKEN" = {TOKEN} ] || {{ echo "the token $TOKEN is wrong"; exit 1; }}
[ "$1" = present ] && action=set || action=clear
curl -sf -d '{{"host": "'"$2"'", "value": "'"$3"'"}}' "http://{CLIENT}:8055/$action-txt"
"""


class Acme(HttpsTest):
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
        cls.pebble = Pebble(cls.flock, cls.vip)
        cls.addClassCleanup(cls.pebble.close)
        cls.ca = cls.pebble.start()

    def dns_files(self, token):
        provider = self.flock.folder / "provider"
        provider.write_text(PROVIDER, encoding="utf-8")
        provider.chmod(0o755)
        values = {"EXEC_PATH": str(provider), "EXEC_POLLING_INTERVAL": "1", "TOKEN": token + "\n"}
        dns = {"provider": "exec", "secret": "dns", "resolvers": [f"{CLIENT}:8053"]}
        dns["skipPropagationCheck"] = True  # pebble's DNS server knows no NS records
        return {
            "cluster.yaml": cluster(acme=self.pebble.settings | {"dns": dns}),
            "apps/web/dns.yaml": self.seal("dns", values),
        }

    def test_1_http_01_passes_the_password_on_the_other_node(self):
        issuer = min(self.flock.pis, key=lambda pi: pi.status()["self"]["id"])
        self.hold_address(self.flock.other(issuer))
        hosts = ["shop.example.com", "www.example.com"]
        shop = document("Route", "shop", hosts=hosts, service={"name": "web"}, auth=AUTH, tls=TLS)
        self.flock.push(
            {"cluster.yaml": cluster(acme=self.pebble.settings), "apps/web/shop.yaml": shop}
        )
        serial = self.serial("shop.example.com", ANN)
        self.assertEqual(self.ask("www.example.com").status, 308)
        self.assertEqual(self.ask("www.example.com", "/.well-known/acme-challenge/a/b").status, 308)
        self.hold_address(issuer)
        self.assertEqual(self.serial("www.example.com", ANN), serial)
        self.assertEqual(self.pebble.count(ORDER), 1)
        self.assertTrue(issuer.has_event("the Route shop has a new certificate"))

    def test_1b_a_wrong_host_costs_only_itself_and_is_tried_on_request(self):
        def tell_dns(action, **record):
            url = f"http://{CLIENT}:8055/{action}"
            body = json.dumps({"host": "bad.example.com."} | record)
            self.flock.inside("client", "curl", "-sf", "-d", body, url)

        tell_dns("add-a", addresses=[flock.ADDRESS["ap"]])
        hosts = ["bad.example.com", "good.example.com"]
        blog = document("Route", "blog", hosts=hosts, service={"name": "web"}, tls=TLS)
        self.flock.push({"apps/web/blog.yaml": blog})
        self.serial("good.example.com")
        self.expect_headline(self.pi1, "bad.example.com of the Route blog has no certificate: conn")
        self.assertEqual(self.pebble.count(ORDER), 4)
        tell_dns("clear-a")
        other = max(self.flock.pis, key=lambda pi: pi.status()["self"]["id"])
        self.assertIn("bad.example.com is tried now", self.flock.must(other, "renew").stdout)
        self.serial("bad.example.com")
        self.assertIn(
            "no certificate is missing", self.flock.must(self.flock.owner(), "renew").stdout
        )

    def test_2_dns_01_waits_after_a_failure_until_the_secret_is_fixed(self):
        orders = self.pebble.count(ORDER)
        apps = route("apps", "*.apps.example.com", "web", tls=TLS)
        self.flock.push({"apps/web/apps.yaml": apps} | self.dns_files("wrong-token"))
        failed = "the order for the Route apps failed"
        eventually(lambda: self.count_events(failed), self.pi1.events, 90)
        log = next(self.flock.run_folder.glob("*/acme/lego.log")).read_text(encoding="utf-8")
        self.assertIn("the token *********** is wrong", log)
        for pi in self.flock.pis:  # the event comes before the failure is stored
            self.expect_headline(pi, "error presenting token")
        for pi in self.flock.pis:
            pi.kill()
            pi.start()
            self.expect_headline(pi, "error presenting token")
        self.assertEqual(self.pebble.count(ORDER), orders + 1)

        self.flock.push(self.dns_files(TOKEN))
        self.serial("a.apps.example.com")
        self.assertEqual(self.pebble.count(ORDER), orders + 2)
        self.assertEqual(self.pebble.count("accounts in memory"), 1)

    def test_3_it_renews_without_a_commit_and_reports_a_failure(self):
        self.pebble.stop_last()
        self.ca = self.pebble.start(certificateValidityPeriod=15)
        self.hold_address(self.pi1)
        self.flock.push({"apps/web/apps.yaml": route("apps", "short.example.com", "web", tls=TLS)})
        first = self.serial("short.example.com")

        def await_renewal():
            eventually(lambda: self.serial("short.example.com") != first, self.pi1.events, 90)

        self.assertEqual(self.failures_during("short.example.com", await_renewal), [])
        self.pebble.stop_last()
        self.expect_headline(self.pi1, "connection refused")


if __name__ == "__main__":
    flock.main()
