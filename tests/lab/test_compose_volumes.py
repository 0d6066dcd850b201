"""docs/reference/compose.md, "Files" and "The order of stopping": no start, stop or push of a
Compose file loses what a service has stored. The cases build on each other."""

import re

import debian_images as images
import flock
from debian_images import Image, Layer
from image_lab import ImageTest

# A service takes a moment to save its work, so one that is signalled too early ends before it.
SERVICE = """#!/bin/sh
trap 'echo $1 signalled >>/notes/order; sleep $2; echo $1 ended >>/notes/order; exit 0' TERM
httpd -p 8080 -h /www
while :; do sleep 60 & wait $!; done
"""
CHAIN = """
x-all: &all {{image: "{image}", volumes: ["notes:/notes"], environment: [VERSION={version}]}}
services:
  worker: {{<<: *all, command: /service worker 1, depends_on: [web]}}
  web:
    <<: *all
    command: /service web 1
    ports: ["80:8080"]
    depends_on: {{migrate: {{condition: service_completed_successfully}}}}
  migrate: {{<<: *all, command: "true", depends_on: [db]}}
  db: {{<<: *all, command: /service db 0}}
volumes: {{notes: }}
"""
IN_ORDER = [f"{name} {event}" for name in ("worker", "web", "db")
            for event in ("signalled", "ended")]
OWNED = """
services:
  web:
    image: {image}
    user: "1000:1000"
    command: httpd -f -p 8080 -h /www
    ports: ["80:8080"]
    stop_signal: SIGKILL
    volumes:
      - absent:/absent
      - empty:/empty
      - full:/www
      - bare:/etc/bare:nocopy
      - {{type: volume, source: parts, target: /part, volume: {{subpath: one/two}}}}
    depends_on: {{first: {{condition: service_completed_successfully}}}}
  first:
    image: {image}
    command: sh -c "chown 1000:1000 /a /b /c; mkdir -p /p/one/two; echo in >/p/one/two/word"
    volumes: ["absent:/a", "empty:/b", "full:/c", "parts:/p"]
volumes: {{absent: , empty: , full: , bare: , parts: }}
"""
HOME = """
services:
  {name}:
    image: {image}
    command: httpd -f -p 8080 -h /www
    ports: ["80:8080"]
    stop_signal: SIGKILL
    volumes: ["./{folder}:/config", "{letters}", "store:/store"]
volumes: {{store: {{name: {store}}}}}
"""
PATHS = "/config /letters /store /declared"


class Volumes(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        layer = (Layer().file("/service", SERVICE).file("/www/index.html", "page")
                 .file("/etc/bare/file", "").folder("/empty", owner=999).folder("/declared"))
        cls.program = cls.registry.push(
            "service:1", Image([images.base(), layer], {"Volumes": images.ports("/declared")}))

    def take_order(self) -> list[str]:
        self.home("chain-worker")
        return self.sh("chain", "cat /notes/order; : >/notes/order").splitlines()

    def test_1_a_service_ends_before_those_that_it_depends_on(self) -> None:
        self.push("chain", {"compose.yaml": CHAIN.format(image=self.program, version=1)})
        self.push("chain", {"compose.yaml": CHAIN.format(image=self.program, version=2)})
        self.assertEqual(self.take_order(), IN_ORDER)
        self.shell("data", "move", "chain", self.flock.other(self.home("chain")).name)
        self.assertEqual(self.take_order(), IN_ORDER)
        self.shell("stop", "chain")
        self.assertLessEqual({i["state"] for i in self.pi1.instances("chain-db").values()},
                             {"waiting"})
        self.shell("start", "chain")
        self.assertEqual(self.take_order(), IN_ORDER)

    def test_2_a_volume_keeps_the_owner_that_a_service_has_given_it(self) -> None:
        look = "stat -c %u /absent /empty /www; cat /www/index.html /part/word; ls /etc/bare"
        self.push("drop", {"compose.yaml": OWNED.format(image=self.program)})
        self.assertEqual(self.sh("drop", look).split(), ["1000", "1000", "1000", "pagein"])
        self.shell("restart", "drop")
        self.home("drop")
        self.assertEqual(self.sh("drop", look).split(), ["1000", "1000", "1000", "pagein"])

    def test_3_data_is_taken_along_and_a_rollback_finds_it(self) -> None:
        self.push("home", {"old/a": "first", "old/gone": "", "compose.yaml": HOME.format(
            image=self.program, name="one", folder="old", letters="/letters", store="v15")})
        self.sh("home", f"for path in {PATHS}; do echo before >$path/file; done")
        said = self.push("home", {
            "old/a": None, "old/gone": None, "new/a": "second", "compose.yaml": HOME.format(
                image=self.program, name="two", folder="new", letters="./post:/letters",
                store="v17")}, succeeds=False)
        command = re.search(r"take the data along, .*: ssh \S+ (.*\S)", said)[1]
        self.shell(*command.split())
        self.push("home", None)
        self.assertEqual(self.sh("home", "ls /config; cat /config/a").split(),
                         ["a", "file", "second"])
        self.sh("home", f"for path in {PATHS}; do echo after >>$path/file; done")
        self.shell("rollback", "home")
        self.assertEqual(self.sh("home", f"for path in {PATHS}; do cat $path/file; done").split(),
                         ["before", "after"] * len(PATHS.split()))
        self.assertEqual(self.sh("home", "cat /config/a"), "first")


if __name__ == "__main__":
    flock.main()
