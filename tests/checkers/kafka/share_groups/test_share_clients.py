"""The rules of share groups on real brokers."""

import pytest
from written.share_history import ShareHistory


@pytest.mark.parametrize(
    ("steps", "rule"),
    [
        ([(1, 1, "release"), (1, 2, "reject")], None),
        ([(1, 3, "release")], None),
        ([(1, 1, "accept", "TIMED_OUT")], None),
        ([(1, 1, "accept", "TIMED_OUT"), (1, 1, "accept")], None),
        ([(1, 1, "accept"), (1, 1)], "ShareAcknowledgementKept"),
        ([(1, 2, "release")], "ShareRecordDelivered"),
        ([], "ShareRecordDelivered"),
        ([(1, 4, "accept")], "ShareDeliveryLimit"),
        ([(1, 1, "accept"), (2, 1, "accept")], "ShareReadsCommitted"),
    ],
)
def test_the_second_of_two_records(steps, rule):
    history = ShareHistory()
    for step in [(0, 1, "accept"), *steps]:
        history.gets(*step)
    (result,) = history.ends(2)
    assert [one.rule for one in result.violations] == [rule] * bool(rule)
    assert result.verdict == ("invalid" if rule else "valid")


def test_a_group_that_was_not_drained_is_unknown():
    history = ShareHistory()
    history.gets(0, 1, "accept")
    assert history.ends(2, final_polls=1)[0].verdict == "unknown"


@pytest.mark.parametrize(("lost", "is_flaw"), [(1, True), (2, False)])
def test_only_a_loss_before_the_first_acknowledgement_is_the_known_flaw(lost, is_flaw):
    history = ShareHistory("latest")
    for offset in (1, 2):
        history.gets(offset, 1, None if offset == lost else "accept")
    (violation,) = history.ends(3)[0].violations
    assert f"at offset {lost}" in violation.message
    assert bool(violation.flaw) == is_flaw
