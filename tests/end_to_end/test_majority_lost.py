"""The schedule of docs/clusters/migrate.md that loses a majority of the quorum."""

import json
import re
from dataclasses import replace

from locations import ROOT

from fencepost.harness.checked_run.run import run
from fencepost.harness.simulation.schedules.schedule_file import asked, read_schedule
from fencepost.harness.simulation.spec.spec import RunSpec, with_required_quorum

PAGE = (ROOT / "docs" / "clusters" / "migrate.md").read_text(encoding="utf-8")
SCHEDULE = re.findall(r"```json\n(.*?)```", PAGE.partition("## If a majority is lost")[2], re.DOTALL)[0]
SPEC = RunSpec(1, duration_us=5_000_000, faults=asked(read_schedule(json.loads(SCHEDULE), "the page")))


def test_it_does_what_the_page_says() -> None:
    result = run(SPEC)
    assert result.verdict == "valid"
    assert "majority-lost" in [excuse.reason for each in result.results for excuse in each.excused]


def test_other_runs_keep_a_static_quorum() -> None:
    for spec in (
        replace(SPEC, faults=SPEC.faults[:1]),
        replace(SPEC, workload=[]),
        replace(SPEC, profile="as-configured"),
    ):
        assert with_required_quorum(spec) == spec
