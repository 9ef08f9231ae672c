"""How many sequences are drawn, and on which releases.

FENCEPOST_CONFORMANCE=500 asks for that many. Without it a few are drawn, the same ones every time.
"""

import os
from pathlib import Path

from hypothesis import HealthCheck, settings
from model_side.release_39 import VERSION as OLDEST
from real_side.node import VERSIONS
from suite.prerequisites import providing

from fencepost.harness.java.distributions import kafka_artifacts

_WANTED = os.environ.get("FENCEPOST_CONFORMANCE")
#: Whether this is `make conformance-all`.
LONG = _WANTED is not None


def few_or_all(few: int) -> settings:
    """Draw `few` sequences in `make conformance`, and as many as are asked for in `make conformance-all`."""
    return settings(
        max_examples=int(_WANTED or few),
        derandomize=not LONG,
        deadline=None,
        database=None,
        print_blob=False,
        suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
    )


def jars_or_skip(version: str) -> Path:
    """Return the folder with that version's jars. Skips the test if they cannot be fetched."""
    with providing("kafka"):
        return kafka_artifacts(version)


def compared_versions() -> tuple[str, ...]:
    """Return all compared releases in `make conformance-all`, otherwise the newest."""
    return (*VERSIONS, OLDEST) if LONG else VERSIONS[-1:]
