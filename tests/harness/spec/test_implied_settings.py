"""The result names each setting that a fault has implied."""

import pytest

from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.nemesis.core.faults import Fault

DYNAMIC = "fencepost.quorum.dynamic"
ADDING = [Fault("add-controller", 1_000_000, 2_000_000)]
OF_QUORUM = "the quorum is dynamic (KIP-853), because the fault add-controller needs that"
OF_TOPICS = "the topics are tiered (KIP-405), because the fault store-outage needs that"


@pytest.mark.parametrize(
    ("spec", "notes"),
    [
        (RunSpec(1).with_schedule(ADDING), (OF_QUORUM,)),
        (RunSpec(1, draw_from="kill,add-controller"), (OF_QUORUM,)),
        (RunSpec(1, properties={DYNAMIC: "true"}, sources={DYNAMIC: "a.properties:1"}).with_schedule(ADDING), ()),
        (RunSpec(1, properties={DYNAMIC: "false"}).with_schedule(ADDING), ()),
        (RunSpec(1, draw_from="store-outage"), (OF_TOPICS,)),
        (RunSpec(1, draw_from="store-outage", workload_kind="tiered"), ()),
        (RunSpec(1, draw_from="kill"), ()),
    ],
)
def test_only_an_implied_setting_gets_a_note(spec: RunSpec, notes: tuple[str, ...]) -> None:
    assert cluster_under_test(spec).surprises == notes
