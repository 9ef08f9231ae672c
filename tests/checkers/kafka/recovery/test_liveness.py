"""The liveness rules, each with a final state that has not recovered and one that has."""

from typing import Any

import pytest
from written.written_history import WrittenHistory

from fencepost.histories.group_partitions import group_partition

SECOND = 1_000_000
QUIET_US = 10 * SECOND
REPLICAS = [11, 12, 13]


def recovered() -> dict[str, Any]:
    """A recovered final state: voter 1 leads epoch 4, all brokers run, and the metadata is at offset 20."""
    metadata = {"offset": 22, "digest": "twenty"}
    nodes: dict[str, Any] = {
        str(voter): {
            "raft": {"state": "leader" if voter == 1 else "follower", "epoch": 4, "leader": 1},
            "controller": {"active": voter == 1, "metadata": dict(metadata)},
        }
        for voter in (1, 2, 3)
    }
    for broker in REPLICAS:
        nodes[str(broker)] = {
            "broker": {"state": "RUNNING", "broker_epoch": broker, "metadata": dict(metadata), "partitions": {}}
        }
    return {"nodes": nodes}


def healed(
    isr: list[int] = REPLICAS,
    leader: int = 11,
    fenced: bool = False,
    outside: tuple[int, ...] = (),
    **header: Any,
) -> WrittenHistory:
    """Three brokers and one partition; voter 1 leads epoch 4. All faults but the permanent ones end at 10 s."""
    history = WrittenHistory(observations=["metadata-applied", "controller-claimed", "controller-renounced"], **header)
    history.observe("controller-claimed", 1, {"next_offset": 10, "epoch_start_offset": 9}, controller_epoch=4)
    records: list[tuple[int, str, dict[str, Any]]] = [
        (
            broker,
            "RegisterBrokerRecord",
            {
                "broker_id": broker,
                "incarnation_id": f"of {broker}",
                "broker_epoch": broker,
                "fenced": fenced,
                "in_controlled_shutdown": False,
            },
        )
        for broker in REPLICAS
    ]
    records.insert(0, (10, "FeatureLevelRecord", {"name": "metadata.version"}))
    records.append((18, "TopicRecord", {"name": "orders", "topic_id": "t"}))
    records.append(
        (
            19,
            "PartitionRecord",
            {
                "topic_id": "t",
                "partition": 0,
                "replicas": REPLICAS,
                "isr": isr,
                "adding_replicas": [],
                "removing_replicas": [],
                "leader": leader,
                "leader_epoch": 0,
                "partition_epoch": 0,
            },
        )
    )
    history.applied(1, 20, "twenty", *records)
    history.fault("heal", {"quiet_us": QUIET_US, **({"outside": outside} if outside else {})}, at_us=10 * SECOND)
    return history


def rules(history: WrittenHistory, state: dict[str, Any] | None = None) -> list[str]:
    """End the history in this state (by default a recovered one), and return the violated rules."""
    history.fault("quiet-end", recovered() if state is None else state, at_us=21 * SECOND)
    return history.rules()


def test_a_cluster_that_recovered():
    assert rules(healed()) == []


@pytest.mark.parametrize(
    ("log", "offset", "broken"),
    [("orders-0/t", 22, False), ("orders-0/gone", 22, True), ("orders-1/t", 22, True), ("orders-0/gone", 19, False)],
)
def test_logs_of_removed_replicas_are_deleted(log: str, offset: int, broken: bool) -> None:
    """Only brokers that have applied the removal are checked. Another rule covers the others."""
    state = recovered()
    state["nodes"]["12"]["broker"].update(logs=[log], metadata={"offset": offset, "digest": "twenty"})
    assert ("NoStrayReplica" in rules(healed(), state)) == broken


@pytest.mark.parametrize(("isr", "broken"), [([11, 13], True), ([11], False), ([11, 12], False)])
def test_a_reassignment_ends_once_its_target_is_in_the_isr(isr: list[int], broken: bool) -> None:
    """It moves from brokers 11 and 12 to 11 and 13."""
    history = healed()
    history.applied(
        1,
        21,
        "twenty",
        (
            20,
            "PartitionChangeRecord",
            {"topic_id": "t", "partition": 0, "isr": isr, "adding_replicas": [13], "removing_replicas": [12]},
        ),
    )
    assert ("ReassignmentEnds" in rules(history)) == broken


@pytest.mark.parametrize("seen", [True, False])
def test_the_end_counts_sooner_once_the_servers_have_recovered(seen: bool) -> None:
    history = healed()
    if seen:
        history.fault("recovered", None, at_us=13 * SECOND)
    state = recovered()
    state["nodes"]["11"]["broker"]["state"] = "STARTING"
    history.fault("quiet-end", state, at_us=15 * SECOND)
    assert history.rules() == (["EventuallyUnfenced"] if seen else [])


def test_nothing_is_checked_without_a_heal_or_before_the_recovery_period_ends():
    broken = {"nodes": {}}
    history = WrittenHistory()
    history.fault("quiet-end", broken, at_us=21 * SECOND)
    assert history.rules() == []
    history = healed()
    history.fault("quiet-end", broken, at_us=15 * SECOND)
    assert history.rules() == []
    (liveness,) = [result for result in history.results() if result.checker == "liveness"]
    assert liveness.verdict == "not-applicable"
    assert liveness.notes == ["liveness was not checked: the history ends before the recovery period does"]


@pytest.mark.parametrize(
    ("node", "component", "changes", "rule"),
    [
        ("1", "raft", {"state": "resigned"}, "EventuallyLeaderElected"),
        ("2", "raft", {"state": "candidate", "epoch": 5, "leader": None}, "EventuallyLeaderElected"),
        ("3", "raft", {"state": "unattached", "leader": None}, "EventuallyLeaderElected"),
        ("2", "controller", {"metadata": {"offset": 19, "digest": "older"}}, "EventuallyMetadataConverges"),
        ("11", "broker", {"metadata": {"offset": 22, "digest": "another"}}, "EventuallyMetadataConverges"),
        ("12", "broker", {"state": "STARTING"}, "EventuallyUnfenced"),
        ("12", "broker", {"broker_epoch": 5}, "EventuallyUnfenced"),
    ],
)
def test_a_node_that_did_not_recover(node, component, changes, rule):
    state = recovered()
    state["nodes"][node][component].update(changes)
    assert rules(healed(), state) == [rule]


def test_a_process_that_does_not_run():
    state = recovered()
    del state["nodes"]["12"]["broker"]
    del state["nodes"]["3"]["raft"]
    assert rules(healed(), state) == ["EventuallyLeaderElected", "EventuallyUnfenced"]


def test_a_leader_whose_controller_renounced():
    history = healed()
    history.observe("controller-renounced", 1, {"reverted_to": 20}, controller_epoch=4, at_us=11 * SECOND)
    assert rules(history) == ["ControllerAvailability"]


def test_metadata_that_was_applied_just_now_need_not_be_everywhere():
    history = healed()
    history.observe(
        "metadata-applied",
        1,
        {"end_offset": 30, "digest": "thirty", "role": "controller", "records": []},
        at_us=21 * SECOND - 1_000,
        leader_epoch=1,
    )
    assert rules(history) == []


def test_a_fenced_broker():
    assert rules(healed(fenced=True)) == ["EventuallyUnfenced"]


@pytest.mark.parametrize(("isr", "leader"), [([11, 12], 11), (REPLICAS, -1)])
def test_an_isr_that_did_not_recover(isr, leader):
    history = healed(isr, leader)
    assert rules(history) == ["IsrEventuallyConverges"]
    (violation,) = history.violations()
    assert violation.key == "orders-0"


def test_a_deleted_topic_needs_no_isr():
    history = healed([11], 11)
    history.applied(1, 21, "without", (20, "RemoveTopicRecord", {"topic_id": "t"}))
    state = recovered()
    for node in state["nodes"].values():
        for role in ("controller", "broker"):
            if role in node:
                node[role]["metadata"]["digest"] = "without"
    assert rules(history, state) == []


# --- faults that remain -----------------------------------------------------------------------------------------------


def reasons(history: WrittenHistory) -> list[tuple[str, str]]:
    """Return the losses by design with their reasons."""
    return sorted((excuse.rule, excuse.reason) for result in history.results() for excuse in result.excused)


def without(*nodes: int) -> dict[str, Any]:
    """A final state in which these nodes have not recovered."""
    state = recovered()
    for node in nodes:
        state["nodes"][str(node)] = {"roles": []}
    return state


def test_nodes_with_permanent_faults_need_not_recover():
    assert rules(healed([11, 12], outside=(3, 13)), without(3, 13)) == []
    assert rules(healed([11, 12]), without(3, 13)) == ["EventuallyLeaderElected", "EventuallyUnfenced"]


@pytest.mark.parametrize(("isr", "leader"), [(REPLICAS, 11), ([13, 11], 13), ([11], 11)])
def test_the_surviving_nodes_must_recover_without_the_failed_ones(isr, leader):
    assert rules(healed(isr, leader, outside=(13,)), without(13)) == ["IsrEventuallyConverges"]


def test_a_partition_that_only_failed_nodes_could_lead_needs_no_leader():
    history = healed([13], -1, outside=(13,))
    history.client("invoke", "final-read", "orders-0", {}, at_us=20 * SECOND)
    history.client("info", "final-read", "orders-0", {}, error="TIMED_OUT", at_us=20 * SECOND + 1)
    assert rules(history, without(13)) == []
    assert reasons(history) == [
        ("EventuallyReadable", "outside-the-core"),
        ("IsrEventuallyConverges", "outside-the-core"),
    ]
    history = healed([12], -1, outside=(13,))
    assert rules(history, without(13)) == ["IsrEventuallyConverges"]
    assert reasons(history) == []


@pytest.mark.parametrize(("minimum", "expected"), [("2", ["EventuallyWriteAcked"]), ("3", [])])
def test_too_few_surviving_replicas_for_a_write(minimum, expected):
    history = healed([11, 12], outside=(13,), properties={"min.insync.replicas": minimum})
    produce(history, "fail", "NOT_ENOUGH_REPLICAS", 16 * SECOND)
    assert rules(history, without(13)) == expected
    history = healed([11, 12], outside=(13,), properties={"min.insync.replicas": minimum})
    history.client("invoke", "final-read", "orders-0", {}, at_us=16 * SECOND)
    history.client("info", "final-read", "orders-0", {}, error="TIMED_OUT", at_us=20 * SECOND)
    assert rules(history, without(13)) == [rule.replace("WriteAcked", "Readable") for rule in expected]
    assert bool(reasons(history)) != bool(expected)


@pytest.mark.parametrize(("broker", "expected"), [(11, []), (12, ["EventuallyWriteAcked"])])
def test_only_the_leader_can_raise_the_minimum_by_a_setting_of_its_own(broker, expected):
    history = healed([11, 12], outside=(13,), properties={"min.insync.replicas": "2"})
    setting = {"resource_type": "broker", "resource_name": str(broker), "name": "min.insync.replicas", "value": "3"}
    history.applied(1, 21, "twenty", (20, "ConfigRecord", setting))
    produce(history, "fail", "NOT_ENOUGH_REPLICAS", 16 * SECOND)
    assert rules(history, without(13)) == expected


@pytest.mark.parametrize(
    ("operation", "rule"), [("final-offsets", "CommitEventuallyReadable"), ("subscribe", "GroupEventuallyJoined")]
)
def test_a_group_waits_for_its_own_partition_of_the_offsets(operation: str, rule: str) -> None:
    for away in range(3):
        history = healed([11, 12], outside=(13,))
        history.applied(
            1,
            24,
            "more",
            (20, "TopicRecord", {"name": "__consumer_offsets", "topic_id": "o"}),
            *(
                (
                    21 + partition,
                    "PartitionRecord",
                    {
                        "topic_id": "o",
                        "partition": partition,
                        "replicas": [12, 13],
                        "isr": [13 if partition == away else 12],
                        "adding_replicas": [],
                        "removing_replicas": [],
                        "leader": -1 if partition == away else 12,
                        "leader_epoch": 0,
                        "partition_epoch": 0,
                    },
                )
                for partition in range(3)
            ),
        )
        history.client("invoke", operation, "billing", {"topics": ["orders"]}, at_us=20 * SECOND)
        history.client("fail", operation, "billing", {"topics": ["orders"]}, error="NEVER_SENT", at_us=20 * SECOND + 1)
        assert (rule in rules(history, without(13))) is (away != group_partition("billing", 3))


# --- operations -------------------------------------------------------------------------------------------------------


def produce(
    history: WrittenHistory,
    type_: str,
    error: str | None,
    at_us: int,
    acks: int = -1,
    process: int = 0,
) -> None:
    value = {"records": ["p0-1"], "acks": acks, "idempotent": False}
    history.client("invoke", "produce", "orders-0", value, process, at_us=at_us)
    history.client(type_, "produce", "orders-0", value, process, error=error, at_us=at_us + 1_000)


@pytest.mark.parametrize(
    ("type_", "error", "at_us", "acks", "expected"),
    [
        ("info", "REQUEST_TIMED_OUT", 16 * SECOND, -1, ["EventuallyWriteAcked"]),
        ("fail", "NOT_ENOUGH_REPLICAS", 16 * SECOND, -1, ["EventuallyWriteAcked"]),
        ("fail", "TOPIC_AUTHORIZATION_FAILED", 16 * SECOND, -1, []),
        ("info", "REQUEST_TIMED_OUT", 12 * SECOND, -1, []),
        ("info", "REQUEST_TIMED_OUT", 16 * SECOND, 1, []),
    ],
)
def test_a_write_that_failed(type_, error, at_us, acks, expected):
    history = healed()
    produce(history, type_, error, at_us, acks)
    assert rules(history) == expected


@pytest.mark.parametrize("error", ["NOT_LEADER_OR_FOLLOWER", "DISCONNECTED"])
@pytest.mark.parametrize(("processes", "expected"), [((0, 1), []), ((0, 6), ["EventuallyWriteAcked"])])
def test_a_client_may_learn_once_where_the_leader_is_or_that_its_connection_is_dead(error, processes, expected):
    history = healed(clients=[1001, 1002, 1003, 1004, 1005, 1006])
    for process in processes:
        produce(history, "info", error, 16 * SECOND, process=process)
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("loaded", "expected"), [("__consumer_offsets-0", []), ("__consumer_offsets-1", ["CommitEventuallyAccepted"])]
)
@pytest.mark.parametrize("error", ["COORDINATOR_LOAD_IN_PROGRESS", "NOT_COORDINATOR"])
def test_a_coordinator_may_refuse_during_a_load_that_ends(error, loaded, expected):
    history = healed()
    history.applied(
        1,
        22,
        "twenty",
        (20, "TopicRecord", {"name": "__consumer_offsets", "topic_id": "o"}),
        (
            21,
            "PartitionRecord",
            {
                "topic_id": "o",
                "partition": 0,
                "replicas": REPLICAS,
                "isr": REPLICAS,
                "adding_replicas": [],
                "removing_replicas": [],
                "leader": 11,
                "leader_epoch": 0,
                "partition_epoch": 0,
            },
        ),
    )
    history.observe("coordinator-loaded", 11, {}, key="__consumer_offsets-0", at_us=15 * SECOND, coordinator_epoch=0)
    for _ in range(2):
        history.client("invoke", "commit-offsets", "billing", {}, at_us=16 * SECOND)
        history.client("fail", "commit-offsets", "billing", {}, error=error)
    history.observe("coordinator-loaded", 12, {}, key=loaded, at_us=17 * SECOND, coordinator_epoch=1)
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("polls", "expected"),
    [("..", ["EventuallyConsumed"]), (".x", []), (".x.", ["EventuallyConsumed"]), ("xxx", ["EventuallyConsumed"])],
)
def test_a_consumer_may_meet_one_dead_connection(polls, expected):
    """Every poll is empty. One that is marked x does not reach the leader."""
    history = healed()
    history.client("invoke", "subscribe", "billing", {"topics": ["orders"]}, at_us=16 * SECOND)
    history.client("ok", "subscribe", "billing", {"topics": ["orders"]})
    produce(history, "ok", None, 17 * SECOND)
    for poll in polls:
        history.client("invoke", "poll", None, {})
        history.client("ok", "poll", None, {"records": {}, "unreached": ["orders-0"] if poll == "x" else []})
    assert rules(history) == expected


@pytest.mark.parametrize(("owners", "expected"), [("aa", ["EventuallyConsumed"]), ("ab", [])])
def test_each_owner_of_a_partition_may_miss_its_leader_once(owners, expected):
    history = healed()
    history.client("invoke", "subscribe", "billing", {"topics": ["orders"]}, at_us=16 * SECOND)
    history.client("ok", "subscribe", "billing", {"topics": ["orders"]})
    produce(history, "ok", None, 17 * SECOND)
    for owner in owners:
        history.client("invoke", "poll", None, {})
        history.client("ok", "poll", None, {"records": {}, "consumer": owner, "partitions": ["orders-0"]})
    assert rules(history) == expected


@pytest.mark.parametrize(("polls", "expected"), [(2, []), (3, ["EventuallyConsumed"])])
def test_a_consumer_may_miss_each_new_leader_once(polls, expected):
    history = healed()
    history.client("invoke", "subscribe", "billing", {"topics": ["orders"]}, at_us=16 * SECOND)
    history.client("ok", "subscribe", "billing", {"topics": ["orders"]})
    produce(history, "ok", None, 17 * SECOND)
    for number in range(polls):
        history.client("invoke", "poll", None, {})
        history.client("ok", "poll", None, {"records": {}})
        if number == 0:
            started = {"topic_id": "orders@1", "isr": REPLICAS, "end_offset": 0, "high_watermark": 0, "min_isr": 2}
            history.observe("leader-start", 11, started, key="orders-0", leader_epoch=1, partition_epoch=1)
    assert rules(history) == expected


def test_polls_of_other_partitions_prove_nothing():
    history = healed()
    history.client("invoke", "subscribe", "billing", {"topics": ["orders"]}, at_us=16 * SECOND)
    history.client("ok", "subscribe", "billing", {"topics": ["orders"]})
    produce(history, "ok", None, 17 * SECOND)
    for _ in range(2):
        history.client("invoke", "poll", None, {})
        history.client("ok", "poll", None, {"records": {}, "consumer": "a", "partitions": ["clicks-0"]})
    assert rules(history) == []


def test_a_client_may_learn_both():
    history = healed()
    for error in ("DISCONNECTED", "NOT_LEADER_OR_FOLLOWER"):
        produce(history, "info", error, 16 * SECOND)
    assert rules(history) == []


def create_clicks(history):
    history.applied(
        1,
        22,
        "twenty",
        (20, "TopicRecord", {"name": "clicks", "topic_id": "c"}),
        (
            21,
            "PartitionRecord",
            {
                "topic_id": "c",
                "partition": 0,
                "replicas": REPLICAS,
                "isr": REPLICAS,
                "adding_replicas": [],
                "removing_replicas": [],
                "leader": 11,
                "leader_epoch": 0,
                "partition_epoch": 0,
            },
        ),
    )


@pytest.mark.parametrize(("is_created_later", "expected"), [(True, []), (False, ["EventuallyConsumed"])])
def test_a_write_to_an_earlier_topic_of_the_same_name_need_not_be_consumed(is_created_later, expected):
    history = healed()
    for kind in ("invoke", "ok"):
        history.client(kind, "subscribe", "billing", {"topics": ["clicks"]}, at_us=16 * SECOND)
    if not is_created_later:
        create_clicks(history)
    for kind in ("invoke", "ok"):
        history.client(kind, "produce", "clicks-0", {"records": ["p0-1"], "acks": -1})
    if is_created_later:
        create_clicks(history)
    for _ in range(2):
        history.client("invoke", "poll", None, {})
        history.client("ok", "poll", None, {"records": {}})
    assert rules(history) == expected


def test_an_operation_that_began_before_the_topic_existed_is_ignored():
    history = healed()
    history.client("invoke", "produce", "clicks-0", {"records": ["p0-1"], "acks": -1}, at_us=16 * SECOND)
    create_clicks(history)
    history.client(
        "fail", "produce", "clicks-0", {"records": ["p0-1"], "acks": -1}, error="NEVER_SENT", at_us=18 * SECOND
    )
    assert rules(history) == []


@pytest.mark.parametrize(("at_us", "expected"), [(19 * SECOND, ["EventuallyReadable"]), (20 * SECOND, [])])
def test_an_open_operation_counts_as_failed_after_its_timeout(at_us, expected):
    history = healed(api_timeout_us=SECOND * 3 // 2)
    history.client("invoke", "final-read", "orders-0", {}, at_us=at_us)
    assert rules(history) == expected


def test_a_write_that_succeeded_in_the_end():
    history = healed()
    produce(history, "info", "REQUEST_TIMED_OUT", 16 * SECOND)
    produce(history, "ok", None, 18 * SECOND)
    assert rules(history) == []


@pytest.mark.parametrize(
    ("f", "key", "rule"),
    [("final-offsets", "billing", "CommitEventuallyReadable"), ("final-read", "orders-0", "EventuallyReadable")],
)
def test_final_reads(f, key, rule):
    history = healed()
    history.client("invoke", f, key, {}, at_us=20 * SECOND)
    assert rules(history) == [rule]
    history = healed()
    history.client("invoke", f, key, {}, at_us=20 * SECOND)
    history.client("info", f, key, {}, error="COORDINATOR_NOT_AVAILABLE", at_us=20 * SECOND + 1)
    assert rules(history) == [rule]
    history = healed()
    history.client("invoke", f, key, {}, at_us=20 * SECOND)
    history.client("ok", f, key, {"offsets": {}, "records": []}, at_us=20 * SECOND + 1)
    history.fault("quiet-end", recovered(), at_us=21 * SECOND)
    assert rule not in [violation.rule for violation in history.violations()]


def test_a_partition_that_was_deleted_meanwhile_need_not_be_readable():
    history = healed()
    history.client("invoke", "final-read", "clicks-0", {}, at_us=20 * SECOND)
    history.client("info", "final-read", "clicks-0", {}, error="REQUEST_TIMED_OUT", at_us=20 * SECOND + 1)
    assert rules(history) == []


# --- brokers that operators unregistered ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("asked", "started", "excused"), [(True, False, True), (False, False, False), (True, True, False)]
)
def test_a_broker_that_was_unregistered_on_request_need_not_be_there(asked: bool, started: bool, excused: bool) -> None:
    """The request was still open at the heal. A process that starts after it registers again."""
    history = healed()
    if asked:
        history.client("invoke", "unregister-broker", "13", {}, 9)
    history.applied(
        1,
        21,
        "twenty",
        (20, "UnregisterBrokerRecord", {"broker_id": 13, "broker_epoch": 13}),
        (21, "PartitionChangeRecord", {"topic_id": "t", "partition": 0, "isr": [11, 12], "leader": -2}),
    )
    if started:
        history.start(13)
    assert (rules(history) == []) is excused
    assert (history.excuses() == ["unregistered-on-request"]) is excused


def test_a_combined_node_leads_the_quorum_although_its_broker_was_unregistered() -> None:
    history = healed()
    history.client("invoke", "unregister-broker", "1", {}, 9)
    broker = {"broker_id": 1, "broker_epoch": 20}
    registration = {**broker, "incarnation_id": "of 1", "fenced": True, "in_controlled_shutdown": False}
    history.applied(1, 22, "twenty", (20, "RegisterBrokerRecord", registration), (21, "UnregisterBrokerRecord", broker))
    assert (rules(history), history.excuses()) == ([], ["unregistered-on-request"])


@pytest.mark.parametrize(("coordinator", "excused"), [(13, True), (12, False)])
def test_a_client_that_waits_for_a_failed_coordinator_need_not_have_joined(coordinator: int, excused: bool) -> None:
    history = healed(isr=[11, 12], outside=(13,))
    history.applied(
        1,
        20,
        "twenty",
        (20, "TopicRecord", {"name": "__consumer_offsets", "topic_id": "o"}),
        (
            21,
            "PartitionRecord",
            {
                "topic_id": "o",
                "partition": 0,
                "replicas": [11, 12, 13],
                "isr": [11, 12],
                "adding_replicas": [],
                "removing_replicas": [],
                "leader": coordinator,
                "leader_epoch": 0,
                "partition_epoch": 0,
            },
        ),
    )
    history.applied(1, 22, "twenty", (22, "PartitionChangeRecord", {"topic_id": "o", "partition": 0, "leader": 11}))
    history.client("invoke", "subscribe", "billing", {"topics": ["orders"]}, 1, at_us=16 * SECOND)
    history.client("fail", "subscribe", "billing", {"topics": ["orders"]}, 1, "TIMED_OUT", at_us=20 * SECOND)
    assert ("GroupEventuallyJoined" not in rules(history)) is excused


@pytest.mark.parametrize(
    ("outside", "attempts", "voters", "excused"),
    [
        (1, 1, 3, True),
        (1, 2, 3, False),
        (2, 1, 3, False),
        (1, 1, 0, False),
    ],
)
def test_each_broker_may_forward_one_request_to_a_failed_controller(
    outside: int, attempts: int, voters: int, excused: bool
) -> None:
    """Voter 1 was the controller once, and voter 2 never. In ZooKeeper mode brokers forward nothing."""
    history = healed(outside=(outside,), voters=voters)
    history.observe("controller-claimed", 3, {"next_offset": 20, "epoch_start_offset": 19}, controller_epoch=5)
    for attempt in range(attempts):
        value = {"name": "retention.ms", "value": "1"}
        history.client("invoke", "alter-config", "orders", value, attempt, at_us=16 * SECOND)
        history.client("info", "alter-config", "orders", value, attempt, "TIMED_OUT", at_us=17 * SECOND)
    assert ("EventuallyAdministered" not in rules(history)) is excused


@pytest.mark.parametrize(("replicas", "excused"), [(3, True), (2, False)])
@pytest.mark.parametrize("error", ["INVALID_REPLICATION_FACTOR", "TIMED_OUT"])
def test_a_topic_with_more_replicas_than_surviving_brokers_need_not_be_created(
    replicas: int, excused: bool, error: str
) -> None:
    history = healed(isr=[11, 12], outside=(13,))
    value = {"partitions": 1, "replication_factor": replicas, "configs": {}}
    history.client("invoke", "create-topic", "late", value, 1, at_us=16 * SECOND)
    history.client("fail", "create-topic", "late", value, 1, error, at_us=17 * SECOND)
    assert ("EventuallyAdministered" not in rules(history, without(13))) is excused
    assert (reasons(history) == [("EventuallyAdministered", "outside-the-core")]) is excused


@pytest.mark.parametrize(
    ("error", "found"),
    [
        ("INVALID_CONFIG", []),
        ("INVALID_PARTITIONS", []),
        ("NOT_CONTROLLER", ["EventuallyAdministered"]),
    ],
)
def test_the_refusal_of_an_impossible_request_is_ignored(error: str, found: list[str]) -> None:
    history = healed()
    change = {"name": "min.insync.replicas", "value": "0"}
    history.client("invoke", "alter-config", "orders", change, 1, at_us=16 * SECOND)
    history.client("fail", "alter-config", "orders", change, 1, error, at_us=17 * SECOND)
    assert rules(history) == found


@pytest.mark.parametrize(
    ("value", "outcome", "found"),
    [({"quiet": "service"}, "info", True), ({"quiet": "service"}, "ok", False), ({}, "info", False)],
)
def test_the_deletion_of_a_topic_is_a_service(value: dict[str, str], outcome: str, found: bool) -> None:
    history = healed()
    history.client("invoke", "delete-topic", "late", value, 1, at_us=16 * SECOND)
    history.client(outcome, "delete-topic", "late", value, 1, None if outcome == "ok" else "TIMED_OUT", 17 * SECOND)
    assert ("EventuallyAdministered" in rules(history)) is found


@pytest.mark.parametrize(("replicas", "found"), [(0, []), (3, ["EventuallyAdministered"]), (4, [])])
def test_a_topic_that_no_cluster_of_this_size_can_have_proves_nothing(replicas: int, found: list[str]) -> None:
    history = healed()
    value = {"partitions": 1, "replication_factor": replicas, "configs": {}}
    history.client("invoke", "create-topic", "late", value, 1, at_us=16 * SECOND)
    history.client("fail", "create-topic", "late", value, 1, "INVALID_REPLICATION_FACTOR", at_us=17 * SECOND)
    assert rules(history) == found


@pytest.mark.parametrize(("replicas", "excused"), [("3", True), ("2", False)])
def test_without_the_brokers_for_its_offsets_topic_no_group_can_be_joined(replicas: str, excused: bool) -> None:
    history = healed(isr=[11, 12], outside=(13,), properties={"offsets.topic.replication.factor": replicas})
    history.client("invoke", "subscribe", "billing", {"topics": ["orders"]}, 1, at_us=16 * SECOND)
    history.client("fail", "subscribe", "billing", {"topics": ["orders"]}, 1, "NEVER_SENT", at_us=20 * SECOND)
    assert ("GroupEventuallyJoined" not in rules(history, without(13))) is excused
    assert (reasons(history) == [("GroupEventuallyJoined", "outside-the-core")]) is excused
