"""A variable that looks like a secret reaches its app and never Git, whichever command sets it."""

import debian_images as images
import flock
from app_lab import server
from image_lab import ImageTest

HIDDEN = "hunter"  # in every value that must be sealed
COMPOSE = """
services:
  wiki:
    image: {image}
    ports: ["8080:80"]
    hostname: ${{HOST_KEY}}
    environment: {{DB_PASSWORD: "${{DB_PASSWORD}}"}}
"""


class SecretVariables(ImageTest):
    def tearDown(self) -> None:
        self.assertNotIn(HIDDEN, self.in_cluster("log", "-p", "--all"))
        self.assertNotIn(HIDDEN, self.shell("events").stdout)

    def list_secrets(self, app: str) -> list[str]:
        return [path for path in self.in_cluster("ls-tree", "-r", "--name-only", "main").split()
                if path.startswith(f"apps/{app}/secret-")]

    def test_config_set_and_settings(self) -> None:
        self.assertIn("sealed API_KEY:", self.config("shop", "set", "API_KEY=hunter0").stderr)
        self.push("shop", {"Procfile": "web: python3 serve", **server("v1")})
        words = ["shop", "set", "DB_PASSWORD=hunter1 '$x", "MODE=fast",
                 "URL=sql://ann:hunter2@${node:name}/a"]
        self.assertIn("sealed DB_PASSWORD, URL:", self.config(*words).stderr)
        self.expect("shop", "/DB_PASSWORD", "v1 hunter1 '$x")
        self.assertEqual(self.get("shop", "/API_KEY"), "v1 hunter0")
        self.assertRegex(self.get("shop", "/URL"), r"^v1 sql://ann:hunter2@pi\d/a$")
        self.assertIn("MODE=fast", self.config("shop").stdout)
        self.assertIn("Nothing has changed", self.config(*words).stdout)

        self.config("shop", "set", "API_KEY=hunter3")
        self.expect("shop", "/API_KEY", "v1 hunter3")
        self.assertEqual(len(self.list_secrets("shop")), 2)

        words = ["settings", "shop", "set", "workloads.shop.env=[{name: TOKEN, value: hunter4}]"]
        self.assertIn("sealed TOKEN:", self.shell(*words).stderr)
        self.expect("shop", "/TOKEN", "v1 hunter4")
        self.assertIn("Nothing has changed", self.shell(*words).stdout)

    def test_image_and_add(self) -> None:
        said = self.image("add", "web", self.registry.push("nginx:1", images.nginx()), "--env",
                          "DB_PASSWORD=hunter1")
        self.assertIn("sealed DB_PASSWORD:", said)
        self.assertEqual(self.sh("web", "echo $DB_PASSWORD"), "hunter1")
        said = self.image("set", "web", "--env", "DB_PASSWORD=hunter1")
        self.assertIn("Nothing has changed", said)
        self.image("set", "web", "--env", "DB_PASSWORD=hunter2")
        self.assertEqual(self.sh("web", "echo $DB_PASSWORD"), "hunter2")
        self.assertEqual(len(self.list_secrets("web")), 1)

        said = self.shell("add", "alerts", "WEBHOOK_URL=http://127.0.0.1:9/?token=hunter3").stderr
        self.assertIn("sealed WEBHOOK_URL:", said)
        self.assertEqual(self.sh("alert-sender", "echo \"$WEBHOOK_URL\""),
                         "http://127.0.0.1:9/?token=hunter3")

    def test_what_a_compose_file_needs_in_clear(self) -> None:
        image = self.registry.push("nginx:2", images.nginx())
        self.config("wiki", "set", "HOST_KEY=first", "DB_PASSWORD=hunter1")
        said = self.push("wiki", {"compose.yaml": COMPOSE.format(image=image)}, succeeds=False)
        self.assertIn("config wiki set --plain HOST_KEY=", said)
        self.config("wiki", "set", "--plain", "HOST_KEY=first")
        self.push("wiki", None)

        said = self.config("wiki", "set", "HOST_KEY=second", "DB_PASSWORD=hunter2").stderr
        self.assertIn("HOST_KEY is not sealed", said)
        self.assertEqual(self.sh("wiki", "echo $DB_PASSWORD"), "hunter2")
        self.assertEqual(len(self.list_secrets("wiki")), 1)
        value = "HOST_KEY=http://ann:hunter3@host"
        for done in (self.config("wiki", "set", value, check=False),
                     self.config("wiki", "import", input=value, check=False)):
            self.assertIn("HOST_KEY has a password or a token", done.stderr)
        compose = COMPOSE.format(image=image).replace("hostname: ", "working_dir: /")
        said = self.push("blog", {"compose.yaml": compose, ".env": "HOST_KEY=token=hunter3"},
                         succeeds=False)
        self.assertIn("HOST_KEY has a password or a token", said)


if __name__ == "__main__":
    flock.main()
