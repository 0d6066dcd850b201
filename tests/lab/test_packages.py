"""spec.packages with the real apt and dpkg, against a repository of packages that are made here.

Each Pi has overlays on /usr and /etc, and an empty package database, so that this
machine is not changed."""

import functools
import http.server
import re
import socket
import subprocess
import threading

import flock
import own_mounts
from data_lab import DataTest
from flock import eventually, run, workload

SERVER = (flock.ADDRESS["ap"], 8080)
ON_PI1 = {"nodeSelector": {"disk": "ssd"}}

# The parts that debhelper 13 writes for a service, and a place where the test can hold dpkg.
PAUSE = "if [ -e /run/pause-{name}-{script} ]; then\n touch /run/paused\n" \
        " while [ -e /run/pause-{name}-{script} ]; do sleep 0.1; done\nfi\n"
POSTINST = """update-rc.d {name} defaults >/dev/null
invoke-rc.d --skip-systemd-native {name} restart
if deb-systemd-helper --quiet was-enabled {name}.service; then
    deb-systemd-helper enable {name}.service >/dev/null || true
else
    deb-systemd-helper update-state {name}.service >/dev/null || true
fi
"""
INIT = """#!/bin/sh
### BEGIN INIT INFO
# Provides: {name}
# Required-Start:
# Required-Stop:
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
echo "$1" >>/var/log/{name}.service
"""
UNIT = "[Service]\nExecStart=/usr/sbin/{name}\n[Install]\nWantedBy=multi-user.target\n"


class Pi(own_mounts.Pi):
    # An empty /run also hides this machine's systemd, which would run apt outside the overlays.
    setup = f"""mkdir memory; mount -t tmpfs tmpfs memory; cd memory
for top in usr etc; do
    mkdir $top $top.work
    mount -t overlay -o lowerdir=/$top,upperdir=$PWD/$top,workdir=$PWD/$top.work overlay /$top
done
for empty in /run /var/lib /var/cache /var/log /etc/apt; do
    mount -t tmpfs -o mode=755 tmpfs $empty
done
mkdir -p /var/lib/dpkg/info /var/lib/dpkg/updates /var/lib/apt/lists /var/cache/apt/archives \
    /var/log/apt /etc/apt/apt.conf.d /etc/apt/preferences.d
touch /var/lib/dpkg/status
ln -sf /bin/true /usr/sbin/policy-rc.d  # every service may start
printf '#!/bin/sh\\necho N 3\\n' >/usr/local/sbin/runlevel; chmod +x /usr/local/sbin/runlevel
echo 'Acquire::Retries 0; Acquire::http::Proxy DIRECT;' >/etc/apt/apt.conf
echo 'deb [trusted=yes] http://{SERVER[0]}:{SERVER[1]}/ ./' >/etc/apt/sources.list"""

    def state_of(self, package: str) -> str:
        return self.sh(f"dpkg-query -W -f '${{db:Status-Status}}' {package}", check=False).stdout


class Flock(own_mounts.Flock):
    make_pi = Pi


class Repository(http.server.SimpleHTTPRequestHandler):
    online = True

    def handle(self):
        if self.online:
            super().handle()

    def send_head(self) -> object:
        del self.headers["If-Modified-Since"]  # its resolution is a second
        return super().send_head()

    def log_message(self, *_: object):
        pass


class PackagesTest(DataTest):
    make = Flock

    @classmethod
    def prepare(cls):
        cls.repository = cls.flock.folder / "repository"
        cls.repository.mkdir()
        server = http.server.ThreadingHTTPServer(
            SERVER, functools.partial(Repository, directory=cls.repository),
            bind_and_activate=False)
        server.socket.close()
        server.socket = cls.flock.socket("ap", socket.AF_INET, socket.SOCK_STREAM)
        server.socket.bind(SERVER)
        server.server_activate()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.shutdown)
        cls.flock.apply({"cluster.yaml": flock.CLUSTER})

    def publish(self, name: str, version: int = 1, control: str = "", postinst: str = ""):
        """A package with the program /usr/sbin/NAME and a service of that name."""
        root = self.flock.folder / f"{name}-{version}"
        for path, text in {
            "DEBIAN/control": f"Package: {name}\nVersion: {version}\nArchitecture: all\n{control}"
                              "Maintainer: Lab <lab@covey.invalid>\nDescription: a test\n",
            "DEBIAN/preinst": "#!/bin/sh\n" + PAUSE.format(name=name, script="preinst"),
            "DEBIAN/postinst": "#!/bin/sh\nset -e\n" + PAUSE.format(name=name, script="postinst")
                               + postinst + POSTINST.format(name=name),
            f"usr/sbin/{name}": "#!/bin/sh\nexec sleep 1d\n",
            f"etc/init.d/{name}": INIT.format(name=name),
            f"usr/lib/systemd/system/{name}.service": UNIT.format(name=name),
        }.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
            (root / path).chmod(0o755 if text.startswith("#!") else 0o644)
        (root / "DEBIAN").chmod(0o755)
        run("dpkg-deb", "-Znone", "--build", root, self.repository)
        index = run("dpkg-scanpackages", "--multiversion", ".", cwd=self.repository).stdout
        (self.repository / "index").write_text(index)
        (self.repository / "index").rename(self.repository / "Packages")

    def push(self, name: str, packages: list[str] | None = None, **spec: object) -> str:
        return self.flock.push({f"apps/a/{name}.yaml": workload(
            name, [name], packages=packages or [name], **(spec or ON_PI1))})

    def instance(self, name: str) -> dict:
        return self.pi1.instances(name).get(f"{name}.0", {})

    def shows(self, name: str, words: str):
        eventually(lambda: words in self.instance(name).get("reason", ""),
                   lambda: f"{self.instance(name)} {self.apt_log()}", 90)

    def runs(self, name: str):
        eventually(lambda: self.instance(name).get("state") == "ready",
                   lambda: f"{self.instance(name)} {self.apt_log()}", 90)

    def apt_log(self) -> str:
        return self.pi1.sh(f"cat {self.pi1.state}/packages/apt.log", check=False).stdout

    def service(self, name: str) -> tuple:
        """What was done with Debian's service on pi1, and whether it starts at the next boot."""
        calls = self.pi1.sh(f"cat /var/log/{name}.service", check=False).stdout.split()
        return calls, (self.pi1.has(f"/etc/systemd/system/multi-user.target.wants/{name}.service"),
                       self.pi1.has(f"/etc/rc3.d/S01{name}"))

    def pause(self, name: str, script: str):
        """Pushes the workload and waits until dpkg runs this script of its package."""
        self.pi1.sh(f"rm -f /run/paused; touch /run/pause-{name}-{script}")
        self.push(name)
        eventually(lambda: self.pi1.has("/run/paused"), self.apt_log, 90)


class Packages(PackagesTest):
    def test_every_node_that_may_run_it_installs_and_no_service_starts(self):
        self.publish("helper", control="Provides: virtual\n")
        self.publish("server", control="Depends: helper\n")
        self.push("server", ["server", "virtual"], replicas=1)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.has_event("installed: server virtual"), pi.events, 90)
        for name in "server", "helper":
            self.assertEqual(self.service(name), ([], (False, False)))
        self.flock.apply({"apps/a/server.yaml": None})
        self.assertEqual(self.pi1.state_of("server"), "installed")

    def test_the_next_commit_brings_back_what_was_removed_by_hand(self):
        self.publish("removed")
        self.push("removed")
        self.runs("removed")
        self.pi1.sh("dpkg --remove removed")
        self.flock.push({"README.md": "Another commit.\n"})
        eventually(lambda: self.pi1.state_of("removed") == "installed", self.apt_log, 90)

    def test_a_program_of_a_vendor_is_installed_once_its_release_is_there(self):
        script = (flock.programs / "agent-software").read_text()
        version = re.search(r"victoria-logs:\*\)\s+version=\$\{version:-(.*?)\}", script)[1]
        machine = run("dpkg", "--print-architecture").stdout.strip().replace("armhf", "arm")
        release = f"victoria-logs-linux-{machine}-{version}"
        folder = f"/var/cache/covey/victoria-logs/{version}"  # in place of the vendor's server
        self.pi1.sh(f"mkdir -p {folder}; rm -f /usr/local/bin/victoria-logs")
        self.pi1.sh("ln -s /usr/local/bin/victoria-logs /usr/sbin")  # for the lab's workload_path
        self.publish("beside")
        self.push("victoria-logs", ["vendor-victoria-logs"])
        self.shows("victoria-logs", "cannot be installed from its vendor")
        self.pi1.sh(f"cd {folder}; printf '#!/bin/sh\\nexec sleep 1d\\n' >victoria-logs-prod; "
                    f"tar -czf {release}.tar.gz *-prod; sha256sum *.gz >{release}_checksums.txt")
        self.push("victoria-logs", ["beside", "vendor-victoria-logs"])
        self.runs("victoria-logs")
        self.assertEqual(self.pi1.state_of("beside"), "installed")

    def test_a_service_of_the_owner_is_left_alone_even_if_it_is_upgraded(self):
        self.publish("owned")
        flock.run(*self.pi1.inside("sh", "-c", "apt-get update && apt-get install -y owned"))
        self.assertEqual(self.service("owned"), (["restart"], (True, True)))
        self.publish("owned", version=2)
        self.publish("plugin", control="Depends: owned (>= 2)\n")
        self.push("plugin", ["plugin", "owned"])
        self.runs("plugin")
        self.assertEqual(self.service("owned"), (["restart"], (True, True)))
        self.assertEqual(self.pi2.state_of("plugin"), "")

    def test_a_push_shows_the_installation_on_one_line(self):
        self.expect_one_line("shown", packages=["shown"], **ON_PI1)

    def test_a_push_shows_the_packages_of_a_build_on_one_line(self):
        self.expect_one_line("tool", build={"command": ["true"], "packages": ["tool"]})

    def expect_one_line(self, name: str, **spec: object):
        self.publish(name)
        self.pi1.sh(f"touch /run/pause-{name}-postinst")
        self.flock.write({f"apps/{name}/a.yaml": workload(name, [name], **spec),
                          f"apps/{name}/src/source": "text"})
        with subprocess.Popen(["git", "-C", self.flock.desired, "push", self.pi1.repository,
                               "HEAD:main"], stderr=subprocess.PIPE) as push:
            said = b""
            while b"pi1: unpacking" not in said and (more := push.stderr.read1()):
                said += more
            self.pi1.sh("rm -f /run/pause*")
            said += push.stderr.read()
        self.assertRegex(said, rb"(?s)installing Debian packages.*pi1: unpacking.*ready: ")
        self.assertNotRegex(said, rb"unpacking[^\r]*\n")

    def test_dpkg_outlives_the_agent_and_is_repaired_after_a_power_cut(self):
        self.publish("slow")
        self.pause("slow", "postinst")
        self.shows("slow", "installing packages: unpacking")
        self.pi1.kill()
        self.pi1.start()
        self.shows("slow", "waiting for an earlier installation")
        self.pi1.sh("rm /run/pause-*")
        self.runs("slow")
        for script, state in ("preinst", "half-installed"), ("postinst", "half-configured"):
            name = f"cut-{script}"
            # Packages that depend on each other are unpacked while one of them is still missing.
            self.publish(f"{name}-a", control=f"Depends: {name}, {name}-z\n")
            self.publish(f"{name}-z", control=f"Depends: {name}\n")
            self.publish(name, control=f"Depends: {name}-a\n")
            self.pause(name, script)
            self.power_off(self.pi1)
            self.assertEqual(self.pi1.state_of(name), state)
            self.pi1.sh("rm /run/pause-*")
            self.power_on(self.pi1)
            self.runs(name)
            self.assertEqual(self.pi1.sh("dpkg --audit").stdout, "")
            self.assertEqual(self.service(name), ([], (False, False)))


class Failures(PackagesTest):
    def fails(self, name: str, words: str, packages: list[str] | None = None):
        self.push(name, packages)
        self.shows(name, words)
        eventually(lambda: words in str(self.pi2.status()), self.pi2.status)
        self.flock.push({f"apps/a/{name}.yaml": None})

    def test_a_list_that_is_at_fault(self):
        self.publish("present")
        self.push("present")
        self.runs("present")
        self.fails("typo", "unknown package pres.nt", ["pres.nt"])
        self.publish("rival", control="Conflicts: present\n")
        self.fails("rival", "apt would have to remove a package")
        self.assertEqual(self.pi1.state_of("present"), "installed")
        self.publish("broken", postinst="[ -e /run/fixed ]\n")
        self.fails("broken", "dpkg failed on broken")
        self.publish("later")
        self.push("later")
        self.runs("later")
        self.pi1.sh("touch /run/fixed")
        self.push("broken")
        self.runs("broken")

    def test_a_node_that_is_at_fault(self):
        self.publish("huge", control="Installed-Size: 2000000000\n")
        self.fails("huge", "the disk is too full")
        self.publish("patient")
        Repository.online = False
        self.push("patient")
        self.shows("patient", "check the internet connection")
        lock = "import fcntl; f = open('/var/lib/dpkg/lock-frontend', 'w'); " \
               "fcntl.lockf(f, fcntl.LOCK_EX); print(flush=True); input()"
        with subprocess.Popen(self.pi1.enter("python3", "-c", lock), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as other:
            other.stdout.readline()
            Repository.online = True
            self.push("patient")  # a commit retries at once
            self.shows("patient", "apt is busy in process")
            other.communicate(b"\n")
        commit = self.push("patient")
        self.runs("patient")
        self.flock.settle(commit)


if __name__ == "__main__":
    flock.main()
