"""docs/reference/compose.md#networks: a service reaches only what its file lets it reach."""

import debian_images as images
import flock
from image_lab import HOST, OPEN, ImageTest
from network_lab import ask, enter, web

COMPOSE = """
services:
  front:
    image: {web}
    ports: ["8080:80"]
    dns: 127.0.0.1
    dns_search: example
    dns_opt: ["ndots:2"]
    sysctls: {{net.core.somaxconn: 77}}
  filter: {{image: "{dnsmasq}", network_mode: "service:front", depends_on: [front]}}
  app: {{image: "{web}", networks: [default, back]}}
  db: {{image: "{web}", networks: [back], ports: ["127.0.0.1:81:80"]}}
  alone: {{image: "{web}", network_mode: none}}
networks: {{back: {{internal: true}}}}
"""
WORKLOADS = {"front": "shop", "filter": "shop-filter", "app": "shop-app", "db": "shop-db",
             "alone": "shop-alone"}


class Networks(ImageTest):
    def list_reached(self, places: dict[str, list[str]], targets: dict[str, str]) -> dict[str, str]:
        def list_from(place: list[str]) -> str:
            answers = zip(targets, ask(place, *targets.values()), strict=True)
            return " ".join(target for target, answer in answers if answer != "refused")

        return {name: list_from(place) for name, place in places.items()}

    def test_networks_names_and_sysctls(self) -> None:
        compose = COMPOSE.format(web=self.registry.push("web:1", web()),
                                 dnsmasq=self.registry.push("dnsmasq:1", images.dnsmasq()))
        self.push("shop", {"compose.yaml": compose})
        pi = self.home("shop")
        places = {name: enter(pi, workload) for name, workload in WORKLOADS.items()}
        targets = {name: flock.run(*place, "ip", "-brief", "address", "show", "eth0")
                   .stdout.split()[2].replace("/24", ":80")
                   for name, place in places.items() if name != "filter"}
        targets["home"] = f"{HOST}:{OPEN}"
        targets["pi"] = f"{pi.address}:{pi.instances('shop')['shop.0']['ports']['http']}"
        expected = {"front": "front app home pi", "filter": "front app home pi",
                    "app": "front app db home pi", "db": "app db", "alone": "alone"}
        self.assertEqual(self.list_reached(places, targets), expected)

        self.assertEqual(self.sh("shop", "dig +short +search shop; dig +short db; "
                                         "cat /proc/sys/net/core/somaxconn /etc/resolv.conf"),
                         "192.0.2.1\n77\nnameserver 127.0.0.11\nsearch example\noptions ndots:2")
        self.assertEqual(self.sh("shop-app", "dig +short @filter shop.example"), "192.0.2.1")
        self.assertEqual(self.sh("shop-db", "curl -s app; dig front | grep -o SERVFAIL"),
                         "1SERVFAIL")

        pi.kill()  # the next agentd learns the restrictions from the shims
        self.flock.inside(pi.name, "nft", "flush ruleset")
        pi.start()
        flock.eventually(lambda: ask(places["app"], targets["db"], wait_s=1) != ["silent"],
                         "the rules do not return")
        self.assertEqual(self.list_reached(places, targets), expected)

        self.push("shop", {"compose.yaml": compose.replace("[back],", "[back, default],")})
        self.assertEqual(self.sh("shop", "curl -s db"), "1")


if __name__ == "__main__":
    flock.main()
