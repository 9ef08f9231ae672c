"""Compares the errors that a sweep injects with those that one broker of the model gives each request."""

import re
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress

import pytest
from on_the_wire.wire_exchanges import EXCHANGES, KEEP, share_groups
from on_the_wire.wire_messages import response_data
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.harness.tools.applications.deployment.planned_faults import planned_faults
from fencepost.harness.wire.error_cases import APIS, error_cases
from fencepost.model.broker.partition import Partition

pytestmark = pytest.mark.soak
LISTED = {key: {case.error for case in error_cases(api)} for key, api in APIS.items() if error_cases(api)}
#: These need a second broker, member or log directory, or ZooKeeper. This test says nothing about them.
NOT_PROVOKED = {
    "COORDINATOR_NOT_AVAILABLE": "JoinGroup SyncGroup Heartbeat LeaveGroup ConsumerGroupHeartbeat ShareGroupHeartbeat "
    "FindCoordinator OffsetCommit TxnOffsetCommit ShareAcknowledge",
    "CONCURRENT_TRANSACTIONS": "Produce AddPartitionsToTxn EndTxn",
    "FENCED_LEADER_EPOCH": "Fetch",
    "KAFKA_STORAGE_ERROR": "Produce Fetch ListOffsets OffsetForLeaderEpoch",
    "LEADER_NOT_AVAILABLE": "Metadata",
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND": "Produce",
    "NOT_LEADER_OR_FOLLOWER": "Produce ListOffsets OffsetForLeaderEpoch ShareFetch ShareAcknowledge",
    "OFFSET_NOT_AVAILABLE": "ListOffsets",
    "REBALANCE_IN_PROGRESS": "Heartbeat OffsetCommit",
    "REQUEST_TIMED_OUT": "Produce OffsetCommit TxnOffsetCommit",
    # These two need a share session that is still open.
    "TOPIC_AUTHORIZATION_FAILED": "ShareAcknowledge",
    "UNKNOWN_TOPIC_OR_PARTITION": "ShareFetch",
}


class Collector(SimulatedPeer):
    """Notes the errors of each kind of request, and the requests that have succeeded."""

    def __init__(self, name: str, answered: dict[int, set[str]]) -> None:
        super().__init__(name, more={**KEEP, **share_groups.PROPERTIES})
        self.answered = answered
        self.valid: dict[int, bytes] = {}

    def exchange(self, frames: bytes) -> bytes | None:
        response = super().exchange(frames)
        if self.note(frames, response) == set():
            self.valid[int.from_bytes(frames[4:6])] = frames
        return response

    def note(self, request: bytes, response: bytes | None) -> set[str] | None:
        key = int.from_bytes(request[4:6])
        if key not in LISTED or response is None or len(request) != 4 + int.from_bytes(request[:4]):
            return None
        data = response_data(APIS[key].name, int.from_bytes(request[6:8]), response)
        errors = set(re.findall(r"error_code': '(\w+)'", str(data)))
        self.answered[key] |= errors
        return errors

    def repeat_valid(self) -> None:
        """Send them all at once, so that they also meet each other's pending writes."""
        connections = [(request, self.cluster.connect(1)) for request in [*self.valid.values()] * 2]
        for request, connection in connections:
            connection.send(request)
        for request, connection in connections:
            with suppress(TimeoutError):
                self.note(request, connection.receive(50_000))


def conditions(peer: Collector) -> Iterator[None]:
    """Put the broker into one state after another."""
    execution = peer.cluster.execution
    broker = execution.cluster.running_brokers()[1]
    yield
    for denied in ("topic", "group", "transaction"):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(type(broker.authorizer), "authorise", lambda *asked, no=denied: not asked[3].startswith(no))
            yield
    coordinators = [part for part in vars(broker).values() if hasattr(part, "_shards")]
    with pytest.MonkeyPatch.context() as patch:
        for coordinator in coordinators:
            for shard in coordinator._shards.values():
                patch.setattr(shard, "loaded" if hasattr(shard, "loaded") else "is_loaded", False)
        yield
        for coordinator in coordinators:
            patch.setattr(coordinator, "_shards", {})
        yield
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Partition, "has_enough_replicas", lambda _: False)
        yield
    execution.inject(planned_faults(["kill node 1 for 1s"]))
    for _ in range(4):
        peer.cluster.run_for(4_000_000)
        yield


def test_the_model_gives_the_listed_errors() -> None:
    answered: dict[int, set[str]] = defaultdict(set)
    for name, exchange in [*EXCHANGES.items(), *((own.__name__, own) for own in share_groups.EXCHANGES)]:
        if name != "malformed_frames":
            exchange(peer := Collector(name, answered))
            for _ in conditions(peer):
                peer.repeat_valid()
    missing = {(APIS[key].title, error) for key, errors in LISTED.items() for error in errors - answered[key]}
    assert missing <= {(title, error) for error, titles in NOT_PROVOKED.items() for title in titles.split()}
