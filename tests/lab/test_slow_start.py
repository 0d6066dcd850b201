"""A start that computes outlasts the health timeout. unit.slow_start has the timing."""

from concurrent.futures import ThreadPoolExecutor

import flock
from flock import eventually
from revisions_lab import RevisionTest, app

TIMEOUT = "  sync: {healthTimeoutSeconds: 15}\n"
COMPUTES = "until test -e $HOME/open; do :; done; exec sleep 1d"
ON_PI2 = {"nodeSelector": {"covey.dev/node": "pi2"}}


class SlowStart(RevisionTest):
    def test_it_passes_with_its_client_on_the_other_pi(self):
        self.deploy({"cluster.yaml": flock.CLUSTER + TIMEOUT})
        pool = ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        push = pool.submit(self.git_push, {**app("db", 1, COMPUTES, probe="test -e $HOME/open"),
                                           **app("till", 1, dependsOn=["db"], **ON_PI2)})

        def begun():
            return all(self.state(name) == "checking" for name in ("db", "till"))

        eventually(begun, self.pi2.headline)
        # The timeout is over when a later push, which only waits, has run out of it.
        _, said = self.git_push(app("idle", 1, probe="false"))
        self.assertIn("idle.0 on pi1 is not ready after 15 s", said)
        self.assertTrue(begun(), self.pi2.headline())
        self.touch("db", "open")
        self.assertIn("covey: ready: ", push.result()[1])


if __name__ == "__main__":
    flock.main()
