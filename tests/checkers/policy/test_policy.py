"""Each step of the policy, and which step wins."""

import pytest

from fencepost.checkers.core.rule import INTACT_CLOCKS, INTACT_RECORDS
from fencepost.checkers.policy.causes import (
    CATASTROPHE,
    LAST_REPLICA,
    NO_CAUSE,
    QUORUM_WIPED,
    Cause,
    majority_can_forget,
)
from fencepost.checkers.policy.policy import Finding, Policy
from fencepost.histories.event import FAULT, OBSERVE, Event
from fencepost.histories.header import Header

WIPE_US, LOSS = 5, 1


def after_a_wipe(flag: str | None, **header) -> Policy:
    """The policy after the disk of broker 1 was wiped by a fault with that flag. The loss is event `LOSS`."""
    policy = Policy(Header.of({**header, **({flag: ["wiped-disk"]} if flag else {})}))
    policy.take(Event(0, WIPE_US, FAULT, "wiped-disk", value={"nodes": [1], **({flag: True} if flag else {})}))
    policy.take(Event(LOSS, WIPE_US, OBSERVE, "disk-lost", node=1, key="orders-0/log", value={"wiped": True}))
    return policy


@pytest.mark.parametrize(
    ("flag", "excuses", "finding", "reason", "words"),
    [
        (None, True, Finding(NO_CAUSE), None, ""),
        (None, True, Finding(Cause(LAST_REPLICA), events=(LOSS,)), LAST_REPLICA, ""),
        (None, False, Finding(Cause(LAST_REPLICA)), None, "--strict"),
        (None, False, Finding(Cause(QUORUM_WIPED)), QUORUM_WIPED, ""),
        (None, True, Finding(Cause(setting="acks=1")), None, "The setting acks=1 permits"),
        ("asked", True, Finding(Cause(LAST_REPLICA), events=(LOSS,)), None, "wiped-disk at"),
        ("asked", True, Finding(Cause(LAST_REPLICA), events=(7,)), LAST_REPLICA, ""),
        ("beyond", True, Finding(NO_CAUSE, INTACT_RECORDS, (LOSS,)), CATASTROPHE, ""),
        ("beyond", False, Finding(Cause(LAST_REPLICA), INTACT_RECORDS, (LOSS,)), CATASTROPHE, "--strict"),
        ("beyond", True, Finding(Cause(LAST_REPLICA), INTACT_RECORDS, (LOSS,)), LAST_REPLICA, ""),
        ("beyond", True, Finding(NO_CAUSE, INTACT_RECORDS, (LOSS - 1,)), None, ""),
        ("beyond", True, Finding(NO_CAUSE, INTACT_CLOCKS, (LOSS,)), None, ""),
        ("beyond", True, Finding(NO_CAUSE, (), (LOSS,)), None, ""),
    ],
)
def test_a_finding_is_a_violation_or_an_expected_loss(flag, excuses, finding, reason, words):
    decision = after_a_wipe(flag, excuses=excuses).decide(finding)
    remark = decision.before + decision.after
    assert decision.reason == reason
    assert words in remark if words else not remark


@pytest.mark.parametrize(("voters", "most"), [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2)])
def test_a_majority_can_forget_what_too_few_voters_remember(voters, most):
    assert majority_can_forget(most, voters)
    assert not majority_can_forget(most + 1, voters)
