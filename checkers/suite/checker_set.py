"""Runs the checkers of one history together.

Each event goes first to the policy. Then it updates the shared state. Then each checker that consumes its kind gets it.
For speed, the list of these calls is built once for each kind of event, as a `_Route`.

A migration has a ZooKeeper side and a KRaft side. So its checkers run in four groups, each with its own *view* of the
history and its own shared state. If a procedure abandons the quorum's log, a new group takes over the KRaft side. Any
other run has one group.

A checker that raises gets no more events, and leaves its claim open, so the run cannot be VALID. The same holds for one
that never made a check which the events called for.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from types import UnionType
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimId, ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import ENSEMBLE, KAFKA_MODES, KRAFT, MIGRATION, ZK
from fencepost.checkers.core.verdict import VALID
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.kafka.migration.succession import QuorumSuccession
from fencepost.checkers.kafka.migration.views import EventView, header_for_mode, quorum_view, zookeeper_view
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.suite.registry import CHECKERS, ZOOKEEPER_SIDE
from fencepost.checkers.suite.requested import user_rules_of
from fencepost.checkers.suite.user_checker import UserChecker
from fencepost.histories.event import FAULT, Event
from fencepost.histories.header import RELAYED_KAFKA, Header
from fencepost.histories.modes import HistoryMode
from fencepost.histories.user_rule import UserRule, with_code
from fencepost.histories.vocabulary import APPLICATION_OPERATIONS, ENSEMBLE_OPERATIONS, OPERATIONS

_OPERATIONS = frozenset({*OPERATIONS, *ENSEMBLE_OPERATIONS, *APPLICATION_OPERATIONS})


class _Route:
    """Where the events of one kind go.

    events: the events of this kind so far.
    handlers: in the order of their calls.
    owners: handler -> the checker that it belongs to, or the name of its part of the shared state.
    """

    __slots__ = ("events", "handlers", "owners")

    def __init__(self, calls: list[tuple[BaseChecker | str, Handler]]) -> None:
        self.events: list[Event] = []
        self.handlers = [handler for _, handler in calls]
        self.owners = {handler: owner for owner, handler in calls}


class CheckerSet:
    """The checkers that the header calls for. One that raises ends as UNKNOWN, and the others go on.

    data: the header.
    checkers: the classes to choose from.
    user_rules: the rules that the user has written. If the header names one that is not given here, it cannot run, and
        the verdict is not VALID.
    """

    def __init__(
        self,
        data: Mapping[str, Any],
        checkers: Sequence[type[BaseChecker]] = CHECKERS,
        user_rules: Sequence[UserRule] = (),
    ) -> None:
        header = Header.of(data)
        self._policy = Policy(header)
        self._of_user = [UserChecker(rule) for rule in with_code(user_rules_of(header), user_rules)]
        self._failure: str | None = None
        #: Notices when a procedure begins a second migration, and has the events so far.
        self._quorums = QuorumSuccession(header) if header.steps and header.mode == MIGRATION else None
        self._finished: list[Result] = []
        target, mode = _target(header), header.mode
        kinds = [kind for kind in checkers if target in kind.targets or _has_evidence(header, kind)]
        if mode != MIGRATION or not (target is HistorySource.SIMULATION or header.is_tapped):
            self._groups = [_Group(header, mode, kinds, self._policy)]
            return
        self._groups = [
            _Group(seen_header, mode, [kind for kind in kinds if view in kind.views], self._policy, event_view, suffix)
            for view, seen_header, event_view, suffix in (
                (View.QUORUM, header_for_mode(header, KRAFT, "zk-"), quorum_view(header), ""),
                (View.ZOOKEEPER, header_for_mode(header, ZK, "raft-"), zookeeper_view(header), ZOOKEEPER_SIDE),
                (View.MERGED, header, MergedMetadataLog(header), ""),
                (View.WHOLE, header, None, ""),
            )
            if any(view in kind.views for kind in kinds)
        ]

    @property
    def checkers(self) -> list[BaseChecker]:
        """The checkers that get events."""
        return [checker for group in self._groups for checker in group.active]

    def feed(self, event: Event) -> None:
        """Pass the next event to the policy, the shared state and the checkers, in this order."""
        try:
            if event.f in self._policy.consumes:
                self._policy.take(event)
            if self._quorums is not None and self._quorums.is_abandoned_by(event):
                self._replace_quorum_side(self._quorums.events_without_quorum())
            for group in self._groups:
                seen = event if group.view is None else group.view(event)
                if seen is not None:
                    group.feed((seen,))
            for checker in self._of_user:
                checker.feed(event)
        except Exception as error:  # The policy or a view has failed, so no checker can be trusted to see everything.
            self._failure = self._failure or f"it {_failure_at(event, error)}"

    def _replace_quorum_side(self, events: Iterable[Event]) -> None:
        for position, group in enumerate(self._groups):
            if group.header.mode == KRAFT:
                self._finished += group.finish(())
                self._groups[position] = group.successor(events)

    def feed_all(self, events: Iterable[Event]) -> None:
        """Pass each of the events as `feed` does."""
        remaining = iter(events)
        if len(self._groups) == 1 and self._groups[0].view is None and self._quorums is None and not self._of_user:
            while (event := self._groups[0].feed(remaining, until=self._policy.consumes)) is not None:
                self.feed(event)
        for event in remaining:
            self.feed(event)

    def violated(self, rules: Collection[str] = ()) -> bool:
        """Whether a checker has reported a violation so far; of one of these rules, if any are named."""
        checkers: list[BaseChecker | UserChecker] = [*self._of_user]
        for group in self._groups:
            checkers += group.active
        return any(not rules or violation.rule in rules for checker in checkers for violation in checker.violations)

    @property
    def has_crashed(self) -> bool:
        """Whether a checker has raised an exception so far."""
        return (
            self._failure is not None
            or any(group.has_crashed for group in self._groups)
            or any(checker.has_raised for checker in self._of_user)
        )

    def finish(self) -> list[Result]:
        """Return the result of each checker. Call it once, after the last event."""
        results = list(self._finished)
        for group in self._groups:
            results += group.finish(results)
        results += [checker.finish() for checker in self._of_user]
        return (
            results if self._failure is None else [*results, _crashed("suite", ClaimKind.COMPLETE_RUN, self._failure)]
        )

    def release(self) -> None:
        """Free the checkers' state after `finish`. It has cycles, which the cycle collector frees much more slowly."""
        for group in self._groups:
            group.release()


def _has_evidence(header: Header, kind: type[BaseChecker]) -> bool:
    """Whether a checker applies to a history of whole Kafka. One of an earlier release has fewer observations."""
    has_observations = not kind.tapped_rules or header.offers(*kind.needs)
    return header.is_tapped and has_observations and bool(kind.rules_on_whole_kafka())


class _Group:
    """The checkers that see the same view of a history, and their shared state."""

    def __init__(
        self,
        header: Header,
        mode: HistoryMode,
        kinds: Iterable[type[BaseChecker]],
        policy: Policy,
        event_view: EventView | None = None,
        suffix: str = "",
    ) -> None:
        self.header, self.view = header, event_view
        self._suffix = suffix
        self._state = SharedState(header, policy)
        self._kinds = [kind for kind in kinds if kind.is_wanted(header)]
        self._checkers: dict[type[BaseChecker], BaseChecker] = {}
        #: The checkers whose constructors have raised.
        self._unstarted: dict[type[BaseChecker], str] = {}
        for kind in self._kinds:
            try:
                if _has_rules_for(kind, mode):
                    self._checkers[kind] = kind(header, self._state)
            except Exception as error:  # A broken checker must not hide what the others find.
                self._unstarted[kind] = f"it failed at the start: {type(error).__name__}: {error}"
        self.active = list(self._checkers.values())
        self.has_crashed = bool(self._unstarted)
        self._failures: dict[BaseChecker, str] = {}
        #: The routes in use, by whether an event has a process and a node, its type and its name.
        self._routes: list[dict[str, dict[str, _Route]]] = [{}, {}, {}, {}]
        #: These include the routes that a failure has retired.
        self._all_routes: list[_Route] = []
        #: name of an event -> the checkers that name it
        self._consumers: dict[str, list[BaseChecker]] = defaultdict(list)
        for checker in self.active:
            for name in checker.consumes or ():
                self._consumers[name].append(checker)
        self._has_unselective = any(checker.consumes is None for checker in self.active)
        self._with_before = {checker for checker in self.active if type(checker).before is not BaseChecker.before}

    def feed(self, events: Iterable[Event], until: Collection[str] = ()) -> Event | None:
        """Pass on the events. Stop at one whose name is in `until`, and return it instead."""
        routes = self._routes
        for event in events:
            if event.f in until:
                return event
            by_type = routes[(0 if event.process is None else 2) + (0 if event.node is None else 1)]
            try:
                route = by_type[event.type][event.f]
            except KeyError:
                route = by_type.setdefault(event.type, {})[event.f] = self._route(event)
            route.events.append(event)
            for handler in route.handlers:
                try:
                    handler(event)
                except Exception as error:  # As in the constructor.
                    self._fail(route.owners[handler], _failure_at(event, error))
        return None

    def _route(self, event: Event) -> _Route:
        """List the calls for events of this kind: the `before` hooks, the shared state, and then the checkers."""
        name, is_fault = event.f, event.type == FAULT
        checkers = self._consumers[name]
        if is_fault or self._has_unselective or self._failures:
            checkers = [
                checker
                for checker in self.active
                if checker not in self._failures
                and (checker.consumes is None or name in checker.consumes or (is_fault and checker.consumes_faults))
            ]
        calls: list[tuple[BaseChecker | str, Handler]] = [
            (checker, checker.before) for checker in checkers if checker in self._with_before
        ]
        calls += self._state.updates(event)
        for checker in checkers:
            try:
                handler = checker.handler_for(event) if type(checker).feed is BaseChecker.feed else checker.feed
            except Exception:  # Its `feed` raises the same error, and so the checker fails at this event.
                handler = checker.feed
            if handler is not None:
                calls.append((checker, handler))
        self._all_routes.append(_Route(calls))
        return self._all_routes[-1]

    def _fail(self, owner: BaseChecker | str, failure: str) -> None:
        """Record that a checker or a part of the state has raised, and have the routes built again without it."""
        self.has_crashed = True
        if isinstance(owner, str):
            self._state.remove(owner, failure)
        else:
            self._failures.setdefault(owner, f"it {failure}")
        for routes in self._routes:
            routes.clear()

    def successor(self, events: Iterable[Event]) -> _Group:
        """Return a group of new checkers for the rest of a migration. Its state begins with these earlier events."""
        group = _Group(self.header, MIGRATION, self._kinds, self._state.policy, self.view)
        for event in filter(None, map(self.view, events)) if self.view else events:
            for _, update in group._state.updates(event):
                update(event)
        return group

    def finish(self, earlier: Sequence[Result]) -> list[Result]:
        results: list[Result] = []
        for kind in self._kinds:
            results.append(self._result(kind, [*earlier, *results]))
        for result in results:
            result.checker += self._suffix
        return results

    def release(self) -> None:
        for part in (*self.active, *vars(self._state).values(), self._state):
            getattr(part, "__dict__", {}).clear()
        for route in self._all_routes:
            route.events.clear()

    def _result(self, kind: type[BaseChecker], earlier: Sequence[Result]) -> Result:
        checker = self._checkers.get(kind)
        if kind in self._unstarted:
            return _crashed(kind.name, kind.claim, self._unstarted[kind])
        if checker is None:
            return Result(kind.name, is_applicable=False)
        failure = self._failures.get(checker)
        if failure is None:
            try:
                checker.review(earlier)
                return self._audited(checker, checker.finish())
            except Exception as error:  # As in the constructor.
                failure = f"it failed at the end: {type(error).__name__}: {error}"
        result = _crashed(checker.name, checker.claim, failure)
        result.violations, result.excused = checker.violations, checker.excused
        return result

    def _audited(self, checker: BaseChecker, result: Result) -> Result:
        """Leave a claim open if a check of it was due and is missing. A checker without events is not applicable.

        A checker declares the events that it cannot work without (`needs`). Its `due` maps a rule to the classes of
        event after which that rule must have been checked at least once.
        """
        consumed = checker.consumes or frozenset()
        wanted = checker.needs.union(consumed.intersection(_OPERATIONS)) or consumed
        if result.verdict == VALID and wanted and wanted.isdisjoint(route.events[0].f for route in self._all_routes):
            result.is_applicable = False
        # A history without claims is of an earlier release, and is checked by what it has.
        if checker.is_applicable and checker.header.claims is not None:
            for rule, kinds in checker.due.items():
                is_missing = not (checker.checks_of(rule) or checker.is_left_out(rule))
                if is_missing and (cause := next(filter(checker.is_due, self._all(kinds)), None)):
                    missing = f"{rule.name} was never checked, although event {cause.index} ({cause.f}) calls for it"
                    checker.claim_of(rule).leave_open(Gap(GapKind.UNSETTLED, missing))
            if checker.has_pending_checks:
                checker.gap("it ended before it had made all of its checks", GapKind.UNSETTLED)
            # The conclusion waives a claim without comparisons only if a checker of it has run to its end.
            checker.claims.setdefault(ClaimId(checker.claim), Claim(checker.claim))
        result.claims = list(checker.claims.values())
        return result

    def _all(self, kinds: type[Event] | UnionType) -> Iterator[Event]:
        for route in self._all_routes:
            if isinstance(route.events[0], kinds):
                yield from route.events


def run_checkers(
    header: Mapping[str, Any],
    events: Iterable[Event],
    checkers: Sequence[type[BaseChecker]] = CHECKERS,
    user_rules: Sequence[UserRule] = (),
) -> list[Result]:
    """Check a whole history, and return the result of every checker."""
    suite = CheckerSet(header, checkers, user_rules)
    suite.feed_all(events)
    results = suite.finish()
    suite.release()
    return results


def _target(header: Header) -> HistorySource:
    if header.mode == ENSEMBLE:
        return HistorySource.REAL_ZOOKEEPER
    if header.target == RELAYED_KAFKA:
        return HistorySource.RELAYED_KAFKA
    return HistorySource.REAL_KAFKA if header.is_real_kafka else HistorySource.SIMULATION


def _has_rules_for(kind: type[BaseChecker], mode: HistoryMode) -> bool:
    """Whether a checker applies to this mode.

    If the mode is not known, every rule is checked.
    """
    return mode not in KAFKA_MODES or not kind.rules or any(mode in rule.modes for rule in kind.rules)


def _failure_at(event: Event, error: Exception) -> str:
    return f"failed at event {event.index} ({event.f}): {type(error).__name__}: {error}"


def _crashed(checker: str, kind: ClaimKind, failure: str) -> Result:
    claim = Claim(kind, gaps=[Gap(GapKind.CRASH, failure)])
    return Result(checker, notes=[f"checker {checker}: {failure}"], claims=[claim], crashed=True)


def is_found_on_the_way(header: Header, events: Iterable[Event], rule: str, user_rules: Sequence[UserRule]) -> bool:
    """Return whether the events break a rule, whatever follows them. Some rules are checked only in the end."""
    checkers = CheckerSet(header, user_rules=user_rules)
    checkers.feed_all(events)
    return checkers.violated([rule])
