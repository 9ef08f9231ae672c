"""Runs of the repaired model that a wrong rule or a wrong model once failed. Each file is named after the cause."""

import gzip
import json
from pathlib import Path

import pytest

from fencepost import run, spec_from_data

SPECS = sorted(Path(__file__).with_name("false_alarms").glob("*.json*"))


@pytest.mark.parametrize("path", SPECS, ids=lambda path: path.name.partition(".")[0])
def test_a_former_false_alarm_is_valid(path):
    # A spec that needs most of its operations is compressed.
    text = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    result = run(spec_from_data(json.loads(text), path.name))
    assert result.verdict == "valid", [violation.message for one in result.results for violation in one.violations]
