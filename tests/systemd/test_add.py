"""After the README's installation and bootstrap, from a PC that has only Git, ssh and curl: the
whole example in one command, and a Django app with its own database in two. No file is edited.

Its arguments are those of test_install.py. The Pis reach no internet, so they get stand-ins for
Grafana and cloudflared beforehand, and the app brings its wheels along."""

import json
import re

from test_install import (
    HOME,
    NAMES,
    ROOT,
    WAIT_S,
    TwoPis,
    await_answer,
    describe,
    eventually,
    main,
    make_repository,
    on_pc,
    pis,
    request,
    type_in,
    write_requirements,
)

REQUIREMENTS = ["Django==5.2.7", "dj-database-url==3.0.1", "gunicorn==23.0.0",
                "psycopg2-binary==2.9.10"]
NOTES = """import dj_database_url
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse
from django.urls import path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"],
                   DATABASES={"default": dj_database_url.config()})

def notes(request):
    with connection.cursor() as cursor:
        cursor.execute("CREATE TABLE IF NOT EXISTS notes (note text)")
        if request.body:
            cursor.execute("INSERT INTO notes VALUES (%s)", [request.body.decode()])
        cursor.execute("SELECT string_agg(note, ' ') FROM notes")
        return HttpResponse(cursor.fetchone()[0] or "none")

urlpatterns = [path("", notes)]
application = get_wsgi_application()
"""
SCRAPED = {"covey", "smartbiz-api", "rest-api", "metrics-app", "order-generator", "payment-service",
           "rabbitmq"}


def list_scraped():
    answer = json.loads(await_answer("grafana", "/api/v1/query?query=up==1"))
    return {series["metric"]["job"] for series in answer["data"]["result"]}


def expected_headline():
    """On a machine with cgroup v1, the containers get no controllers, and the status says so. The
    packages of an app may also bring a newer library than the image has."""
    controllers = on_pc("ssh pi2 cat /sys/fs/cgroup/cgroup.controllers").stdout.split()
    usual = "All good" if "memory" in controllers else "without memory"
    return f"({usual}|needs? a restart)"


def describe_failover():
    return on_pc("ssh covey@pi2.local events -n 30; ssh covey@pi2.local logs notes --tail 20",
                 check=False).stdout


class Add(TwoPis):
    more_packages = ("postgresql", "rabbitmq-server", "prometheus",
                     "prometheus-alertmanager",
                     "python3-venv")

    def test_the_example_and_an_app_with_a_database(self):
        self.install()
        for name in NAMES:
            on_pc(f"ssh {name} 'sudo useradd --system grafana; sudo mkdir /usr/share/grafana; "
                  f"sudo install /dev/stdin /usr/local/bin/grafana' <{ROOT}/tests/systemd/grafana")
            on_pc(f"ssh {name} sudo install /dev/stdin /usr/local/bin/cloudflared "
                  f"<{ROOT}/tests/lab/cloudflared")
        self.bootstrap()
        mistyped = on_pc("ssh covey@pi1.local add web postgress", check=False)
        self.assertRegex(mistyped.stdout, "nothing was changed.*Did you mean postgres")
        self.add_the_example()
        self.push_an_app()
        type_in(HOME, "ssh covey@pi2.local add tunnel BEHIND=smartbiz.local")
        self.wait_for("healthy")
        eventually(lambda: re.search(rf"(?s){expected_headline()}.*trycloudflare\.com", on_pc(
            "ssh covey@pi2.local status", check=False).stdout), describe, WAIT_S)
        pis("off", "pi1")
        self.assertEqual(await_answer("notes", "/"), "one")
        self.assertEqual(request("notes", "/", "-d two"), "one two", describe_failover())

    def add_the_example(self):
        said = type_in(HOME, "ssh covey@pi1.local add example")
        logins = {app: f"-u {user}:{password}" for app, user, password
                  in re.findall(r"log in to (\S+) as (\w+) with the password (\w+)", said)}
        for host, app, path in (("smartbiz", "smartbiz", "/api/customers"),
                                ("rabbitmq", "rabbitmq", "/api/overview"),
                                ("prometheus", "prometheus", "/api/v1/labels"),
                                ("alertmanager", "prometheus", "/api/v2/status")):
            self.assertIn(f"https://{host}.local/", said)
            await_answer(host, path, logins[app])
            self.assertEqual(request(host, path), "")
        await_answer("api", "/ready")
        eventually(lambda: list_scraped() >= SCRAPED, list_scraped, WAIT_S)

    def push_an_app(self):
        folder = HOME / "notes"
        write_requirements(folder, REQUIREMENTS)
        (folder / "Procfile").write_text("web: gunicorn notes\n")
        (folder / "notes.py").write_text(NOTES)
        make_repository("notes")
        type_in(folder, "ssh covey@pi1.local add postgres --for notes\n"
                        "git push covey@pi1.local:notes.git main")
        self.assertEqual(request("notes", "/", "-d one"), "one")


if __name__ == "__main__":
    main()
