"""From two 32-bit Pis to two 64-bit ones, under writes. Both have Debian 12, so the word size is
all that differs.

    test_word_sizes.py PACKAGES/12-i386 12-i386     with the 64-bit packages in PACKAGES/12
"""

import json

import test_install
from new_cards import NewCards, covey
from test_install import main, on_pc


class WordSizes(NewCards):
    def refused(self, words, reason):
        done = on_pc(f"ssh -n covey@pi2.local {words}", check=False)
        print(done.stdout, flush=True)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stdout, reason)

    def check_server(self, pi, bits):
        """Its dumps are on both cards, and its own Pi is the one that verifies them."""
        self.assertIn(f"{bits}-bit", covey("db open blog -- -Atc \"'SELECT version()'\""))
        self.check_a_restore("pi2")
        self.assertIn(f"scratch folder on {pi}", covey("restore postgres --verify"))
        covey("data list postgres")
        listed = json.loads(on_pc("ssh -n pi2 agentctl -o json data list postgres").stdout)
        dumps = [copy for copy in listed["items"][0]["copies"] if copy["kind"] == "dump"]
        self.assertEqual({dump["node"] for dump in dumps[:2]}, {"pi1", "pi2"})

    def test_from_32_to_64_bits(self):
        self.install()
        self.bootstrap()
        self.add_apps()
        self.begin_writing()
        self.await_writes()
        self.wait_for("healthy")
        covey("data move --all pi2")
        self.wait_for("healthy")

        self.choose_system("12")
        self.assertIn("pi1 has 64-bit Debian 12, and pi2 has 32-bit Debian 12",
                      self.replace_card("pi1", "pi2"))
        self.await_step("pi2", "data move --all --convert")
        self.refused("data move postgres pi1",
                     "is from 32-bit Debian 12.*data move postgres pi1 --convert")
        self.refused("data move --all pi1", "nothing was moved")
        self.check_server("pi2", 32)
        self.assertIn("postgres.0 was upgraded to 64-bit Debian 12",
                      covey("data move --all --convert"))
        self.await_writes()
        self.check_server("pi1", 64)

        self.await_step("pi1", "node replace pi2")
        self.replace_card("pi2", "pi1")
        self.wait_for("healthy")
        self.await_writes()
        self.check_nothing_is_lost()
        self.assertRegex(covey("status", "pi1"), r"postgres +paired")


if __name__ == "__main__":
    test_install.LIMIT_S = 3500  # below its TIMEOUT in CMakeLists.txt
    main()
