"""The base class of the checkers that search for a linearization. It counts their work, and keeps what to draw."""

from collections.abc import Sequence
from typing import ClassVar, NamedTuple

from fencepost.checkers.core.budget import WorkBudget
from fencepost.checkers.core.claims import Count
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.linearizability import Counterexample
from fencepost.checkers.linearizability.check import linearizable
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.header import Header

#: The process of the operations that mark when a record was committed.
LOG_PROCESS = "log"
#: The limit of one key's search. A key that exceeds it makes the verdict UNKNOWN.
_MAX_CONFIGURATIONS = 5_000_000


class FailedSearch(NamedTuple):
    """The operations on a key that is not linearizable."""

    key: str
    operations: Sequence[Operation]
    model: Model
    counterexample: Counterexample


class SearchingChecker(BaseChecker):
    """Checks operations with the linearizability engine, one key at a time.

    failed_searches: those that have led to a violation.
    """

    #: Whether the moments of its operations are indexes of events. Otherwise they are microseconds.
    has_index_moments: ClassVar[bool] = False

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.failed_searches: list[FailedSearch] = []

    def search(self, rule: Rule, key: str, operations: Sequence[Operation], model: Model) -> FailedSearch | None:
        """Return why the operations are not linearizable, or None. A search that does not end leaves a gap."""
        if operations and self.is_new(Count.LINEARIZED_KEYS, key):
            self.claim_of(rule).count(Count.LINEARIZED_KEYS)
            # The attempts of a request count once, and the marks of commits not at all.
            requests = {(recorded.process, recorded.call) for recorded in operations if recorded.process != LOG_PROCESS}
            self.claim_of(rule).count(Count.LINEARIZED_OPERATIONS, len(requests))
        analysis = linearizable(operations, model, budget=WorkBudget(_MAX_CONFIGURATIONS))
        if analysis.counterexamples:
            _, counterexample = analysis.counterexamples[0]
            return FailedSearch(key, sorted(operations, key=lambda operation: operation.call), model, counterexample)
        if not analysis:
            self.gap(f"the search for a linearization of {key} reached its limit")
        return None

    def keep_violation(self, rule: Rule, failed: FailedSearch) -> None:
        """Note that a search has found a violation, and not a loss by design."""
        self.claim_of(rule).count(Count.NOT_LINEARIZABLE)
        self.failed_searches.append(failed)
