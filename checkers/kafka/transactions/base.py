"""The base class of the checkers of transactions, and their shared rules."""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import INTACT_CLOCKS, INTACT_RECORDS, Assumption, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.transaction_causes import cause_for, subject_of
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import DEAD, LoggedState
from fencepost.checkers.state.transaction_losses import FindingBasis
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header

#: What the rules with a deadline rest on.
INTACT_RECORDS_AND_CLOCKS = (*INTACT_CLOCKS, Assumption.RECORDS)

#: The events with which a partition's leader, its ISR or its coordinator changes.
CHANGES = (ev.LeaderStart, ev.IsrChanged, ev.TxnCoordinatorLoaded)

ATOMICITY = Rule(
    "TxnAtomicity",
    "All records and offsets of a transaction commit or abort together, as its client was answered.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
PRECOMMITTED = Rule(
    "NoPrecommittedRead",
    "`read_committed` returns no record before its transaction commits.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)
FENCING = Rule(
    "ProducerFencing",
    "A replaced producer or coordinator can neither commit nor write with its old epoch.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.EPOCH_FENCING,),
)
HANGING = Rule(
    "NoHangingTransaction",
    "Every open transaction is known to its coordinator, and ends after its timeout.",
    "KIP-664",
    assumes=INTACT_RECORDS_AND_CLOCKS,
    layer=Layer.COORDINATORS,
)
ENDS = Rule(
    "TxnEventuallyEnds",
    "After the faults, each transactional id can be initialised and commit.",
    "KIP-98",
    assumes=INTACT_RECORDS_AND_CLOCKS,
    layer=Layer.COORDINATORS,
)


class TransactionChecker(BaseChecker):
    """A checker that runs only if the header announces transactions."""

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_transactions

    @property
    def is_real(self) -> bool:
        """Whether the history is that of a real cluster."""
        return self.header.is_real_kafka

    @property
    def is_polled(self) -> bool:
        """Whether only polls of the brokers show the cluster's metadata."""
        return self.header.is_real_kafka and not self.header.is_tapped

    def cause_of(self, *transactions: ClientTransaction, shown_by: Event | None = None, **more: Any) -> Cause:
        """Return the cause of a finding about these transactions.

        more: other fields of `FindingBasis`.
        """
        subject = subject_of(self.state, *transactions)._replace(shown_by=_index(shown_by), **more)
        return cause_for(self.header, self.state, subject)

    def cause_in(
        self, partitions: Iterable[str], ids: Iterable[str], since: Event, shown_by: Event | None = None
    ) -> Cause:
        """Return the cause of a finding about these transactional ids in these partitions (or whole topics)."""
        subject = FindingBasis(
            list(partitions), dict.fromkeys(ids, NEVER), shown_by=_index(shown_by), since=since.index
        )
        return cause_for(self.header, self.state, subject)


def is_in_memory(header: Header, shared: SharedState, state: LoggedState) -> bool:
    """Whether a coordinator has certainly taken over a state that it wrote.

    That is so if the record was replicated in time, and no leader, ISR or coordinator changed meanwhile. An append that
    has failed stays in the log, but not in memory.
    """
    shown = state.replicated  # the first event in which a high watermark covered the record
    limit_us = state.event.timeout_us
    if state.name == DEAD:
        limit_us = header.timing.get("request_timeout_us", 0)
    if shown is None or shown.time_us - state.event.time_us >= limit_us:
        return False
    changes = shared.timeline.all(*CHANGES, key=state.partition.key)
    last_us: int = next((change.time_us for change in reversed(changes) if change.time_us <= shown.time_us), -1)
    return bool(last_us < state.event.time_us)


def _index(event: Event | None) -> int:
    return NEVER if event is None else event.index
