"""What a page draws of one history: plain data, in which events are named by their position.

`picture` is for histories with Fencepost's own observations, whole or torn; of a history that has only clients'
operations there are the operations.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.analysis.causes import Causes
from fencepost.harness.analysis.describer import Describer
from fencepost.harness.analysis.outages.measurement import CONTROLLER, COORDINATOR, LEADER, WRITES, Outage, outages
from fencepost.harness.report.node_lanes import node_lanes
from fencepost.harness.report.partition_lanes import partition_lanes
from fencepost.histories.event import COMPLETIONS, FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.vocabulary import OBSERVATIONS

#: How many events that led to a violation are marked, and to how many violations this is asked.
_PAST, _ASKED = 40, 20
_AWAY = {CONTROLLER: "no active controller", LEADER: "no leader that clients reach", WRITES: "no writes with acks=all",
         COORDINATOR: "no coordinator for its groups"}


def picture(header: dict[str, Any], events: Sequence[Event], violations: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """The picture of a history and of what was found in it. violations: as in `results.json`.

    Raises KeyError, TypeError, ValueError and the like where an event does not hold what the vocabulary says.
    """
    causes = Causes(header, events)
    describer = causes.describer
    end_us = max((event.time_us for event in events), default=0)
    away = outages(header, events)
    positions = {event.index: position for position, event in enumerate(events)}
    return {
        "end_us": end_us,
        "events": events,
        "nodes": node_lanes(header, events, describer, end_us),
        "partitions": _with_outages(partition_lanes(events, end_us), away),
        "no_controller": [_away(outage) for outage in away if outage.what == CONTROLLER],
        **_operations(header, events),
        "faults": _faults(describer, end_us, positions),
        "arrows": causes.messages,
        "violations": [
            _violation(one, causes, positions) for one in violations[:_ASKED]],
        "means": {f: OBSERVATIONS[f][-1] for f in sorted({event.f for event in events}) if f in OBSERVATIONS},
    }


def _with_outages(lanes: list[dict[str, Any]], away: Sequence[Outage]) -> list[dict[str, Any]]:
    """The partitions, each with the times at which clients could not use it."""
    for lane in lanes:
        lane["away"] = sorted(_away(outage) for outage in away if outage.key == lane["key"])
    return lanes


def _away(outage: Outage) -> list[Any]:
    """[from_us, to_us, what was away, in words with what began it]."""
    words = _AWAY[outage.what] + (f", after {outage.fault}" if outage.fault else "")
    return [outage.from_us, outage.until_us, outage.what, words]


def _violation(
    violation: dict[str, Any], causes: Causes, positions: dict[int, int]
) -> dict[str, Any]:
    """A violation with the events that show it, those that explain it in words, and all that led to it."""
    indexes = [index for index in violation.get("events") or () if index in positions]
    because = causes.summary(violation["time_us"], violation.get("node"), violation.get("key"), indexes)
    shown = [positions[index] for index in indexes]
    return {
        "rule": violation["rule"], "message": violation["message"], "time_us": violation["time_us"],
        "node": violation.get("node"), "key": violation.get("key"), "events": shown,
        "because": [[positions[cause.event], cause.words] for cause in because if cause.event is not None],
        "past": causes.ancestors(shown, _PAST)}


def _faults(describer: Describer, end_us: int, positions: dict[int, int]) -> list[list[Any]]:
    """[from_us, to_us, words, position of the event] of each fault that struck."""
    faults = []
    for fault in describer.faults:
        until_us = describer.end_us(fault)
        faults.append([fault.time_us, end_us if until_us is None else until_us, describer.fault_words(fault),
                       positions[fault.index]])
    return faults


def _operations(header: dict[str, Any], events: Sequence[Event]) -> dict[str, Any]:
    """The clients, and their operations: [client, position of the invocation, of the completion or None].

    A process that left an operation in doubt is followed by one whose number is higher by the number of clients.
    """
    clients = len(header.get("clients") or ())
    names = {index: f"client {index}" for index in range(clients)}
    operations: list[list[Any]] = []
    pending: dict[int, list[Any]] = {}
    for position, event in enumerate(events):
        if event.process is None or event.type in (FAULT, OBSERVE):
            continue
        client = event.process % clients if clients else event.process
        names.setdefault(client, f"process {client}")
        if event.type == INVOKE:
            pending[event.process] = [client, position, None]
            operations.append(pending[event.process])
        elif event.type in COMPLETIONS and event.process in pending:
            pending.pop(event.process)[2] = position
    return {"clients": [[client, names[client]] for client in sorted(names)], "operations": operations}
