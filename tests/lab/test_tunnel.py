"""The tunnels of the example, with a stand-in for cloudflared: people see the public name of the
quick one, and nobody the token of the named one."""

import base64
import re
import shutil
from pathlib import Path

import flock
from catalog_files import CATALOG
from flock import eventually, http_workload

MANIFESTS = [CATALOG / f"{name}/{name}.yaml" for name in ("tunnel", "named-tunnel")]
NAME = r"https://words-\d+\.trycloudflare\.com"
TOKEN = base64.b64encode(b'{"a":"account","s":"c2VjcmV0","t":"tunnel"}').decode()


class Tunnel(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        program = cls.flock.folder / "cloudflared"
        shutil.copy(Path(__file__).with_name("cloudflared"), program)
        text = "---\n".join(path.read_text() for path in MANIFESTS)
        text = text.replace("replicas: 0", "replicas: 1")
        text = text.replace("# - {name: TUNNEL_TOKEN", "- {name: TUNNEL_TOKEN")
        text = re.sub(r"periodSeconds: \d+", "periodSeconds: 1", text)
        sealed = cls.flock.must(cls.pi1, "secret", "seal", "tunnel", "token", input=TOKEN).stdout
        text = text.replace("  resources:", "  securityContext: {privateTmp: false}\n  resources:")
        cls.flock.apply({
            "cluster.yaml": flock.CLUSTER.replace("disk: sd}", 'data: "true"}'),
            "apps/grafana/grafana.yaml": http_workload("grafana", port=3000),
            "apps/tunnels/secret.yaml": sealed,
            "apps/tunnels/tunnels.yaml": text.replace("exec cloudflared", f"exec {program}")})

    def url(self, pi: flock.Pi) -> str:
        shown = re.search(rf"Reached from the internet:\n  ({NAME}) \(tunnel-grafana\)",
                          pi.ctl("status").stdout)
        return shown.group(1) if shown else ""

    def test_every_pi_shows_the_public_name(self) -> None:
        url = eventually(lambda: self.url(self.pi1), lambda: self.pi1.ctl("status").stdout)
        eventually(lambda: self.url(self.pi2) == url, lambda: self.pi2.ctl("status").stdout)
        page = self.flock.inside("pi1", "curl", "-s", "http://127.0.0.1:8800/apps").stdout
        self.assertIn(f'<a href="{url}">{url}</a>', page)

    def test_the_name_outlives_agentd_and_follows_the_tunnel(self) -> None:
        url = eventually(lambda: self.url(self.pi1), lambda: self.pi1.ctl("status").stdout)
        self.pi2.kill()
        self.pi2.start()
        eventually(lambda: self.url(self.pi2) == url, lambda: self.pi2.ctl("status").stdout)
        pid = next(i["pid"] for i in self.pi2.instances("tunnel-grafana").values())
        flock.run("kill", "-KILL", pid)
        eventually(lambda: self.url(self.pi1) not in ("", url), lambda: self.pi1.ctl("apps").stdout)

    def test_the_named_one_alone_has_its_token(self) -> None:
        def ready() -> list[dict]:
            found = list(self.pi1.instances("tunnel-smartbiz").values())
            return found if all(i["state"] == "ready" for i in found) else []

        [named] = eventually(ready, self.pi1.headline)  # a restarted agent probes it anew
        process = Path(f"/proc/{named['pid']}")
        self.assertIn(f"TUNNEL_TOKEN={TOKEN}", (process / "environ").read_text().split("\0"))
        for text in ((process / "cmdline").read_text(), self.flock.git("log", "-p").stdout,
                     str(self.pi1.status()), self.pi1.log.read_text(), self.pi2.log.read_text()):
            self.assertNotIn(TOKEN, text)


if __name__ == "__main__":
    flock.main()
