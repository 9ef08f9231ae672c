"""An administrative fault counts only if the cluster has answered its request, or has carried it out."""

import pytest

from fencepost import RunSpec, run
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, INFO
from fencepost.histories.header import OPERATORS_PROCESS

TOPIC = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2]], "configs": {}, "retry": True}
WORKLOAD = [{"at_us": 300_000, "client": 0, "f": "create-topic", "key": "audit", **TOPIC}]
PREFERRED = {"election_type": "preferred"}
FAULTS = [
    {"kind": "alter-config", "topic": "audit", "setting": "retention.ms=9000000"},
    {"kind": "reassign-partition", "partition": "audit-0", "replicas": [2, 1]},
    {"kind": "elect-leader", "partition": "audit-0", "election": "preferred"},
    {"kind": "add-partition", "topic": "audit"},
    {"kind": "create-topic", "topic": "other"},
    {"kind": "delete-topic", "topic": "audit"},
]


def simulated(mode, faults, operations=()):
    settings, workload = {"auto.leader.rebalance.enable": "false"}, [*WORKLOAD, *operations]
    return run(RunSpec(1, mode, duration_us=12_000_000, properties=settings, workload=workload, faults=faults))


def at_4_s(fault):
    return {**fault, "at_us": 4_000_000, "duration_us": 200_000, "asked": True}


def at_6_s(f, key, **fields):
    return {"at_us": 6_000_000, "client": 0, "f": f, "key": key, **fields}


def without_answers(events):
    return [
        event._replace(type=INFO, error="TIMED_OUT")
        if event.type in COMPLETIONS and (event.process or 0) >= OPERATORS_PROCESS
        else event
        for event in events
    ]


def missed(results):
    return [gap for result in results if result.checker == "asked-faults" for gap in result.gaps]


@pytest.mark.parametrize("mode", ["kraft", "zk", "migration"])
def test_an_answer_or_an_effect_is_enough(mode):
    faults = [
        {**fault, "at_us": 8_000_000 + 500_000 * number, "duration_us": 200_000, "asked": True}
        for number, fault in enumerate(FAULTS)
    ]
    result = simulated(mode, faults)
    assert missed(result.results) == []
    assert missed(run_checkers(result.header, without_answers(result.events))) == []


@pytest.mark.parametrize(
    ("faults", "operations"),
    [
        (
            [at_4_s({"kind": "delete-topic", "topic": "later"})],
            [at_6_s("create-topic", "later", **TOPIC), at_6_s("delete-topic", "later")],
        ),
        (
            [at_4_s({"kind": "create-topic", "topic": "audit"})],
            [at_6_s("delete-topic", "audit"), at_6_s("create-topic", "audit", **TOPIC)],
        ),
        (
            [at_4_s(FAULTS[2])],
            [at_6_s("reassign", "audit-0", replicas=[2, 1]), at_6_s("elect-leader", "audit-0", **PREFERRED)],
        ),
        ([at_4_s(FAULTS[2] | {"election": "unclean"})], [at_6_s("reassign", "audit-0", replicas=[2, 3])]),
        ([at_4_s(FAULTS[2]), "kill 1 at 6s for 4s"], []),
        ([at_4_s(FAULTS[1] | {"replicas": [2, 9]})], [at_6_s("reassign", "audit-0", replicas=[2, 3])]),
    ],
    ids=["deletion", "creation", "election", "unclean election", "failover", "reassignment"],
)
def test_a_change_with_another_cause_is_no_effect(faults, operations):
    result = simulated("kraft", faults, operations)
    assert result.verdict == "unknown"
    assert "and had no effect" in str(missed(result.results))
    assert "got no answer, and had no effect" in str(
        missed(run_checkers(result.header, without_answers(result.events)))
    )


def test_the_controllers_own_election_is_no_effect():
    topic = {**WORKLOAD[0], "assignments": [[2, 3]]}
    faults = ["kill 2 at 2s for 3s", at_4_s(FAULTS[2])]
    settings = {"auto.leader.rebalance.enable": "true", "leader.imbalance.check.interval.seconds": "2"}
    result = run(RunSpec(1, duration_us=12_000_000, properties=settings, workload=[topic], faults=faults))
    leaders = [event.node for event in result.events if isinstance(event, ev.LeaderStart) and event.key == "audit-0"]
    assert leaders == [2, 3, 2]
    assert "got PREFERRED_LEADER_NOT_AVAILABLE, and had no effect" in str(missed(result.results))


@pytest.mark.parametrize("outage", ["kill", "pause"])
@pytest.mark.parametrize("fault", [one for one in FAULTS if "election" not in one], ids=lambda fault: fault["kind"])
def test_a_request_finds_a_live_broker(outage, fault):
    # The operator tries broker 1 first.
    result = simulated("kraft", [f"{outage} 1 at 2s for 9s", at_4_s(fault)])
    _, answer, *_ = (event for event in result.events if (event.process or 0) >= OPERATORS_PROCESS)
    assert answer.type == "ok"
    assert answer.time_us < 11_000_000


def test_a_refusal_of_the_live_broker_ends_the_request():
    result = simulated("zk", ["kill 1 at 2s for 9s", at_4_s(FAULTS[4])])
    assert "got INVALID_REPLICATION_FACTOR, and had no effect" in str(missed(result.results))


def test_a_request_to_brokers_that_are_all_down_is_a_missed_fault():
    kills = [
        {
            "kind": "kill",
            "at_us": 2_000_000,
            "duration_us": 9_000_000,
            "target": {"role": "node", "id": broker},
            "asked": True,
        }
        for broker in (1, 2, 3)
    ]
    result = simulated("kraft", [*kills, {**FAULTS[0], "at_us": 2_500_000, "duration_us": 9_000_000, "asked": True}])
    assert result.verdict == "unknown"
    assert "alter-config at 2.500 s: its request got no answer" in str(missed(result.results))
