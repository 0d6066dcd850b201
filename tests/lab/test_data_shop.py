"""The example's shop, with both Pis labelled for its database, through a drain, a power cut, a
move and a dead Pi."""

import data_lab
import flock


class BothLabelled(data_lab.ShopTest):
    labelled = ("pi1", "pi2")

    def test_1_a_drain_takes_every_order_along(self):
        self.order(5)
        home = self.kept("postgres")
        self.flock.must(home, "drain")
        self.flock.must(home, "--timeout", "120", "wait", "drained")
        self.assertIs(self.kept("postgres"), self.flock.other(home))
        self.order(2)
        self.flock.must(home, "undrain")
        self.assertEqual(self.lost(), [])

    def test_2_it_waits_for_its_pi(self):
        home = self.kept("postgres")
        other = self.flock.other(home)
        self.power_off(home)
        self.waits("postgres", home.name)
        self.assertEqual(list(other.state.glob("instances/postgres.0/*")), [])
        self.power_on(home)
        self.assertEqual(self.lost(), [])

    def test_3_a_move_takes_every_order_along(self):
        other = self.flock.other(self.kept("postgres"))
        self.order(2)
        self.must("data", "move", "postgres", other.name)
        self.assertIs(self.kept("postgres"), other)
        self.assertEqual(self.lost(), [])

    def test_4_it_starts_from_its_current_copy(self):
        home = self.kept("postgres")
        self.order(2)
        self.await_current_copy("postgres")
        self.power_off(home)
        self.waits("postgres", "lacks at most")
        self.must("restore", "postgres")
        self.assertIs(self.kept("postgres"), self.flock.other(home))
        self.order(2)
        self.assertEqual(self.lost(), [])


if __name__ == "__main__":
    flock.main()
