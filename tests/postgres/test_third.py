"""The shop on a pair in a cluster with a third Pi."""

from postgres_lab import CLUSTER, Cluster, ShopTest, flock


class WithThirdPi(Cluster):
    names = ("pi1", "pi2", "pi3")

    def switch_on_pair(self, *apps: str) -> None:
        """Among three Pis the owner chooses two."""
        super().switch_on_pair(*apps)
        labelled = CLUSTER.replace("labels: {", 'labels: {postgres: "true", ')
        (self.desired / "cluster.yaml").write_text(labelled)


class ThirdPi(ShopTest):
    make = WithThirdPi

    def test_the_standby_loses_power(self) -> None:
        self.flock.lose(self.standby.name)
        self.shop.takes_orders()
        self.flock.power_on(self.standby)


if __name__ == "__main__":
    flock.main()
