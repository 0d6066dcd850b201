"""No password is asked for in clear text on a host with HTTPS, and HTTPS does not go unnoticed."""

import http.client

import flock
from flock import eventually, workload
from front import AUTH, TUNNEL, basic, joined, mirror, route, tunnel
from https_lab import CLIENT, HttpsTest, cluster

ANN = basic("ann:secret")
HTTP, HTTPS = "X-Forwarded-Proto: http", "X-Forwarded-Proto: https"
ROUTES = "apps/web/routes.yaml"
NO_CA = {"email": "ann@example.com", "server": f"https://{CLIENT}:1/dir"}


class Scheme(HttpsTest):
    @classmethod
    def prepare(cls):
        tls = {"secret": "cert"}
        certificate = cls.certificate("*.apps.lan", 90)
        cls.ca = certificate["tls.crt"]
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER + f"  trustedProxies: [{flock.ADDRESS['pi2']}]\n",
                "apps/web/vip.yaml": flock.VIP,
                "apps/web/web.yaml": mirror("web", 5000),
                "apps/web/users.yaml": cls.users(),
                "apps/web/cert.yaml": cls.seal("cert", certificate),
                "apps/tunnel/tunnel.yaml": tunnel("web.apps.lan"),
                ROUTES: joined(
                    route("web", "web.apps.lan", "web", tls=tls),
                    route("admin", "web.apps.lan", "web", path="/admin", auth=AUTH),
                    route("all", "*.apps.lan", "web", tls=tls),
                    route("below", "below.apps.lan", "web", auth=AUTH),
                    route("deep", "a.b.apps.lan", "web", auth=AUTH),
                ),
            }
        )
        cls.hold_address(cls.pi1)

    def setUp(self):
        self.serial("web.apps.lan")

    def test_1_every_route_of_the_host_is_redirected(self):
        self.assertEqual(self.ask("web.apps.lan", "/admin").status, 308)
        self.assertEqual(self.ask("web.apps.lan", "/admin", HTTPS).status, 308)
        self.assertEqual(self.ask("below.apps.lan").status, 308)
        self.assertEqual(self.get("below.apps.lan")[0], 401)
        self.assertEqual(self.ask("a.b.apps.lan").status, 401)

    def test_2_proxies_and_tunnels_name_the_scheme(self):
        for where in ({"source": "pi2"}, {"at": TUNNEL}):
            for headers, status in (
                ((HTTPS,), 401),
                ((HTTPS, ANN), 200),
                (("X-Forwarded-Proto: wss",), 401),
                ((HTTP,), 308),
                ((HTTPS, HTTP), 308),
                ((), 308),
            ):
                answer = self.ask("web.apps.lan", "/admin", *headers, **where)
                self.assertEqual(answer.status, status, (where, headers))
            self.assertIn("must send X-Forwarded-Proto: https", answer.text)
            self.assertEqual(self.ask("web.apps.lan", "/", HTTP, **where).status, 308)
        self.assertEqual(self.ask("web.apps.lan", at=TUNNEL).status, 200)

    def test_3_a_tunnel_is_redirected_to_its_public_name(self):
        link = http.client.HTTPConnection("web.apps.lan")
        with self.connect(TUNNEL) as link.sock:
            headers = {"X-Forwarded-Proto": "http", "X-Forwarded-Host": "public.example.com"}
            link.request("GET", "/admin?a=b", headers=headers)
            location = link.getresponse().getheader("Location")
        self.assertEqual(location, "https://public.example.com/admin?a=b")

    def test_4_a_sealed_certificate_serves_until_the_issuer_delivers(self):
        before = self.serial("web.apps.lan")
        commit = self.flock.apply(
            {
                "cluster.yaml": cluster(acme=NO_CA),
                "apps/web/cert.yaml": None,
                ROUTES: route("web", "web.apps.lan", "web", tls={"issuer": "acme"}),
            }
        )
        eventually(lambda: self.count_events("order for the Route web failed"), self.pi1.events)
        self.assertEqual(self.get("web.apps.lan"), (200, before))
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy", f"commit={commit}")

    def test_5_a_rollback_says_that_it_takes_https_off(self):
        self.flock.write(
            {
                "cluster.yaml": cluster(acme=NO_CA) + "  sync: {healthTimeoutSeconds: 5}\n",
                "apps/web/new.yaml": route("new", "new.lan", "web", tls={"issuer": "cluster"}),
                "apps/web/other.yaml": workload("other", ["false"]),
            }
        )
        self.assertEqual(self.flock.push_head().returncode, 0)
        self.expect_headline(self.pi1, "The rollback took HTTPS off new.lan")
        commit = self.flock.git("rev-parse", "HEAD").stdout.strip()
        said = self.pi1.ctl("--timeout", "60", "wait", "healthy", f"commit={commit}").stderr
        self.assertIn("The rollback took HTTPS off new.lan", said)


if __name__ == "__main__":
    flock.main()
