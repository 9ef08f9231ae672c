"""A step suspends only the rules whose assumption it breaks, for its own node, and while that lasts."""

import pytest
from written.written_history import WrittenHistory

from fencepost.checkers.core.rule import Assumption
from fencepost.checkers.policy import suspensions
from fencepost.checkers.policy.exemptions import Scene
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.suite.registry import CHECKERS

RULES = [rule for checker in CHECKERS for rule in checker.rules]


class Steps(WrittenHistory):
    def __init__(self):
        super().__init__(steps=["restart 11"], observations=["node-configured"])

    def start(self, node, voters=(1, 2, 3), properties=None):
        file = {"roles": ["broker"], "voters": voters, "cluster": "one", "properties": properties or {}, "timing": {}}
        return self.observe("node-configured", node, file)

    def covers(self, name, node, of_records=False):
        """Whether a finding at this moment would not count."""
        policy = Policy(self.header)
        for event in self.recorder.events:
            policy.suspensions.take(event)
        rule = next(rule for rule in RULES if rule.name == name and (Assumption.RECORDS in rule.assumes) >= of_records)
        found, now = (
            exemptions.suspended_rule(SharedState(self.header, policy), rule, [node]),
            len(self.recorder.events),
        )
        return policy.exemption(found, Scene([node], now, 0, now)) is not None


def test_a_setting_suspends_its_readers_for_one_process():
    history = Steps()
    assert not history.covers("NoEarlyTimeout", 11)
    history.start(11, properties={"replica.lag.time.max.ms": "500"})
    assert history.covers("NoEarlyTimeout", 11)
    assert not history.covers("NoEarlyTimeout", 12)
    assert not history.covers("ElectionIsClean", 11)
    history.observe("node-stopped", 11, {})
    assert not history.covers("NoEarlyTimeout", 11)


def test_different_voters_suspend_deadlines_until_the_lists_agree():
    history = Steps()
    history.start(11)
    history.start(12, voters=(1, 2, 3, 4))
    assert history.covers("ControllerBoundedTime", 1)
    assert not history.covers("ElectionSafety", 1)
    history.start(11, voters=(1, 2, 3, 4))
    assert not history.covers("ControllerBoundedTime", 1)


@pytest.mark.parametrize(("node", "is_covered"), [(4, True), (1, False)])
def test_a_log_of_its_own_suspends_only_the_comparisons_of_that_node(node, is_covered):
    history = Steps()
    history.start(1)
    history.start(4, voters=(4,))
    assert history.covers("ElectionSafety", node) == is_covered
    assert not history.covers("LogMatching", node, of_records=True)


def test_the_tables_name_only_rules_that_exist():
    named = {name for rules in suspensions._UNRECORDED.values() for name in rules}
    assert named.union(suspensions._UNRECORDED_IN_MIGRATION) - {rule.name for rule in RULES} == set()
