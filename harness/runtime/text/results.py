"""Output helpers that all commands share. It is quick to import."""

import sys
from typing import Any

from fencepost.histories.streamed_json import json_chunks

COLOURS = {"valid": "green", "invalid": "bold red", "unknown": "yellow", "not-applicable": "dim"}
#: How many violations, fenced requests and skipped faults of a run are shown without --verbose.
MAX_SHOWN = 3


def print_json(data: Any) -> None:
    """Print one JSON value on standard output."""
    sys.stdout.writelines(json_chunks(data, 2))
