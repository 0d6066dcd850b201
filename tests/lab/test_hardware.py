"""What a Pi reports about its power supply, its SD card and its WiFi, without Prometheus."""

import flock
import own_mounts
from flock import eventually

UNDERVOLTAGE = "hwmon hwmon1: Undervoltage detected!"
CARD_ERROR = "I/O error, dev mmcblk0, sector 8192 op 0x1:(WRITE) flags 0x0 phys_seg 1 prio class 2"


class Pi(own_mounts.Pi):
    """Its voltage sensor shows nothing now. Its journal is the file "journal"."""

    setup = """for place in /sys/class/hwmon /sys/dev/block /usr/local/sbin; do
        [ -d $place ] || place=${place%/*}
        mount -t tmpfs -o mode=755 tmpfs $place
    done
    mkdir -p /sys/class/hwmon/hwmon1
    echo rpi_volt >/sys/class/hwmon/hwmon1/name
    echo 0 >/sys/class/hwmon/hwmon1/in0_lcrit_alarm
    ln -s ../../devices/mmc0/block/mmcblk0/mmcblk0p2 "/sys/dev/block/$(mountpoint -d /)"
    touch journal
    printf '#!/bin/sh\\ncat %s/journal\\n' "$PWD" >/usr/local/sbin/journalctl
    chmod +x /usr/local/sbin/journalctl"""


class Flock(own_mounts.Flock):
    make_pi = Pi


class Hardware(flock.FlockTest):
    make = Flock

    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER})

    def log(self, message):
        """A new agent reads the journal at once, and one that runs within a minute."""
        self.pi2.kill()
        (self.pi2.folder / "journal").write_text(message + "\n")
        self.pi2.start()

    def fires(self, name):
        eventually(lambda: name in self.pi1.ctl("alerts").stdout, self.pi1.headline)

    def test_1_an_earlier_undervoltage_is_shown_and_blocks_nothing(self):
        self.assertNotIn("undervoltage", self.pi1.headline())
        self.log(UNDERVOLTAGE)
        self.fires("Undervoltage")
        self.flock.settle()
        self.assertIn("pi2: it has had undervoltage", self.pi1.headline())

    def test_2_an_error_of_the_card_degrades_the_status(self):
        self.log(CARD_ERROR)
        self.fires("CardWearsOut")
        eventually(lambda: "I/O errors" in self.pi1.headline(), self.pi1.headline)
        self.assertEqual(self.pi1.ctl("status").status, 3)

    def test_3_a_reconnection_becomes_an_event(self):
        new = self.pi1.run / "wifi-event.new"
        new.write_text("wlan0 is connected again\n")
        event = new.rename(new.with_suffix(""))
        eventually(lambda: self.pi1.has_event("wlan0 is connected again"), self.pi1.events)
        self.assertFalse(event.exists())


if __name__ == "__main__":
    flock.main()
