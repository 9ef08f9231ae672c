"""A rule that is only defined must not pass for one that was checked."""

from pathlib import Path

import pytest
from suite.plugged_pytest import run_pytest

pytestmark = pytest.mark.slow

RULE = """
import pytest
from fencepost import user_rule

@user_rule
def has_events(events, check):
    check(bool(events), events[0])
"""
PLAIN = "\ndef test_plain(): pass\ndef test_other(): pass\n"
USING = """
@pytest.mark.fencepost(user_rules=[has_events], duration="2s")
def test_using(cluster):
    cluster.run([]).assert_valid()
"""
SKIP = "\n@pytest.mark.skip"
NAMED = "no test has checked the rule has_events"


@pytest.mark.parametrize(
    ("tests", "options", "code", "is_named"),
    [
        (PLAIN, (), 1, True),
        (PLAIN, ("-n", "1"), 1, True),
        (PLAIN, ("test_kafka.py::test_plain",), 1, True),
        (PLAIN, ("-k", "plain"), 1, True),
        (PLAIN, ("--collect-only",), 0, False),
        (PLAIN + SKIP + "\ndef test_skipped(): pass", (), 1, True),
        (PLAIN + SKIP + "\ndef test_skipped(): pass", ("-n", "1"), 1, True),
        (PLAIN + SKIP + USING, (), 0, True),
        (PLAIN + USING, ("test_kafka.py::test_plain",), 0, True),
        (PLAIN + USING, ("-k", "plain"), 0, True),
        (PLAIN + USING, (), 0, False),
        (PLAIN + USING, ("-n", "2"), 0, False),
    ],
)
def test_an_unused_rule_is_named_and_fails_unless_a_test_that_did_not_run_uses_it(
    tmp_path: Path, tests: str, options: tuple[str, ...], code: int, is_named: bool
) -> None:
    done = run_pytest(tmp_path, RULE + tests, *options)
    assert (done.returncode, NAMED in done.stdout) == (code, is_named), done.stdout


@pytest.mark.parametrize(
    ("more", "options", "code"),
    [(PLAIN, (), 1), (PLAIN, ("test_kafka.py",), 1), ("from conftest import *" + USING, ("test_kafka.py",), 0)],
)
def test_a_rule_of_a_conftest_fails_unless_a_test_below_it_could_have_used_it(
    tmp_path: Path, more: str, options: tuple[str, ...], code: int
) -> None:
    (tmp_path / "conftest.py").write_text(RULE)
    (tmp_path / "test_more.py").write_text(more)
    done = run_pytest(tmp_path, PLAIN, *options)
    assert (done.returncode, f"conftest.py: {NAMED}" in done.stdout) == (code, True), done.stdout


def test_a_rule_that_hides_another_is_refused(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, RULE + RULE + USING)
    assert done.returncode == pytest.ExitCode.INTERRUPTED, done.stdout
    assert "two rules have the name has_events, in lines 5 and 12; rename one" in done.stdout


def test_a_checked_rule_does_not_stand_for_another_of_its_name(tmp_path: Path) -> None:
    done = run_pytest(tmp_path, RULE + USING + "\ndef test_with_its_own():" + RULE.replace("\n", "\n    "))
    assert (done.returncode, NAMED in done.stdout) == (1, True), done.stdout
