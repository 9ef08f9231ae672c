"""A group's offsets may go unread behind a transaction only if an expected loss keeps that from ending."""

from fencepost.checkers.kafka.recovery import remaining_faults
from fencepost.harness.runs.run import run
from fencepost.harness.simulation.spec import RunSpec

#: The last replica of a partition of __consumer_offsets loses a COMMIT marker.
SPEC = RunSpec(89200040, draws_cluster=True)


def test_a_lost_marker_explains_why_the_offsets_were_not_read():
    result = run(SPEC)
    assert any((event.f, event.type) == ("final-offsets", "fail") for event in result.events)
    assert result.verdict == "valid"


def test_a_transaction_that_hangs_for_no_known_reason_does_not(monkeypatch):
    monkeypatch.setattr(remaining_faults, "loss_behind", lambda *_: None)
    result = run(SPEC)
    [offsets] = [one for one in result.results if one.checker == "committed-offsets"]
    assert result.verdict == "invalid"
    assert any(claim.gaps for claim in offsets.claims)
