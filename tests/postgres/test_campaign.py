"""The one-minute form of campaign.py."""

from campaign import Campaign
from postgres_lab import FAILOVER_LEASES, WithCards, flock


class Cards(WithCards):
    """The leases are short enough for a takeover during a fault. No check depends on one, so a
    lease that a busy machine breaks is only another fault."""

    configs = dict.fromkeys(WithCards.names, FAILOVER_LEASES)


class ShortCampaign(flock.FlockTest):
    make = Cards

    def test_no_acknowledged_order_is_lost_or_doubled(self) -> None:
        campaign = Campaign(self.flock, seed=1)
        self.addCleanup(campaign.shop.close)
        campaign.strike(campaign.power_cut, "primary", 4)
        campaign.strike(campaign.radio_gap, "primary", 3, overlap=True)
        campaign.strike(campaign.killed_agent, "standby", 1)
        campaign.strike(campaign.killed_server, "primary", 0)
        campaign.strike(campaign.isolation, "primary", 7)
        campaign.strike(campaign.full_disk, "primary", 4)


if __name__ == "__main__":
    flock.main()
