"""The themes of clients. They have groups and a transactional id of their own, and leave client 0 to its work."""

from functools import partial

from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.partition_names import topic_of
from fencepost.histories.transaction_steps import Flush, Send
from fencepost.histories.workload import Op
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.themes.opening import UNTIL_ENDED_US, Opening, after, node
from fencepost.nemesis.sequences.kraft import HERE, hit_by

#: So many clients are needed.
CLIENTS = 6


def _member(opening: Opening, group: str, instance: str | None = None) -> Op:
    return Op("poll", group=group, topics=[topic_of(opening.timing.partitions[0])], instance=instance)


def _hold_commit(opening: Opening, client: int, member: Op, duration_us: int) -> str:
    held = opening.hold("OffsetCommitRequest", duration_us, node(FIRST_CLIENT_ID + client))
    opening.perform(client, member | Op("commit-offsets"))
    return held


def _perform(opening: Opening, client: int, *operations: Op) -> None:
    for operation in operations:
        opening.perform(client, operation)
    opening.wait(2)


def deposed_consumer(opening: Opening, has_member_epochs: bool) -> None:
    """Commits arrive from a removed member, from a replaced static member, and from an old generation.

    has_member_epochs: the brokers have the consumer protocol, so a commit with an old member epoch arrives too.
    """
    timing, beat_us = opening.timing, opening.beat_us
    expiring, static = _member(opening, "expiring"), _member(opening, "replacing", "twin")
    modern = _member(opening, "reconciling") | Op(protocol="consumer", auto_commit=True)
    for index in (0, 1):
        write = Op("produce", topic=topic_of(timing.partitions[0]), partition=index, count=1, acks=-1, idempotent=False)
        opening.perform(1, write)
    for _ in range(3):
        for client, member in ((1, expiring), (2, static), *[(4, modern)] * has_member_epochs):
            opening.perform(client, member)
        opening.wait(3)
    late_us = max(timing.client_session_us, timing.broker_request_timeout_us) + 12 * beat_us
    expired_us = opening.now_us + timing.client_session_us + 3 * beat_us
    end_us = opening.now_us + late_us + 9 * beat_us * has_member_epochs
    held = _hold_commit(opening, 1, expiring, timing.client_session_us + 2 * beat_us)
    # Its heartbeats would keep the member in its group.
    opening.inject(Fault("pause", timing.client_session_us + beat_us, target=hit_by(held)), after(held))
    replaced = _hold_commit(opening, 2, static, UNTIL_ENDED_US)
    if has_member_epochs:
        opening.hold("OffsetCommitRequest", late_us, node(FIRST_CLIENT_ID + 4))
    for turn in range(3):
        if turn == 1:
            again, commit = static | Op(restart="crash"), static | Op("commit-offsets")
            opening.outlast(partial(_perform, opening, 3, again), partial(_perform, opening, 3, static, commit))
            opening.end(replaced)
        # A member that has got its partitions late has read nothing yet, and would have nothing to commit.
        for client, member in ((3, static), *[(4, modern)] * has_member_epochs):
            opening.perform(client, member)
        opening.wait(2)
    if has_member_epochs:
        opening.perform(5, modern)
    dynamic = _member(opening, "replacing")
    opening.perform(2, dynamic | Op(restart="crash"))
    opening.wait(8)
    opening.perform(2, dynamic)
    # Client 2 is part of the next generation, but does not hear of it. Client 3 leads the group, and makes it stable
    # meanwhile. In a rebalance, the commit would be refused whatever its generation.
    opening.now_us = max(opening.now_us, expired_us)
    opening.hold("JoinGroupResponse", 8 * beat_us, receiver=FIRST_CLIENT_ID + 2)
    opening.perform(1, dynamic | Op(restart="crash"))
    opening.wait(6)
    opening.perform(2, dynamic | Op("commit-offsets"))
    opening.now_us = max(opening.now_us, end_us)


def fenced_producer(opening: Opening) -> None:
    """A producer's write and commit arrive after its successor's start, and a marker after its coordinator's end."""
    beat_us, topic = opening.beat_us, topic_of(opening.timing.partitions[0])
    start = Op("init-transactions", key="twin")
    transaction = Op("txn", key="twin", steps=[Send(topic, 0), Send(topic, 1), Flush()], end="commit")
    opening.perform(1, start)
    opening.wait(3)
    for client, successor, message in ((1, 2, "ProduceRequest"), (2, 3, "EndTxnRequest")):
        held = opening.hold(message, UNTIL_ENDED_US, node(FIRST_CLIENT_ID + client))
        opening.perform(client, transaction)
        opening.wait()
        opening.perform(successor, start)
        opening.wait(2)
        opening.outlast(
            partial(_perform, opening, successor, start), partial(_perform, opening, successor, transaction)
        )
        opening.end(held)
        opening.wait()
    pause_us = opening.timing.session_timeout_us + 8 * beat_us
    markers = Fault("hold", pause_us + 2 * beat_us, target=HERE, others="brokers", direction="out")
    held = opening.inject(markers, Trigger("sent:WriteTxnMarkersRequest"))
    opening.perform(3, transaction)
    opening.inject(Fault("pause", pause_us, target=hit_by(held)), after(held))
    opening.wait(3, pause_us)
