"""The seed of the tests that make random choices. Only tests/search.py sets another one."""

import os

SEED = int(os.environ.get("COVEY_SEED", "1"))
