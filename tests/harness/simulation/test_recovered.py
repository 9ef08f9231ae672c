"""A recovered cluster has its services tested at once. Any other cluster gets the whole recovery period."""

from collections.abc import Callable
from copy import deepcopy
from typing import Any

import pytest

from fencepost import RunSpec, run
from fencepost.harness.simulation.recovered import has_recovered
from fencepost.harness.spec.generators.clients import brought_forward, without_load
from fencepost.histories.workload import Op

SECOND = 1_000_000
KILL = {"kind": "kill", "at_us": 3 * SECOND, "duration_us": SECOND, "target": {"role": "node", "id": 2}}


@pytest.fixture(scope="module", params=["kraft", "zk"])
def state(request: pytest.FixtureRequest) -> dict[str, Any]:
    result = run(RunSpec(seed=1, mode=request.param, duration_us=5 * SECOND, faults=[KILL]))
    assert result.verdict == "valid"
    state: dict[str, Any] = result.events[-1].value
    return state


def test_a_healthy_cluster_has_recovered(state: dict[str, Any]) -> None:
    assert has_recovered(state)


def _led(state: dict[str, Any]) -> dict[str, Any]:
    return next(
        partition
        for node in state["nodes"].values()
        if "broker" in node
        for partition in node["broker"]["partitions"].values()
        if partition["role"] == "leader" and len(partition["isr"]) > 1
    )


def _controller(state: dict[str, Any]) -> dict[str, Any]:
    return next(node["controller"] for node in state["nodes"].values() if node.get("controller", {}).get("active"))


def _quorum(state: dict[str, Any]) -> dict[str, Any]:
    return next(
        found
        for node in state["nodes"].values()
        if (found := node.get("zookeeper") or node.get("raft")) and found["state"] in ("leader", "leading")
    )


WRONG: dict[str, Callable[[dict[str, Any]], object]] = {
    "a server is down": lambda state: state["nodes"]["1"].update(running=False),
    "a server is paused": lambda state: state["nodes"]["1"].update(paused=True),
    "a broker is starting": lambda state: state["nodes"]["1"]["broker"].update(state="STARTING"),
    "nobody leads the quorum": lambda state: _quorum(state).update(state="candidate"),
    "nobody controls": lambda state: _controller(state).update(active=False),
    "a replica is not in the ISR": lambda state: _led(state)["isr"].pop(),
    "something is not committed": lambda state: _led(state).update(high_watermark=-1),
    "a partition has no leader": lambda state: _led(state).update(role="follower"),
    "a group is joined": lambda state: state["nodes"]["1"]["broker"]["groups"].update(
        billing={"state": "PreparingRebalance"}
    ),
}


@pytest.mark.parametrize("wrong", WRONG)
def test_any_defect_means_that_it_has_not_recovered(state: dict[str, Any], wrong: str) -> None:
    other = deepcopy(state)
    WRONG[wrong](other)
    assert not has_recovered(other)


def test_a_permanently_removed_node_is_ignored(state: dict[str, Any]) -> None:
    other = deepcopy(state)
    other["nodes"]["1"]["running"] = False
    assert not has_recovered(other, [1]), "it is still in the ISRs"
    led_by_1 = [
        name for name, partition in other["nodes"]["1"]["broker"]["partitions"].items() if partition["role"] == "leader"
    ]
    for node in other["nodes"].values():
        partitions = node.get("broker", {}).get("partitions", {})
        for name in led_by_1:
            partitions.pop(name, None)
        for partition in partitions.values():
            partition["isr"] = partition["maximal_isr"] = [broker for broker in partition["isr"] if broker != 1]
    assert other["nodes"]["2"]["broker"]["partitions"]
    assert has_recovered(other, [1])
    assert not has_recovered(other)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_only_an_unrecovered_cluster_gets_the_whole_period(mode: str) -> None:
    lost = {**KILL, "remains": True, "duration_us": 0}
    length_us = {}
    for name, properties, fault in (("sound", {}, KILL), ("lacks", {"min.insync.replicas": "3"}, lost)):
        result = run(RunSpec(seed=1, mode=mode, duration_us=5 * SECOND, faults=[fault], topic_config=properties))
        assert result.verdict == "valid"
        length_us[name] = result.end_us
        quiet_us = next(event for event in result.events if event.f == "heal").value["quiet_us"]
        assert any(event.f == "recovered" for event in result.events) == (name == "sound")
        assert (result.end_us < 5 * SECOND + quiet_us) == (name == "sound")


def _operation(at_us: int, quiet: str | None = None, **more: Any) -> Op:
    return Op("poll", at_us=at_us, quiet=quiet, **more)


def test_services_follow_each_other_at_once() -> None:
    late = [
        _operation(250),
        _operation(50_000_000, "service"),
        _operation(50_000_010, "service"),
        _operation(90_000_000, "service"),
    ]
    assert brought_forward([late], now_us=200, pause_us=2 * SECOND) == [
        [_operation(200, "service"), _operation(210, "service"), _operation(250), _operation(2 * SECOND, "service")]
    ]


def test_a_service_test_may_shorten_the_pause_before_it() -> None:
    late = [
        _operation(50 * SECOND, "service"),
        _operation(60 * SECOND, "service", pause_us=SECOND),
        _operation(70 * SECOND, "service", pause_us=5 * SECOND),
    ]
    others = [_operation(60 * SECOND, "service")]
    moved = brought_forward([late, others], now_us=0, pause_us=2 * SECOND)
    assert [[test.at_us for test in tests] for tests in moved] == [[0, SECOND, 3 * SECOND], [SECOND]]


def test_overdue_operations_are_dropped_when_the_load_ends() -> None:
    """Required operations stay, such as the deletion of a denial."""
    remaining = [
        _operation(100),
        _operation(110, retry=True),
        _operation(250, "load"),
        _operation(300),
        _operation(400, "service"),
    ]
    assert without_load(remaining, 200) == [remaining[1], *remaining[3:]]
    assert without_load(remaining, 0) == [*remaining[:2], *remaining[3:]]


def test_a_client_that_timeouts_have_delayed_still_makes_its_final_read() -> None:
    orders = {"client": 0, "topic": "orders", "partition": 0}
    topic = {"key": "orders", "partitions": 1, "replication_factor": 1, "configs": {}, "retry": True}
    workload = [
        {"at_us": SECOND // 2, "client": 0, "f": "create-topic", **topic},
        *[{"at_us": 3 * SECOND, "f": "produce", "count": 1, "acks": -1, "idempotent": False, **orders}] * 40,
        {"at_us": 4 * SECOND, "f": "final-read", **orders},
    ]
    lost = {"kind": "kill", "at_us": 2 * SECOND, "target": {"role": "leader", "partition": "orders-0"}, "remains": True}
    result = run(RunSpec(seed=1, duration_us=4 * SECOND, faults=[lost], workload=workload))
    invoked = [event.f for event in result.events if event.type == "invoke"]
    assert invoked.count("produce") < 40
    assert invoked[-1] == "final-read"
