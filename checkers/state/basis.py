"""Finds the logs and the clocks that a finding rests on, so that damage elsewhere does not explain it.

A finding's *subjects* are partitions, topics, groups and transactional ids. Example: the committed offsets of the group
"billing" rest on its partition of __consumer_offsets, and on the logs of the coordinators whose transactions wrote
there. They do not rest on orders-0, although the group reads that. What its consumers get does.
"""

from collections.abc import Iterable, Iterator

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.policy.damage import Basis
from fencepost.checkers.state.remote_tier import RemoteTier
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import is_partition, topic_of

#: The claims whose findings are about what one log has. All others compare what clients did in several.
_OF_ONE_LOG = (ClaimKind.REPLICATED_LOGS, ClaimKind.ACKNOWLEDGED_RECORDS, ClaimKind.COMMITTED_OFFSETS)


def basis_of(
    state: SharedState, claim: ClaimKind, subjects: Iterable[str | None], blamed: Iterable[int | None] = ()
) -> Basis:
    """Return the logs and the clocks that a finding about these subjects and nodes depends on.

    They are computed only after a catastrophic fault, because they do not matter otherwise.
    """
    if not (state.policy.catastrophes.destroyed or state.policy.catastrophes.unreadable_logs):
        return Basis()
    logs = _logs(state, claim, [subject for subject in subjects if subject])
    if state.timeline.header.target is not None:
        return Basis(logs)
    ledgers = [ledger for ledger in state.ledger.partitions.values() if logs is None or ledger.key in logs]
    # Only the quorum's timers and the replicas read a wall clock.
    nodes = [*state.voters.known, *(node for ledger in ledgers for node in ledger.replicas)]
    return Basis(logs, [*nodes, *(node for node in blamed if node is not None)])


def _logs(state: SharedState, claim: ClaimKind, subjects: list[str]) -> list[str] | None:
    header = state.timeline.header
    if header.target is not None:  # Real servers do not show where they keep groups and transactions.
        is_plain = claim in _OF_ONE_LOG[:2] and not header.has_transactions and all(map(is_partition, subjects))
        return subjects if subjects and is_plain else None
    logs = [log for subject in subjects for log in _own_logs(state, subject)]
    if not logs:
        return None
    tier = RemoteTier(header, state)
    logs += [
        tier.metadata_key(ledger.key)
        for ledger in state.ledger.partitions.values()
        if ledger.copies and ledger.key in logs
    ]
    if claim == ClaimKind.REPLICATED_LOGS:
        return logs
    if claim not in _OF_ONE_LOG:
        return _with_logs_of_clients(state, logs)
    if claim == ClaimKind.COMMITTED_OFFSETS:  # Its subject may be the consumed partition.
        logs += [
            commit.partition
            for commit in state.timeline.all(ev.OffsetsAccepted)
            if any(key in commit.offsets for key in subjects)
        ]
    written = state.timeline.all(ev.TxnStateWritten)
    return [*logs, *(change.partition for change in written if any(log in logs for log in change.partitions))]


def _own_logs(state: SharedState, subject: str) -> Iterator[str]:
    """Yield the logs that store a subject. A group and a topic can have the same name."""
    timeline = state.timeline
    yield from (key for key in state.ledger.named if subject in (key, topic_of(key)))
    if timeline.all(ev.GroupRequest, ev.OffsetsAccepted, ev.OffsetFetch, ev.ShareGroupChanged, key=subject):
        yield state.metadata.home(OFFSETS_TOPIC, subject)
    if timeline.all(ev.TxnStateWritten, ev.TransactionalOperation, key=subject):
        yield state.metadata.home(TRANSACTIONS_TOPIC, subject)


def _with_logs_of_clients(state: SharedState, logs: list[str]) -> list[str]:
    """Add the logs that groups and transactions connect with these, directly or through others."""
    reached = dict.fromkeys(logs)
    left = list(dict.fromkeys(_logs_used_together(state)))
    while connected := [used for used in left if any(log in reached for log in used)]:
        reached.update((log, None) for used in connected for log in used)
        left = [used for used in left if used not in connected]
    return list(reached)


def _logs_used_together(state: SharedState) -> Iterator[tuple[str, ...]]:
    timeline, home = state.timeline, state.metadata.home
    for change in timeline.all(ev.TxnStateWritten):
        yield change.partition, *change.partitions
    for transaction in timeline.all(ev.Txn):
        yield home(TRANSACTIONS_TOPIC, transaction.key), *(key for poll in transaction.polls for key in poll)
    for commit in timeline.all(ev.OffsetsAccepted):
        yield commit.partition, *commit.offsets
    for rebalance in timeline.all(ev.ConsumerRebalanced):
        yield home(OFFSETS_TOPIC, rebalance.key), *rebalance.partitions
    for loading in timeline.all(ev.ShareLoading):
        yield loading.key, home(OFFSETS_TOPIC, loading.group), *_own_logs(state, SHARE_TOPIC)
