"""A repository from Flux is joined with a cluster that has no k3s."""

import flock
from app_lab import AppTest

MAP = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s, namespace: default}\n"
FROM_FLUX = {
    "clusters/home/apps.yaml": "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n"
    "metadata: {name: apps, namespace: flux-system}\n"
    "spec: {path: ./apps, prune: true, sourceRef: {kind: GitRepository, name: flux-system}}\n",
    "apps/web/kustomization.yaml": "resources: [map.yaml]\n",
    "apps/web/map.yaml": MAP % "web",
    "apps/shop/one.yaml": MAP % "one",
    "apps/shop/two.yaml": MAP % "two",
}


class Join(AppTest):
    def test_the_push_names_what_does_not_run_and_the_catalogue_works(self) -> None:
        self.pull()
        self.flock.write(FROM_FLUX)
        said = self.flock.git("push", "covey@pi1:flock.git", "HEAD:main").stderr
        self.assertRegex(said, r"because no Pi runs k3s: (shop, web|web, shop) *\n")
        self.assertRegex(self.shell("status").stdout, "They belong to (shop, web|web, shop)")
        self.assertNotIn("k3s", self.push("site", {"index.html": "hello"}))
        self.assertIn("apps/web keeps its Kubernetes", self.shell("add", "web").stderr)
        self.assertGreater(self.pi2.app("rest-api")["ready"], 0)


if __name__ == "__main__":
    flock.main()
