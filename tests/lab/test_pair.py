"""A pair on ordinary days: from a single workload and back, switchovers, drains and pushes."""

import json
import os
import signal

import flock
from flock import eventually
from pair_lab import PairTest, ledger


class OrdinaryDays(PairTest):
    def fetch(self, pi: flock.Pi, path: str) -> str:
        return self.flock.inside(pi.name, "curl", "-s", f"http://127.0.0.1:8800{path}").stdout

    def test_from_single_to_pair_and_back(self) -> None:
        self.flock.apply({"cluster.yaml": flock.CLUSTER, **ledger(pair=False),
                          "apps/notes/notes.yaml": flock.workload("notes", ["sleep", "1d"],
                                                                  data="keep")})
        first = self.kept("ledger")
        second = self.flock.other(first)
        self.write(first.address)

        # One push makes it a pair, with its data.
        self.flock.push(ledger())
        self.paired(first)
        self.write()
        self.assertRegex(second.ctl("data").stdout, rf"ledger +paired +{first.name} +{second.name}")
        self.assertEqual(self.item("ledger")["others"], [])
        self.assertIn('covey_pair_state{workload="ledger",state="paired"} 1',
                      self.fetch(second, "/metrics"))
        self.assertIn('data-key="pair-ledger"', self.fetch(second, "/data"))
        listed = json.loads(self.must("-o", "json", "data", "list", "notes").stdout)
        self.assertEqual([pair["name"] for pair in listed["pairs"]], ["ledger"])

        self.must("data", "move", "ledger", second.name)
        self.write()
        self.paired(second)

        # A drain switches over first. A standby that refuses to follow says why.
        self.flock.must(second, "drain")
        self.flock.must(second, "--timeout", "90", "wait", "drained")
        self.write()
        self.expect("alone", "no other node can be its standby")
        other_format = second.state / "instances/ledger.0/format"
        other_format.write_text("17")
        self.flock.must(second, "undrain")
        self.expect("alone", "this node has format 17, and the primary has another")
        self.write()
        other_format.unlink()
        self.paired(first)

        # A primary that crashes is replaced, and so is one whose document has changed.
        copies = first.app("ledger")["instances"]
        os.kill(next(copy["pid"] for copy in copies if copy["node"] == first.name), signal.SIGKILL)
        self.write()
        self.paired(second)
        self.flock.push(ledger(env=[{"name": "REVISION", "value": "2"}]))
        self.paired(first)
        self.must("data", "move", "ledger", second.name)
        self.write()

        # Going back keeps the folder of the present primary, and not the original one.
        self.flock.push(ledger(pair=False))
        eventually(lambda: not list(second.state.glob("data/marks/*")), second.headline)
        self.write(second.address)
        eventually(lambda: "ledger.0" not in dict(first.processes()), "the standby still runs")


if __name__ == "__main__":
    flock.main()
