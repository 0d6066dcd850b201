#!/usr/bin/python3
"""validate and a push name the features of Flux that Covey lacks, and count them at the end."""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

AGENTCTL = Path(sys.argv[1]).resolve()
KUSTOMIZATION = """\
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: %s, namespace: flux-system}
spec:
  path: %s
  sourceRef: {kind: GitRepository, name: %s}
"""
RELEASE = """\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: web}
spec:
  chartRef: {kind: OCIRepository, name: web}
  driftDetection: {mode: disabled}
  postRenderers: [{kustomize: {}}]
"""
PGP = """\
apiVersion: v1
kind: Secret
metadata: {name: login}
sops:
  pgp: [{fp: A}]
  mac: ENC[AES256_GCM,data:AA==,iv:AA==,tag:AA==,type:str]
"""
FILES = {
    "clusters/home/all.yaml": KUSTOMIZATION % ("web", "./apps/web", "flux-system")
    + KUSTOMIZATION % ("theirs", "./deploy", "theirs"),
    "apps/web/kustomization.yaml": "resources: [../base]\n",
    "apps/web/source.yaml": "# not listed\n" + RELEASE,
    "apps/base/kustomization.yaml": "resources: [release.yaml, login.yaml, source.yaml]\n",
    "apps/base/release.yaml": RELEASE,
    "apps/base/login.yaml": PGP,
    "apps/base/source.yaml": "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n"
                             "metadata: {name: theirs}\nspec: {url: 'https://git.invalid/theirs'}\n",
}
NAMED = ("apps/base/release.yaml:7: HelmRelease web: spec.postRenderers is not supported",
         "apps/base/login.yaml:4: SOPS with PGP is not supported",
         "clusters/home/all.yaml:14: Kustomization theirs: another Git repository is not supported")
COUNT = "3 features of Flux are not supported"


class Unsupported(unittest.TestCase):
    def setUp(self) -> None:
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.work = self.top / "work"
        for name, text in FILES.items():
            (self.work / name).parent.mkdir(parents=True, exist_ok=True)
            (self.work / name).write_text(text)

    def run_in_work(self, *words: str | Path) -> str:
        return subprocess.run(words, cwd=self.work, check=True, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT,
                              env={**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null"}).stdout

    def check_output(self, output: str) -> None:
        for line in NAMED:
            self.assertIn(line, output)
        self.assertIn("set sync.applier: flux in cluster.yaml", output)
        self.assertIn(COUNT, output.splitlines()[-1])

    def test_validate(self) -> None:
        self.check_output(self.run_in_work(AGENTCTL, "validate", "."))
        result = json.loads(self.run_in_work(AGENTCTL, "-o", "json", "validate", "."))
        self.assertEqual((result["valid"], result["unsupported"]), (True, 3))
        self.assertIn(("apps/base/release.yaml", 7),
                      [(warning["file"], warning["line"]) for warning in result["warnings"]])

    def test_a_source_folder_is_not_searched(self) -> None:
        for name, text in {
            "clusters/home/own.yaml": KUSTOMIZATION % ("own", "./apps/own", "flux-system"),
            "clusters/home/moved.yaml": KUSTOMIZATION % ("moved", "./apps/own", "flux-system")
            + "  targetNamespace: moved\n",
            "cluster.yaml": "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: home}\n",
            "apps/own/own.yaml": "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: own}\n"
                                 "spec: {command: [x], build: {command: [make]}}\n",
            "apps/own/src/release.yaml": RELEASE.replace("web", "example"),
            "apps/own/src/flux.yaml": KUSTOMIZATION % ("example", "./deploy", "theirs"),
        }.items():
            (self.work / name).parent.mkdir(parents=True, exist_ok=True)
            (self.work / name).write_text(text)
        output = self.run_in_work(AGENTCTL, "validate", ".")
        self.check_output(output)
        self.assertNotIn("example", output)

    def test_a_pushed_folder_without_a_manifest_is_not_searched(self) -> None:
        (self.work / "clusters/home/own.yaml").write_text(
            KUSTOMIZATION % ("own", "./apps/own", "flux-system"))
        (self.work / "apps/own/src").mkdir(parents=True)
        (self.work / "apps/own/src/release.yaml").write_text(RELEASE.replace("web", "example"))
        self.run_in_work("git", "init", "-q")
        self.run_in_work("git", "add", "-A")
        commit = ("git", "-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-q")
        for words, is_read in ((["-m", "By hand"], True),
                               (["--amend", "-m", "Deploy own\n\nSource-Commit: 0"], False)):
            self.run_in_work(*commit, *words)
            head = self.run_in_work("git", "rev-parse", "HEAD").strip()
            output = self.run_in_work(AGENTCTL.with_name("agent-kube"), "check-commit",
                                      self.work / ".git", "home", head, self.work / ".git/objects")
            self.assertEqual("example" in output, is_read, output)

    def test_flux_has_them_all(self) -> None:
        (self.work / "cluster.yaml").write_text(
            "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: home}\n"
            "spec: {sync: {applier: flux}}\n")
        output = self.run_in_work(AGENTCTL, "validate", ".")
        self.assertIn("Flux applies the Kubernetes manifests", output)
        self.assertNotIn("not supported", output)

    def test_push(self) -> None:
        git = ("git", "-c", "user.name=test", "-c", "user.email=test@covey.invalid")
        bare = self.top / "flock.git"
        self.run_in_work(*git, "init", "-q", "--bare", "-b", "main", bare)
        for name in ("pre-receive", "post-receive"):
            hook = bare / "hooks" / name
            hook.write_text(f"#!/bin/sh\n'{AGENTCTL}' --socket '{bare}/none' hook {name}\n")
            hook.chmod(0o755)
        self.run_in_work(*git, "init", "-q", "-b", "main")
        for supported in (False, True):
            if supported:
                (self.work / "apps/web/kustomization.yaml").write_text("resources: []\n")
                (self.work / "apps/base/source.yaml").unlink()
            self.run_in_work(*git, "add", "-A")
            self.run_in_work(*git, "commit", "-q", "-m", "a change\n\nAllow-Empty: yes")
            output = self.run_in_work(*git, "push", "-q", bare, "main")
            if supported:
                self.assertNotIn("not supported", output)
            else:
                # No agent runs here, so the push ends by saying that it has no verdict.
                *accepted, no_verdict, pending = output.splitlines()
                self.check_output("\n".join(accepted))
                self.assertIn("the agent has not taken up this commit", no_verdict)
                self.assertIn("the push is pending", pending)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[2:]])
