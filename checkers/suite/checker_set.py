"""Runs the checkers of one history together."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any

from fencepost.checkers.core.findings import VALID, Result
from fencepost.checkers.core.rule import ENSEMBLE, KAFKA_MODES, KRAFT, MIGRATION, ZK
from fencepost.checkers.kafka.checker import BaseChecker, Target, View
from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.kafka.migration.views import EventView, header_for_mode, quorum_view, zookeeper_view
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.suite.registry import CHECKERS, ZOOKEEPER_SIDE
from fencepost.histories.event import FAULT, Event
from fencepost.histories.vocabulary import APPLICATION_OPERATIONS, ENSEMBLE_OPERATIONS, OPERATIONS

_OPERATIONS = frozenset({*OPERATIONS, *ENSEMBLE_OPERATIONS, *APPLICATION_OPERATIONS})
#: What to call with an event, and its owner: a checker, or the name of a part of the shared state.
_Route = list[tuple[BaseChecker | str, Callable[[Event], object]]]


class CheckerSet:
    """The checkers that the header calls for. One that raises ends as UNKNOWN, and the others go on.

    checkers: the classes to choose from.
    """

    def __init__(self, header: dict[str, Any], checkers: Sequence[type[BaseChecker]] = CHECKERS) -> None:
        self._policy = Policy(header)
        self._failure: str | None = None
        target, mode = _target(header), header.get("mode")
        kinds = [kind for kind in checkers if target in kind.targets]
        if mode != MIGRATION or target != Target.SIMULATION:
            self._groups = [_Group(header, mode, kinds, self._policy)]
            return
        self._groups = [
            _Group(seen_header, mode, [kind for kind in kinds if view in kind.views], self._policy, event_view, suffix)
            for view, seen_header, event_view, suffix in (
                (View.QUORUM, header_for_mode(header, KRAFT, "zk-"), quorum_view(header), ""),
                (View.ZOOKEEPER, header_for_mode(header, ZK, "raft-"), zookeeper_view(header), ZOOKEEPER_SIDE),
                (View.MERGED, header, MergedMetadataLog(header), ""), (View.WHOLE, header, None, ""))]

    @property
    def checkers(self) -> list[BaseChecker]:
        """The checkers that get events."""
        return [checker for group in self._groups for checker in group.active]

    def feed(self, event: Event) -> None:
        """Pass the next event to the policy, the shared state and the checkers, in this order."""
        try:
            if event.f in self._policy.consumes:
                self._policy.take(event)
            for group in self._groups:
                group.feed(event)
        except Exception as error:  # The policy or a view has failed, so no checker can be trusted to see everything.
            self._failure = self._failure or f"it {_failure_at(event, error)}"

    def feed_all(self, events: Iterable[Event]) -> None:
        """Pass each of the events as `feed` does."""
        if len(self._groups) == 1:
            events = self._groups[0].feed_routed(events, self._policy.consumes)
        for event in events:
            self.feed(event)

    def violated(self, rules: Collection[str] = ()) -> bool:
        """Whether a checker has reported a violation so far; of one of these rules, if any are named."""
        return any(
            not rules or violation.rule in rules
            for group in self._groups for checker in group.active for violation in checker.violations)

    def finish(self) -> list[Result]:
        """Return the result of each checker. Call it once, after the last event."""
        results = [result for group in self._groups for result in group.finish()]
        return results if self._failure is None else [*results, _crashed("suite", self._failure)]

    def release(self) -> None:
        """Free the checkers' state after `finish`. It has cycles, which the cycle collector frees much more slowly."""
        for group in self._groups:
            group.release()


class _Group:
    """The checkers that see the same view of a history, and their shared state."""

    def __init__(
        self, header: dict[str, Any], mode: str | None, kinds: Iterable[type[BaseChecker]], policy: Policy,
        event_view: EventView | None = None, suffix: str = "",
    ) -> None:
        self._event_view = event_view
        self._suffix = suffix
        self._state = SharedState(header, policy)
        self._kinds = [kind for kind in kinds if kind.is_wanted(header)]
        self._checkers = {kind: kind(header, self._state) for kind in self._kinds if _has_rules_for(kind, mode)}
        self.active = list(self._checkers.values())
        self._failures: dict[BaseChecker, str] = {}
        #: The routes by the name of an event: first for those of nodes and clients, then for those of the nemesis.
        self._routes: tuple[dict[str, _Route], dict[str, _Route]] = ({}, {})
        self._counts: dict[str, int] = {}

    def feed(self, recorded: Event) -> None:
        event = recorded if self._event_view is None else self._event_view(recorded)
        if event is None:
            return
        name, is_fault = event.f, event.type == FAULT
        route = self._routes[is_fault].get(name)
        if route is None:
            route = self._routes[is_fault][name] = self._route(name, is_fault)
            self._counts.setdefault(name, 0)
        self._counts[name] += 1
        for owner, call in route:
            try:
                call(event)
            except Exception as error:  # A broken checker must not hide what the others find.
                self._fail(owner, _failure_at(event, error))

    def feed_routed(self, events: Iterable[Event], excepted: Collection[str]) -> Iterator[Event]:
        """The fast path of `feed`, without a view. Yield faults, the `excepted` names and the first of each name."""
        routes, counts = self._routes[False], self._counts
        for event in events:
            name = event.f
            route = routes.get(name)
            if route is None or name in excepted or event.type == FAULT:
                yield event
                continue
            counts[name] += 1
            for owner, call in route:
                try:
                    call(event)
                except Exception as error:  # As above.
                    self._fail(owner, _failure_at(event, error))

    def _route(self, name: str, is_fault: bool) -> _Route:
        checkers = [
            checker for checker in self.active if checker not in self._failures
            and (checker.consumes is None or name in checker.consumes or (is_fault and checker.consumes_faults))]
        return [
            *((checker, checker.before) for checker in checkers if type(checker).before is not BaseChecker.before),
            *self._state.updates(name, is_fault), *((checker, checker.feed) for checker in checkers)]

    def _fail(self, owner: BaseChecker | str, failure: str) -> None:
        if isinstance(owner, str):
            self._state.remove(owner, failure)
        else:
            self._failures.setdefault(owner, f"it {failure}")
        for routes in self._routes:
            routes.clear()

    def finish(self) -> list[Result]:
        results = [self._result(kind) for kind in self._kinds]
        for result in results:
            result.checker += self._suffix
        return results

    def release(self) -> None:
        for part in (*self.active, *vars(self._state).values(), self._state):
            getattr(part, "__dict__", {}).clear()

    def _result(self, kind: type[BaseChecker]) -> Result:
        checker = self._checkers.get(kind)
        if checker is None:
            return Result(kind.name, is_applicable=False)
        failure = self._failures.get(checker)
        if failure is None:
            try:
                return self._with_evidence(checker, checker.finish())
            except Exception as error:  # As above.
                failure = f"it failed at the end: {type(error).__name__}: {error}"
        result = _crashed(checker.name, failure)
        result.violations, result.excused = checker.violations, checker.excused
        return result

    def _with_evidence(self, checker: BaseChecker, result: Result) -> Result:
        """Count the events that the checker read. One that saw none of its events has checked nothing."""
        consumed = checker.consumes or frozenset()
        wanted = checker.needs.union(consumed.intersection(_OPERATIONS)) or consumed
        if result.verdict == VALID and wanted and wanted.isdisjoint(self._counts):
            result.is_applicable = False
            result.notes.append(f"nothing to check: the history has no {' and no '.join(sorted(wanted)[:3])}")
        if checker.rules:
            result.events_checked = sum(
                count for name, count in self._counts.items() if checker.consumes is None or name in consumed)
        return result


def run_checkers(
    header: dict[str, Any], events: Iterable[Event], checkers: Sequence[type[BaseChecker]] = CHECKERS
) -> list[Result]:
    """Check a whole history, and return the result of every checker."""
    suite = CheckerSet(header, checkers)
    suite.feed_all(events)
    results = suite.finish()
    suite.release()
    return results


def _target(header: dict[str, Any]) -> Target:
    if header.get("mode") == ENSEMBLE:
        return Target.REAL_ZOOKEEPER
    return Target.REAL_KAFKA if header.get("target") == "kafka" else Target.SIMULATION


def _has_rules_for(kind: type[BaseChecker], mode: str | None) -> bool:
    """If the mode is not known, every rule is checked."""
    return mode not in KAFKA_MODES or not kind.rules or any(mode in rule.modes for rule in kind.rules)


def _failure_at(event: Event, error: Exception) -> str:
    return f"failed at event {event.index} ({event.f}): {type(error).__name__}: {error}"


def _crashed(checker: str, failure: str) -> Result:
    return Result(checker, notes=[f"checker {checker}: {failure}"], gaps=[failure], crashed=True)
