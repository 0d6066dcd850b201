"""Who may act on the page and read its logs, through the real HAProxy.

    /usr/bin/python3 -B test_page_sign_in.py ../../build/release/bin"""

import http.client
import os
import pwd
import re
import secrets
import signal
import ssl
import urllib.parse
from pathlib import Path

import flock
from flock import eventually, run
from link_lab import PLAIN
from page_lab import HOST, ORIGIN, Device, PageTest

TABLE = Path(__file__).resolve().parents[2] / "agent/daemon/web/action_table.c"
PRINTED = "only-for-the-owner"
STOP = {"action": "stop", "app": "shop", "confirmed": "yes"}
UPLOAD = {"action": "upload", "app": "shop", "path": "~/file", "size": "2", "force": "yes"}
DOWNLOAD = {"action": "download", "app": "shop", "path": "~/file"}
LIMITED = "allow view,logs,restart push-only shop"


class SignIn(PageTest):
    def head(self):
        return self.in_cluster("rev-parse", "main")

    def add_key(self, name, options="restrict"):
        """Returns the variable by which sshd would name the key."""
        key = self.flock.folder / name
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", key)
        public = key.with_suffix(".pub").read_text()
        (self.pi1.state / ".ssh").mkdir(exist_ok=True)
        with open(self.pi1.state / ".ssh/authorized_keys", "a") as file:
            file.write(f"{options} {public}")
        key.write_text("publickey " + public.rpartition(" ")[0] + "\n")
        return {"SSH_USER_AUTH": str(key)}

    def remove_key(self, name):
        file = self.pi1.state / ".ssh/authorized_keys"
        file.write_text("".join(line for line in file.read_text().splitlines(True)
                                if not line.endswith(f" {name}\n")))

    def test_0_the_first_link_gives_the_page_its_name(self):
        for app in "shop", "blog":
            self.push(app, PLAIN)
            self.inside(app, f"echo {PRINTED}")
        refused = self.shell("page", "shop", check=False, env={**os.environ, "FORCED": LIMITED})
        self.assertIn("the page has no name yet", refused.stderr)
        done = self.shell("page")
        self.assertRegex(done.stdout, rf"\A{ORIGIN}/sign-in\?code=[0-9a-f]{{32}}\n\Z")
        self.assertIn("█", done.stderr)
        self.assertIn(f"pageHost: {HOST}", self.in_cluster("show", "main:cluster.yaml"))
        self.assertIn(HOST, [name["name"] for name in self.pi1.items("names")])
        self.refused("is the name of Covey's page", "domain", "shop", "add", HOST)

    def test_1_a_link_works_once(self):
        code, thief, owner = self.code(), Device(self), Device(self)
        self.assertEqual(thief.ask(f"/sign-in?code={code}").status, 200)  # as a messenger does
        for guess in "", code[:-1], code + "0", code.upper() + "A", secrets.token_hex(16):
            self.assertEqual(thief.use(guess).status, 403)
        self.assertEqual(thief.use(code, Origin="https://shop.local").status, 403)
        for name in "", "a\nb", "<b>", "x" * 41:
            self.assertEqual(owner.use(code, name).status, 400)
        thief.cookie = f"__Host-covey={code}"
        self.assertFalse(thief.is_signed_in())
        answer = owner.use(code, "Ann's & Bo's")
        self.assertRegex(answer.headers["set-cookie"], "^__Host-.*; Secure; HttpOnly; SameSite=Lax")
        self.assertTrue(owner.is_signed_in())
        self.assertIn("has been used", thief.use(code).text)
        self.assertEqual(thief.use(owner.cookie.partition("=")[2]).status, 403)
        self.assertEqual(list(self.devices()), ["Ann's & Bo's"])
        stored = eventually(lambda: (self.pi1.state / "devices").read_text(), "nothing is stored")
        self.assertNotRegex(stored, f"{code}|{owner.cookie.partition('=')[2]}")

    def test_2_nobody_else_acts_or_reads_a_log(self):
        owner, guest, before = self.sign_in("owner"), Device(self), self.head()
        log, plain = "/log?name=shop", f"http://{self.pi1.address}:8800"
        self.assertIn(PRINTED, owner.ask(log).body)
        for origin in ("", "null", "https://shop.local", f"http://{HOST}", f"{ORIGIN}:8443",
                       f"{ORIGIN}.example.org"):
            self.assertEqual(owner.ask("/run", STOP, Origin=origin).status, 403, origin)
        self.assertEqual(owner.ask("/run", STOP, Sec_Fetch_Site="same-site").status, 403)
        self.assertEqual(owner.ask("/run?action=stop&app=shop&confirmed=yes").status, 404)
        self.assertEqual(owner.ask("/upload", UPLOAD, file="ab", Origin="null").status, 403)
        self.assertEqual(guest.ask("/upload", UPLOAD, file="ab").status, 403)
        self.assertEqual(guest.ask("/run", DOWNLOAD).status, 403)
        for dest in "iframe", "script", "empty":
            self.assertNotIn(PRINTED, owner.ask(log, Sec_Fetch_Site="same-site",
                                                Sec_Fetch_Dest=dest).body)
        self.assertIn("frame-ancestors 'none'", owner.ask("/").headers["content-security-policy"])
        claims = {"X_User": "owner", "X_Forwarded_For": "127.0.0.1", "X_Forwarded_Proto": "https"}
        for place in "client", "pi1", "pi2":  # an app has the network of its Pi
            self.assertEqual(guest.ask("/run", STOP, place=place, **claims).status, 403)
            self.assertEqual(guest.ask(log, place=place, **claims).status, 404)
        self.assertEqual(guest.ask("/run", {**STOP, "more": "x" * 2000}).status, 413)
        for path in "/v1/logs?name=shop", "/v1/status", "/v1/page/devices", "/live?view=/":
            self.assertEqual(guest.ask(path).status, 404, path)
        self.assertNotIn("<form class=\"act\"", guest.ask("/apps/shop").body)
        # Even the cookie opens nothing without HTTPS.
        self.assertEqual(owner.ask(log, base=f"http://{HOST}", **claims).status, 308)
        self.assertEqual(owner.ask(log, base=plain, **claims).status, 404)
        self.assertEqual(owner.ask("/run", STOP, base=plain, **claims).status, 405)
        self.assertEqual(owner.ask(log, base="http://127.0.0.1:15000", place="pi1", Host=HOST,
                                   X_Forwarded_Proto="https").status, 404)
        self.assertEqual(self.head(), before)

    def test_3_a_stranger_gets_no_answer(self):
        owner, outside = self.sign_in("traveller"), "203.0.113.9"
        self.flock.inside("client", "ip", "address", "add", f"{outside}/32", "dev", "lo")
        client = self.flock.inside("client", "ip", "-o", "route", "get", self.address).stdout
        for pi in self.flock.pis:
            self.flock.inside(pi.name, "ip", "route", "add", outside, "via",
                              re.search(r"src (\S+)", client)[1])
        for scheme, port, said in ("http", 80, "Not found"), ("https", 443, "unrecognized name"):
            done = self.flock.inside(
                "client", "curl", "-sSk", "-m", "20", "--noproxy", "*", "--interface", outside,
                "--resolve", f"{HOST}:{port}:{self.address}", "-b", owner.cookie,
                f"{scheme}://{HOST}/log?name=shop", check=False)
            self.assertIn(said, done.stdout + done.stderr)

    def test_4_a_limited_key_gets_no_more_on_the_page(self):
        device = self.sign_in("helper", "shop", forced=LIMITED)
        before, pids = self.head(), self.pids("blog")
        self.assertIn(PRINTED, device.ask("/log?name=shop").body)
        for query in "name=blog", "name=blog.0", "name=shop.0/../blog", "":
            self.assertEqual(device.ask(f"/log?{query}").status, 403, query)
        self.assertEqual(re.findall(r'data-action="([\w-]+)"', device.ask("/apps/shop").body),
                         ["restart", "points"])
        self.assertNotIn("data-action", device.ask("/apps/blog").body)
        self.assertNotIn("All devices", device.ask("/devices").text)
        source = TABLE.read_text()
        actions = re.findall(r'^    \{"([\w-]+)", "', source, re.M)
        fields = set(re.findall(r"\{(\w+)\}", source))
        self.assertGreater(len(actions), 30)
        for app in "shop", "blog":
            for action in actions:
                row = re.search(rf'\{{"{action}", "[^"]*", "([^"]*)"', source)[1]
                values = {name: "blog" for name in fields if f"{{{name}}}" in row}
                state, text = device.act(action, **{"file": "AA", **values, "app": app})
                if app == "shop" and action in ("restart", "points"):
                    self.assertEqual(state, "ok", text)
                else:
                    self.assertEqual(state, "bad", text)
                    self.assertRegex(text, "this key (is limited|may only push)")
        for line in "page shop", "page --lock", "page --devices", "run shop id", "logs blog":
            self.assertEqual(device.act("", line=line)[0], "bad", line)
        self.assertEqual((self.head(), self.pids("blog")), (before, pids))

    def test_5_commits_and_events_name_the_device(self):
        ann, bob = self.sign_in("Ann's phone"), self.sign_in("Bob")
        value = "a b; $(id) <i>'é\""
        started = ann.ask("/run",
                          {"action": "set", "app": "shop", "name": "MOTTO ", "value": value})
        self.assertEqual(ann.follow(started.headers["location"])[0], "ok")
        self.assertNotIn("<i>", ann.ask(started.headers["location"]).body)
        self.assertEqual(bob.ask(started.headers["location"]).status, 404)
        self.assertEqual(self.inside("shop", "printenv MOTTO"), value)
        self.assertEqual(self.in_cluster("log", "-1", "--format=%an", "main"), "Ann's phone\n")
        self.assertEqual(ann.act("import", app="shop", file="A=1\r\nB=two\r\n")[0], "ok")
        self.assertEqual(self.inside("shop", "echo $A-$B"), "1-two")
        events = Device(self).ask("/events").text
        self.assertRegex(events, r"\"Ann's phone\" \(\w+\) asks for: config shop set …=…")
        self.assertNotIn("$(id)", events)
        self.assertIn("cannot begin with a hyphen",
                      ann.ask("/run", {"action": "restart", "app": "--help"}).text)
        before = self.head()
        self.assertIn("Remove shop?", ann.ask("/run", {"line": "destroy shop"}).text)
        self.assertIn("only an ssh key", ann.act("", line="page")[1])
        self.assertEqual(self.head(), before)

    def test_5_files_of_any_size_arrive_whole_or_not_at_all(self):
        device, text = self.sign_in("mover"), secrets.token_hex(8 << 20)
        self.inside("shop", ": > ~/file")
        empty = device.ask("/run", DOWNLOAD)
        self.assertEqual((empty.status, empty.body), (200, ""))
        state, said = device.act(**{**UPLOAD, "size": str(len(text))}, file=text)
        self.assertEqual(state, "ok", said)
        state, said = device.act(**{**UPLOAD, "size": "9"}, file="short")
        self.assertEqual(state, "bad")
        self.assertIn("has ended after 5 bytes, not 9", said)
        state, said = device.act(**{**UPLOAD, "size": str(len(text)), "force": ""}, file=text[::-1])
        self.assertEqual(state, "bad")
        self.assertIn("tick the box", said)
        self.assertIn("needs JavaScript", device.ask("/run", UPLOAD).text)
        self.assertTrue(device.ask("/run", DOWNLOAD).body == text)
        self.assertEqual(device.act(**{**DOWNLOAD, "path": "~/missing"})[0], "bad")

    def test_5_files_that_break_off_fail_in_the_browser(self):
        device = self.sign_in("mover")
        self.inside("shop", "head -c 60M /dev/zero > ~/file")
        link = self.flock.socket("client")
        link.connect((self.address, 443))
        tls = ssl.create_default_context(cafile=self.flock.folder / "ca.crt")
        browser = http.client.HTTPConnection(HOST)
        with tls.wrap_socket(link, server_hostname=HOST) as browser.sock:
            browser.request("POST", "/run", urllib.parse.urlencode(DOWNLOAD),
                            {"Cookie": device.cookie, "Origin": ORIGIN})
            answer = browser.getresponse()
            self.assertEqual((answer.status, answer.read(1)), (200, b"\0"))
            agent = self.flock.owner().process.pid
            job = run("pgrep", "-nP", str(agent), "-f", "job-work login").stdout
            command = run("pgrep", "-P", job.strip()).stdout
            os.kill(int(command), signal.SIGKILL)
            with self.assertRaises((http.client.IncompleteRead, OSError)):
                answer.read()

    def test_5_the_overview_sets_up_the_precautions(self):
        def offered():
            return re.findall(r'data-action="([\w-]+)"', device.ask("/").body)

        device, disk = self.sign_in("careful"), self.flock.folder / "backup"
        self.flock.hand_to(self.pi1)
        eventually(lambda: offered() == ["add-alerts", "no-alerts", "add-offsite", "no-offsite"],
                   offered)
        self.assertIn('Run "add alerts"', Device(self).ask("/").text)
        self.assertEqual(device.act("add-alerts", url="http://127.0.0.1:9/topic")[0], "ok")
        self.assertEqual(offered(), ["add-offsite", "no-offsite"])
        disk.mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", disk)
        self.addCleanup(run, "umount", "--lazy", disk)
        self.flock.hand_to(self.pi2)  # only pi1 has the cluster key
        eventually(lambda: offered() == ["no-offsite"], offered)
        self.assertIn("ssh covey@pi1.local add offsite", device.ask("/").text)
        self.flock.hand_to(self.pi1)
        eventually(lambda: offered() == ["add-offsite", "no-offsite"], offered)
        state, said = device.act("add-offsite", destination=str(disk), key="")
        self.assertEqual(state, "ok", said)
        self.assertIn("restic", said)
        self.assertEqual(offered(), [])

    def test_6_devices_end(self):
        auth = self.add_key("ann")
        ann, bob = self.sign_in("ann", **auth), self.sign_in("bob", **self.add_key("bob"))
        unknown, unused = self.sign_in("ann or bob"), self.code(**auth)
        self.remove_key("ann")
        eventually(lambda: not ann.is_signed_in(), "the device outlasts its key")
        self.assertFalse(unknown.is_signed_in())
        self.assertEqual(Device(self).use(unused).status, 403)
        other = self.sign_in("other")
        self.assertEqual(bob.act("end-device", id=self.devices()["other"])[0], "ok")
        self.assertFalse(other.is_signed_in())
        self.assertEqual(bob.ask("/sign-out", {}).status, 303)
        self.assertFalse(bob.is_signed_in())
        last = self.sign_in("last")
        self.shell("page", "--lock", pi="pi2")
        self.assertFalse(last.is_signed_in())

    def test_7_with_signed_commits_it_only_shows(self):
        device, before = self.sign_in("signer"), self.head()
        self.add_key("signer")
        signers = self.flock.folder / "signers"
        signers.write_text("signer " + (self.flock.folder / "signer.pub").read_text())
        for pi in self.flock.pis:
            self.flock.must(pi, "trust", "on", str(signers))
            self.addCleanup(self.flock.must, pi, "trust", "off")
        self.assertIn("accepts only signed commits", device.ask("/apps/shop").text)
        answer = device.ask("/run", STOP)
        self.assertEqual((answer.status, self.head()), (403, before))
        self.assertIn("accepts only signed commits", answer.text)
        self.assertEqual(device.ask("/log?name=shop").status, 403)  # as over ssh, without a grant

    def test_8_a_sign_in_and_its_end_survive_a_power_cut(self):
        kept, lost, used = self.sign_in("kept"), self.sign_in("lost"), self.code()
        Device(self).use(used, "third")
        first = self.flock.owner()
        second = self.flock.other(first)
        eventually(lambda: "third" in self.devices(second.name), "the other Pi has not heard of it")
        eventually(lambda: "third" in (first.state / "devices").read_text(), "it is not stored")
        self.flock.power_off(first)
        eventually(kept.is_signed_in, "the device is not known after the failover")
        self.assertEqual(Device(self).use(used).status, 403)
        said = self.shell("page", "--end", self.devices(second.name)["lost"], pi=second.name).stdout
        self.assertIn(f"does not answer ({first.name})", said)
        self.flock.power_on(first)
        eventually(lambda: "lost" not in self.devices(first.name), "the ended device is back")
        eventually(lambda: "lost" not in (second.state / "devices").read_text(), "it is not stored")
        for pi in self.flock.pis:
            pi.kill()
        for pi in self.flock.pis:
            pi.start()
        eventually(kept.is_signed_in, "the device is not known after a restart of both agents")
        self.assertFalse(lost.is_signed_in())
        self.flock.must(self.flock.owner(), "upgrade", "--force")
        eventually(kept.is_signed_in, "the device is not known after an upgrade")

    def test_9_a_command_runs_as_the_owner_of_the_repository(self):
        (self.pi1.state / ".ssh/authorized_keys").unlink()
        device, user = self.sign_in("unprivileged"), pwd.getpwnam("daemon")
        for pi in self.flock.pis:
            eventually(lambda: "unprivileged" in (pi.state / "devices").read_text(), "not stored")
            pi.kill()
            run("chown", "-R", "daemon:", pi.repository)
            pi.write_config("repository: {user: daemon}\n")
            pi.start()
        eventually(device.is_signed_in, "the page does not answer")
        change = {"app": "blog", "name": "WHO", "value": "daemon"}
        self.assertIn("this user may not access the agent", device.act("set", **change)[1])
        for pi in self.flock.pis:  # on a Pi, the socket has the group covey
            os.chown(pi.run / "agent.sock", -1, user.pw_gid)
        state, text = device.act("set", **change)
        self.assertEqual(state, "ok", text)
        self.assertEqual(self.inside("blog", "printenv WHO"), "daemon")


if __name__ == "__main__":
    flock.main()
