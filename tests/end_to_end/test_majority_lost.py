"""The schedule of docs/clusters/migrate.md that loses a majority of the quorum."""

import json
import re
from dataclasses import replace

import pytest
from suite.locations import ROOT

from fencepost.harness.judging.run import run
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import asked, read_schedule

PAGE = (ROOT / "docs" / "clusters" / "migrate.md").read_text(encoding="utf-8")
SCHEDULE = re.findall(r"```json\n(.*?)```", PAGE.partition("## If a majority is lost")[2], re.DOTALL)[0]
FAULTS = asked(read_schedule(json.loads(SCHEDULE), "the page"))
SPEC = RunSpec(1, duration_us=5_000_000, faults=FAULTS, properties={"fencepost.quorum.dynamic": "true"})


def test_it_does_what_the_page_says() -> None:
    result = run(SPEC)
    assert result.verdict == "valid"
    assert "majority-lost" in [excuse.reason for each in result.results for excuse in each.excused]


def test_a_destroyed_majority_that_is_not_declared_is_unknown() -> None:
    faults = asked(read_schedule(json.loads(SCHEDULE.replace(', "beyond": true', "")), "the page"))
    result = run(replace(SPEC, faults=faults))
    assert result.verdict == "unknown"
    assert any("has made a recovery impossible" in gap.message for gap in result.gaps)


def test_wiped_disks_do_not_make_the_quorum_dynamic() -> None:
    result = run(replace(SPEC, properties={}))
    assert not config_of(result.spec).kafka.quorum_dynamic
    assert "majority-lost" not in [excuse.reason for each in result.results for excuse in each.excused]


@pytest.mark.parametrize("is_dynamic", ["false", "true"])
def test_wiping_all_controllers_is_a_violation_in_either_kind_of_quorum(is_dynamic: str) -> None:
    wipe = {"kind": "wiped-disk", "at": "2s", "duration": "1s", "target": "controllers"}
    faults = asked(read_schedule([wipe], "the test"))
    result = run(replace(SPEC, faults=faults, properties={"fencepost.quorum.dynamic": is_dynamic}))
    assert result.verdict == "invalid"
    assert "CommittedMetadataKept" in [violation.rule for each in result.results for violation in each.violations]
