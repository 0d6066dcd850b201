"""The dashboards' files, as far as they can be checked without Grafana: lab.monitoring runs every
query against a real Prometheus."""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import yaml

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))
from catalog_files import CATALOG, write_example  # noqa: E402

FILES = CATALOG / "grafana/files"
WIDTH = 24  # of Grafana's grid
# Title, panels, seconds between refreshes: as people know them.
KNOWN = {"Web Server Metrics": (8, "30s"), "RabbitMQ & Order Pipeline": (20, "10s"),
         "SmartBiz": (8, "30s"), "Flock": (12, "30s")}
TYPES = {"gauge", "piechart", "row", "stat", "timeseries"}  # that Grafana has without a plugin


def cells(panel: dict[str, Any]) -> set[tuple[int, int]]:
    at = panel["gridPos"]
    return {(x, y) for x in range(at["x"], at["x"] + at["w"])
            for y in range(at["y"], at["y"] + at["h"])}


class Dashboards(unittest.TestCase):
    def setUp(self) -> None:
        self.boards = {file.name: json.loads(file.read_text()) for file in FILES.glob("*.json")}

    def test_all_are_there_and_loaded(self) -> None:
        found = {}
        for board in self.boards.values():
            panels = sum(panel["type"] != "row" for panel in board["panels"])
            found[board["title"]] = panels, board["refresh"]
        self.assertEqual(found, KNOWN)
        self.assertEqual(len({board["uid"] for board in self.boards.values()}), len(KNOWN))
        document = (CATALOG / "grafana/grafana.yaml").read_text()
        of_k3s = (ROOT / "docs/reference/k3s/running.md").read_text()
        for name in self.boards:
            self.assertIn(f"path: dashboards/{name}, source: {name}", document)
            self.assertIn(name, of_k3s)

    def test_panels_have_a_place_and_a_source(self) -> None:
        sources = set(re.findall(r"uid: (\S+)", (FILES / "sources.conf").read_text()))
        for name, board in self.boards.items():
            taken: set[tuple[int, int]] = set()
            ids = [panel["id"] for panel in board["panels"]]
            self.assertEqual(len(ids), len(set(ids)), name)
            for panel in board["panels"]:
                with self.subTest(board=name, panel=panel["title"]):
                    self.assertIn(panel["type"], TYPES)
                    self.assertFalse(taken & cells(panel), "it lies on another one")
                    self.assertLessEqual(max(x for x, _ in cells(panel)), WIDTH - 1)
                    taken |= cells(panel)
                    if panel["type"] == "row":
                        continue
                    self.assertIn(panel["datasource"]["uid"], sources)
                    references = [target["refId"] for target in panel["targets"]]
                    self.assertTrue(references)
                    self.assertEqual(len(references), len(set(references)))

    def test_alerts_are_about_what_is_told(self) -> None:
        """A rule whose metric nobody has never fires."""
        told = "".join(file.read_text() for folder in ("agent", "workloads")
                       for file in (ROOT / folder).rglob("*.c"))
        rules = (CATALOG / "prometheus/files/alerts.yml").read_text()
        names = set(re.findall(r"\b(?:covey|smartbiz|payments)_\w+", rules))
        self.assertGreater(len(names), 15)
        self.assertEqual([name for name in sorted(names) if f'"{name}"' not in told], [])


class Sources(unittest.TestCase):
    """What Grafana is given to read from, by its own script and a stand-in for the program."""

    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "grafana").write_text("#!/bin/sh\nenv\n")
        (self.home / "grafana").chmod(0o755)
        # lab.example seals with the real agentctl.
        (self.home / "agentctl").write_text("#!/bin/sh\ncat >/dev/null\n")
        (self.home / "agentctl").chmod(0o755)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.home}:{os.environ['PATH']}"))
        document = next(yaml.safe_load_all((CATALOG / "grafana/grafana.yaml").read_text()))
        for file in document["spec"]["files"]:
            (self.home / file["path"]).parent.mkdir(exist_ok=True)
            shutil.copy(FILES / file["source"], self.home / file["path"])

    def start(self, **servers: str) -> tuple[dict[str, str], str]:
        """Type and address of each source, and the environment of Grafana."""
        environment = {"PATH": f"{self.home}:/usr/bin:/bin", "HOME": str(self.home), "PORT": "3000",
                       "CONFIG_DIR": str(self.home), "GRAFANA_HOME": str(self.home), **servers}
        said = subprocess.run(["sh", self.home / "grafana.sh"], env=environment, check=True,
                              capture_output=True, text=True).stdout
        found = {}
        for file in (self.home / "provisioning/datasources").iterdir():
            for source in yaml.safe_load(file.read_text())["datasources"]:
                url = re.sub(r"\$([A-Z]+)", lambda name: servers[name[1]], source["url"])
                found[source["type"]] = url
        return found, said

    def test_logs_are_beside_metrics(self) -> None:
        everything, said = self.start(LOKI="10.0.0.1:3100", VICTORIALOGS="10.0.0.2:9428")
        self.assertEqual(everything, {"prometheus": "http://127.0.0.1:9090",
                                      "loki": "http://10.0.0.1:3100",
                                      "victoriametrics-logs-datasource": "http://10.0.0.2:9428"})
        self.assertIn("GF_PLUGINS_PREINSTALL=victoriametrics-logs-datasource\n", said)
        found, said = self.start()  # switched off again
        self.assertEqual(set(found), {"prometheus"})
        self.assertNotIn("PREINSTALL", said)

    def test_a_new_password_is_set_in_an_existing_database(self) -> None:
        (self.home / "grafana").write_text('#!/bin/sh\necho "$*"; [ "$1" != cli ] || cat\n')
        self.start(GF_SECURITY_ADMIN_PASSWORD="first")
        (self.home / "data").mkdir()
        (self.home / "data/grafana.db").write_text("SQLite")
        self.assertNotIn("cli", self.start(GF_SECURITY_ADMIN_PASSWORD="first")[1].split())
        self.assertEqual(self.start(GF_SECURITY_ADMIN_PASSWORD="n\\ew $1")[1].splitlines(), [
            f"cli --homepath {self.home} admin reset-admin-password --password-from-stdin",
            "n\\ew $1", f"server --homepath {self.home}"])

    def test_switching_on_leads_logs_there(self) -> None:
        for app, server in (("logs", "victorialogs"), ("loki", "loki")):
            copy = write_example(self.home / app)
            subprocess.check_output([ROOT / "tests/lab/enable_example.sh", copy, app])
            cluster = yaml.safe_load((copy / "cluster.yaml").read_text())
            self.assertEqual(cluster["spec"]["logsTo"], server)
            grafana = next(yaml.safe_load_all((copy / "apps/grafana/grafana.yaml").read_text()))
            documents = yaml.safe_load_all((copy / f"apps/{app}/{server}.yaml").read_text())
            spec = next(documents)["spec"]
            self.assertEqual(spec["nodeSelector"], grafana["spec"]["nodeSelector"])
            port = spec["ports"][0]["port"]
            self.assertIn({"name": server.upper(), "value": f"127.0.0.1:{port}"},
                          grafana["spec"]["env"])
            self.assertEqual(grafana["spec"]["replicas"], 0)

    def test_grafana_waits_for_nobody(self) -> None:
        """A reference to a service holds a start until that is ready."""
        for file in (CATALOG / "grafana/grafana.yaml", FILES / "sources.conf"):
            self.assertNotRegex(file.read_text(), r"\$\{service:[a-z]|dependsOn")

    def test_loki_is_a_good_guest(self) -> None:
        """All that it keeps is below HOME; it keeps two days, and calls nobody."""
        text = (CATALOG / "loki/files/loki.conf").read_text()
        settings = yaml.safe_load(text.replace("${HOME}", "/home").replace("${PORT}", "3100"))
        self.assertEqual(settings["server"]["http_listen_port"], 3100)
        self.assertEqual(settings["server"]["grpc_listen_address"], "127.0.0.1")
        paths = re.findall(r": (/\S+)", yaml.dump(settings))
        self.assertEqual([path for path in paths if not path.startswith("/home/data")], [])
        self.assertEqual(settings["limits_config"]["retention_period"], "48h")
        self.assertTrue(settings["compactor"]["retention_enabled"])
        self.assertTrue(settings["compactor"]["delete_request_store"])
        self.assertFalse(settings["analytics"]["reporting_enabled"])


if __name__ == "__main__":
    unittest.main()
