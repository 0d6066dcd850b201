"""The README's path under the packaged unit, with every kind of link: two apps get PostgreSQL,
Redis and RabbitMQ, and one calls the other. Its arguments are those of test_install.py."""

import json
import shlex
import shutil

from test_install import (
    HOME,
    ROOT,
    TwoPis,
    describe,
    main,
    make_repository,
    on_pc,
    request,
    type_in,
    write_requirements,
)

REQUIREMENTS = ["pika==1.3.2", "psycopg2-binary==2.9.10", "redis==5.2.1"]
SERVERS = ("postgres", "redis", "rabbitmq")
APP = HOME / "app"


def make_app():
    write_requirements(APP, REQUIREMENTS)
    shutil.copy(ROOT / "tests/systemd/linked_app.py", APP / "app.py")
    make_repository(APP.name)


def link(app):
    type_in(HOME, f"ssh covey@pi1.local add {' '.join(SERVERS)} --for {app}")


def push(app):
    type_in(APP, f"git push covey@pi1.local:{app}.git main")


def everywhere(*notes):
    return dict.fromkeys(SERVERS, list(notes))


class Links(TwoPis):
    more_packages = ("postgresql", "redis-server", "rabbitmq-server", "python3-venv")

    def post(self, app, path, body):
        answer = request(app, path, f"--data-raw {shlex.quote(body)}")
        if not answer:
            self.fail(on_pc(f"ssh covey@pi1.local logs {app}", check=False).stdout + describe())
        return json.loads(answer)

    def test_two_apps_with_every_kind_of_link(self):
        self.install()
        self.bootstrap()
        make_app()
        link("shop")  # installs the servers
        push("shop")
        self.assertEqual(self.post("shop", "/notes", "order"), everywhere("order"))

        push("blog")
        link("blog")  # PostgreSQL and RabbitMQ run already, and so does the app
        self.assertEqual(self.post("blog", "/notes", "post"), everywhere("post"))

        type_in(HOME, "ssh covey@pi2.local config blog set 'SHOP_URL=http://${service:shop/http}'")
        self.assertEqual(self.post("blog", "/shop", "advert"), everywhere("order", "advert"))

        url = self.post("blog", "/variable", "AMQP_URL")
        self.assertEqual(self.post("shop", "/login", url), "accepted")
        type_in(HOME, "ssh covey@pi1.local db unlink blog --in rabbitmq")
        self.assertEqual(self.post("shop", "/login", url), "refused")

        self.wait_for("healthy")
        self.check_units()
        self.assertEqual(self.post("shop", "/folder", "uploads"), "made")


if __name__ == "__main__":
    main()
