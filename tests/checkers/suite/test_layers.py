import pytest
from reports.reported import reported

from fencepost.checkers.core.rule import Layer
from fencepost.checkers.suite.layers import layer_of
from fencepost.checkers.suite.registry import CHECKERS, RULES, ZOOKEEPER_SIDE
from fencepost.checkers.suite.user_checker import USER_CHECKER
from fencepost.harness.results.violations.order import lowest_first


def _checkers_of(rule: str) -> list[str]:
    return [one.name for one in CHECKERS if any(each.name == rule for each in one.rules)]


def test_a_hanging_deletion_leads_although_its_group_was_noticed_first() -> None:
    rules = ["GroupEventuallyConverges", "EventuallyWriteAcked", "AcceptedOperationEnds", "EpochFencing"]
    ordered = lowest_first(reported({"rule": rule, "checker": _checkers_of(rule)[0]}) for rule in rules)
    assert [one.rule for one in ordered] == [*rules[2:], *rules[:2]]


def test_the_checker_tells_rules_of_one_name_apart() -> None:
    layers = [layer_of("LogMatching", checker + ZOOKEEPER_SIDE) for checker in _checkers_of("LogMatching")]
    assert layers == [Layer.CONSENSUS, Layer.REPLICATION]


def test_a_rule_of_a_user_or_of_another_version_has_the_default_layer() -> None:
    assert layer_of("Unheard", "of") is layer_of("EpochFencing", USER_CHECKER) is Layer.USER_RULES


def test_every_built_in_rule_states_its_layer() -> None:
    assert [rule.name for rule in RULES if rule.layer is Layer.USER_RULES] == []


@pytest.mark.parametrize(
    ("subject", "leads"),
    [
        ({"key": "orders-0"}, True),
        ({"key": "billing", "details": {"keys": ["orders-0"]}}, True),
        ({"node": 1}, True),
        ({"key": "orders-1", "node": 1}, False),
        ({"node": 2}, False),
    ],
)
def test_a_safety_rule_leads_before_a_deadline_only_on_the_same_subject(subject, leads):
    deadline = reported({"rule": "LeaderBoundedTime", "key": "orders-0", "node": 1})
    safety = reported({"rule": "NoAckedRecordLost", **subject})
    assert lowest_first([deadline, safety]) == ([safety, deadline] if leads else [deadline, safety])
