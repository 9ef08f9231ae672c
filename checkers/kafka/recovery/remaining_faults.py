"""Explains why clients still cannot use a service after the faults have ended.

Some faults are permanent, such as a broker that never returns. The `survivors` are the nodes that still run. A
service, such as joining a group or deleting a topic, may then fail without any bug: it waits for the failed node, or
for a transaction that cannot end without that node.

Each function returns a `Cause`. One with a `reason` makes the finding a loss by design. Without one, the finding stays
a violation, and the cause only adds its sentence.
"""

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.recovery.services import COMMITTED, CONSUMED, FETCHED, JOINED, SERVICES, Attempts
from fencepost.checkers.policy.causes import NO_CAUSE, NODE_MISSING, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.checkers.state.transaction_losses import FindingBasis, loss_behind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds


def waits_for_failed_node(
    state: SharedState, survivors: Survivors, operation: str, key: str, attempts: Attempts, failures: int
) -> Cause:
    """Explain why an operation failed so often, other than by an unavailable partition.

    `attempts` has the error of the last failure, the attempts that are still `open`, and the replication factor
    (`replicas`) of a topic's creation. The operations that are `about` the cluster go to the controller.
    """
    is_waiting = attempts.error == "TIMED_OUT" or bool(attempts.open)
    if operation == "subscribe" and is_waiting and not state.timeline.header.closes_dead_connections:
        # A client waits for a JoinGroup response for max.poll.interval.ms plus 5 s, even from an unreachable broker.
        home = state.metadata.home(OFFSETS_TOPIC, key)
        elected = [election.leader for (name, _), election in state.metadata.elections.items() if key_of(name) == home]
        if failed := sorted(survivors.failed.intersection(elected)):
            return Cause(NODE_MISSING, f"Clients may still wait for the former coordinator {failed}, which has failed")
    if SERVICES[operation].about != "cluster":
        return NO_CAUSE
    # In KRaft mode, each broker forwards its next request to the last controller that it found. A client's timeout is
    # long enough for two such brokers.
    if is_waiting and state.voters.known and 2 * failures <= len(survivors.brokers):
        controllers = [claim.node for claim in state.timeline.all(ev.ControllerClaimed)]
        if failed := sorted(survivors.failed.intersection(controllers)):
            return Cause(NODE_MISSING, f"Brokers may still wait for the former controller {failed}, which has failed")
    if operation == "delete-topic":
        return first_expected(
            survivors.not_deleted(name) for name in state.metadata.partitions if topic_of(name) == key
        )
    # A client retries a creation that lacks brokers until its deadline.
    lacks_brokers = is_waiting or attempts.error == "INVALID_REPLICATION_FACTOR"
    return survivors.not_created(key, attempts.replicas) if lacks_brokers else NO_CAUSE


def blocked_by_transaction(state: SharedState, survivors: Survivors, rule: Rule, places: list[str]) -> Cause:
    """Return the transaction that blocks a service. It is a loss by design only if that transaction cannot end.

    An open transaction blocks read_committed and stable fetches of offsets in its partitions. A client that waits for a
    transaction does not poll, so it blocks the rebalance of its group.
    places: the partitions that the service needs.
    """
    logs, timed_out = state.transaction_logs, state.transactions.timed_out
    found = []
    if rule in (FETCHED, CONSUMED):
        for record in logs.open_at_end():
            if (key := record.partition.key) in places or record.partition.topic in places:
                cause = why_stuck(state, survivors, logs.ids.get(record.producer_id, ""), [key], record.event)
                words = f"A transaction is still open at offset {record.entry.offset} of {key}"
                found.append(Cause(cause.reason, words, (record.event.index,)))
    is_late = timed_out is not None and timed_out.time_us > (state.faults.late_us or 0)
    if not found and rule in (JOINED, COMMITTED, CONSUMED) and timed_out is not None and is_late:
        cause = why_stuck(state, survivors, timed_out.key, state.needed_by(timed_out), timed_out)
        words = f"A client could not poll until {seconds(timed_out.time_us)}, because it waited for {timed_out.key}"
        found.append(Cause(cause.reason, words, (timed_out.index,)))
    # Prefer a cause that makes the finding expected.
    return min(found, key=lambda cause: cause.reason is None, default=NO_CAUSE)


def why_stuck(state: SharedState, survivors: Survivors, owner: str, places: list[str], since: Event) -> Cause:
    """Explain a stuck transactional id (`owner`): its logs have lost its records, or it needs a failed node."""
    return first_expected([loss_of_id(state, owner, places, since), survivors.stuck_transaction(owner, *places)])


def loss_of_id(state: SharedState, owner: str, places: list[str], since: Event, stuck_by: int = NEVER) -> Cause:
    """Return a loss that took a state, record or marker of a transactional id, which had not recovered by `since`.

    stuck_by: the index of an event that shows the id stuck. A later loss is not the cause.
    """
    return loss_behind(state, FindingBasis(places, {owner: NEVER}, since=since.index, shown_by=stuck_by)) or NO_CAUSE
