"""docs/guides/images.md: rollbacks, failed updates, resets, and newer images."""

import json
import shutil
import time

import debian_images as images
import flock
from debian_images import Image, Layer
from flock import eventually, run
from image_lab import FAULTY, HOST, SETTINGS, ImageTest, answer

WITH_TLS = 5004
LONG_S = 4 * flock.WAIT_S
# As Nextcloud does, it converts its files first, and refuses those of a newer version. As Immich's
# PostgreSQL does, it keeps a configuration that exists.
ENTRYPOINT = """#!/bin/sh
set -e
[ "$(cat /data/format 2>/dev/null || echo 0)" -le {version} ] || {{ echo "newer files"; exit 1; }}
echo {version} >/data/format
[ -e /etc/own.conf ] || echo {version} >/etc/own.conf
{check}
exec httpd -f -p 80 -h /app
"""
SERVICES = """services:
  web:
    image: {web}
    ports: ["8080:80"]
    environment: {{GREETING: "${{GREETING:-}}"}}
    depends_on: {{db: {{condition: service_healthy}}}}
  db:
    image: {db}
    volumes: ["db:/data"]
    healthcheck: {{test: "wget -q -O /dev/null http://localhost/"}}
volumes: {{db: }}
"""


def converting(version: int, check: str = "") -> Image:
    layer = images.notes_layer(str(version)).folder("/data").file("/data/notes", "")
    layer.file("/start", ENTRYPOINT.format(version=version, check=check))
    return Image([images.base(), layer], {
        "Cmd": ["/start"], "Env": ["NOTES=/data/notes"], "ExposedPorts": images.ports("80/tcp"),
        "Volumes": images.ports("/data"), "StopSignal": "SIGKILL"})


def page(text: str) -> Image:
    return converting(1).changed(Layer().file("/app/index.html", text))


class Pi(ImageTest.make.make_pi):
    """It trusts only the certificate of the registry with TLS, which a FROM needs."""

    def inside(self, *command: object) -> list:
        certificates = self.flock.folder / "certs"
        if not certificates.exists():
            certificates.mkdir()
            run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=lab",
                "-addext", f"subjectAltName=IP:{HOST}", "-keyout", self.flock.folder / "tls.key",
                "-out", certificates / "ca-certificates.crt")
        return super().inside("unshare", "--mount", "--propagation", "slave", "sh", "-ec",
                              'mount --bind "$0" /etc/ssl/certs; exec "$@"', certificates, *command)


class Flock(ImageTest.make):
    make_pi = Pi


class UpdateTest(ImageTest):
    make = Flock

    @classmethod
    def start_tls(cls) -> None:
        """An earlier case may have started it, and another one stopped it."""
        if f":{WITH_TLS} " in cls.flock.inside("ap", "ss", "-Hltn").stdout:
            return
        folder = cls.flock.folder
        files = f"certificate: {folder}/certs/ca-certificates.crt, key: {folder}/tls.key"
        tls = "tls: {{" + files + "}}"
        cls.registry.start(WITH_TLS, SETTINGS.replace('{port}"', '{port}", ' + tls))

    def push_services(self, app: str, web: str, db: str) -> str:
        return self.push(app, {"compose.yaml": SERVICES.format(web=web, db=db)})

    def rollback(self, *words: str) -> str:
        return self.shell("rollback", *words).stderr


class Rollbacks(UpdateTest):
    def test_a_tag_in_a_variable(self) -> None:
        first = self.registry.push("wiki:1", page("one"))
        self.registry.push("wiki:2", page("two"))
        self.config("wiki", "set", "VERSION=1", "GREETING=old")
        self.push_services("wiki", first[:-1] + "${VERSION}", first)
        self.config("wiki", "set", "VERSION=2")
        self.rollback("wiki", "--settings")
        self.assertEqual(self.get("wiki"), "one")
        self.config("wiki", "set", "VERSION=2", "GREETING=new")
        self.assertEqual(self.get("wiki"), "two")
        self.registry.stop()
        self.addCleanup(self.registry.start)
        self.assertIn("the variable VERSION goes back too", self.rollback("wiki"))
        self.assertEqual((self.get("wiki"), self.sh("wiki", "echo $GREETING")), ("one", "new"))
        for version in "two", "one":  # the last change of its settings was that rollback
            self.rollback("wiki", "--settings")
            self.assertEqual((self.get("wiki"), self.sh("wiki", "echo $GREETING")),
                             (version, "new"))
        self.config("wiki", "set", "GREETING=newer")
        self.assertEqual(self.get("wiki"), "one")
        self.rollback("wiki")  # a second one undoes the first
        self.config("wiki", "set", "GREETING=newest")
        self.assertEqual(self.get("wiki"), "two")

    def test_settings_go_back_past_failed_tags(self) -> None:
        first = self.registry.push("shop:1", page("one"))
        self.config("shop", "set", "VERSION=1")
        self.push_services("shop", first[:-1] + "${VERSION}", first)
        for version in 2, 3:
            self.registry.push(f"shop:{version}", converting(version, "exit 1"))
            self.assertNotEqual(
                self.config("shop", "set", f"VERSION={version}", check=False).returncode, 0)
        self.rollback("shop", "--settings")
        self.assertEqual(self.get("shop"), "one")
        self.assertRegex(self.config("shop").stdout, r"VERSION\W+1\b")

    def test_an_argument_of_a_build_and_a_rebuild(self) -> None:
        self.start_tls()
        self.registry.push("base:1", page("one"))
        self.registry.push("base:2", page("two"))
        self.config("built", "set", "VERSION=1")
        self.push("built", {"Dockerfile": f"ARG VERSION\nFROM {HOST}:{WITH_TLS}/base:$VERSION\n"
                                          "EXPOSE 80\n"})
        self.config("built", "set", "VERSION=2")
        self.assertEqual(self.get("built"), "two")
        self.rollback("built")
        self.assertEqual(self.get("built"), "one")
        self.registry.push("base:1", page("patched"))
        self.shell("rebuild", "built", "--no-cache")
        self.assertEqual(self.get("built"), "patched")
        self.rollback("built")
        self.assertEqual(self.get("built"), "one")

    def test_a_release_keeps_its_base_when_the_tag_moves(self) -> None:
        def forget_builds() -> None:
            self.flock.settle()
            for pi in self.flock.pis:
                shutil.rmtree(pi.state / "builds/layers/pinned", ignore_errors=True)

        self.start_tls()
        self.registry.push("moving:1", page("one"))
        self.config("pinned", "set", "VERSION=0")
        dockerfile = f"ARG VERSION\nFROM {HOST}:{WITH_TLS}/moving:$VERSION\nEXPOSE 80\n"
        self.registry.push("moving:0", page("zero"))
        self.push("pinned", {"Dockerfile": dockerfile})
        self.config("pinned", "set", "VERSION=1")
        self.registry.push("moving:1", page("two"))
        self.assertRegex(self.image("check"), r"pinned +FROM \S+ +moved")
        forget_builds()
        self.push("pinned", {"README": ""})
        self.assertEqual(self.get("pinned"), "one")
        self.shell("rebuild", "pinned", "--no-cache")
        self.assertEqual(self.get("pinned"), "two")
        self.assertRegex(self.image("check"), r"pinned +FROM \S+ +same")
        self.rollback("pinned")
        self.assertRegex(self.image("check"), r"pinned +FROM \S+ +moved")
        self.registry.push("moving:1", converting(1, "exit 1"))
        broken = self.shell("rebuild", "pinned", "--no-cache", check=False)
        self.assertNotEqual(broken.returncode, 0)
        self.rollback("pinned")
        forget_builds()
        self.push("pinned", {"Dockerfile": dockerfile + "RUN true\n"})
        self.assertEqual(self.get("pinned"), "one")

    def test_an_image_in_the_settings(self) -> None:
        self.image("add", "set", self.registry.push("set:1", page("one")))
        other = self.shell("image", "show", self.registry.push("set:2", page("two")), "-o", "json")
        self.shell("settings", "set", "set", "image=" + json.loads(other.stdout)["image"])
        self.assertEqual(self.get("set"), "two")
        self.rollback("set")
        self.assertEqual(self.get("set"), "one")


class Failures(UpdateTest):
    def test_the_files_go_back_if_nobody_was_served(self) -> None:
        self.image("add", "cloud", self.registry.push("cloud:1", converting(1)))
        self.add("cloud", "first")
        broken = self.registry.push("cloud:2", converting(2, "exit 1"))
        added, said = self.add_until_refused(
            "cloud", lambda: self.image("update", "cloud", broken, succeeds=False))
        self.assertIn("cloud has its files from before the update", said)
        self.expect("cloud", "/", "1")
        self.assertLessEqual({"first", *added}, set(self.notes("cloud")))
        aside = [path.read_text() for path in self.home("cloud").state.rglob("app/data/format")]
        self.assertIn("2\n", aside)
        later, _, earlier = self.shell("restore", "cloud", "--list").stdout.partition("a restore")
        self.assertEqual(["before an update" in text for text in (earlier, later)], [True, False])

    def add_until_refused(self, app: str, action) -> tuple[list[str], str]:
        """As add_during, but a request may fail."""
        confirmed = []

        def add(app: str, note: str) -> None:
            try:
                if self.get(app, f"/cgi-bin/notes?{note}", "-d", "") == "added":
                    confirmed.append(note)
            except flock.NoAnswer:
                pass

        self.add = add
        try:
            return confirmed, self.add_during(app, action)[1]
        finally:
            del self.add

    def test_the_files_of_a_database_go_back_too(self) -> None:
        self.push_services("blog", self.registry.push("blog:1", page("blog")),
                           self.registry.push("db:1", converting(1)))
        self.add("blog", "first")
        self.registry.push("db:1", converting(2, "exit 1"))
        added, said = self.add_until_refused(
            "blog", lambda: self.image("update", "blog", succeeds=False))
        self.assertIn("blog has its files from before the update", said)
        self.expect("blog", "/", "blog")
        self.assertEqual(self.sh("blog-db", "cat /data/format"), "1")
        self.assertLessEqual({"first", *added}, set(self.notes("blog")))

    def test_the_owner_decides_if_another_service_has_gone_on_writing(self) -> None:
        web = self.registry.push("meter:1", converting(1))
        recorder = self.registry.push("recorder:1", Image([images.base()], {
            "Cmd": ["sh", "-c", "while date >>/readings; do sleep 1; done"],
            "StopSignal": "SIGKILL"}))
        self.push("meter", {"compose.yaml": f"services:\n  web: {{image: {web}, ports: ['80']}}\n"
                                            f"  recorder: {{image: {recorder}}}\n"})
        self.registry.push("meter:1", converting(1, "exit 1"))
        self.assertIn("Covey leaves it to you", self.image("update", "meter", succeeds=False))
        self.shell("rollback", "meter")

    def test_the_owner_decides_if_somebody_was_served(self) -> None:
        # It ends at its first note, and does not start with that.
        check = """! grep -q late /data/notes || exit 1
httpd -p 80 -h /app; until grep -q late /data/notes; do usleep 20000; done; sleep 0.2; exit 1"""
        self.image("add", "late", self.registry.push("late:1", converting(1)))
        self.add("late", "first")
        # Its trial stays open, because it never passes this probe.
        self.shell("settings", "late", "set",
                   "livenessProbe={exec: {command: [grep, -q, '1', /app/index.html]}, "
                   "initialDelaySeconds: 600}")
        self.image("update", "late", self.registry.push("late:2", converting(2, check)),
                   "--no-wait")
        self.expect("late", "/", "2", LONG_S)
        self.add("late", "late")
        eventually(lambda: "newer files" in self.shell("logs", "late").stdout,
                   "the previous image has not started on the converted files", LONG_S)
        said = eventually(lambda: (text := self.shell("status", check=False).stdout)
                          and "restore late.0 " in text and text, self.pi1.headline, LONG_S)
        self.assertIn("Covey leaves it to you", said)
        notes = [path.read_text() for pi in self.flock.pis
                 for path in pi.state.glob("instances/late.0/app/data/notes")]
        self.assertEqual(notes, ["first\nlate\n"])
        self.assertIn("restore late.0 ", self.shell("status", "late", check=False).stdout)
        done = self.shell("rollback", "late", check=False)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertNotIn("covey: ready:", done.stderr)
        self.follow_advice(self.pi1, done.stdout)
        self.expect("late", "/cgi-bin/notes", "first\n")

    def test_a_reset_cures_what_an_old_file_has_caused(self) -> None:
        self.image("add", "pg", self.registry.push("pg:1", converting(1)))
        self.add("pg", "first")
        self.sh("pg", "mkdir -p /srv/own; echo mine >/srv/own/file")
        strict = self.registry.push("pg:2", converting(2, "grep -q 2 /etc/own.conf"))
        self.assertIn("image reset pg", self.image("update", "pg", strict, succeeds=False))
        self.expect("pg", "/", "1")
        self.image("reset", "pg")
        self.assertEqual((self.get("pg"), self.notes("pg"), self.sh("pg", "ls /srv 2>&-; true")),
                         ("2", ["first"], ""))
        self.sh("pg", "echo second >/second")
        self.shell("data", "move", "pg", self.flock.other(self.home("pg")).name)
        self.home("pg")
        self.assertEqual(self.sh("pg", "cat /second"), "second")
        self.image("reset", "pg")
        self.assertEqual(self.sh("pg", "cat /second 2>&-; true"), "")
        self.rollback("pg", "--settings")
        self.assertEqual(self.sh("pg", "cat /second"), "second")
        self.assertIn("no app or service", self.image("reset", "welcome", succeeds=False))


class Newer(UpdateTest):
    """The cases build on each other."""

    def troubles(self) -> set[str]:
        return {trouble["subject"] for trouble in self.pi2.status().get("troubles", [])
                if trouble["subject"].startswith(("newer-", "image-"))}

    def await_troubles(self, *subjects: str) -> None:
        eventually(lambda: self.troubles() == set(subjects), self.troubles, LONG_S)

    def check_again(self) -> None:
        for pi in self.flock.pis:
            pi.kill()
            pi.start()
            self.await_all_good()

    def test_1_each_service_and_base_is_checked(self) -> None:
        self.start_tls()
        self.image("add", "one", self.registry.push("one:1.9", page("one")))
        self.add("one", "first")
        self.push_services("two", self.registry.push("web:latest", page("two")),
                           self.registry.push("db:16-alpine", page("db")))
        self.registry.push("base:1", page("base"))
        self.push("built", {"Dockerfile": f"FROM {HOST}:{WITH_TLS}/base:1\nEXPOSE 80\n"})
        eventually(lambda: any("base:1" in path.read_text() for pi in self.flock.pis
                               for path in pi.state.glob("image-tags.json")), "no check has run")
        self.assertIn("No tag of a running app has moved", self.image("update", "--all"))
        for tag in "one:1.9", "one:1.10", "one:2.0-rc1", "db:16-alpine", "db:17", "base:1":
            self.registry.push(tag, page("moved"))
        self.check_again()
        self.await_troubles("newer-image/one", "newer-version/one", "newer-image/two-db",
                            "newer-image/built")
        self.assertIn("one uses version 1.9 of its image, and version 1.10 is available",
                      str(self.pi1.get("/v1/status")))
        said = self.image("check")
        self.assertRegex(said, r"two-db +\S+ +moved +-\n")
        self.assertIn("image update one :1.10", said)

    def test_2_a_service_is_updated_alone(self) -> None:
        self.registry.push("web:latest", page("later"))
        self.image("update", "two-db")
        self.assertEqual([self.sh("two-db", "cat /app/index.html"), self.get("two")],
                         ["moved", "two"])

    def test_2_one_command_takes_them_all(self) -> None:
        said = self.image("update", "--all")
        for app in "one", "two", "built":
            self.assertIn(f"{app} is updated.", said)
        self.assertEqual([self.get("one"), self.sh("two-db", "cat /app/index.html"),
                          self.get("built")], ["moved"] * 3)
        self.await_troubles("newer-version/one")

    def test_3_the_schedule_takes_moved_tags_and_reports_both_results(self) -> None:
        self.registry.push("one:1.9", converting(2, "exit 1"))
        self.registry.push("web:latest", page("scheduled"))
        self.assertIn("five cron fields", self.image("schedule", "often", succeeds=False))
        opened = time.gmtime(time.time() - 60)
        self.assertIn("0 4 * * sat", self.image("schedule", "weekly"))
        self.image("schedule", f"{opened.tm_min} * * * *")
        self.await_troubles("newer-version/one", "newer-image/one", "image-not-updated/one",
                            "image-updated/two")
        self.expect("one", "/cgi-bin/notes", "first\n")
        self.assertEqual((self.get("one"), self.get("two")), ("moved", "scheduled"))
        eventually(lambda: all(name in self.shell("alerts", check=False).stdout
                               for name in ("ImageUpdated", "ImageNotUpdated")), "no alerts")
        self.assertNotRegex(self.shell("alerts", check=False).stdout,
                            r"\.\.|To take it.*To take it")
        self.assertIn("only by your command", self.image("schedule", "off"))
        self.assertIn("its last change has failed", self.image("update", "--all", succeeds=False))

    def test_4_pages_of_tags_and_a_rate_limit(self) -> None:
        def pass_on(request) -> None:
            if "/tags/list" not in request.path:
                return type(self.registry).pass_on(self.registry, request)
            if "last=" in request.path:
                return answer(request, 200, b'{"tags": ["3", 4, "20240101"]}')
            return answer(request, 200, b'{"tags": ["1", "2"]}',
                          Link='</v2/paged/tags/list?last=2&n=2>; rel="next"')

        self.registry.pass_on = pass_on
        self.registry.start_faulty()
        self.push_services("paged", self.registry.push("paged:1", page("a"), port=FAULTY),
                           self.registry.push("other:1", page("b"), port=FAULTY))
        eventually(lambda: "newer-version/paged-db" in self.troubles(), self.troubles)
        self.registry.requests.clear()
        self.assertRegex(self.image("check"), r"paged:1 +same +3\n")
        self.assertEqual([method for method, _ in self.registry.requests], ["HEAD"] * 2)
        self.registry.fault = "rate limit"
        self.assertIn("rate limit", self.image("check", succeeds=False))
        self.assertEqual(len(self.registry.requests), 3)


if __name__ == "__main__":
    flock.main()
