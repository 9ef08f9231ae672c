"""Faults wait for messages, fsyncs, observations and each other, in a simulated cluster."""

import re
from pathlib import Path
from typing import Any

import pytest

import fencepost.model
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import read_schedule
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.nemesis.core.events import MESSAGES
from fencepost.nemesis.schedule.reading import schedule_from_data, without_dangling

DEPOSE = {"kind": "kill", "name": "first", "at": "500ms", "duration": "1s", "target": "active-controller"}
PAUSE = {"kind": "pause", "duration": "10ms", "target": "here"}


def spec_of(*faults: dict[str, Any]) -> RunSpec:
    spec = RunSpec(seed=1, duration_us=3_000_000, faults=read_schedule(list(faults), "test"), workload=[])
    check_spec(spec, "test", hand_written=True)
    return spec


def history(*faults: dict[str, Any]) -> list[Event]:
    execution = Execution(spec_of(*faults))
    execution.run_until(2_500_000)
    return execution.recorder.events


def first(events: list[Event], f: str, from_us: int = 0) -> Event:
    return next(event for event in events if event.f == f and event.time_us >= from_us)


def test_a_trigger_counts_only_after_the_named_fault() -> None:
    events = history(DEPOSE, {**PAUSE, "at_point": {"point": "observed:controller-claimed", "after": "first"}})
    claimed, pause = first(events, "controller-claimed", 500_000), first(events, "pause")
    assert first(events, "controller-claimed").time_us < 500_000
    assert (pause.time_us, pause.node) == (claimed.time_us, claimed.node)


def test_here_and_peer_are_the_ends_of_a_message() -> None:
    received = {"point": "received:BrokerHeartbeatRequest", "from": "1s"}
    events = history({**PAUSE, "at_point": received}, {**PAUSE, "kind": "kill", "target": "peer", "at_point": received})
    assert first(events, "pause").node == first(events, "controller-claimed").node
    assert first(events, "kill").node in (1, 2, 3)


@pytest.mark.parametrize(("point", "is_lost"), [("syncing:state", True), ("synced:log", False)])
def test_a_power_loss_before_the_end_of_an_fsync_loses_the_write(point: str, is_lost: bool) -> None:
    trigger = {"point": point, "after": "first", "on": "controller"}
    events = history(DEPOSE, {"kind": "power-loss", "duration": "10ms", "target": "here", "at_point": trigger})
    assert first(events, "power-loss").node in (101, 102, 103)
    assert any(event.f == "disk-lost" for event in events) == is_lost


def test_a_fault_can_follow_the_end_of_another() -> None:
    events = history(DEPOSE, {**PAUSE, "at_point": {"point": "fault:ended", "after": "first", "delay": "5ms"}})
    assert (first(events, "pause").time_us, first(events, "pause").node) == (1_505_000, first(events, "kill").node)


def test_a_held_message_arrives_at_its_until_and_other_connections_work() -> None:
    events = history(
        {
            "kind": "hold-message",
            "duration": "2s",
            "at_point": {"point": "sent:BrokerRegistrationRequest", "on": "node 1", "from": "1s"},
            "until": {"point": "observed:metadata-applied", "on": "node 1", "delay": "300ms"},
        },
        {"kind": "shutdown", "at": "1s", "duration": "100ms", "target": "node 1"},
    )
    held, released = first(events, "hold-message"), first(events, "ended-early")
    assert held.value["message"] == "BrokerRegistrationRequest"
    assert 300_000 <= released.time_us - held.time_us < 1_000_000
    assert first(events, "broker-registration", held.time_us).time_us >= released.time_us


def test_rare_messages_are_those_of_an_election_and_not_the_steady_ones() -> None:
    def hit(*others: dict[str, Any]) -> list[str]:
        triggers = [{"point": "sent:rare", "from": "2s", "count": count} for count in range(1, 20)]
        events = history(*others, *({"kind": "hold-message", "duration": "1us", "at_point": one} for one in triggers))
        return [event.value["message"] for event in events if event.f == "hold-message" and event.error is None]

    assert hit() == []
    assert "VoteRequest" in hit({**DEPOSE, "at": "2s"})


def test_what_was_sent_before_a_trigger_counts_is_not_rare() -> None:
    mark = {**PAUSE, "name": "mark", "at": "2s", "duration": "1us", "target": "node 1"}
    events = history(mark, {"kind": "reset-at-message", "at_point": {"point": "sent:rare", "after": "mark"}})
    assert not any(event.f == "reset-at-message" for event in events)


def test_waiting_for_general_points_does_not_change_the_run() -> None:
    waiting = [
        {**PAUSE, "at_point": {"point": point, "count": 10**6}}
        for point in (
            *("sent:RaftFetchRequest", "sent:new", "sent:rare"),
            *("received:VoteRequest", "synced:any", "observed:raft-state"),
        )
    ]
    assert history(DEPOSE, *waiting) == history(DEPOSE)


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ({**PAUSE, "at_point": {"point": "sent:VoteReqest"}}, "is not known; did you mean sent:VoteRequest"),
        ({**PAUSE, "at_point": {"point": "sent:Proposal"}}, "is never reached in KRaft mode"),
        ({**PAUSE, "at_point": {"point": "fault:ended"}}, "give the fault's name as after"),
        (
            {**PAUSE, "at_point": {"point": "synced:log", "after": "none"}},
            "after is 'none', but no fault has that name",
        ),
        ({**PAUSE, "at_point": {"point": "synced:log", "on": "here"}}, "here is not known before"),
        ({**PAUSE, "target": "peer", "at_point": {"point": "synced:log"}}, "peer is the other end of a message"),
        ({"kind": "hold-message", "at": "1s", "duration": "1s"}, "hold-message needs a message"),
        ({**DEPOSE, "until": {"point": "nothing"}}, "until: point 'nothing' is not known"),
        (
            {"kind": "reset", "at": "1s", "target": "broker", "others": "clients", "until": {"point": "synced:log"}},
            "this one has no duration",
        ),
    ],
)
def test_a_wrong_trigger_is_refused(fault: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError, match=message):
        spec_of(fault)


def test_a_fault_that_follows_a_removed_one_gets_a_fixed_time() -> None:
    ended = {"point": "fault:ended", "after": "first", "from": "1s", "delay": "5ms"}
    faults = schedule_from_data(
        spec_of(
            DEPOSE, {**PAUSE, "at_point": ended}, {**PAUSE, "target": "broker", "at_point": ended, "until": ended}
        ).faults
        or [],
        "test",
    )
    [kept] = without_dangling(faults[1:])
    assert (kept.at_us, kept.triggers, kept.target) == (1_005_000, {}, {"role": "broker"})


def test_every_type_of_message_is_a_class_of_the_model() -> None:
    sources = "".join(
        path.read_text(encoding="utf-8")
        for folder in ("protocol", "zookeeper")
        for path in (Path(fencepost.model.__file__).parent / folder).glob("*.py")
    )
    assert set(MESSAGES["migration"]) <= set(re.findall(r"^class (\w+)", sources, re.MULTILINE))
