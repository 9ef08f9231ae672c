"""The causes that may explain a finding about transactions, their records or their offsets.

A transaction is written to several logs: those of its records, that of its offsets, and its coordinator's. If one of
them has lost committed records in a way that Kafka allows, the transaction's guarantees cannot hold. So a checker
describes each finding by a `FindingBasis`: the partitions and transactional ids that it rests on, and since which
event. `cause_for` returns the loss, or the known flaw of Kafka, that affects this subject, if there is one.
"""

from fencepost.checkers.kafka.transaction_flaw import known_flaw
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.failovers import setting_behind_loss
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_losses import FindingBasis, loss_behind, over_by
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.checkers.state.unclean_elections import unclean_elections
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of


def subject_of(state: SharedState, *transactions: ClientTransaction) -> FindingBasis:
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
    has_logs = header.is_tapped or not is_real
    loss = loss_behind(state, subject) if has_logs else _requested_loss(state, subject)
    loss = loss or (_weak_setting(header, state, subject) if is_real else None)
    return loss or known_flaw(state, subject, is_real) or NO_CAUSE


def _involved(state: SharedState, subject: FindingBasis) -> set[str]:
    return {*subject.partitions(state), *([TRANSACTIONS_TOPIC] if subject.ids else ())}


def _requested_loss(state: SharedState, subject: FindingBasis) -> Cause | None:
    """Without the logs, any requested unclean election in an involved partition can explain a finding."""
    involved = _involved(state, subject)
    for unclean_election in unclean_elections(state.timeline):
        is_involved = unclean_election.asked.key in involved or topic_of(unclean_election.asked.key) in involved
        if (
            is_involved
            and unclean_election.asked.index < subject.shown_by
            and _may_linger(state, subject, unclean_election.end)
        ):
            return unclean_election.cause
    return None


def _weak_setting(header: Header, state: SharedState, subject: FindingBasis) -> Cause | None:
    """Name a weak setting with which a real failover may have lost records. The finding stays a violation."""
    involved = _involved(state, subject)
    before = state.timeline.last(subject.since + 1, ev.TransactionalOperation)
    since_us = 0 if before is None else before.time_us
    # A partition with one replica has no failover.
    for key in sorted({seen.key for seen in state.timeline.all(ev.LeaderSeen) if len(seen.replicas) > 1}):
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
    affected.update(start.key for start in state.timeline.earlier(end, ev.InitTransactions) if start.key in subject.ids)
    recovered = set()
    for each in own:
        is_between = end < each.invocation.index and each.completion.index < subject.since
        has_committed_records = each.completion.type == OK and each.completion.sends
        if is_between and has_committed_records and {*subject.places} <= {*subject_of(state, each).places}:
            recovered.add(each.id)
    return not affected <= recovered
