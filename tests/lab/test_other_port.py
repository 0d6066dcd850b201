"""A pushed app that ignores $PORT is told where it listens, and the advised setting works."""

import json

import flock
from app_lab import AppTest
from flock import eventually

SETTINGS = "apiVersion: covey.dev/v1\nkind: Settings\nspec:\n  workloads:\n    fixed:\n      "


class OtherPort(AppTest):
    def is_told(self, app: str, command: str, advice: str) -> None:
        def instances() -> str:
            return json.dumps(self.pi1.instances(app))

        self.push(app, {"Procfile": f"web: {command}\n", "page": "up"}, "-o", "no-wait", "main")
        eventually(lambda: advice in instances(), instances, 120)

    def test_each_app_is_told_its_own_port(self) -> None:
        setting = "ports: [{name: http, port: 3000}]"
        self.is_told("fixed", "python3 -m http.server 3000 & wait", setting)
        self.pull()
        self.flock.apply({"apps/fixed/settings.yaml": f"{SETTINGS}{setting}\n"})
        self.expect("fixed", "/page", "up")
        self.is_told("hidden", "python3 -m http.server --bind 127.0.0.1 8080",
                     "it opened localhost:8080. Give it $HOST and $PORT")


if __name__ == "__main__":
    flock.main()
