"""Types the README's commands for Pis that already run, on two containers with systemd (pis), up to
the example, a pushed app and an image answering on the virtual IP.

    test_install.py PACKAGES [12|13]     a folder of package.sh; by default this machine's release
    test_install.py --compile [12|13]    from a clone of the last commit, which each Pi compiles
"""

import json
import os
import platform
import pty
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
import unittest
from contextlib import suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))
sys.path.append(str(ROOT / "tests/lab"))  # last, because its tests have names of this folder
import debian_images  # noqa: E402
from catalog_files import write_example  # noqa: E402
from polling import eventually  # noqa: E402

PIS = ROOT / "tests/systemd/pis"
NAMES = ("pi1", "pi2")
MEMORY = Path(f"/var/tmp/covey-install{os.getpid()}")
FOLDER = MEMORY / MEMORY.name
HOME = FOLDER / "pc"
ADDRESS = "10.77.0.240"  # the virtual IP that bootstrap chooses
REGISTRY = "10.77.0.100:5000"  # on the PC
PYTHON = {"12": "3.11", "13": "3.13"}
PASSWORD = "raspberry"
LIMIT_S = 1500  # below the TIMEOUT in CMakeLists.txt
WAIT_S = 300  # on a machine that compiles and runs other tests meanwhile


def pis(*arguments, check=True):
    result = subprocess.run([PIS, *arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True, check=False)
    if check and result.returncode != 0:
        raise AssertionError(f"pis {arguments}: {result.stdout}")
    return result


def on_pc(commands, check=True):
    return pis("pc", "bash", "-eo", "pipefail", "-c", f"cd; {commands}", check=check)


def type_in(folder, block):
    """In a terminal on the PC, where the user answers sudo's question for the password."""
    began = time.monotonic()
    terminal, inside = pty.openpty()
    shell = subprocess.Popen([PIS, "pc", "bash", "-exo", "pipefail", "-c", block], cwd=folder,
                             stdin=inside, stdout=inside, stderr=inside)
    os.close(inside)
    shown, answered = b"", 0
    with suppress(OSError):  # EIO: the terminal was closed
        while data := os.read(terminal, 4096):
            shown += data
            if shown.count(b"[sudo] password for pi") > answered:
                answered += 1
                os.write(terminal, f"{PASSWORD}\n".encode())
    os.close(terminal)
    text = re.sub(r".*\r(?!\n)", "", shown.decode(errors="replace"))  # as a terminal leaves it
    print(f"{text}({time.monotonic() - began:.0f} s)", flush=True)
    if shell.wait() != 0:
        raise AssertionError(f"the README's commands failed: {text[-500:]}")
    return text


def readme_block(containing, source=ROOT):
    section = (source / "README.md").read_text().partition("\n## Install")[2].partition("\n## ")[0]
    return next(block for block in re.findall(r"^```\w*\n(.*?)^```", section, re.S | re.M)
                if containing in block)


def make_repository(folder):
    """One commit of the folder's files."""
    on_pc(f"cd {folder}; git init -q -b main; git add .; git commit -qm first")


def clone():
    on_pc(f"git clone -q {ROOT.as_uri()} clone")
    return HOME / "clone"


def describe():
    return "".join(on_pc(f"ssh {name} 'agentctl status; agentctl events; "
                         "sudo -n journalctl -n 30 -u agentd'", check=False).stdout
                   for name in NAMES)


def request(host, path, options="", address=ADDRESS):
    """The body of a successful answer over verified HTTPS, or else ""."""
    done = on_pc(f"curl --fail-with-body -sS -m 30 --noproxy '*' --cacert ca.crt {options} "
                 f"--resolve {host}.local:443:{address} 'https://{host}.local{path}'", check=False)
    if done.returncode != 0:
        print(f"{host}.local{path}: {done.stdout}", flush=True)
        return ""
    return done.stdout


def await_answer(host, path, options="", address=ADDRESS):
    return eventually(lambda: request(host, path, options, address), lambda: host + describe(),
                      WAIT_S)


def write_requirements(folder, requirements):
    """The Pis cannot reach PyPI, so a Python app brings its wheels along."""
    subprocess.run([sys.executable, "-m", "pip", "download", "-q", "--only-binary=:all:",
                    "--python-version", PYTHON[TwoPis.release], "-d", folder / "wheels",
                    *requirements], check=True)
    (folder / "requirements.txt").write_text(
        "\n".join(["--no-index", "--find-links wheels", *requirements, ""]))


def packages():
    release, _, architecture = TwoPis.release.partition("-")
    own = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    folder = Path(TwoPis.source).resolve()
    return sorted(folder.glob(f"*~deb{release}u1_{architecture or own}.deb"))


class TwoPis(unittest.TestCase):
    source = release = ""  # from the command line
    more_packages = ()  # that the Pis can install from Debian

    def setUp(self):
        # Two systems take about 1 GB, which a busy disk needs minutes to write and delete.
        MEMORY.mkdir()
        self.addCleanup(MEMORY.rmdir)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8g", "pis", MEMORY], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", MEMORY])
        os.environ["COVEY_PIS"] = str(FOLDER)
        self.addCleanup(pis, "down", check=False)
        pis("up", TwoPis.release)
        wanted = ("busybox", *self.more_packages)  # busybox serves the page of bootstrap
        if TwoPis.source == "--compile":
            groups = ("build", "native", "run")
            pis("fetch", *wanted, *subprocess.check_output(
                ["chroot", FOLDER / "image", "bash", "-s", "--", "--list", *groups],
                input=(ROOT / "provisioning/packages.sh").read_text(), text=True).split())
        else:
            self.assertTrue(packages(), f"{self.source} has no package for Debian {self.release}")
            pis("fetch", *wanted, *packages())
        for name in NAMES:
            pis("start", name)
            # As on current images, sudo asks for a password.
            on_pc(f"ssh {name} \"sudo sh -ec 'echo pi:{PASSWORD} | chpasswd; "
                  "rm /etc/sudoers.d/010_pi-nopasswd'\"")
        shutil.copytree(ROOT, HOME / "covey", symlinks=True, ignore=lambda folder, _: (
            {"build", ".git", "tests"} if Path(folder) == ROOT else ()))
        make_repository("covey")

    def unpack_download(self):
        """Returns its folder. The clone from which it is made is gone then."""
        (HOME / "packages").mkdir()
        for package in packages():
            shutil.copy(package, HOME / "packages")
        on_pc("unzip -q $(covey/provisioning/download.sh --packages packages)")
        on_pc("rm -r covey packages")
        return next(HOME.glob("covey-*"))

    def install(self):
        has_download = TwoPis.source != "--compile"
        said = type_in(self.unpack_download() if has_download else clone(),
                       readme_block("setup.sh"))
        self.assertNotRegex(said, "(?m)^E: ")
        self.assertEqual(said.count("nothing is compiled"), len(NAMES) * has_download)
        for name in NAMES:
            compiler = on_pc(f"ssh -n {name} command -v gcc", check=False).stdout
            self.assertEqual(compiler, "" if has_download else "/usr/bin/gcc\n")
        self.wait_for("members=2")

    def publish(self, name, image):
        """Starts the PC's registry, with that one of debian_images."""
        (HOME / "registry.yaml").write_text(json.dumps({
            "version": "0.1", "http": {"addr": REGISTRY},
            "storage": {"filesystem": {"rootdirectory": str(HOME / "registry")}}}))
        registry = subprocess.Popen([PIS, "pc", "docker-registry", "serve", HOME / "registry.yaml"],
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(registry.wait)
        self.addCleanup(registry.kill)
        eventually(lambda: REGISTRY in on_pc("ss -Hltn").stdout, "the registry listens", WAIT_S)
        options = [f"--config.cmd={word}" for word in image.config["Cmd"]]
        options += [f"--config.exposedports={port}" for port in image.config["ExposedPorts"]]
        options += [f"--config.workingdir={image.config['WorkingDir']}"]
        on_pc(f"umoci init --layout image; umoci new --image image:new; "
              f"umoci config --image image:new {shlex.join(options)}")
        for layer in image.layers:
            (HOME / "layer.tar").write_bytes(layer.archive)
            on_pc("umoci raw add-layer --image image:new layer.tar")
        on_pc("NO_PROXY='*' skopeo copy --dest-tls-verify=false oci:image:new "
              f"docker://{REGISTRY}/{name}")

    def bootstrap(self):
        type_in(HOME, "ssh pi1 agentctl bootstrap --yes")
        on_pc("curl -fsS --noproxy '*' -O http://pi1.local:8800/ca.crt")

    def check_units(self):
        for name in NAMES:
            units = on_pc(f"ssh {name} 'systemctl is-enabled agentd; systemctl is-active agentd; "
                          "systemctl list-units --failed --plain --no-legend agentd* covey*'")
            self.assertEqual(units.stdout.split(), ["enabled", "active"])

    def wait_for(self, condition):
        for name in NAMES:
            waited = on_pc(f"ssh {name} agentctl --timeout {WAIT_S} wait {condition}", check=False)
            if waited.returncode != 0:
                self.fail(waited.stdout + describe())


class Install(TwoPis):
    more_packages = ("python3-venv", "crun")

    def deploy_app_and_image(self):
        (HOME / "shop").mkdir()
        (HOME / "shop/index.html").write_text("from source")
        (HOME / "shop/Procfile").write_text("web: python3 -m http.server $PORT\n")
        make_repository("shop")
        type_in(HOME / "shop", "git push covey@pi1.local:shop.git main")
        page = debian_images.Layer().file("/www/index.html", "from an image")
        self.publish("hello:1", debian_images.Image([debian_images.base(), page], {
            "Cmd": ["httpd", "-f"], "WorkingDir": "/www",
            "ExposedPorts": debian_images.ports("80/tcp")}))
        type_in(HOME, f"ssh covey@pi1.local image add hello http://{REGISTRY}/hello:1")

    def test_the_example_an_app_and_an_image_answer_on_the_virtual_ip(self):
        self.install()
        write_example(HOME / "cluster")
        make_repository("cluster")
        type_in(HOME / "cluster", "git push covey@pi1.local:flock.git main\n")
        address = eventually(lambda: re.search(r"10\.77\.0\.2\d\d", on_pc(
            "ssh pi2 agentctl vip", check=False).stdout), describe, WAIT_S)[0]
        request = f"curl -fsS --noproxy '*' -m 10 -H 'Host: api.local' http://{address}/ready"
        eventually(lambda: on_pc(request, check=False).returncode == 0, describe, WAIT_S)
        self.deploy_app_and_image()
        on_pc("curl -fsS --noproxy '*' -O http://pi1.local:8800/ca.crt")
        self.assertEqual(await_answer("shop", "/", address=address), "from source")
        self.assertEqual(await_answer("hello", "/", address=address), "from an image")
        self.wait_for("healthy")
        print(f"{address} answers.", on_pc("ssh pi1 agentctl status").stdout)
        self.check_units()
        # Messages and stored files name these paths.
        pages = {f"/usr/share/doc/covey/{p.relative_to(ROOT)}" for p in ROOT.glob("docs/**/*.md")}
        self.assertEqual(pages - set(on_pc("ssh pi1 dpkg -L covey").stdout.split()), set())


def main():
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    TwoPis.source = sys.argv[1]
    own_release = platform.freedesktop_os_release()["VERSION_ID"]
    TwoPis.release = sys.argv[2] if len(sys.argv) > 2 else own_release
    # A hang fails the test before ctest kills it, which would leave the containers running.
    for number in (signal.SIGALRM, signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda number, _: sys.exit(f"ended by {signal.strsignal(number)}"))
    signal.alarm(0 if TwoPis.source == "--compile" else LIMIT_S)
    unittest.main(argv=[sys.argv[0], "-v"])


if __name__ == "__main__":
    main()
