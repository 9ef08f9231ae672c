"""Reading hand-written schedule files."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.locations import ROOT

from fencepost.harness.spec.operations.reading import read_workload
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import check_field_names, read_schedule, with_own_workload
from fencepost.histories.errors import InputError
from fencepost.nemesis.schedule.reading import schedule_from_data


def test_short_forms_are_converted_to_the_stored_form() -> None:
    written = [
        {"kind": "kill", "name": "first", "at": "1.5s", "duration": "20ms", "target": "follower orders-0"},
        {
            "kind": "latency-spikes",
            "others": "brokers",
            "latency": "5ms",
            "period": "1s",
            "duration": "2s",
            "at_point": {"point": "broker.appended", "from": "3s", "delay": "10us", "by": "first"},
            "target": "follower orders-0 but first",
        },
        {"kind": "clock-jump", "offset": "-2s", "at": "0s", "duration": "0s", "target": "node 2"},
        {"kind": "link", "at": "1s", "duration": "1s", "target": "struck first", "other": "active-controller"},
    ]
    assert read_schedule(written, "faults.json") == [
        {
            "kind": "kill",
            "name": "first",
            "at_us": 1_500_000,
            "duration_us": 20_000,
            "target": {"role": "follower", "partition": "orders-0"},
        },
        {
            "kind": "latency-spikes",
            "others": "brokers",
            "latency_us": 5_000,
            "period_us": 1_000_000,
            "duration_us": 2_000_000,
            "at_point": {"point": "broker.appended", "from_us": 3_000_000, "delay_us": 10, "by": "first"},
            "target": {"role": "follower", "partition": "orders-0", "but": "first"},
        },
        {
            "kind": "clock-jump",
            "offset_us": -2_000_000,
            "at_us": 0,
            "duration_us": 0,
            "target": {"role": "node", "id": 2},
        },
        {
            "kind": "link",
            "at_us": 1_000_000,
            "duration_us": 1_000_000,
            "target": {"role": "struck", "name": "first"},
            "other": {"role": "active-controller"},
        },
    ]
    assert len(schedule_from_data(read_schedule(written, "faults.json"), "faults.json")) == len(written)


def test_the_stored_form_is_unchanged() -> None:
    data = [{"kind": "halves", "at_us": 1, "duration_us": 2}]
    assert read_schedule(data, "faults.json") == read_schedule({"faults": data, "about": "x"}, "faults.json") == data
    assert read_schedule("nothing", "faults.json") == "nothing"
    assert read_schedule([1], "faults.json") == [1]


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ({"at": "soon"}, "fault 0: at: 'soon' is not a duration"),
        ({"at": 3}, "at must be a duration such as"),
        ({"at": "3s", "at_us": 3}, "at and at_us say the same"),
        ({"at_point": {"from": "soon"}}, "fault 0: at_point: from: 'soon' is not a duration"),
        ({"target": "broker two"}, "'two' has no meaning after 'broker'"),
    ],
)
def test_an_unreadable_schedule_is_refused_in_one_line(fault: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError, match=message) as caught:
        read_schedule([fault], "faults.json")
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    "path", sorted((ROOT / "harness/spec/schedules/examples").glob("*.json")), ids=lambda path: path.stem
)
def test_the_examples_can_be_read(path: Path) -> None:
    assert schedule_from_data(read_schedule(json.loads(path.read_text()), path.name), path.name)


def test_the_schedules_of_the_how_to_can_be_read() -> None:
    page = (ROOT / "docs" / "protocol" / "schedules-and-workloads.md").read_text()
    blocks = [block.split("```")[0] for block in page.split("```json\n")[1:]]
    assert blocks
    for block in blocks:
        assert schedule_from_data(read_schedule(json.loads(block), "page"), "page")


def test_a_duration_is_used_without_a_workload() -> None:
    spec = with_own_workload(RunSpec(seed=1, faults=[]), {"duration": "3s", "faults": []}, "faults.json")
    assert (spec.duration_us, spec.workload) == (3_000_000, None)


def test_an_operation_without_a_required_field_is_refused() -> None:
    with pytest.raises(InputError, match="operation 0: produce needs acks, idempotent"):
        read_workload([{"client": 0, "f": "produce", "topic": "orders", "partition": 0, "count": 1}], "faults.json")


def test_a_misspelt_field_of_the_file_is_refused() -> None:
    check_field_names({"about": "", "comment": "", "description": "", "note": "", "faults": []}, "faults.json")
    with pytest.raises(InputError, match="unknown field 'wrokload'; did you mean workload"):
        check_field_names({"wrokload": [], "faults": []}, "faults.json")


@pytest.mark.parametrize(
    ("name", "value", "advice"),
    [
        ("ops", [{"f": "produce"}], "did you mean workload"),
        ("operations", [{"f": "produce"}], "did you mean workload"),
        ("nemesis", {"kind": "kill"}, "did you mean faults"),
        ("bug", "KAFKA-1211", "give --bug"),
        ("topic-config", {"min.insync.replicas": 1}, "give --topic-config"),
    ],
)
def test_operations_and_settings_are_not_taken_for_comments(name: str, value: object, advice: str) -> None:
    with pytest.raises(InputError, match=advice):
        check_field_names({"faults": [], name: value}, "faults.json")


def test_a_stored_run_has_its_settings() -> None:
    check_field_names({"version": 1, "seed": 1, "faults": [], "bugs": [], "properties": {}}, "spec.json")
