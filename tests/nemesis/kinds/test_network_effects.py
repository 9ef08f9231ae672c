"""What network faults do to a cluster, each against the same run without it."""

import pytest
from small_runs.cluster_under_faults import (
    ACTIVE_CONTROLLER,
    BEGIN_US,
    FOLLOWER,
    HEAL_US,
    LAG_US,
    LEADER,
    MODES,
    ORDERS,
    PARTITIONS,
    SESSION_US,
    ObservedRun,
    observe,
)

#: The time of a failover after its timeout, and of the messages in flight when the fault began.
_SOON_US, _UNDER_WAY_US = 250_000, 5_000
_LATENCY_US = 100_000
_KEEPERS = {"kraft": "controllers", "zk": "zookeepers"}
_QUORUM = {"kraft": {101, 102, 103}, "zk": {201, 202, 203}}
_QUORUM_LEADER = {"kraft": ACTIVE_CONTROLLER, "zk": {"role": "zookeeper-leader"}}
_BROKERS = {1, 2, 3}


def reached(observed: ObservedRun, node: int | None) -> set[int]:
    """Return the servers that the node could reach while the links were cut, including itself."""
    return {other for other in observed.servers if [node, other] not in observed.fault.value["links"]}


def quorum_changes(observed: ObservedRun, mode: str, state: str) -> list[int | None]:
    """Return the quorum members that entered the state during the fault."""
    f = {"kraft": "raft-state", "zk": "zk-state"}[mode]
    return [
        event.node for event in observed.seen(f, state=state) if event.node in _QUORUM[mode] and event.time_us < HEAL_US
    ]


def answered(observed: ObservedRun, partition: str, leader: int | None) -> int:
    """Return the number of writes that the leader acknowledged during the fault, except those already in flight."""
    return sum(
        BEGIN_US + _UNDER_WAY_US < event.time_us < HEAL_US
        for event in observed.seen("produce-answered", partition, leader)
    )


# --- one node ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("mode", MODES)
def test_an_isolated_active_controller_is_replaced_and_steps_down(mode: str) -> None:
    observed = observe(mode, {"kind": "isolate", "target": ACTIVE_CONTROLLER})
    assert not observe(mode).seen("controller-claimed")
    (claim,) = observed.seen("controller-claimed")
    assert claim.node != observed.target
    silence_us = SESSION_US if mode == "zk" else observed.config.controller_quorum_fetch_timeout_us
    assert silence_us // 2 < claim.time_us - BEGIN_US < silence_us + _SOON_US
    # A Raft leader resigns without fetches from a majority. In ZooKeeper mode the controller learns it from the
    # ensemble.
    (renounced,) = observed.seen("controller-renounced", node=observed.target)
    assert (renounced.time_us < HEAL_US) == (mode == "kraft")


@pytest.mark.parametrize("direction", ["in", "out"])
def test_a_raft_leader_that_hears_nothing_or_is_not_heard_resigns_by_itself(direction: str) -> None:
    observed = observe("kraft", {"kind": "one-way", "direction": direction, "target": ACTIVE_CONTROLLER})
    (claim,) = observed.seen("controller-claimed")
    (renounced,) = observed.seen("controller-renounced", node=observed.target)
    assert claim.node != observed.target
    assert renounced.time_us < HEAL_US
    # A node that cannot send soon receives nothing either, because new connections to it fail.
    assert observed.seen("raft-state", node=observed.target, state="resigned")
    assert not observe("kraft").seen("controller-renounced")


@pytest.mark.parametrize("mode", MODES)
def test_a_leader_that_hears_nothing_gets_no_writes_and_one_that_is_not_heard_cannot_answer(mode: str) -> None:
    appended = {}
    for direction in ("in", "out"):
        observed = observe(mode, {"kind": "one-way", "direction": direction, "target": LEADER})
        appended[direction] = [
            event
            for event in observed.seen("log-append", ORDERS, observed.target, role="leader")
            if event.time_us < HEAL_US
        ]
        # The lost request is retransmitted after the heal, so its client still waits.
        assert bool(observed.in_doubt()) == (direction == "out")
        assert not [
            end
            for _, end in observed.writes()
            if end.type == "ok" and end.time_us < HEAL_US and end.epochs == {"leader_epoch": 0}
        ]
    assert appended["in"] == []
    assert appended["out"]
    assert not observe(mode).in_doubt()


@pytest.mark.parametrize("mode", MODES)
def test_a_broker_that_is_not_heard_loses_its_session_and_its_leadership(mode: str) -> None:
    observed = observe(mode, {"kind": "one-way", "direction": "out", "target": LEADER})
    assert [broker for _, broker in observed.fenced()] == [observed.target]
    assert not observe(mode).fenced()
    led = observed.seen("leader-start", ORDERS)[0]
    assert led.node != observed.target
    assert SESSION_US // 2 < led.time_us - BEGIN_US < SESSION_US + _SOON_US


@pytest.mark.parametrize("mode", MODES)
def test_a_follower_that_hears_nothing_leaves_the_isr(mode: str) -> None:
    observed = observe(mode, {"kind": "one-way", "direction": "in", "target": FOLLOWER})
    assert observed.target in [replica for time_us, replica in observed.out_of_isr(ORDERS) if time_us < HEAL_US]
    assert not observe(mode).out_of_isr(ORDERS)


# --- one node and others ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("mode", MODES)
def test_a_broker_cut_off_from_the_quorum_is_fenced_and_leaves_the_isr(mode: str) -> None:
    observed = observe(mode, {"kind": "cut-roles", "others": _KEEPERS[mode], "target": LEADER})
    assert {broker for time_us, broker in observed.fenced() if time_us < HEAL_US} == {observed.target}
    assert not observe(mode).fenced()
    led = observed.seen("leader-start", ORDERS)[0]
    assert led.node != observed.target
    assert observed.target not in led.value["isr"]
    assert SESSION_US // 2 < led.time_us - BEGIN_US < SESSION_US + _SOON_US


@pytest.mark.parametrize("mode", MODES)
def test_a_follower_cut_off_from_its_leader_leaves_only_that_isr(mode: str) -> None:
    observed = observe(mode, {"kind": "link", "draws": 3, "other": FOLLOWER, "target": LEADER})
    (cut_off,) = _BROKERS & {end for link in observed.fault.value["links"] for end in link} - {observed.target}
    (bystander,) = _BROKERS - {observed.target, cut_off}
    led = {leader: partition for partition, leader in observed.leaders_before().items()}
    out = observed.out_of_isr(ORDERS)
    assert {replica for _, replica in out} == {cut_off}
    assert LAG_US // 2 < out[0][0] - BEGIN_US < 2 * LAG_US
    assert not observed.out_of_isr(led[bystander])
    assert not observed.fenced()
    assert not observe(mode).out_of_isr(ORDERS)


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize(("fields", "ways"), [({}, 2), ({"direction": "in"}, 1), ({"direction": "out"}, 1)])
def test_over_a_slow_link_each_answer_takes_the_latency_longer(mode: str, fields: dict[str, str], ways: int) -> None:
    observed = observe(
        mode, {"kind": "slow", "others": "clients", "latency_us": _LATENCY_US, "target": LEADER, **fields}
    )
    longest_us = max(observe(mode).answer_times_us())
    assert observed.answer_times_us()
    assert all(
        ways * _LATENCY_US <= time_us <= ways * _LATENCY_US + 2 * longest_us for time_us in observed.answer_times_us()
    )
    other = next(partition for partition in PARTITIONS if partition != ORDERS)
    assert max(observed.answer_times_us(other)) < _LATENCY_US


@pytest.mark.parametrize("mode", MODES)
def test_a_reset_makes_an_applied_write_indeterminate_and_the_client_reconnects(mode: str) -> None:
    # Between the leader's append and its answer.
    observed = observe(
        mode, {"kind": "reset", "others": "clients", "target": LEADER, "at_us": BEGIN_US + 500, "duration_us": 0}
    )
    assert not observe(mode).in_doubt()
    (doubtful,) = observed.in_doubt()
    assert (doubtful.error, doubtful.time_us) == ("DISCONNECTED", observed.fault.time_us)
    assert observed.seen("log-append", ORDERS, observed.target)[0].value["records"] == doubtful.value["records"]
    assert len(observed.answer_times_us()) == len(observe(mode).answer_times_us()) - 1
    other = next(partition for partition in PARTITIONS if partition != ORDERS)
    assert not observed.in_doubt(other)


# --- everybody --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("mode", MODES)
def test_the_half_without_the_quorum_is_fenced_and_its_writes_stop(mode: str) -> None:
    observed = observe(mode, {"kind": "halves", "draws": 2})
    (inside,) = {
        frozenset(reached(observed, node))
        for node in _QUORUM[mode]
        if len(reached(observed, node) & _QUORUM[mode]) == 2
    }
    cut_off = _BROKERS - inside
    assert 0 < len(cut_off) < len(_BROKERS)
    assert {broker for time_us, broker in observed.fenced() if time_us < HEAL_US} == cut_off
    leaders = observed.leaders_before()
    for partition in PARTITIONS:
        if leaders[partition] in cut_off:
            assert observed.seen("leader-start", partition)[0].node in inside
            assert answered(observe(mode), partition, leaders[partition]) > 0
            assert answered(observed, partition, leaders[partition]) == 0


def test_on_a_ring_the_quorum_keeps_its_leader_and_brokers_that_cannot_reach_it_are_fenced() -> None:
    observed = observe("kraft", {"kind": "majorities-ring", "draws": 5})
    sights = [reached(observed, node) for node in observed.servers]
    assert len({frozenset(sight) for sight in sights}) == len(observed.servers)
    assert {len(sight) for sight in sights} == {4}
    (leader,) = [event.node for event in observed.events if event.f == "controller-claimed"]
    blind = _BROKERS - reached(observed, leader)
    assert blind
    assert {broker for time_us, broker in observed.fenced() if time_us < HEAL_US} == blind
    assert not observe("kraft").fenced()


def test_on_a_ring_every_broker_finds_a_server_of_the_ensemble() -> None:
    observed = observe("zk", {"kind": "majorities-ring", "draws": 1})
    assert any(_QUORUM["zk"] - reached(observed, broker) for broker in _BROKERS)
    assert not observed.fenced()
    assert quorum_changes(observed, "zk", "leading") == []


@pytest.mark.parametrize("mode", MODES)
def test_over_a_bridge_one_leader_is_agreed_upon_but_the_halves_do_not_replicate(mode: str) -> None:
    observed = observe(mode, {"kind": "bridge", "draws": 2, "target": _QUORUM_LEADER[mode]})
    assert all(observed.target in reached(observed, node) for node in observed.servers)
    before_heal = [(time_us, broker) for time_us, broker in observed.fenced() if time_us < HEAL_US]
    assert (before_heal, observed.seen("controller-claimed")) == ([], [])
    assert quorum_changes(observed, mode, {"kraft": "leader", "zk": "leading"}[mode]) == []
    # Without the bridge brokers are fenced.
    assert observe(mode, {"kind": "halves", "draws": 2}).fenced()
    apart = [
        (partition, leader)
        for partition, leader in observed.leaders_before().items()
        if not reached(observed, leader) >= _BROKERS
    ]
    assert apart
    for partition, leader in apart:
        assert {replica for _, replica in observed.out_of_isr(partition)} == _BROKERS - reached(observed, leader)
        assert not observe(mode).out_of_isr(partition)
