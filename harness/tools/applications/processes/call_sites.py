"""The lines of a Python application's own code that have called its Kafka clients, as `probe` reports them."""

import json
from bisect import bisect_right
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind


class CallSite(NamedTuple):
    """The source line from which an instance makes one kind of call, such as a commit, from `time_us` on.

    topic: the topic of a write, or the target of a seek.
    place: the file and the line. It is empty if a framework makes the call.
    """

    time_us: int
    instance: int
    act: str
    topic: str
    place: str


def read_call_sites(text: str, execution: WireExecution) -> Iterator[CallSite]:
    """Parse the call sites that Python programs have logged, and convert their wall-clock times to the cluster's."""
    clocks = [
        (1000 * json.loads(wire_input.data), wire_input.time_us)
        for wire_input in execution.inputs
        if wire_input.kind == Kind.CLOCK
    ]
    for line in text.splitlines():
        with suppress(ValueError):  # a kill can cut a line off
            wall_us, instance, act, topic, location = line.split("\t")
            set_to_us, set_at_us = clocks[max(0, bisect_right(clocks, (int(wall_us), 0)) - 1)]
            yield CallSite(set_at_us + int(wall_us) - set_to_us, int(instance), act, topic, location)
