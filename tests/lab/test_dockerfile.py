"""docs/reference/dockerfiles.md: the images that agent-build makes with the real buildah, without a
cluster. The expected results are those of the reference and the source of Docker's builder."""

import base64
import hashlib
import http.server
import json
import os
import shutil
import ssl
import threading

import debian_images as images
import flock
from debian_images import Layer
from flock import run
from image_lab import (ARCHITECTURE, OCI, OWN_PLATFORM, answer, compute_digest, copy_image,
                       list_folders)
from test_agent_build import Case

BASE = "FROM scratch AS base\nADD base.tar /\n"
ODD = """it's "odd": $(id) `id` ${A} \\ <<X ä"""


def list_base_files(layer, settings, history=({"created": "2020-01-01T00:00:00Z"},)):
    """What a registry serves for the image base:1."""
    config = json.dumps({
        "os": "linux", **OWN_PLATFORM, "history": history,
        "rootfs": {"type": "layers", "diff_ids": [compute_digest(layer.archive)]},
        "config": settings}).encode()
    blobs = [{"mediaType": OCI + kind, "digest": compute_digest(data), "size": len(data)}
             for kind, data in (("config.v1+json", config),
                                ("layer.v1.tar+gzip", layer.compressed))]
    manifest = json.dumps({"schemaVersion": 2, "config": blobs[0], "layers": blobs[1:]})
    return {"/v2/": b"{}", "/v2/base/manifests/1": manifest.encode(),
            f"/v2/base/blobs/{blobs[0]['digest']}": config,
            f"/v2/base/blobs/{blobs[1]['digest']}": layer.compressed}


class Dockerfiles(Case):
    def setUp(self):
        super().setUp()
        self.count = 0
        self.before = []  # the command that starts agent-build
        self.logins = None
        self.authorization = None  # that the server demands
        self.requests = []

    def attempt(self, dockerfile, files=None, **arguments):
        self.count += 1
        self.name = f"image{self.count}"
        tree = self.tree({"Dockerfile": dockerfile, "base.tar": images.base().archive,
                          **(files or {})})
        options = [word for name, value in arguments.items()
                   for word in ("--env", f"IMAGE_ENV_{name}={value}")]
        options += ["--logins", "input"] if self.logins else []
        said = run(*self.before, *self.command(
            "build", self.name, "--repository", self.repository, "--tree", tree, "--app", "app",
            "--program", flock.programs / "agent-layers", "--dockerfile", "Dockerfile",
            "--architecture", ARCHITECTURE, *options), input=f"{self.logins}\0")
        if said.stdout.endswith("ready\n"):
            self.root = copy_image(self.state, self.name, self.folder)
        return said.stdout.splitlines()[-1]

    def make(self, dockerfile, files=None, **arguments):
        said = self.attempt(dockerfile, files, **arguments)
        self.assertEqual(said, "ready", self.log(self.name))

    def read(self, path):
        return (self.root / path).read_text()

    def list_files(self, folder):
        top = self.root / folder
        return sorted(str(path.relative_to(top)) for path in top.rglob("*") if not path.is_dir())

    def describe(self, path):
        """As "1000:1000 644"."""
        info = (self.root / path).lstat()
        return f"{info.st_uid % 65536}:{info.st_gid % 65536} {info.st_mode & 0o7777:o}"

    def config(self):
        return json.loads((self.state / "builds/images" / self.name / "config.json").read_text())

    def serve(self, files):
        """Serves @files by TLS on loopback, with a certificate that only the build trusts."""
        certificates = self.folder / "certs"
        certificates.mkdir()
        certificate, key = certificates / "ca-certificates.crt", self.folder / "key"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=lab",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate)
        self.before = ["unshare", "--mount", "sh", "-ec",
                       'mount --bind "$0" /etc/ssl/certs; exec "$@"', certificates]

        def get(request):
            self.requests.append(request.path)
            if request.headers["Authorization"] != self.authorization:
                answer(request, 401, **{"WWW-Authenticate": 'Basic realm="lab"'})
                return
            answer(request, 200 if request.path in files else 404, files.get(request.path, b""),
                   **{"Content-Type": OCI + "manifest.v1+json"})

        handler = type("Handler", (http.server.BaseHTTPRequestHandler,),
                       {"do_GET": get, "log_message": lambda *_: None})
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def test_a_here_document_is_a_file_also_without_a_shell(self):
        self.make("""FROM scratch
ARG WORD="$(touch /ran)"
USER 1000
COPY <<EOF /etc/site/a.conf
"$WORD" '$WORD' \\$WORD $(date +%F) `id` ${NONE:-default}
EOF
COPY --chmod=750 --chown=7:8 <<-"one" <<two /bin/
\t$WORD \\n
\tone
two
COPY --chmod=+x <<EOF /start
EOF
""")
        self.assertEqual(self.read("etc/site/a.conf"),
                         "\"$(touch /ran)\" '$(touch /ran)' $WORD $(date +%F) `id` default\n")
        self.assertEqual((self.read("bin/one"), self.read("bin/two")), ("$WORD \\n\n", ""))
        self.assertEqual([self.describe(path) for path in ("etc/site/a.conf", "bin/one", "start")],
                         ["0:0 644", "7:8 750", "0:0 755"])

    def test_a_run_gets_its_scripts_and_variables_unchanged(self):
        long = f"# {'x' * 70}\\\n\n" * 1200
        self.make(BASE + f"""ENV LEVEL=env
ARG LEVEL=arg ODD LINES
ENV COPIED=$ODD
RUN printf '%s|' "$LEVEL" "$COPIED" "$LINES" "$ODD" $((1 << 2)) >/variables
RUN <<EOF
{long}echo long >/long
EOF
RUN cat <<A >/a && cat <<-'B' >/b
$LEVEL
A
\t$LEVEL
\tB
RUN rm -r /tmp && mkdir -m 777 /out
USER nobody
RUN <<EOF
#!/bin/awk -f
BEGIN {{ print "awk" >"/out/awk" }}
EOF
""", ODD=ODD, LINES="a\nb")
        self.assertEqual(self.read("variables"), f"arg|{ODD}|a\nb|{ODD}|4|")
        self.assertEqual([self.read(path) for path in ("long", "a", "b", "out/awk")],
                         ["long\n", "arg\n", "$LEVEL\n", "awk\n"])
        self.assertEqual(list(self.root.glob(".covey*")), [])
        self.assertEqual(self.config()["config"]["Env"][1:], ["LEVEL=env", f"COPIED={ODD}"])
        self.assertNotIn("LINES", json.dumps(self.config()))

    def test_a_volume_keeps_what_a_run_writes_and_a_workdir_belongs_to_the_user(self):
        self.make(BASE + """VOLUME /data
RUN mkdir -p /data && echo sample >/data/first && chown -R 1000 /data
WORKDIR /srv/root
USER git
WORKDIR ../git/deep
WORKDIR /tmp
COPY --chown=7 a /srv/root/
""", {"a": ""})
        self.assertEqual(self.read("data/first"), "sample\n")
        self.assertEqual([self.describe(path) for path in ("data", "srv/root", "srv/git", "tmp",
                                                           "srv/root/a")],
                         ["1000:0 755", "0:0 755", "1000:1000 755", "0:0 1777", "7:7 644"])

    def test_pruning_leaves_the_layers_that_are_in_use_or_were_needed_lately(self):
        self.make("FROM scratch\nCOPY Dockerfile /\n")
        prune = (flock.programs / "agent-build", "prune", "--state", self.state,
                 "--keep", self.name)
        self.assertEqual(run(*prune).stdout, "ready\n")
        shared = self.state / "builds/shared"
        used = (self.state / "builds/images" / self.name / "layers").read_text().strip()
        for name in "old", "recent", ".layer-half":
            (shared / name / "etc").mkdir(parents=True)
        for name in used, "old":
            os.utime(shared / name, (0, 0))
        (self.state / "builds/records" / self.name).unlink()  # a program may still run from it
        self.assertEqual(run(*prune).stdout, "ready\n")
        self.assertEqual({path.name for path in shared.iterdir()}, {used, "recent"})

    def test_an_image_outlives_the_store_and_a_push_links_only_its_new_layer(self):
        dockerfile = BASE + "RUN rm -r /root /bin/vi; mkdir /root; echo >/root/new\nCOPY a /\n"
        self.make(dockerfile, {"a": "1"})
        first = list_folders(self.state, self.name)
        self.make(dockerfile, {"a": "2"})
        second = list_folders(self.state, self.name)
        self.assertEqual((len(second), second[2:]), (4, first[2:]))
        self.assertEqual({path.name for path in second[0].rglob("*") if path.is_file()},
                         {"hosts", "hostname", "resolv.conf"})
        shutil.rmtree(self.state / "builds/layers")
        self.root = copy_image(self.state, self.name, self.folder)
        self.assertEqual((self.read("a"), self.list_files("root")), ("2", ["new"]))
        self.assertFalse((self.root / "bin/vi").is_symlink())

    def test_a_private_base_is_pulled_once_and_no_run_has_its_login(self):
        layer = Layer()
        layer.entries.update(images.base().entries)
        host = self.serve(list_base_files(layer.file("/npm", "x", owner=718322462), {}))
        encoded = base64.b64encode(b"ann:made-up token").decode()
        self.authorization = f"Basic {encoded}"
        dockerfile = f"""FROM {host}/base:1
RUN (env; cat /proc/*/environ /tmp/*.json /proc/*/root/tmp/*.json; true) >/seen 2>&1
"""
        self.assertRegex(self.attempt(dockerfile), "^failed")
        self.logins = f"other.example bob:x\n{host} ann:made-up token\n"
        self.make(dockerfile)
        self.assertEqual(self.describe("npm"), "0:0 644")
        self.assertEqual(run("grep", "-rlE", f"made-up token|{encoded}", self.state,
                             check=False).stdout, "")
        self.requests.clear()
        self.make(dockerfile + "RUN true\n")
        self.assertEqual(self.requests, [])

    def test_a_base_image_gives_its_variables_triggers_and_volumes(self):
        files = list_base_files(images.base(), {
            "Env": ["PATH=/bin", "HOME_DIR=/srv/site"], "Volumes": {"/tmp": {}}, "Cmd": ["old"],
            "WorkingDir": "/run", "OnBuild": ["ENV SEEN=$HOME_DIR", "RUN echo once >>/triggered"]})
        host = self.serve(files)
        dockerfile = f"""FROM {host}/base:1
COPY --from={host}/base:1 /etc/passwd ${{SEEN%/*}}/
RUN (pwd; cat /proc/sys/kernel/random/uuid) >/tmp/kept
ENTRYPOINT new
"""
        self.make(dockerfile)
        kept = self.read("tmp/kept")
        self.assertEqual((kept.split()[0], self.read("triggered"), self.read("srv/passwd")),
                         ("/run", "once\n", images.PASSWD))
        self.assertEqual(self.config()["config"], {
            "Env": ["PATH=/bin", "HOME_DIR=/srv/site", "SEEN=/srv/site"], "Volumes": {"/tmp": {}},
            "WorkingDir": "/run", "Entrypoint": ["/bin/sh", "-c", "new"]})
        files.clear()
        self.make(dockerfile)
        self.assertEqual(self.read("tmp/kept"), kept)
        self.assertRegex(self.attempt(f"FROM {host}/none"), "^failed .*none")

    def test_a_base_image_needs_no_history(self):
        host = self.serve(list_base_files(images.base(), {}, history=None))
        self.make(f"FROM {host}/base:1\nRUN echo 1 >/one\nRUN echo 2 >/two\n")
        self.assertEqual((self.read("one"), self.read("two")), ("1\n", "2\n"))

    def test_a_step_that_cannot_be_stored_names_its_cause(self):
        wrong = [{"created": "2020-01-01T00:00:00Z", "empty_layer": True}]
        host = self.serve(list_base_files(images.base(), {}, history=wrong))
        self.assertRegex(self.attempt(f"FROM {host}/base:1\nRUN echo >/one\nRUN echo >/two\n"),
                         "^failed [^{]*history lists 0 non-empty layers")

    def test_a_mount_leaves_the_image_as_it_was(self):
        dockerfile = BASE + """RUN for d in /app /var/lib/apt /tmp; do mkdir -p $d; >$d/own; done
FROM base
WORKDIR /app
RUN --mount=type=bind,source=src,target=.,rw --mount=type=cache,target=/app/cache,sharing=locked \\
    --mount=source=lock,target=/lock --mount=type=cache,target=/var/lib/apt,sharing=private \\
    --mount=type=tmpfs,target=/tmp --mount=from=base,source=/etc,target=/base \\
    --mount=type=secret,id=token \\
    ls . /tmp /var/lib/apt >/listed; touch made cache/made /tmp/made; ! touch /base/made && \\
    cat /lock /base/passwd /proc/sys/kernel/random/uuid >/seen
"""
        files = {"src/main": "", "src/private": "", "lock": "one\n", ".dockerignore": "**/private"}
        self.make(dockerfile, files)
        seen = self.read("seen")
        self.assertEqual(self.read("listed").split(),
                         [".:", "cache", "main", "/tmp:", "/var/lib/apt:"])
        self.assertEqual([self.list_files(path) for path in ("app", "tmp", "var/lib/apt")],
                         [["own"]] * 3)
        self.assertEqual([path for path in ("lock", "base", "app/cache", ".covey-run")
                          if (self.root / path).exists()], [])
        self.make(dockerfile, {**files, "other": ""})
        self.assertEqual(self.read("seen"), seen)
        self.make(dockerfile, {**files, "lock": "two\n"})
        self.assertEqual(self.read("seen").split()[0], "two")

    def test_a_copy_chooses_its_files_as_docker_does(self):
        files = dict.fromkeys(("a/x.json", "a/deep/x.json", "a/deep/y.md", "b/x.json", "top.md",
                               "it's $[id].txt", "logs/drop.log", "logs/deep/keep.log"), "")
        dockerfile = BASE + """COPY --chown=5:6 a /made/a
RUN ln -s /made /link
FROM scratch
COPY --parents */x.json a/**/*.md /parents/
COPY --from=0 --parents /link/./a/deep/*.json /pivot
COPY --exclude=**/*.md --exclude=x.json a /excluded/
COPY --from=base --chmod=go-rwx /made/a /closed
COPY --link top.md yarn.lock* it* /globs/
COPY --from=base /none* /nothing/
COPY --chmod=600 top.md /mode
COPY logs /logs
"""
        self.make(dockerfile, {**files, ".dockerignore": "logs\n!**/keep.log\n"})
        self.assertEqual([self.list_files(path) for path in ("parents", "pivot", "excluded",
                                                             "globs", "logs")],
                         [["a/deep/y.md", "a/x.json", "b/x.json"], ["a/deep/x.json"],
                          ["deep/x.json"], ["it's $[id].txt", "top.md"], ["deep/keep.log"]])
        self.assertEqual([self.describe(path) for path in ("pivot/a", "closed/deep",
                                                           "closed/x.json")],
                         ["5:6 755", "5:6 700", "5:6 600"])
        self.make(dockerfile.replace("=600", "=640").replace("5:6", "7:8"), files)
        self.assertEqual((self.describe("mode"), self.describe("pivot/a")), ("0:0 640", "7:8 755"))

    def test_an_add_downloads_checks_and_unpacks(self):
        archive = Layer().file("in/a", "packed", owner=3).compressed
        url = f"https://{self.serve({'/a.tgz': archive})}/a.tgz"
        checksum = "sha256:" + hashlib.sha256(archive).hexdigest()
        self.make(f"""FROM scratch
ADD {url} /plain/
ADD --checksum={checksum} {url} /checked
ADD --unpack --checksum={checksum} {url} /unpacked
ADD --unpack=false a.tgz /packed/
ADD --chown=9:9 a.tgz b /local/
""", {"a.tgz": archive, "b": ""})
        paths = ("plain/a.tgz", "checked", "unpacked/in/a", "packed/a.tgz", "local/in/a", "local/b")
        self.assertEqual([self.describe(path) for path in paths],
                         ["0:0 600", "0:0 600", "3:3 644", "0:0 644", "9:9 644", "9:9 644"])
        self.assertRegex(self.attempt(f"FROM scratch\nADD --checksum=sha256:{'0' * 64} {url} /a"),
                         f"^failed .*line 2: .*another checksum: {checksum}")

    def test_a_script_from_windows_runs_and_the_log_says_why(self):
        self.make((BASE + "COPY start /\nRUN /start\n").replace("\n", "\r\n").encode("utf-16"),
                  {"start": "#!/bin/sh\r\necho ran >/ran\r\n"})
        self.assertEqual(self.read("ran"), "ran\n")
        self.assertRegex(self.log(self.name), "such as start are not executable.*\n.*LF line ends")

    def test_a_failure_names_its_line(self):
        for dockerfile, cause in (
                (BASE + 'ENV A=1\nRUN echo "a": b; exit 3\nCOPY base.tar /',
                 "line 4: RUN echo .*status 3"),
                ("FROM scratch\n\nCOPY Base.tar /", "line 3: COPY Base.tar /: the build has no"),
                ("FROM scratch\nARG A\nWORKDIR ${A:?say where}", "Dockerfile:3: A: say where")):
            self.assertRegex(self.attempt(dockerfile), f"^failed .*{cause}")


if __name__ == "__main__":
    flock.main()
