"""A third of the default seeds begin with load and administration, but without faults."""

from dataclasses import replace

import pytest

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.contents import has_role_episodes, theme_in
from fencepost.harness.spec.generators.calm_stretch import NAME, has_calm_stretch
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.nemesis.generators.themes import PERIOD


def test_a_third_of_the_seeds_have_a_calm_stretch_and_no_other_opening():
    specs = [RunSpec(seed, draws_cluster=True) for seed in range(100, 100 + PERIOD)]
    calm = list(filter(has_calm_stretch, specs))
    assert len(calm) * 3 == len(specs)
    assert not any(theme_in(spec) or has_role_episodes(spec) for spec in calm)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_the_faults_begin_after_the_calm_stretch(mode):
    spec = Execution(RunSpec(3, mode, draws_cluster=True)).spec
    check_spec(spec, "the seed")
    created, deleted = (
        operation.at_us
        for operation in spec.operations
        if operation.key == f"topic:{NAME}" and operation.permission == "DENY"
    )
    assert deleted - created > 3_000_000
    assert min(fault.at_us for fault in spec.schedule if fault.at_us is not None) >= deleted


@pytest.mark.parametrize("fields", [{"draw_from": "kill"}, {"duration_us": 6_000_000}, {"draws_cluster": False}])
def test_other_faults_a_short_run_and_a_plain_spec_have_no_calm_stretch(fields):
    spec = Execution(replace(RunSpec(3, draws_cluster=True), **fields)).spec
    assert NAME not in {operation.key for operation in spec.operations}
