"""The tests of test_acme.py with lego 5, which takes precedence over Debian's lego 4."""

import flock
import test_acme
from test_secret import Flock


class Pi(flock.Pi):
    def inside(self, *command):
        script = 'mount --bind "$0" /usr/local/sbin && exec "$@"'
        return super().inside("unshare", "-m", "sh", "-c", script, FOLDER, *command)


class Pis(Flock):
    make_pi = Pi


class Lego5(test_acme.Acme):
    make = Pis

    def test_1a_it_was_version_5(self):
        log = next(self.flock.run_folder.glob("*/acme/lego.log")).read_text(encoding="utf-8")
        self.assertIn("level=INFO", log)


if __name__ == "__main__":
    FOLDER = flock.run(flock.ROOT / "tests/lab/lego5.sh").stdout.strip()
    flock.main()
