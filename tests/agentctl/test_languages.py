"""What agentctl import makes of an app's files, and what it says about them.

    test_languages.py AGENTCTL
"""
import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
ENVIRONMENT = {**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1",
               **{f"GIT_{who}_{what}": "test" for who in ("AUTHOR", "COMMITTER")
                  for what in ("NAME", "EMAIL")}}
PAGE = {"index.html": "page"}
FLASK = {"app.py": "app = Flask(__name__)\n"}
DJANGO = {"manage.py": "('DJANGO_SETTINGS_MODULE', 'a.settings')", "requirements.txt": "django"}
VITE = {"dev": "vite", "build": "vite build"}
SETTINGS = "apps/shop/settings.yaml"
MAIN = 'if __name__ == "__main__":\n    init_db()\n    app.run()\n'

Files = dict[str, str | bytes]


def package(scripts: dict[str, str] | None = None, **fields: object) -> Files:
    return {"package.json": json.dumps({"scripts": scripts or {"start": "node a"}, **fields})}


def python(*requirements: str) -> Files:
    return {**FLASK, "requirements.txt": "\n".join(requirements)}


def settings(**spec: object) -> Files:
    """Unlike the other files, this one goes to the cluster's repository."""
    return {SETTINGS: yaml.dump({"apiVersion": "covey.dev/v1", "kind": "Settings", "spec": spec})}


def inside(folder: str, files: Files) -> Files:
    return {f"{folder}/{name}": text for name, text in files.items()}


class Imports(unittest.TestCase):
    def call(self, folder: Path, *words: object, succeeds: bool = True) -> str:
        done = subprocess.run(list(map(str, words)), cwd=folder, text=True, check=False,
                              env={**ENVIRONMENT, "COVEY_SOCKET": str(folder / "none")},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout)
        return done.stdout

    def commit(self, folder: Path, files: Files) -> None:
        for name, text in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_bytes(text.encode() if isinstance(text, str) else text)
        self.call(folder, "sh", "-ec", "git init -q --template=; git add -A; git commit -qm change")

    def setUp(self) -> None:
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.app, self.clone = self.top / "case/shop", self.top / "case/flock"
        self.commit(self.top / "empty",
                    {"cluster.yaml": (ROOT / "provisioning/first-commit/cluster.yaml").read_text()})

    def start(self, files: Files) -> None:
        shutil.rmtree(self.top / "case", ignore_errors=True)
        shutil.copytree(self.top / "empty", self.clone)
        if SETTINGS in files:
            self.commit(self.clone, {SETTINGS: files[SETTINGS]})
        self.commit(self.app, {name: text for name, text in files.items() if name != SETTINGS})

    def gets(self, files: Files, pattern: str, *options: str, lacks: str = r"\0") -> str:
        """Both patterns are for the messages, followed by the manifest. Returns the build."""
        self.start(files)
        said = self.call(self.clone, PROGRAM, "import", self.app, *options)
        self.assertNotIn("shop.yaml", self.call(self.clone, PROGRAM, "validate", "."))
        manifest = (self.clone / "apps/shop/shop.yaml").read_text()
        self.assertRegex(said + manifest, pattern)
        self.assertNotRegex(said + manifest, lacks)
        script = next(yaml.safe_load_all(manifest))["spec"]["build"]["command"][2]
        self.call(self.app, "sh", "-nc", script)
        return script

    def refuses(self, files: Files, pattern: str, *options: str) -> None:
        self.start(files)
        self.assertRegex(self.call(self.clone, PROGRAM, "import", self.app, *options,
                                   succeeds=False), pattern)


class Languages(Imports):
    def test_a_guess_publishes_no_source(self) -> None:
        for name, text in (("Dockerfile", ""), ("a/b/Settings.PY", ""), ("notes.db", ""),
                           ("api/mail.js", "require('express')"), ("a/.htaccess", "Deny from all")):
            self.refuses({**PAGE, name: text}, f'also {name}.*"web: COMMAND".*"static: FOLDER"')
        self.refuses({**PAGE, "$(a b).py": ""}, "also __a_b_.py")
        self.refuses({**PAGE, **package({"start": "vite --host"})}, "Add a build script")
        self.gets({**PAGE, "forms/contact.php": ""}, r"\(PHP\)")
        self.gets({**PAGE, **package(VITE), "public/contact.php": ""}, r"\(Node.js\)")
        self.gets({**PAGE, ".github/check.py": "", "app.js": "alert()"}, r"\(static files\)")

    def test_the_advised_line_settles_it(self) -> None:
        others = dict.fromkeys(["go.mod", "Cargo.toml", "main.py", "index.php", "main.c", "pom.xml",
                                "CMakeLists.txt", "server.js"], "")
        self.gets({**others, "Procfile": "static: www"}, r"(?s)\(static files\).*ln -s www .site")
        self.gets({**package(VITE), "Procfile": "static: www"}, r"run build\s+ln -s www .site")
        self.refuses({**PAGE, "Procfile": "static: ../.."}, 'expected "static: FOLDER"')

    def test_the_push_quotes_what_only_a_dockerfile_says(self) -> None:
        image = {"Dockerfile": "FROM python:3.13\nENV DJANGO_SETTINGS_MODULE=a.web\nCMD serve -x\n"}
        self.gets({**DJANGO, **image},
                  "(?s)source.version=3.13.*with: CMD serve -x.*set DJANGO_SETTINGS_MODULE=a.web")
        self.gets({**package(), "Dockerfile": "FROM node:24-slim"}, "set source.version=24")
        self.refuses({"pyproject.toml": '[project.scripts]\nbot = "a:b"\ntool = "a:c"\n'},
                     "the first is: bot")

    def test_the_push_names_what_is_left_to_do(self) -> None:
        self.gets({**python("celery"), "render.yaml": 'startCommand: "celery --app a worker"'},
                  "render.yaml starts a worker with: celery --app a worker\n")
        self.gets({**DJANGO, "a/urls.py": "path('a/', admin.site.urls)", "a/local.example.py": ""},
                  "(?s)run shop .* manage.py createsuperuser.*local.example.py is an example")

    def test_debian_s_modules_are_shown_only_after_pip(self) -> None:
        def named(package: str) -> Files:
            return {**python("flask"), "Procfile": "web: x",
                    **settings(workloads={"shop": {"packages": [package]}})}

        self.gets(named("python3-gpiozero"), "(?s)pip install -r.*site-packages = true",
                  lacks="--system-site-packages")
        self.gets(named("python3-dev"), "pip install -r", lacks="system-site-packages")

    def test_a_job_keeps_the_only_program(self) -> None:
        self.gets({"go.mod": "", **settings(processes={"web": None})}, r'ln -s "\$1" .web',
                  lacks="cannot tell what to run")

    def test_an_unclear_app_is_told_its_choices(self) -> None:
        self.refuses({"Dockerfile": ""}, "(?s)containers need a push.*Procfile.*way=dockerfile")
        self.refuses({"api/go.mod": "", "jobs/go.mod": ""}, "settings shop set source.folder=api")
        self.refuses({**PAGE, "Procfile.txt": "web: a"}, "git mv Procfile.txt Procfile")
        self.refuses({**PAGE, "package.json": "{,}"}, "not valid JSON")
        self.refuses(package(VITE, dependencies={"express": "5"}), "has express, but no start")
        self.refuses({**package(VITE), "requirements.txt": ""}, "also has requirements.txt")

    def test_a_missing_file_is_named(self) -> None:
        flask = {"app.py": "from flask import Flask\n" + FLASK["app.py"]}
        self.refuses(flask, "app.py needs flask.*pip freeze > requirements.txt")
        self.gets({**flask, "requirements.txt": "flask"}, "gunicorn app:app")
        self.refuses({"manage.py": "DJANGO_SETTINGS_MODULE"}, "needs Django.*requirements.txt")
        self.refuses({"files.php": ""}, 'no index.php.*"php: .".*/files.php')

    def test_collectstatic_at_a_start(self) -> None:
        django = {"manage.py": "", "requirements.txt": "django"}
        self.gets({**django, "Procfile": "web: python manage.py collectstatic && gunicorn a"},
                  "warning: the build runs collectstatic")
        self.gets({**django, "Procfile": "web: gunicorn a"}, "gunicorn a", lacks="the build runs")

    def test_the_web_command(self) -> None:
        self.gets(package({**VITE, "start": "node a"}), "npm start")
        self.gets(package({**VITE, "start": "vite build && node a"}), "npm start")
        self.gets(package({"start": "ng serve", "build": "ng build"}), "apache2", lacks="npm start")
        self.gets({"setup.py": "", "src/a/b.py": FLASK["app.py"]}, "gunicorn a.b:app")
        self.gets({"requirements.txt": "Flask", "a/__init__.py": "def create_app():"},
                  r"'a:create_app\(\)'")
        self.gets({"setup.py": "", "a/wsgi.py": "application = make()"}, "a.wsgi:application")
        self.gets({"setup.py": "", "gunicorn.conf.py": 'wsgi_app = "a:b"'}, "gunicorn --bind")
        self.gets({"setup.py": "", "a/main.py": "app = FastAPI()"}, r"\.\./a >.*beside-app.pth")
        self.gets({"main.py": "", "alive.py": FLASK["app.py"]}, "python main.py")
        self.gets({"app.py": FLASK["app.py"] + MAIN}, ".serve.py app")
        self.gets({"app.py": FLASK["app.py"] + MAIN, "schema.sql": "DROP TABLE a"},
                  "warning: the main block", lacks="waitress")
        self.gets({**FLASK, "a/settings.py": "ALLOWED_HOSTS = [\n  'a.org',\n]"}, 'adds ".local"')
        self.gets({"go.mod": "", "a.go": "func main() {}"}, r"(?s)-ldflags=-w.*go install \./\.\n")

    def test_the_default_servers_take_open_connections(self) -> None:
        own = {"Procfile": "web: gunicorn app:app"}
        self.gets(python("flask"), "--threads 64")
        self.gets({**python("flask"), **own}, "gunicorn", lacks="--threads")
        self.gets({**python("flask-sock"), **own}, "--threads 64")
        self.gets({**python("flask"), "gunicorn.conf.py": "threads = 2"}, "gunicorn",
                  lacks="--threads")
        self.gets({**python("Flask-SocketIO"), "app.py": "    socketio.run(app)"}, ".serve.py app")
        self.gets({**DJANGO, "requirements.txt": "channels", "a/asgi.py": ""}, "uvicorn a.asgi")

    def test_a_procfile_gets_the_server_that_it_names(self) -> None:
        own = {"Procfile": "web: gunicorn app:app"}
        self.gets({**python("flask"), **own}, "pip install gunicorn")
        self.gets({**python("gunicorn"), **own}, "gunicorn", lacks="pip install gunicorn")

    def test_a_database_in_tmp_gets_a_warning(self) -> None:
        self.gets({**python("flask"), "a/b.py": 'URI = "sqlite:////tmp/a.db"'},
                  "warning: a/b.py names the database /tmp/a.db")
        self.gets({**python("flask"), "tests/b.py": '"/tmp/a.db"'}, "gunicorn", lacks="warning")

    def test_static_files_of_django(self) -> None:
        self.gets(DJANGO, "StaticFilesHandler", lacks="collectstatic|warning")
        self.gets({**DJANGO, "a/settings.py": "STATIC_ROOT = 'WhiteNoiseMiddleware'"},
                  "collectstatic", lacks="StaticFilesHandler")
        self.gets({**python("flask"), "manage.py": "import flask_script"}, "gunicorn",
                  lacks="Static")

    def test_a_program_without_a_port_is_a_worker(self) -> None:
        bot = {**package(dependencies={"discord.js": "14"}), "a.js": "client.login()"}
        self.gets(bot, "runs as a worker", lacks="Route")
        self.gets({"requirements.txt": "aiogram", "bot.py": ""}, "python bot.py", lacks="Route")
        python_bot = {"requirements.txt": "discord.py", "bot.py": ""}
        self.gets({**python_bot, "a.py": "async def server(self):"}, "a worker", lacks="Route")
        self.gets({**python_bot, "a.py": "a = HTTPServer(b)"}, "Route", lacks="a worker")
        self.gets({**bot, "alive.js": "server.listen(8080)"}, "Route", lacks="a worker")
        self.gets({**bot, **package(dependencies={"unknown": "1"})}, "Route", lacks="a worker")

    def test_a_server_on_localhost_gets_a_proxy(self) -> None:
        local = {**package(), "a.js": "server.listen(3000, 'localhost')"}
        self.gets(local, "proxy.sh; npm start")
        self.gets({**local, "b.js": "main.listen(process.env.PORT)"}, "npm start", lacks="proxy")

    def test_parts_in_folders_are_one_app(self) -> None:
        front, back = inside("frontend", package(VITE)), inside("backend", python("flask"))
        both = r"(?s)proxy.sh; gunicorn.*buildDir}/backend\n.*backend/.venv/bin.*cd ./frontend"
        self.gets({**front, **back}, both, lacks="warning")
        self.gets({**front, **back, **package({"start": "concurrently a b"})}, both)
        self.gets({**front, **back, **package({"build": "npm run build --prefix frontend"})}, both)
        self.gets({**front, **python("flask")},
                  r"(?s)proxy.sh; gunicorn.*buildDir}\n.*cd ./frontend")
        self.gets({**package(VITE), **back}, r"(?s)proxy.sh; gunicorn.*buildDir}/./.site")
        self.gets({**front, **back, "Procfile": "web: cd backend && gunicorn a"},
                  r"(?s)buildDir}\n.*backend/.venv/bin")
        self.gets({**front, **back, "backend/pages.py": "'../frontend/dist'"}, "cd ./frontend",
                  lacks="proxy")
        self.gets({**package(VITE), **python("flask"), "pages.py": "'client/dist'"},
                  r"(?s)gunicorn.*cd \./\.\n.*npm run build", lacks="proxy|warning")
        self.gets({**package(VITE), "composer.json": "{}", "index.php": "",
                   ".gitignore": "/public/build"}, "(?s)composer install.*run build",
                  lacks="warning")
        rendered = package({"build": "next build"}, dependencies={"next": "15"})
        self.gets({**back, **inside("frontend", rendered)},
                  'warning: the front end in the folder "frontend" is left out', lacks="proxy")
        self.gets({**front, **package({"start": "node a", "build": "make"})}, "npm start",
                  lacks="frontend")
        self.gets({**back, "Procfile": "web: ./serve"}, "Procfile alone", lacks="backend")

    def test_settings_name_the_processes(self) -> None:
        worker = settings(processes={"worker": "celery"})
        self.gets({**python("celery"), **worker}, '(?s)gunicorn app:app.*shop-worker.*"celery"',
                  lacks="no worker runs")
        self.gets({"go.mod": "", **worker}, r'(?s)"\./\.web".*shop-worker')
        self.gets({"go.mod": "", **settings(processes={"web": "./.web -a"})}, r'ln -s "\$1" .web')
        self.gets({**python("flask"), **settings(processes={"web": None, "bot": "chat"})}, '"chat"',
                  lacks="Route")
        self.gets({"Procfile": "static: .\nA_b: old\nc: kept",
                   **settings(processes={"web": "new", "a-b": None})}, '(?s)"new".*"kept"',
                  lacks='"old"|warning')
        parts = {**inside("frontend", package(VITE)), **inside("backend", python("flask"))}
        self.gets({**parts, "tool/setup.py": "", "tool/Pipfile": "",
                   **settings(processes={"web": "serve"})},
                  r"(?s)proxy.sh; serve.*buildDir}/backend\n.*cd ./frontend")
        self.gets({"api/requirements.txt": "", **settings(processes={"web": "python a"})},
                  r"buildDir}/api\n")

    def test_settings_describe_the_source(self) -> None:
        parts = {**inside("apps/page", package(VITE)), **inside("apps/api", python("flask"))}
        self.gets({**parts, **settings(source={"folder": "apps/api", "frontEnd": "apps/page"})},
                  r"(?s)proxy.sh; gunicorn.*buildDir}/apps/api\n.*cd ./apps/page")
        self.refuses({**parts, **settings(source={"folder": "api"})}, "has no folder api")
        self.gets({**python("flask"), **inside("ui", package(VITE)),
                   **settings(source={"frontEnd": None})}, "gunicorn", lacks="npm")
        own = settings(source={"version": 22, "install": "get", "build": "a: b", "proxy": True})
        self.gets({**package({**VITE, "start": "node a"}), ".nvmrc": "18", **own},
                  r"(?s)pinned 22.*proxy.sh; npm start.*\( get \).*\( a: b \)",
                  lacks="npm install|run build|warning")

    def test_the_command_of_a_dockerfile_or_an_entry_point(self) -> None:
        self.gets({"requirements.txt": "aiogram",
                   "Dockerfile": 'CMD ["python3", "-u", "/app/a/b.py"]'},
                  "python a/b.py", lacks="Route")
        self.gets({"requirements/base.txt": "", "Dockerfile": "CMD gunicorn -b 0.0.0.0:80 a.b:c"},
                  "(?s)gunicorn a.b:c.*-r requirements/base.txt")
        self.refuses({"setup.py": "", "Dockerfile": "CMD python a.py /data"},
                     "(?s)has: CMD python a.py /data.*settings shop set .processes.web=")
        self.gets({**package({"a": "b"}), "Dockerfile": 'CMD ["node", "lib"]'}, '"node lib"')
        self.gets(package({"a": "b"}, main="lib/a.js", dependencies={"koa": "2"}), r'"node \."')

    def test_a_python_package_runs_by_its_module_or_its_only_command(self) -> None:
        self.gets({"requirements.txt": "aiogram", "Dockerfile": 'CMD ["python", "-m", "bot"]'},
                  "python -m bot", lacks="Route")
        self.gets({"setup.py": "", "a/main.py": FLASK["app.py"]}, "gunicorn a.main:app")
        one = '[project.scripts]\nserve = "a:b"\n'
        self.gets({"pyproject.toml": one}, '"serve"')
        self.gets({"setup.py": "'console_scripts': [\n  'serve = a:b',\n]"}, '"serve"')
        self.refuses({"pyproject.toml": one + 'wipe = "a:c"\n'}, "looked for:\n.*Python: found")
        self.gets({"pyproject.toml": one, "requirements.txt": "", "Procfile": "web: serve"},
                  "--editable")

    def test_tools_that_only_the_source_names(self) -> None:
        self.gets({"index.php": "", "a/b.php": "new IntlDateFormatter()"}, "php-intl")
        script = self.gets(package({"start": "corepack yarn go"}), "corepack")
        lines = [line for line in script.splitlines() if " .tools/bin" in line or ">.tools" in line]
        self.commit(self.app, {"yarn": "#!/bin/sh\necho ran $1"})
        self.assertEqual(self.call(self.app, "sh", "-ec", "\n".join(
            [*lines, "chmod +x yarn; PATH=. .tools/bin/corepack yarn go"])), "ran go\n")

    def test_what_the_app_may_need_comes_with_its_command(self) -> None:
        for name, text, command in ((".env.example", "", "config shop import"),
                                    ("config.json.example", "", "files shop put"),
                                    ("alembic.ini", "", "settings shop set .processes.release="),
                                    ("requirements.txt", "rq", "settings shop set .processes.work"),
                                    ("README.md", "a cron job", "settings shop set jobs")):
            self.gets({**python("flask"), name: text}, f"ssh covey@pi1.local {command}")

    def test_a_declared_version_stands_if_vite_runs_on_it(self) -> None:
        self.gets({**package(dependencies={"vite": "^5"}), ".nvmrc": "18"}, "Debian's 18")
        self.gets({**package(dependencies={"vite": "^7"}), ".nvmrc": "18"}, "warning: .*pinned 22")

    def test_declarations_are_honoured(self) -> None:
        self.gets(package(packageManager="yarn@4.9.1"), "(?s)cli-dist@4.9.1.*--immutable")
        self.gets(package(packageManager="pnpm@9.1.0+sha512.1"), r"(?s)pnpm@9.1.0\n.*pnpm install")
        library = {"require": {"php": "8", "ext-intl": "*"}, "require-dev": {"ext-ldap": "*"}}
        self.gets({"index.php": "", "composer.lock": json.dumps({"packages": [library]}, indent=4)},
                  "php-intl", lacks="php-ldap")
        self.gets({"Procfile": "web: heroku-php-apache2 -C a.conf -i b.ini www/"},
                  r'(?s)"-i b.ini" has no effect.*PWD/www/ .*Include \$PWD/a.conf')
        self.refuses({"Procfile": "web: heroku-php-nginx -C a.conf"}, "a.conf is for nginx")

    def test_an_app_that_needs_another_scheme_is_told_so(self) -> None:
        strict = {"index.php": "getenv('DATABASE_URL');", "lib/db.php": "case 'postgres':"}
        self.gets(strict, "warning: .*--for shop --scheme postgres\n", lacks="--for shop\n")
        self.gets({**strict, "lib/url.php": "case 'postgresql':"}, "PHP", lacks="--scheme")
        self.gets({**strict, "index.php": ""}, "PHP", lacks="--scheme")
        self.gets(python("SQLAlchemy", "asyncpg==0.29"), r"--scheme postgresql\+asyncpg\n")
        self.gets(python("SQLAlchemy", "psycopg2-binary"), "Python", lacks="--scheme")

    def test_an_app_that_reads_the_url_of_a_server_is_told_how_to_get_one(self) -> None:
        for variable, server in (("REDIS_URL", "redis"), ("DATABASE_URL", "postgres")):
            self.gets({**python("flask"), "config.py": f"os.environ.get('{variable}')"},
                      f"config.py reads {variable}.*add {server} --for shop\n")
            self.gets({**python("flask"), "tests/a.py": variable}, "Python", lacks="--for")

    def test_two_apps_never_have_the_same_command(self) -> None:
        """The agent would take the second for the first under a new name, and not start it."""
        self.start(package())
        commands = []
        for name in ("shop", "123"):
            self.call(self.clone, PROGRAM, "import", self.app, "--name", name)
            manifest = (self.clone / f"apps/{name}/{name}.yaml").read_text()
            commands.append(next(yaml.safe_load_all(manifest))["spec"]["command"])
        self.assertEqual(commands, [["bash", "-c", "npm start", name] for name in ("shop", "123")])

    def test_settings_can_name_another_source_folder(self) -> None:
        self.gets(FLASK, "Python")
        self.commit(self.clone, {
            "apps/shop/other/app.py": "",
            "apps/shop/settings.yaml": "apiVersion: covey.dev/v1\nkind: Settings\n"
                                       "spec: {workloads: {shop: {build: {source: other}}}}\n"})
        self.call(self.clone, PROGRAM, "validate", ".")

    def test_a_later_declaration_is_named_though_the_manifest_stays(self) -> None:
        self.gets({**package(), "package-lock.json": ""}, "npm ci", lacks="covey: warning")
        for name in ("yarn.lock", "bun.lockb", "Aptfile"):
            self.commit(self.app, {name: ""})
            self.assertIn(f"warning: {name} is not",
                          self.call(self.clone, PROGRAM, "import", self.app))

    def test_version_ranges(self) -> None:
        for wanted, chosen in ((">=3.12", "Debian's 3.13"), (">=3.9,<3.13", "the pinned 3.12")):
            self.gets({**FLASK, "pyproject.toml": f'requires-python = "{wanted}"'}, chosen,
                      "--debian", "13", lacks="warning")
        for wanted, said in (("~22.99.1", "warning: .*pinned 22"), ("14.x", "warning: .*Debian's"),
                             ("24", "pinned 22.*64-bit"), ("new", "does not understand")):
            self.gets(package(engines={"node": wanted}), said)
        self.gets(package(engines={"node": "24"}), "pinned 24", "--bits", "64")

    def test_a_version_that_the_app_does_not_declare_has_its_reason(self) -> None:
        self.gets(package(engines={"node": ">=16"}, dependencies={"vite": "5"}),
                  r">=16 \(package.json\) and >=20.19 \(for vite in package.json\)")
        self.gets(python("Django==6.0"), r">=3.12 \(for Django 6 in requirements.txt\)")

    def test_a_committed_list_of_static_files_keeps_its_entries(self) -> None:
        script = self.gets({
            **DJANGO, "a/settings.py": "STATIC_ROOT = 's'",
            "manage.py": f"{DJANGO['manage.py']}; import os; os.rename('b', 's/staticfiles.json')",
            "s/staticfiles.json": '{"paths": {"a": 1, "b": 1}}', "b": '{"paths": {"b": 2}}'}, "cp")
        steps = script[script.index("cp s/static"):].partition("|| true")[0]
        self.call(self.app, "env", f"TMPDIR={self.top}", "sh", "-ec",
                  steps.replace("python ", "python3 "))
        self.assertEqual((self.app / "s/staticfiles.json").read_text(),
                         '{"paths": {"a": 1, "b": 2}}')

    def test_what_its_author_has_prepared(self) -> None:
        self.gets({**DJANGO, "manage.py": "import django",
                   "a/wsgi.py": "application = get_wsgi_application()"}, "migrate.*gunicorn a.wsgi")
        self.gets({**python("flask"), "docker/uwsgi.ini": "enable-threads = true"},
                  "one request at a time", lacks="threads 64")
        self.gets({**python("flask"), "uwsgi.ini": "threads = 4"}, "threads 64")
        self.gets({**python("flask"), "docker/etc/crontabs/www": "0 8 * * * ./cli daily\n"},
                  r"(?s)not run: ./cli daily.*schedule='0 8 \* \* \*'")
        self.gets({**FLASK, "pyproject.toml": "",
                   "poetry.lock": 'name = "pyyaml"\nversion = "5.4.1"'},
                  "(?s)Cython<3.*poetry. export", "--bits", "64")
        self.gets({"setup.py": 'setup(install_requires=["matrix-nio"], scripts=["remind"])'},
                  '(?s)as a worker.*remind"')

    def test_an_added_worker_leaves_the_language_and_the_web_process(self) -> None:
        self.gets({"server.js": "app.listen(port)", "client/lib/demo.php": "<?php",
                   **settings(processes={"redis": "redis-server"})}, "node server.js")

    def test_an_install_command_runs_in_the_folder_of_the_program(self) -> None:
        self.gets({**inside("server", python("flask")), **settings(source={"install": "own"})},
                  r"(?s)cd \S*server.*\( own \)")

    def test_a_locked_package_can_need_a_newer_node(self) -> None:
        self.gets({**package(), "package-lock.json": '"node": ">=22.19.0"'}, "pinned 22")
        self.gets({**package(), "package-lock.json": '"node": "^18 || >=22"'}, "npm ci",
                  lacks="pinned")

    def test_an_install_command_replaces_composer(self) -> None:
        self.gets({"index.php": "", "composer.json": "{}", **settings(source={"install": "own"})},
                  r"\( own \)", lacks="composer install")

    def test_a_site_has_the_api_to_which_it_forwards(self) -> None:
        files = {**package(VITE), **PAGE, **inside("api", python("flask"))}
        self.gets(files, "static site", lacks="gunicorn")
        self.gets({**files, "vite.config.js": "proxy: {}"}, "gunicorn app:app")

    def test_the_only_page_of_a_site_is_its_index(self) -> None:
        script = self.gets({"Procfile": "static: .", "my board.html": "page"}, "apache")
        self.call(self.app, "sh", "-ec", script)
        self.assertEqual((self.app / "index.html").read_text(), "page")

    def test_django_without_a_database_has_no_migrations(self) -> None:
        files = {**DJANGO, "a/wsgi.py": DJANGO["manage.py"], "a/settings.py": "INSTALLED_APPS = []"}
        self.gets(files, "gunicorn a.wsgi", lacks="migrate")
        self.gets({**files, "a/local.py": "DATABASES = {}"}, "migrate")

    def test_scripts_with_other_names(self) -> None:
        files = package({"serve": "ts-node a.ts", "build": "b"}, dependencies={"express": "4"})
        self.gets({**files, "vite.config.ts": "process.env.API_URL"},
                  "(?s)name: API_URL.*npm run serve")
        self.gets({**python("flask"), **package({"build:css": "a"})}, "build:css is not run")
        self.refuses({"config.php": "", "server/index.php": ""}, "processes.php=server")

    def test_a_setting_of_the_build_before_the_first_push(self) -> None:
        early = settings(workloads={"shop": {"build": {"packages": ["gcc"]}}})
        self.gets({**python("flask"), **early}, "wrote apps/shop/shop.yaml")

    def test_32_bits(self) -> None:
        libraries = python("Pillow==11", "cffi", "numpy>=2", "psycopg2-binary")
        self.gets(libraries, "(?s)libopenjp2.*libopenblas0.*libpq-dev.*libffi-dev", "--bits", "32")
        self.gets(libraries, "pip install", "--bits", "64", lacks="gcc")
        self.refuses(python("psycopg[pool,binary]"), "plain psycopg.*64-bit", "--bits", "32")
        self.gets({**FLASK, "uv.lock": 'name = "pillow"'}, "(?s)libtiff6.*export", "--bits", "32")
        for files in (package(dependencies={"next": "16.5.0"}), python("torch"),
                      package(dependencies={"astro": "^7.5.0"})):
            self.refuses(files, "32 bits.*64-bit", "--bits", "32")
        self.gets(python("torch"), "warning: .*nodeSelector")

    def test_lines_that_end_in_cr_alone(self) -> None:
        texts = {"requirements.txt": "# ours\rpsycopg2\r", ".python-version": "3.14 \r",
                 "Procfile": "# ours\rweb: serve\rworker: work\r"}
        for encoding in ("utf-8", "utf-16"):
            files = {name: text.encode(encoding) for name, text in texts.items()}
            script = self.gets(files, '(?s)serve".*libpq-dev.*cpython-3.14.*work"')
            lines = [line for line in script.splitlines() if line.startswith(("to_utf8", "sed -i"))]
            self.call(self.app, "env", f"TMPDIR={self.top}", "sh", "-ec", "\n".join(lines))
            self.assertEqual((self.app / "requirements.txt").read_bytes(), b"# ours\npsycopg2\n")

    def test_the_encodings_of_windows(self) -> None:
        texts = {"requirements.txt": "psycopg2\r\n# č\r\n", ".python-version": "3.14\r\n",
                 "Procfile": "web: serve č\r\n"}
        for mark, encoding in (("\ufeff", "utf-8"), ("\ufeff", "utf-16-le"),
                               ("\ufeff", "utf-16-be"), ("", "utf-16-le")):
            files = {name: (mark + text).encode(encoding) for name, text in texts.items()}
            script = self.gets(files, '(?s)serve č".*libpq-dev.*cpython-3.14')
            conversion = [line for line in script.splitlines() if line.startswith("to_utf8")]
            self.call(self.app, "env", f"TMPDIR={self.top}", "LANG=C.UTF-8", "sh", "-ec",
                      "\n".join(conversion))
            self.assertEqual((self.app / "requirements.txt").read_bytes(),
                             texts["requirements.txt"].encode())
        self.refuses({"go.mod": b"\xff\xfea"}, "go.mod is not valid UTF-16")


if __name__ == "__main__":
    PROGRAM = Path(sys.argv.pop(1)).resolve()
    unittest.main()
