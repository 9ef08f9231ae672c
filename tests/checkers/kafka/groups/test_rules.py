"""Each rule holds in a clean run, and fires when one of its events is changed. `tests/bugs` has more that fire."""

from collections.abc import Callable
from copy import deepcopy

import pytest
from small_runs.group_runs import group_run, member
from written.checked_history import broken_rules

from fencepost.checkers.kafka.derived.logs import DerivedFromLogs
from fencepost.checkers.kafka.groups.coordinators import ConsumerGroupStates
from fencepost.checkers.kafka.groups.delivery import Delivery
from fencepost.checkers.kafka.groups.leaves import Leaves
from fencepost.checkers.kafka.groups.ownership import Ownership
from fencepost.checkers.kafka.specification.convergence import Convergence
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import ConsumerEvent

CHECKERS = (ConsumerGroupStates, Ownership, Leaves, Delivery, Convergence, DerivedFromLogs)
CHANGED, REBALANCED = "consumer-group-changed", "consumer-rebalanced"


@pytest.fixture(scope="module")
def run() -> Execution:
    """Consumer 0.1 reads both partitions. Consumer 1.1 takes one, reads a later record of it, and is closed."""
    writes = [
        {
            "at_us": 4_500_000,
            "client": 2,
            "f": "produce",
            "topic": "orders",
            "partition": index,
            "count": 2,
            "acks": -1,
            "idempotent": False,
        }
        for index in range(2)
    ]
    return group_run(
        {"group.protocol": "consumer", "enable.auto.commit": "true"},
        member(1, 0, "subscribe"),
        member(3, 0),
        member(3.1, 1, "subscribe"),
        *writes,
        member(5, 1),
        member(6, 1, "unsubscribe"),
    )


def last(events: list[Event], f: str, **fields) -> Event:
    return [one for one in events if one.f == f and fields.items() <= {**one.value, "type": one.type}.items()][-1]


def shared(events: list[Event]) -> tuple[dict, dict, Event]:
    """Return the old and the new owner in the snapshot in which both have their partition, and that snapshot."""
    event = next(one for one in events if one.f == CHANGED and len(set(one.value["held"].values())) == 2)
    new = event.value["members"][event.value["member"]]
    return next(one for one in event.value["members"].values() if one is not new), new, event


def without(events: list[Event], event: Event) -> None:
    events[event.index] = event._replace(f="ignored")


def handed_over(events: list[Event]) -> list[list]:
    (records,) = last(events, "poll", type="ok").value["records"].values()
    return records


def skip_a_record(events: list[Event]) -> None:
    del handed_over(events)[0]


def commit_for_the_other(events: list[Event]) -> None:
    last(events, "offset-commit-accepted").value["offsets"] = {"orders-0": 1, "orders-1": 1}


TAMPERED: dict[str, tuple[Callable[[list[Event]], object], str]] = {
    "a partition without a target": (lambda events: shared(events)[0]["target"].clear(), "LegalTargetAssignment"),
    "a wrong index": (lambda events: shared(events)[2].value["held"].clear(), "ValidPartitionEpoch"),
    "a stable member that is behind": (lambda events: shared(events)[0].update(epoch=2), "ValidStableGroupState"),
    "a new owner in the old epoch": (lambda events: shared(events)[1].update(epoch=2), "OneOwnerPerEpoch"),
    "a falling epoch": (lambda events: last(events, CHANGED).epochs.update(group_epoch=1), "EpochsMonotone"),
    "an uncommitted epoch": (
        lambda events: last(events, "member-epoch-sent").value.update(end_offset=999),
        "DecidedBeforeUsed",
    ),
    "a row that is not in the log": (
        lambda events: last(events, "derived-state", what="consumer groups").value["rows"].update({"g#group": "e9[]"}),
        "ReplayEqualsMemory",
    ),
    "a commit for another's partition": (commit_for_the_other, "AtMostOnceOwner"),
    "a commit from a stranger": (
        lambda events: last(events, "offset-commit-accepted").value.update(member="x"),
        "CommittedOffsetNeverOverwrittenByStaleGeneration",
    ),
    "no revocation": (
        lambda events: without(events, last(events, REBALANCED, consumer="0.1", how="revoked")),
        "NoDoubleClientAssignment",
    ),
    "an ignored leave": (lambda events: without(events, last(events, "group-member-removed")), "LeaveTakesEffect"),
    "records without an assignment": (
        lambda events: without(events, last(events, REBALANCED, consumer="1.1", how="assigned")),
        "NoRecordAfterRevocation",
    ),
    "a commit past a skipped record": (skip_a_record, "AutoCommitNotAhead"),
    "a hand-over that skips a record": (skip_a_record, "CleanHandOver"),
}


def test_the_clean_run_breaks_no_rule(run):
    assert broken_rules(run.header, run.recorder.events, *CHECKERS) == []


@pytest.mark.parametrize("name", TAMPERED)
def test_a_changed_history_breaks_the_rule(run, name):
    tamper, rule = TAMPERED[name]
    events = [
        deepcopy(one) if one.key in ("g", None) or one.f == "derived-state" else one for one in run.recorder.events
    ]
    tamper(events)
    assert rule in broken_rules(run.header, events, *CHECKERS)


@pytest.mark.parametrize(
    ("awaits_matches", "has_two_owners", "rules"),
    [
        (True, False, set()),
        (False, False, {"LegalTargetAssignment", "ValidStableGroupState"}),
        (True, True, {"LegalTargetAssignment"}),
    ],
)
def test_a_member_keeps_its_former_target_only_until_its_regex_is_resolved(run, awaits_matches, has_two_owners, rules):
    events = [deepcopy(one) if one.f == CHANGED else one for one in run.recorder.events]
    old, new, snapshot = shared(events)
    del snapshot.value["held"][new["assigned"][0]]
    new.update(topics=[], assigned=[], awaits_matches=awaits_matches)
    if has_two_owners:
        new["target"] += old["target"]
    assert set(broken_rules(run.header, events[: snapshot.index + 1], ConsumerGroupStates)) == rules


def test_a_leave_that_is_never_sent_is_reported(run):
    events = list(run.recorder.events)
    without(events, last(events, "consumer-state", state="left"))
    events[-1] = events[-1]._replace(time_us=20_000_000)
    assert "LeaveTakesEffect" in broken_rules(run.header, events, Leaves)


def test_the_rules_of_clients_need_only_their_history(run):
    events = [one for one in run.recorder.events if one.process is not None or one.f == REBALANCED]
    header = {"mode": "kraft", "target": "kafka"}
    assert broken_rules(header, events, Delivery) == []
    events.remove(last(events, REBALANCED, consumer="1.1", how="assigned"))
    assert broken_rules(header, events, Delivery) == ["NoRecordAfterRevocation"]


def test_the_worker_of_a_pipeline_may_own_what_no_other_consumer_owns():
    worker = {**member(1, 1, "txn"), "key": "t", "output": "orders"}
    run = group_run({}, worker, member(4, 0, "subscribe", protocol="consumer"))
    assert broken_rules(run.header, run.recorder.events, Convergence) == []
    without_worker = [one for one in run.recorder.events if one.f != "group-heartbeats"]
    assert broken_rules(run.header, without_worker, Convergence) == ["GroupEventuallyConverges"]


def test_convergence_waits_while_a_second_consumer_keeps_the_first_from_rejoining():
    """The join of consumer 0.2 waits for consumer 0.1, whose application waits for that join."""
    run = group_run(
        {"enable.auto.commit": "true", "max.poll.interval.ms": "300000", "default.api.timeout.ms": "120000"},
        member(1, 0, "subscribe"),
        member(2, 1, "subscribe"),
        member(7.9, 0, "subscribe", second_consumer=True),
    )
    events = run.recorder.events
    assert broken_rules(run.header, events, Convergence) == []
    # In an application of its own, consumer 0.1 would have no reason to wait.
    apart = [
        one._replace(node=run.header["clients"][2]) if isinstance(one, ConsumerEvent) and one.consumer == "0.1" else one
        for one in events
    ]
    assert broken_rules(run.header, apart, Convergence) == ["GroupEventuallyConverges"]
