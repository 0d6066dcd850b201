"""agent-build alone: real compilers, archives and limits, without a cluster."""

import bz2
import contextlib
import functools
import hashlib
import http.server
import io
import lzma
import os
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import threading
import unittest
import zipfile
from pathlib import Path

import flock
from flock import eventually, remove_groups, run

MIB = 1 << 20
HELLO = '#include <stdio.h>\nint main(void)\n{\n    puts("hello");\n    return 0;\n}\n'


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="covey-lab-"))
        self.folder.chmod(0o755)
        self.addCleanup(shutil.rmtree, self.folder)
        self.addCleanup(remove_groups, self.folder)
        self.state = self.folder / "state"
        self.state.mkdir()
        self.results = self.state / "builds/results"
        self.repository = self.folder / "flock.git"
        run("git", "init", "-q", "--bare", self.repository)

    def tree(self, files):
        """Stores the files without executable bits, as Git on Windows does."""
        source = Path(tempfile.mkdtemp(dir=self.folder))
        for name, content in files.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            if isinstance(content, Path):
                (source / name).symlink_to(content)
            else:
                data = content.encode() if isinstance(content, str) else content
                (source / name).write_bytes(data)
        git = functools.partial(run, "git", "--git-dir", self.repository, "--work-tree", source,
                                env={**os.environ, "GIT_INDEX_FILE": f"{source}.index"})
        git("add", "-A")
        return git("write-tree").stdout.strip()

    def command(self, verb, name, *options):
        """In a session of its own. The kernel shares time between sessions first, and a build gets
        only what the other processes of its session leave."""
        return [str(word) for word in ("setsid", flock.programs / "agent-build", verb, name,
                                       "--state", self.state, "--run", self.folder / "run",
                                       *options)]

    def build_command(self, name, script, *options, files=None):
        return self.command("build", name, "--repository", self.repository, "--tree",
                            self.tree(files or {"empty": ""}), *options, "--", "sh", "-ec", script)

    def build(self, *arguments, **files):
        said = run(*self.build_command(*arguments, **files)).stdout.splitlines()[-1]
        return said.replace("\u206a", "").replace("\u206b", "")  # the marks of a quote

    def prune(self, *options):
        run(flock.programs / "agent-build", "prune", "--state", self.state, *options)
        return sorted(path.name for path in self.results.iterdir())

    def log(self, name):
        return (self.state / "builds/logs" / name).read_text()

    def processes(self):
        mark = f"COVEY_SHIM_DIR={self.state}/".encode()
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if mark in Path(f"/proc/{pid}/environ").read_bytes():
                    found.append(pid)
        return found

    def assert_nothing_left(self):
        self.assertEqual((list(self.results.iterdir()), self.processes()), ([], []))


class Builds(Case):
    def test_a_result_is_built_once_and_belongs_to_root(self):
        files = {"hello.c": HELLO, "Makefile": "hello: hello.c\r\n\t$(CC) -o $@ $<\r\n"}
        self.assertEqual(self.build("a", "make; chmod 777 .; chmod 600 hello.c", files=files),
                         "ready")
        self.assertEqual(run(self.results / "a/hello").stdout, "hello\n")
        paths = [self.results / "a", self.results / "a/hello", self.results / "a/hello.c"]
        self.assertEqual([(path.stat().st_uid, path.stat().st_mode & 0o7777) for path in paths],
                         [(0, 0o755), (0, 0o755), (0, 0o644)])
        self.assertEqual(self.build("a", "false"), "ready")

    def test_a_compiler_error_names_file_and_line(self):
        files = {"hello.c": HELLO.replace("return 0", "return zero")}
        self.assertRegex(self.build("a", "make hello", files=files),
                         r"^failed hello\.c:5:12: error: .zero. undeclared")
        self.assertIn("return zero;", self.log("a"))
        self.assert_nothing_left()

    def test_a_missing_compiler_names_the_field(self):
        command = self.build_command("a", "")[:-3]
        self.assertEqual(run(*command, "no-such-cc").stdout.splitlines()[-1],
                         "failed no-such-cc is not installed: add its Debian package to "
                         "build.packages")

    def test_sources_from_windows(self):
        files = {"build.sh": "\ufeff#!/bin/sh\r\necho built >out\r\n", "data.txt": "a\r\n",
                 ".gitattributes": "data.txt export-ignore\n"}
        self.assertEqual(self.build("a", "./build.sh", files=files), "ready")
        self.assertEqual((self.results / "a/out").read_bytes(), b"built\n")
        self.assertEqual((self.results / "a/data.txt").read_bytes(), b"a\r\n")

    def test_a_cr_ends_a_line_only_if_it_ends_the_first(self):
        files = {"build": "#!/bin/sh\r./print >out\r", "print": "#!/bin/sh\necho 'a\rb'\n"}
        self.assertEqual(self.build("a", "./build", files=files), "ready")
        self.assertEqual((self.results / "a/out").read_bytes(), b"a\rb\n")

    def test_committed_programs_and_objects_are_made_again(self):
        files = {"hello.c": HELLO, "hello.o": "from Windows", "hello": "\x7fELF old",
                 "Makefile": "hello: hello.o\n"}
        self.assertEqual(self.build("a", "make", files=files), "ready")
        self.assertEqual(run(self.results / "a/hello").stdout, "hello\n")

    def test_a_link_out_of_the_sources_is_named(self):
        self.build("a", "cat lib/a.h", files={"lib": Path("../lib"), "b/c": Path("../b")})
        self.assertEqual([line for line in self.log("a").splitlines() if "link" in line],
                         ["==> lib is a link to ../lib, which is not in the source folder"])

    def test_five_thousand_files(self):
        files = {f"d{n % 50}/f{n}": "x" for n in range(5000)}
        self.assertEqual(self.build("a", "test $(find . -type f | wc -l) = 5000", files=files),
                         "ready")

    def test_the_sandbox(self):
        self.assertEqual(self.build("other", "true"), "ready")
        script = ('test "$(id -un) $FLAG" = "covey-build on"; chrt -p $$ | grep -q IDLE; '
                  "ionice -p $$ | grep -q idle; grep -qx 1000 /proc/self/oom_score_adj; "
                  "if touch ../other/x || touch /var/lib/x; then exit 1; fi; "
                  "setsid sleep 600 &")
        self.assertEqual(self.build("a", script, "--env", "FLAG=on"), "ready")
        self.assertEqual(self.processes(), [])

    def test_pip_accepts_the_same_wheels_as_in_a_shell(self):
        tags = "/usr/bin/python3 -m pip debug --verbose | sed -n '/^Compatible tags/,$p'"
        self.assertEqual(self.build("a", f"{tags} >tags"), "ready")
        self.assertIn("manylinux", (self.results / "a/tags").read_text())
        self.assertEqual((self.results / "a/tags").read_text(), run("sh", "-c", tags).stdout)

    def test_the_cache_survives_a_failure_but_not_a_power_cut(self):
        self.assertRegex(self.build("a", "touch ~/seen; false"), "^failed sh exited with code 1")
        self.assertEqual(self.build("b", "test -e ~/seen"), "ready")
        (self.state / "builds/caches/default.in-use").write_text("the id of an earlier boot")
        self.assertEqual(self.build("c", "test ! -e ~/seen"), "ready")

    def test_each_app_has_a_user_and_a_cache(self):
        def build(name, app, script):
            options = ("--app", app, "--cache", app, "--visible", self.state / "builds/caches")
            self.assertEqual(self.build(name, f"id -u >user; {script}", *options), "ready")
            return (self.results / name / "user").read_text()

        shop = build("a", "shop", "touch ~/seen")
        self.assertNotEqual(
            build("b", "blog", "test ! -e ~/seen; if ls ~/../shop; then exit 1; fi"), shop)
        self.assertEqual(build("c", "shop", "test -e ~/seen"), shop)

    def test_a_secret_is_in_no_log_and_no_message(self):
        secret = "tiger-1\nlion-2"
        # The padding puts the first line of the secret across two blocks of the pipe.
        script = ('printf "%16376s%s\\n" "" "$URL" >out; cat out; '
                  'echo "error: $(head -n1 out | tr -d " ") tig"; false')
        command = self.build_command("a", script, "--env", "URL=user:@S@@host", "--secret", "@S@")
        said = run(*command, input=secret + "\0").stdout
        self.assertEqual(said.splitlines()[-1], "failed \u206aerror: user:[secret] tig\u206b")
        self.assertIn(" user:[secret]\n[secret]@host\n", self.log("a"))
        self.assertNotRegex(self.log("a"), "tiger|lion")

    def test_a_download_outlasts_the_build_that_uses_it(self):
        self.assertEqual(self.build("a", "true"), "ready")
        self.assertEqual(self.build("b", "true", "--uses", "a"), "ready")
        size = (self.state / "builds/records/a").read_text().split()[1]
        self.assertEqual(self.prune("--max-bytes", size), ["a"])

    def test_a_long_log_keeps_its_beginning_and_its_end(self):
        self.assertEqual(self.build("a", "seq 500000; false"), "failed 500000")
        log = self.log("a")
        self.assertLessEqual(len(log), MIB)
        self.assertRegex(log, r"(?s)^==> sh .*\n1\n2\n.* left out here\n.*\n499999\n500000\n$")


class Dependencies(Case):
    SCRIPT = """if [ -z "$BUILD_REUSED" ]; then
    mkdir -p lib/bin lib/cache && cat list >lib/code && echo 1 >lib/cache/state
    echo "#!$PWD/lib/code" >lib/bin/tool && ln -s "$PWD/lib/code" lib/link && touch installed
fi
printf 'from other-%s\\n' $(seq 50) >"$TMPDIR/dependencies"
printf 'keep lib\\nfrom list\\ncopy cache\\nmove bin\\n' >>"$TMPDIR/dependencies"
. ./step
"""

    def installs(self, name, app="shop", basis="1", **files):
        options = ("--app", app, "--cache", app, "--basis", basis)
        self.assertEqual(self.build(name, self.SCRIPT, *options,
                                    files={"list": "flask", "step": f"# {name}", **files}), "ready")
        return (self.results / name / "installed").exists()

    def test_only_a_changed_dependency_is_installed(self):
        self.assertTrue(self.installs("a"))
        self.assertFalse(self.installs("b", step="echo 2 >lib/cache/state"))
        first, second = self.results / "a/lib", self.results / "b/lib"
        self.assertTrue((first / "code").samefile(second / "code"))
        self.assertEqual((first / "cache/state").read_text(), "1\n")
        self.assertEqual((second / "bin/tool").read_text(), f"#!{second}/code\n")
        self.assertEqual((second / "link").readlink(), second / "code")
        self.assertTrue(self.installs("c", list="django"))
        self.assertFalse(self.installs("d"))
        self.assertEqual((self.results / "d/lib/code").read_text(), "flask")
        self.assertTrue(self.installs("e", basis="2"))
        self.assertTrue(self.installs("f", app="blog"))
        self.assertEqual(self.prune("--max-bytes", "0", "--keep", "d"), ["d"])
        self.assertFalse(self.installs("g"))

    def test_a_build_that_writes_to_them_leaves_the_last_release_whole(self):
        self.assertTrue(self.installs("a"))
        self.assertFalse(self.installs("b", step="echo 2 >>lib/code"))
        self.assertFalse(self.installs("c", step="echo 3 >>lib/code"))
        self.assertEqual([(self.results / name / "lib/code").read_text() for name in "ab"],
                         ["flask", "flask2\n"])
        self.assertEqual(["starts again" in self.log(name) for name in "bc"], [True, False])

    def test_a_pushed_link_gets_no_files(self):
        outside = self.folder / "outside"
        outside.mkdir()
        self.assertTrue(self.installs("a", step="mkdir -p part/lib"))
        self.assertFalse(self.installs("b", part=outside))
        self.assertEqual(list(outside.iterdir()), [])


class Faults(Case):
    def test_a_build_that_hangs(self):
        self.assertEqual(self.build("a", "trap '' TERM; sleep 600", "--timeout", 1),
                         "failed it did not finish within its limit of 1 s")
        self.assert_nothing_left()

    def test_a_build_that_takes_all_memory(self):
        self.assertRegex(self.build("a", "head -c 200M /dev/zero | tail", "--memory", 48 * MIB),
                         "^failed .*limit of 48 MiB of memory")
        self.assert_nothing_left()

    def test_a_build_gets_half_of_the_memory(self):
        half = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") // 2 // MIB
        self.assertIn(f"limit of {half} MiB", self.build("a", "echo out of memory; false"))

    def test_a_killed_build_says_by_what(self):
        for script, cause in (("ulimit -d 20000; head -c 200M /dev/zero | tail", "out of memory"),
                              ("kill -KILL $$", "killed by SIGKILL"),
                              ("echo one; kill -ILL $$", "killed by SIGILL")):
            self.assertIn(cause, self.build("a", script))

    def test_the_number_of_compilers_follows_the_memory(self):
        for memory, jobs in ((100, 1), (1000, 1), (1 << 20, len(os.sched_getaffinity(0)))):
            self.assertIn(f"<{jobs}>", self.build("a", 'echo "<$BUILD_JOBS>"; false',
                                                  "--memory", memory * MIB))

    def test_tools_with_their_own_list_of_cas_get_that_of_the_system(self):
        script = 'echo "<$SSL_CERT_FILE $NODE_EXTRA_CA_CERTS $REQUESTS_CA_BUNDLE>"; false'
        system = "/etc/ssl/certs/ca-certificates.crt"
        self.assertIn(f"<{system} {system} {system}>", self.build("a", script))
        self.assertIn(f"<own {system} ", self.build("a", script, "--env", "SSL_CERT_FILE=own"))

    def test_a_build_that_writes_too_much(self):
        self.assertEqual(self.build("a", "head -c 3M /dev/zero >x", "--disk", 2 * MIB),
                         "failed it wrote more than its limit of 2 MiB")
        self.assert_nothing_left()

    def test_a_full_disk_is_not_the_commits_fault(self):
        for limit, command in (("size=8M", "cat /dev/zero >x"),
                               ("nr_inodes=200", "seq 200 | xargs touch")):
            script = f'mount -t tmpfs -o {limit} none {self.state}; "$@"; ls {self.results}'
            said = run("unshare", "--mount", "sh", "-ec", script, "sh",
                       *self.build_command("a", command)).stdout
            self.assertRegex(said, r"\nblocked the disk is full[^\n]*\n$", limit)

    def test_an_unreachable_index_is_not_the_commits_fault(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            index = f"http://127.0.0.1:{closed.getsockname()[1]}/"
            said = self.build("a", f"/usr/bin/python3 -m pip download --isolated --retries 1 "
                                   f"--disable-pip-version-check -i {index} hello")
        self.assertRegex(said, r"^blocked a server is unreachable \(Connection refused\)")
        self.assert_nothing_left()

    def interrupt(self, number):
        helper = subprocess.Popen(self.build_command("a", "setsid sleep 600 & touch half; wait"),
                                  stdout=subprocess.DEVNULL)
        eventually((self.results / "a/half").exists, "the build has not started", 120)
        helper.send_signal(number)
        helper.wait()

    def test_a_cancelled_build(self):
        self.interrupt(signal.SIGTERM)
        self.assert_nothing_left()

    def test_a_killed_build_starts_anew(self):
        self.interrupt(signal.SIGKILL)
        self.assertEqual(self.build("a", "test ! -e half"), "ready")
        self.assertEqual(self.processes(), [])

    def test_prune_removes_half_results_and_the_oldest(self):
        for name in "abcd":
            self.assertEqual(self.build(name, "head -c 1M /dev/zero >x"), "ready")
        (self.results / "half").mkdir()
        cache = self.results.with_name("discarded")  # as a cancelled pruning leaves it
        (cache / "half").mkdir(parents=True)
        self.assertEqual(self.prune(), ["a", "b", "c", "d"])
        self.assertFalse(cache.exists())
        self.assertEqual(self.prune("--max-bytes", 5 * MIB // 2, "--keep", "ab,a"), ["a", "d"])
        self.assertEqual(self.prune("--max-bytes", 0, "--keep", "a", "--keep", "d"), ["a", "d"])


class Files(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        answer = self.server.files.get(self.path, 404)
        self.send_response(answer if isinstance(answer, int) else 200)
        self.end_headers()
        self.wfile.write(b"" if isinstance(answer, int) else answer)

    def log_message(self, *_):
        pass


def tar(entries):
    """A str is the target of a symbolic link."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as archive:
        for name, content in entries.items():
            info = tarfile.TarInfo(name)
            if isinstance(content, str):
                info.type, info.linkname, content = tarfile.SYMTYPE, content, b""
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    return data.getvalue()


def zipped(entries):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as archive:
        for name, content in entries.items():
            archive.writestr(name, content)
    return data.getvalue()


class Downloads(Case):
    PROGRAM = b"#!/bin/sh\necho runs\n"

    def setUp(self):
        super().setUp()
        self.server = http.server.HTTPServer(("127.0.0.1", 0), Files)
        self.server.files = {}
        threading.Thread(target=self.server.serve_forever, args=[0.05]).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)

    def download(self, name, answer, sha256=None, port=None):
        self.server.files[f"/{name}?v=1"] = answer
        url = f"http://127.0.0.1:{port or self.server.server_port}/{name}?v=1"
        command = self.command("download", name, "--url", url, "--name", "tool", "--sha256",
                               sha256 or hashlib.sha256(answer).hexdigest().upper())
        return run(*command).stdout.splitlines()[-1]

    def test_every_format_gives_the_same_path(self):
        for name, content in {"tool-arm": self.PROGRAM,
                              "tool.xz": lzma.compress(self.PROGRAM),
                              "tool.bz2": bz2.compress(self.PROGRAM),
                              "flat.tgz": tar({"tool": self.PROGRAM, "licence": b""}),
                              "top.tar.gz": tar({"./tool-1.2-arm/tool": self.PROGRAM}),
                              "top.zip": zipped({"tool-1.2/tool": self.PROGRAM})}.items():
            with self.subTest(name):
                self.assertEqual(self.download(name, content), "ready")
                self.assertEqual(run(self.results / name / "tool").stdout, "runs\n")

    def test_a_build_runs_beside_a_download_that_does_not_end(self):
        def start(command):
            job = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
            self.addCleanup(job.terminate)
            return job

        def has_built():
            client.sendall(b"x" * 1000)  # or curl would give up
            return build.poll() is not None

        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server.settimeout(120)  # jobs run at idle priority
        download = start(self.command("download", "slow", "--name", "tool", "--sha256", "0",
                                      "--url", f"http://127.0.0.1:{server.getsockname()[1]}/tool"))
        client = self.enterContext(server.accept()[0])
        client.recv(4096)
        client.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
        build = start(self.build_command("a", "touch made"))
        eventually(has_built, "the build waits for the download", 120)
        self.assertEqual(build.communicate()[0].splitlines()[-1], "ready")
        client.shutdown(socket.SHUT_WR)
        self.assertIn("the file's SHA-256 is", download.communicate()[0])

    def test_a_wrong_checksum_shows_both_values(self):
        self.assertEqual(self.download("a", b"x", "0" * 64),
                         f"failed the file's SHA-256 is {hashlib.sha256(b'x').hexdigest()}, but "
                         f"the manifest says {'0' * 64}")
        self.assert_nothing_left()

    def test_only_a_wrong_url_is_the_commits_fault(self):
        self.assertRegex(self.download("a", 404, "0"), "^failed .*check the URL.* 404")
        self.assertRegex(self.download("a", 503, "0"), "^blocked .* 503")
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            self.assertRegex(self.download("a", b"", port=closed.getsockname()[1]),
                             "^blocked .*check the internet connection")
        self.assert_nothing_left()

    def test_an_archive_cannot_write_outside_its_folder(self):
        outside = self.state / "outside"
        outside.mkdir()
        outside.chmod(0o777)
        for name, content in {"up.tgz": tar({"../../../outside/x": b"x"}),
                              "link.tgz": tar({"link": str(outside), "link/x": b"x"}),
                              "damaged.zip": b"no archive"}.items():
            with self.subTest(name):
                self.assertRegex(self.download(name, content), "^failed the archive cannot be")
        self.assert_nothing_left()
        self.download("up.zip", zipped({"../../../outside/x": b"x"}))  # unzip drops the "../"
        self.assertEqual(list(outside.iterdir()), [])


if __name__ == "__main__":
    flock.main()
