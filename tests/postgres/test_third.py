"""The shop on a pair in a cluster with a witness, and with a third Pi."""

from postgres_lab import CLUSTER, FAILOVER_LEASES, Cluster, ShopTest, flock


class WithThirdPi(Cluster):
    names = ("pi1", "pi2", "pi3")
    configs = dict.fromkeys(names, FAILOVER_LEASES)

    def switch_on_pair(self, *apps: str) -> None:
        """Among three Pis the owner chooses two."""
        super().switch_on_pair(*apps)
        labelled = CLUSTER.replace("labels: {", 'labels: {postgres: "true", ')
        (self.desired / "cluster.yaml").write_text(labelled)


class WithWitness(Cluster):
    names = ("pi1", "pi2", "pi3")
    configs = {**WithThirdPi.configs, "pi3": "role: witness\n"}


class Witness(ShopTest):
    make = WithWitness

    def test_the_primary_loses_power(self) -> None:
        primary = self.flock.lose()
        self.shop.takes_orders()
        self.flock.power_on(primary)


class ThirdPi(Witness):
    make = WithThirdPi


if __name__ == "__main__":
    flock.main()
