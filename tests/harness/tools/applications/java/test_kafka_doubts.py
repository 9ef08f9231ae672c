"""A Java program does not pass if Kafka has broken a rule, or if Kafka's rules could not be checked."""

from fencepost.checkers.core.findings import Result, Violation
from fencepost.harness.tools.applications.java.servers import doubts_about_kafka


def test_servers_without_a_violation_leave_no_doubt() -> None:
    assert doubts_about_kafka("4.4.0", [Result("logs", [], [], [], [])]) == []


def test_each_broken_rule_is_named_once() -> None:
    violations = [Violation("StrongIsr", "a replica lacks a record", (index,), index, 1, "t-0") for index in (1, 2)]
    (doubt,) = doubts_about_kafka("4.4.0", [Result("logs", violations, [], [], [])])
    assert "Kafka 4.4.0 itself broke StrongIsr" in doubt


def test_a_crashed_checker_is_a_doubt() -> None:
    (doubt,) = doubts_about_kafka("4.4.0", [Result("logs", [], [], ["checker logs: it failed"], [], crashed=True)])
    assert "checker logs: it failed" in doubt
