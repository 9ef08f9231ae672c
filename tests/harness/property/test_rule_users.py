"""Which tests could use a rule, by their source."""

from pathlib import Path

import pytest

from fencepost.harness.property.plugin.rule_users import EVERY_TEST, names_with_rule

RULE = "@user_rule\ndef rule(events, check): pass\ndef test_other(cluster): pass\n"


@pytest.mark.parametrize(
    ("source", "users"),
    [
        ("RULES = [rule]\ndef test_a(): pass", set()),
        ("def test_a():\n  'Without rule.'", set()),
        ("def test_a(): open(__file__)", set()),
        ("@mark(user_rules=[rule])\ndef test_a(): pass", {"test_a"}),
        ("@mark(user_rules=__file__)\ndef test_a(): pass", {"test_a"}),
        ("def test_a(): check()\ndef check(): run(RULES)\nRULES = []\nRULES.append(rule)", {"test_a"}),
        ("@fixture(name='spec')\ndef make(): return rule\ndef test_a(spec): pass", {"test_a"}),
        ("class Machine:\n  user_rules = [rule]\ntest_a = Machine.TestCase", {"test_a"}),
        ("if True:\n  def test_a(): run(rule)", {"test_a"}),
        ("pytestmark = mark(user_rules=[rule])", {EVERY_TEST}),
        ("@fixture(autouse=True)\ndef always(): run(rule)", {EVERY_TEST}),
    ],
)
def test_a_test_uses_a_rule_that_it_names_or_reaches(tmp_path: Path, source: str, users: set[str]) -> None:
    (file := tmp_path / "test_kafka.py").write_text(RULE + source)
    assert names_with_rule(file, 1) & {"test_a", "test_other", EVERY_TEST} == users
