"""Prepares a consumer's input before its test: records of several leader epochs, and a commit in their middle.

A consumer of a new group on a new log hides bugs: a wrong reset goes to where it began, and there is no leader epoch to
validate. The last partition gets no commit, so that the consumer must still ask for its first offset.

All of it is done with requests, so it is in the recording, and is no fault of the run.
"""

import struct
from functools import partial

from fencepost.checkers.kafka.client_library.facts import GROUPS, OUTPUT, PARTITIONS, WORK_TOPICS, partitions_of
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.harness.tools.applications.cluster.topic_access import (
    Writer,
    ask_broker,
    check_code,
    new_record,
    string,
    with_retries,
)
from fencepost.harness.wire.cluster_view import Replicas
from fencepost.harness.wire.codec.batches import ClientRecord

#: The key and the version of each request. This OffsetCommit is the first with a leader epoch (KIP-320).
_OFFSET_COMMIT, _FIND_COORDINATOR, _ELECT_LEADERS, _REASSIGN = (8, 6), (10, 0), (43, 0), (45, 0)
#: Each leader writes one batch, and the commit lies inside the second.
_LEADERS, _BATCH, _COMMITTED = 3, 2, 3
_TIMEOUT = struct.pack(">i", 5000)
_NO_TAGS = b"\0"


class PastWriter(Writer):
    """Fills a topic under several leaders, and commits an offset in the middle, before a consumer is tested."""

    def prepare(self, role: DriverRole) -> None:
        """Prepare the input of a consumer or a pipeline. Raises InputError."""
        topic, epochs = WORK_TOPICS[role], []
        for turn in range(_LEADERS):
            if turn:
                rotated = [[*partition.assigned[1:], partition.assigned[0]] for partition in self._replicas(topic)]
                with_retries(self._server, topic, partial(self._move_leaders, topic, rotated))
            for index in range(PARTITIONS):
                self.write(topic, _records(index, range(turn * _BATCH, (turn + 1) * _BATCH)), index)
            epochs.append([partition.leader_epoch for partition in self._replicas(topic)[:-1]])
        with_retries(self._server, topic, partial(self._commit, GROUPS[role], topic, epochs[_COMMITTED // _BATCH]))
        if role is DriverRole.PIPELINE:
            for index in range(PARTITIONS - 1):
                self.write(OUTPUT, _records(index, range(_COMMITTED)), index)

    def _replicas(self, topic: str) -> list[Replicas]:
        with self._server.locked() as execution:
            replicas = execution.view.replicas()
        return [replicas[key] for key in partitions_of(topic)]

    def _move_leaders(self, topic: str, orders: list[list[int]]) -> None:
        """Reorder the replicas of each partition, and elect the first. Raises LookupError until these lead."""
        # This request has compact lengths, and tagged fields after its header and each structure.
        body = _NO_TAGS + _TIMEOUT + bytes([2, len(topic) + 1]) + topic.encode() + bytes([len(orders) + 1])
        for index, order in enumerate(orders):
            body += struct.pack(f">iB{len(order)}i", index, len(order) + 1, *order) + _NO_TAGS
        indexes = struct.pack(f">i{len(orders)}i", len(orders), *range(len(orders)))
        # In ZooKeeper mode only one broker, the controller, takes them.
        with self._server.locked() as execution:
            brokers = execution.view.running_brokers()
        for broker in brokers:
            ask_broker(self._server, broker, _REASSIGN, body + 2 * _NO_TAGS)
            ask_broker(self._server, broker, _ELECT_LEADERS, struct.pack(">i", 1) + string(topic) + indexes + _TIMEOUT)
            if [partition.leader for partition in self._replicas(topic)] == [order[0] for order in orders]:
                return
        raise LookupError("its leaders have not moved")

    def _commit(self, group: str, topic: str, epochs: list[int]) -> None:
        response = ask_broker(self._server, self._replicas(topic)[0].assigned[0], _FIND_COORDINATOR, string(group))
        code, coordinator = struct.unpack_from(">hi", response)
        check_code(topic, code)
        # No generation and no member, and one topic.
        body = string(group) + struct.pack(">ihi", -1, 0, 1) + string(topic) + struct.pack(">i", len(epochs))
        body += b"".join(struct.pack(">iqih", index, _COMMITTED, epoch, 0) for index, epoch in enumerate(epochs))
        check_code(topic, int.from_bytes(ask_broker(self._server, coordinator, _OFFSET_COMMIT, body)[-2:], signed=True))


def _records(partition: int, offsets: range) -> list[ClientRecord]:
    return [new_record(f"past-{partition}-{offset}", "past") for offset in offsets]
