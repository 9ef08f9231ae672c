"""Reads Fencepost's own histories.

Of a run directory or its `history.jsonl`, only the client operations are read. Faults and observations are skipped.
"""

from collections.abc import Iterator

from fencepost.histories.event import FAULT, OBSERVE
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.json_values import check_depth
from fencepost.histories.formats.source import Lines
from fencepost.histories.history import event_of, read_header, read_object


def read_run_history(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the client operations of a run. `extra` holds each event's epochs. Raises HistoryError."""
    read_header(lines.name, ((lines.number, line) for line in lines))
    lines.reading.time_unit_ns = 1_000
    for line in lines:
        data = read_object(lines.name, lines.number, line)
        if "end" in data:
            return
        if data.get("type") in (OBSERVE, FAULT):
            lines.skip(line)
            continue
        check_depth(lines, line, data)
        event = event_of(lines.name, lines.number, data)
        yield HistoryOp(
            event.index,
            event.time_us,
            event.type,
            event.process,
            event.f,
            event.key,
            event.value,
            event.error,
            event.epochs or {},
            lines.number,
        )
    lines.reading.gap("the history has no last line: the run was interrupted, or the file is truncated")
