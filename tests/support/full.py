"""The three sizes of the tests.

CI leaves some tests out. ONCESINK_FULL=1 has each test (tools/test --full). ONCESINK_SOAK=1 also has more kills,
records and minutes (tools/test --soak).
"""

import os

SOAK = os.environ.get("ONCESINK_SOAK") == "1"
FULL = SOAK or os.environ.get("ONCESINK_FULL") == "1"


def campaign_s(soak_minutes=30):
    """How long a campaign lasts outside CI."""
    return 60 * float(os.environ.get("ONCESINK_MINUTES") or (soak_minutes if SOAK else 2))


def in_full_size(test):
    """A test that CI leaves out."""
    return test if FULL else None
