"""KIP-848: a late copy of a member's first heartbeat counts as the confirmation of a revocation.

1. The connection to the coordinator stalls with A's first heartbeat on it. A resends it, and gets both partitions.
2. B joins. The coordinator asks A to give up one partition. A is busy, and does not poll.
3. The first copy arrives. It lists no partitions, so the coordinator gives the partition to B.

In the control, the first copy arrives before step 2.

This script runs against real brokers (`fencepost real kafka --flaw late-join`). The checkers then find two consumers
that own one partition. The control (`--control`) must pass.

The `Stage` provides the clients and the faults. FIRST and SECOND are the two partitions. `stage.wait` fails if its
condition never holds, while `stage.happens` only waits a limited time. `stage.end(stall)` delivers the late copy.
"""

from confluent_kafka import KafkaException

from fencepost.harness.spec.generators.clients import GROUPS
from fencepost.harness.spec.topics import PARTITIONS
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import error_name
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.member import Member, with_offsets
from fencepost.harness.tools.real_time.kafka.managed.directed import PATIENCE_S
from fencepost.harness.tools.real_time.kafka.reproductions.stage import FIRST, SECOND, TOPIC, Stage
from fencepost.histories.vocabulary import DescribeGroup
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

_A, _B, _ADMINISTRATOR = 1, 2, 0
_POLL = Op("poll", group=GROUPS[0], topics=[TOPIC], instance=None)
#: More than two heartbeat intervals: every member has then learned of a change.
_HEARTBEATS_S = 12.0
_NOT_READY = (errors.NOT_COORDINATOR, errors.COORDINATOR_NOT_AVAILABLE, errors.COORDINATOR_LOAD_IN_PROGRESS)


def late_join(stage: Stage) -> None:
    """Reproduce the flaw by which a late copy of a member's first heartbeat confirms a revocation."""

    def polled(client: int) -> set[str]:
        """Poll once, and return the partitions that the consumer then owns."""
        stage.do(client, _POLL)
        return _member(stage, client).assignment

    def members() -> int:
        """Describe the group. Return the number of its members, or 0 if that fails."""
        if stage.do(_ADMINISTRATOR, Op("describe-group", group=GROUPS[0])) is not None:
            return 0
        events = reversed(stage.cluster.recorder.events)
        return next(len(event.members) for event in events if isinstance(event, DescribeGroup))

    for index in range(PARTITIONS):
        stage.must(
            _ADMINISTRATOR,
            Op("produce", topic=TOPIC, partition=index, acks=-1, idempotent=True, insist=True),
        )
    # This opens the connection to the coordinator, so that the heartbeat is the first request to stall.
    stage.wait("the coordinator answers A", lambda: _fetches_offsets(stage, _A))
    stall = stage.stall_connections(_A)
    stage.wait("A has both partitions", lambda: polled(_A) == {FIRST, SECOND})
    if stage.is_control:
        stage.end(stall)
        stage.happens(lambda: not polled(_A), _HEARTBEATS_S)
        stage.wait("A has both partitions", lambda: polled(_A) == {FIRST, SECOND})
    stage.wait("B has joined", lambda: polled(_B) or members() == 2)
    stage.happens(lambda: polled(_B), _HEARTBEATS_S)  # B gets nothing, because A has not confirmed
    if not stage.is_control:
        stage.end(stall)
    stage.happens(lambda: polled(_B), _HEARTBEATS_S)
    stage.wait("the group is described", members)
    stage.heal()
    stage.wait("each has one partition", lambda: len(polled(_A)) == len(polled(_B)) == 1)


def _fetches_offsets(stage: Stage, client: int) -> bool:
    """Return whether the group coordinator answers an offset fetch yet.

    The first fetch creates __consumer_offsets. A broker names itself the coordinator before it is ready.
    """
    try:
        with stage.cluster.host(stage.cluster.client_ids[client]).entered():
            _member(stage, client).open(_POLL).committed(with_offsets({FIRST: 0}), PATIENCE_S)
    except KafkaException as failure:
        if error_name(failure) not in _NOT_READY:
            raise
        return False
    return True


def _member(stage: Stage, client: int) -> Member:
    transactions = stage.clients[client].transactions
    assert transactions is not None
    return transactions.member
