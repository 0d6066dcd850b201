"""PostgreSQL of Debian's package, from the example's documents, as a workload."""

import flock
from catalog_files import read_app
from flock import eventually

CLUSTER = flock.CLUSTER.replace("{disk: sd}", '{disk: sd, data: "true"}')
PASSWORD = "it's a \\\"secret\\\""  # as it stands in YAML; a shell and SQL might stumble over it


def example(app):
    """The documents of the example, switched on."""
    files = read_app(app)
    document = f"apps/{app}/{app}.yaml"
    files[document] = (files[document].replace("replicas: 0 # on: 1", "replicas: 1")
                       .replace("  ports:", f'    - {{name: {app.upper()}_PASSWORD, value: "{PASSWORD}"}}\n'
                                            "  ports:", 1))
    return files


class Stateful(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.files = {"cluster.yaml": CLUSTER, **example("postgres")}
        cls.flock.push(cls.files)

    def ready(self, app):
        instance = eventually(
            lambda: next((i for i in self.pi2.instances(app).values() if i["state"] == "ready"),
                         None), lambda: self.pi2.ctl("logs", app).stdout[-3000:], seconds=180)
        self.assertEqual(instance["node"], "pi2", "it is pinned to the node with the label")
        return instance

    def stop(self, app, word):
        """Switched off, it ends in its own proper way."""
        document = f"apps/{app}/{app}.yaml"
        self.flock.push({document: self.files[document].replace("replicas: 1", "replicas: 0")})
        eventually(lambda: self.pi2.has_event(f"{app}.0 exited with code 0"),
                   lambda: self.pi2.log_tail(), seconds=60)
        log = self.pi2.state / "logs" / f"{app}.0" / "log"
        self.assertIn(word, log.read_text())

    def psql(self, statement):
        password = PASSWORD.replace('\\"', '"')
        return self.flock.inside("pi1", "env", f"PGPASSWORD={password}", "psql", "-qAt", "-h",
                                 flock.ADDRESS["pi2"], "-U", "covey", "covey", "-c",
                                 statement).stdout

    def test_postgres(self):
        self.ready("postgres")
        self.psql("CREATE TABLE t (a int); INSERT INTO t VALUES (42)")
        self.stop("postgres", "database system is shut down")
        self.flock.push({"apps/postgres/postgres.yaml": self.files["apps/postgres/postgres.yaml"]})
        self.ready("postgres")
        self.assertEqual(self.psql("SELECT a FROM t"), "42\n")

    def test_postgres_comes_from_elsewhere(self):
        """docs/reference/k3s/migrating.md: all of an old machine's databases, with their roles."""
        server = self.ready("postgres")["pid"]
        old = ("CREATE ROLE covey;\nCREATE ROLE ann;\nALTER ROLE ann WITH LOGIN;\n"
               "CREATE DATABASE shop OWNER ann;\n\\connect shop\nCREATE TABLE t (a int);\n"
               "COPY t (a) FROM stdin;\n42\n\\.\n")
        psql = ["nsenter", "-m", "-t", str(server), "runuser", "-u", "postgres", "--", "psql",
                "-h", "/tmp", "postgres"]
        said = flock.run(*psql, input=old).stderr
        self.assertEqual(said.count("ERROR"), 1, said)
        self.assertIn('role "covey" already exists', said)
        self.assertEqual(flock.run(*psql[:-1], "-qAt", "shop", input="SELECT a FROM t").stdout, "42\n")


if __name__ == "__main__":
    flock.main()
