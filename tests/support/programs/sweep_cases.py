"""What holds for each case of a sweep, of a service or of a library."""

import json

from fencepost.harness.spec.validation import check_faults
from fencepost.harness.tools.applications.deployment.planned_faults import faults_from_json, faults_to_json
from fencepost.harness.tools.applications.deployment.scenarios import Occurrence
from fencepost.harness.tools.applications.sweep.cases import SweepCase
from fencepost.nemesis.core.faults import schedule_data
from fencepost.nemesis.schedule.reading import subset


def assert_can_be_shrunk(case: SweepCase) -> None:
    """Its faults are the same after the journal has stored them, and are still a schedule without any one of them."""
    steps = case.run.script.steps if case.run.script else ()
    planned = [*case.run.faults, *(fault for step in steps for fault in step.faults)]
    faults = [fault for fault in planned if not isinstance(fault, Occurrence)]
    assert faults_from_json(json.loads(json.dumps(faults_to_json(faults)))) == faults, case.name
    places = range(len(faults))
    for removed in (None, *places):
        check_faults(schedule_data(subset(faults, [place for place in places if place != removed])), case.name)
