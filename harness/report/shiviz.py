"""A run for ShiViz (https://bestchai.bitbucket.io/shiviz): what nodes decided, with vector clocks.

The first line of the file is the expression by which ShiViz reads the rest. Records that are produced and replicated
are left out, for ShiViz draws each event in full.
"""

import json
from typing import IO

from fencepost.harness.analysis.describer import Describer
from fencepost.harness.analysis.sentences import event_sentence
from fencepost.harness.report.writing import CheckedRun, drawn, facts_expected
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, OBSERVE

_EXPRESSION = r"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)"
#: Told hundreds of times a second, and no decisions.
_LEFT_OUT = frozenset((
    "authorised", "high-watermark", "log-append", "produce-answered", "raft-append", "raft-fetch",
    "raft-high-watermark", "zk-answered", "zk-append", "zk-apply", "zk-watch"))


def write_shiviz(run: CheckedRun, file: IO[str]) -> None:
    """Write a run. Raises HistoryError where an event does not hold its facts."""
    picture, describer = drawn(run), Describer(run.header, run.events)
    names = {lane["node"]: lane["name"].replace(" ", "-") for lane in picture["nodes"]}
    senders: dict[int, list[int]] = {}
    for sender, receiver in picture["arrows"]:
        senders.setdefault(receiver, []).append(sender)
    clocks: dict[str, dict[str, int]] = {}
    after: dict[int, dict[str, int]] = {}
    lines = [_EXPRESSION, ""]
    for position, event in enumerate(run.events):
        name = names.get(event.node)
        if event.type not in (FAULT, OBSERVE) or name is None or event.f in _LEFT_OUT:
            continue
        clock = dict(clocks.get(name, {}))
        for sender in senders.get(position, ()):
            for host, ticks in after.get(sender, {}).items():
                clock[host] = max(clock.get(host, 0), ticks)
        clock[name] = clock.get(name, 0) + 1
        clocks[name] = after[position] = clock
        with facts_expected(run):
            words = " ".join(event_sentence(event, describer).split())
        lines += [f"{name} {json.dumps(clock)}", f"{seconds(event.time_us)} {words} ({event.f}, #{event.index})"]
    file.write("\n".join(lines) + "\n")
