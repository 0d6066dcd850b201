"""The pushed app "guest", which uses up what a test tells it to."""

import contextlib
import shutil

import card_lab
import flock
from app_lab import AppTest
from flock import eventually

MIB = 1 << 20
# It runs the shell command in the header "Run", and ignores its stop signal.
SERVER = """import http.server, os, signal, subprocess
signal.signal(signal.SIGTERM, signal.SIG_IGN)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        output = subprocess.getoutput(self.headers.get("Run", "echo up"))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(output.encode())
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
WEB = "web: touch ~/db; exec python3 serve\n"
STOPPED = "guest is stopped because it was filling the disk"
LARGEST = "data of guest ("
# The stop on a full card must not wait for this grace period.
SETTINGS = """{apiVersion: covey.dev/v1, kind: Settings,
  spec: {workloads: {guest: {terminationGracePeriodSeconds: %d, %s}}}}"""


class Shortage(AppTest):
    def deploy(self, grace_s, spec=""):
        """Returns the app's Pi."""
        self.push("guest", {"Procfile": WEB, "serve": SERVER.replace("SIG_IGN", "SIG_DFL")})
        self.configure(grace_s, spec)
        return self.find_pi()

    def find_pi(self):
        return getattr(self.flock, self.pi1.instances("guest")["guest.0"]["node"])

    def configure(self, grace_s, spec):
        self.pull()
        self.flock.apply({"apps/guest/settings.yaml": SETTINGS % (grace_s, spec)})

    def inside(self, command):
        self.expect("guest", "/", "up")
        return self.get("guest", "/", "-H", f"Run: {command}")

    def start(self, command):
        """The command may end the app before it has answered."""
        with contextlib.suppress(flock.NoAnswer):
            self.inside(f"({command}) > /dev/null 2>&1 &")

    def neighbours(self, pi):
        pids = {name: pid for name, pid in pi.processes() if name.startswith("welcome")}
        self.assertTrue(pids)
        return pids

    def edit_default(self, old, new):
        self.pull()
        text = (self.flock.desired / "cluster.yaml").read_text()
        self.assertIn(old, text)
        return {"cluster.yaml": text.replace(old, new)}

    def set_default(self, old, new):
        self.flock.apply(self.edit_default(old, new))


class CardTest(Shortage):
    make = card_lab.Flock

    def take(self, pi, name, left_mib):
        """The app writes a file that leaves so much free."""
        size = shutil.disk_usage(pi.state).free - left_mib * MIB
        self.start(f"fallocate -l {size} ~/{name}")

    def await_stop(self, pi):
        eventually(lambda: STOPPED in self.flock.other(pi).headline(), pi.headline)
        eventually(lambda: "guest.0" not in dict(pi.processes()), "it still runs")

    def await_saved(self, pi, is_stopped, filler="guest"):
        stops = pi.state / "disk-stops"
        eventually(lambda: stops.exists() and (filler in stops.read_text()) == is_stopped,
                   "the stops are not saved")
