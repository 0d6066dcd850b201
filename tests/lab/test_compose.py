"""docs/guides/compose.md: a pushed Compose file or Dockerfile is an app. The cases build on each
other."""

import os
import re
from pathlib import Path
from unittest import mock

import debian_images as images
import flock
from app_lab import Files, server
from debian_images import Layer
from image_lab import ImageTest

COMPOSE = """
services:
  front:
    image: {nginx}
    ports: ["8080:80"]
    volumes: ["./nginx.conf:/etc/nginx/nginx.conf:ro", "assets:/srv/assets:ro"]
    depends_on: [app]
  app:
    build: {{context: app, args: [MAKER=ann]}}
    environment: {{TOKEN: "${{TOKEN}}", GREETING: "${{GREETING:-hello}}"}}
    volumes: ["assets:/www/assets", "./conf:/conf", "./uploads:/uploads", "/conf/own"]
    tmpfs: /scratch
    secrets: [api-key]
    stop_signal: SIGKILL
    depends_on: {{seed: {{condition: service_completed_successfully}}}}
  seed:
    image: {redis}
    command: redis-cli -h db setnx token ${{TOKEN}}
    depends_on: [db]
  quits: {{image: "{redis}", command: "true"}}
  locked:
    build: {{context: app, args: [MAKER=ann]}}
    entrypoint: /src/start
    stop_signal: SIGKILL
    healthcheck: {{test: "sh /src/limits >/tmp/next && mv /tmp/next /tmp/probe"}}
    read_only: true
    cap_drop: [all]
    cap_add: [kill]
    security_opt: ["no-new-privileges:true"]
    ulimits: {{core: 0, nproc: 999999999, nofile: 777}}
    tmpfs: ["/small:noexec,size=64k,mode=700", "/large:size=64000g"]
    volumes: [/own, /tmp]
  db:
    image: {redis}
    command: redis-server --protected-mode no --appendonly yes
    ports: ["${{DB_PORT}}:6379"]
    volumes: ["db:/data"]
    container_name: cache
volumes: {{assets: , db: }}
secrets: {{api-key: {{file: secrets/key.txt}}}}
"""
NGINX = images.NGINX_CONFIG.replace("location /uploads/ { dav_methods PUT; autoindex on; }", """
        location / { proxy_pass http://app:80; }
        location /assets/ { root /srv; }
        location /edition { return 200 first; }""")
# BusyBox's server listens on "::", as most programs do.
DOCKERFILE = """\
# syntax=docker/dockerfile:1
FROM --platform=$BUILDPLATFORM scratch AS base
ADD base.tar /
FROM base AS maker
ARG MAKER
RUN <<EOF
mkdir -p /made/assets /made/gone
echo "by $MAKER" > /made/assets/logo
cat /proc/sys/kernel/random/uuid > /made/step
id -u > /made/user
cat /proc/self/uid_map > /made/users
EOF
FROM base
COPY --link --from=maker /made /www
RUN rm -r /www/gone /bin/vi && mkdir -p /conf/own && echo image > /conf/own/word
COPY . /src
VOLUME /declared /run
RUN --mount=type=bind,source=www,target=/pages cp -r /pages/. /www && chmod +x /www/cgi-bin/*
CMD ["httpd", "-f", "-p", "80", "-h", "/www"]
"""
LIMITS = """grep 'CapBnd\\|NoNewPrivs' /proc/self/status; ulimit -Hc; ulimit -Hn
touch /x 2>/dev/null || echo read-only"""
LOCKED = ["CapBnd:", f"{1 << 5:016x}", "NoNewPrivs:", "1", "0", "777", "read-only"]  # 5: CAP_KILL
UNUSED_STEPS_MAX = 16  # of os_buildah.c
ASK = """#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
printf 'get token\\r\\nquit\\r\\n' | nc db 6379 | tr -d '\\r' | sed -n 2p
"""
SOURCE: Files = {"Dockerfile": DOCKERFILE, "build.log": "", "limits": LIMITS,
                 "www/index.html": "one", "www/cgi-bin/token": ASK}


class Compose(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        cls.compose = COMPOSE.format(nginx=cls.registry.push("nginx:1", images.nginx()),
                                     redis=cls.registry.push("redis:1", images.redis()))

    def add_base(self, app: str, folder: str) -> None:
        own = self.commit(app, {f"{folder}/.keep": ""})
        Path(own, folder, "base.tar").write_bytes(images.base().archive)
        # These two are as Windows saves them, and the script lacks the right to run.
        Path(own, folder, ".dockerignore").write_bytes("*.log\r\n".encode("utf-16"))
        Path(own, folder, "start").write_bytes(b"#!/bin/sh\r\nexec httpd -f\r\n")

    def push_project(self, app: str, token: str) -> str:
        self.add_base(app, "app")
        self.config(app, "seal", "API_KEY", input="made-up-key")
        return self.push(app, {"compose.yaml": self.compose, "nginx.conf": NGINX,
                               ".env": f"TOKEN={token}\r\nDB_PORT=6380\r\nUNUSED=x\r\n",
                               "conf/a": "pushed", "conf/b": "pushed", "conf/c": "pushed",
                               **{f"app/{path}": text for path, text in SOURCE.items()}})

    def list_processes(self, app: str) -> dict[str, int]:
        names = (app, f"{app}-app", f"{app}-db")
        return {name: self.pi1.instances(name)[f"{name}.0"]["pid"] for name in names}

    def list_restarted(self, before: dict[str, int]) -> list[str]:
        return [name for name, pid in self.list_processes("shop").items() if pid != before[name]]

    def ask_published(self, port: int) -> str:
        return self.flock.inside("client", "redis-cli", "-h", self.address, "-p", str(port), "get",
                                 "token", check=False).stdout.strip()

    def check_restrictions(self) -> None:
        self.assertEqual(self.sh("shop-locked", """
            for d in / /src /own /declared /run /tmp /small /dev/shm; do
                touch $d/x 2>/dev/null && echo $d
            done; true""").split(), ["/own", "/declared", "/run", "/tmp", "/small", "/dev/shm"])
        inside = self.flock.must(self.home("shop"), "exec", "shop-locked", "--", "sh",
                                 "/src/limits", input="").stdout
        seen = {"run": self.sh("shop-locked", LIMITS), "exec": inside,
                "health check": self.sh("shop-locked", "cat /tmp/probe")}
        self.assertEqual({way: text.split() for way, text in seen.items()},
                         dict.fromkeys(seen, LOCKED))
        self.assertEqual(self.sh("shop-locked", "chown 1 /own/x 2>/dev/null || echo no"), "no")
        mounts = self.sh("shop-locked", "cat /proc/mounts")
        self.assertRegex(mounts, r"/small tmpfs \S*noexec\S*size=64k,mode=700")
        self.assertNotRegex(mounts, r"/large tmpfs \S*size=\d{11}k")

    def test_1_one_push_runs_all_services(self) -> None:
        said = self.push_project("shop", "made-up-1")
        self.assertIn("shop runs by compose.yaml, because it has that file", said)
        self.assertIn("shop.local leads to port 80 of front", said)
        self.assertEqual(re.findall(r"(\S+) has ended with exit code 0", said), ["shop-quits"])
        self.assertNotIn("warning", said)
        self.assertEqual([self.get("shop", path)
                          for path in ("/", "/assets/logo", "/cgi-bin/token")],
                         ["one", "by ann\n", "made-up-1\n"])
        self.assertEqual(self.sh("shop-app",
                                 "cat /run/secrets/api-key /conf/own/word; ls /src /www"),
                         "made-up-keyimage\n/src:\nDockerfile\nbase.tar\nlimits\nstart\nwww\n\n"
                         "/www:\nassets\ncgi-bin\nindex.html\nstep\nuser\nusers")
        self.assertEqual(self.sh("shop-app", "wget -qO- front/edition; ls /bin/vi; true"), "first")
        own = self.sh("shop-seed", "grep ' seed' /etc/hosts").split()[0]
        self.assertIn(f" addr={own}:", self.sh("shop-seed", "redis-cli -h db client info"))
        self.assertEqual(self.sh("shop-seed", "redis-cli -h cache get token"), "made-up-1")
        self.assertIn("Read-only", self.sh("shop", "touch /srv/assets/x 2>&1; true"))
        self.assertEqual(self.get("shop", "/user"), "0\n")
        self.assertNotEqual(self.get("shop", "/users").split()[1], "0")
        self.assertNotIn("made-up", self.in_cluster("log", "--patch", "main"))
        flock.eventually(lambda: self.ask_published(6380) == "made-up-1", "6380 is not published")
        self.check_restrictions()
        self.await_all_good()

    def test_2_two_apps_have_a_db_on_one_pi(self) -> None:
        self.shell("settings", "blog", "set",
                   f"nodeSelector={{covey.dev/node: {self.home('shop').name}}}")
        said = self.push_project("blog", "made-up-2")
        self.assertRegex(said, r"6380:6379 is not published, because the app \w+ has that number")
        self.assertEqual([self.get(app, "/cgi-bin/token") for app in ("shop", "blog")],
                         ["made-up-1\n", "made-up-2\n"])
        other = self.sh("shop-app", "grep ' db' /etc/hosts").split()[0]
        given = self.pi1.instances("shop")["shop.0"]["ports"]["http"]
        for endpoint in f"{other}:6379", f"localhost:{given}":
            self.assertIn("refused", self.sh("blog-app", f"wget -O- {endpoint} 2>&1; true"))
        self.shell("destroy", "blog", "--yes")

    def test_3_a_change_of_the_code_needs_no_registry_and_restarts_no_database(self) -> None:
        self.registry.stop()
        self.addCleanup(self.registry.start)
        step, before = self.get("shop", "/step"), self.list_processes("shop")
        self.push("shop", {"app/www/index.html": "two"})
        self.assertEqual((self.get("shop"), self.get("shop", "/step")), ("two", step))
        self.assertEqual(self.list_restarted(before), ["shop", "shop-app"])

        before = self.list_processes("shop")
        self.push("shop", {"nginx.conf": NGINX.replace("first", "second"), "README": "words"})
        self.assertEqual(self.get("shop", "/edition"), "second")
        self.assertEqual(self.list_restarted(before), ["shop"])

    def test_4_a_push_and_the_app_change_the_same_folder(self) -> None:
        self.sh("shop-app",
                "cd /conf; echo own >a; echo own >b; echo own >d; echo kept >/uploads/x")
        self.push("shop", {"conf/a": "newer", "conf/c": None})
        self.assertEqual(self.sh("shop-app", "cd /conf; grep -s . a b c d; true").split(),
                         ["a:newer", "b:own", "d:own"])
        self.assertIn("the push has replaced conf/a", self.shell("logs", "shop-app").stdout)
        aside = self.home("shop").state.glob("instances/shop.0/project-replaced/*/conf/a")
        self.assertEqual([path.read_text() for path in aside], ["own\n"])
        self.assertEqual(self.shell("files", "shop-app", "get", "/uploads/x").stdout, "kept\n")

    def test_5_a_service_behind_the_proxy_that_does_not_start_is_rolled_back(self) -> None:
        broken = DOCKERFILE.replace('"80"', '"81"')
        self.shell("timeout", "30")
        self.assertIn("rolled back", self.push("shop", {"app/Dockerfile": broken}, succeeds=False))
        self.expect("shop", "/", "two")
        said = self.push("shop", {"app/Dockerfile": DOCKERFILE + "RUN echo no good; exit 3\n"},
                         succeeds=False)
        self.assertIn("no good", said)
        said = self.push("shop", {"app/Dockerfile": DOCKERFILE + 'CMD ["false"]\n'}, succeeds=False)
        self.assertRegex(said, r"shop-app.0 on \w+ failed \d times")
        self.push("shop", {"app/Dockerfile": DOCKERFILE})
        self.shell("timeout", "120")

    def test_6_variables_images_and_rollbacks(self) -> None:
        self.assertIn("no service gets OTHER",
                      self.config("shop", "set", "GREETING=hi", "OTHER=1").stderr)
        self.assertEqual(self.sh("shop-app", "echo $GREETING $OTHER"), "hi")
        self.assertIn("DB_PORT is not sealed",
                      self.config("shop", "import", input="DB_PORT=6380\nGREETING=hey\n").stderr)
        self.registry.push("redis:1", images.redis().changed(Layer().file("/newer", "")))
        self.push("shop", {"app/www/index.html": "three"})
        self.assertNotIn("newer", self.sh("shop-db", "ls /"))
        self.assertRegex(self.image("update", "shop"),
                         "(?s)redis:1 has a newer image.*rebuild shop-app --no-cache")
        self.assertIn("newer", self.sh("shop-db", "ls /"))
        self.config("shop", "set", "GREETING=last")
        self.shell("rollback", "shop")
        self.assertNotIn("newer", self.sh("shop-db", "ls /"))
        self.assertEqual((self.get("shop"), self.sh("shop-app", "echo $GREETING")),
                         ("three", "last"))
        self.assertEqual(self.get("shop", "/cgi-bin/token"), "made-up-1\n")

    def test_7_a_limited_key_gains_nothing_of_the_pi(self) -> None:
        def push_limited(compose: str, succeeds: bool) -> str:
            with mock.patch.dict(os.environ, FORCED="push-only shop"):
                return self.push("shop", {"compose.yaml": compose}, succeeds=succeeds)

        for old, new, reason in (("./uploads:", "/etc:", "has not been given the folder"),
                                 ("container_name: cache", "privileged: true", "no privileges"),
                                 ('"${TOKEN}"', '"$${secret:other/key}"', "only the app's config")):
            self.assertRegex(push_limited(self.compose.replace(old, new), False),
                             rf"compose.yaml:\d+: .*{reason}")
        wider = self.compose.replace('["${DB_PORT}:6379"]', '["${DB_PORT}:6379", "7000:7000"]')
        wider = wider.replace("name: cache", "name: cache\n    pids_limit: 9999")
        self.assertRegex(push_limited(wider, True),
                         "(?s)7000:7000 is not published.*db: the limit for processes is 1024")
        self.config("shop", "set", "GREETING=again")
        self.assertNotRegex(self.in_cluster("show", "main:apps/shop/shop.yaml"), r"\b(7000|9999)\b")
        self.assertEqual(self.ask_published(6380), "made-up-1")

        self.sh("shop-app", "ln -s /etc /conf/link")
        said = push_limited(wider.replace("./uploads:", "./conf/link:"), False)
        self.assertIn("its mount at /uploads", said)
        self.assertRegex(self.push("shop", {"compose.yaml": self.compose.replace(
            "container_name: cache", "network_mode: host")}, succeeds=False),
            r"compose.yaml:\d+: db: network_mode: the app has not been granted")
        self.push("shop", {"compose.yaml": self.compose})

    def test_8_the_files_of_a_service_stay_its_own_under_another_web_service(self) -> None:
        self.sh("shop", "echo front >/mine")
        self.sh("shop-app", "echo app >/mine")
        self.shell("settings", "shop", "set", "source.skip=front", "source.web=app:80")
        self.assertEqual((self.get("shop"), self.sh("shop", "cat /mine")), ("three", "app"))
        self.shell("settings", "shop", "unset", "source.skip", "source.web")
        self.assertEqual(self.sh("shop", "cat /mine"), "front")

    def test_9_a_dockerfile_alone_and_the_rule_for_the_way(self) -> None:
        self.add_base("solo", ".")
        self.config("solo", "set", "MAKER=bea")
        many_steps = "STOPSIGNAL SIGKILL\n" + "WORKDIR /www\n" * (UNUSED_STEPS_MAX + 1)
        said = self.push("solo", {**SOURCE, "Dockerfile": DOCKERFILE + many_steps})
        self.assertIn("solo runs by Dockerfile", said)
        self.assertEqual(self.get("solo", "/assets/logo"), "by bea\n")
        self.assertEqual(self.sh("solo", "echo $MAKER $PORT"), "bea 80")
        # This build removes the many steps that it has replaced, and must keep its own.
        self.push("solo", {"Dockerfile": DOCKERFILE.replace("by $", "from $") + many_steps})
        step = self.get("solo", "/step")
        self.push("solo", {"www/index.html": "two"})
        self.assertEqual((self.get("solo"), self.get("solo", "/step")), ("two", step))
        self.shell("rebuild", "solo", "--no-cache")
        self.assertNotEqual(self.get("solo", "/step"), step)
        own = Path(self.commit("solo", {"www/index.html": "three"}))
        (own / "Dockerfile").write_bytes((DOCKERFILE + many_steps).encode("utf-16"))
        self.push("solo", {})
        self.assertEqual(self.get("solo"), "three")
        (own / ".dockerignore").write_bytes("*.log\n".encode("utf-32"))
        self.assertIn(".dockerignore cannot be read", self.push("solo", {}, succeeds=False))
        (own / ".dockerignore").write_bytes(b"*.log\n" * (1 << 18))
        self.assertIn("it is to ignore", self.push("solo", {}, succeeds=False))
        (own / ".dockerignore").unlink()
        (own / ".dockerignore").symlink_to("../elsewhere")
        self.assertIn("it is to ignore", self.push("solo", {}, succeeds=False))
        (own / ".dockerignore").unlink()
        self.push("solo", {})
        self.assertIn("built from a Dockerfile", self.image("show", "solo", succeeds=False))
        self.shell("settings", "solo", "set", "jobs.tidy.schedule=@daily", "jobs.tidy.command=true")

        said = self.push("plain", {**server("1"), "Procfile": "web: python3 serve\n",
                                   "Dockerfile": "FROM scratch\n"})
        self.assertIn("because a Procfile or its settings name its processes", said)
        self.assertIn("because it has run so before",
                      self.push("plain", {"Procfile": "web: python3 ./serve\n",
                                          "compose.yaml": "x"}))
        said = self.push("odd", {"Procfile": "web: exit 1\n", "Dockerfile": "FROM scratch\n"},
                         succeeds=False)
        self.assertIn("to build its Dockerfile instead", said)

    def test_a_job_has_the_protections_of_its_service(self) -> None:
        self.add_base("vault", ".")
        self.push("vault", {**SOURCE, "compose.yaml": """
services:
  a: {build: ., stop_signal: SIGKILL, read_only: true, cap_drop: [ALL], cap_add: [KILL],
      ulimits: {core: 0, nofile: 777}}"""})
        self.shell("settings", "vault", "set", "jobs.look.schedule=@yearly",
                   "jobs.look.command=sh /src/limits >/declared/seen")
        self.shell("cron", "run", "vault-look", "--wait")
        self.assertEqual(self.sh("vault", "cat /declared/seen").split(), LOCKED)


if __name__ == "__main__":
    flock.main()
