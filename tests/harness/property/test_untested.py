"""A run that tested nothing is not valid, and what a valid one left untested is a warning."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from suite.plugged_pytest import run_pytest

from fencepost.harness.judging.run import run
from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.strategies import Fault
from fencepost.testing import Call, FencepostWarning, System, exercise

WRITE = {
    "at": "1.5s",
    "client": 0,
    "f": "produce",
    "topic": "orders",
    "partition": 0,
    "count": 1,
    "acks": "all",
    "idempotent": False,
}
TXN = {"at": "2s", "client": 1, "f": "txn", "key": "app"}
WORKER = {**TXN, "group": "copy", "topics": ["orders"], "output": "results"}
DENY = {"at": "1s", "client": 0, "f": "create-acl", "key": "group:g", "principal": "User:*"}
DENY |= {"operation": "ALL", "permission": "DENY"}
POLL = {"at": "2s", "client": 1, "f": "poll", "group": "g", "topics": ["orders"]}
#: A share group begins at the end of the log, so only the early one gets the record.
EARLY_SHARE = {"at": "1s", "times": 8, "every": "500ms", "client": 1, "f": "share-poll", "topics": ["orders"]}
EARLY_SHARE |= {"group": "early"}
LATE_SHARE = {**EARLY_SHARE, "at": "4s", "client": 0, "group": "late"}


@pytest.mark.parametrize(
    ("workload", "words"),
    [
        ([{**WRITE, "partition": 5}], "no produce of the workload succeeded"),
        ([WORKER], "committed no output"),
        ([WRITE, DENY, POLL], "no poll of the workload succeeded"),
        ([{**TXN, "steps": [["send", "orders", 5]]}], "no transaction of the workload wrote"),
        ([EARLY_SHARE, {**WRITE, "at": "3s"}, LATE_SHARE], "share group late received no record"),
    ],
)
def test_operations_that_test_nothing_are_unknown(cluster, workload, words):
    done = cluster.run([], workload)
    assert (bool(done), done.verdict) == (False, "unknown")
    assert words in repr(done)


@pytest.mark.parametrize(
    "workload",
    [
        [WRITE, WORKER],
        [WRITE, {**POLL, "times": 3}],
        [{**WRITE, "partition": 5, "asked": False}],
        [EARLY_SHARE, {**WRITE, "at": "3s"}, {**LATE_SHARE, "asked": False}],
        [{**TXN, "steps": [["send", "orders", 0], ["pause", "50ms"]], "end": "abort"}],
    ],
)
def test_operations_that_test_something_pass_without_a_warning(cluster, workload):
    assert cluster.run([], workload)


@pytest.mark.parametrize(
    ("faults", "more", "words"),
    [
        ([], [{**WRITE, "partition": 5}], "every produce to orders-5 failed"),
        ([], [{**POLL, "topics": ["order"]}], "no poll returned a record"),
        (
            [
                Fault(
                    "pause",
                    at="2s",
                    duration="100ms",
                    target="broker",
                    until={"point": "broker.appended", "count": 999},
                )
            ],
            [],
            "never reached its until point broker.appended",
        ),
    ],
)
def test_a_note_is_a_warning(cluster, faults, more, words):
    with pytest.warns(FencepostWarning, match=words):
        assert cluster.run(faults, [WRITE, *more])


def test_writes_after_the_heal_are_a_warning(cluster):
    with pytest.warns(FencepostWarning, match="no record was exposed to a fault"):
        assert cluster.run([Fault("pause", at="2s", duration="100ms", target="broker")], [{**WRITE, "at": "5s"}])


def test_a_recording_is_true_only_after_its_check():
    class Cell(System):
        value = None

        def invoke(self, client, f, argument):
            self.value = self.value if f == "read" else argument
            return self.value

    recording = exercise(Cell(), [[Call(0, "write", 1)], [Call(0, "read")]])
    with pytest.raises(TypeError, match="assert_linearizable"):
        bool(recording)
    assert recording.assert_linearizable("register")


def test_an_until_that_is_reached_has_no_note(cluster):
    assert cluster.run(
        [Fault("pause", at="1.4s", duration="1s", target="active-controller", until={"point": "broker.appended"})],
        [WRITE],
    )


def test_a_text_is_not_a_list_of_topics(cluster):
    with pytest.raises(InputError, match="topics is 'orders'; it must be a list"):
        cluster.run([], [{**POLL, "topics": "orders"}])


def test_a_spec_in_which_no_write_succeeded_is_unknown():
    topic = {
        "at": "0.5s",
        "client": 0,
        "f": "create-topic",
        "key": "orders",
        "partitions": 1,
        "replication_factor": 3,
        "configs": {},
        "retry": True,
    }
    result = run(RunSpec(1, duration_us=2_000_000, faults=[], workload=[topic, {**WRITE, "partition": 5}]))
    assert "no write succeeded" in result.evidence.reasons[0]


def test_a_lost_write_with_weak_acks_is_an_expected_loss(cluster):
    faults = [
        Fault("cut-roles", at="1.4s", duration="2s", target="leader orders-0", others="brokers"),
        Fault("kill", at="1.6s", duration="2s", target="leader orders-0"),
    ]
    writes = [{**WRITE, "at": "1s"}, {**WRITE, "acks": 1}]
    with pytest.warns(FencepostWarning, match="by design: 1 record: "):
        assert cluster.run(faults, writes)
    assert ClusterUnderTest(replace(cluster.spec, excuses=False)).run(faults, writes).rules == ["NoAckedRecordLost"]


TESTS = """
import pytest
from hypothesis import given, settings, strategies as st
from fencepost.testing import ClusterMachine

@settings(max_examples=2)
@given(st.integers(5, 9))
def test_missing(cluster, partition): cluster.run([], [{**WRITE, "partition": partition}]).assert_valid()

@settings(max_examples=2)
@given(st.integers(0, 1))
def test_misspelt(cluster, client):
    cluster.run([], [{"at": "2s", "client": client, "f": "delete-topic", "key": "ordres"}]).assert_valid()

class Short(ClusterMachine):
    def teardown(self):
        super().teardown()
        print("injected", len(self._faults))

TestShort = Short.TestCase
TestShort.settings = settings(max_examples=1, stateful_step_count=1)
"""


@pytest.mark.soak
def test_the_examples_of_a_hypothesis_test_are_added_up(tmp_path: Path):
    output = run_pytest(tmp_path, f"WRITE = {WRITE}\n{TESTS}", "-vs", "-W", "default::UserWarning").stdout
    assert re.findall(r"FAILED \S+::(\w+)", output) == ["test_missing", "test_misspelt"], output
    assert "injected 1" in output


UNREAD = """
import pytest

@pytest.mark.parametrize("client", [0, 1])
def test_discards(cluster, client):
    cluster.run([], [WRITE if client else TXN])

def test_reads_all_but_the_verdict(cluster):
    run = cluster.run([], [TXN])
    assert run.events and repr(run) and not run.rules and not run.notes

def test_reads(cluster):
    assert cluster.run([], [TXN]).result.verdict == "unknown"

def test_takes_the_verdict_for_true(cluster):
    assert cluster.run([], [TXN]).verdict

@pytest.fixture(scope="class")
def shared(cluster):
    return cluster.run([], [TXN])

class TestNobodyReads:
    def test_first(self, shared): pass
    def test_last(self, shared): pass

class TestTheLastReads:
    def test_first(self, shared): pass
    def test_last(self, shared): assert not shared

@pytest.fixture
def own(cluster):
    return cluster.run([], [TXN])

def test_ignores_its_fixture(own): pass
"""


def test_a_run_that_is_not_valid_fails_the_test_that_discards_it(tmp_path: Path):
    output = run_pytest(tmp_path, f"WRITE = {WRITE}\nTXN = {WORKER}\n{UNREAD}").stdout
    failed = ["test_discards[seed0-0]", "test_reads_all_but_the_verdict[seed0]"]
    failed += ["test_takes_the_verdict_for_true[seed0]", "test_ignores_its_fixture[seed0]"]
    assert re.findall(r"FAILED \S+::(\S+)", output) == failed, output
    assert re.findall(r"ERROR \S+.py::(\S+)", output) == ["TestNobodyReads::test_last[seed0]"]
    assert "did not look at this run" in output
