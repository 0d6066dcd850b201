"""Generated manifests and their settings, by agentctl import and validate in a clone.

    test_settings.py AGENTCTL
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ENVIRONMENT = {**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1",
               **{f"GIT_{who}_{what}": "test" for who in ("AUTHOR", "COMMITTER")
                  for what in ("NAME", "EMAIL")}}
WEB = "web: shop\n"
RELEASE = WEB + "release: shop migrate\n"
OLD = ("--release", "0.4")
CRON = """---
apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: tidy}
spec: {schedule: "@daily", command: [tidy], buildFrom: shop} # at midnight
"""


class Settings(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone, self.app = self.top / "flock", self.top / "shop"
        self.manifest = self.clone / "apps/shop/shop.yaml"
        self.settings = self.clone / "apps/shop/settings.yaml"
        self.clone.mkdir()
        self.app.mkdir()
        shutil.copy(ROOT / "provisioning/example/cluster.yaml", self.clone)
        (self.app / "go.mod").write_text("module shop\n\ngo 1.22\n")
        self.commit(self.clone)

    def call(self, *words: object, succeeds: bool = True) -> str:
        done = subprocess.run(list(map(str, words)), cwd=self.clone, text=True, check=False,
                              env={**ENVIRONMENT, "COVEY_SOCKET": str(self.top / "none")},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout)
        return done.stdout

    def commit(self, folder: Path, *options: str) -> None:
        self.call("git", "-C", folder, "init", "-q")
        self.call("git", "-C", folder, "add", "-A")
        self.call("git", "-C", folder, "commit", "--allow-empty", *(options or ["-mchange"]))

    def push(self, procfile: str, *options: str, succeeds: bool = True) -> str:
        (self.app / "Procfile").write_text(procfile)
        self.commit(self.app)
        said = self.call(PROGRAM, "import", self.app, *options, succeeds=succeeds)
        return said + self.validate() if succeeds else said

    def validate(self, succeeds: bool = True) -> str:
        return self.call(PROGRAM, "validate", ".", succeeds=succeeds)

    def edit(self, file: Path, old: str, new: str, *options: str) -> None:
        self.assertIn(old, file.read_text())
        file.write_text(file.read_text().replace(old, new))
        self.commit(self.clone, *options)

    def test_the_manifests_of_release_0_4_are_recognized(self) -> None:
        self.call("git", "fetch", ROOT / "tests/released/languages-27ad2f3c.bundle", "main")
        self.call("git", "checkout", "FETCH_HEAD", "--", "apps")  # without their history
        self.commit(self.clone)
        apps = sorted((self.clone / "apps").iterdir())
        self.assertEqual(len(apps), 11)
        for app in apps:
            self.app = shutil.copytree(app / "src", self.top / app.name)
            self.push(RELEASE, "--debian", "13")
            self.assertIn("shop migrate", (app / f"{app.name}.yaml").read_text())
            self.assertNotRegex((app / "settings.yaml").read_text(), r"(?m)^ {6}\w|env:|comments")

    def test_variables_survive_in_and_after_a_mixed_cluster(self) -> None:
        self.push(WEB, *OLD)
        self.edit(self.manifest, "  ports:", '    - {name: A, value: "1"}\n  ports:')
        self.assertIn("has no backup", self.push(RELEASE + "worker: work\n", *OLD))
        self.assertFalse(self.settings.exists())
        self.push(RELEASE + "worker: work\n")
        self.assertIn('spec:\n  env:\n    - {name: A, value: "1"}\n  w', self.settings.read_text())
        self.assertEqual(self.settings.read_text().count("name: A"), 1)

    def test_an_edited_manifest_stays_until_it_is_converted(self) -> None:
        self.push(WEB, *OLD)
        self.edit(self.manifest, "  tls: {issuer: cluster}\n",
                  "  allow: [10.0.0.0/8] # the office\n" + CRON, "--amend", "--no-edit")
        edited = self.manifest.read_text()
        self.assertRegex(self.push("web: shop serve\n"), r"(?s)stays as it is.*\+ .*shop serve")
        for procfile in (RELEASE, "a bad line\n" + RELEASE):
            self.assertIn("release step would not run", self.push(procfile, succeeds=False))
        self.assertEqual(self.manifest.read_text(), edited)
        said = self.push(RELEASE, "--convert")
        self.assertRegex(said, r"\+ Workload shop: spec.lifecycle.*shop migrate")
        self.assertNotIn("Route shop", said)
        settings = self.settings.read_text()
        for kept in ("      allow: [10.0.0.0/8]\n", "tls: null", CRON, "# the office"):
            self.assertIn(kept, settings)
        self.assertNotIn("bash", settings)

    def test_a_conversion_replaces_stop_first(self) -> None:
        self.push(WEB, *OLD)
        self.edit(self.manifest, "StartFirst", "StopFirst")
        self.assertRegex(self.push(WEB, "--convert"), r"\+ .*order: Recreate")

    def test_lines_that_were_copied_on_advice_are_no_settings(self) -> None:
        self.push(WEB, *OLD)
        self.edit(self.manifest, "  data: auto", "  replicas: 2\n  data: scratch")
        self.push("web: two\n")
        self.edit(self.manifest, '"shop"]', '"two"]')
        self.assertNotRegex(self.push("web: two\n", "--convert"),
                            r"shop: spec\.(?!build|downloads|command)")
        self.assertIn('"two", "shop"]', self.manifest.read_text())
        self.assertNotIn("two", self.settings.read_text())

    def test_an_edit_of_a_generated_manifest_is_refused(self) -> None:
        self.push(WEB)
        self.manifest.write_text(self.manifest.read_text(), encoding="utf-8-sig", newline="\r\n")
        self.validate()
        self.edit(self.manifest, "shop.local", "store.local")
        self.assertIn("make it in apps/shop/settings.yaml", self.validate(succeeds=False))
        self.assertIn("would lose that", self.push(RELEASE, succeeds=False))

    def test_errors_name_the_owners_line(self) -> None:
        self.push(WEB)
        for spec, line, message in (
                ("workloads:\n    shop:\n      replica: 2", 6, 'did you mean "replicas"'),
                ("workloads:\n    shop:\n      bakup: null", 6, 'did you mean "backup"'),
                ("workloads:\n    shop:\n      command: null", 5, "is missing"),
                ("workloads:\n    shop:\n      replicas: 2", 6, "different data.*folders"),
                ("workloads:\n    shop: [a]", 5, "expected indented"),
                ("routes:\n    shop:\n      auth: {secret: none}", 6, "no SealedSecret"),
                ("routes:\n    shp:\n      allow: [10.0.0.1]", 5, "routes are: shop"),
                ("env:\n    - {name: A}\n    - {name: 1 2}", 6, "not valid"),
                ("env: {A: b}", 4, "not valid"),
                ("hosts: [a.local]", 4, "below routes.NAME"),
                ("env: []\n---\napiVersion: covey.dev/v1\nkind: Settings", 7, "has one Settings")):
            for encoding in ("utf-8", "utf-16"):
                self.settings.write_text(
                    f"apiVersion: covey.dev/v1\nkind: Settings\nspec:\n  {spec}\n", encoding)
                said = self.validate(succeeds=False)
                self.assertRegex(said, f"settings.yaml:{line}: .*{message}")

    def test_a_setting_does_not_hide_a_change_of_the_procfile(self) -> None:
        self.push(WEB + "worker: work\n")
        self.edit(self.settings, "# resources", "lifecycle: null\n      command: [mine]\n      #")
        self.edit(self.settings, "shop-worker:", "shop-worker: {replicas: 0}")
        self.assertRegex(self.push("web: new\n"), "(?s)setting replaces it.*worker has no effect")
        self.assertRegex(self.push(RELEASE, succeeds=False), r"settings.yaml:8: .*would not run")

    def test_an_app_keeps_its_data_folder_as_a_static_site(self) -> None:
        self.push(WEB)
        (self.app / "go.mod").rename(self.app / "index.html")
        self.push("")
        self.assertRegex(self.manifest.read_text(), "(?s)apache2.*data: onceWritten")

    def test_the_examples_are_valid(self) -> None:
        self.push(WEB)
        self.edit(self.settings, "# hosts", "hosts")
        self.edit(self.settings, "# resources", "resources")
        self.push(WEB + "worker: work\n")
        page = (ROOT / "docs/reference/settings.md").read_text()
        self.settings.write_text(page.partition("```yaml")[2].partition("```")[0])
        self.assertNotIn("no effect", self.validate())

    def test_an_app_may_be_named_settings(self) -> None:
        self.push(WEB, "--name", "settings")
        self.push(RELEASE, "--name", "settings")


if __name__ == "__main__":
    PROGRAM = Path(sys.argv.pop(1)).resolve()
    unittest.main()
