"""The timeline gives the same state at an event, whether it is asked during the run or afterwards."""

from typing import Any

import pytest

from fencepost import RunSpec, run
from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

KEY = "orders-0"


class History(Recorder):
    def add(self, f: str, node: int, key: str | None = None, epoch: int = 0, **value: Any) -> int:
        epochs = dict.fromkeys(("leader_epoch", "controller_epoch", "current_epoch"), epoch)
        self.observe(1_000 * len(self.events), f, node, key, {"topic_id": "t", **value}, None, epochs)
        return len(self.events) - 1

    def leads(self, node: int, epoch: int = 0, **value: Any) -> int:
        return self.add("leader-start", node, KEY, epoch, isr=[1, 2], end_offset=0, high_watermark=0, **value)

    def timeline(self, **header: Any) -> Timeline:
        return Timeline.of(Header.of(header), self.events)


@pytest.fixture
def history() -> History:
    return History()


def test_roles_end_with_the_process_but_not_with_a_pause(history: History) -> None:
    history.leads(1)
    history.add("controller-claimed", 1)
    history.add("consumer-rebalanced", 1, "billing", consumer="a", member="a", how="assigned", partitions=[KEY])
    paused, _, restarted = (history.add(f, 1) for f in ("node-paused", "node-stopped", "node-started"))
    timeline = history.timeline()

    def roles(index: int) -> tuple[Any, ...]:
        return (
            timeline.replicas(KEY).at(index)[1].role,
            timeline.controller.at(index).node,
            [*timeline.consumers.at(index)],
        )

    assert roles(restarted) == ("", None, [])
    assert roles(paused) == ("leader", 1, ["a"])
    assert [timeline.node(1).at(index).runs for index in (0, paused, paused + 1, restarted)] == [
        True,
        False,
        False,
        True,
    ]


def test_a_base_class_selects_the_events_of_its_subclasses(history: History) -> None:
    history.leads(1)
    history.add("node-stopped", 1)
    history.add("log-opened", 1, KEY)
    assert [event.index for event in history.timeline().all(ev.LogPosition, ev.LeaderStart)] == [0, 2]


def test_stale_metadata_of_a_real_broker_gives_a_dead_one_no_role(history: History) -> None:
    history.add("node-stopped", 1)
    history.add("leader-seen", 1, KEY, 3, isr=[1, 2], replicas=[1, 2])
    history.add("leader-seen", 2, KEY, 2, isr=[2], replicas=[1, 2])
    assert [replica.role for replica in history.timeline().replicas(KEY).now.values()] == ["", "follower"]


def test_an_earlier_log_stays_as_it_was_after_a_truncation(history: History) -> None:
    history.leads(1)
    history.add("log-append", 1, KEY, base_offset=0, records=["a", "b"])
    committed = history.add("high-watermark", 1, KEY, role="leader", high_watermark=2)
    history.add("log-truncate", 1, KEY, end_offset=1, high_watermark=2)
    history.add("log-append", 1, KEY, 1, base_offset=1, records=["c"])
    logs = history.timeline().logs(KEY)
    assert [log.at(1).record for log in (logs.now.of(1), logs.at(committed).of(1), logs.now.committed)] == [
        "c",
        "b",
        "b",
    ]
    assert (logs.now.of(1).high_watermark, logs.now.of(1).differs_from(logs.now.committed)) == (1, 1)


def test_a_fault_ends_after_its_duration_at_its_until_or_at_the_heal(history: History) -> None:
    for number, fields in enumerate(({"duration_us": 5}, {"duration_us": 50}, {"duration_us": 50}, {"remains": True})):
        history.fault(10, "isolate", 1, {"fault": number, "nodes": [1], **fields})
    history.fault(20, "ended-early", None, {"ended": 1})
    history.fault(30, "heal", None, {})
    timeline = history.timeline()
    assert list(map(timeline.fault_end_us, timeline.faults)) == [15, 20, 30, None]


def test_the_ensemble_has_no_leader_once_that_has_stopped(history: History) -> None:
    history.add("zk-state", 201, state="leading")
    history.add("zk-session-attached", 202, session=7)
    history.add("broker-registered", 1, session=7)
    stop, timeline = history.add("node-stopped", 201), history.timeline()
    assert (timeline.zookeeper_leader(stop), timeline.zookeeper_leader()) == (201, None)
    assert (timeline.zookeeper_server(1), timeline.zookeeper_server(2)) == (202, None)


@pytest.mark.parametrize("mode", ["kraft", "zk", "migration"])
def test_at_every_change_of_a_role_it_agrees_with_the_state_that_the_rules_read(mode: str) -> None:
    result = run(RunSpec(seed=3, mode=mode, duration_us=8_000_000))
    header, is_merged = result.header, mode == "migration"
    afterwards = Timeline(header, MergedMetadataLog(header) if is_merged else None)
    afterwards.take_all(result.events)
    live, compared = SharedState(header, Policy(header)), 0
    for event in filter(None, map(MergedMetadataLog(header), result.events) if is_merged else result.events):
        for _, take in live.updates(event):
            take(event)
        if not isinstance(event, ev.LeaderStart | ev.FollowerStart | ev.NodeStopped):
            continue
        for key, partition in live.ledger.named.items():
            replicas, logs = afterwards.replicas(key).at(event.index), afterwards.logs(key).at(event.index)
            assert replicas == live.timeline.replicas(key).now
            if partition.topic_id in live.metadata.removed:
                continue
            leaders = {node: one.isr for node, one in partition.leaders.items() if one.running}
            # A broker may still lead a deleted topic of this name.
            own = {
                node: one for node, one in replicas.items() if one.leads and one.start.topic_id == partition.topic_id
            }
            assert {node: one.isr for node, one in own.items()} == leaders
            assert all(logs.of(node).end == log.end for node, log in partition.replicas.items())
            assert afterwards.metadata.at(event.index).partitions.get(key) == live.metadata.partitions.get(
                partition.name
            )
            compared += 1
    assert compared > 100
