"""An option that the workload cannot use is refused."""

import json

import pytest
from suite.command_line import spec_of

from fencepost.harness.options.option_effects import bug_notes
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError

WRITE = {
    "at_us": 1_000_000,
    "client": 0,
    "f": "produce",
    "topic": "orders",
    "partition": 0,
    "count": 1,
    "acks": -1,
    "idempotent": True,
}
POLL = {"at_us": 1_000_000, "client": 0, "f": "poll", "group": "billing", "topics": ["orders"]}
TXN = {"at_us": 1_000_000, "client": 0, "f": "txn", "key": "app", "steps": [["send", "orders", 0]]}


@pytest.mark.parametrize("option", [("--transaction-version", "1"), ("--producer-property", "transactional.id=pay")])
def test_the_plain_workload_refuses_options_of_transactions(option):
    with pytest.raises(InputError, match="--workload plain has no transactions"):
        spec_of("--workload", "plain", *option)


def test_the_plain_workload_reports_the_transactional_id_of_a_file(tmp_path, capsys):
    file = tmp_path / "producer.properties"
    file.write_text("transactional.id=pay")
    assert uses_transactions(spec_of("--producer-properties", file).spec)
    assert "has no effect" not in capsys.readouterr().err
    assert not uses_transactions(spec_of("--producer-properties", file, "--workload", "plain").spec)
    assert "line 1: transactional.id has no effect" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("option", "operation", "words"),
    [
        (("--transaction-version", "1"), TXN, "has no transactions"),
        (("--consumer-property", "group.protocol=consumer"), POLL, "has no consumer"),
    ],
)
def test_the_workload_of_a_schedule_must_use_the_option(tmp_path, option, operation, words):
    file = tmp_path / "schedule.json"
    file.write_text(json.dumps({"faults": [], "workload": [WRITE]}))
    with pytest.raises(InputError, match=words):
        spec_of("--schedule", file, *option, has_seed=False)
    file.write_text(json.dumps({"faults": [], "workload": [WRITE, operation]}))
    spec = spec_of("--schedule", file, *option, has_seed=False).spec
    assert operation["f"] in [each["f"] for each in spec.workload]


def test_the_output_names_the_isolation_level():
    spec = spec_of("--consumer-property", "isolation.level=read_committed").spec
    assert "consumers: isolation.level=read_committed" in cluster_under_test(spec).lines()


@pytest.mark.parametrize(("kinds", "is_missing"), [("all", True), ("all,add-controller,remove-controller", False)])
def test_a_bug_that_needs_an_opt_in_fault_names_it(kinds: str, is_missing: bool) -> None:
    notes = bug_notes(RunSpec(1, bugs=("KAFKA-17608",), draw_from=kinds))
    assert any("--faults all,add-controller,remove-controller" in note for note in notes) == is_missing
