"""Off-site backups to a real S3 server (MinIO, from conda-forge), and repairs on S3 and SFTP."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import flock
import offsite_lab
from flock import ADDRESS, CLUSTER, eventually, fixture, run
from link_lab import PLAIN, LinkTest
from offsite_lab import BACKUP_S, PASSWORD, flip, flip_file, flip_largest_pack
from recovery_lab import rebuild

MINIO_VERSION = "2025.01.20"
MINIO = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"),
             f"covey/minio-{MINIO_VERSION}")
SERVER = f"http://{ADDRESS['client']}:9000"
REGION = "eu-test-1"


def fetch_minio() -> None:
    if (MINIO / "complete").exists():
        return
    if shutil.which("micromamba") is None:
        print("SKIP: MinIO comes through micromamba, which is missing: "
              "install it (https://mamba.readthedocs.io) and try again")
        sys.exit(77)
    run("micromamba", "create", "--yes", "--quiet", "--prefix", MINIO, "--override-channels",
        "--channel", "conda-forge", f"minio-server={MINIO_VERSION}")
    (MINIO / "complete").touch()


class WithServers(flock.FlockTest):
    def serve(self, *command, **variables) -> subprocess.Popen:
        server = subprocess.Popen(["nsenter", f"--net=/run/netns/{self.flock.prefix}-client",
                                   *command], env={**os.environ, **variables},
                                  stdout=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        return server

    def start_minio(self, key: str) -> subprocess.Popen:
        self.key = key
        server = self.serve(MINIO / "bin/minio", "server", "--quiet", "--address", SERVER[len("http://"):],
                            "--certs-dir", self.flock.folder / "certs", self.flock.folder / "s3",
                            MINIO_ROOT_USER="ann", MINIO_ROOT_PASSWORD=key, MINIO_UPDATE="off",
                            MINIO_BROWSER="off", MINIO_SITE_REGION=REGION)
        eventually(lambda: self.s3("/", check=False).returncode == 0, "MinIO does not answer", 120)
        return server

    def s3(self, path: str, *options, check: bool = True) -> subprocess.CompletedProcess:
        return self.flock.inside("client", "curl", "-sf", "--noproxy", "*", "--aws-sigv4",
                                 f"aws:amz:{REGION}:s3", "-u", f"ann:{self.key}", "-H",
                                 "x-amz-content-sha256: UNSIGNED-PAYLOAD", *options, SERVER + path,
                                 check=check)


class Servers(WithServers, offsite_lab.OffsiteTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/cloud/app.yaml": fixture(
            "cloud", ["sleep", "1d"], data="keep", nodeSelector={"disk": "ssd"})})

    def damage_bucket(self) -> None:
        """The largest pack, and a snapshot."""
        listed = re.findall(r"<Key>(.*?)</Key>.*?<Size>(\d+)</Size>", self.s3("/house").stdout)
        file = self.flock.folder / "object"
        for key in (max(listed, key=lambda one: int(one[1]))[0],
                    next(key for key, _ in listed if "/snapshots/" in key)):
            self.s3(f"/house/{key}", "-o", file)
            file.write_bytes(flip(file.read_bytes()))
            self.s3(f"/house/{key}", "-T", file)

    def seal_key(self, repository: str) -> None:
        file = self.flock.folder / "keys"
        file.write_text(f"AWS_ACCESS_KEY_ID=ann\nAWS_SECRET_ACCESS_KEY={self.key}\n")
        self.flock.push(self.settings(CLUSTER, "--from-env-file", str(file), repository=repository))

    def test_s3(self):
        repository = f"s3:{SERVER}/house/covey"
        server = self.start_minio("first/key+1")
        self.kept("cloud")
        self.seal_key(repository)
        self.backed_up()
        self.check_repair("cloud", self.damage_bucket)
        self.assertEqual(self.s3("/house").stdout.count("<Key>covey/damaged-"), 2)

        server.kill()
        server.wait()
        self.start_minio("second/key+2")
        keys = {"AWS_ACCESS_KEY_ID": "ann", "AWS_SECRET_ACCESS_KEY": self.key}
        self.assertIn("AWS_SECRET_ACCESS_KEY", self.on_pi1("offsite", check=False).stderr)
        snapshot = self.on_pi1("offsite", **keys).stdout.splitlines()[1].split()[0]
        (self.home("cloud") / "photo").write_text("spoilt")
        self.on_pi1("restore", "cloud", "--snapshot", snapshot, **keys)
        self.assertEqual((self.home("cloud") / "photo").stat().st_size, 2 << 20)
        card = self.flock.folder / "new card"
        run(*self.pi1.inside(flock.programs / "agentctl", "--socket", card / "none", "restore",
                             "--identity", repository, "--state-dir", card), input=PASSWORD,
            env={**os.environ, **keys})
        self.assertEqual((card / "cluster.key").read_bytes(),
                         (self.pi1.state / "cluster.key").read_bytes())

        made = len(self.pi1.has_event("off-site backup is complete"))
        self.seal_key(repository)
        self.backed_up(made + 1)

    def test_sftp(self):
        folder = self.flock.folder / "sftp"
        sshd = offsite_lab.prepare_sshd(folder)
        self.serve(*sshd)
        repository = folder / "ann's [disk]"
        (self.home("cloud") / "photo").write_text("small")
        made = len(self.pi1.has_event("off-site backup is complete"))
        self.flock.push(self.settings(CLUSTER, "--from-file", f"ssh-key={folder}/key",
                                      repository=f"sftp://root@{ADDRESS['client']}:2222/{repository}"))
        self.backed_up(made + 1)
        self.cheapen_key(repository)

        def damage() -> None:
            flip_largest_pack(repository)
            flip_file(next(repository.glob("snapshots/*")))

        self.check_repair("cloud", damage)
        self.assertEqual(len(list(repository.glob("damaged-*"))), 2)


class FromThePc(WithServers, LinkTest):
    def add(self, destination: str, wrong: str, right: str) -> str:
        head = self.in_cluster("rev-parse", "main")
        for key, reason in (("", "the input lacks"), (wrong, "the destination cannot be used")):
            done = self.shell("add", "offsite", destination, input=key, check=False)
            self.assertIn(reason, done.stderr)
            self.assertEqual((done.stdout, self.in_cluster("rev-parse", "main")), ("", head))
        return self.shell("add", "offsite", destination, input=right).stdout

    def survive_fire(self, sheet: str, note: str) -> None:
        self.inside("notes", f"echo {note} >note")
        self.flock.settle()
        self.shell("offsite", "backup")
        rebuild(self)
        self.shell("restore", "--sheet", input=sheet, timeout=BACKUP_S)
        self.assertEqual(self.inside("notes", "cat note"), note)

    def test_sftp_and_then_s3(self):
        folder = self.flock.folder / "sftp"
        self.serve(*offsite_lab.prepare_sshd(folder))
        self.push("notes", PLAIN)
        sheet = self.add(f"sftp://root@{ADDRESS['client']}:2222/{folder}/covey",
                         (folder / "host").read_text(), (folder / "key").read_bytes().decode())
        self.survive_fire(sheet, "one")

        server = self.start_minio("first/key+1")
        keys = "[default]\naws_access_key_id = ann\naws_secret_access_key = "
        sheet = self.add(f"s3:{SERVER}/house/covey", keys + "wrong-key", keys + self.key)
        self.assertNotIn("PRIVATE KEY", sheet)
        self.survive_fire(sheet, "two")
        self.inside("notes", "echo three >note")
        self.shell("offsite", "backup")

        # The bucket has two clusters now, and its key is newer than their snapshots.
        rebuild(self)
        server.kill()
        server.wait()
        self.start_minio("second/key+2")
        self.shell("restore", "--sheet", input=sheet.replace("first/key+1", self.key))
        self.assertEqual(self.inside("notes", "cat note"), "three")
        self.shell("offsite", "backup")


if __name__ == "__main__":
    fetch_minio()
    flock.main()
