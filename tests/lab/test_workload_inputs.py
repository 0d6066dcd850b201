"""What a workload is given: its files as agentctl diff shows them, and its environment."""

import flock
from flock import eventually, workload

PROBE = {
    "exec": {"command": ["sh", "-c", 'test "$GREETING" = hello && test -d "$HOME"']},
    "periodSeconds": 1,
    "timeoutSeconds": 30,
}
# Perl's process title overwrites the memory that /proc/PID/environ shows.
TITLED = workload(
    "titled",
    ["perl", "-e", '$0 = "titled"; open F, ">titled"; sleep 1e5'],
    env=[{"name": "GREETING", "value": "hello"}],
    readinessProbe=PROBE,
    nodeSelector={"covey.dev/node": "pi1"},
)
SITE = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: site}
spec:
  command: [sleep, 1d]
  files:
    - {path: www, source: www, template: false}
    - {path: logo.png, source: www/logo.png}
    - path: site.conf
      content: |
        workers 1
"""
WWW = {
    "index.html": b"<h1>\n\tone\n</h1>\n",
    "logo.png": b"\x89PNG\r\n\x1a\n\0\0\xff",
    "zeros.bin": b"\0\0\1",
    "latin1.txt": b"K\xfcche\n",
    "wide.txt": "wide\n".encode("utf-16"),
}


class Inputs(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.www = cls.flock.desired / "apps/site/files/www"
        cls.www.mkdir(parents=True)
        for name, data in WWW.items():
            (cls.www / name).write_bytes(data)
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/site/site.yaml": SITE,
                "apps/titled/titled.yaml": TITLED,
            }
        )

    def diff(self):
        self.addCleanup(self.flock.git, "checkout", ".")
        done = self.pi1.ctl("diff", self.flock.desired)
        return done.status, done.stdout + done.stderr

    def test_binary_files_do_not_make_an_unchanged_tree_differ(self):
        self.assertEqual(self.diff(), (0, ""))
        self.assertNotIn("logo.png", self.pi1.text("doctor"))

    def test_env_from_gives_every_key_of_a_secret(self):
        def push(password):
            text = f'export PASSWORD="{password}" # why\nMODE=secret\nHOST=x\ntls.crt=x\n'
            text += "".join(f"KEY{i}={i}\n" for i in range(40))
            sealed = self.flock.must(
                self.pi1, "secret", "seal", "env", "--from-env-file", "-", input=text
            )
            self.flock.write(
                {
                    "apps/env/secret.yaml": sealed.stdout,
                    "apps/env/env.yaml": workload(
                        "env",
                        ["sh", "-c", 'echo "$PASSWORD,$MODE,$DB_MODE,$KEY39"; exec sleep 1d'],
                        env=[{"name": "MODE", "value": "own"}],
                        envFrom=[
                            {"secretRef": {"name": "env"}},
                            {"secretRef": {"name": "env"}, "prefix": "DB_"},
                        ],
                    ),
                }
            )
            return self.flock.push_head().stderr

        for password in ("one two", "three"):
            self.assertIn("env does not get HOST of the secret env", push(password))
            eventually(
                lambda word=password: f"{word},own,secret,39" in self.pi1.ctl("logs", "env").stdout,
                lambda: self.pi1.ctl("logs", "env").stdout,
            )

    def test_diff_shows_changed_lines(self):
        (self.www / "index.html").write_text("<h1>\n\ttwo\x1b[2J\n</h1>\n")
        (self.www / "logo.png").write_bytes(WWW["logo.png"] + b"\1")
        (self.www / "zeros.bin").unlink()
        (self.flock.desired / "apps/site/site.yaml").write_text(SITE.replace("s 1", "s 2"))
        status, said = self.diff()
        self.assertEqual(status, 1, said)
        self.assertTrue(said.startswith("~ Workload site (files)\n"), said)
        for part in (
            "+++ b/apps/site/files/www/index.html\n@@ -1,3 +1,3 @@\n <h1>\n-\tone\n+\ttwo",
            "logo.png differ\n",
            "zeros.bin and /dev/null differ\n",
            "-        workers 1\n+        workers 2\n",
        ):
            self.assertIn(part, said)
        self.assertNotIn("\x1b", said)
        self.assertNotIn("latin1.txt", said)

    def test_a_process_title_does_not_hide_the_environment(self):
        eventually(lambda: list(self.pi1.state.glob("instances/titled*/titled")), "no title is set")
        self.pi1.kill()
        self.pi1.start()
        eventually(
            lambda: self.pi1.instances().get("titled.0", {}).get("state") == "ready",
            "the probe does not pass",
        )
        seen = self.flock.must(self.pi1, "exec", "titled", "--", "/bin/sh", "-c", "echo $GREETING")
        self.assertEqual(seen.stdout, "hello\n")


if __name__ == "__main__":
    flock.main()
