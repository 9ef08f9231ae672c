"""Each rule is a guarantee or a mechanism."""

import pytest

from fencepost.checkers.core.claims import INVARIANTS, ClaimKind
from fencepost.checkers.core.rule import GUARANTEE, MECHANISM
from fencepost.checkers.suite.registry import CHECKERS, kind_of
from fencepost.checkers.suite.user_checker import USER_CHECKER


def rules_of(claim: ClaimKind) -> list:
    return [rule for one in CHECKERS for rule in one.rules if one.other_claims.get(rule, one.claim) is claim]


@pytest.mark.parametrize("claim", [*INVARIANTS, ClaimKind.TRANSACTIONS, ClaimKind.RECOVERY])
def test_each_promised_claim_rests_on_a_guarantee(claim: ClaimKind) -> None:
    assert GUARANTEE in {rule.kind for rule in rules_of(claim)}


def test_all_rules_about_acknowledged_records_are_guarantees() -> None:
    assert {rule.kind for rule in rules_of(ClaimKind.ACKNOWLEDGED_RECORDS)} == {GUARANTEE}


def test_the_checker_decides_between_two_rules_of_one_name() -> None:
    reporters = [one.name for one in CHECKERS if "LogMatching" in {rule.name for rule in one.rules}]
    assert [kind_of("LogMatching", name) for name in reporters] == [MECHANISM, GUARANTEE]
    assert kind_of("LogMatching") is GUARANTEE


def test_a_users_rule_is_a_guarantee_whatever_its_name() -> None:
    assert kind_of("ElectionIsClean") is MECHANISM
    assert kind_of("ElectionIsClean", USER_CHECKER) is GUARANTEE
    assert kind_of("orders_have_invoices") is GUARANTEE
