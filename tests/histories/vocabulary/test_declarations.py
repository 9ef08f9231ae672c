"""The declarations of events agree with what is recorded, and give typed access to it."""

import pickle

import pytest
from oracles.declared_fields import differences
from suite.locations import FORMAT_1

from fencepost import RunSpec, read_history, run
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import FAULT, OBSERVE, Event
from fencepost.histories.vocabulary import DiskLost, Heal, Injected, LogAppend, NodePaused, RaftFetch, RequestFenced

STORED = sorted(FORMAT_1.parent.rglob("history.jsonl"))


@pytest.mark.parametrize("path", STORED, ids=lambda path: path.parent.name)
def test_stored_histories_have_the_declared_fields(path):
    assert differences(read_history(path).events) == []


@pytest.mark.parametrize(
    "settings", [{"mode": "kraft"}, {"mode": "zk"}, {"mode": "migration"}, {"workload_kind": "transactions"}], ids=str
)
def test_runs_record_the_declared_fields(settings):
    assert differences(run(RunSpec(seed=1, draws_cluster=True, **settings)).events) == []


def test_each_kind_of_difference_is_found():
    events = [
        Event(0, 0, OBSERVE, "raft-fetch", value={"replica": "1", "voter": 1}),
        Event(1, 0, OBSERVE, "raft-fetched", node=1),
    ]
    assert differences(events) == [
        "raft-fetch: it has no node",
        "raft-fetch: leader_epoch is missing",
        "raft-fetch: replica has another type: '1'",
        "raft-fetch: voter is not declared",
        "raft-fetched: it is not declared",
    ]


def test_a_missing_field_is_an_error_unless_it_has_a_default():
    lost = Event(0, 0, OBSERVE, "disk-lost", value={"damaged": True})
    assert isinstance(lost, DiskLost)
    assert (lost.damaged, lost.wiped) == (True, False)
    fetch = Event(0, 0, OBSERVE, "raft-fetch", value={})
    for event, name in ((lost, "from_offset"), (fetch, "replica"), (fetch, "leader_epoch")):
        with pytest.raises(KeyError, match=name):
            getattr(event, name)


def test_epochs_and_reserved_names_are_attributes():
    event = Event(0, 0, OBSERVE, "request-fenced", value={"from": 2}, epochs={"broker_epoch": 7})
    assert isinstance(event, RequestFenced)
    assert (event.from_, event.broker_epoch, event.controller_epoch) == (2, 7, None)


def test_a_real_batch_has_numbered_records():
    event = Event(0, 0, OBSERVE, "log-append", value={"records": ["b1"], "count": 2})
    assert isinstance(event, LogAppend)
    assert event.records == ("b1#0", "b1#1")


def test_the_class_follows_the_name_however_the_event_is_made():
    event = Event(0, 0, OBSERVE, "raft-fetch")
    assert type(pickle.loads(pickle.dumps(event))) is RaftFetch
    assert type(event._replace(f="node-paused")) is NodePaused
    assert type(event._replace(f="unknown")) is Event
    assert [type(Event(0, 0, FAULT, f)) for f in ("heal", "kill", "reassign")] == [Heal, Injected, Injected]


@pytest.mark.parametrize(("f", "field"), [("log-append", "base_offset"), ("raft-state", "state"), ("produce", "acks")])
def test_a_history_that_lacks_a_field_is_not_checked_completely(f, field):
    history = read_history(FORMAT_1 / "kraft-1" / "history.jsonl")
    damaged = [
        event._replace(value={name: one for name, one in event.value.items() if name != field})
        if event.f == f
        else event
        for event in history.events
    ]
    assert not any(result.crashed for result in run_checkers(history.header, history.events))
    assert any(field in gap for result in run_checkers(history.header, damaged) for gap in result.gaps)
