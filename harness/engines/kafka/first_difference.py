"""Describes the first message or write in which a patch differs from its baseline, as both have decoded it."""

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from fencepost.harness.engines.kafka.jvm.trace import Difference, Output
from fencepost.harness.java.kafka_code.findings import DifferentDecision
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.analysis.wire_messages import WireMessage
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import seconds

#: Of a longer message, this much is shown around the place at which the two differ.
_MOST_LETTERS = 400
_WRITES = (ev.MetadataWrite, ev.LogAppend, ev.LogTruncate, ev.RaftAppend, ev.RaftTruncate, ev.RaftState, ev.ZkCommitted)


class Side(NamedTuple):
    """What the run of one build has shown. origin_us: the JVM's time at the beginning of its history."""

    history: HistoryIndex
    messages: Sequence[WireMessage]
    origin_us: int


def different_decision(difference: Difference, patch: Side, baseline: Side) -> DifferentDecision:
    """Return what the node that differed first did then with each build."""
    sides = patch, baseline
    earliest, first = min(
        ((output, side) for output, side in zip(difference.outputs, sides, strict=True) if output),
        key=lambda pair: pair[0],
    )
    time_us = earliest.time_us - first.origin_us
    is_message = earliest.kind == "SENT"
    own, usual = _messages(earliest.host, time_us, sides) if is_message else _writes(earliest, time_us, sides)
    if sorted(own) == sorted(usual):  # ZooKeeper's messages and most small files are not decoded
        own, usual = ([*own, *([output.words] if output else [])] for output in difference.outputs)
    what = "a message" if is_message else "a write"
    what += ", while the servers started" if time_us < 0 else ""
    what += ", possibly only because one build takes more locks" if difference.may_be_stall else ""
    return DifferentDecision(max(0, time_us), earliest.host, what, own, usual, role="node")


def _messages(sender: int, time_us: int, sides: Sequence[Side]) -> list[list[str]]:
    """Describe the sender's first message that only one run has at that time, for each run.

    If that differs only in its time, the first message of any node with another content follows.
    """
    later = [[message for message in side.messages if message.time_us >= time_us] for side in sides]
    if not any(message.sender == sender and message.time_us == time_us for messages in later for message in messages):
        return [[], []]
    # Each connection begins with this exchange. Only the next request says what the connection is for.
    later = [[message for message in messages if message.api != "ApiVersions"] for messages in later]
    of_sender = [[message for message in messages if message.sender == sender] for messages in later]
    firsts = [_first_lacking(own, other) for own, other in (of_sender, of_sender[::-1])]
    lines = _described(firsts, sides, time_us)
    untimed = [[message._replace(time_us=0) for message in messages] for messages in later]
    if all(
        first is None or first._replace(time_us=0) in other for first, other in zip(firsts, untimed[::-1], strict=True)
    ):
        contents = [_first_lacking(own, other) for own, other in (untimed, untimed[::-1])]
        timed = [first and later[side][untimed[side].index(first)] for side, first in enumerate(contents)]
        for own, further in zip(lines, _described(timed, sides, time_us), strict=True):
            own.extend(f"then {line}" for line in further)
    return lines


def _first_lacking(own: Sequence[WireMessage], other: Sequence[WireMessage]) -> WireMessage | None:
    left = Counter(other)
    for message in own:
        left[message] -= 1
        if left[message] < 0:
            return message
    return None


def _described(messages: Sequence[WireMessage | None], sides: Sequence[Side], time_us: int) -> list[list[str]]:
    letters = zip(*(message.text if message else "" for message in messages), strict=False)
    same = next((place for place, (own, other) in enumerate(letters) if own != other), 0)
    return [
        [message._replace(text=_around(message.text, same)).words(side.history.names) + _when(message.time_us, time_us)]
        if message
        else []
        for message, side in zip(messages, sides, strict=True)
    ]


def _around(text: str, place: int) -> str:
    """Shorten a message to its name and the part around a place."""
    name, start = text.partition("(")[0], min(place - _MOST_LETTERS // 2, len(text) - _MOST_LETTERS)
    shown = f"{name}(...{text[start:]}" if start > len(name) else text
    return shown if len(shown) <= _MOST_LETTERS + len(name) + 4 else f"{shown[: _MOST_LETTERS + len(name)]}..."


def _when(time_us: int, first_us: int) -> str:
    if time_us == first_us:
        return ""
    return (
        f", {(time_us - first_us) / 1_000:,.3f} ms later" if time_us - first_us < 100_000 else f" at {seconds(time_us)}"
    )


def _writes(output: Output, time_us: int, sides: Sequence[Side]) -> list[list[str]]:
    """Describe what the node has written to its logs in that moment, for each run."""
    return [
        [
            event_sentence(event, side.history)
            for event in side.history.all(*_WRITES, node=output.host)
            if event.time_us == time_us
        ]
        for side in sides
    ]
