"""A pass needs a write to the leader that a written fault has deposed, while it still leads."""

from typing import Any

import pytest

from fencepost.checkers.core.claims import ClaimKind, ClaimOutcome
from fencepost.harness.judging.run import run
from fencepost.harness.results.terminal.guarantees import claim_words
from fencepost.harness.spec.generators.clients import one_write
from fencepost.harness.spec.generators.framing import framed_from
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import asked, read_schedule
from fencepost.histories.workload import Op

#: The leader is replaced at about 3 s, and learns it at 4.5 s.
CUT = {"kind": "cut-roles", "at": "2s", "duration": "2500ms", "target": "leader orders-0", "others": "controllers"}
LOAD = Op("describe-topics", at_us=5_500_000, client=0, quiet="load")


def result_of(faults: list[dict[str, Any]], *operations: Op):
    spec = RunSpec(1, duration_us=5_000_000, faults=asked(read_schedule(faults, "the test")))
    early = one_write(1_000_000, 1, "orders", 0)
    workload = framed_from(400_000, [early, *operations], ["orders"], spec)
    result = run(spec.with_operations(workload))
    return result, next(claim for claim in result.claims if claim.kind == ClaimKind.ACKNOWLEDGED_RECORDS)


def test_a_generated_workload_that_misses_the_deposed_leader_is_unknown():
    result, records = result_of([CUT], LOAD)
    assert (result.verdict, records.outcome) == ("unknown", ClaimOutcome.NOT_TRIED)
    assert "as the leader of orders-0" in result.gaps[0].message
    assert "no write reached it before it learned that at 4.5" in result.gaps[0].message


def test_a_written_workload_that_misses_it_has_not_tried_the_records():
    result, records = result_of([CUT])
    assert (result.verdict, records.outcome) == ("valid", ClaimOutcome.NOT_TRIED)
    assert claim_words(records, True, is_simulated=True).endswith("kept; not tried: no write reached a deposed leader")


@pytest.mark.parametrize(("at_us", "verdict"), [(3_800_000, "valid"), (2_300_000, "unknown")])
def test_a_write_counts_only_if_the_successor_lacks_it(at_us, verdict):
    assert result_of([CUT], one_write(at_us, 1, "orders", 0), LOAD)[0].verdict == verdict


@pytest.mark.parametrize(
    "faults",
    [
        [{"kind": kind, "at": "2s", "duration": "2500ms", "target": "leader orders-0"}]
        for kind in ("kill", "shutdown", "pause")
    ]
    + [[CUT, CUT | {"others": "clients"}]],
)
def test_a_leader_that_clients_cannot_reach_needs_no_write(faults):
    result, records = result_of(faults, LOAD)
    assert (result.verdict, records.outcome) == ("valid", ClaimOutcome.HELD)
