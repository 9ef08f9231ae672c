"""Exports a run for ShiViz (https://bestchai.bitbucket.io/shiviz): the nodes' events with vector clocks.

The file's first line is the regular expression with which ShiViz parses the rest. Produced and replicated records are
left out, because ShiViz draws every event.

A history has no vector clocks, so they are computed here. The data of the HTML report (the picture) has `arrows`: for
each message, the positions of the event that sent it and of the event that received it. An event's clock is the maximum
of its node's last clock and those of its senders, plus one tick of its own node.
"""

import json
from typing import IO

from fencepost.harness.results.analysis.history_index import RECORD_TRAFFIC, TRAFFIC, HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.report.writing import CheckedRun, malformed_events_reported, run_picture
from fencepost.histories.event import FAULT, OBSERVE
from fencepost.histories.text.durations import seconds

_EXPRESSION = r"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)"
#: Routine events that occur hundreds of times a second.
_LEFT_OUT = TRAFFIC | RECORD_TRAFFIC | {"promise"}


def write_shiviz(run: CheckedRun, file: IO[str]) -> None:
    """Write a run for ShiViz. Raises HistoryError if an event lacks required fields."""
    picture, history_index = run_picture(run), HistoryIndex(run.header, run.events)
    names = {lane["node"]: lane["name"].replace(" ", "-") for lane in picture["nodes"]}
    senders: dict[int, list[int]] = {}
    for sender, receiver in picture["arrows"]:
        senders.setdefault(receiver, []).append(sender)
    clocks: dict[str, dict[str, int]] = {}
    clock_at_position: dict[int, dict[str, int]] = {}
    lines = [_EXPRESSION, ""]
    for position, event in enumerate(run.events):
        name = names.get(event.node)
        if event.type not in (FAULT, OBSERVE) or name is None or event.f in _LEFT_OUT:
            continue
        clock = dict(clocks.get(name, {}))
        for sender in senders.get(position, ()):
            for host, ticks in clock_at_position.get(sender, {}).items():
                clock[host] = max(clock.get(host, 0), ticks)
        clock[name] = clock.get(name, 0) + 1
        clocks[name] = clock_at_position[position] = clock
        with malformed_events_reported(run):
            words = " ".join(event_sentence(event, history_index).split())
        lines += [f"{name} {json.dumps(clock)}", f"{seconds(event.time_us)} {words} ({event.f}, #{event.index})"]
    file.write("\n".join(lines) + "\n")
