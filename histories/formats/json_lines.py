"""Jepsen's fields in JSON Lines: `{"index": 0, "time": 81065, "type": "invoke", "process": 3, "f": "read", ...}`.

`key` and `error` have fields of their own; every other name (`version`, `expected_version`, ...) goes into `extra`.
Objects over several lines, and one JSON array with all of them, are read as well. Where there is no `time`, a whole
number called `timestamp`, `ts`, `time_ns`, `time_us` or `time_ms` is taken for it, and a note says so.

Here and in EDN, a line that lacks one of Jepsen's fields may have it in a common spelling: `client` or `thread` for
`process`, `op` or `method` for `f`, `val`, `arg` or `result` for `value`, `err` for `error`. Case does not count.
"""

import json
from collections.abc import Iterable, Iterator
from typing import IO

from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.fields import fields_of, operation_of
from fencepost.histories.formats.json_keywords import marked, unmarked
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.source import Lines


def read_json_lines(lines: Lines) -> Iterator[HistoryOp]:
    """The operations. Raises HistoryError, in one line."""
    for position, (number, data) in enumerate(read_values(lines, unmarked)):
        yield operation_of(lines, number, position, data)


def write_json_lines(ops: Iterable[HistoryOp], file: IO[str]) -> None:
    """Write one object a line. Keywords, which JSON has not, are written as `json_keywords` says."""
    for op in ops:
        fields = fields_of(op)
        normalize_name = {str(name): marked(value) for name, value in fields.items()}
        normalize_name["type"] = fields["type"]
        if isinstance(fields["f"], str):
            normalize_name["f"] = str(fields["f"])
        if isinstance(op.process, str):
            normalize_name["process"] = str(op.process)
        file.write(json.dumps(normalize_name, separators=(",", ":")) + "\n")
