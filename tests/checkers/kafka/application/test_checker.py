"""The rules about an application, on written histories. A record is a letter, which is also its hash and its id.

A capital letter is the same record with another timestamp.
"""

from typing import Any

import pytest
from checked_history import result_of

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.application.checker import Application
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.recorder import Recorder

HOST = 1001


class Run:
    def __init__(self) -> None:
        self.recorder = Recorder()
        self.logs: dict[str, list[list[Any]]] = {}
        self.ends: dict[str, int] = {}
        self.first_event = 0

    def ask(self, f: str, key: str, type_: str = OK, connection: int = 1, results: Any = (), **value: Any) -> None:
        value |= {"instance": 0, "connection": connection, "client_id": "app", "broker": 1}
        self.recorder.client(0, INVOKE, f, 0, key, value)
        self.recorder.client(0, type_, f, 0, key, {**value, **dict(results)})

    def produce(
        self, records: str, type_: str = OK, state: str | None = "committed", *, to: str = "out-0", acks: int = -1,
        producer: list[int] | None = None, transactional: bool = False, offset: int | None = None, connection: int = 1,
    ) -> "Run":
        """Send a batch. state: its state in the final log, or None if it is not there."""
        name, end = f"b{len(self.recorder.events)}", self.ends.setdefault(to, 0)
        results = {"base_offset": None if not acks else end if offset is None else offset}
        self.ask("app-produce", to, type_, connection, results, batch=name, count=len(records), acks=acks,
                 producer=producer or ([7, 0, end] if transactional else None),
                 transactional_id="t" if transactional else None)
        ids = [None if one == "?" else one.lower() for one in records]
        self.recorder.observe(0, "app-records", None, to, {
            "batch": name, "hashes": [*records], "ids": ids, "bodies": [] if "in-0" in self.logs else ids}, None, None)
        self.logs.setdefault(to, [])
        if state is not None:
            self.logs[to].append([name, end, state])
            self.ends[to] += len(records)
        return self

    def commit(self, offset: int, group: str = "g", transactional: bool = False) -> "Run":
        self.ask("app-commit", group, offsets={"in-0": offset}, producer=[7, 0] if transactional else None)
        return self

    def end(self, commit: bool, type_: str = OK) -> "Run":
        self.ask("app-end-transaction", "t", type_, producer=[7, 0], commit=commit)
        return self

    def fetch(self) -> "Run":
        self.ask("app-fetch", "in-0", offset=0, batches=[["b0", 0, self.ends["in-0"]]])
        return self

    def kill(self) -> "Run":
        self.recorder.observe(0, "node-stopped", HOST, None, {"reason": "kill"}, None, None)
        return self

    def end_setup(self) -> "Run":
        self.first_event = len(self.recorder.events)
        return self

    def check(self, allow: tuple[str, ...] = (), gaps: tuple[str, ...] = (), **log: Any) -> Result:
        for partition, batches in self.logs.items():
            self.recorder.observe(0, "app-log", 1, partition, {
                "start_offset": 0, "end_offset": self.ends[partition], "is_compacted": False, "batches": batches, **log,
            }, None, None)
        self.recorder.fault(0, "quiet-end", None, {"nodes": {}})
        header = {"requested_faults": [0], "application": {
            "pipelines": [["in", "out"]] * ("in-0" in self.logs), "allow": allow, "gaps": gaps, "hosts": [HOST],
            "first_event": self.first_event}}
        return result_of(header, self.recorder.events, Application)


def pipeline(inputs: str = "abc") -> Run:
    return Run().produce(inputs, to="in-0").fetch()


@pytest.mark.parametrize(("run", "rule", "words"), [
    (Run().produce("ab", state=None, acks=1).produce("c"), "NoLostWrite", "lost 2 acknowledged records"),
    (Run().produce("a", state=None, acks=0), "NoLostWrite", "uses acks=0"),
    (Run().produce("a").produce("a", state=None), "NoLostWrite", "the cluster lost them"),
    (Run().produce("a", state="aborted", transactional=True).end(True), "NoLostWrite", "lost 1"),
    (Run().produce("ab", INFO).produce("abc"), "NoDuplicateWrite", "2 records twice, the first at offsets 0 and 2"),
    (Run().produce("a", INFO, producer=[1, 0, 0]).produce("a", producer=[1, 1, 0]), "NoDuplicateWrite", "epoch"),
    (Run().produce("a", FAIL, None).produce("b").produce("a"), "NoReorderedWrite", "offset 1 was sent before"),
    (pipeline().produce("ac").commit(3), "NoSkippedInput", "its output was never sent"),
    (pipeline().produce("ac"), "NoSkippedInput", "offset 1 of in-0"),
    (pipeline().produce("a").produce("bc", INFO, None).commit(3), "NoSkippedInput", "sent but not acknowledged"),
    (pipeline().produce("a", state="aborted", transactional=True).end(False).produce("bc").commit(3), "NoSkippedInput",
     "Seek to the committed"),
    (Run().produce("ab", to="in-0").produce("b").commit(2), "NoSkippedInput", "auto.offset.reset=earliest"),
    (pipeline().produce("ab").fetch().produce("Bc").commit(3), "NoRepeatedInput", "not committed before a crash"),
    (pipeline().produce("ab").produce("Bc").commit(3), "NoRepeatedInput", "read it once"),
    (pipeline().produce("ab", INFO).produce("Bc").commit(3), "NoRepeatedInput", "again after an error"),
    (pipeline().produce("a?").commit(3), "NoSkippedInput", "skipped"),
    (Run().produce("a", INFO).produce("Ab", to="out-1"), "NoDuplicateWrite", "the application sent them again"),
    (Run().produce("ab").kill().produce("ABc"), "NoDuplicateWrite", "after its restart"),
    (Run().produce("a", FAIL, None).produce("b", connection=2).produce("a", connection=2), "NoReorderedWrite", "1 rec"),
])
def test_damage_is_reported_with_its_cause(run: Run, rule: str, words: str) -> None:
    (violation,) = run.check().violations
    assert violation.rule == rule
    assert words in violation.message


@pytest.mark.parametrize("run", [
    Run().produce("aa").produce("a"),
    Run().produce("a", INFO, None).produce("a").produce("b", INFO),
    Run().produce("a", INFO, producer=[1, 0, 0]).produce("a", state=None, producer=[1, 0, 0], offset=0).produce("a"),
    Run().produce("a", producer=[1, 0, 0]).produce("a", state=None, producer=[1, 0, 0], offset=0),
    Run().produce("a", FAIL, None).produce("b", connection=2).produce("a"),
    Run().produce("a", state="aborted", transactional=True).end(False).produce("a", transactional=True).end(True),
    Run().produce("a", state="aborted", transactional=True).end(True, INFO).produce("b"),
    Run().produce("ab").produce("A"), Run().produce("a", INFO).produce("A"), Run().produce("ab").kill().produce("c"),
    Run().produce("a", INFO).produce("Ab").produce("B"), Run().produce("ab").end_setup().kill().produce("AB"),
    Run().produce("a", INFO, None, transactional=True).produce("b", INFO, None, transactional=True).end(False)
    .produce("b", transactional=True).produce("a", transactional=True).end(True),
    pipeline().produce("cab").commit(3),
    pipeline().produce("a", state="aborted", transactional=True).commit(9, transactional=True).end(False)
    .produce("abc"),
])
def test_correct_applications_are_valid(run: Run) -> None:
    assert run.check().verdict == "valid"


@pytest.mark.parametrize(("run", "words"), [
    (Run(), "nothing to check"), (Run().produce("a", INFO), "nothing to check"),
    (Run().produce("a").end_setup(), "nothing to check"), (Run().produce("a", acks=0), "acks=0"),
    (Run().produce("a", state="aborted", transactional=True).end(False), "nothing to check"),
    (pipeline().produce("???").commit(3), "without an id"), (pipeline().produce("abx").commit(3), "check the key"),
    (Run().produce("ab", to="in-0"), "auto.offset.reset"),
    (pipeline().produce("a").commit(1), "had not processed 2 records"),
    (pipeline().produce("a").commit(1).commit(3, "verifier"), "had not processed 2 records"),
    (pipeline().produce("xyz").commit(3), "check the key"), (pipeline("a?").produce("a").commit(2), "without an id"),
    (pipeline("aAb").produce("ab").commit(3), "have the same id"),
    (pipeline().produce("abcx").commit(3), "belong to no committed record")])
def test_what_proves_nothing_is_unknown(run: Run, words: str) -> None:
    result = run.check()
    assert result.verdict == "unknown"
    assert words in " ".join(result.gaps)


@pytest.mark.parametrize("log", [{"start_offset": 1, "end_offset": 2}, {"is_compacted": True, "end_offset": 2}])
def test_deleted_and_compacted_records_are_not_lost(log: dict[str, Any]) -> None:
    assert Run().produce("a", state=None).check(**log).verdict == "valid"


def test_allowed_damage_is_a_note_and_other_damage_still_counts() -> None:
    def run() -> Run:
        return Run().produce("a", INFO).produce("a")

    allowed = run().check(allow=("duplicates",))
    assert (allowed.verdict, allowed.notes[0][:8]) == ("valid", "allowed:")
    assert run().check(allow=("losses",)).verdict == "invalid"


def test_records_that_the_producer_gave_up_are_a_note() -> None:
    result = Run().produce("ab", INFO, None).produce("Bc").check()
    assert (result.verdict, result.notes[0][:22]) == ("valid", "out lacks 1 record for")
    assert not Run().produce("a", INFO, None).produce("a").check().notes


def test_the_gaps_of_the_harness_are_kept() -> None:
    assert Run().produce("a").check(gaps=("the command failed",)).gaps == ["the command failed"]
