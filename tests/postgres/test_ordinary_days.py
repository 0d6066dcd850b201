"""The shop on a pair through a drain, a changed document, new passwords, a dump and a new card."""

from postgres_lab import DOCUMENT, PSQL, SETTLE_S, Pi, ShopTest, eventually, flock, run


class OrdinaryDays(ShopTest):
    def edit(self, old: str, new: str) -> str:
        text = (self.flock.desired / DOCUMENT).read_text()
        self.assertIn(old, text)
        return self.flock.push({DOCUMENT: text.replace(old, new, 1)})

    def test_1_a_drain_switches_over_and_restarts_no_client(self) -> None:
        def clients(pi: Pi) -> set[int]:
            return {
                instance["pid"]
                for instance in pi.app("smartbiz-api")["instances"]
                if instance["node"] == pi.name and instance["state"] == "ready"
            }

        def drain(primary: Pi) -> None:
            standby = self.flock.other(primary)
            before = eventually(lambda: clients(standby), "no smartbiz-api is ready", SETTLE_S)
            self.flock.must(primary, "drain")
            self.flock.must(primary, "--timeout", str(SETTLE_S), "wait", "drained")
            self.assertIsNone(self.flock.server_pid(primary))
            self.assertEqual(self.flock.await_state("alone")["primary"], standby.name)
            self.shop.takes_orders()
            # Of two replicas, one may have been here only until its own Pi could take it.
            self.assertTrue(before & {pid for _, pid in standby.processes()})
            self.assertNotEqual(standby.ctl("data", "move", "postgres", primary.name).status, 0)
            self.flock.must(primary, "undrain")

        self.flock.switches_over(drain)

    def test_2_a_changed_document_reaches_both_copies(self) -> None:
        def change(_primary: Pi) -> None:
            before = [self.flock.server_pid(pi) for pi in self.flock.pis]
            self.edit("  env:\n", "  env:\n    - {name: REVISION, value: second}\n")
            eventually(
                lambda: not {self.flock.server_pid(pi) for pi in self.flock.pis} & {None, *before},
                self.flock.describe,
                SETTLE_S,
            )

        self.flock.switches_over(change)

    def test_2_new_passwords_and_a_lower_limit_take_effect(self) -> None:
        def accepts(password: str) -> bool:
            server = f"postgresql://covey:{password}@{self.flock.pair()['address']}/covey"
            login = self.flock.inside("pi1", PSQL, "-Xw", "-c", "", server, check=False)
            return login.returncode == 0

        old = self.flock.password
        for name in "secret", "backup", "replication":
            (self.flock.desired / f"apps/postgres/{name}.yaml").unlink()
        said = self.flock.type_switch_on("postgres").stdout
        self.flock.password = said.partition(", password ")[2].split()[0]
        self.flock.push({"apps/postgres/files/settings.conf": "max_connections = 90\n"})
        self.assertEqual(self.flock.sql("SHOW max_connections"), ["90"])
        self.flock.paired()
        self.assertFalse(accepts(old))

    def test_3_the_dump_is_made_on_the_standby(self) -> None:
        def dumped() -> bool:
            dump = self.flock.paired()[1].state / "instances/postgres-backup.0/backups/covey.dump"
            return (
                key in run("pg_restore", "-f", "-", "-a", "-t", "orders", dump, check=False).stdout
            )

        key = next(iter(self.shop.clients[0].acknowledged.copy()))
        self.edit("  backup:\n", "  backup:\n    schedule: '@every 3s'\n")
        eventually(dumped, lambda: self.pi1.ctl("logs", "postgres-backup").stdout, SETTLE_S)
        self.edit("    schedule: '@every 3s'\n", "")

    def test_4_a_new_card_becomes_the_standby(self) -> None:
        self.flock.make_primary(self.pi1)
        self.flock.lose("pi2")
        self.assertEqual(self.pi1.ctl("status").status, 3, "alone is not green")
        self.shop.takes_orders()
        self.flock.must(self.pi1, "node", "replace", "pi2")  # and its token is lost
        eventually(lambda: "token create" in self.pi1.status()["summary"]["next"],
                   self.flock.describe)
        self.flock.replace_card()
        self.flock.make_primary(self.pi2)


if __name__ == "__main__":
    flock.main()
