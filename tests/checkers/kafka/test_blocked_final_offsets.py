"""A group's offsets may go unread behind a transaction only if a loss by design keeps that from ending."""

from small_runs.stored_specs import spec_named

from fencepost.checkers.kafka.recovery import remaining_faults
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.judging.run import run

#: The last replica of a partition of __consumer_offsets loses a COMMIT marker.
SPEC = spec_named("lost-marker")


def has_unread_offsets(results):
    [offsets] = [one for one in results if one.checker == "committed-offsets"]
    return any(claim.gaps for claim in offsets.claims)


def test_a_lost_marker_explains_why_the_offsets_were_not_read():
    result = run(SPEC)
    assert any((event.f, event.type) == ("final-offsets", "fail") for event in result.events)
    assert result.verdict == "valid"


def test_a_transaction_that_hangs_for_no_known_reason_does_not(monkeypatch):
    monkeypatch.setattr(remaining_faults, "loss_behind", lambda *_: None)
    result = run(SPEC)
    assert result.verdict == "invalid"
    assert has_unread_offsets(result.results)


def test_a_lost_marker_does_not_explain_a_read_that_failed_without_waiting():
    result = run(SPEC)
    events = [
        event._replace(error="GROUP_AUTHORIZATION_FAILED") if event.f == "final-offsets" and event.error else event
        for event in result.events
    ]
    assert not has_unread_offsets(run_checkers(result.header, result.events))
    assert has_unread_offsets(run_checkers(result.header, events))
