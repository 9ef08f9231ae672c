"""Fetch sessions under faults. test_exchanges.py compares the rest with a real broker."""

from collections.abc import Mapping
from typing import Any

import pytest
from on_the_wire.wire_cluster import WireCluster, WireConnection, assert_valid
from on_the_wire.wire_exchanges.fetch_sessions import listing
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch, request_frame, response_data

from fencepost.harness.wire.broker.census import Sender, has_fetch_sessions
from fencepost.harness.wire.broker.fetch_sessions import NOT_FOUND, SESSION_ERRORS, WRONG_EPOCH
from fencepost.harness.wire.error_cases import possible_cases
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.generated_faults import protocol_faults
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.recorder import digest
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.lines import typed_fault

ORDERS = ("orders", None)
EVICT = "evict-fetch-sessions"
OVER_TWO_MINUTES_US = 121_000_000


def one_broker(slots: int = 1000) -> WireCluster:
    properties = {"max.incremental.fetch.session.cache.slots": str(slots)}
    return WireCluster(wire_spec(1, brokers=1, topics=[Topic("orders", 2)], properties=properties))


def inject(cluster: WireCluster, line: str) -> None:
    cluster.execution.inject([typed_fault(line)])
    cluster.run_for(1000)


def fetch(connection: WireConnection, session: int, epoch: int, offsets: Mapping[int, int], **part: int) -> Any:
    return connection.ask("fetch", 12, session_id=session, session_epoch=epoch, **listing(ORDERS, offsets, **part))


def opened(connection: WireConnection, partitions: int = 1, **part: int) -> int:
    return fetch(connection, 0, 0, dict.fromkeys(range(partitions), 0), **part)["session_id"]


def errors_in(response: Any) -> list[str | None]:
    return [one["error_code"] for topic in response["responses"] for one in topic["partitions"]]


def test_the_history_has_the_partitions_that_a_fetch_does_not_list() -> None:
    cluster = one_broker()
    session = opened(cluster.connect(), partitions=2)
    connection = cluster.connect()
    connection.ask("produce", 11, **produced(ORDERS, batch(), index=1))
    assert errors_in(fetch(connection, session, 1, {})) == [None]
    reads = [one for f in ("app-fetch", "app-wait") for one in cluster.events(f) if one.type == "ok"]
    assert [(one.f, one.key, one.value["offset"]) for one in reads if one.value["connection"] == 2] == [
        ("app-fetch", "orders-1", 0),
        ("app-wait", "orders-0", 0),
    ]
    assert_valid(cluster.execution)


def test_a_write_wakes_a_fetch_that_lists_nothing() -> None:
    cluster = one_broker()
    connection = cluster.connect()
    waiting = request_frame("fetch", 12, session_id=opened(connection), session_epoch=1, max_wait=60_000, min_bytes=1)
    connection.send(waiting)
    cluster.connect().ask("produce", 11, **produced(ORDERS, batch()))
    assert response_data("fetch", 12, connection.receive(1_000_000))["responses"][0]["partitions"][0]["records"]


def test_a_fetch_that_the_next_one_overtakes_gets_an_error() -> None:
    cluster = one_broker()
    first = cluster.connect()
    session = opened(first)
    first.send(request_frame("fetch", 12, session_id=session, session_epoch=1, max_wait=500, min_bytes=1))
    cluster.run_for(100_000)
    assert fetch(cluster.connect(), session, 2, {})["error_code"] is None
    assert response_data("fetch", 12, first.receive())["error_code"] == WRONG_EPOCH


def test_a_restart_loses_the_sessions_and_does_not_use_their_ids_again() -> None:
    cluster = one_broker()
    session = opened(cluster.connect())
    inject(cluster, "kill broker 1 for 1s")
    cluster.run_for(8_000_000)
    connection = cluster.connect()
    assert opened(connection) not in (0, session)
    assert fetch(connection, session, 1, {})["error_code"] == NOT_FOUND


def test_the_leader_epoch_in_a_session_is_fenced() -> None:
    cluster = WireCluster()
    leader = cluster.leader()
    connection = cluster.connect(leader)
    session = opened(connection, current_leader_epoch=0)
    assert errors_in(fetch(connection, session, 1, {})) == []
    inject(cluster, f"pause broker {leader} for 5s")
    cluster.run_for(15_000_000)
    assert errors_in(fetch(connection, session, 2, {})) == ["FENCED_LEADER_EPOCH"]
    assert_valid(cluster.execution)


def test_without_slots_there_are_no_sessions() -> None:
    assert opened(one_broker(slots=0).connect()) == 0


def test_a_full_cache_evicts_idle_sessions_and_old_small_ones() -> None:
    cluster = one_broker(slots=8)
    connection = cluster.connect()
    busy, idle, *others = [opened(connection) for _ in range(8)]
    assert [opened(connection, partitions=2) for _ in range(8)] == [0] * 8
    cluster.run_for(OVER_TWO_MINUTES_US)
    assert [fetch(connection, one, 1, {})["error_code"] for one in (busy, *others)] == [None] * 7
    # The shards take turns, so these three meet `busy`, `idle` and the first of the others.
    assert [bool(opened(connection, partitions)) for partitions in (1, 1, 2)] == [False, True, True]
    results = [fetch(connection, one, 2, {})["error_code"] for one in (busy, idle, *others[:2])]
    assert results == [None, NOT_FOUND, NOT_FOUND, None]


def test_an_eviction_hits_a_session_and_replays() -> None:
    cluster = one_broker()
    connection = cluster.connect()
    inject(cluster, f"{EVICT} subject=orders times=1")
    session = opened(connection)
    assert not cluster.events(EVICT)
    assert [fetch(connection, session, 1, {})["error_code"] for _ in range(2)] == [NOT_FOUND] * 2
    assert cluster.events(EVICT)[0].error is None
    assert fetch(connection, opened(connection), 1, {})["error_code"] is None
    assert_valid(cluster.execution)
    replay = WireExecution.replaying(cluster.execution.recording)
    replay.run_to_end()
    assert digest(replay.recorder.events) == digest(cluster.execution.recorder.events)


def test_an_eviction_without_a_session_has_not_happened() -> None:
    cluster = one_broker()
    connection = cluster.connect()
    inject(cluster, f"{EVICT} for 1s")
    assert [fetch(connection, 0, epoch, {0: 0})["error_code"] for epoch in (-1, 0, 1)] == [None, None, NOT_FOUND]
    cluster.run_for(2_000_000)
    assert ["no incremental fetch came" in one.error for one in cluster.events(EVICT)] == [True]


@pytest.mark.parametrize("error", SESSION_ERRORS)
def test_an_injected_session_error_is_for_the_whole_of_an_incremental_fetch(error: str) -> None:
    cluster = one_broker()
    connection = cluster.connect()
    inject(cluster, f"fail Fetch with {error} realistic=true")
    response = fetch(connection, opened(connection), 1, {})
    assert (response["error_code"], response["responses"]) == (error, [])


def test_a_session_error_passes_a_fetch_by_that_is_already_waiting() -> None:
    cluster = one_broker()
    connection = cluster.connect()
    session = opened(connection)
    connection.send(request_frame("fetch", 12, session_id=session, session_epoch=1, max_wait=500, min_bytes=1))
    cluster.run_for(100_000)
    inject(cluster, f"fail Fetch with {WRONG_EPOCH} realistic=true times=1")
    response = response_data("fetch", 12, connection.receive())
    assert (response["error_code"], errors_in(response)) == (None, [])
    assert fetch(connection, session, 2, {})["error_code"] == WRONG_EPOCH


def test_other_faults_reach_the_partitions_of_a_session() -> None:
    cluster = one_broker()
    connection = cluster.connect()
    session = opened(connection, current_leader_epoch=0)
    inject(cluster, "fail Fetch with FENCED_LEADER_EPOCH subject=orders realistic=true times=1")
    assert [errors_in(fetch(connection, session, epoch, {})) for epoch in (1, 2, 3)] == [
        ["FENCED_LEADER_EPOCH"],
        [None],
        [],
    ]
    inject(cluster, "throttle Fetch delay=50ms times=1")
    assert [fetch(connection, session, epoch, {})["session_id"] for epoch in (4, 5)] == [session] * 2


def test_sweeps_and_generated_faults_have_session_errors_only_for_clients_with_sessions() -> None:
    cluster = one_broker()
    connection, tallies = cluster.connect(), cluster.execution.census.tallies

    def errors() -> set[str]:
        swept = {case.error for case in possible_cases(tallies[Sender(0, "Fetch", "orders")].last, "kraft")}
        generated = {
            fault.error or kind
            for seed in range(40)
            for kind in ("fail", EVICT)
            for fault in protocol_faults(
                Stream(seed, "test"), Fault(kind, 1), ["fetch"], [], has_fetch_sessions=has_fetch_sessions(tallies)
            )
        }
        assert (EVICT in generated) == (NOT_FOUND in generated) == (NOT_FOUND in swept)
        return swept & generated

    session = opened(connection, current_leader_epoch=0)
    without_sessions = errors()
    fetch(connection, session, 1, {})
    assert errors() == without_sessions | {NOT_FOUND, WRONG_EPOCH} != without_sessions
