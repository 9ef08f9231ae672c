"""Orders the events of a recording, and writes them to a file."""

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from fencepost.harness.runtime.output_files import OutputKind, output_file
from fencepost.histories.errors import InputError
from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.foreign.recordings import RECORDING_SIGNATURE, RecordedHistory, recording_header
from fencepost.histories.formats.edn import Keyword, write_form
from fencepost.histories.formats.edn_history import write_edn
from fencepost.histories.formats.json_keywords import keyword
from fencepost.histories.formats.json_lines import write_json_lines
from fencepost.histories.formats.python_values import as_in_a_file

_RECORDING = OutputKind("a recording", RECORDING_SIGNATURE)


def time_of(event: HistoryOp) -> int:
    """Return the time of a recorded event. Unlike an event from a file, it always has one."""
    return event.time or 0


def in_order_of_time(pairs: Iterable[tuple[HistoryOp, HistoryOp]], nemesis: Iterable[HistoryOp]) -> list[HistoryOp]:
    """Return the invocations, their completions and the faults, with the indexes and lines of a saved recording."""
    events = list(nemesis)
    busy_until: dict[Any, int] = {}
    for number, (invocation, completion) in enumerate(sorted(pairs, key=lambda pair: time_of(pair[0]))):
        process = invocation.process
        # With a coarse clock, two calls of one client share a time. They then count as overlapping.
        if process is None or (process in busy_until and busy_until[process] >= time_of(invocation)):
            process = f"operation {number}"
        busy_until[process] = time_of(completion)
        events += [invocation._replace(process=process), completion._replace(process=process)]
    events.sort(key=lambda event: (time_of(event), event.type != INVOKE))
    return [event._replace(index=index, line=index + 2) for index, event in enumerate(events)]


def save_recording(recording: RecordedHistory, path: Path) -> Path:
    """Write the file of `Recording.save`, and return its path."""
    header = {Keyword(name): value for name, value in recording_header(recording).items()}
    is_edn = path.suffix == ".edn"
    with output_file(path, _RECORDING) as file:
        file.write(f"{write_form(header) if is_edn else json.dumps(header)}\n")
        for event in recording.events():
            # With a keyword as its function, the writer of EDN leaves the strings of the values alone.
            written = event._replace(f=keyword(event.f), value=as_in_a_file(event.value))
            try:
                (write_edn if is_edn else write_json_lines)([written], file)
            except TypeError:
                raise InputError(
                    f"{path}: {event.f} has the value {event.value!r:.60}, which cannot be saved; use only None, "
                    "numbers, strings and collections of them"
                ) from None
    return path
