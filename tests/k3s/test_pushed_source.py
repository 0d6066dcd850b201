"""docs/reference/isolation.md: pushed source is a manifest of Kubernetes only if the owner names
it."""

from pi import flock

from app_lab import AppTest

# Covey says so wherever it reads this.
UNSUPPORTED = """\
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: inner}
spec:
  chartRef: {kind: OCIRepository, name: inner}
  postRenderers: [{kustomize: {}}]
"""


class PushedSource(AppTest):
    def validate(self, files):
        self.flock.write(files)
        done = self.pi1.ctl("validate", self.flock.desired)
        return done.stdout + done.stderr

    def test_only_the_owners_kustomization_counts(self):
        self.push("site", {"index.html": "site", "release.yaml": UNSUPPORTED,
                           "kustomization.yaml": "resources: [release.yaml]\n"})
        self.pull()
        own = "apps/mine/kustomization.yaml"
        self.assertNotIn("HelmRelease inner", self.validate({own: "resources: []\n"}))
        self.assertIn("HelmRelease inner",
                      self.validate({own: "resources: [../site/src/release.yaml]\n"}))


if __name__ == "__main__":
    flock.main()
