"""The release step, spec.lifecycle.preUpdate, with a real shim, data folder, secret and store."""

import flock
from flock import FlockTest, eventually, workload

PATIENCE_S = 120  # builds run at idle priority
VERSION, MIGRATE = "apps/shop/src/version", "apps/shop/src/migrate"
# Each step adds a line to $HOME/steps, and no version starts before its own is there.
STEP = """#!/bin/sh -e
curl -fsS "http://$DB/ready" >/dev/null
while [ -e "$HOME/gate" ]; do touch "$HOME/waiting"; sleep 0.1; done
echo "$(cat version) $TOKEN" >>"$HOME/steps"
"""
SERVE = 'grep -q "^$(cat version) " "$HOME/steps" && exec sleep 1d'


def web(**spec):
    return workload("web", ["sh", "-c", SERVE], data="keep", workingDir="${self:buildDir}",
                    build={"command": ["true"]}, lifecycle={
                        "preUpdate": {"exec": {"command": ["${self:buildDir}/migrate"]}}},
                    env=[{"name": "DB", "value": "${service:db/http}"},
                         {"name": "TOKEN", "value": "${secret:shop/token}"}], **spec)


class PreUpdateTest(FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER,
                         "apps/other/other.yaml": workload("other", ["sleep", "1d"])})

    def all_show(self, field, commit, **more):
        eventually(lambda: all({field: commit, **more}.items() <= pi.commit().items()
                               for pi in self.flock.pis), self.pi1.headline, PATIENCE_S)

    def deploy(self, files):
        self.all_show("commit", self.flock.push(files), health="good")

    def pids(self):
        return {name: i["pid"] for name, i in self.pi1.instances().items()}

    def test_from_the_first_push_to_a_rollback(self):
        token = self.flock.folder / "token"
        token.write_text("token=s3\n")
        self.deploy({
            "apps/shop/secret.yaml": self.flock.must(
                self.pi1, "secret", "seal", "shop", "--from-env-file", token).stdout,
            "apps/shop/db.yaml": flock.http_workload("db", data="scratch"),
            "apps/shop/worker.yaml": workload("worker", ["sleep", "1d"], buildFrom="web",
                                              data="scratch", replicas=2),
            "apps/shop/web.yaml": web(), VERSION: "1", MIGRATE: STEP})
        host = next(pi for pi in self.flock.pis if (pi.state / "instances/web.0/steps").exists())
        home = host.state / "instances/web.0"

        def steps():
            return (home / "steps").read_text().splitlines()

        self.assertEqual(steps(), ["1 s3"])

        with self.subTest("a step that fails changes nothing"):
            pids = self.pids()
            commit = self.flock.write({VERSION: "bad", MIGRATE: "#!/bin/sh\necho applying 0042\n"
                                       "echo 'Error: no such table' >&2; exit 3\n"})
            pushed = self.flock.git("push", self.pi1.repository, "HEAD:main", check=False).stderr
            self.all_show("givenUp", commit)
            self.assertIn(f"web failed its release step on {host.name}: Error: no such table",
                          pushed)
            self.assertIn("| applying 0042", pushed)
            self.assertEqual(self.pids(), pids)

        with self.subTest("nothing changes during a step, which outlives its agent"):
            (home / "gate").touch()
            commit = self.flock.push({VERSION: "2", MIGRATE: STEP})
            eventually((home / "waiting").exists, self.pi1.headline, PATIENCE_S)
            host.kill()
            host.start()
            eventually(lambda: "running the release step of web" in host.headline(), host.headline)
            eventually(lambda: self.pids().keys() >= pids.keys(), self.pids)  # those of pi2 too
            self.assertEqual(self.pids(), pids)
            (home / "gate").unlink()
            self.all_show("commit", commit, health="good")
            self.assertEqual(steps(), ["1 s3", "2 s3"])

        with self.subTest("a rollback runs no step, even after all agents have restarted"):
            for pi in self.flock.pis:
                pi.kill()
            for pi in self.flock.pis:
                pi.start()
            self.flock.settle()
            self.deploy({VERSION: "1"})
            self.assertEqual(steps(), ["1 s3", "2 s3"])

        with self.subTest("backup.beforeUpdate saves the data as it was before the step"):
            self.deploy({"apps/shop/web.yaml": web(backup={"beforeUpdate": True})})
            (home / "steps").write_text("1 unsaved\n")
            (home / "waiting").unlink()
            (home / "gate").touch()
            commit = self.flock.push({VERSION: "3"})
            eventually((home / "waiting").exists, self.pi1.headline, PATIENCE_S)
            self.assertIn("1 unsaved\n", [copy.read_text() for pi in self.flock.pis
                                          for copy in pi.state.glob("data/copies/**/steps")])
            (home / "gate").unlink()
            self.all_show("commit", commit, health="good")


if __name__ == "__main__":
    flock.main()
