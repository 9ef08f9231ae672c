"""A run as a trace for Perfetto (https://ui.perfetto.dev) and chrome://tracing: JSON in Chrome's trace event format.

Nodes, replicas and clients are threads with spans, faults and the conditions of nodes are spans that may overlap, high
watermarks are counters, and messages are flows. Times are virtual microseconds.

The format calls the type of an event `ph`: M names a process or a thread, X is a span, b and e begin and end a span
that may overlap others, i is an instant, s and f start and finish a flow, and C is a value of a counter.

The input is the run's picture, the data that the HTML report draws. It has a lane for each node and partition, with
the intervals of its roles. Its `arrows` (messages) and `operations` refer to events by their position.
"""

import json
from typing import IO, Any

from fencepost.harness.results.report.writing import CheckedRun, run_picture
from fencepost.histories.event import OBSERVE

_FAULTS, _NODES, _PARTITIONS, _CLIENTS = 1, 2, 3, 4
_GROUPS = {_FAULTS: "faults", _NODES: "nodes", _PARTITIONS: "partitions", _CLIENTS: "clients"}
_ROLES = {"leads": "leads", "follows": "follows", "elects": "is a candidate"}


def write_perfetto(run: CheckedRun, file: IO[str]) -> None:
    """Write a run as a trace. Raises HistoryError if an event lacks required fields."""
    picture = run_picture(run)
    threads = _ThreadNumbers()
    trace: list[dict[str, Any]] = [
        {"ph": "M", "name": "process_name", "pid": group, "args": {"name": name}} for group, name in _GROUPS.items()
    ]
    trace += _nodes(picture, threads) + _partitions(picture, threads) + _clients(picture, threads)
    trace.append(threads.named(_FAULTS, 0, "faults"))
    for number, (from_us, to_us, words, _) in enumerate(picture["faults"]):
        trace += _overlapping(threads.of(_FAULTS, 0), words, from_us, to_us, f"fault {number}")
    file.write('{"displayTimeUnit":"ms","traceEvents":[\n')
    file.write(",\n".join(json.dumps(event, separators=(",", ":")) for event in trace))
    file.write("\n]}\n")


class _ThreadNumbers:
    """Numbers threads uniquely across all groups, because Perfetto identifies a thread by its number alone."""

    def __init__(self) -> None:
        self._numbers: dict[tuple[int, Any], int] = {}

    def of(self, group: int, thing: Any) -> dict[str, int]:
        """Return the fields that assign an event to a thread."""
        return {"pid": group, "tid": self._numbers.setdefault((group, thing), len(self._numbers) + len(_GROUPS) + 1)}

    def named(self, group: int, thing: Any, name: str) -> dict[str, Any]:
        """Return the metadata event that names a thread."""
        return {"ph": "M", "name": "thread_name", **self.of(group, thing), "args": {"name": name}}


def _span(thread: dict[str, int], name: str, from_us: int, to_us: int, **args: Any) -> dict[str, Any]:
    return {"ph": "X", "name": name, **thread, "ts": from_us, "dur": to_us - from_us, "args": args}


def _overlapping(thread: dict[str, int], name: str, from_us: int, to_us: int, id_: str) -> list[dict[str, Any]]:
    common = {"cat": "span", "name": name, **thread, "id": id_}
    return [{**common, "ph": "b", "ts": from_us}, {**common, "ph": "e", "ts": to_us}]


def _nodes(picture: dict[str, Any], threads: _ThreadNumbers) -> list[dict[str, Any]]:
    trace: list[dict[str, Any]] = []
    for lane in picture["nodes"]:
        node = lane["node"]
        thread = threads.of(_NODES, node)
        trace.append(threads.named(_NODES, node, lane["name"]))
        trace += [
            _span(thread, f"{_ROLES[role]}, epoch {epoch}", from_us, to_us)
            for from_us, to_us, role, epoch in lane["roles"]
        ]
        for number, (from_us, to_us, state) in enumerate(lane["conditions"]):
            trace += _overlapping(thread, f"{lane['name']}: {state}", from_us, to_us, f"{node} {number}")
    nodes = {lane["node"] for lane in picture["nodes"]}
    events = picture["events"]
    for event in (event for event in events if event.type == OBSERVE and event.node in nodes):
        args = {name: value for name, value in event._asdict().items() if value is not None}
        thread = threads.of(_NODES, event.node)
        trace.append({"ph": "i", "s": "t", "name": event.f, **thread, "ts": event.time_us, "args": args})
    for number, (sender, receiver) in enumerate(picture["arrows"]):
        sent, other = events[sender], events[receiver]
        if sent.node in nodes and other.node in nodes:
            common = {"cat": "message", "name": other.f, "id": number}
            trace += [
                {**common, "ph": "s", **threads.of(_NODES, sent.node), "ts": sent.time_us},
                {**common, "ph": "f", "bp": "e", **threads.of(_NODES, other.node), "ts": other.time_us},
            ]
    return trace


def _partitions(picture: dict[str, Any], threads: _ThreadNumbers) -> list[dict[str, Any]]:
    trace = []
    for lane in picture["partitions"]:
        for node in lane["replicas"]:
            replica = lane["key"], node
            trace.append(threads.named(_PARTITIONS, replica, f"{lane['key']} on {node}"))
            trace += [
                _span(threads.of(_PARTITIONS, replica), f"{_ROLES[role]}, epoch {epoch}", from_us, to_us)
                for from_us, to_us, role, epoch, owner in lane["roles"]
                if owner == node
            ]
        counter = {"ph": "C", "name": f"{lane['key']} high watermark", "pid": _PARTITIONS}
        trace += [{**counter, "ts": time_us, "args": {"offset": offset}} for time_us, offset in lane["watermarks"]]
    return trace


def _clients(picture: dict[str, Any], threads: _ThreadNumbers) -> list[dict[str, Any]]:
    events, end_us = picture["events"], picture["end_us"]
    trace = [threads.named(_CLIENTS, client, name) for client, name in picture["clients"]]
    for client, begin, end in picture["operations"]:
        invoked, done = events[begin], None if end is None else events[end]
        name, thread = f"{invoked.f} {invoked.key or ''}: {done.type if done else 'info'}", threads.of(_CLIENTS, client)
        args = {"invoked": invoked.value, "value": done and done.value, "error": done and done.error}
        trace.append(_span(thread, name, invoked.time_us, done.time_us if done else end_us, **args))
    return trace
