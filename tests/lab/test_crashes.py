"""A worker that is ready between its crashes is a problem of its app, until a new version runs."""

import flock
from flock import eventually
from test_verdict import GOOD, WORKER, Verdict, worker

# A run counts as a crash, and not as a failed start, once it has lasted TRIAL_WATCH_MS.
CRASHES = "while sleep 11; do test -e $HOME/crash && exit 7; done"


class Crashes(Verdict):
    def expect(self, words):
        eventually(lambda: words in self.pi2.text("status", "worker"),
                   lambda: self.pi2.text("status", "worker"), 3 * flock.WAIT_S)

    def test_the_status_of_the_app_names_it(self):
        self.good({WORKER: worker(CRASHES)})
        (self.pi1.state / "instances/worker.0/crash").touch()
        self.expect("is degraded: worker.0 keeps crashing")
        self.good({WORKER: worker(GOOD)})
        self.expect("is healthy")


if __name__ == "__main__":
    flock.main()
