"""SmartBiz by a git push: PostgreSQL on one Pi, the programs, the nightly backup on the other Pi, and
the way back from it."""

import json
import shutil

import flock
from catalog_files import CATALOG, read_app
from flock import eventually

CLUSTER = flock.CLUSTER.replace("{disk: ssd}", '{disk: ssd, data: "true"}')
PASSWORD = "p@ss/w:rd"  # it goes by the environment, so no URL has to quote it


def example():
    """The documents of the example, switched on, with a backup each minute."""
    files = read_app("postgres") | read_app("smartbiz")
    for name, variable in (("postgres", "POSTGRES_PASSWORD"), ("smartbiz", "PGPASSWORD")):
        document = f"apps/{name}/{name}.yaml"
        files[document] = (files[document].replace("replicas: 0", "replicas: 1")
                           .replace(f'# - {{name: {variable}, value: "${{secret:postgres/password}}"}}',
                                    f'- {{name: {variable}, value: "{PASSWORD}"}}')
                           .replace("  backup:\n", "  backup:\n    schedule: '* * * * *'\n"))
        assert PASSWORD in files[document]
    return files


class SmartBiz(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.push({"cluster.yaml": CLUSTER, **example()})

    def ready(self, app):
        return eventually(
            lambda: next((i for i in self.pi1.instances(app).values() if i["state"] == "ready"), None),
            lambda: json.dumps(self.pi1.instances(app)) + self.pi1.ctl("logs", app).stdout[-3000:], seconds=150)

    def database(self, *command):
        return self.flock.inside("pi2", "env", f"PGPASSWORD={PASSWORD}", *command).stdout

    def test_from_a_push_to_a_restore(self):
        page = self.ready("smartbiz-ui")
        where = f"http://{flock.ADDRESS[page['node']]}:8080"

        def ask(*arguments):
            return self.flock.inside("client", "curl", "-s", "--max-time", "10", *arguments).stdout

        self.assertIn("<title>SmartBiz</title>", ask(where + "/"))
        made = json.loads(ask("-H", "Content-Type: application/json", "-d",
                              '{"name":"Kept","price_cents":1,"stock":3}', where + "/api/articles"))
        newest = self.pi2.state / "instances/postgres-backup.0/backups/covey.dump"
        dump = self.pi2.folder / "kept.dump"  # the next backup may be one without tables
        eventually(lambda: newest.exists() and shutil.copy(newest, dump)
                   and "Kept" in self.database("pg_restore", "-f", "-", "-a", "-t", "articles",
                                               dump),
                   lambda: self.pi2.ctl("logs", "postgres-backup").stdout[-3000:], seconds=150)
        self.database("psql", "-qX", "-h", flock.ADDRESS["pi1"], "-U", "covey", "covey", "-c",
                      "DROP TABLE articles, customers, orders, order_lines, stock_movements, audit, "
                      "idempotency_keys, schema_migrations CASCADE")
        self.assertIn("the database has lost its tables", ask(f"{where}/api/articles/{made['id']}"))
        script = CATALOG / "postgres/files/backup.sh"
        self.database("env", f"HOME={self.pi2.folder}", "POSTGRES_USER=covey", "POSTGRES_DB=covey",
                      f"POSTGRES_PASSWORD={PASSWORD}", "sh", str(script), "restore",
                      f"{flock.ADDRESS['pi1']}:5432", str(dump))
        eventually(lambda: '"Kept"' in ask(f"{where}/api/articles/{made['id']}"),
                   "the API to find its tables again", 60)
        found = json.loads(ask(f"{where}/api/articles/{made['id']}"))
        self.assertEqual((found["name"], found["stock"]), ("Kept", 3))
        ask("-X", "POST", "-H", "Content-Type: application/json", "-d", '{"change":1}',
            f"{where}/api/articles/{made['id']}/stock")
        self.assertEqual(json.loads(ask(f"{where}/api/articles/{made['id']}"))["stock"], 4)


if __name__ == "__main__":
    flock.main()
