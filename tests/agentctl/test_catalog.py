"""agentctl add in a clone, without a Pi: every entry, updates, and what it refuses."""

import base64
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from catalog_files import CATALOG, CLUSTER_YAML, copy_app, write_example

PROGRAM = Path(sys.argv.pop(1)).resolve()
PROVISIONING = Path(__file__).resolve().parents[2] / "provisioning"
ENVIRONMENT = {
    **os.environ,
    **{f"GIT_{who}_{part}": "ann" for who in ("AUTHOR", "COMMITTER") for part in ("NAME", "EMAIL")},
    "GIT_CONFIG_GLOBAL": os.devnull,
}
KEY = base64.b64encode(b"\x58" + b"\x66" * 31).decode()  # the base point of Ed25519
CLUSTER = CLUSTER_YAML.read_text().partition("  nodes:")[0]
ACME = "  certificates: {acme: {email: ann@example.org}}\n"
SIGN_IN = ("ISSUER=https://id.example.org CLIENT_ID=1 EMAIL=ann@example.org "
           "--seal OAUTH2_PROXY_CLIENT_SECRET")
REQUIRED = {
    "alerts": "--seal NTFY_URL",
    "tunnel": "BEHIND=smartbiz.local",
    "named-tunnel": "BEHIND=smartbiz.local --seal TUNNEL_TOKEN",
    "media": "--node pi2",
    "navidrome": "--node pi2",
    "sign-in": f"DOMAIN=example.org {SIGN_IN}",
}


class Catalog(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone = self.folder / "clone"
        self.clone.mkdir()
        self.set_pis("pi1", "pi2")
        self.call("git", "init", "-q")
        front = (PROVISIONING / "first-commit/front.yaml").read_text()
        self.commit({"cluster.yaml": CLUSTER + ACME, "apps/front/front.yaml": front})

    def set_pis(self, *names):
        (self.folder / "keys").write_text("".join(f"{name} {KEY}\n" for name in names))

    def call(self, *words, succeeds=True, text="a secret"):
        done = subprocess.run(words, cwd=self.clone, env=ENVIRONMENT, input=text, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout)
        return done.stdout

    def commit(self, files):
        for path, text in files.items():
            (self.clone / path).parent.mkdir(parents=True, exist_ok=True)
            (self.clone / path).write_text(text)
        self.call("git", "add", ".")
        self.call("git", "commit", "-qm", "edit")

    def add(self, line, program=PROGRAM, **options):
        return self.call(program, "--socket", self.folder / "none", "add", "--keys",
                         self.folder / "keys", *line.split(), **options)

    def read(self, path):
        return (self.clone / "apps" / path).read_text()

    def count_commits(self):
        return int(self.call("git", "rev-list", "--count", "HEAD"))

    def make_release(self, changes):
        """An agentctl whose entries differ, by texts of the same length."""
        data, program = PROGRAM.read_bytes(), self.folder / "agentctl"
        for old, new in changes.items():
            self.assertIn(old, data)
            data = data.replace(old, new)
        program.write_bytes(data)
        program.chmod(0o755)
        return program

    def test_each_folder_is_an_entry(self):
        self.assertCountEqual(self.add("-o name").split(),
                              [path.name for path in CATALOG.iterdir() if path.is_dir()])

    def test_the_folders_are_valid_as_manifests_of_the_owner(self):
        self.call(PROGRAM, "validate", write_example(self.folder / "example"))

    def test_add_and_password_replace_the_same_secret(self):
        for path in CATALOG.glob("*/entry.yaml"):
            for name in re.findall(r"name: (\S+), key: htpasswd", path.read_text()):
                self.assertEqual(name, f"{path.parent.name}-login")

    def test_all_entries_are_valid_together_and_switched_on(self):
        for name in self.add("-o name").split():
            with self.subTest(name):
                said = self.add(f"{name} {REQUIRED.get(name, '')}")
                self.assertNotIn("is at http://", said)
                self.assertNotIn("warning", said.replace("warning: cluster.yaml stays", ""))
        self.assertNotIn("warning", self.call(PROGRAM, "validate", "."))
        self.call("git", "grep", "-E", 'replicas: 0|data: "true"|a secret', "--", "apps/*.yaml",
                  succeeds=False)
        self.assertIn("\n  logsTo: victorialogs\n", self.read("../cluster.yaml"))
        self.add("grafana --update")
        self.assertIn("${service:victorialogs/http}", self.read("grafana/grafana.yaml"))

    def test_one_commit_with_what_it_needs_and_passwords_only_once(self):
        said = self.add("smartbiz")
        self.assertEqual(self.count_commits(), 2)
        self.assertIn("  pair:", self.read("postgres/postgres.yaml"))
        password = re.search(r"smartbiz as admin with the password (\w{24})\n", said)[1]
        self.call("git", "grep", password, succeeds=False)
        self.assertNotIn("the password", self.add("smartbiz postgres"))
        self.assertEqual(self.count_commits(), 2)
        self.assertIn("the password", self.add("smartbiz --new-password"))
        self.assertEqual(self.call("git", "diff", "--name-only", "HEAD~"),
                         "apps/smartbiz/secret-smartbiz-login.yaml\n")

    def test_a_new_entry_is_linked_and_an_older_one_is_told_how(self):
        self.add("orders")
        self.assertIn("postgres-for-orders", self.read("postgres/files/links/orders"))
        self.assertIn("postgres/postgres}/app_orders", self.read("orders/settings.yaml"))
        self.assertIn("nothing was changed", self.add("postgres --for orders"))
        self.call("git", "rm", "-rq", "apps/postgres", "apps/orders/settings.yaml")
        self.commit({})
        self.assertIn("add postgres --for orders", self.add("orders --update"))
        self.assertFalse((self.clone / "apps/postgres").exists())

    def test_a_database_that_the_owner_names_stays(self):
        for words in ("orders DATABASE_URL=postgresql://nas/orders", "orders --update"):
            self.assertNotIn("add postgres", self.add(words))
            self.assertIn("//nas/orders", self.read("orders/settings.yaml"))
            self.assertFalse((self.clone / "apps/postgres").exists())

    def test_a_server_of_the_owner_that_is_off_is_not_linked(self):
        copy_app("postgres", self.clone)
        self.commit({})
        self.assertIn("add postgres --for orders", self.add("orders"))
        self.assertNotIn("DATABASE_URL", self.read("orders/settings.yaml"))

    def test_kubernetes_manifests_do_not_take_a_name(self):
        kubernetes = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\n"
        self.commit({"apps/rabbitmq/kustomization.yaml": "resources: [map.yaml]\n",
                     "apps/rabbitmq/map.yaml": kubernetes % "a",
                     "apps/grafana/map.yaml": kubernetes % "b",
                     "apps/redis/redis.yaml": kubernetes % "c"})
        self.assertIn("apps/rabbitmq keeps its Kubernetes", self.add("rabbitmq monitoring"))
        self.assertEqual(self.call("git", "diff", "--name-only", "--diff-filter=MD", "HEAD~"), "")
        self.assertIn("3 documents for k3s", self.call(PROGRAM, "validate", "."))
        self.assertIn("your file apps/redis/redis.yaml", self.add("redis", succeeds=False))

    def test_a_single_server_stays_one(self):
        self.set_pis("pi1")
        self.add("postgres")
        self.set_pis("pi1", "pi2")
        self.assertIn("nothing was changed", self.add("postgres --update"))
        self.assertIn("does not move it", self.add("postgres --node pi2", succeeds=False))

    def test_a_single_server_becomes_a_pair_on_request(self):
        self.set_pis("pi1")
        self.add("postgres --for shop")
        self.assertIn("needs two Pis", self.add("postgres --update --pair", succeeds=False))
        self.set_pis("pi1", "pi2")
        self.add("postgres --update --pair")
        self.assertIn("  pair:", self.read("postgres/postgres.yaml"))
        self.assertIn("postgres-for-shop", self.read("postgres/files/links/shop"))

    def test_links_before_the_first_push(self):
        self.assertIn("no app my-shop yet", self.add("postgres redis rabbitmq --for my-shop"))
        for end in ("postgres/postgres}/app_my_shop", "redis-my-shop/redis}",
                    "rabbitmq/amqp}/app_my_shop"):
            self.assertIn(f'/password}}@${{service:{end}"', self.read("my-shop/settings.yaml"))
        self.assertNotIn("warning", self.call(PROGRAM, "validate", "."))
        self.assertIn("nothing was changed", self.add("postgres redis --for my-shop"))
        self.assertIn("has AMQP_URL already",
                      self.add("redis --for my-shop --as AMQP_URL", succeeds=False))
        self.assertEqual(self.count_commits(), 2)
        for entry, secret in (("postgres", "postgres/secret-postgres-for-my-shop"),
                              ("redis", "redis-my-shop/secret-redis-my-shop")):
            self.add(f"{entry} --for my-shop --new-password")
            self.assertEqual(self.call("git", "diff", "--name-only", "HEAD~"),
                             f"apps/{secret}.yaml\n")
        # The variables would not reach a manifest that the owner writes.
        self.commit({"apps/my-shop/web.yaml": ""})
        self.assertIn("only a generated", self.call(PROGRAM, "validate", ".", succeeds=False))

    def test_a_link_between_apps_of_the_example(self):
        for app in ("postgres", "c"):
            copy_app(app, self.clone)
        server = self.read("postgres/postgres.yaml").replace("replicas: 0", "replicas: 1")
        self.commit({"apps/postgres/postgres.yaml": re.sub(".*onChange: Hook.*", "", server)})
        self.assertIn("older example", self.add("postgres --for c", succeeds=False))
        self.commit({"apps/postgres/postgres.yaml": server.replace("preReload", "postStop")})
        self.assertIn("Hook needs", self.call(PROGRAM, "validate", ".", succeeds=False))
        self.commit({"apps/postgres/postgres.yaml": server})
        self.add("postgres --for c")
        self.assertIn("DATABASE_URL", self.read("c/hello.yaml"))

    def test_a_link_with_another_scheme(self):
        self.add("postgres --for shop --scheme postgresql+asyncpg")
        adapted = self.read("shop/settings.yaml").replace("}/app_shop", "}/app_shop?a=b")
        self.assertIn("postgresql+asyncpg://app_shop:", adapted)
        self.commit({"apps/shop/settings.yaml": adapted})
        for options in (" --scheme postgres", ""):
            self.add(f"postgres --for shop{options}")
            self.assertEqual(self.read("shop/settings.yaml"),
                             adapted.replace("postgresql+asyncpg", "postgres"))
        for words in ("--for shop --scheme postgres://", "redis --for shop --scheme a",
                      "--scheme a"):
            self.add(f"postgres {words}", succeeds=False)

    def test_settings_may_name_private_and_public_hosts(self):
        self.add("python")
        settings = ("apiVersion: covey.dev/v1\nkind: Settings\nspec:\n  routes:\n"
                    "    python: {hosts: [%s], tls: {issuer: acme}}\n")
        for hosts, problem in {"a.local, a.example.org, b.lan": "",
                               "a.local": "signs only public names",
                               "'*.local', a.example.org": "browsers refuse",
                               "a.local, [a]": "settings.yaml:5"}.items():
            self.commit({"apps/python/settings.yaml": settings % hosts})
            self.assertIn(problem, self.call(PROGRAM, "validate", ".", succeeds=not problem))

    def test_a_chosen_pi(self):
        self.add("postgres wordpress --node pi2")
        self.assertNotIn("  pair:", self.read("postgres/postgres.yaml"))
        self.assertIn('covey.dev/node: "pi2"', self.read("postgres/settings.yaml"))
        self.assertIn("nothing was changed", self.add("postgres wordpress --node pi2"))

    def test_an_update_keeps_settings_passwords_and_edited_files(self):
        self.add("prometheus MAIL_TO=ann@example.org")
        edited = self.read("prometheus/files/prometheus.yml") + "# mine\n"
        self.commit({"apps/prometheus/files/prometheus.yml": edited})
        self.commit({path: path.read_text().replace("\n", "\r\n")
                     for path in self.clone.glob("apps/prometheus/**/*.*")})
        self.assertRegex(self.add(""), "prometheus +added")
        newer = self.make_release({b"memory: 320Mi": b"memory: 333Mi",
                                   b"retention.time=2d": b"retention.time=3d",
                                   b"sample_limit: 5": b"sample_limit: 6"})
        commits = self.count_commits()
        self.assertRegex(self.add("", newer), "prometheus +outdated")
        self.assertIn("has an update", self.add("prometheus", newer))
        self.assertRegex(self.add("prometheus --update --dry-run", newer), r"\+ +memory: 333Mi")
        self.assertEqual(self.count_commits(), commits)
        self.assertIn("edited apps/prometheus/files/prometheus.yml",
                      self.add("prometheus --update", newer))
        self.assertEqual(self.call("git", "diff", "--name-only", "HEAD~").split(),
                         ["apps/prometheus/files/prometheus.sh", "apps/prometheus/prometheus.yaml"])
        self.assertRegex(self.add("", newer), "prometheus +added")

    def test_other_words_in_a_script_are_no_update(self):
        words = json.loads((PROVISIONING.parent / "tests/released/36ec00ab-words.json").read_text())
        changes = {new.encode(): old.encode() for old, new in words.items()}
        self.add("postgres redis", self.make_release(changes))
        self.assertIn(next(iter(words)), self.read("postgres/files/links.sh"))
        self.assertNotIn("outdated", self.add(""))
        self.assertRegex(self.add("", self.make_release({b"DROP DATABASE": b"drop database"})),
                         "postgres +outdated")

    def test_a_mistake_changes_nothing(self):
        self.commit({"apps/dns/mine.yaml": "# not yet written\n"})
        for line, reason in {
            "web postgress": "Did you mean postgres?",
            "postgres shop": "add postgres --for shop",
            "postgres --for shop --for blog": "--for only once",
            "alerts --seal NTFY_URL --seal WEBHOOK_URL": "--seal only once",
            "web tunnel BEHIND=https://api.local/": "There are: api.local",
            "../x": "without a name",
            "web alerts": "--seal NTFY_URL",
            "alerts --seal NTFY_URL": "standard input was empty",
            "web --node pi3": "no Pi is named pi3",
            "web --update": "has not been added",
            "web A=1 batch": "all names first",
            "monitoring A=1": "one app",
            "web A=${secret:none/x}": "none",
            f'sign-in DOMAIN=a",b {SIGN_IN}': "only letters",
            "web dns": "taken by apps/dns",
        }.items():
            with self.subTest(line):
                self.assertIn(reason, self.add(line, succeeds=False, text=""))
        self.assertEqual(self.count_commits(), 2)
        self.assertEqual(self.call("git", "status", "--porcelain"), "")

    def test_a_pair_needs_an_address(self):
        self.commit({"cluster.yaml": CLUSTER.replace(".230", ".210")})
        self.assertIn("add postgres --node", self.add("smartbiz", succeeds=False))
        self.add("postgres --node pi1")
        self.add("smartbiz")

    def test_an_entry_that_comes_back_keeps_the_password_of_its_page(self):
        self.add("prometheus")
        secret = self.read("prometheus/secret-prometheus-login.yaml")
        shutil.rmtree(self.clone / "apps/prometheus")
        self.commit({})
        said = self.add("prometheus")
        self.assertIn("before its removal: its password", said)
        self.assertNotIn("with the password", said)
        self.assertEqual(self.read("prometheus/secret-prometheus-login.yaml"), secret)

    def test_a_secret_among_the_variables_is_sealed(self):
        self.assertIn("sealed TELEGRAM_TOKEN", self.add("alerts TELEGRAM_TOKEN=1:hunter"))
        self.assertNotIn("hunter", self.call("git", "log", "-p"))

    def test_a_file_that_is_not_committed_stays(self):
        (self.clone / "apps/smartbiz").mkdir()
        (self.clone / "apps/smartbiz/settings.yaml").write_text("mine")
        self.assertNotIn("the password", self.add("smartbiz", succeeds=False))
        self.assertEqual(self.read("smartbiz/settings.yaml"), "mine")

    def test_it_uses_a_server_of_the_owners(self):
        copy_app("postgres", self.clone)
        self.commit({})
        self.assertIn("the name postgres is taken", self.add("smartbiz", succeeds=False))
        self.call("env", f"PATH={PROGRAM.parent}:{os.environ['PATH']}", "KEYS=../keys",
                  PROVISIONING.parent / "tests/lab/enable_example.sh", ".", "postgres")
        self.commit({})
        self.add("smartbiz")
        self.assertNotIn("apps/postgres", self.call("git", "diff", "--name-only", "HEAD~"))


if __name__ == "__main__":
    unittest.main()
