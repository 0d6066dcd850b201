"""An HTTPS client and Debian's test CA, pebble, for the tests of automatic certificates."""

import json
import os
import ssl
import subprocess
import threading

import flock
from flock import eventually, run
from front import FrontTest, exchange
from test_secret import Flock

NO_CHECK_TIME = 0x200000  # OpenSSL's flag: certificates of seconds may expire on a busy machine
CLIENT = flock.ADDRESS["client"]
ISSUE_S = 240  # a node may wait 30 s for its turn before it runs lego


def cluster(**certificates):
    return flock.CLUSTER + f"  certificates: {json.dumps(certificates)}\n"


def fetch_ca(pis, pi):
    """The cluster CA's certificate from the status page of @pi, or ""."""
    url = f"http://{pi.address}:8800/ca.crt"
    return pis.inside("client", "curl", "-sf", "-m", "20", url, check=False).stdout


class HttpsTest(FrontTest):
    make = Flock
    ca = ""  # the only one that the client trusts

    def connect_tls(self, host):
        context = ssl.create_default_context(cadata=self.ca)
        context.verify_flags |= ssl.VERIFY_X509_STRICT | NO_CHECK_TIME
        return context.wrap_socket(self.connect((self.vip, 443)), server_hostname=host)

    def get(self, host, *headers):
        """The status and the certificate's serial number; 0 and the error if there is no answer."""
        try:
            with self.connect_tls(host) as link:
                serial = link.getpeercert()["serialNumber"]
                return exchange(link, host, "/", *headers).status, serial
        except OSError as error:
            return 0, repr(error)

    def serial(self, host, *headers):
        """Waits for a trusted answer."""

        def answered():
            status, serial = self.get(host, *headers)
            return status == 200 and serial

        return eventually(
            answered, lambda: f"{self.get(host, *headers)} {self.pi1.headline()}", ISSUE_S
        )

    def expect_headline(self, pi, words):
        eventually(lambda: words in pi.headline(), pi.headline, ISSUE_S)

    def count_events(self, words):
        return sum(len(pi.has_event(words)) for pi in self.flock.pis)

    def failures_during(self, host, action):
        """Requests on new connections and on a kept one, until @action returns."""
        failures, stop = [], threading.Event()

        def load():
            kept = None
            while not stop.wait(0.05):
                answer = self.get(host)
                if answer[0] != 200:
                    failures.append(answer)
                try:
                    kept = kept or self.connect_tls(host)
                    kept.sendall(f"HEAD / HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
                    head = kept.recv(65536).lower()
                except OSError as error:
                    head = repr(error).encode()
                if not head.startswith(b"http/1.1 "):
                    failures.append(head)
                if not head.startswith(b"http/1.1 ") or b"connection: close" in head:
                    if kept is not None:
                        kept.close()
                    kept = None
            if kept is not None:
                kept.close()

        thread = threading.Thread(target=load)
        thread.start()
        try:
            action()
        finally:
            stop.set()
            thread.join()
        return failures


class Pebble:
    """pebble and its DNS server, in the client's namespace. Every name resolves to @address."""

    def __init__(self, pis, address):
        self.flock = pis
        self.folder = pis.folder / "pebble"
        self.folder.mkdir()
        self.log = self.folder / "log"
        chain, key = self.folder / "tls.crt", self.folder / "tls.key"
        options = (
            "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble -addext"
        )
        run("openssl", "req", *options.split(), f"subjectAltName=IP:{CLIENT}", "-keyout", key,
            "-out", chain)  # fmt: skip
        self.settings = {
            "email": "ann@example.com",
            "server": f"https://{CLIENT}:14000/dir",
            "serverCA": chain.read_text(encoding="utf-8"),
        }
        config = {
            "listenAddress": f"{CLIENT}:14000",
            "managementListenAddress": f"{CLIENT}:15000",
            "certificate": str(chain),
            "privateKey": str(key),
            "httpPort": 80,
            "tlsPort": 443,
            "certificateValidityPeriod": 90 * 86400,
        }
        self.config = config
        self.processes = []
        self.spawn("pebble-challtestsrv", f"-defaultIPv4={address}", "-defaultIPv6=", "-http01=",
                   "-https01=", "-tlsalpn01=", f"-dns01={CLIENT}:8053",
                   f"-management={CLIENT}:8055")  # fmt: skip

    def start(self, **config):
        """Returns the root certificate, which is new at each start."""
        file = self.folder / "pebble.json"
        file.write_text(json.dumps({"pebble": self.config | config}), encoding="utf-8")
        self.spawn("pebble", "-config", file, "-dnsserver", f"{CLIENT}:8053")
        # It first makes RSA keys, which takes a 32-bit program long on a busy machine.
        return eventually(lambda: self.curl(f"https://{CLIENT}:15000/roots/0"), self.log.read_text,
                          180)

    def spawn(self, *command):
        namespace = f"--net=/run/netns/{self.flock.prefix}-client"
        settings = {"VA_NOSLEEP": "1", "WFE_NONCEREJECT": "0", "AUTHZREUSE": "0"}
        env = os.environ | {f"PEBBLE_{name}": value for name, value in settings.items()}
        with self.log.open("ab") as log:
            self.processes.append(
                subprocess.Popen(["nsenter", namespace, *command], stdout=log, stderr=log, env=env)
            )

    def curl(self, url):
        options = ("-sf", "-m", "20", "--cacert", self.folder / "tls.crt")
        return self.flock.inside("client", "curl", *options, url, check=False).stdout

    def count(self, words):
        return self.log.read_text(encoding="utf-8").count(words)

    def stop_last(self):
        process = self.processes.pop()
        process.kill()
        process.wait()

    def close(self):
        while self.processes:
            self.stop_last()
