"""The faults of the protocol, without sockets."""

import json
import pickle

import pytest
from on_the_wire.wire_cluster import WireCluster, WireConnection, assert_valid, without_claims
from on_the_wire.wire_exchanges import EXCHANGES
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch, request_frame, response_data
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.results.debugger.checkpoints import ClusterPickler
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.applications.deployment.planned_faults import planned_faults
from fencepost.harness.wire.broker.census import Sender
from fencepost.harness.wire.error_cases import ErrorClass, error_cases, possible_cases
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.generated_faults import PROTOCOL_KINDS, kafka_errors, protocol_faults
from fencepost.harness.wire.requests import APIS
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.errors import InputError
from fencepost.histories.recorder import digest
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, as_requested, at_time
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.selection import selected_kinds
from fencepost.nemesis.schedule.lines import typed_fault

FETCH = {"topics": [{"topic": "orders", "partitions": [{"partition_max_bytes": 1 << 20}]}], "max_wait": 0}


def inject(cluster: WireCluster, *lines: str) -> WireCluster:
    cluster.execution.inject([as_requested(fault) for fault in planned_faults(lines)])
    cluster.run_for(1000)
    return cluster


def one_broker(*lines: str, **properties: str) -> WireCluster:
    settings = {name.replace("_", "."): value for name, value in properties.items()}
    return inject(WireCluster(wire_spec(1, brokers=1, topics=[Topic("orders", 1)], properties=settings)), *lines)


def produce(connection: WireConnection, acks: int = -1, version: int = 11) -> str | None:
    response = connection.ask("produce", version, **produced(("orders", None), batch(), acks=acks))
    return response["responses"][0]["partition_responses"][0]["error_code"]


def written(cluster: WireCluster) -> int:
    return len(list(cluster.execution.committed_batches("orders-0")))


def leader_in_metadata(connection: WireConnection) -> int:
    return connection.ask("metadata", 12, topics=[{"name": "orders"}])["topics"][0]["partitions"][0]["leader_id"]


@pytest.mark.parametrize(
    ("error", "more", "batches", "outcome"),
    [
        ("NOT_ENOUGH_REPLICAS", "", 1, "fail"),
        ("NOT_LEADER_OR_FOLLOWER", "", 1, "fail"),
        ("OUT_OF_ORDER_SEQUENCE_NUMBER", "", 1, "fail"),
        ("DUPLICATE_SEQUENCE_NUMBER", "", 3, "info"),
        ("NOT_LEADER_OR_FOLLOWER", "applied=true", 3, "info"),
        ("NOT_ENOUGH_REPLICAS_AFTER_APPEND", "on leader orders-0", 3, "info"),
    ],
)
def test_a_failed_produce_leaves_what_kafka_would(error: str, more: str, batches: int, outcome: str) -> None:
    cluster = one_broker(f"fail Produce with {error} {more} times=2")
    connection = cluster.connect()
    assert [produce(connection) for _ in range(3)] == [error, error, None]
    assert written(cluster) == batches
    assert [event.type for event in cluster.events("app-produce")[1::2]] == [outcome, outcome, "ok"]
    assert len(cluster.events("fail")) == len(cluster.events("ended-early")) == 1
    assert_valid(cluster.execution)


def test_a_fault_ends_with_its_duration_and_spares_other_brokers() -> None:
    cluster = inject(WireCluster(), "fail Metadata with LEADER_NOT_AVAILABLE on broker 2 for 1s")
    first, second = cluster.connect(1), cluster.connect(2)
    assert (leader_in_metadata(first), leader_in_metadata(second)) == (cluster.leader(), -1)
    cluster.run_for(1_000_000)
    assert leader_in_metadata(second) == cluster.leader()


def test_a_realistic_fault_gives_only_errors_that_the_request_can_get() -> None:
    connection = one_broker("fail Produce with NOT_ENOUGH_REPLICAS realistic=true").connect()
    assert (produce(connection, acks=1), produce(connection)) == (None, "NOT_ENOUGH_REPLICAS")
    connection = one_broker("fail Produce with KAFKA_STORAGE_ERROR realistic=true").connect()
    assert (produce(connection, version=3), produce(connection)) == ("NOT_LEADER_OR_FOLLOWER", "KAFKA_STORAGE_ERROR")


def test_only_a_write_that_waits_for_followers_fails_after_its_append() -> None:
    connection = one_broker("fail Produce with NOT_LEADER_OR_FOLLOWER applied=true realistic=true").connect()
    assert (produce(connection, acks=1), produce(connection)) == (None, "NOT_LEADER_OR_FOLLOWER")


def test_a_write_that_times_out_may_not_be_replicated() -> None:
    cluster = WireCluster()
    connection = cluster.connect(cluster.leader())
    inject(cluster, "fail Produce with REQUEST_TIMED_OUT times=1", "pause follower orders-0 for 500ms")
    assert (produce(connection), written(cluster)) == ("REQUEST_TIMED_OUT", 0)
    cluster.run_for(1_000_000)
    assert written(cluster) == len(cluster.events("fail")) == 1


def test_unstable_offsets_are_an_error_of_the_partitions_of_a_stable_fetch() -> None:
    connection = one_broker("fail OffsetFetch with UNSTABLE_OFFSET_COMMIT realistic=true").connect()
    for is_stable, error in ((False, None), (True, "UNSTABLE_OFFSET_COMMIT")):
        topics = [{"name": "orders", "partition_indexes": [0]}]
        response = connection.ask("offset_fetch", 7, group_id="g", topics=topics, require_stable=is_stable)
        assert (response["error_code"], response["topics"][0]["partitions"][0]["error_code"]) == (None, error)


def test_a_fault_hits_only_its_subject_and_its_peers() -> None:
    cluster = one_broker("fail Produce with KAFKA_STORAGE_ERROR subject=invoices")
    host, fault = (
        cluster.execution.hosts[0].node_id,
        typed_fault("fail Produce with NOT_ENOUGH_REPLICAS subject=orders"),
    )
    for peer, error in ((host + 1, None), (host, "NOT_ENOUGH_REPLICAS")):
        cluster.execution.inject([fault | {"peers": [peer]}])
        assert produce(cluster.connect()) == error


@pytest.mark.parametrize(("point", "batches"), [("sending", 0), ("answered", 1)])
def test_a_kill_comes_before_or_after_any_request(point: str, batches: int) -> None:
    cluster, when = one_broker(), {"point": f"application:{point}:Produce:orders"}
    cluster.execution.inject([{"kind": "kill", "at_point": when, "target": "peer", "duration": "1s"}])
    connection = cluster.connect()
    connection.send(request_frame("produce", 11, **produced(("orders", None), batch())))
    cluster.run_for(100_000)
    assert (connection.receive(1000), written(cluster)) == (None, batches)


def test_each_declared_case_is_a_fault_and_a_request_gets_those_that_fit_it() -> None:
    cluster = one_broker()
    produce(cluster.connect(), acks=1)
    cases = possible_cases(cluster.execution.census.tallies[Sender(0, "Produce", "orders")].last, "kraft")
    assert {(one.error_class, one.is_applied) for one in cases} == {
        (ErrorClass.RETRIABLE, False),
        (ErrorClass.FINAL, False),
    }
    declared = [case for api in APIS.values() for case in error_cases(api)]
    cluster.execution.inject([at_time(case.fault(1_000_000), 0) for case in declared])


def test_an_error_can_come_late() -> None:
    connection = one_broker("fail Produce with NOT_ENOUGH_REPLICAS delay=300ms").connect()
    connection.send(request_frame("produce", 11, **produced(("orders", None), batch())))
    with pytest.raises(TimeoutError):
        connection.receive(250_000)
    assert "NOT_ENOUGH_REPLICAS" in str(response_data("produce", 11, connection.receive(100_000)))


def test_a_partition_is_added() -> None:
    cluster = one_broker("add-partition topic=orders for 1s")
    cluster.run_for(1_000_000)
    assert cluster.execution.newest_leader("orders-1") == 1


def test_every_request_of_the_exchanges_can_fail() -> None:
    peer, frames = SimulatedPeer(""), dict[int, list[bytes]]()
    for peer.name, exchange in EXCHANGES.items():
        if peer.name != "malformed_frames":
            exchange(peer)
    for frame in peer.sent:
        frames.setdefault(int.from_bytes(frame[4:6]), []).append(frame)
    # These exchanges have no authorizer, so the requests for ACLs fail by themselves.
    apis = [APIS[key] for key in sorted(frames) if "Acls" not in APIS[key].title]
    cluster = inject(peer.cluster, *(f"fail {api.title} with NETWORK_EXCEPTION" for api in apis))
    for api in apis:
        responses = []
        for frame in frames[api.key][:12]:
            if (answer := peer.exchange(frame)) is not None:
                responses.append(response_data(api.name, int.from_bytes(frame[6:8]), answer))
        assert "NETWORK_EXCEPTION" in json.dumps(responses, default=str), api.title
    assert_valid(cluster.execution)


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        ("fail EndTxn with NOT_COORDINATOR for 1s", "no EndTxn request came"),
        ("fail Fetch with KAFKA_STORAGE_ERROR", "no Fetch request came"),
        ("throttle Fetch delay=1s", "no Fetch request came"),
        ("stale-metadata", "no Metadata request came after a change"),
        ("close-idle delay=1h", "no connection was idle"),
    ],
)
def test_a_fault_that_meets_nothing_has_not_happened(line: str, reason: str) -> None:
    cluster = one_broker(line)
    assert (produce(cluster.connect()), leader_in_metadata(cluster.connect())) == (None, 1)
    cluster.run_for(2_000_000)
    cluster.execution.finish()
    header, events = cluster.execution.header, cluster.execution.recorder.events
    conclusion = conclude(without_claims(header), events, run_checkers(header, events))
    verdict, evidence = conclusion.verdict, conclusion.evidence
    assert (verdict, injected_faults(events)) == ("unknown", set())
    assert reason in evidence.reasons[0]


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("fail produce with NOT_ENOUGH_REPLICAS", "did you mean Produce"),
        ("fail Produce with not_enough_replicas", "did you mean NOT_ENOUGH_REPLICAS"),
        ("fail Produce with NONE", "there is no 'NONE'"),
        ("fail Produce", "fail needs error"),
        ("fail Produce with NOT_ENOUGH_REPLICAS applied=true", "use NOT_ENOUGH_REPLICAS_AFTER_APPEND or"),
        ("fail Produce with NOT_ENOUGH_REPLICAS on broker 9", "there is no broker 9"),
        ("throttle Vote delay=1s", "request: there is no 'Vote'"),
    ],
)
def test_a_wrong_fault_is_refused(line: str, message: str) -> None:
    with pytest.raises(InputError, match=message):
        one_broker(line)


def test_a_simulation_without_real_clients_does_not_count_them_as_injected() -> None:
    execution = Execution(RunSpec(1, workload=[], faults=[{"kind": "stale-metadata", "at_us": 0, "duration_us": 1}]))
    execution.run_until(1000)
    assert "fencepost exec" in next(one.error for one in execution.recorder.events if one.f == "stale-metadata")
    with pytest.raises(FaultError, match="fencepost exec"):
        selected_kinds("kill,fail", "kraft")


def test_a_throttled_connection_is_not_read_and_its_next_fetch_is_served() -> None:
    cluster = one_broker()
    produce(cluster.connect())
    connection = inject(cluster, "throttle Fetch delay=300ms").connect()
    throttled = connection.ask("fetch", 12, **FETCH)
    assert (throttled["throttle_time"], throttled["responses"]) == (300, [])
    connection.send(request_frame("fetch", 12, **FETCH))
    with pytest.raises(TimeoutError):
        connection.receive(250_000)
    served = response_data("fetch", 12, connection.receive(100_000))
    assert served["throttle_time"] == 0
    assert served["responses"][0]["partitions"][0]["records"]
    assert connection.ask("metadata", 12)["throttle_time"] == 0
    assert_valid(cluster.execution)


def test_stale_metadata_names_the_old_leader_until_the_fault_ends() -> None:
    cluster = WireCluster()
    old = cluster.leader()
    stale, fresh = (cluster.connect(broker_id) for broker_id in (old % 3 + 1, (old + 1) % 3 + 1))
    inject(cluster, f"stale-metadata on broker {old % 3 + 1} for 5s", "shutdown leader orders-0")
    cluster.run_for(3_000_000)
    assert leader_in_metadata(stale) == old != leader_in_metadata(fresh) == cluster.leader()
    cluster.run_for(2_000_000)
    assert leader_in_metadata(stale) == cluster.leader()
    assert_valid(cluster.execution)


@pytest.mark.parametrize("is_fault", [True, False])
def test_only_idle_connections_are_closed(is_fault: bool) -> None:
    cluster = one_broker("close-idle delay=2s") if is_fault else one_broker(connections_max_idle_ms="2000")
    silent, idle, busy = (cluster.connect() for _ in range(3))
    produce(idle)
    for _ in range(3):
        cluster.run_for(1_500_000)
        assert produce(busy) is None
    assert (silent.receive(2000), idle.receive(2000)) == (None, None)
    assert len(cluster.events("close-idle")) == is_fault
    assert_valid(cluster.execution)


def test_a_negative_limit_keeps_idle_connections() -> None:
    cluster = one_broker(connections_max_idle_ms="-1")
    connection = cluster.connect()
    cluster.run_for(1_000_000)
    assert produce(connection) is None


def test_generated_faults_use_kafkas_errors_and_replay() -> None:
    cluster, rng, errors = WireCluster(), Stream(1, "faults"), kafka_errors()
    faults: list[Fault] = []
    for number, kind in enumerate(PROTOCOL_KINDS * 4):
        when = {"at_us": number * 1_000_000}
        faults += protocol_faults(rng, Fault(kind, 800_000, **when), ("produce", "fetch", "list_groups"), ["orders-0"])
    failures = [fault for fault in faults if fault.kind == "fail"]
    assert all((fault.error, fault.applied) in errors[fault.request] for fault in failures)
    assert protocol_faults(rng, Fault("fail", 1), ["list_groups"], []) == []
    cluster.execution.inject(faults)
    frames = request_frame("produce", 11, **produced(("orders", None), batch())) + request_frame("fetch", 12, **FETCH)
    for _ in range(32):
        for broker_id in (1, 2, 3):
            cluster.connect(broker_id).send(request_frame("metadata", 12) + frames)
        cluster.run_for(500_000)
    copy = pickle.loads(ClusterPickler.dumps(cluster.execution))
    assert_valid(cluster.execution)
    met = {kind for kind in PROTOCOL_KINDS if any(event.error is None for event in cluster.events(kind))}
    assert met == set(PROTOCOL_KINDS) - {"expire-login", "evict-fetch-sessions"}  # these clients have no sessions
    replay = WireExecution.replaying(cluster.execution.recording)
    replay.run_to_end()
    copy.finish()
    assert digest(replay.recorder.events) == digest(copy.recorder.events) == digest(cluster.execution.recorder.events)
