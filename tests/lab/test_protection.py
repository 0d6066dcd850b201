"""A password never comes off in silence."""

import flock
from flock import eventually, workload
from front import AUTH, FrontTest, basic, mirror, route
from test_secret import Flock

ROUTE = "apps/web/route.yaml"


class Protection(FrontTest):
    make = Flock

    def accept(self, files):
        commit = self.flock.apply(files)
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy", f"commit={commit}")
        return commit

    def expect_protected(self):
        self.expect(200, "web.lan", "/", basic("ann:secret"))
        self.assertEqual(self.ask("web.lan").status, 401)
        self.assertEqual(self.ask("x", at=(self.vip, 5000)).status, 0)

    def test_rollbacks_and_a_deleted_route(self):
        first = self.accept(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/web/vip.yaml": flock.VIP,
                "apps/web/web.yaml": mirror("web", 5000),
                ROUTE: route("web", "web.lan", "web"),
            }
        )
        self.hold_address(self.pi1)
        self.expect(200, "web.lan")

        self.flock.push(
            {
                "cluster.yaml": flock.CLUSTER + "  sync: {healthTimeoutSeconds: 5}\n",
                "apps/web/users.yaml": self.users(),
                ROUTE: route("web", "web.lan", "web", auth=AUTH),
                "apps/other/other.yaml": workload("other", ["false"]),
            }
        )
        eventually(
            lambda: self.pi1.has_event("stay in force after its rollback"), self.pi1.events, 120
        )
        self.assertIsNone(self.pi1.app("other"))
        self.flock.must(self.pi1, "--timeout", "60", "wait", "settled")
        self.expect_protected()
        self.pi1.kill()
        self.pi1.start()
        eventually(
            lambda: any(item.get("auth") for item in self.pi1.items_of("get", "routes")),
            lambda: self.pi1.items_of("get", "routes"),
        )
        self.hold_address(self.pi1)
        self.expect_protected()
        self.assertFalse(self.pi1.has_event("loses protection"))

        self.accept({"cluster.yaml": flock.CLUSTER, "apps/other/other.yaml": None})
        self.flock.write({ROUTE: None})
        self.assertIn("web loses protection: its ports are now open", self.flock.push_head().stderr)
        eventually(lambda: self.pi2.has_event("warning", "web loses protection"), self.pi2.events)

        protected = self.accept({ROUTE: route("web", "web.lan", "web", auth=AUTH)})
        self.accept({"apps/web/users.yaml": self.seal("users", {"htpasswd": "# nobody\n"})})
        self.assertIn(
            "the Route web gets its earlier users and passwords back",
            self.flock.must(self.pi1, "rollback", protected).stderr,
        )
        self.assertIn(
            "web.lan/ is now open without a password",
            self.flock.must(self.pi1, "rollback", first).stderr,
        )


if __name__ == "__main__":
    flock.main()
