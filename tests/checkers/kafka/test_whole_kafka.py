"""The simulation's rules on histories of whole Kafka. Each edit is one that the rules of real time do not see.

The histories are of `fencepost real kafka --virtual-time --rate 10 --clients 2`. On 4.2.0, the active controller is
paused, and a leader loses power. On ZooKeeper, the controller is paused and replaced while a broker restarts.
"""

import lzma
from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from fencepost.checkers.core.claims import ClaimKind, ClaimOutcome, checks_by_rule
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.invariants import STATEMENTS
from fencepost.checkers.kafka.black_box.services import Services
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.recovery.committed_state import CommittedRecovery
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.registry import CHECKERS, REAL_KAFKA_RULES, WHOLE_KAFKA_RULES
from fencepost.checkers.suite.settlement import conclude
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.history import History, read_history
from fencepost.histories.partition_names import index_of, key_of

Events = Sequence[Event]
OF_REAL_TIME = [checker for checker in CHECKERS if HistorySource.REAL_KAFKA in checker.targets]
CONTROLLER, FENCING, METADATA = ClaimKind.SINGLE_CONTROLLER, ClaimKind.EPOCH_FENCING, ClaimKind.METADATA_CONSISTENCY
RECORDS, OFFSETS = ClaimKind.ACKNOWLEDGED_RECORDS, ClaimKind.COMMITTED_OFFSETS


@cache
def recorded(mode: str) -> History:
    with TemporaryDirectory() as folder:
        path = Path(folder, "history.jsonl")
        path.write_bytes(lzma.decompress(Path(__file__).with_name(f"whole_kafka_{mode}.jsonl.xz").read_bytes()))
        return read_history(path)


def checked(mode: str, events: Events) -> Conclusion:
    header = recorded(mode).header
    return conclude(header, events, run_checkers(header, events))


def last[E: Event](events: Events, kind: type[E], fits: Callable[[E], object] = bool) -> E:
    return next(event for event in reversed(events) if isinstance(event, kind) and fits(event))


def replaced(events: Events, old: Event, **fields: Any) -> Events:
    return [old._replace(**fields) if event is old else event for event in events]


def inserted(events: Events, before: Event, new: Event) -> Events:
    joined = [*events[: before.index], new._replace(time_us=before.time_us), *events[before.index :]]
    return [event._replace(index=index) for index, event in enumerate(joined)]


def deposed_controller_grants(events: Events) -> Events:
    deposed = last(events, ev.ControllerRenounced).node
    response = last(events, ev.ControllerResponse, lambda one: one.error is None)
    request = last(events, ev.ControllerRequest, lambda one: one.request == response.request)
    return replaced(replaced(events, request, node=deposed), response, node=deposed)


def zookeeper_takes_a_stale_write(events: Events) -> Events:
    first = last(events, ev.ControllerClaimed, lambda claim: claim.controller_epoch == 1)
    return replaced(events, last(events, ev.MetadataWrite), node=first.node, epochs=first.epochs)


def stale_request_is_obeyed(events: Events) -> Events:
    refusal = last(events, ev.RequestFenced)
    value = {"message": refusal.request, "from": refusal.from_, "kind": "leader epoch", "effect": "accepted"}
    epochs = {"message_epoch": 0, "seen_epoch": 1}
    return replaced(events, refusal, f="stale-obeyed", error=None, value={**value, "seen_in": None}, epochs=epochs)


def new_leader_lacks_records(topic: str) -> Callable[[Events], Events]:
    def edit(events: Events) -> Events:
        start = last(events, ev.LeaderStart, lambda one: one.key.startswith(topic) and one.end_offset > 1)
        before = events[: start.index]
        value = {"topic_id": start.topic_id, "end_offset": 0, "high_watermark": 0, "old_end_offset": start.end_offset}
        truncation = Event(0, 0, start.type, "log-truncate", None, start.node, start.key, value, None, start.epochs)
        # What the replica does later would contradict the truncation.
        later = [
            one for one in events[start.index + 1 :] if not isinstance(one, ev.ReplicaEvent) or one.key != start.key
        ]
        return inserted([*before, start, *later], start, truncation)

    return edit


def voters_commit_different_batches(events: Events) -> Events:
    leader = last(events, ev.RaftHighWatermark).node
    append = last(events, ev.RaftAppend, lambda one: one.node == leader and one.base_offset == 0)
    (base, epoch, _, count), *others = append.entries
    return replaced(events, append, value={**append.value, "entries": [[base, epoch, "other", count], *others]})


def topic_is_created_twice(events: Events) -> Events:
    applied = last(events, ev.MetadataApplied, lambda one: one.records[-1][1].startswith("Partition"))
    again = [applied.records[-1][0], "TopicRecord", {"name": "__consumer_offsets", "topic_id": "another"}]
    return replaced(events, applied, value={**applied.value, "records": [*applied.records[:-1], again]})


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_all_four_invariants_hold_and_were_tried(mode: str) -> None:
    history = recorded(mode)
    conclusion = checked(mode, history.events)
    claims = {claim.kind: claim for claim in conclusion.claims}
    assert conclusion.verdict == "valid"
    assert {claims[kind].outcome for kind in (CONTROLLER, FENCING, RECORDS, OFFSETS, METADATA)} == {ClaimOutcome.HELD}
    assert claims[FENCING].stale_requests["controller"]
    assert not [name for name, statement in STATEMENTS.items() if any(statement(history.header, history.events))]


def test_only_the_rules_with_enough_evidence_count() -> None:
    counted = {rule for mode in ("kraft", "zk") for rule in checks_by_rule(checked(mode, recorded(mode).events).claims)}
    assert counted <= WHOLE_KAFKA_RULES
    assert len(counted - REAL_KAFKA_RULES) > 25
    assert "StrongIsr" in counted
    assert "WeakIsr" not in counted  # although they have one checker


@pytest.mark.parametrize(
    ("mode", "edit", "invariant", "rule"),
    [
        ("kraft", deposed_controller_grants, CONTROLLER, "SingleControllerPerEpoch"),
        ("zk", zookeeper_takes_a_stale_write, CONTROLLER, "NoSplitBrain"),
        ("zk", zookeeper_takes_a_stale_write, FENCING, "ZkWriteFencing"),
        ("kraft", stale_request_is_obeyed, FENCING, "NoStaleAuthority"),
        ("kraft", new_leader_lacks_records("orders"), RECORDS, "LeaderCompleteness"),
        ("kraft", new_leader_lacks_records("__consumer_offsets"), OFFSETS, "LeaderCompleteness"),
        ("kraft", voters_commit_different_batches, METADATA, "ConsistentCommittedData"),
        ("zk", topic_is_created_twice, METADATA, "TopicIdConsistency"),
    ],
)
def test_an_edit_breaks_its_invariant(
    mode: str, edit: Callable[[Events], Events], invariant: ClaimKind, rule: str
) -> None:
    history = recorded(mode)
    events = edit(history.events)
    (claim,) = (claim for claim in checked(mode, events).claims if claim.kind == invariant)
    assert claim.refuted_by[rule] or claim.rules[rule].violated
    assert not [one for result in run_checkers(history.header, events, OF_REAL_TIME) for one in result.violations]


def test_a_lost_record_names_the_leader_that_started_without_it() -> None:
    events = new_leader_lacks_records("orders")(recorded("kraft").events)
    start = events[last(events, ev.LogTruncate).index + 1]
    read = last(events, ev.FinalRead, lambda one: (one.key, one.type) == (start.key, OK))
    events = replaced(events, read, value={**read.value, "records": read.value["records"][1:]})
    found = (one for result in run_checkers(recorded("kraft").header, events) for one in result.violations)
    (loss,) = (one for one in found if one.rule == "NoAckedRecordLost")
    assert isinstance(start, ev.LeaderStart)
    assert start.index in loss.events


@pytest.mark.parametrize(("flush_messages", "is_violated"), [("1", True), (None, False)])
def test_a_power_loss_may_take_only_what_need_not_be_synced(flush_messages: str | None, is_violated: bool) -> None:
    history = recorded("kraft")
    own = {} if flush_messages is None else {"log.flush.interval.messages": flush_messages}
    header = {**history.header, "properties": {**history.header.properties, **own}}
    broken = {one.rule for result in run_checkers(header, history.events) for one in result.violations}
    assert ("SyncedRecordsSurvive" in broken) is is_violated


def ending_with(mode: str, kind: str, fields: dict[str, Any], is_overdue: bool, outside: Sequence[int] = ()) -> Events:
    """Return the history with one more committed record, and an end before or after that of the recovery period.

    outside: the nodes with a permanent fault. Before that record, they leave their ISRs.
    """
    events = recorded(mode).events
    applied, heal, end = last(events, ev.MetadataApplied), last(events, ev.Heal), last(events, ev.QuietEnd)
    metadata, changes = MetadataView(recorded(mode).header), []
    for event in events:
        metadata.feed(event)
    for name, partition in metadata.partitions.items() if outside else ():
        isr = [node for node in partition.isr if node not in outside] or list(partition.isr)
        state = {"topic_id": partition.topic_id, "partition": index_of(key_of(name)), "isr": isr, "leader": isr[0]}
        changes.append(("PartitionChangeRecord", state))
    records = [[offset, *one] for offset, one in enumerate([*changes, (kind, fields)], applied.end_offset)]
    more = applied._replace(value={**applied.value, "end_offset": records[-1][0] + 1, "records": records})
    events = inserted(replaced(events, heal, value={**heal.value, "outside": outside}), end, more)
    end_us = heal.time_us + heal.quiet_us - (not is_overdue)
    return replaced(events, last(events, ev.QuietEnd), time_us=end_us)


def recovery(mode: str, events: Events) -> tuple[list[str], bool]:
    """Return the rules that the committed metadata breaks, and whether it leaves the recovery open."""
    (result,) = run_checkers(recorded(mode).header, events, [CommittedRecovery])
    return [one.rule for one in result.violations], any(claim.gaps for claim in result.claims)


@pytest.mark.parametrize(("mode", "rule"), [("kraft", "EventuallyUnfenced"), ("zk", "LiveBrokerEventuallyRegistered")])
def test_a_broker_may_stay_fenced_only_after_a_permanent_fault(mode: str, rule: str) -> None:
    fencing = mode, "BrokerRegistrationChangeRecord", {"broker_id": 2, "fenced": True}
    assert recovery(mode, ending_with(*fencing, is_overdue=True)) == ([rule], False)
    assert recovery(mode, ending_with(*fencing, is_overdue=False)) == ([], True)
    assert recovery(mode, ending_with(*fencing, is_overdue=True, outside=[2])) == ([], False)


@pytest.mark.parametrize(("after_us", "is_overdue"), [(10_000_000, True), (9_999_999, False)])
def test_a_complete_reassignment_must_end_within_ten_seconds(after_us: int, is_overdue: bool) -> None:
    written = last(recorded("kraft").events, ev.LogAppend, lambda one: one.key == "orders-0")
    moving = {"topic_id": written.topic_id, "partition": 0, "leader": -2, "isr": [1, 2, 3], "adding_replicas": [3]}
    events = ending_with("kraft", "PartitionChangeRecord", moving, is_overdue=False)
    since_us = max(last(events, ev.MetadataApplied).time_us, last(events, ev.Heal).time_us)
    events = replaced(events, last(events, ev.QuietEnd), time_us=since_us + after_us)
    assert recovery("kraft", events) == (["ReassignmentEnds"] * is_overdue, not is_overdue)


@pytest.mark.parametrize("is_overdue", [True, False])
def test_the_quorum_needs_a_leader_in_the_end(is_overdue: bool) -> None:
    events = ending_with("kraft", "NoOpRecord", {}, is_overdue=is_overdue)
    assert recovery("kraft", events) == ([], False)
    leading = last(events, ev.RaftState, lambda one: one.state == "leader")
    events = replaced(events, leading, value={**leading.value, "state": "unattached", "leader": None})
    assert recovery("kraft", events) == (["EventuallyLeaderElected"] * is_overdue, not is_overdue)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize(("outside", "is_violated"), [([], True), ([3], True), ([2], False)])
def test_a_partition_may_lack_a_leader_only_if_its_isr_has_failed(
    mode: str, outside: list[int], is_violated: bool
) -> None:
    written = last(recorded(mode).events, ev.LogAppend, lambda one: one.key == "orders-0")
    offline = {"topic_id": written.topic_id, "partition": 0, "leader": -1, "isr": [2], "eligible_leader_replicas": []}
    events = ending_with(mode, "PartitionChangeRecord", offline, is_overdue=True, outside=outside)
    assert recovery(mode, events) == (["IsrEventuallyConverges"] * is_violated, False)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize(
    ("leader", "isr", "is_violated"), [(2, [2, 3], True), (3, [2, 3], True), (3, [1, 3], False), (2, [2], False)]
)
def test_a_partition_may_depend_on_a_failed_broker_only_if_no_other_can_lead(
    mode: str, leader: int, isr: list[int], is_violated: bool
) -> None:
    written = last(recorded(mode).events, ev.LogAppend, lambda one: one.key == "orders-0")
    state = {"topic_id": written.topic_id, "partition": 0, "leader": leader, "isr": isr, "eligible_leader_replicas": []}
    events = ending_with(mode, "PartitionChangeRecord", state, is_overdue=True, outside=[2])
    assert recovery(mode, events) == (["IsrEventuallyConverges"] * is_violated, False)


def test_a_partition_may_not_keep_an_unregistered_leader() -> None:
    events = ending_with("kraft", "UnregisterBrokerRecord", {"broker_id": 2, "broker_epoch": 0}, is_overdue=True)
    assert set(recovery("kraft", events)[0]) == {"IsrEventuallyConverges"}


@pytest.mark.parametrize("is_leader", [True, False])
def test_a_controller_with_a_permanent_fault_does_not_count_as_the_leader(is_leader: bool) -> None:
    leader = last(recorded("kraft").events, ev.RaftState, lambda one: one.state == "leader").node
    failed = next(node for node in recorded("kraft").header.controllers if (node == leader) == is_leader)
    events = ending_with("kraft", "NoOpRecord", {}, is_overdue=True, outside=[failed])
    assert recovery("kraft", events) == (["EventuallyLeaderElected"] * is_leader, False)


@pytest.mark.parametrize(("outside", "is_violated"), [([], True), ([3], True), ([2], False)])
def test_reads_may_fail_only_if_the_partition_waits_for_a_failed_broker(outside: list[int], is_violated: bool) -> None:
    written = last(recorded("kraft").events, ev.LogAppend, lambda one: one.key == "orders-0")
    offline = {"topic_id": written.topic_id, "partition": 0, "leader": -1, "isr": [2], "eligible_leader_replicas": []}
    events = ending_with("kraft", "PartitionChangeRecord", offline, is_overdue=True, outside=outside)
    failure = {"type": FAIL, "error": "TIMED_OUT", "time_us": events[-1].time_us}
    is_read = [isinstance(one, ev.FinalRead) and (one.key, one.type) == ("orders-0", OK) for one in events]
    events = [one._replace(**failure) if is_edited else one for one, is_edited in zip(events, is_read, strict=True)]
    (result,) = run_checkers(recorded("kraft").header, events, [Services])
    assert [one.rule for one in result.violations] == ["EventuallyReadable"] * is_violated


def test_a_leader_of_the_quorum_counts_only_once_it_has_committed() -> None:
    events = ending_with("kraft", "NoOpRecord", {}, is_overdue=True)
    leading = last(events, ev.RaftState, lambda one: one.state == "leader")
    elected_again = leading._replace(epochs={"leader_epoch": leading.leader_epoch + 1})
    events = inserted(events, last(events, ev.QuietEnd), elected_again)
    assert recovery("kraft", events) == (["EventuallyLeaderElected"], False)
