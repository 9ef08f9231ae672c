"""Which checkers judge a history, and how they are run together.

Each checker module has `build(header) -> list[Checker]`. Checkers are fed in the order of the list, so that several of
one module may share what the first of them (a ledger, say) has learnt from the same event.
"""

from collections.abc import Callable, Collection, Iterable
from typing import Any

from fencepost.checkers.core.findings import VALID, Checker, Result
from fencepost.checkers.kafka import black_box as outside
from fencepost.checkers.kafka import migration, recovery
from fencepost.checkers.kafka.black_box import gaps
from fencepost.checkers.kafka.clients import access, evidence, validation
from fencepost.checkers.kafka.clients import metadata as client_metadata
from fencepost.checkers.kafka.clients import offsets as client_offsets
from fencepost.checkers.kafka.metadata import (
    authorisation,
    broker_admission,
    consistency,
    epoch_fencing,
    reads,
    single_controller,
)
from fencepost.checkers.kafka.offsets import owners
from fencepost.checkers.kafka.quorum import check_quorum, elections, pre_vote, snapshots
from fencepost.checkers.kafka.quorum import log as quorum_log
from fencepost.checkers.kafka.replication import commitment
from fencepost.checkers.kafka.zookeeper import (
    client_locks,
    client_losses,
    client_reads,
    client_service,
    client_writes,
    eligible_members,
    registration,
    sessions,
    write_fencing,
)
from fencepost.checkers.kafka.zookeeper import log as zookeeper_log
from fencepost.checkers.suite import beyond, data_plane, requested_faults
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import ENSEMBLE_OPERATIONS, OPERATIONS

#: The mode of histories of ZooKeeper's own clients, without Kafka.
ENSEMBLE = "zookeeper"
#: The builders of the checkers of such histories.
ENSEMBLE_BUILDERS: tuple[Callable[[dict[str, Any]], list[Checker]], ...] = (
    client_losses.build, client_writes.build, client_reads.build, client_locks.build, client_service.build,
    evidence.build, requested_faults.build, gaps.build)
#: The target of histories of a real Kafka cluster, which tells nothing of what its replicas and controllers decide.
REAL_KAFKA = "kafka"
#: The builders of the checkers of such histories.
REAL_KAFKA_BUILDERS: tuple[Callable[[dict[str, Any]], list[Checker]], ...] = (
    elections.build, outside.build, client_metadata.build, validation.build, evidence.build, requested_faults.build)
#: The builders of all others, in the order in which their checkers are fed.
BUILDERS: tuple[Callable[[dict[str, Any]], list[Checker]], ...] = (
    elections.build,
    quorum_log.build,
    snapshots.build,
    check_quorum.build,
    pre_vote.build,
    single_controller.build,
    write_fencing.build,
    epoch_fencing.build,
    broker_admission.build,
    consistency.build,
    reads.build,
    authorisation.build,
    access.build,
    data_plane.build,
    commitment.build,
    client_offsets.build,
    owners.build,
    client_metadata.build,
    validation.build,
    recovery.build,
    registration.build,
    eligible_members.build,
    zookeeper_log.build,
    sessions.build,
    evidence.build,
    requested_faults.build,
    beyond.build,
)


def build_checkers(header: dict[str, Any]) -> list[Checker]:
    """New checkers for a history with this header."""
    builders = BUILDERS
    if header.get("mode") == ENSEMBLE:
        builders = ENSEMBLE_BUILDERS
    elif header.get("target") == REAL_KAFKA:
        builders = REAL_KAFKA_BUILDERS
    elif header.get("mode") == "migration":
        builders = (migration.build,)
    return [checker for build in builders for checker in build(header)]


#: These decide what the findings of the others mean, and check nothing of the cluster themselves.
_POLICIES = (requested_faults.RequestedFaults, beyond.BeyondPromises)


class CheckerSet:
    """Feeds several checkers and collects their results; one that raises ends as `unknown`, the others go on."""

    def __init__(self, checkers: list[Checker]) -> None:
        self.checkers = checkers
        self._beyond = [checker for checker in checkers if isinstance(checker, beyond.BeyondPromises)]
        self._failures: dict[int, str] = {}
        self._by_name: dict[str, list[tuple[int, Checker]]] = {}
        #: The name of an event -> how many there were.
        self._seen: dict[str, int] = {}

    def feed(self, event: Event) -> None:
        """Pass the next event to every checker that wants it."""
        wanting = self._by_name.get(event.f)
        if wanting is None:
            wanting = self._by_name[event.f] = self._wanting(event.f)
            self._seen[event.f] = 0
        self._seen[event.f] += 1
        for position, checker in wanting:
            try:
                checker.feed(event)
            except Exception as error:  # a broken checker must not hide what the others find
                self._fail(position, f"it failed at event {event.index} ({event.f}): {type(error).__name__}: {error}")

    def violated(self, rules: Collection[str] = ()) -> bool:
        """Whether any checker has found a violation so far (of one of these rules, if any are given)."""
        return any(
            not rules or violation.rule in rules for checker in self.checkers for violation in checker.violations
            if all(each.is_judged(checker.name, violation) for each in self._beyond))

    def finish(self) -> list[Result]:
        """The result of each checker, in their order."""
        results = [self._finish(position, checker) for position, checker in enumerate(self.checkers)]
        for checker in self.checkers:
            if isinstance(checker, _POLICIES):
                checker.reclaim(results)
        return results

    def _finish(self, position: int, checker: Checker) -> Result:
        failure = self._failures.get(position)
        if failure is None:
            try:
                return self._with_evidence(checker, checker.finish())
            except Exception as error:  # as above
                failure = f"it failed at the end: {type(error).__name__}: {error}"
        return Result(
            checker.name, list(checker.violations), notes=[f"checker {checker.name}: {failure}"], gaps=[failure],
            crashed=True)

    def _with_evidence(self, checker: Checker, result: Result) -> Result:
        """A checker that saw none of its events has checked nothing."""
        consumed = checker.consumes or frozenset()
        wanted = checker.needs.union(consumed.intersection({*OPERATIONS, *ENSEMBLE_OPERATIONS})) or consumed
        if result.verdict == VALID and wanted and wanted.isdisjoint(self._by_name):
            result.is_applicable = False
            result.notes.append(f"nothing to judge: the history has no {' and no '.join(sorted(wanted)[:3])}")
        if not isinstance(checker, _POLICIES):
            result.events_checked = sum(
                count for name, count in self._seen.items() if checker.consumes is None or name in consumed)
        return result

    def _wanting(self, name: str) -> list[tuple[int, Checker]]:
        return [
            (position, checker) for position, checker in enumerate(self.checkers)
            if position not in self._failures and (checker.consumes is None or name in checker.consumes)]

    def _fail(self, position: int, failure: str) -> None:
        self._failures[position] = failure
        for name, wanting in self._by_name.items():
            self._by_name[name] = [entry for entry in wanting if entry[0] != position]


def run_checkers(header: dict[str, Any], events: Iterable[Event]) -> list[Result]:
    """Judge a whole history: the result of every checker."""
    checkers = CheckerSet(build_checkers(header))
    for event in events:
        checkers.feed(event)
    return checkers.finish()
