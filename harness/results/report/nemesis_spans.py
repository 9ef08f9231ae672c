"""Pairs the lines of a history's nemesis into faults with a start and an end, by Jepsen's names for them."""

from collections.abc import Iterable
from dataclasses import dataclass

from fencepost.histories.event import FAIL
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.text.notation import literal

#: The function that starts a fault -> those that end it. Both may have a suffix, as in start-x and stop-x.
_ENDS = {
    "kill": ("start", "restart"),
    "crash": ("start", "restart"),
    "pause": ("resume",),
    "start": ("stop",),
    "partition": ("heal",),
}


@dataclass(slots=True)
class FaultSpan:
    """A fault with the positions of its start and its stop in the history. `end` is None without a stop."""

    start: int
    end: int | None
    text: str


def fault_spans(lines: Iterable[tuple[int, HistoryOp]], is_recording: bool) -> list[FaultSpan]:
    """Pair the nemesis' lines that start and stop a fault, and return the faults.

    lines: each with its position in the history.
    is_recording: the history was recorded by a user's test, whose names for faults need not follow Jepsen's. Nothing is
        paired then, and each line is a fault of its own.
    """
    faults: list[FaultSpan] = []
    running: dict[tuple[str, ...], list[FaultSpan]] = {}
    invoked: str | None = None
    started: FaultSpan | None = None
    for position, line in lines:
        f = str(line.f)
        value = "" if line.value is None else line.value if isinstance(line.value, str) else literal(line.value)
        text = f"{f} {value}".strip() + (" (refused)" if line.type == FAIL else "")
        if f == invoked:  # Jepsen writes each action twice, and the second line says what was done
            invoked = None
            if started is not None and text != f and not started.text.endswith(text):
                started.text = text if started.text == f else f"{started.text}; {text}"
            continue
        invoked, started = None if is_recording else f, None
        if stopped := [fault for ends in list(running) if f in ends for fault in running.pop(ends)]:
            for fault in stopped:
                fault.end = position
            continue
        verb, dash, subject = f.partition("-")
        ends = () if is_recording else tuple(end + dash + subject for end in _ENDS.get(verb, ()))
        started = FaultSpan(position, None if ends else position, text)
        running.setdefault(ends, []).append(started)
        faults.append(started)
    return faults
