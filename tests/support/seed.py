"""The seed of a random test."""

import os
import random

from full import FULL

USUAL = 178136155
drawn = random.randrange(10**9)     # resume.py sets one for each file


def new_seed():
    """ONCESINK_SEED, if it is set. Only the full size draws one, so two runs of a commit in CI get the same input."""
    return int(os.environ.get("ONCESINK_SEED") or (drawn if FULL else USUAL))
