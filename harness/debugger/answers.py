"""The output of the commands `why`, `messages`, `diff`, `faults` and `what-if`.

The debugger steps through a stored run. These commands answer a question at its current *position*: what caused this
event, which messages arrived or are in flight, what changed between two times, and how the run would go on without a
fault or with another setting. The answers are computed elsewhere; this module selects and prints them.
"""

import itertools
from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.harness.analysis.causes.trace import Message
from fencepost.harness.analysis.past import fields_of
from fencepost.harness.analysis.sentences import brief, event_sentence, plain_message
from fencepost.harness.debugger.cluster_state import ClusterState
from fencepost.harness.debugger.positions import Position, Positions, has_words
from fencepost.harness.debugger.stored_run import StoredRun
from fencepost.harness.debugger.views import print_messages
from fencepost.harness.debugger.what_if import WhatIfResult
from fencepost.harness.terminal.replay_output import plain
from fencepost.harness.terminal.screen import Screen
from fencepost.harness.terminal.violations import add_explanation
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import NodeNames
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event

#: The maximum number of messages and of differences that are printed.
_MESSAGES, _DIFFERENCES = 12, 30
_COMMITTED_FIELDS = ("leader", "leader_epoch", "isr", "replicas")
#: Fields that are derived from others or are not useful to a reader.
_LEFT_OUT = ("maximal_isr", "topic_id", "cache")


class Answers:
    """Prints the answers to queries about one run."""

    def __init__(self, run: StoredRun, printer: Printer, positions: Positions) -> None:
        self._run = run
        self._printer = printer
        self._positions = positions
        self._past = positions.past

    def why(self, at: Event | Message, violation: dict[str, Any] | None, limit: int) -> None:
        """Print the causes of an event or a message, the latest first.

        violation: the violation that the event shows, if any; it is printed first.
        limit: the number of causes.
        """
        if violation is not None:
            self._printer.line((f"  {violation['rule']}  ", "bold red"), plain_message(violation["message"]), hang=4)
            add_explanation(screen := Screen(self._printer, verbose=True), violation)
            screen.show()
            if isinstance(at, Event) and at.type == FAULT:
                return  # the end of the run only marks the deadline
            self._printer.line(("  step by step, latest first", "bold"))
        causes = self._positions.causes.chain(at)
        first = next(causes, None)
        if first is None:
            self._printer.line("  no cause in the cluster: faults and operations are scheduled before the run", hang=2)
            return
        causes = itertools.chain([first], causes)
        for cause in itertools.islice(causes, limit):
            self._printer.line(f"  {seconds(cause.time_us):>9}  {cause.words}", (cause.gap, "dim"), hang=13)
        if next(causes, None) is not None:
            self._printer.line((f"  `why {3 * limit}` shows more steps", "dim"))

    def messages(self, position: Position, words: Sequence[str]) -> None:
        """Print the last messages that arrived before a position, and those in flight."""
        positions = self._positions
        in_flight = [one for one in positions.in_flight(position.time_us) if self._message_matches(one, words)]
        arrived = [one for one in positions.arrivals[: position.arrivals] if self._message_matches(one, words)]
        if not arrived and not in_flight:
            raise InputError("no matching message was sent up to this point")
        print_messages(self._printer, self._positions, arrived[-_MESSAGES:], "arrived")
        print_messages(self._printer, self._positions, in_flight[-_MESSAGES:], "in flight")

    def _message_matches(self, message: Message, words: Sequence[str]) -> bool:
        return not words or has_words(self._positions.message_words(message), words)

    def diff(self, before: ClusterState, after: ClusterState, words: Sequence[str]) -> None:
        """Print the differences between two states that match all the words."""
        found = [one for one in _differences(before, after, self._past.names) if has_words(" ".join(one), words)]
        span = f"{seconds(before.time_us)} -> {seconds(after.time_us)}"
        self._printer.line((span, "bold"), "" if found else "  no difference")
        for subject, change in found[:_DIFFERENCES]:
            self._printer.line((f"  {subject}  ", "bold"), change, hang=6)
        if len(found) > _DIFFERENCES:
            self._printer.line(
                (f"  and {len(found) - _DIFFERENCES} more; add a node or a partition to filter them", "dim")
            )

    def faults(self) -> None:
        """Print the run's faults in time order, with their indexes in the schedule."""
        injected: dict[int | None, Event] = {}
        for event in self._past.all(ev.Injected):
            injected.setdefault(event.fault, event)
        for index, first in injected.items():
            self._printer.line(
                f"  {index:>3}  {seconds(first.time_us):>9}  {event_sentence(first, self._past)}", hang=18
            )
        for index, fault in enumerate(self._run.spec.faults or ()):
            if index not in injected:
                self._printer.line(f"  {index:>3}  {fault['kind']} was never injected")

    def outcome(self, what: str, time_us: int, outcome: WhatIfResult) -> None:
        """Print the result of `what-if`."""
        self._printer.line((f"from {seconds(time_us)} on, {what}", "bold"))
        unchecked = "UNKNOWN  recorded requests cannot react, so only the cluster was checked"
        if_clean = {"original": "VALID", "changed": unchecked if self._run.has_application else "VALID"}
        for label, found in (("original", outcome.was), ("changed", outcome.now)):
            rules = ", ".join(dict.fromkeys(rule for rule, _, _ in found))
            self._printer.line(f"  {label:<9} " + (f"INVALID  {rules}" if found else if_clean[label]), hang=12)
        new = [one for one in outcome.now if one[0] not in {rule for rule, _, _ in outcome.was}]
        if new:
            self._printer.line(f"  new       {new[0][0]} at {seconds(new[0][1])}: {new[0][2]}", hang=12)
        if outcome.first == (None, None):
            self._printer.line("  nothing else differs")
            return
        self._printer.line("  the first difference")
        for label, described in zip(("original", "changed"), self._describe_pair(*outcome.first), strict=True):
            self._printer.line(f"    {label:<8} {described}", hang=13)

    def _describe_pair(self, was: Event | None, now: Event | None) -> tuple[str, str]:
        """Describe two different events. If their sentences are equal, add the fields that differ."""
        described = [
            "the run had ended" if one is None else f"{seconds(one.time_us):>9}  {event_sentence(one, self._past)}"
            for one in (was, now)
        ]
        if was is not None and now is not None and described[0] == described[1]:
            facts = [{**fields_of(one), **(one.epochs or {})} for one in (was, now)]
            names = dict.fromkeys([*facts[0], *facts[1]])
            differ = [name for name in names if facts[0].get(name) != facts[1].get(name)]
            described = [
                f"{sentence}; " + ", ".join(f"{name.replace('_', ' ')} {brief(fact.get(name))}" for name in differ)
                for sentence, fact in zip(described, facts, strict=True)
            ]
        return described[0], described[1]


def _differences(before: ClusterState, after: ClusterState, names: NodeNames) -> Iterator[tuple[str, str]]:
    """Yield (subject, "old -> new"): first for the committed metadata, then for each node's own state."""
    if before.controller != after.controller:
        yield "active controller", f"{_node(before.controller, names)} -> {_node(after.controller, names)}"
    for name in sorted({*before.partitions, *after.partitions}):
        if name not in before.partitions or name not in after.partitions:
            yield name, "created" if name in after.partitions else "deleted"
            continue
        was, now = before.partition(name), after.partition(name)
        changed = [
            f"{fact.replace('_', ' ')} {getattr(was, fact)} -> {getattr(now, fact)}"
            for fact in _COMMITTED_FIELDS
            if getattr(was, fact) != getattr(now, fact)
        ]
        if changed:
            yield name, ", ".join(changed)
    for node in sorted({*before.nodes, *after.nodes}):
        yield from _node_differences(names(node), before.nodes.get(node, {}), after.nodes.get(node, {}))


def _node_differences(name: str, was: dict[str, Any], now: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield one line for the process, each of its components, and each partition, group and transaction."""
    parts = {part: fact for part, fact in {**was, **now}.items() if isinstance(fact, dict)}
    first, second = ({part: fact for part, fact in one.items() if part not in parts} for one in (was, now))
    pairs = [(name, first, second)]
    for part in parts:
        one, other = dict(was.get(part) or {}), dict(now.get(part) or {})
        for kind in ("partitions", "groups", "transactions"):
            hosted, hosts = one.pop(kind, {}), other.pop(kind, {})
            pairs += [
                (f"{name}, {thing}", hosted.get(thing, {}), hosts.get(thing, {})) for thing in sorted({*hosted, *hosts})
            ]
        pairs.append((f"{name}, {'quorum' if part == 'raft' else part}", one, other))
    for subject, first, second in pairs:
        if first != second and not (first and second):
            yield subject, "added" if second else "removed"
            continue
        changes = [
            f"{fact.replace('_', ' ')} {plain(first.get(fact))} -> {plain(second.get(fact))}"
            for fact in dict.fromkeys([*first, *second])
            if first.get(fact) != second.get(fact) and fact not in _LEFT_OUT
        ]
        if changes:
            yield subject, ", ".join(changes)


def _node(node: int | None, names: NodeNames) -> str:
    return "none" if node is None else names(node)
