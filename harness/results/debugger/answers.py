"""The output of the commands `why`, `step`, `messages`, `diff`, `faults` and `what-if`.

The debugger steps through a stored run. These commands answer a question at its current position: what caused this
event, which messages arrived or are in flight, what changed between two times, and how the run would go on without a
fault or with another setting. The answers are computed elsewhere; this module selects and prints them.
"""

import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.flaw_lines import java_lines
from fencepost.harness.results.analysis.history_index import fields_of
from fencepost.harness.results.analysis.sentences import brief, event_sentence, plain_message
from fencepost.harness.results.debugger.handlers import handlers_of
from fencepost.harness.results.debugger.positions import Position, Positions, has_words
from fencepost.harness.results.debugger.recorded_run import RecordedRun, log_lines_of
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.debugger.views import print_messages
from fencepost.harness.results.debugger.what_if import WhatIfResult
from fencepost.harness.results.terminal.event_lines import numbered_lines, plain
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.violations import add_explanation
from fencepost.harness.results.violations.explanation import ExplanationStep, LogLine
from fencepost.harness.results.violations.order import rules
from fencepost.harness.results.violations.reported import ReportedViolation, violations_of
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event
from fencepost.histories.text.durations import seconds

#: The maximum number of messages and of differences that are printed.
_MESSAGES, _DIFFERENCES = 12, 30
#: The maximum number of log lines between two events.
_LINES_BETWEEN = 6
_COMMITTED_FIELDS = ("leader", "leader_epoch", "isr", "replicas")
#: Fields that are derived from others or are not useful to a reader.
_LEFT_OUT = ("maximal_isr", "topic_id", "cache")
#: The fields of a broker in which each entry gets a line of its own.
_HOSTED = ("partitions", "groups", "transactions")


class Answers:
    """Prints the answers to queries about one run."""

    def __init__(self, run: RecordedRun, printer: Printer, positions: Positions) -> None:
        self._run = run
        self._printer = printer
        self._positions = positions
        self._history_index = positions.history_index

    def why(self, at: Event | Message, violation: ReportedViolation | None, limit: int) -> None:
        """Print the causes of an event or a message, the latest first.

        violation: the violation that the event shows, if any; it is printed first.
        limit: the number of causes.
        """
        if violation is not None:
            self._printer.line((f"  {violation.rule}  ", "bold red"), plain_message(violation.message), hang=4)
            add_explanation(screen := Screen(self._printer, verbose=True), violation)
            screen.listed("decision", java_lines([violation]), hang=2)
            screen.show()
            if isinstance(at, Event) and at.type == FAULT:
                return  # the end of the run only marks the deadline
        if not isinstance(self._run, StoredRun):
            header = self._run.header
            if header.shows_server_state:
                more = "`events` shows what"
            else:
                more = "`logs` and `messages` show what" if header.virtual_time else "the run's folder logs has what"
            self._printer.line(f"  {more} happened before this", hang=2)
            return
        if violation is not None:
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

    def step(self, number: int, step: ExplanationStep, at: Event | Message | None) -> None:
        """Print a step of the explanation, and the functions of the model that took it."""
        self._printer.line((f"{number}. ", "bold"), step.words, hang=3)
        for remark in step.remarks:
            self._printer.line((f"   {remark}", "dim"), hang=5)
        if at is not None and step.kind in ("event", "contrary") and isinstance(self._run, StoredRun):
            is_sent = isinstance(at, Message) and (at.destination, at.read_us) != (step.node, step.time_us)
            handlers = handlers_of(self._run, at, is_sent)
            self._printer.listed(
                "handler", [f"{handler.function} ({handler.file}:{handler.line})" for handler in handlers]
            )

    def events(self, position: Position, each_side: int) -> None:
        """Print the events around a position. The last one up to it is marked. Log lines come between them."""
        first = max(0, position.events - 1 - each_side)
        events = self._run.events[first : position.events + each_side]
        # A log line's time is rounded to milliseconds. It follows the events of that millisecond.
        times_us = [round(event.time_us, -3) for event in events]
        for place, line in enumerate(numbered_lines(events, self._history_index.names)):
            self._printer.line(f"{'>' if first + place == position.events - 1 else ' '} {line}", hang=24)
            until_us = times_us[place + 1] if place + 1 < len(events) else times_us[place] + 1
            logged = [line for line in log_lines_of(self._run) if times_us[place] <= line.time_us < until_us]
            for entry in logged[:_LINES_BETWEEN]:
                self.log_line(entry)
            if len(logged) > _LINES_BETWEEN:
                self._printer.line((f"{'':>11}and {len(logged) - _LINES_BETWEEN:,} more; `logs` lists them", "dim"))

    def log_line(self, line: LogLine, is_marked: bool = False) -> None:
        """Print an entry of a log, with its stack trace."""
        first, *others = line.text.split("\n")
        who = self._history_index.names(line.node)
        start = f"{'>' if is_marked else ' '} {'log':>7}  {seconds(line.time_us):>9}  {who}: "
        self._printer.line((start, "dim"), first, hang=24)
        for other in others:
            self._printer.line(f"{'':>24}{other.strip()}", hang=26)

    def messages(self, position: Position, words: Sequence[str]) -> None:
        """Print the last messages that arrived before a position, and those in flight."""
        positions = self._positions
        in_flight = [
            message for message in positions.in_flight(position.time_us) if self._message_matches(message, words)
        ]
        arrived = [
            message for message in positions.arrivals[: position.arrivals] if self._message_matches(message, words)
        ]
        if not arrived and not in_flight:
            raise InputError("no matching message was sent up to this point")
        print_messages(self._printer, self._positions, arrived[-_MESSAGES:], "arrived")
        print_messages(self._printer, self._positions, in_flight[-_MESSAGES:], "in flight")

    def _message_matches(self, message: Message, words: Sequence[str]) -> bool:
        return not words or has_words(self._positions.message_words(message), words)

    def diff(self, before: ClusterState, after: ClusterState, words: Sequence[str]) -> None:
        """Print the differences between two states that match all the words."""
        self.differences(before.time_us, after.time_us, _differences(before, after, self._history_index.names), words)

    def differences(self, from_us: int, to_us: int, found: Iterable[tuple[str, str]], words: Sequence[str]) -> None:
        """Print those that match all the words. Each is (owner, "old -> new")."""
        differences = [difference for difference in found if has_words(" ".join(difference), words)]
        span = f"{seconds(from_us)} -> {seconds(to_us)}"
        self._printer.line((span, "bold"), "" if differences else "  no difference")
        for owner, change in differences[:_DIFFERENCES]:
            self._printer.line((f"  {owner}  ", "bold"), change, hang=6)
        if len(differences) > _DIFFERENCES:
            self._printer.line(
                (f"  and {len(differences) - _DIFFERENCES} more; add a node or a partition to filter them", "dim")
            )

    def faults(self) -> None:
        """Print the injected faults in time order, and then those never injected, each with its schedule index."""
        # index in the schedule -> the fault's first event. The events come in time order, and the dict keeps it.
        injected: dict[int | None, Event] = {}
        for event in self._history_index.all(ev.Injected):
            injected.setdefault(event.fault, event)
        for index, first in injected.items():
            self._printer.line(
                f"  {index:>3}  {seconds(first.time_us):>9}  {event_sentence(first, self._history_index)}", hang=18
            )
        for index, fault in enumerate(self._run.schedule):
            if index not in injected:
                self._printer.line(f"  {index:>3}  {fault.kind} was never injected")

    def outcome(self, what: str, time_us: int, outcome: WhatIfResult) -> None:
        """Print the result of `what-if`."""
        self._printer.line((f"from {seconds(time_us)} on, {what}", "bold"))
        changed, violations = outcome.changed, violations_of(outcome.changed.results)
        old_rules = rules(self._run.reported)
        for label, verdict, reasons in (
            ("original", self._run.verdict, old_rules),
            ("changed", changed.verdict, rules(violations) or [gap.message for gap in changed.gaps[:1]]),
        ):
            self._printer.line(f"  {label:<9} {verdict.upper()}  {', '.join(reasons)}".rstrip(), hang=12)
        if violations and violations[0].time_us <= time_us:
            early = f"{violations[0].rule} was broken at {seconds(violations[0].time_us)}"
            self._printer.line(f"  note      {early}; go back before that to see whether the change helps", hang=12)
        if new := next((violation for violation in violations if violation.rule not in old_rules), None):
            self._printer.line(f"  new       {new.rule} at {seconds(new.time_us)}: {new.message}", hang=12)
        if outcome.first == (None, None):
            self._printer.line("  nothing else differs")
            return
        self._printer.line("  the first difference")
        for label, described in zip(("original", "changed"), self._describe_pair(*outcome.first), strict=True):
            self._printer.line(f"    {label:<8} {described}", hang=13)

    def _describe_pair(self, was: Event | None, now: Event | None) -> tuple[str, str]:
        """Describe two different events. If their sentences are equal, add the fields that differ."""
        first, second = self._describe(was), self._describe(now)
        if was is None or now is None or first != second:
            return first, second
        old, new = _all_fields(was), _all_fields(now)
        differing = [name for name in old | new if old.get(name) != new.get(name)]

        def listed(fields: dict[str, Any]) -> str:
            return ", ".join(f"{name.replace('_', ' ')} {brief(fields.get(name))}" for name in differing)

        return f"{first}; {listed(old)}", f"{second}; {listed(new)}"

    def _describe(self, event: Event | None) -> str:
        if event is None:
            return "the run had ended"
        return f"{seconds(event.time_us):>9}  {event_sentence(event, self._history_index)}"


def _all_fields(event: Event) -> dict[str, Any]:
    return {**fields_of(event), **(event.epochs or {})}


def _differences(before: ClusterState, after: ClusterState, names: NodeNames) -> Iterator[tuple[str, str]]:
    """Yield (owner, "old -> new"): first for the committed metadata, then for each node's own state."""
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
        yield from node_differences(names(node), before.nodes.get(node, {}), after.nodes.get(node, {}))


def node_differences(name: str, was: dict[str, Any], now: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield one line for the process, each of its components, and each partition, group and transaction."""
    components = [field for field, value in (was | now).items() if isinstance(value, dict)]
    yield from _change(name, _without(was, components), _without(now, components))
    for component in components:
        old, new = was.get(component) or {}, now.get(component) or {}
        for kind in _HOSTED:
            old_hosted, new_hosted = old.get(kind, {}), new.get(kind, {})
            for key in sorted(old_hosted | new_hosted):
                yield from _change(f"{name}, {key}", old_hosted.get(key, {}), new_hosted.get(key, {}))
        label = "quorum" if component == "raft" else component
        yield from _change(f"{name}, {label}", _without(old, _HOSTED), _without(new, _HOSTED))


def _without(fields: dict[str, Any], names: Sequence[str]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if name not in names}


def _change(owner: str, old: dict[str, Any], new: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a line with the fields of a node or a partition that differ between two times, if any do."""
    if old and not new:
        yield owner, "removed"
    elif new and not old:
        yield owner, "added"
    elif changed := [name for name in old | new if old.get(name) != new.get(name) and name not in _LEFT_OUT]:
        words = (f"{name.replace('_', ' ')} {plain(old.get(name))} -> {plain(new.get(name))}" for name in changed)
        yield owner, ", ".join(words)


def _node(node: int | None, names: NodeNames) -> str:
    return "none" if node is None else names(node)
