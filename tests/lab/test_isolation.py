"""The claims of docs/reference/isolation.md. "diary" is the owner's app, and "guest" has a limited
key."""

import os
import re
from unittest import mock

import flock
from app_lab import AppTest, Files, server
from flock import eventually

# Prints what it finds of diary, and of itself, in the builds, the data folders and /proc.
LOOK = """state=${HOME%%/state/*}/state
{ cat "$state"/builds/results/*/.env "$state"/instances/diary.0/page /proc/[0-9]*/cmdline
} 2>/dev/null | grep -ao 'MARK-[a-z]*' | grep -vx MARK- | sort -u | xargs echo "$1 sees:"
"""
DIARY = {"Procfile": "web: chmod 755 ~; echo MARK-data >~/page; python3 serve MARK-argument\n",
         ".env": "MARK-file\n", **server("diary")}
GUEST = {"Procfile": "web: sh look web; python3 serve\nrelease: sh look release\n",
         ".env": "MARK-own\n", "look": LOOK, **server("guest")}
OPEN_PATHS = ("/", "/apps", "/data", "/deployments", "/events", "/metrics", "/v1/alerts",
              "/v1/status")
CONFINED = """{apiVersion: covey.dev/v1, kind: Settings,
  spec: {workloads: {friend: {networkPolicy: {egress: {homeNetwork: false}}}}}}"""
CONFIG_MAP = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: inner}\n"


class Isolation(AppTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.must(cls.pi1, "drain", "pi2")  # so that all apps are neighbours on pi1

    def push_limited(self, app: str, files: Files, *words: str, succeeds: bool = True) -> str:
        with mock.patch.dict(os.environ, FORCED=f"push-only {app}"):
            return self.push(app, files, *words, succeeds=succeeds)

    def edit(self, files: Files) -> None:
        self.pull()
        self.flock.write(files)
        self.assertIn("ready", self.flock.git("push", "covey@pi1:flock.git", "main").stderr)

    def seen_by(self, log: str, who: str) -> list[str]:
        def find() -> str:
            return self.pi1.ctl("--no-color", "logs", log).stdout.partition(f"{who} sees:")[2]
        return eventually(find, f"{who} has not looked").partition("\n")[0].split()

    def test_1_a_process_a_release_step_and_a_command_see_only_their_app(self) -> None:
        self.assertNotIn("/tmp/", str(self.pi1.state))
        self.push("diary", DIARY)
        self.push_limited("guest", GUEST)
        self.assertEqual(self.seen_by("guest", "web"), ["MARK-own"])
        self.assertEqual(self.seen_by("guest", "release"), ["MARK-own"])
        done = self.flock.must(self.pi1, "exec", "guest", "--", "sh", "look", "exec")
        self.assertEqual(done.stdout, "exec sees: MARK-own\n")
        done = self.shell("run", "guest", "sh", "look", "run", input="")
        self.assertEqual(done.stdout, "run sees: MARK-own\n")

    def test_2_a_build_sees_only_itself_and_root_sees_all(self) -> None:
        self.edit({"apps/admin/src/look": LOOK, "apps/admin/src/.env": "MARK-own\n",
                   "apps/admin/admin.yaml": flock.workload(
                       "admin", ["sh", "-c", "cat built; sh look root; exec sleep 1d"],
                       user="root", workingDir="${self:buildDir}",
                       readinessProbe={"exec": {"command": ["true"]}},
                       build={"command": ["sh", "-c", "sh look build >built"]})})
        self.assertEqual(self.seen_by("admin", "build"), ["MARK-own"])
        self.assertEqual(self.seen_by("admin", "root"),
                         ["MARK-argument", "MARK-data", "MARK-file", "MARK-own"])

    def test_3_a_symbolic_link_of_a_site_reaches_no_other_app(self) -> None:
        folder = self.commit("site", {"index.html": "site", "404.html": "404"})
        (folder / "own").symlink_to("index.html")
        (folder / "other").symlink_to(next(
            path for path in self.pi1.state.glob("builds/results/*/.env")
            if path.read_text() == DIARY[".env"]))
        self.push_limited("site", {})
        self.expect("site", "/own", "site")
        self.assertIn("404", self.get("site", "/other"))

    def test_4_a_procfile_names_no_secret(self) -> None:
        self.config("diary", "seal", "TOKEN", input="MARK-sealed")
        self.pull()
        files = "".join(path.read_text() for path in self.flock.desired.glob("apps/diary/*.yaml"))
        secret = re.search(r"\${secret:.*?}", files)[0]
        said = self.push_limited("guest", {"Procfile": f"web: echo '{secret}'\n"}, succeeds=False)
        self.assertIn("refused", said)
        procfile = f"web: python3 serve\nrelease: echo '{secret}'; false\n"
        self.assertNotIn("MARK-sealed",
                         self.push_limited("guest", {"Procfile": procfile}, succeeds=False))

    def check_the_pages_hide(self, quote: str) -> None:
        for pi in self.flock.pis:
            eventually(lambda pi=pi: quote in str(pi.status()), f"{pi.name} does not quote it")
            pages = [f"http://{pi.address}:8800{path}" for path in OPEN_PATHS]
            shown = self.flock.inside("client", "curl", "-fsS", "--noproxy", "*", *pages).stdout
            for stream in ("/v1/stream", "/live?view=/events"):
                with self.flock.socket("client") as client:
                    client.settimeout(flock.WAIT_S)
                    client.connect((pi.address, 8800))
                    client.sendall(f"GET {stream} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode())
                    with client.makefile() as lines:
                        shown += next(line for line in lines if "[output hidden]" in line)
            self.assertNotIn("MARK", shown)

    def check_only_the_owner_reads(self, quote: str) -> None:
        self.check_the_pages_hide(quote)
        # A push that waits for a failing commit prints the same report as this command.
        words = ("wait", "healthy", "commit=" + self.in_cluster("rev-parse", "main").strip())
        self.assertIn("| MARK-output", self.pi1.ctl(*words).stderr)
        with mock.patch.dict(os.environ, COVEY_ONLY_APP="site"):
            said = self.pi1.ctl(*words).stderr
        self.assertIn("[output hidden]", said)
        self.assertNotIn("MARK", said)

    def test_5_the_output_of_a_release_step(self) -> None:
        procfile = 'web: python3 serve\nrelease: echo "MARK-output $TOKEN"; false\n'
        said = self.push_limited("diary", {"Procfile": procfile}, succeeds=False)
        self.assertIn("[output hidden]", said)
        self.assertIn("| MARK-output", said)  # the log of its own app
        self.check_only_the_owner_reads("MARK-output [secret]")
        self.assertNotIn("MARK", self.push_limited("site", {"index.html": "two"}))
        # A step runs before its commit is applied, and so can have a secret that nothing else has.
        self.push("diary", {"Procfile": procfile.replace("$TOKEN\"; false", '$NEW!"; [ -z $NEW ]')})
        said = self.config("diary", "seal", "NEW", input="MARK-new", check=False).stderr
        self.assertIn("MARK-output [secret]!", said)

    def test_6_the_output_of_a_build(self) -> None:
        self.pull()
        self.flock.push({"apps/broken/src/make": "echo MARK-output of make; false\n",
                         "apps/broken/broken.yaml": flock.workload(
                             "broken", ["true"], build={"command": ["sh", "make"]})})
        self.check_only_the_owner_reads("MARK-output of make")

    def test_7_the_output_of_a_hook_and_of_a_backup(self) -> None:
        def failing(who: str) -> dict[str, object]:
            return {"exec": {"command": ["sh", "-c", f'echo "MARK-output {who} $KEY"; false']}}

        def manifest(content: str) -> Files:
            return {"apps/vault/vault.yaml": flock.workload(
                "vault", ["sh", "-c", "touch ~/db; exec sleep 1d"], data="keep",
                readinessProbe={"exec": {"command": ["true"]}},
                env=[{"name": "KEY", "value": "${secret:vault/key}"}],
                files=[{"path": "conf", "content": content, "onChange": "Nothing"}],
                backup=failing("backup"), lifecycle={"preReload": failing("hook")})}

        sealed = self.flock.must(self.pi1, "secret", "seal", "vault", "key", input="MARK-key")
        self.edit({"apps/vault/key.yaml": sealed.stdout, **manifest("one")})
        said = self.pi1.ctl("data", "backup", "vault")
        self.assertNotIn("MARK-key", said.stdout + said.stderr)
        self.check_the_pages_hide("MARK-output backup [secret]")
        self.flock.push(manifest("two"))
        self.check_the_pages_hide("MARK-output hook [secret]")
        self.edit({"apps/vault/vault.yaml": None})

    def test_8_pushed_source_is_no_manifest(self) -> None:
        inner = flock.workload("inner", ["sleep", "1d"], user="root")
        self.push_limited("site", {"deploy/covey.yaml": inner, "map.yaml": CONFIG_MAP,
                                   "broken.yaml": "covey: ["})
        self.pull()
        manifests = [f"apps/site/{path.name}"
                     for path in self.flock.desired.glob("apps/site/*.yaml")]
        by_hand = flock.workload("by-hand", ["sleep", "1d"], replicas=0)
        self.edit({**dict.fromkeys(manifests), "apps/mine/src/mine.yaml": by_hand})
        self.flock.must(self.pi1, "validate", self.flock.desired)
        for pi in self.flock.pis:
            self.assertTrue(pi.app("by-hand"))
            self.assertNotIn("inner", str(pi.status()))
        self.flock.git("mv", "apps/site/src/deploy", "apps/moved")
        self.edit({})
        self.assertTrue(self.pi1.app("inner"))

    def test_9_only_the_owner_brings_a_removed_app_back(self) -> None:
        self.assertIn("was removed", self.push_limited("site", {}, succeeds=False))
        self.flock.git("rm", "-rq", "apps/site")
        self.edit({})
        self.assertIn("was removed", self.push_limited("site", {}, succeeds=False))
        self.push("site", {})
        self.push_limited("site", {"index.html": "back"})
        self.expect("site", "/", "back")

    def test_9_with_its_policy_by_a_rollback_and_by_a_push(self) -> None:
        self.push("friend", {"Procfile": "web: python3 serve\n", **server("friend")})
        self.edit({"apps/friend/settings.yaml": CONFINED})
        self.shell("destroy", "friend", "--yes")
        self.shell("rollback", "friend")
        self.assertIn("not the home network", self.pi1.text("describe", "friend"))
        self.push_limited("friend", server("back"))
        self.shell("destroy", "friend", "--yes")
        self.push("friend", {})
        self.assertIn("not the home network", self.pi1.text("describe", "friend"))


if __name__ == "__main__":
    flock.main()
