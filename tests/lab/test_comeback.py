"""An app that is removed and comes back has its password, its networks and its policy again."""

import debian_images as images
import flock
from flock import eventually
from image_lab import ImageTest

LOGIN = ("-u", "ann:open sesame")
PRIVATE = 'ports: ["127.0.0.1:8080:80"], env_file: .env'
BACK = "gets back what protected it before its removal: its password"


class Comeback(ImageTest):
    def protect(self, app: str) -> None:
        self.shell("password", app, "set", "ann", "--stdin", input="open sesame")
        self.shell("settings", app, "set", "allow=10.77.0.0/24",
                   "networkPolicy.egress.homeNetwork=false")

    def ask(self, app: str, *options: str) -> str:
        return self.get(app, "/", "-o", "/dev/null", "-w", "%{http_code}", *options)

    def assert_protected(self, app: str) -> None:
        eventually(lambda: self.ask(app, *LOGIN) == "200", f"{app} refuses its password")
        self.assertEqual(self.ask(app), "401")
        self.assertIn("10.77.0.0/24", self.shell("settings", app).stdout)
        self.assertIn("not the home network", self.shell("describe", app).stdout)

    def test_by_a_push_and_by_a_rollback(self) -> None:
        self.assertNotIn("gets back", self.push("site", {"index.html": "one"}))
        unprotected = self.in_cluster("rev-parse", "main").strip()
        self.protect("site")
        self.shell("destroy", "site", "--yes")
        said = self.shell("rollback", "site", unprotected, check=False).stderr
        self.assertIn("lacks the password", said)
        said = self.shell(*said.split(": ")[-1].split()).stderr
        self.assertIn("gets back its settings", said)
        self.assertNotIn("stay as they are", said)
        self.assert_protected("site")

        self.shell("destroy", "site", "--yes")
        self.config("site", "set", "TYPED=by mistake")
        self.shell("destroy", "site", "--yes")
        self.config("site", "set", "MODE=fast")
        said = self.push("site", {"index.html": "two"})
        self.assertIn(BACK + ", allowed networks, network policy", said)
        self.assert_protected("site")
        self.assertIn("MODE=fast", self.config("site").stdout)

        self.shell(*said.split("To do without that, run: ")[1].splitlines()[0].split())
        self.shell("destroy", "site", "--yes")
        self.assertNotIn("gets back", self.push("site", {"index.html": "three"}))
        self.expect("site", "/", "three")

    def test_by_an_image_and_by_a_compose_file(self) -> None:
        image = self.registry.push("nginx:1", images.nginx())
        self.image("add", "wiki", image)
        self.protect("wiki")
        self.shell("destroy", "wiki", "--yes")
        self.assertIn(BACK, self.image("add", "wiki", image))
        self.assert_protected("wiki")

        self.shell("destroy", "wiki", "--yes")
        compose = f'services: {{wiki: {{image: "{image}", {PRIVATE}}}}}'
        self.assertIn(BACK, self.push("wiki", {"compose.yaml": compose, ".env": "A=b"}))
        self.assert_protected("wiki")
        self.assertEqual(self.sh("wiki", "echo $A"), "b")

    def test_by_the_catalogue(self) -> None:
        self.shell("add", "web")
        self.shell("settings", "web", "set", "workloads.metrics-app.listen=cluster")
        self.shell("password", "web", "set", "ann", "--stdin", input="open sesame")
        self.shell("destroy", "web", "--yes")
        said = self.shell("add", "web").stderr
        self.assertIn(BACK, said)
        eventually(lambda: self.ask("api") == "401", "it asks for no password")
        self.assertNotIn(self.ask("api", *LOGIN), ("401", "503"))


if __name__ == "__main__":
    flock.main()
