"""A Git host with a real sshd, in the access point's namespace, for a cluster to connect to."""

import re
import subprocess
import sys
from pathlib import Path

import flock
import test_remotes
from flock import eventually, run

SERVER = flock.ADDRESS["ap"]
URL = f"ssh://root@{SERVER}:2222/home.git"
POLL = "repository:\n  poll_seconds: 5\n"
# As GitHub does, it tells a key that may only read so, before any Git program runs.
GATE = """#!/bin/sh
cd {folder}
case "$SSH_ORIGINAL_COMMAND" in
"git-upload-pack '/home.git'") exec git-upload-pack home.git ;;
"git-receive-pack '/home.git'")
    [ "$1" = write ] && exec git-receive-pack home.git
    echo "ERROR: The key you are authenticating with has been marked as read only." >&2 ;;
*) echo "ERROR: Repository not found." >&2 ;;
esac
exit 1
"""


class Host:
    def __init__(self, cluster: flock.Flock) -> None:
        self.flock = cluster
        self.folder = cluster.folder / "host"
        self.repository = self.folder / "home.git"
        self.clone = self.folder / "clone"
        self.servers: dict[int, subprocess.Popen[bytes]] = {}
        self.folder.mkdir(mode=0o755)
        run("git", "init", "-q", "--bare", "-b", "main", self.repository)
        (self.folder / "gate").write_text(GATE.format(folder=self.folder))
        (self.folder / "gate").chmod(0o755)
        (self.folder / "authorized_keys").touch()
        (self.folder / "sshd_config").write_text(
            f"Port 2222\nListenAddress {SERVER}\nHostKey {self.folder}/key\nPidFile none\n"
            f"AuthorizedKeysFile {self.folder}/authorized_keys\nPasswordAuthentication no\n"
            "KbdInteractiveAuthentication no\nStrictModes no\nUsePAM no\n"
            "PermitRootLogin forced-commands-only\n" + self.without_penalties() + flock.SSH_KEX)
        self.make_host_key()

    @staticmethod
    def without_penalties() -> str:
        """OpenSSH 9.8 and later shut out a client whose key keeps failing."""
        knows = b"persourcepenalties" in Path("/usr/sbin/sshd").read_bytes()
        return "PerSourcePenalties no\n" if knows else ""

    def make_host_key(self) -> None:
        (self.folder / "key").unlink(missing_ok=True)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key")
        self.fingerprint = run("ssh-keygen", "-lf", self.folder / "key.pub").stdout.split()[1]

    def serve(self, port: int, *command: object) -> None:
        log = self.folder / f"{port}.log"
        with open(log, "ab") as output:
            self.servers[port] = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.flock.prefix}-ap", "--", *map(str, command)],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
        eventually(lambda: f":{port} " in self.flock.inside("ap", "ss", "-Hltn").stdout,
                   log.read_text)

    def start(self) -> None:
        Path("/run/sshd").mkdir(exist_ok=True)  # where sshd drops its privileges
        self.serve(2222, "/usr/sbin/sshd", "-D", "-e", "-f", self.folder / "sshd_config")

    def make_public(self) -> None:
        certificate, key = self.folder / "tls.crt", self.folder / "tls.key"
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=host",
            "-keyout", key, "-out", certificate)
        self.serve(443, sys.executable, "-B", __file__, self.folder, certificate, key)

    def stop(self, *ports: int) -> None:
        for port in ports or list(self.servers):
            server = self.servers.pop(port)
            server.kill()
            server.wait()

    def add_key(self, printed: str, access: str = "write") -> str:
        """Takes the deploy key out of what the command has @printed, and returns it."""
        found = re.search(r"^ssh-ed25519 \S+", printed, re.M)
        assert found is not None, printed
        (self.folder / "authorized_keys").write_text(
            f'restrict,command="{self.folder}/gate {access}" {found[0]}\n')
        return found[0]

    def refuse(self, message: str | None) -> None:
        hook = self.repository / "hooks/pre-receive"
        hook.unlink(missing_ok=True)
        if message is not None:
            hook.write_text(f"#!/bin/sh\ncat >&2 <<'END'\n{message}\nEND\nexit 1\n")
            hook.chmod(0o755)

    def git(self, *words: object) -> str:
        return str(self.flock.git(*words, folder=self.repository, check=False).stdout).strip()

    def head(self) -> str:
        return self.git("rev-parse", "-q", "--verify", "main")

    def edit(self, files: dict[str, str | None]) -> str:
        """Commits on the host, as its web page does. It needs no sshd."""
        run("rm", "-rf", self.clone)
        self.flock.git("clone", "-q", self.repository, self.clone, folder=self.folder)
        commit = self.flock.write(files, folder=self.clone)
        self.git("fetch", "-q", self.clone, "HEAD:main")
        return str(commit)

    def await_same_commit(self) -> str:
        def heads() -> set[str]:
            return {self.head(), *(pi.json("remote").get("commit") for pi in self.flock.pis)}

        def is_same() -> bool:
            return len(heads()) == 1 and all(
                pi.json("remote")["state"] == "InSync" for pi in self.flock.pis)

        eventually(is_same, lambda: [heads(), [pi.ctl("remote").stdout for pi in self.flock.pis]])
        return self.head()


if __name__ == "__main__":
    test_remotes.HTTPS_PORT = 443
    test_remotes.serve(*sys.argv[1:4])
