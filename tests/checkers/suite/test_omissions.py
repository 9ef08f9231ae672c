"""A mistake in Fencepost that loses events, header fields or a checker's work must not leave a run VALID.

`stays_valid.toml` lists the exceptions, each with its reason. `recorded/` has the histories that no seed can repeat.
"""

import lzma
import tomllib
from functools import cache
from pathlib import Path

import pytest
from mistakes.sabotage import Run, verdict
from suite.soak_cases import soak_after

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK
from fencepost.histories.header import Header
from fencepost.histories.history import read_history

HERE = Path(__file__).parent
SPECS = {
    "kraft": RunSpec(3, duration_us=3_000_000),
    "transactions": RunSpec(7, duration_us=6_000_000, draws_cluster=True),
    "zk": RunSpec(3, mode="zk", duration_us=5_000_000),
    "migration": RunSpec(1, mode="migration", duration_us=10_000_000),
}
REASONS = tomllib.loads((HERE / "stays_valid.toml").read_text())


@cache
def simulated(name: str) -> Run:
    result = run(SPECS[name])
    return Run(result.header, result.events)


@pytest.mark.parametrize("name", soak_after(1, SPECS))
def test_a_simulated_run(name: str) -> None:
    unlisted = simulated(name).unnoticed() - REASONS["simulation"].keys()
    assert not unlisted, ", ".join(sorted(unlisted))


@pytest.mark.parametrize("name", soak_after(3, ["real-kafka", "real-zookeeper", "application", "client"]))
def test_a_recorded_run(name: str, tmp_path: Path) -> None:
    (path := tmp_path / "history.jsonl").write_bytes(lzma.decompress((HERE / f"recorded/{name}.jsonl.xz").read_bytes()))
    history = read_history(path)
    of_cluster = REASONS["simulation"] if history.header.target is None else {}
    unnoticed = Run(history.header, history.events).unnoticed() - of_cluster.keys()
    assert unnoticed == REASONS[name].keys(), ", ".join(sorted(unnoticed))


@pytest.mark.parametrize("f", ["final-read", "final-offsets"])
def test_one_announced_final_read_is_missing_or_refused(f: str) -> None:
    valid = simulated("kraft")
    key = next(event.key for event in valid.events if event.f == f)
    never_begun = Run(valid.header.updated(Header(begun_operations={})), valid.events)
    assert never_begun.without_events(lambda event: False) == "valid"
    assert never_begun.without_events(lambda event: (event.f, event.key) == (f, key)) == "unknown"
    refused = [
        one._replace(type=FAIL, value=None, error="INVALID_REQUEST")
        if (one.f, one.key, one.type) == (f, key, OK)
        else one
        for one in valid.events
    ]
    assert verdict(valid.header, refused) != "valid"


def _final_reads(valid: Run) -> list[ev.FinalRead]:
    return [one for one in valid.events if isinstance(one, ev.FinalRead) and one.type == OK and one.records]


def test_one_isolation_level_does_not_make_up_for_the_other() -> None:
    valid = simulated("transactions")
    reads = _final_reads(valid)
    assert valid.with_fields(reads[0]) == "valid"
    both = [read for read in reads if read.key == "orders-0"]
    assert len({read.isolation_level for read in both}) == 2
    for read in both:
        assert valid.with_fields(read, records=[]) != "valid"


def test_weak_acks_do_not_explain_the_absence_of_a_record_that_the_log_has_kept() -> None:
    valid = simulated("kraft")
    produces = [one for one in valid.events if isinstance(one, ev.Produce) and one.type == OK]
    weak = {record for one in produces if one.acks == 1 for record in one.records}
    read = next(read for read in _final_reads(valid) if read.records[0][1] in weak)
    assert valid.with_fields(read, records=read.records[1:]) == "unknown"


def test_a_stable_offset_does_not_limit_a_read_of_uncommitted_records() -> None:
    valid = simulated("kraft")
    assert valid.with_fields(_final_reads(valid)[0], records=[], stable_offset=0) == "unknown"


def test_a_partition_that_the_workload_never_meant_to_read_is_waived() -> None:
    valid = simulated("kraft")
    key, *others = valid.header.final_reads
    unread = Run(valid.header.updated(Header(begun_operations={}, final_reads=others)), valid.events)
    assert unread.without_events(lambda event: (event.f, event.key) == ("final-read", key)) == "valid"


def test_records_are_read_that_nobody_sent() -> None:
    valid = simulated("kraft")
    uncounted = Run(valid.header.updated(Header(begun_operations={})), valid.events)
    assert uncounted.without_events(lambda event: (event.f, event.key) == ("produce", "orders-0")) == "unknown"
