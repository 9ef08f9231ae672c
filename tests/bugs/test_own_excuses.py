"""A server's mistake cannot be its own excuse, and neither can a plugin. Each run is VALID without its mistake."""

from typing import Any

import pytest
from mistakes.source_edits import Edit, returns
from small_runs.plugin_runs import ELECTS, NEUTRAL, with_plugin

from fencepost import RunResult, RunSpec, Shape, run
from fencepost.checkers.core.claims import ClaimKind

pytestmark = pytest.mark.slow
TOPIC = {"f": "create-topic", "key": "orders", "partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]]}
ORDERS = {"topic": "orders", "partition": 0}
WRITE = {"f": "produce", **ORDERS, "count": 1, "acks": -1, "idempotent": False}
POLL = {"f": "poll", "group": "billing", "topics": ["orders"], "protocol": "classic"}
INIT = {"f": "init-transactions", "key": "app"}
TXN = {"f": "txn", "key": "app", "steps": [["send", "orders", 0]], "end": "commit"}
PREFERRED = {"f": "elect-leader", "key": "orders-0", "election_type": "preferred"}
_ISR, _CONTROL = "broker.partition_isr:PartitionIsr", "controller.replication_control:ReplicationControl"


def at(ms: int, operation: dict[str, Any], client: int = 0, times: int = 1, every_ms: int = 100) -> list[dict]:
    return [{"at_us": (ms + step * every_ms) * 1000, "client": client, **operation} for step in range(times)]


def spec_of(seconds: int, faults: list, *operations: list[dict], **fields: Any) -> RunSpec:
    steps = [*at(500, {**TOPIC, "configs": {}}), *(step for some in operations for step in some)]
    steps += at(seconds * 1000 + 4000, {"f": "final-read", **ORDERS})
    fields = {"shape": Shape(3, 3, 3, zookeepers=3), **fields}
    workload = sorted(steps, key=lambda step: step["at_us"])
    return RunSpec(1, duration_us=seconds * 1_000_000, faults=faults, workload=workload, **fields)


def messages(result: RunResult) -> dict[str, str]:
    assert result.crash is None
    return {one.rule: one.message for checked in result.results for one in reversed(checked.violations)}


def losses(result: RunResult) -> set[str]:
    return {one.reason for checked in result.results for one in checked.excused}


def lagging_follower(*faults: object, mode: str = "kraft") -> RunSpec:
    properties = {"replica.lag.time.max.ms": "1000", "eligible.leader.replicas.enable": "false"}
    cut = {"kind": "link", "at": "2s", "duration": "4s", "target": "node 1", "other": "node 2"}
    writes = at(1500, WRITE, times=5), at(2100, WRITE)
    return spec_of(8, [cut, *faults], *writes, properties=properties, mode=mode)


def unclean_request(mode: str) -> RunSpec:
    faults = ["shutdown broker 1 at 1500ms for 1500ms", "partition broker 1 from broker 2 at 2500ms for 4s"]
    faults.append("pause broker 3 at 5s for 10ms")
    request = at(5500, {**PREFERRED, "election_type": "unclean"})
    return spec_of(8, faults, at(1000, WRITE, times=3), at(3000, WRITE, times=10), request, mode=mode)


POWER_LOSS = {"kind": "power-loss", "duration": "2s", "target": "node 1"}
POWER_LOSS |= {"at_point": {"point": "broker.isr-proposed", "from": "2s", "delay": "2ms"}}
DROPS_ALL = returns(f"{_ISR}.isr_without", "(self._node.node_id,)")
ELECTION = spec_of(
    6, ["shutdown broker 1 at 2s for 300ms"], at(1000, WRITE, times=9, every_ms=500), at(5000, PREFERRED, 1)
)
ZOMBIE = spec_of(
    5, [], at(1000, INIT), at(2000, TXN), at(2500, INIT, 1), at(3000, TXN, 1), at(3500, {**INIT, "bump": True})
)
CASES = {
    "group never rejoins": (
        "NoLastingFailure",
        Edit("broker.groups.classic.rebalance:GroupRebalance._complete_join", "", "if shard.epoch > 0: return"),
        spec_of(
            10,
            ["kill leader __consumer_offsets-0 at 4s for 2s"],
            at(1000, POLL, 1, times=60, every_ms=500),
            at(7000, POLL, 2, times=48, every_ms=500),
            properties={"offsets.topic.num.partitions": "1"},
            shape=Shape(3, 4, 3),
        ),
    ),
    "eligible leader is not elected": (
        "LeaderBoundedTime",
        returns(f"{_CONTROL}.changes_for_unfenced_broker", "[]"),
        spec_of(
            16,
            [f"shutdown broker {4 - n} at {2000 + 300 * n}ms for {1500 - 300 * n}ms" for n in (1, 2, 3)],
            at(1000, WRITE),
            properties={"eligible.leader.replicas.enable": "true", "leader.imbalance.check.interval.seconds": "15"},
        ),
    ),
    "healthy follower is dropped": ("OnlyLaggingReplicasLeave", DROPS_ALL, lagging_follower(POWER_LOSS)),
    "follower is dropped early": (
        "OnlyLaggingReplicasLeave",
        Edit(f"{_ISR}.is_lagging", "self._config.replica_lag_time_max_us", "self._config.replica_lag_time_max_us // 2"),
        lagging_follower(mode="zk"),
    ),
    "follower falls behind for no reason": (
        "NoNeedlessDisruption",
        Edit(
            "broker.fetcher:ReplicaFetcher._fetch",
            "",
            "if self._node.node_id == 3 and 1_000_000 < self._node.now_us < 6_000_000:\n"
            "    self._node.schedule(100_000, self._fetch); return",
        ),
        spec_of(8, [], at(1500, WRITE, times=3)),
    ),
    "needless unclean election": (
        "ElectionIsClean",
        Edit(
            f"{_CONTROL}.elect_leader",
            "",
            "builder = self._builder(self._find(arguments), self._active_brokers(), UNCLEAN)\n"
            "builder._first_clean = lambda _: None\n"
            "return Result([builder.build()], AdminResponse(None, {'topic_id': self._find(arguments)[0]}))",
        ),
        unclean_request("kraft"),
    ),
    "needless unclean election with ZooKeeper": (
        "ElectionIsClean",
        Edit(
            "zk_controller.election_events:ElectionEvents.on_elect_leader",
            "",
            "elect = lambda context, partition, state: state.with_leader(1, (1,), 'RECOVERING')\n"
            "self._parts.partitions.change([('orders', 0)], ONLINE_PARTITION, elect, {}, True)\n"
            "return self._parts.events.do(done, AdminResponse(None, {'topic_id': self._context.topics['orders']}))",
        ),
        unclean_request("zk"),
    ),
    "election without a record": (
        "AcknowledgedMetadataWrite",
        Edit(f"{_CONTROL}.elect_leader", "Result([record],", "Result([],"),
        ELECTION,
    ),
    "retry is acknowledged early": (
        "AnsweredOnceCommitted",
        Edit(
            "broker.produce_requests:ProduceRequests._append",
            "request.acks == -1",
            "request.acks == -1 and (not original)",
        ),
        spec_of(
            6,
            ["partition broker 1 from brokers 2,3 at 3s for 900ms", "reset broker 1 from clients at 3100ms"],
            at(2050, {**WRITE, "idempotent": True}, times=3, every_ms=1000),
        ),
    ),
    "stale ListOffsets": (
        "NoStaleAuthority",
        Edit("broker.consumer_requests:ConsumerRequests.handle_list_offsets", "request.current_leader_epoch", "-1"),
        spec_of(
            4,
            [{"kind": "reassign-partition", "at": "2100ms", "partition": "orders-0", "replicas": [1, 2]}],
            at(1000, WRITE),
            at(2000, {"f": "list-offsets", **ORDERS}, 1, times=2, every_ms=300),
        ),
    ),
    "fenced producer takes its id back": (
        "NoStaleAuthority",
        Edit(
            "broker.transactions.coordinator:TransactionCoordinator._next_epoch",
            "held not in (-1, epoch) and epoch >= 0",
            "False",
        ),
        ZOMBIE,
    ),
}


@pytest.mark.parametrize(("rule", "mistake", "spec"), CASES.values(), ids=CASES)
def test_the_mistake_breaks_its_rule_also_beside_a_neutral_plugin(rule, mistake, spec, tmp_path):
    correct = run(spec)
    assert correct.verdict == "valid", (messages(correct), correct.gaps)
    with mistake.applied():
        results = [run(spec)]
        if rule in ("AcknowledgedMetadataWrite", "ElectionIsClean", "OnlyLaggingReplicasLeave"):
            results.append(run(with_plugin(spec, NEUTRAL, tmp_path)))
    for result in results:
        assert rule in messages(result)
        assert not losses(result) & {"last-replica-standing", "unclean-election-asked-for"}


@pytest.mark.parametrize(
    ("name", "words"),
    [("healthy follower is dropped", "which did not lag"), ("needless unclean election", "was a clean candidate")],
)
def test_the_loss_that_follows_names_the_mistake(name, words):
    _, mistake, spec = CASES[name]
    with mistake.applied():
        assert words in messages(run(spec))["LeaderCompleteness"]


def test_a_fenced_producer_may_start_over_once_its_id_has_expired():
    properties = {
        "transactional.id.expiration.ms": "500",
        "transaction.remove.expired.transaction.cleanup.interval.ms": "100",
    }
    inits = at(1000, INIT), at(1500, INIT, 1), at(3500, {**INIT, "bump": True})
    result = run(spec_of(5, [], *inits, properties=properties))
    assert [one.why for one in result.events if one.f == "txn-state-written"] == [
        "init",
        "init",
        "expired",
        "bump",
        "expired",
    ]
    assert result.verdict == "valid", messages(result)


def test_a_fenced_producer_that_returns_refutes_epoch_fencing():
    with CASES["fenced producer takes its id back"][1].applied():
        assert any(claim.kind == ClaimKind.EPOCH_FENCING and claim.violations for claim in run(ZOMBIE).claims)


@pytest.mark.parametrize(
    "source",
    ["def isr_without(self, lagging): return (self.host.node_id,)", "def is_lagging(self, follower): return True"],
)
def test_a_change_may_decide_to_remove_a_follower(source, tmp_path):
    result = run(with_plugin(lagging_follower(), f"class Mine(Partition):\n {source}", tmp_path))
    assert any(one.f == "change-decided" for one in result.events)
    assert "OnlyLaggingReplicasLeave" not in messages(result)


def test_a_change_that_only_reorders_the_isr_excuses_no_removal(tmp_path):
    _, mistake, spec = CASES["follower is dropped early"]
    source = "class Mine(Partition):\n def isr_without(self, lagging): return super().isr_without(lagging)[::-1]"
    spec = with_plugin(spec, source, tmp_path)
    assert "OnlyLaggingReplicasLeave" not in messages(run(spec))
    with mistake.applied():
        result = run(spec)
    assert any(one.f == "change-decided" for one in result.events)
    assert "OnlyLaggingReplicasLeave" in messages(result)


def test_a_change_may_choose_another_leader_than_the_preferred_one(tmp_path):
    source = (
        ELECTS
        + "return 3 if election.leader == 2 and election.partition == 'orders-0' else super().choose_leader(election)"
    )
    result = run(with_plugin(ELECTION, source, tmp_path))
    assert any(one.f == "leader-start" and (one.key, one.node) == ("orders-0", 3) for one in result.events)
    assert not messages(result).keys() & {"AcknowledgedMetadataWrite", "MetadataChangeRequested"}


@pytest.mark.parametrize(
    ("spec", "source", "rule", "decision"),
    [
        (
            ELECTION,
            "class Mine(ReplicationControl):\n def elect_leader(self, arguments):\n"
            "  result = super().elect_leader(arguments)\n  return type(result)([], result.response)",
            "AcknowledgedMetadataWrite",
            "LeaderElection.choose_leader",
        ),
        (
            lagging_follower(),
            "class Mine(Partition):\n def _propose(self, isr, maximal):\n"
            "  super()._propose(isr if len(isr) > len(self.isr) else (self.host.node_id,), maximal)",
            "OnlyLaggingReplicasLeave",
            "Partition.isr_without",
        ),
    ],
    ids=["election", "removal"],
)
def test_a_violation_under_a_private_override_names_the_public_decision(spec, source, rule, decision, tmp_path):
    message = messages(run(with_plugin(spec, source, tmp_path)))[rule]
    assert "private override (Mine." in message
    assert f"{decision} instead" in message


def test_a_poll_may_wait_for_a_busy_member():
    busy = at(1000, POLL, 1, times=2, every_ms=500) + at(2500, {**POLL, "busy_us": 29_000_000}, 1)
    result = run(spec_of(4, [], busy, at(3000, POLL, 2, times=50, every_ms=500)))
    late = [one for one in result.events if one.f == "poll" and one.type != "invoke" and one.time_us > 15_000_000]
    assert [one.error for one in late].count("TIMED_OUT") > 10
    assert result.verdict == "valid", messages(result)


_GROUPS = "broker.groups.coordinator:GroupCoordinator"
_JOIN = f"{_GROUPS}.handle_join_group", "messages.JoinGroupResponse"
_BEAT = f"{_GROUPS}.handle_consumer_group_heartbeat", "ConsumerGroupHeartbeatResponse"
_INIT = "broker.transactions.coordinator:TransactionCoordinator.handle_init_producer_id", "InitProducerIdResponse"
CONSUMER_POLL = {**POLL, "protocol": "consumer"}
SHARE_POLL = {"f": "share-poll", "group": "queue", "topics": ["orders"], "answers": ["accept"]}
PIPE = {"f": "txn", "key": "pipe", "output": "orders", "group": "billing", "topics": ["orders"], "asked": False}


def repeating(operation: dict[str, Any], *before: list[dict], properties: dict[str, str] | None = None) -> RunSpec:
    """Client 2 repeats an operation from 3 s on, until long after the recovery period."""
    steps = at(1000, WRITE, times=5), *before, at(3000, operation, 2, times=50, every_ms=500)
    return spec_of(3, ["pause broker 3 at 2s for 10ms"], *steps, properties=properties or {})


def refuses(handler: tuple[str, str], error: str) -> Edit:
    method, response = handler
    return Edit(method, "", f"if self._node.now_us > 2_500_000: return reply.send({response}({error!r}))")


LASTING = {
    "full group": (refuses(_JOIN, "GROUP_MAX_SIZE_REACHED"), POLL),
    "no common assignor": (refuses(_JOIN, "INCONSISTENT_GROUP_PROTOCOL"), POLL),
    "session timeout": (refuses(_JOIN, "INVALID_SESSION_TIMEOUT"), POLL),
    "fenced instance": (refuses(_JOIN, "FENCED_INSTANCE_ID"), {**POLL, "instance": "one"}),
    "retried join": (refuses(_JOIN, "UNKNOWN_MEMBER_ID"), POLL),
    "unreleased instance": (refuses(_BEAT, "UNRELEASED_INSTANCE_ID"), CONSUMER_POLL),
    "transaction timeout": (refuses(_INIT, "INVALID_TRANSACTION_TIMEOUT"), INIT),
    "stale member": (
        Edit(
            "broker.groups.transactional_offsets:TransactionalOffsets.commit_in_transaction",
            "",
            "return then('UNKNOWN_MEMBER_ID', *args)",
        ),
        {**PIPE, "steps": [["poll"], ["offsets"]]},
    ),
    "unanswered heartbeat": (returns("broker.share.membership:ShareMembership.handle_heartbeat", "None"), SHARE_POLL),
}


#: The rule that each breaks, unless the first refusal is a false one already.
RULE_OF = {
    "retried join": "NoLastingFailure",
    "stale member": "NoSpuriousMemberFencing",
    "unanswered heartbeat": "NoLastingFailure",
}


@pytest.mark.parametrize("name", LASTING)
def test_a_refusal_without_its_condition_may_not_last(name):
    mistake, operation = LASTING[name]
    assert not messages(run(repeating(operation)))
    with mistake.applied():
        assert RULE_OF.get(name, "NoFalseRefusal") in messages(run(repeating(operation)))


def beside_another(
    operation: dict[str, Any], first: dict[str, Any], properties: dict[str, str] | None = None
) -> RunSpec:
    return repeating(operation, at(1000, first, 1, times=56, every_ms=500), properties=properties)


LEAVES = {**PIPE, "steps": [["poll"], ["lose-group", "leave"], ["offsets"]]}
STATIC = {**CONSUMER_POLL, "instance": "one"}
REFUSED = {"asked": False}
JUSTIFIED = {
    "member has left": ("UNKNOWN_MEMBER_ID", repeating(LEAVES)),
    "member has left a consumer group": ("UNKNOWN_MEMBER_ID", repeating({**LEAVES, "protocol": "consumer"})),
    "full group": (
        "GROUP_MAX_SIZE_REACHED",
        beside_another(CONSUMER_POLL | REFUSED, CONSUMER_POLL, {"group.consumer.max.size": "1"}),
    ),
    "full share group": (
        "GROUP_MAX_SIZE_REACHED",
        beside_another(SHARE_POLL, SHARE_POLL, {"group.share.max.size": "1"}),
    ),
    "no common assignor": (
        "INCONSISTENT_GROUP_PROTOCOL",
        beside_another({**POLL, **REFUSED, "assignor": "cooperative-sticky"}, {**POLL, "assignor": "range"}),
    ),
    "share group": ("INCONSISTENT_GROUP_PROTOCOL", beside_another({**POLL, **REFUSED, "group": "queue"}, SHARE_POLL)),
    "unreleased instance": ("UNRELEASED_INSTANCE_ID", beside_another(STATIC | REFUSED, STATIC)),
    "fenced instance": (
        "FENCED_INSTANCE_ID",
        beside_another({**POLL, "instance": "one"}, {**POLL, "instance": "one", "restart": "crash"}),
    ),
    "transaction timeout": ("INVALID_TRANSACTION_TIMEOUT", repeating({**INIT, "timeout_us": 1_000_000_000})),
    "timeout of a transaction's producer": (
        "INVALID_TRANSACTION_TIMEOUT",
        repeating({**TXN, **REFUSED, "timeout_us": 1_000_000_000}),
    ),
}


@pytest.mark.parametrize(("error", "spec"), JUSTIFIED.values(), ids=JUSTIFIED)
def test_a_refusal_with_its_condition_may_last(error, spec):
    result = run(spec)
    assert any(one.error == error and one.type != "observe" and one.time_us > 22_000_000 for one in result.events)
    assert "NoLastingFailure" not in messages(result)


def test_a_session_timeout_outside_the_limits_may_be_refused_for_good():
    join = "client.groups.rebalancing_member:RebalancingMember._join_request"
    with Edit(join, "return request", "request.session_timeout_us = 1; return request").applied():
        result = run(repeating(POLL | REFUSED))
    assert [one.error for one in result.events if one.f == "poll"].count("INVALID_SESSION_TIMEOUT") > 40
    assert "NoLastingFailure" not in messages(result)
