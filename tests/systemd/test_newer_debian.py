"""docs/guides/newer-debian.md under writes: pi1's card dies, and the status leads from two Pis with
Debian 12 to two with Debian 13.

    test_newer_debian.py PACKAGES/12 12     with the packages for Debian 13 in PACKAGES/13
"""

import json
import re

import test_install
from new_cards import STORES, NewCards, covey
from test_install import WAIT_S, await_answer, describe, eventually, main, on_pc, pis, request

QUEUE = "/api/queues/%2F/kept"


class NewerDebian(NewCards):
    more_packages = (*NewCards.more_packages, "rabbitmq-server")
    stores = (*STORES, "shop", "queue")

    def add_apps(self):
        said = covey("add smartbiz orders")
        self.logins = {app: f"-u {user}:{password} -H content-type:application/json"
                       for app, user, password
                       in re.findall(r"log in to (\S+) as (\w+) with the password (\w+)", said)}
        super().add_apps()
        self.call_broker(QUEUE, {"durable": True}, "-X PUT -i")

    def call_broker(self, path, body, options=""):
        return request("rabbitmq", path,
                       f"{self.logins['rabbitmq']} {options} -d '{json.dumps(body)}'")

    def write_round(self, note):
        super().write_round(note)
        if request("smartbiz", "/api/customers", f"{self.logins['smartbiz']} -d "
                   f"'{json.dumps({'name': note, 'email': f'{note}@example.com'})}'"):
            self.acknowledged["shop"].add(note)
        message = {"routing_key": "kept", "payload": note, "payload_encoding": "string",
                   "properties": {"delivery_mode": 2}}
        if "true" in self.call_broker("/api/exchanges/%2F/amq.default/publish", message):
            self.acknowledged["queue"].add(note)

    def read_stores(self):
        stored = super().read_stores()
        stored["shop"] = await_answer("smartbiz", "/api/export/customers.csv",
                                      self.logins["smartbiz"])
        stored["queue"] = self.call_broker(
            f"{QUEUE}/get", {"count": 100000, "ackmode": "ack_requeue_true", "encoding": "auto"})
        return stored

    def await_reboot_reasons(self, pattern):
        def read_reasons():
            nodes = json.loads(on_pc("ssh -n pi1 agentctl -o json system").stdout)["nodes"]
            return "; ".join(node["needs"] for node in nodes)

        eventually(lambda: re.fullmatch(pattern, read_reasons()), read_reasons, WAIT_S)

    def update_systems(self):
        """pi1 runs a replaced libcrypto, in sshd too, and pi2 asks for a reboot."""
        on_pc("ssh -n pi1 'cd /usr/lib/*-linux-gnu && "
              "sudo cp libcrypto.so.3 new && sudo mv new libcrypto.so.3'")
        on_pc("ssh -n pi2 sudo touch /run/reboot-required")
        self.await_reboot_reasons(".* a replaced libcrypto.so.3; it needs a reboot for .*")
        covey("system update --no-wait", "pi1")
        eventually(lambda: '"finished"' in on_pc("ssh -n pi1 agentctl -o json system",
                                                 check=False).stdout, describe, 2 * WAIT_S)
        self.await_reboot_reasons("; ")
        on_pc("ssh -n pi2 test ! -e /run/reboot-required")
        on_pc("ssh -n pi1 'sudo sh -c \"! grep -l libcrypto.*deleted /proc/*/maps\"'")

    def test_from_two_cards_of_debian_12_to_two_of_13(self):
        self.install()
        self.bootstrap()
        self.add_apps()
        self.begin_writing()
        self.await_writes()
        self.wait_for("healthy")
        self.check_a_restore("pi2")
        # A dead card takes RabbitMQ's messages and a folder's last seconds along, but no commit.
        covey("data move --all pi2")
        self.wait_for("healthy")
        covey("data move postgres pi1")
        self.wait_for("healthy")
        pis("off", "pi1")
        self.await_writes()

        self.choose_system("13")
        self.assertIn("pi1 has Debian 13, and pi2 has Debian 12", self.replace_card("pi1", "pi2"))
        self.await_step("pi2", "data move --all --convert")
        self.check_a_restore("pi2")
        covey("data move --all pi1 --convert")
        self.await_writes()
        self.check_a_restore("pi2")

        self.await_step("pi1", "node replace pi2")
        self.replace_card("pi2", "pi1")
        self.wait_for("healthy")
        self.await_writes()
        self.check_a_restore("pi1")
        self.update_systems()
        self.await_writes()
        self.check_nothing_is_lost()
        self.assertRegex(covey("status", "pi1"), r"postgres +paired")


if __name__ == "__main__":
    test_install.LIMIT_S = 3500  # below its TIMEOUT in CMakeLists.txt
    main()
