"""The base class of the checkers of transactions, their shared rules, and the causes that may explain a finding.

A transaction is written to several logs: those of its records, that of its offsets, and its coordinator's. If one of
them has lost committed records in a way that Kafka allows, the transaction's guarantees cannot hold. So a checker
describes each finding by a `FindingBasis`: the partitions and transactional ids that it rests on, and since which
event. `cause_for` returns the loss, or the known flaw of Kafka, that affects this subject, if there is one.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import INTACT_CLOCKS, INTACT_RECORDS, Assumption, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.transactions.version_1 import known_flaw
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.failovers import setting_behind_loss
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_logs import DEAD, State
from fencepost.checkers.state.transaction_losses import FindingBasis, loss_behind, over_by
from fencepost.checkers.state.transactions import Transaction
from fencepost.checkers.state.unclean_elections import unclean_elections
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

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

    def cause_of(self, *transactions: Transaction, shown_by: Event | None = None, **more: Any) -> Cause:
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


def is_in_memory(header: Header, shared: SharedState, state: State) -> bool:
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


def subject_of(state: SharedState, *transactions: Transaction) -> FindingBasis:
    """Return what a finding about these transactions rests on."""
    places = [partition for transaction in transactions for partition in transaction.partitions]
    if any(transaction.completion.offsets for transaction in transactions):
        places.append(OFFSETS_TOPIC)
    # transactional id -> the index of the event by which these transactions were completely written
    ids: dict[str, int] = {}
    for each in transactions:
        ids[each.id] = max(ids.get(each.id, 0), over_by(state, each))
    return FindingBasis(
        places, ids, since=min((transaction.invocation.index for transaction in transactions), default=0)
    )


def cause_for(header: Header, state: SharedState, subject: FindingBasis) -> Cause:
    """Return the loss or the known flaw that can explain a finding about transactions, or `NO_CAUSE`.

    A transaction is only as durable as each log that it is written to, including its coordinator's.
    """
    is_real = header.is_real_kafka
    loss = _real_loss(header, state, subject) if is_real else loss_behind(state, subject)
    return loss or known_flaw(state, subject, is_real) or NO_CAUSE


def _real_loss(header: Header, state: SharedState, subject: FindingBasis) -> Cause | None:
    """Return the unclean election or the weak setting that can explain a finding on a real cluster.

    A real cluster does not show which records an unclean election took.
    So any requested unclean election in an involved partition counts. Failing that, name a weak setting with which a
    failover may have lost records; the finding then stays a violation.
    """
    involved = {*subject.partitions(state), *([TRANSACTIONS_TOPIC] if subject.ids else ())}
    for election in unclean_elections(state.timeline):
        key = election.asked.key
        is_involved = key in involved or topic_of(key) in involved
        if is_involved and election.asked.index < subject.shown_by and _may_linger(state, subject, election.end):
            return election.cause
    before = state.timeline.last(subject.since + 1, ev.TransactionalOperation)
    since_us = 0 if before is None else before.time_us
    for key in sorted({seen.key for seen in state.timeline.all(ev.LeaderSeen)}):
        if key not in involved and topic_of(key) not in involved:
            continue
        setting = setting_behind_loss(
            header, state.timeline, key, acks=ev.ACKS_ALL, sent_us=since_us, shown_by=subject.shown_by
        )
        if setting is not None:
            return Cause(explanation=f"With {setting}, a failover of {key} may have lost records")
    return None


def _may_linger(state: SharedState, subject: FindingBasis, end: int) -> bool:
    """Whether a loss of records that were sent before the event with the index `end` can explain a finding.

    The loss affects each transactional id that was in use before `end`. The effect ends once that id has committed a
    later transaction in all partitions that the finding is about. For a finding about a particular offset it never
    ends, because a real cluster does not show which offsets were used twice.
    """
    if subject.since < end or not subject.ids or subject.offset or subject.position:
        return True
    own = [each for each in state.transactions.all if each.id in subject.ids]
    affected = {each.id for each in own if each.invocation.index < end}
    affected.update(one.key for one in state.timeline.earlier(end, ev.InitTransactions) if one.key in subject.ids)
    recovered = set()
    for each in own:
        is_between = end < each.invocation.index and each.completion.index < subject.since
        has_committed_records = each.completion.type == OK and each.completion.sends
        if is_between and has_committed_records and {*subject.places} <= {*subject_of(state, each).places}:
            recovered.add(each.id)
    return not affected <= recovered


def _index(event: Event | None) -> int:
    return NEVER if event is None else event.index
