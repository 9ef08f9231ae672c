"""GROUP-ELECTED-TWICE: a group coordinator that is elected twice during one load serves an empty state.

`__consumer_offsets` has two long partitions on brokers 1 and 2. A group has committed its offsets to the second.

1. Broker 2 becomes the leader of the first partition, and begins to load it.
2. The second partition moves to broker 2, back, and to broker 2 again. Both of its loads wait in the queue.
3. The earlier of them ends, and activates the empty state of the later one. A stable fetch gets no offset.

In the control, the second partition moves only once. No process is stopped, and no message is delayed.
"""

from itertools import count

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.spec.generators.clients import GROUPS
from fencepost.harness.tools.real_time.kafka.clients.share_workload import write
from fencepost.harness.tools.real_time.kafka.managed.directed import StepFailed
from fencepost.harness.tools.real_time.kafka.reproductions.slow_loads import (
    LONG_LOGS,
    CoordinatorRole,
    connect,
    hand_over,
    role_in,
)
from fencepost.harness.tools.real_time.kafka.reproductions.stage import FIRST, TOPIC, Stage
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.workload import Op

_PARTITIONS = 2
TWO_LONG_PARTITIONS = LONG_LOGS | {
    "offsets.topic.num.partitions": str(_PARTITIONS),
    "offsets.topic.replication.factor": "2",
}
#: About 40 MB for each partition, which fits into its active segment.
_COMMITS, _OFFSETS_PER_COMMIT = 100, 6_000
_ADMINISTRATOR, _CONSUMER = 0, 1


def elected_twice(stage: Stage) -> None:
    """Reproduce the flaw by which the end of an old load activates a coordinator's next state."""
    group = GROUPS[0]
    own = group_partition(group, _PARTITIONS)
    other = 1 - own
    fillers = [_name_in(index) for index in range(_PARTITIONS)]
    fetch = Op("fetch-offsets", group=group, partitions=[(TOPIC, 0)], require_stable=True, insist=True)
    stage.must(_ADMINISTRATOR, write(TOPIC, 0) | Op(insist=True))
    stage.must(_ADMINISTRATOR, fetch)  # Kafka creates the topic for the first group
    for index in range(_PARTITIONS):
        stage.place(f"{OFFSETS_TOPIC}-{index}", (1, 2))
    with connect(stage, 1) as first, connect(stage, 2) as second:

        def move(index: int, leader: int) -> None:
            def has_noticed() -> bool:
                return (_role(second, fillers[index]) is CoordinatorRole.NONE) == (leader == 1)

            hand_over(stage, f"{OFFSETS_TOPIC}-{index}", (leader, 3 - leader), has_noticed)

        stage.wait(
            "broker 1 serves the groups",
            lambda: all(_role(first, filler) is CoordinatorRole.SERVING for filler in fillers),
        )
        for filler in fillers:
            _fill(first, filler)
        _consume(stage, group)
        move(other, 2)
        for leader in (2,) if stage.is_control else (2, 1, 2):
            move(own, leader)
        if _role(second, fillers[other]) is not CoordinatorRole.LOADING:
            raise StepFailed("broker 2 had ended its first load before the last election")
        stage.wait("broker 2 serves the group", lambda: _role(second, group) is CoordinatorRole.SERVING)
    stage.must(_ADMINISTRATOR, fetch)
    stage.heal()
    stage.must(_ADMINISTRATOR, fetch | Op("final-offsets"))


def _name_in(index: int) -> str:
    """Return the name of a group in that partition."""
    return next(name for n in count() if group_partition(name := f"filler-{n}", _PARTITIONS) == index)


def _role(broker: Connection, group: str) -> CoordinatorRole:
    api = schema("offset_fetch", 5)
    topics = (api.OffsetFetchRequestTopic(name=TOPIC, partition_indexes=(0,)),)
    return role_in(broker.ask(api.OffsetFetchRequest(group_id=group, topics=topics)).error_code)


def _fill(coordinator: Connection, group: str) -> None:
    """Commit one offset again and again. A commit that times out has still been appended."""
    api = schema("offset_commit", 8)
    offset = api.OffsetCommitRequestPartition(partition_index=0, committed_offset=0, committed_metadata="")
    topics = (api.OffsetCommitRequestTopic(name=TOPIC, partitions=(offset,) * _OFFSETS_PER_COMMIT),)
    request = api.OffsetCommitRequest(group_id=group, generation_id_or_member_epoch=-1, member_id="", topics=topics)
    for _ in range(_COMMITS):
        coordinator.send(request)
        coordinator.raw_answer()


def _consume(stage: Stage, group: str) -> None:
    """Let a member read the record, commit its position, and leave."""
    poll = Op("poll", group=group, topics=[TOPIC], instance=None)
    transactions = stage.clients[_CONSUMER].transactions
    assert transactions is not None
    member = transactions.member

    def has_read() -> bool:
        stage.do(_CONSUMER, poll)
        return FIRST in (member.positions(poll) or {}).get("offsets", ())

    stage.wait("the consumer has read its record", has_read)
    stage.must(_CONSUMER, poll | Op("commit-offsets"))
    member.close()
