"""Finds where two runs of an application that should be the same first differ.

A run in virtual time must repeat exactly, so a difference shows something that the simulation does not control. Three
records are compared, and the earliest difference is shown: the printed lines, the inputs (the connections and bytes
that the application sent to brokers), and the history.

Each `_in_` function yields at most one difference, as (time, sentence). In a sentence, "first" is the stored run and
"then" the new one.
"""

import json
import re
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from pathlib import Path

from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.output_lines import MOST_LINES, OutputLine, read_lines
from fencepost.harness.results.runs.replay import first_difference
from fencepost.harness.tools.applications.processes.output_tail import without_secrets
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.wire.recording import Input, Kind, read_recording
from fencepost.histories.event import Event
from fencepost.histories.history import read_history
from fencepost.histories.store import HISTORY, RECORDING, run_file
from fencepost.histories.text.durations import duration, seconds

#: These differ between any two runs, without an effect: memory addresses, and the run's directory.
_INCIDENTAL = re.compile(r"0x[0-9a-f]{6,}|fencepost-run-\w+")
_TEXT = re.compile(rb"[ -~]{4,}")
_SHOWN = 60
_VERBS = {Kind.OPEN: "connected to", Kind.DATA: "sent a request to", Kind.CLOSE: "disconnected from"}


def difference(run_directory: Path, result: ApplicationResult, lines: Sequence[OutputLine]) -> str | None:
    """Return where a run first differs from a stored one, or None if they have the same history and verdict.

    lines: what the application printed. Raises InputError if the stored run cannot be read.
    """
    stored = stored_report(run_directory)
    if stored.digest == result.report.digest:
        is_same = stored.verdict == result.verdict
        return None if is_same else "the application did the same, but the checking commands had other results"
    differences = list(_in_histories(read_history(run_file(run_directory, HISTORY)).events, list(result.events)))
    if (run_directory / RECORDING).is_file():
        inputs = read_recording(run_directory / RECORDING).inputs
        differences = [
            *_in_lines(read_lines(run_directory), lines),
            *_in_inputs(inputs, result.recording.inputs),
            *differences,
        ]
    time_us, sentence = min(
        differences, key=lambda timed: timed[0], default=(0, "the stored results do not match their history")
    )
    return f"at {seconds(time_us)}, {sentence}"


def _first_pair[T](before: Sequence[T], now: Sequence[T]) -> Iterator[tuple[T | None, T | None]]:
    """Yield the first two items that differ, if any."""
    for pair in zip_longest(before, now):
        if pair[0] != pair[1]:
            yield pair
            return


def _earliest_us(*pair: OutputLine | Input | Event | None) -> int:
    return min(item.time_us for item in pair if item is not None)


def _in_lines(before: Sequence[OutputLine], now: Sequence[OutputLine]) -> Iterator[tuple[int, str]]:
    """Yield the first printed line in which two runs differ.

    Only the last lines of a run are kept. So the comparison starts at the time from which both runs have all lines.
    """
    begin_us = max((lines[0].time_us for lines in (before, now) if len(lines) >= MOST_LINES), default=-1)
    before, now = (
        [line._replace(text=_INCIDENTAL.sub("...", line.text)) for line in lines if line.time_us > begin_us]
        for lines in (before, now)
    )
    for stored, other in _first_pair(before, now):
        # The same time and instance, with another text.
        if stored is not None and other is not None and stored[:2] == other[:2]:
            yield stored.time_us, f"instance {stored.instance} first printed {stored.text!r}, and then {other.text!r}"


def _in_inputs(before: Sequence[Input], now: Sequence[Input]) -> Iterator[tuple[int, str]]:
    for stored, other in _first_pair(before, now):
        # The same time, kind and connection, with other bytes.
        if stored is not None and other is not None and stored[:3] == other[:3] and stored.kind == Kind.DATA:
            first, then = _contrast(stored.data, other.data)
            instance, broker = _ends(before, stored.connection)
            yield stored.time_us, f"instance {instance} first sent broker {broker} {first}, and then {then}"
        elif any(wire_input is not None and wire_input.kind in _VERBS for wire_input in (stored, other)):
            first, then = _act(before, stored), _act(now, other)
            if first == then and stored is not None and other is not None:
                later_us = other.time_us - stored.time_us
                when = f"{duration(abs(later_us))} {'later' if later_us > 0 else 'earlier'}"
                then = f"it did so {when if later_us else 'on another connection'}"
            yield _earliest_us(stored, other), f"first {first}, and then {then}"


def _ends(inputs: Sequence[Input], connection: int) -> list[int]:
    """Return the instance and the broker of a connection."""
    opening = next(
        (wire_input for wire_input in inputs if wire_input.kind == Kind.OPEN and wire_input.connection == connection),
        None,
    )
    return [0, 0] if opening is None else json.loads(opening.data)


def _act(inputs: Sequence[Input], wire_input: Input | None) -> str:
    if wire_input is None or wire_input.kind not in _VERBS:
        return "the application did nothing" + ("" if wire_input is None else f" until {seconds(wire_input.time_us)}")
    instance, broker = _ends(inputs, wire_input.connection)
    return f"instance {instance} {_VERBS[wire_input.kind]} broker {broker} at {seconds(wire_input.time_us)}"


def _contrast(stored: bytes, other: bytes) -> list[str]:
    """Return the last readable text in which two Kafka requests differ.

    The first difference is usually a checksum or a length, which explains nothing.
    """
    for pair in _first_pair(*(_TEXT.findall(data)[::-1] for data in (stored, other))):
        texts = [without_secrets((text or b"").decode()) for text in pair]
        same = next((position for position, (left, right) in enumerate(zip(*texts, strict=False)) if left != right), 0)
        start = max(0, same - _SHOWN // 2)
        return [f"a request with {text[start : start + _SHOWN]!r}" for text in texts]
    return [f"a request of {len(stored)} bytes", f"one of {len(other)} bytes with other content"]


def _in_histories(before: list[Event], now: list[Event]) -> Iterator[tuple[int, str]]:
    if (index := first_difference(before, now)) is not None:
        pair = [events[index] if index < len(events) else None for events in (before, now)]
        first, then = (
            "missing" if event is None else f"{event.type} {event.f} {event.key or ''}".strip() for event in pair
        )
        how = f"has other values ({first})" if first == then else f"was first {first}, and then {then}"
        yield _earliest_us(*pair), f"event {index} {how}"
