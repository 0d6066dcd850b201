"""What a pushed app has written beside its code returns from the off-site backup after a fire."""

import card_lab
import flock
from offsite_lab import OffsiteTest, block
from safe_lab import SafeTest
from test_app_files import APP


class AppOffsite(SafeTest, OffsiteTest):
    make = card_lab.Flock

    def ask(self, expression: str) -> str:
        return self.get("diary", "/", "--data-binary", expression)

    def burn(self) -> None:
        for pi in self.flock.pis:
            self.power_off(pi)
            card_lab.replace(pi)
        for pi in self.flock.pis:
            self.power_on(pi)

    def test_the_database_and_the_edited_code_are_back(self) -> None:
        self.mount_disk()
        self.push("diary", APP)
        self.expect("diary", "/", "1")
        self.ask("add('a'), os.system('echo me >static/photo; echo \\\\# mine >>store.py')")
        self.kept("diary")
        self.pull()
        self.flock.apply(self.settings((self.flock.desired / "cluster.yaml").read_text()))
        self.backed_up()
        self.ask("add('b')")  # this row is only in the write-ahead log
        self.on_pi1("offsite", "backup")
        self.assertIn("off-site",
                      self.on_pi1("data", "list", "diary", "--file", "static/photo").stdout)

        self.burn()
        *rebuild, restore, wait = block("Recover the first Pi itself").splitlines()
        self.follow("\n".join(rebuild))
        self.see_each_other()
        self.waits("diary", "agentctl restore --offsite")
        self.follow(f"{restore}\n{wait}")

        self.expect("diary", "/", "1")
        self.assertEqual(self.ask("add('c') or notes()"), "a b c")
        self.assertEqual(self.ask("subprocess.getoutput('tail -qn1 static/photo store.py')"),
                         "me\n# mine")
        self.assertIn("runs its own version of: store.py", self.push("diary", {"version": "2"}))


if __name__ == "__main__":
    flock.main()
