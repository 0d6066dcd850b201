"""The seed of the tests that make random choices. Only tests/search.py sets another one."""

import os

SEED = int(os.environ.get("COVEY_SEED", "1"))
# tests/soak begins a line with this, and the number of a round that has failed. search.py reads it.
VIOLATION_FIELD = "failed_round="
