"""The guides on disks and devices under the packaged unit, with loop devices as disks and a
pseudo-terminal as a stick. A container has no udev, so the test makes its links. The arguments are
those of test_install.py."""

import json
import os
import shlex
import subprocess

from test_install import (
    HOME,
    MEMORY,
    PASSWORD,
    WAIT_S,
    TwoPis,
    await_answer,
    describe,
    eventually,
    main,
    make_repository,
    on_pc,
    pis,
    request,
    type_in,
)

LINK = "/dev/serial/by-id/usb-Lab_Stick"
STICK = f"""import os, shutil, tty
master, slave = os.openpty()
tty.setraw(slave)
shutil.chown(os.ttyname(slave), group="dialout")
os.chmod(os.ttyname(slave), 0o660)
os.makedirs(os.path.dirname("{LINK}"))
os.symlink(os.ttyname(slave), "{LINK}")
while True:
    os.read(master, 1)
    os.write(master, b"21\\n")
"""
STICK_UNIT = "[Service]\nExecStart=python3 /opt/stick\n[Install]\nWantedBy=multi-user.target"
SERVE = """
import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(answer(self.path[1:]).encode())
http.server.HTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
PHOTOS = """def answer(name):
    if name.endswith(".jpg"):
        open(name, "w").close()
        os.sync()
    return "photos: " + " ".join(sorted(n for n in os.listdir() if n.endswith(".jpg")))
""" + SERVE
METER = f"""def answer(name):
    with open("{LINK}", "r+b", buffering=0) as stick:
        stick.write(b"?")
        return stick.readline().decode().strip() + " on " + os.uname().nodename
""" + SERVE


def as_root(pi, script):
    command = f"echo {PASSWORD} | sudo -S -p '' sh -ec {shlex.quote(script)}"
    return on_pc(f"ssh {pi} {shlex.quote(command)}").stdout


def covey(pi, words):
    return type_in(HOME, f"ssh covey@{pi}.local {words}")


def read_status(pi):
    return on_pc(f"ssh covey@{pi}.local status", check=False).stdout


def push(app, program):
    (HOME / app).mkdir()
    (HOME / app / "app").write_text(program)
    (HOME / app / "Procfile").write_text("web: python3 app\n")
    make_repository(app)
    type_in(HOME / app, f"git push covey@pi1.local:{app}.git main")


def run(*words):
    return subprocess.check_output(words, text=True).strip()


class Hardware(TwoPis):
    more_packages = ("python3", "e2fsprogs")

    def make_disk(self, label):
        run("mkfs.ext4", "-q", "-L", label, MEMORY / label, "300M")
        device = run("losetup", "--find", "--show", MEMORY / label)
        self.addCleanup(run, "losetup", "--detach", device)
        return device

    def plug_in(self, pi, device, name):
        number = os.stat(device).st_rdev
        links = "".join(f"mkdir -p /dev/disk/by-{tag}; ln -s /dev/{name} /dev/disk/by-{tag}/"
                        f"{run('blkid', '-p', '-s', tag.upper(), '-o', 'value', device)}\n"
                        for tag in ("uuid", "label"))
        as_root(pi, f"mknod /dev/{name} b {os.major(number)} {os.minor(number)}\n{links}")

    def expect(self, app, text):
        eventually(lambda: request(app, "/") == text, describe, WAIT_S)

    def await_status(self, pi, text):
        eventually(lambda: text in read_status(pi), describe, WAIT_S)

    def await_copy(self, name):
        command = "cd /media/covey/two/covey-data/photos.*/data/current/photos.0 && " \
                  f"ls $(awk '{{print $8 ? \"b\" : \"a\"}}' info)/app/{name} || :"
        eventually(lambda: as_root("pi2", command).strip().endswith(name), describe, WAIT_S)

    def check_the_sensor_app(self):
        as_root("pi2", "apt-get -qq update; apt-get -qq -y install python3 e2fsprogs; "
                       f"printf %s {shlex.quote(STICK)} >/opt/stick; "
                       f"echo {shlex.quote(STICK_UNIT)} >/etc/systemd/system/stick.service; "
                       "systemctl enable --now stick; touch /run/reboot-required")
        eventually(lambda: on_pc(f"ssh pi2 ls {LINK}", check=False).returncode == 0, describe)
        covey("pi2", f"settings meter set devices={LINK}")
        push("meter", METER)
        self.expect("meter", "21 on pi2")
        self.wait_for("healthy")
        covey("pi1", "system update --no-wait")
        eventually(lambda: '"finished"' in on_pc("ssh pi1 agentctl -o json system",
                                                 check=False).stdout, describe, 2 * WAIT_S)
        on_pc("ssh pi2 test ! -e /run/reboot-required")
        self.expect("meter", "21 on pi2")

    def test_a_sensor_app_and_a_photo_app(self):
        self.install()
        self.bootstrap()
        self.check_the_sensor_app()
        one = self.make_disk("one")
        self.plug_in("pi1", one, "sda1")
        self.plug_in("pi2", self.make_disk("two"), "sda1")
        covey("pi1", "disk add one")
        covey("pi2", "disk add two")
        self.assertIn("/dev/sda1", on_pc("ssh pi1 findmnt /media/covey/one").stdout)
        covey("pi1", "settings photos set disk=one")
        push("photos", PHOTOS)
        await_answer("photos", "/1.jpg")

        as_root("pi1", "rm -r /dev/sda1 /dev/disk")
        self.await_status("pi2", "the disk one is unplugged")
        eventually(lambda: on_pc("ssh pi1 findmnt /media/covey/one", check=False).returncode,
                   describe, WAIT_S)
        self.plug_in("pi1", one, "sdb1")
        self.expect("photos", "photos: 1.jpg")
        await_answer("photos", "/2.jpg")

        boot = on_pc("ssh pi1 systemctl show -p UserspaceTimestampMonotonic").stdout
        as_root("pi1", "systemd-run --on-active=1 systemctl reboot")
        eventually(lambda: (done := on_pc("ssh pi1 systemctl show -p UserspaceTimestampMonotonic",
                                          check=False)).returncode == 0 and done.stdout != boot,
                   describe, WAIT_S)
        self.await_status("pi1", "the disk one is unplugged")
        self.expect("photos", "photos: 1.jpg 2.jpg")  # it has moved to pi2 for the reboot
        self.plug_in("pi1", one, "sda1")
        self.wait_for("healthy")
        covey("pi1", "data move photos pi1")

        await_answer("photos", "/3.jpg")
        self.wait_for("healthy")
        data = json.loads(on_pc("ssh pi1 agentctl -o json status").stdout)["data"]
        self.assertIn(("photos.0", "one"), [(d["instance"], d.get("disk")) for d in data])
        self.await_copy("3.jpg")
        self.check_units()
        pis("off", "pi1")
        self.await_status("pi2", "restore photos")
        covey("pi2", "restore photos")
        self.expect("photos", "photos: 1.jpg 2.jpg 3.jpg")


if __name__ == "__main__":
    main()
