"""An UNKNOWN begins with its cause."""

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal.unknown_reasons import causes_and_consequences

MISSING = [Gap(GapKind.NOT_CHECKED, "no final read"), Gap(GapKind.FAULT_MISSED, "no kill")]


def test_what_a_run_lacks_follows_from_its_early_end() -> None:
    report = RunReport.of_gaps("unknown", [*MISSING, Gap(GapKind.ENVIRONMENT, "the JVM has run out of memory")])
    assert causes_and_consequences(report) == (["the JVM has run out of memory"], ["no final read", "no kill"])


def test_in_a_whole_run_each_reason_is_a_cause() -> None:
    assert causes_and_consequences(RunReport.of_gaps("unknown", MISSING)) == (["no final read", "no kill"], [])
