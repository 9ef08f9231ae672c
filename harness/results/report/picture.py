"""Turns a history into the JSON data that the page draws. The data refers to events by their position.

The history may be complete or truncated. If it has no observations, only the client operations are shown.

The page is the HTML report of a run, and its data is the *picture*. It is a timeline with a *lane* (a row) for each
node, partition and client, and with arrows for messages. Each violation has the *steps* that led to it, and *panels*:
tables of the state at those steps. An observation is an event in which a server reports its own state.

A long history is drawn with only some of its events. So an event's *position* in that list may differ from its `index`
in the whole history.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.checkers.core.rule import Layer
from fencepost.checkers.suite.layers import layer_of
from fencepost.checkers.suite.registry import find_rule
from fencepost.checkers.suite.requested import user_rules_of
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.happened_before import inferred_messages
from fencepost.harness.results.analysis.flaw_lines import change_lines, flaw_lines, java_lines
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.outages.measurement import (
    CLIENTS,
    CONTROLLER,
    COORDINATOR,
    LEADER,
    WRITES,
    Outage,
    outages,
)
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.report.lanes import node_lanes, partition_lanes
from fencepost.harness.results.report.panels import panels, shown_partitions
from fencepost.harness.results.violations.order import explained_first
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.fault_words import kind_words
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.histories.event import COMPLETIONS, FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import OBSERVATIONS

_MAX_VIOLATIONS = 20
#: The fields that the page takes as they are. The last three are about reruns with one change, such as a fault less.
_COPIED = ("rule", "time_us", "node", "key", "events", "experiments", "untried", "parting", "before", "faults")
_OUTAGE_WORDS = {
    CONTROLLER: "no active controller",
    LEADER: "no reachable leader",
    WRITES: "no writes with acks=all",
    COORDINATOR: "no coordinator for its groups",
    CLIENTS: "requests failed or got no answer",
}


def picture(header: Header, events: Sequence[Event], violations: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return the JSON data from which the report draws a history, or some of its events.

    violations: as `explained_violations` returns them.

    Each of the `faults` is [from_us, to_us, description, position].
    Raises KeyError, TypeError, ValueError or similar if an event does not match the vocabulary.
    """
    history_index = HistoryIndex(header, events)
    all_outages = outages(header, events)
    positions = {event.index: position for position, event in enumerate(events)}
    return {
        "end_us": history_index.end_us,
        "events": events,
        "nodes": node_lanes(history_index),
        "partitions": _with_outages(partition_lanes(history_index), all_outages),
        "no_controller": [_outage_span(outage) for outage in all_outages if outage.what == CONTROLLER],
        **_operations(header, events),
        "faults": [
            [*history_index.fault_span_us(fault), history_index.fault_words(fault), positions[fault.index]]
            for fault in history_index.faults
        ],
        "arrows": inferred_messages(events),
        "violations": [_with_positions(violation, positions) for violation in violations],
        "means": {f: OBSERVATIONS[f].meaning() for f in sorted({event.f for event in events}) if f in OBSERVATIONS},
    }


def _with_outages(lanes: list[dict[str, Any]], all_outages: Sequence[Outage]) -> list[dict[str, Any]]:
    """Add to each partition's lane the intervals in which clients could not use it."""
    for lane in lanes:
        lane["outages"] = sorted(_outage_span(outage) for outage in all_outages if outage.key == lane["key"])
    return lanes


def _outage_span(outage: Outage) -> list[Any]:
    """Return [from_us, to_us, service, description]."""
    words = _OUTAGE_WORDS[outage.what] + (f", after {kind_words(outage.fault)}" if outage.fault else "")
    return [outage.from_us, outage.until_us, outage.what, words]


def explained_violations(
    header: Header, events: Sequence[Event], violations: Sequence[ReportedViolation]
) -> list[dict[str, Any]]:
    """Return the first violations of `results.json`, each with its rule, steps, panels and the lanes that matter.

    Results of an earlier version have no steps, and get those that the history shows. Raises like `picture`.
    """
    causes = Causes(header, events)
    user_rules = {rule.name: rule for rule in user_rules_of(header)}
    is_cluster_healthy = header.application is not None and all(
        layer_of(violation.rule, violation.checker) is Layer.PROGRAM for violation in violations
    )
    shown: list[dict[str, Any]] = []
    for violation in _shown_violations(violations):
        steps = violation.explanation.steps if violation.because is None else causes.steps(violation)
        if violation.story:
            steps = [line.as_step()._replace(kind="contrary" if line.failed else line.kind) for line in violation.story]
        stored = violation.to_data()
        # The scope has the nodes and partitions that the violation is about.
        scope = causes.scope(violation)
        rule = user_rules.get(violation.rule) or find_rule(violation.rule, violation.checker or None)
        indexes = {index for step in steps for index in step.events}
        keys = {event.key for event in events if event.index in indexes}.union(
            shown_partitions(causes.history_index, scope)
        )
        shown.append(
            {
                **{name: stored.get(name) for name in _COPIED},
                "message": " ".join(
                    [
                        plain_message(violation.message),
                        *(f"Flaw: {line}." for line in flaw_lines([violation])),
                        *(f"Plugin: {line}." for line in change_lines([violation])),
                        *java_lines([violation]),
                    ]
                ),
                "steps": [step.to_data() for step in steps],
                "has_story": bool(violation.story),
                "keys": violation.keys or [],
                "sources": violation.source_lines,
                "is_cluster_healthy": is_cluster_healthy,
                "difference": violation.explanation.difference and violation.explanation.difference.to_data(),
                "log_lines": [quote._asdict() for quote in violation.explanation.log_lines],
                "frequent_lines": [line._asdict() for line in violation.explanation.frequent_lines],
                "logged": violation.logged or [],
                "means": None if rule is None else rule.statement.replace("`", ""),
                # A violation without steps gets panels only if it is the first.
                "panels": panels(causes.history_index, scope, steps) if steps or not shown else [],
                "partitions": [partition for partition in scope.partitions if partition in keys],
                "nodes": sorted(scope.nodes),
            }
        )
    return shown


def _shown_violations(violations: Sequence[ReportedViolation]) -> list[ReportedViolation]:
    """Return the first violations, and the first of each further rule, because other pages link to that."""
    ordered = explained_first(violations)
    first = {violation.rule: violation for violation in reversed(ordered)}
    return [
        violation
        for place, violation in enumerate(ordered)
        if place < _MAX_VIOLATIONS or first[violation.rule] is violation
    ]


def _with_positions(violation: dict[str, Any], positions: dict[int, int]) -> dict[str, Any]:
    """Replace the indexes of events by their positions, and drop the events that the picture leaves out."""

    def placed(holder: dict[str, Any]) -> dict[str, Any]:
        return {**holder, "events": [positions[index] for index in holder.get("events") or () if index in positions]}

    return {**placed(violation), "steps": [placed(step) for step in violation["steps"]]}


def _operations(header: Header, events: Sequence[Event]) -> dict[str, Any]:
    """Return the clients, and their operations as [client, position of the invocation, of the completion or None].

    After an indeterminate operation, a client's process number grows by the number of clients, as in Jepsen.
    """
    clients = len(header.clients)
    names = dict(enumerate(map(NodeNames(header), header.clients)))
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
    return {
        "client_nodes": header.clients,
        "clients": [[client, names[client]] for client in sorted(names)],
        "operations": operations,
    }
