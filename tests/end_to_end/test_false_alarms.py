"""Runs of the repaired model that a wrong rule or a wrong model once failed. Each file is named after the cause."""

import json
from pathlib import Path

import pytest

from fencepost import run, spec_from_data


@pytest.mark.parametrize(
    "path", sorted(Path(__file__).with_name("false_alarms").glob("*.json")), ids=lambda path: path.stem
)
def test_a_former_false_alarm_is_valid(path):
    result = run(spec_from_data(json.loads(path.read_text(encoding="utf-8")), path.name))
    assert result.verdict == "valid", [violation.message for one in result.results for violation in one.violations]
