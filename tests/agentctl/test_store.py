"""What an entry of a store becomes: docs/reference/stores.md.

test_store.py build/release/bin/test_adapt_entry"""

import json
import subprocess
import sys
import unittest

import yaml

PROGRAM = sys.argv.pop(1)


def ask(entry: str, **request: object) -> dict:
    done = subprocess.run(
        [PROGRAM],
        input=json.dumps({"entry": entry, **request}),
        text=True,
        capture_output=True,
        check=True,
    )
    return json.loads(done.stdout)


def adapt(services: dict, about: dict | None = None, **request: object) -> dict:
    """The answer, with the app's "services"."""
    answer = ask(
        yaml.safe_dump(
            {"name": "app", "services": services, "x-casaos": about or {}}, sort_keys=False
        ),
        **request,
    )
    return {**answer, "services": yaml.safe_load(answer["compose"])["services"]}


class Entries(unittest.TestCase):
    def test_values_survive_with_their_types(self) -> None:
        values = [
            "no",
            "0123",
            "1.10",
            "",
            " a",
            "a: b",
            "#",
            "*x",
            "a\nb: c",
            "ü\u2028\x7f",
            "$$TZ",
            "22:22",
            "~",
            7,
            True,
            None,
            [],
            {},
            [["a", {"b": [1]}], {"c": "d", "e": "f"}],
        ]
        self.assertEqual(adapt({"a": {"labels": values}})["services"]["a"]["labels"], values)

    def test_aliases_are_expanded_and_bounded(self) -> None:
        merged = ask("x-a: &a {restart: always, user: a}\nservices: {s: {user: b, <<: *a}}")
        self.assertEqual(
            merged["entry"]["compose"], {"services": {"s": {"user": "b", "restart": "always"}}}
        )
        self.assertEqual(merged["entry"]["name"], "my-app")
        bomb = "".join(f"x-{i + 1}: &a{i + 1} [*a{i}, *a{i}, *a{i}]\n" for i in range(25))
        for text in f"x-0: &a0 b\n{bomb}services: {{s: *a25}}", "services: &a {s: *a}":
            self.assertIn("more than 5000 values", ask(text)["error"])
        for text in "", "[]", "services:", "{", "name: ../..\nservices: {s: {}}":
            self.assertIn("error", ask(text), text)

    def test_an_entry_cannot_claim_an_origin_or_an_answer(self) -> None:
        forged = ask(
            "x-covey-store: {url: other, published: '22'}\n"
            "<<: {x-covey-store: {url: other}}\nservices: {s: {ports: ['22:22']}}"
        )
        origin = yaml.safe_load(forged["compose"])["x-covey-store"]
        self.assertEqual((origin["url"], origin["published"]), ("https://git.test/lab", ""))

    def test_its_texts_have_no_control_characters(self) -> None:
        about = {"tagline": {"de_DE": "x", "en_us": "a\x1b[2J\nb" + "ü" * 200}}
        summary = adapt({"a": {}}, about)["entry"]["summary"]
        self.assertRegex(summary, r"^a \[2J bü{96}$")

    def test_only_the_page_and_the_named_ports_are_open(self) -> None:
        ports = [
            "8097:8096",
            {"target": 53, "published": "5353", "protocol": "udp"},
            "9000",
            "0.0.0.0:2222:22",
            "10-12:10-12",
            "${PORT:-23}:23",
            {"target": 5, "published": "$P"},
        ]
        closed = adapt({"a": {"ports": ports}}, {"port_map": "8097"})
        self.assertEqual((closed["web"], closed["closed"]), ("a:8096", "5353,2222,10-12"))
        self.assertEqual(
            closed["services"]["a"]["ports"],
            ["8097:8096", "53/udp", "9000/tcp", "22/tcp", "10-12/tcp", "23/tcp", "5/tcp"],
        )
        opened = adapt({"a": {"ports": ports}}, {"port_map": "8097"}, publish="5353,22")
        self.assertEqual(opened["services"]["a"]["ports"][1:4], [ports[1], "9000/tcp", "22/tcp"])
        secure = adapt({"a": {"ports": ports[:1]}}, {"port_map": "8097", "scheme": "https"})
        self.assertEqual((secure["web"], secure["closed"]), ("none", "8097"))
        self.assertEqual(adapt({"a": {"network_mode": "host"}}, {"port_map": 81})["web"], "a:81")

    def test_only_its_own_data_moves_into_its_folder(self) -> None:
        volumes = [
            "/DATA/AppData/$AppID/a:/a",
            {"type": "bind", "source": "/DATA/Media"},
            "/DATA:/all",
            "/DATABASE:/b",
            "/etc:/c",
            "/opt/vc/lib:/d",
        ]
        service = {"a": {"volumes": volumes, "devices": ["/dev/dri:/dev/dri", "/dev/sda"]}}
        shared = adapt(service)
        self.assertEqual(
            shared["services"]["a"]["volumes"], ["./DATA/AppData/app/a:/a", *volumes[1:]]
        )
        self.assertEqual(shared["without"], "/opt/vc/lib,/dev/dri")
        self.assertEqual(
            adapt(service, ownFolders=True)["services"]["a"]["volumes"][1:],
            [{"type": "bind", "source": "./DATA/Media"}, "./DATA:/all", *volumes[3:]],
        )

    def test_no_path_can_add_to_a_suggested_command(self) -> None:
        for path in "/a;reboot", "/a grants=hostNetwork", "${A:-/b}", "/a'", "/DATA/AppData/`b`":
            for part in (
                {"services": {"a": {"volumes": [f"{path}:/c"]}}},
                {"services": {"a": {"volumes": [{"source": "/c", "target": path}]}}},
                {"services": {"a": {"devices": [path]}}},
                {"volumes": {"v": {"driver_opts": {"device": path}}}},
                {"secrets": {"s": {"file": path}}},
            ):
                answer = ask(json.dumps({"services": {"a": {}}, **part}))
                self.assertIn("special character", answer.get("error", ""), part)


class Variables(unittest.TestCase):
    SERVICES = {
        "db": {"environment": ["POSTGRES_PASSWORD=word", "POSTGRES_USER=word", "SECRET=other"]},
        "cache": {"environment": {"REDIS_PASSWORD": "red"}, "command": "serve --pass red"},
        "web": {
            "environment": {
                "DB_PASSWORD": "word",
                "URL": "pg://word:word@db",
                "TZ": "$TZ",
                "SECRET": "s" * 40,
                "APP_KEY": "base64:" + "k" * 43 + "=",
                "RANDOM_ROOT_PASSWORD": "yes",
                "API_KEY": "user_provided",
                "TOKEN": "",
                "HOST": "example.com",
            }
        },
    }

    def adapt(self, **request: object) -> tuple[dict, dict]:
        answer = adapt(self.SERVICES, {"main": "web"}, **request)
        return answer, {name: s["environment"] for name, s in answer["services"].items()}

    def test_published_secrets_are_replaced_in_all_services(self) -> None:
        answer, env = self.adapt()
        self.assertEqual(
            env["db"],
            {
                "POSTGRES_PASSWORD": "${DB_PASSWORD}",
                "POSTGRES_USER": "word",
                "SECRET": "${SECRET_2}",
            },
        )
        self.assertEqual(
            env["web"],
            {
                **self.SERVICES["web"]["environment"],
                "DB_PASSWORD": "${DB_PASSWORD}",
                "URL": "pg://word:${DB_PASSWORD}@db",
                "TZ": "${TZ:-Europe/Berlin}",
                "SECRET": "${SECRET}",
                "APP_KEY": "${APP_KEY}",
                "TOKEN": "${TOKEN:-}",
            },
        )
        self.assertEqual(
            answer["secrets"],
            {
                "DB_PASSWORD": "0" * 24,
                "SECRET": "1" * 40,
                "APP_KEY": f"base64:{'2' * 43}=",
                "SECRET_2": "3" * 24,
            },
        )
        self.assertEqual((answer["kept"], answer["empty"]), ("REDIS_PASSWORD", "TOKEN"))
        self.assertEqual(env["cache"], {"REDIS_PASSWORD": "red"})

    def test_the_owners_values_count(self) -> None:
        answer, env = self.adapt(variables={"POSTGRES_PASSWORD": 1, "HOST": 1, "NEW": 1})
        self.assertNotIn("POSTGRES_PASSWORD", answer["secrets"])
        self.assertEqual(
            [env["web"][name] for name in ("DB_PASSWORD", "HOST", "NEW")],
            ["${POSTGRES_PASSWORD}", "${HOST}", "${NEW}"],
        )

    def test_only_a_password_without_a_value_is_asked_for(self) -> None:
        services = {"a": {"environment": {"MY_PASSWORD": "$MY_PASSWORD", "MAIL": "${MAIL}"}}}
        answer = adapt(services)
        self.assertEqual((answer["needed"], answer["empty"]), ("MY_PASSWORD", "MAIL"))
        self.assertEqual(adapt(services, variables={"MY_PASSWORD": 1})["needed"], "")

    def test_an_update_changes_no_secret(self) -> None:
        first, _ = self.adapt()
        again, _ = self.adapt(variables=first["secrets"], deployed=first["compose"])
        self.assertEqual((again["compose"], again["secrets"]), (first["compose"], {}))
        _, env = self.adapt(deployed="DB_PASSWORD: word\nPOSTGRES_PASSWORD: word\n")
        self.assertEqual(env["db"]["POSTGRES_PASSWORD"], "word")


if __name__ == "__main__":
    unittest.main()
