"""Explains why a group does not work after the faults, if a transaction cannot end.

An open transaction blocks read_committed and stable fetches of offsets. A client that waits for a transaction does not
poll, so it blocks the rebalance of its group. That is expected if the transaction needs a node that has failed
permanently, or if an expected loss has taken one of its markers or its coordinator's state.
"""

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.recovery.services import COMMITTED, CONSUMED, FETCHED, JOINED
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC


def blocked_by_transaction(
    state: SharedState, rule: Rule, identity: str | None, late_us: int, is_cut_off: bool
) -> Cause:
    """Return the cause of a failed service, if that is a transaction.

    identity: the service's partition. late_us: when its tests began. is_cut_off: some partition needs failed nodes.
    """
    for record in state.transaction_logs.open_at_end() if rule in (FETCHED, CONSUMED) else ():
        if record.partition.name == identity or record.partition.topic == OFFSETS_TOPIC:
            words = f"A transaction is still open at offset {record.entry.offset} of {record.partition.key}"
            return Cause(_reason(state, record.partition, is_cut_off), words, (record.event.index,))
    timed_out = state.transactions.timed_out
    if rule in (JOINED, COMMITTED, CONSUMED) and timed_out is not None and timed_out.time_us > late_us:
        words = f"A client could not poll until {seconds(timed_out.time_us)}, because it waited for {timed_out.key}"
        return Cause(_reason(state, None, is_cut_off), words, (timed_out.index,))
    return NO_CAUSE


def _reason(state: SharedState, partition: PartitionLedger | None, is_cut_off: bool) -> causes.Reason | None:
    logs = [each for each in state.ledger.partitions.values() if each is partition or each.topic == TRANSACTIONS_TOPIC]
    if any(loss.excused for log in logs for loss in log.known_losses):
        return causes.LOST_WITH_LOG
    return causes.NODE_MISSING if is_cut_off else None
