"""Certificates and kubeconfigs, made with openssl."""

import base64
import os
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path


MASTERS = "system:masters"  # the group of administrators


class Authority:
    """A certificate authority whose files stand in a folder; it is made once."""

    def __init__(self, folder: Path, name: str) -> None:
        self.folder = folder
        self.certificate = folder / f"{name}.crt"
        self.key = folder / f"{name}.key"
        folder.mkdir(parents=True, exist_ok=True)
        if not self.certificate.exists():
            new_key(self.key)
            openssl("req", "-x509", "-new", "-key", self.key, "-subj", f"/CN=k3s-{name}@test",
                    "-days", "3650", "-out", self.certificate)

    def files(self) -> tuple[Path, Path]:
        return self.certificate, self.key

    def issue(self, name: str, common: str, group: str = "", hosts: Iterable[str] = (),
              days: int = 3650) -> Path:
        """A certificate and its key, anew: the path without .crt and .key."""
        base = self.folder / name
        key, request = base.with_suffix(".key"), base.with_suffix(".csr")
        if not key.exists():
            new_key(key)
        subject = (f"/O={group}" if group else "") + f"/CN={common}"
        openssl("req", "-new", "-key", key, "-subj", subject, "-out", request)
        names = ",".join(("IP:" if is_address(host) else "DNS:") + host for host in hosts)
        usage = "extendedKeyUsage=clientAuth,serverAuth\n"
        extensions = base.with_suffix(".ext")
        extensions.write_text(usage + (f"subjectAltName={names}\n" if names else ""))
        openssl("x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key,
                "-set_serial", str(time.time_ns()), "-days", str(days), "-extfile", extensions,
                "-out", base.with_suffix(".crt"))
        request.unlink()
        extensions.unlink()
        return base


def is_address(host: str) -> bool:
    return ":" in host or host.replace(".", "").isdigit()


def openssl(*arguments: str | Path) -> None:
    # Reading the system's authorities would be most of its time.
    done = subprocess.run(["openssl", *arguments], capture_output=True, text=True, check=False,
                          env={**os.environ, "SSL_CERT_FILE": "/dev/null"})
    if done.returncode != 0:
        raise RuntimeError(f"openssl {arguments[0]}: {done.stderr}")


def new_key(file: Path) -> None:
    openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", file)
    file.chmod(0o600)


def write_kubeconfig(file: Path, server: str, authority: Path, pair: Path,
                     mode: int = 0o600) -> None:
    """As k3s writes it: all in one file, everything is called "default"."""
    def coded(path: Path) -> str:
        return base64.b64encode(path.read_bytes()).decode()

    file.parent.mkdir(parents=True, exist_ok=True)
    new = file.with_name(file.name + ".new")
    new.touch(mode=0o600)
    new.write_text(f"""\
apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: {coded(authority)}
    server: {server}
  name: default
contexts:
- context:
    cluster: default
    user: default
  name: default
current-context: default
kind: Config
users:
- name: default
  user:
    client-certificate-data: {coded(pair.with_suffix(".crt"))}
    client-key-data: {coded(pair.with_suffix(".key"))}
""")
    new.chmod(mode)
    new.rename(file)
