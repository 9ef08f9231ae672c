"""What process faults do to a cluster, each against the same run without it."""

import pytest
from small_runs.cluster_under_faults import (
    ACTIVE_CONTROLLER,
    BEGIN_US,
    HEAL_US,
    LEADER,
    LENGTH_US,
    MODES,
    ORDERS,
    PARTITIONS,
    SESSION_US,
    ObservedRun,
    observe,
    spec_with_faults,
)

from fencepost.harness.judging.run import run

#: The time of a failover after a session has expired: a ZooKeeper tick, or a few Raft elections.
_SOON_US = 250_000
_REMAINING = ("kill", "power-loss", "pause", "isolate")


def moved_at_us(observed: ObservedRun, partition: str, former: int | None) -> int | None:
    """Return the time at which another broker became the partition's leader."""
    times = [event.time_us for event in observed.seen("leader-start", partition) if event.node != former]
    return times[0] if times else None


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kind", ["kill", "power-loss", "pause", "shutdown"])
def test_without_the_active_controller_another_one_claims(kind: str, mode: str) -> None:
    observed = observe(mode, {"kind": kind, "target": ACTIVE_CONTROLLER})
    assert not observe(mode).seen("controller-claimed")
    (claim,) = observed.seen("controller-claimed")
    assert claim.node != observed.target
    after_us = claim.time_us - BEGIN_US
    if kind == "shutdown":
        # It resigns or closes its session, so no timeout has to expire.
        assert after_us < observed.config.controller_quorum_fetch_timeout_us // 2
    elif mode == "zk":
        assert SESSION_US // 2 < after_us < SESSION_US + _SOON_US
    else:
        fetch_us = observed.config.controller_quorum_fetch_timeout_us
        assert fetch_us // 2 < after_us < fetch_us + _SOON_US


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kind", ["kill", "power-loss", "pause"])
def test_a_silent_broker_is_fenced_and_another_replica_leads(kind: str, mode: str) -> None:
    observed = observe(mode, {"kind": kind, "target": LEADER})
    assert {broker for _, broker in observed.fenced()} == {observed.target}
    assert not observe(mode).fenced()
    moved_us = moved_at_us(observed, ORDERS, observed.target)
    assert moved_at_us(observe(mode), ORDERS, observed.target) is None
    assert moved_us is not None
    assert SESSION_US // 2 < moved_us - BEGIN_US < SESSION_US + _SOON_US


@pytest.mark.parametrize("mode", MODES)
def test_a_broker_that_resumes_after_a_pause_was_fenced_and_follows(mode: str) -> None:
    observed = observe(mode, {"kind": "pause", "target": LEADER})
    followed = observed.seen("follower-start", ORDERS, observed.target)
    assert not observe(mode).seen("follower-start", ORDERS, observed.target)
    assert followed
    assert followed[0].time_us >= HEAL_US


@pytest.mark.parametrize("mode", MODES)
def test_a_shutdown_moves_the_leadership_before_the_process_ends(mode: str) -> None:
    def order(kind: str) -> tuple[int, int]:
        observed = observe(mode, {"kind": kind, "target": LEADER})
        (stopped,) = observed.seen("node-stopped")
        moved_us = moved_at_us(observed, ORDERS, observed.target)
        assert (stopped.node, stopped.value["how"]) == (observed.target, kind)
        assert moved_us is not None
        return moved_us, stopped.time_us

    moved_us, stopped_us = order("shutdown")
    assert moved_us < stopped_us
    moved_us, stopped_us = order("kill")
    assert moved_us > stopped_us


@pytest.mark.parametrize("mode", MODES)
def test_a_power_loss_loses_unsynced_data_and_a_kill_does_not(mode: str) -> None:
    ends = {}
    for kind in ("kill", "power-loss"):
        observed = observe(mode, {"kind": kind, "target": LEADER})
        written = max(
            event.value["base_offset"] + len(event.value["records"])
            for event in observed.events
            if event.f == "log-append"
            and event.key == ORDERS
            and event.node == observed.target
            and event.time_us <= BEGIN_US
        )
        (opened,) = observed.seen("log-opened", ORDERS, observed.target)
        lost = [
            event
            for event in observed.seen("disk-lost", node=observed.target)
            if str(event.key).startswith(f"{ORDERS}/")
        ]
        ends[kind] = written, opened.value["end_offset"], [event.value["from_offset"] for event in lost]
    written, found, lost_from = ends["kill"]
    assert (found, lost_from) == (written, [])
    written, found, lost_from = ends["power-loss"]
    assert found < written
    assert lost_from == [found]


@pytest.mark.parametrize("mode", MODES)
def test_a_stutter_makes_answers_late(mode: str) -> None:
    period_us = 400_000
    observed = observe(mode, {"kind": "stutter", "period_us": period_us, "target": LEADER})
    late_us = period_us // 16
    assert max(observe(mode).answer_times_us()) < late_us
    # One write waits each time: the client has one under way.
    assert sum(time_us > late_us for time_us in observed.answer_times_us()) == LENGTH_US // period_us
    assert max(observed.answer_times_us()) < period_us


@pytest.mark.parametrize("mode", MODES)
def test_a_broker_in_a_restart_loop_registers_again_and_loses_its_leadership(mode: str) -> None:
    observed = observe(mode, {"kind": "restart-loop", "period_us": 500_000, "target": LEADER})

    def registered(of: ObservedRun) -> list[str]:
        if mode == "zk":
            return [event.value["incarnation_id"] for event in of.seen("broker-registered", node=observed.target)]
        return [
            event.value["incarnation_id"]
            for event in of.seen("broker-registration", broker=observed.target)
            if event.error is None
        ]

    assert registered(observe(mode)) == []
    assert len(registered(observed)) == len(set(registered(observed))) > 1
    assert moved_at_us(observed, ORDERS, observed.target) is not None
    # The loop is faster than the session: the previous incarnation is still registered, so the downtime is longer.
    assert len(observed.seen("node-started", node=observed.target)) > len(registered(observed))


@pytest.mark.parametrize("mode", MODES)
def test_a_rolling_restart_takes_one_broker_after_the_other_and_moves_its_leaderships_first(mode: str) -> None:
    observed = observe(mode, {"kind": "rolling-restart", "period_us": 650_000, "others": "brokers"})
    assert not observe(mode).seen("node-stopped")
    down: list[int | None] = []
    gone: list[int | None] = []
    leaders = observed.leaders_before()
    assert len(set(leaders.values())) == len(PARTITIONS)
    for event in observed.events:
        if event.time_us < BEGIN_US:
            continue
        if event.f == "leader-start" and event.key in leaders:
            leaders[event.key] = event.node
        elif event.f == "node-stopped":
            assert down == []
            assert event.value["how"] == "shutdown"
            assert event.node not in leaders.values()
            down.append(event.node)
        elif event.f == "node-started":
            gone.append(down.pop())
            assert event.node == gone[-1]
    assert (down, len(gone), set(gone)) == ([], 3, {1, 2, 3})


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("kind", _REMAINING)
def test_a_permanently_removed_node_stays_down_and_the_others_recover(kind: str, mode: str) -> None:
    result = run(spec_with_faults(mode, {"kind": kind, "target": LEADER, "remains": True}))
    broken = [violation.message for one in result.results for violation in one.violations]
    assert (result.verdict, broken) == ("valid", [])
    (fault,) = [event for event in result.events if event.f == kind and event.type == "fault"]
    (heal,) = [event for event in result.events if event.f == "heal"]
    (end,) = [event for event in result.events if event.f == "quiet-end"]
    assert heal.value["outside"] == [fault.node]
    nodes = {int(node): state for node, state in end.value["nodes"].items()}
    away = [node for node, state in nodes.items() if not state["running"] or state["paused"]]
    assert away == ([] if kind == "isolate" else [fault.node])
    leaders = {event.key: event.node for event in result.events if event.f == "leader-start"}
    assert fault.node not in [leaders[partition] for partition in PARTITIONS]
    # It has exchanged no messages with the other nodes since.
    assert not [
        event
        for event in result.events
        if event.node == fault.node
        and event.time_us > heal.time_us
        and event.f in ("log-append", "high-watermark", "metadata-applied", "node-resumed", "node-started")
    ]
    last = [event for event in result.events if event.f == "produce" and event.key == ORDERS][-1]
    assert last.type == "ok"
