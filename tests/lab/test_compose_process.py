"""docs/reference/compose-keys.md: what surrounds the program of a service."""

import re

import debian_images as images
import flock
from debian_images import Image, Layer
from flock import eventually
from image_lab import ImageTest

COMPOSE = """
services:
  full:
    image: {image}
    init: true
    tty: true
    shm_size: 3m
    user: "1000"
    group_add: [audio, 77]
    hostname: mail
    domainname: example.org
    umask: "027"
    read_only: true
    volumes: ["/etc/localtime:/etc/localtime:ro"]
    command: []
  open: {{image: "{image}", stdin_open: true, entrypoint: [], stop_signal: SIGKILL}}
  plain: {{image: "{image}", stop_signal: SIGKILL}}
  sealed:
    image: {image}
    entrypoint: sh -c '. /env; set -- $$# "$$TITLE"; . /entry' words $OPTIONS "$OPTIONS"
    volumes: ["./.env:/env"]
    stop_signal: SIGKILL
"""
REPORT = """#!/bin/sh
trap 'echo "stopped: cleanly"; exit' TERM
echo "program: $0 $*"
echo "first: $(cat /proc/1/comm)"
echo "terminal: $(tty -s && : </dev/tty && echo $TERM)"
echo "input: $(timeout 1 cat && echo ends)"
echo "shm: $(grep /dev/shm /proc/mounts | tail -n 1 | grep -o size=3072k)"
echo "zone: $(head -c 4 /etc/localtime)"
echo "groups: $(id -G)"
echo "name: $(hostname -f) $(cat /proc/sys/kernel/domainname)"
echo "umask: $(umask)" >/dev/stderr
while :; do sleep 1 & wait; done
"""


class Process(ImageTest):
    def read_report(self, workload: str, last: str = "umask") -> dict[str, str]:
        def read() -> dict[str, str] | None:
            log = self.shell("logs", workload).stdout
            facts = dict(re.findall(r"(\w+): ?([^:\n]*)$", log, re.M))
            return facts if last in facts else None

        return eventually(read, lambda: self.shell("logs", workload).stdout)

    def test_each_key_reaches_the_program(self) -> None:
        layer = (Layer().file("/entry", REPORT).file("/cmd", REPORT)
                 .file("/etc/group", "root:x:0:\naudio:x:29:\n"))
        image = Image([images.base(), layer], {"Entrypoint": ["/entry"], "Cmd": ["/cmd"]})
        self.push("shop", {"compose.yaml": COMPOSE.format(image=self.registry.push("r:1", image)),
                           ".env": "OPTIONS=-a 'b c'\nTITLE=\"Ann's \\$1\"\n"})
        plain = {"program": "/entry /cmd", "first": "entry", "terminal": "", "input": "ends",
                 "shm": "", "groups": "0", "umask": "0022"}
        expected = {
            "shop-plain": plain,
            "shop-sealed": {"program": "words 3 Ann's $1"},
            "shop-open": plain | {"program": "/cmd ", "first": "cmd", "input": ""},
            "shop": {"program": "/entry ", "first": "init", "terminal": "xterm", "input": "",
                     "shm": "size=3072k", "groups": "1000 29 77", "umask": "0027", "zone": "TZif",
                     "name": "mail.example.org example.org"}}
        for workload, facts in expected.items():
            report = self.read_report(workload)
            self.assertEqual({name: report.get(name) for name in facts}, facts, workload)
        self.shell("restart", "shop")
        self.assertEqual(self.read_report("shop", "stopped")["stopped"], "cleanly")


if __name__ == "__main__":
    flock.main()
