"""Offset commits that are not yet replicated, at the model's coordinator and at Kafka's.

Broker 1 coordinates the group. The test fetches as brokers 2 and 3, and so decides when a commit is replicated.
Meanwhile the coordinator of 3.9 refuses a stable offset fetch. That of 4.0, which the model follows, lets it wait.
"""

import select
from dataclasses import replace
from typing import Any, Protocol, Self

from model_parts.controller_node import CONFIG
from model_side.broker import NODE, REST_US, ModelBroker
from real_side.broker import RealBroker
from real_side.controller import error_name
from sequences.broker import PREPARATION
from steps.broker import Fetch
from steps.controller import CreateTopic

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.model.protocol import group

_OFFSETS = "__consumer_offsets"
_SETUP = (*PREPARATION, CreateTopic(_OFFSETS, ((1, 2, 3),)))
#: Both followers fetch the new records, and confirm them with a second fetch.
_REPLICATED = tuple(Fetch(0, follower, topic=_OFFSETS) for _ in range(2) for follower in (2, 3))
WAITS = "waits"
#: A request without a response after this time counts as waiting. Even a busy machine answers much sooner.
_PATIENCE_S = 2
PATIENT = replace(
    CONFIG, broker_session_timeout_us=90_000_000, replica_lag_time_max_us=3_600_000_000, offsets_topic_num_partitions=1
)


class Coordinator(Protocol):
    """The coordinator of one group, on either side."""

    def commit(self, offset: int) -> Any:
        """Begin a commit from outside the group."""

    def fetch(self, stable: bool) -> Any:
        """Begin a fetch of the committed offset."""

    def answer(self, asked: Any) -> str | int | None:
        """Return the request's error or offset, None for a successful commit, or `WAITS`."""

    def replicate(self) -> None:
        """Let both followers fetch up to the log's end."""


class ModelCoordinator:
    """The model's coordinator."""

    def __init__(self) -> None:
        self._broker = ModelBroker(PATIENT)
        self._world = self._broker._world
        for step in _SETUP:
            self._broker.ask(step)
        while self._world.ask_node(NODE, group.OffsetFetchRequest("g", ())).error is not None:
            self._world.ask_node(NODE, group.FindCoordinatorRequest("g"))

    def commit(self, offset: int) -> list[Any]:
        return self._world.begin(NODE, group.OffsetCommitRequest("g", -1, "", None, ((("orders", 0), offset, -1),)))

    def fetch(self, stable: bool) -> list[Any]:
        return self._world.begin(NODE, group.OffsetFetchRequest("g", (("orders", 0),), stable))

    def answer(self, asked: list[Any]) -> str | int | None:
        self._world.run(REST_US)
        if not asked:
            return WAITS
        return asked[0].error or (asked[0].offsets[0][1] if isinstance(asked[0], group.OffsetFetchResponse) else None)

    def replicate(self) -> None:
        for step in _REPLICATED:
            self._broker.ask(step)


class RealCoordinator:
    """Kafka's coordinator. Use it as a context manager."""

    def __init__(self, broker: RealBroker) -> None:
        self._broker = broker
        self._port = broker.port
        self._connections: list[Connection] = []
        broker.reset()
        for step in _SETUP:
            broker.ask(step)
        find = schema("find_coordinator", 4).FindCoordinatorRequest(key_type=0, coordinator_keys=("g",))
        with Connection(broker.port) as connection:
            while (
                connection.ask(find).coordinators[0].error_code.value
                or connection.ask(_fetch_request(False)).error_code.value
            ):
                pass

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for connection in self._connections:
            connection.close()

    def _begin(self, request: Any) -> tuple[Connection, type]:
        connection = Connection(self._port)
        self._connections.append(connection)
        connection.ask(
            schema("api_versions", 3).ApiVersionsRequest(client_software_name="fencepost", client_software_version="1")
        )
        connection.send(request)
        return connection, type(request)

    def commit(self, offset: int) -> tuple[Connection, type]:
        api = schema("offset_commit", 8)
        partition = api.OffsetCommitRequestPartition(partition_index=0, committed_offset=offset, committed_metadata="")
        return self._begin(
            api.OffsetCommitRequest(
                group_id="g",
                generation_id_or_member_epoch=-1,
                member_id="",
                group_instance_id=None,
                topics=(api.OffsetCommitRequestTopic(name="orders", partitions=(partition,)),),
            )
        )

    def fetch(self, stable: bool) -> tuple[Connection, type]:
        return self._begin(_fetch_request(stable))

    def answer(self, asked: tuple[Connection, type]) -> str | int | None:
        connection, kind = asked
        if not select.select([connection], [], [], _PATIENCE_S)[0]:
            return WAITS
        partition = connection.answer(kind).topics[0].partitions[0]
        return error_name(partition.error_code) or getattr(partition, "committed_offset", None)

    def replicate(self) -> None:
        for step in _REPLICATED:
            self._broker.ask(step)


def _fetch_request(stable: bool) -> Any:
    api = schema("offset_fetch", 7)
    topic = api.OffsetFetchRequestTopic(name="orders", partition_indexes=(0,))
    return api.OffsetFetchRequest(group_id="g", topics=(topic,), require_stable=stable)


def commit_answers(coordinator: Coordinator) -> list[tuple[str | int | None, ...]]:
    """Return the answers to a commit, a stable fetch and a plain fetch, before and after the commit is replicated."""
    found = []
    for offset in (5, 7):
        commit = coordinator.commit(offset)
        before = [coordinator.answer(commit)]
        stable = coordinator.fetch(True)
        before += [coordinator.answer(stable), coordinator.answer(coordinator.fetch(False))]
        coordinator.replicate()
        late = [asked for asked, answer in zip((commit, stable), before, strict=False) if answer == WAITS]
        after = [*(coordinator.answer(asked) for asked in late), coordinator.answer(coordinator.fetch(True))]
        found += [tuple(before), tuple(after)]
    return found
