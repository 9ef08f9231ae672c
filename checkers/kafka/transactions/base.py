"""The base class of the checkers of transactions, and the rules that several of them report."""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.observations import NEVER, has_transactions, setting_that_permits_loss
from fencepost.checkers.core.rule import INTACT_CLOCKS, INTACT_RECORDS, Assumption, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.transactions.version_1 import known_flaw
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import DEAD, State
from fencepost.checkers.state.transaction_losses import Subject, loss_behind, over_by
from fencepost.checkers.state.transactions import Transaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC

#: What the rules with a deadline rest on.
INTACT_RECORDS_AND_CLOCKS = (*INTACT_CLOCKS, Assumption.RECORDS)

#: The events with which a partition's leader, its ISR or its coordinator changes.
CHANGES = (ev.LeaderStart, ev.IsrChanged, ev.TxnCoordinatorLoaded)

ATOMICITY = Rule(
    "TxnAtomicity",
    "All records and offsets of a transaction commit or abort together, as its client was answered.",
    "KIP-98",
    assumes=INTACT_RECORDS,
)
PRECOMMITTED = Rule(
    "NoPrecommittedRead",
    "`read_committed` returns no record before its transaction commits.",
    "KIP-98",
    assumes=INTACT_RECORDS,
)
FENCING = Rule(
    "ProducerFencing",
    "A replaced producer or coordinator can neither commit nor write with its old epoch.",
    "KIP-98",
    assumes=INTACT_RECORDS,
)
HANGING = Rule(
    "NoHangingTransaction",
    "Every open transaction is known to its coordinator, and ends after its timeout.",
    "KIP-664",
    assumes=INTACT_RECORDS_AND_CLOCKS,
)
ENDS = Rule(
    "TxnEventuallyEnds",
    "After the faults, each transactional id can be initialised and commit.",
    "KIP-98",
    assumes=INTACT_RECORDS_AND_CLOCKS,
)


class TransactionChecker(BaseChecker):
    """A checker that runs only if the header announces transactions."""

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return has_transactions(header)

    @property
    def is_real(self) -> bool:
        """Whether the history is that of a real cluster."""
        return self.header.get("target") == "kafka"

    def cause_of(self, *transactions: Transaction, shown_by: Event | None = None, **more: Any) -> Cause:
        """Return the cause of a finding about these transactions. more: other fields of `Subject`."""
        subject = subject_of(self.state, *transactions)._replace(shown_by=_index(shown_by), **more)
        return cause_for(self.header, self.state, subject)

    def cause_in(
        self, partitions: Iterable[str], ids: Iterable[str], since: Event, shown_by: Event | None = None
    ) -> Cause:
        """Return the cause of a finding about these transactional ids in these partitions (or whole topics)."""
        subject = Subject(list(partitions), dict.fromkeys(ids, NEVER), shown_by=_index(shown_by), since=since.index)
        return cause_for(self.header, self.state, subject)


def is_in_memory(header: dict[str, Any], shared: SharedState, state: State) -> bool:
    """Whether the state's append cannot have failed. A failed one stays in the log, but not in memory."""
    shown, limit_us = state.replicated, state.event.timeout_us
    if state.name == DEAD:
        limit_us = (header.get("timing") or {}).get("request_timeout_us", 0)
    if shown is None or shown.time_us - state.event.time_us >= limit_us:
        return False
    changes = shared.timeline.all(*CHANGES, key=state.partition.key)
    last_us: int = next((one.time_us for one in reversed(changes) if one.time_us <= shown.time_us), -1)
    return bool(last_us < state.event.time_us)


def subject_of(state: SharedState, *transactions: Transaction) -> Subject:
    """Return what a finding about these transactions rests on."""
    places = [partition for each in transactions for partition in each.partitions]
    if any(each.completion.offsets for each in transactions):
        places.append(OFFSETS_TOPIC)
    ids: dict[str, int] = {}
    for each in transactions:
        ids[each.id] = max(ids.get(each.id, 0), over_by(state, each))
    return Subject(places, ids, since=min((each.invocation.index for each in transactions), default=0))


def cause_for(header: dict[str, Any], state: SharedState, subject: Subject) -> Cause:
    """A transaction is only as durable as each log that it is written to, including its coordinator's."""
    is_real = header.get("target") == "kafka"
    loss = _real_loss(header, state, subject) if is_real else loss_behind(state, subject)
    return loss or known_flaw(state, subject, is_real) or NO_CAUSE


def _real_loss(header: dict[str, Any], state: SharedState, subject: Subject) -> Cause | None:
    """A real cluster does not show which records an unclean election took."""
    involved = {*subject.partitions, *([TRANSACTIONS_TOPIC] if subject.ids else ())}
    for key, asked in state.transactions.unclean.items():
        if asked.index < subject.shown_by and (key in involved or key.rpartition("-")[0] in involved):
            return Cause(causes.UNCLEAN_ELECTION, events=(asked.index,))
    setting = setting_that_permits_loss(header, ev.ACKS_ALL)
    return None if setting is None else Cause(explanation=f"With {setting}, a log may have lost records")


def _index(event: Event | None) -> int:
    return NEVER if event is None else event.index
