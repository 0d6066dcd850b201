"""The catalogue's folders as apps of a repository whose owner maintains the manifests by hand."""
import shutil
from pathlib import Path

CATALOG = Path(__file__).resolve().parents[2] / "provisioning/catalog"
CLUSTER_YAML = CATALOG.parent / "first-commit/cluster.yaml"
FRONT_YAML = CATALOG.parent / "first-commit/front.yaml"
# In the example, only web and batch run. tests/lab/enable_example.sh switches the others on.
EXAMPLE_APPS = ("alerts", "batch", "grafana", "logs", "loki", "monitoring", "orders", "postgres",
                "rabbitmq", "smartbiz", "tunnel", "web")


def copy_app(app: str, repository: Path) -> None:
    entry = "prometheus" if app == "monitoring" else app
    shutil.copytree(CATALOG / entry, repository / "apps" / app,
                    ignore=shutil.ignore_patterns("entry.yaml"))


def read_app(app: str) -> dict[str, str]:
    """The texts of its files, by their paths in a repository."""
    return {f"apps/{path.relative_to(CATALOG)}": path.read_text()
            for path in (CATALOG / app).rglob("*") if path.is_file() and path.name != "entry.yaml"}


def write_example(repository: Path) -> Path:
    for app in EXAMPLE_APPS:
        copy_app(app, repository)
    shutil.copy(CLUSTER_YAML, repository)
    shutil.copy(FRONT_YAML, repository / "apps/web/vip.yaml")
    return repository
