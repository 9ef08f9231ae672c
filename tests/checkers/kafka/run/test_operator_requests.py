"""An administrative fault counts only if the cluster has answered its request, or has carried it out."""

import pytest

from fencepost import RunSpec, run
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import INFO, OK
from fencepost.histories.header import OPERATORS_PROCESS

TOPIC = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2]], "configs": {}, "retry": True}
WORKLOAD = [{"at_us": 300_000, "client": 0, "f": "create-topic", "key": "audit", **TOPIC}]
FAULTS = [
    {"kind": "alter-config", "topic": "audit", "setting": "retention.ms=9000000"},
    {"kind": "reassign-partition", "partition": "audit-0", "replicas": [2, 1]},
    {"kind": "elect-leader", "partition": "audit-0", "election": "preferred"},
    {"kind": "add-partition", "topic": "audit"},
    {"kind": "create-topic", "topic": "other"},
    {"kind": "delete-topic", "topic": "audit"},
]


def simulated(mode, faults):
    settings = {"auto.leader.rebalance.enable": "false"}
    return run(RunSpec(1, mode, duration_us=12_000_000, properties=settings, workload=WORKLOAD, faults=faults))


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
    unanswered = [
        event._replace(type=INFO, error="TIMED_OUT")
        if event.type == OK and event.process >= OPERATORS_PROCESS
        else event
        for event in result.events
    ]
    assert missed(run_checkers(result.header, unanswered)) == []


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
