"""Requests to a replica whose Pi has lost power go to another one; a slow replica keeps its own."""

from concurrent.futures import ThreadPoolExecutor

import flock
from flock import eventually
from front import Flock, FrontTest, exchange, joined, mirror, route

CLUSTER = flock.CLUSTER + "    - {name: pi3, labels: {disk: sd}}\n"
LINKS = 6


class Three(Flock):
    names = ("pi1", "pi2", "pi3")


class DeadReplica(FrontTest):
    make = Three

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply(
            {
                "cluster.yaml": CLUSTER,
                "apps/web/web.yaml": joined(
                    flock.VIP,
                    mirror("web", 5000, replicas=2, nodeSelector={"disk": "sd"}),
                    route("web", "web.lan", "web"),
                ),
            }
        )
        # A proxy that starts after a hand-over may undo it. The health check waits for all.
        cls.flock.must(cls.pi1, "--timeout", "120", "wait", "healthy")
        cls.hold_address(cls.pi1)

    def setUp(self) -> None:
        eventually(
            lambda: len({self.ask("web.lan").instance for _ in range(4)} - {""}) == 2,
            "the replicas do not share the requests",
        )

    def test_1_an_upload_waits_for_a_program_that_pauses(self) -> None:
        with self.connect() as link:
            answer = exchange(link, "web.lan", "/stall", body=bytes(20 << 20))
        self.assertEqual(answer.status, 200, answer)

    def test_2_a_get_is_retried_on_another_replica(self) -> None:
        """Unaided, TCP would retransmit for minutes, far beyond the client's timeout."""
        links = [self.connect() for _ in range(LINKS)]
        with ThreadPoolExecutor(LINKS) as pool:

            def ask_all() -> list:
                return list(pool.map(lambda link: exchange(link, "web.lan", "/slow"), links))

            self.assertEqual(len({answer.instance for answer in ask_all()}), 2)
            self.flock.inside("ap", "ip", "link", "set", "port-pi2", "down")
            self.assertEqual([answer.status for answer in ask_all()], [200] * LINKS)


if __name__ == "__main__":
    flock.main()
