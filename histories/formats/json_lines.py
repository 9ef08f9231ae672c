"""Reads and writes JSON Lines. Unknown fields go into `extra`; `renamed` and `fields` handle other spellings.

Jepsen's fields in JSON objects:

    {"index": 0, "time": 81065, "type": "invoke", "process": 3, "f": "read"}

An object may span several lines, and the objects may be in one JSON array.
"""

import json
from collections.abc import Iterable, Iterator
from functools import partial
from typing import IO

from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.fields import fields_of, scanned_operations
from fencepost.histories.formats.json_keywords import marked, unmarked
from fencepost.histories.formats.json_values import JSON_NOTATION, read_values
from fencepost.histories.formats.source import Lines


def read_json_lines(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the operations. Raises HistoryError."""
    return scanned_operations(lines, partial(read_values, lines, unmarked), JSON_NOTATION)


def write_json_lines(ops: Iterable[HistoryOp], file: IO[str]) -> None:
    """Write one object per line. Keywords are encoded as described in `json_keywords`."""
    for op in ops:
        fields = fields_of(op)
        normalize_name = {str(name): marked(value) for name, value in fields.items()}
        normalize_name["type"] = fields["type"]
        if isinstance(fields["f"], str):
            normalize_name["f"] = str(fields["f"])
        if isinstance(op.process, str):
            normalize_name["process"] = str(op.process)
        file.write(json.dumps(normalize_name, separators=(",", ":")) + "\n")
