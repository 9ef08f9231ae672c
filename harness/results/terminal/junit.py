"""JUnit XML, the format in which CI systems read test results.

`invalid` is a failure and `unknown` is an error, so a job that reads only this file never passes without evidence.
The notes that the terminal shows are in the `system-out` of their case, and its summary in that of the suite.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable
from html import escape
from pathlib import Path
from typing import Final, Literal, NamedTuple
from xml.etree.ElementTree import Element, SubElement, tostring

from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.results.analysis.flaw_lines import change_lines, java_lines
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal.notes import notes_of
from fencepost.harness.results.terminal.summary import Summary, summary_of
from fencepost.harness.results.violations.order import worst_first
from fencepost.harness.runtime.output_files import OutputKind, check_output, output_file, remove_output
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.histories.text.escaping import printable

JUNIT = OutputKind(
    "a JUnit report", rb'<\?xml version="1\.0" encoding="utf-8"\?>\r?\n<testsuites>\r?\n<testsuite name="fencepost '
)
_OPTION = "--junit"
#: The verdict of a case that does not count.
SKIPPED: Final = "skipped"
_ELEMENTS = {"invalid": "failure", "unknown": "error", SKIPPED: "skipped"}
#: XML cannot hold these characters, and `printable` leaves them.
_NOT_XML = re.compile("[\ud800-\udfff\ufffe\uffff]")


class JunitCase(NamedTuple):
    """One test case.

    message: why it is not valid, in one line.
    details: further lines, such as the replay command.
    seconds: how long it took.
    notes: what it did not test, a line each; they are shown with any verdict.
    """

    name: str
    verdict: Literal[Verdict, "skipped"]
    message: str = ""
    details: tuple[str, ...] = ()
    seconds: float = 0.0
    notes: tuple[str, ...] = ()


def case_of(name: str, report: RunReport, replay: str, seconds: float = 0.0, notes: Iterable[str] = ()) -> JunitCase:
    """Return the case for a run.

    notes: further ones, which come before those of its report.
    """
    lines = []
    for violation in worst_first(report.violations):
        lines += [
            f"{violation.rule}: {violation.message}",
            *(f"  because {cause}" for cause in violation.step_lines),
        ]
    if report.verdict == "invalid":
        lines += (f"{rule}: {words}" for rule, words in report.baseline.much_worse.items())
    lines = lines or list(report.reasons)
    return JunitCase(
        name + changed_words(report.plugins, report.kafka_code),
        report.verdict,
        next(iter(lines), ""),
        (*lines, *change_lines(report.violations), *java_lines(report.violations), f"replay: {replay}"),
        seconds,
        tuple(dict.fromkeys([*notes, *notes_of(report), *summary_of(report).notes])),
    )


def check_junit(path: Path) -> None:
    """Raise InputError if the report could not be written, or would replace another file. It changes nothing."""
    check_output(path, JUNIT, _OPTION)


def remove_junit(path: Path | None) -> None:
    """Remove an earlier report, so that a command that crashes leaves no old results. Raises InputError.

    A command calls it when all of its arguments are accepted, before its work begins.
    """
    if path is not None:
        remove_output(path, JUNIT, _OPTION)


def write_junit(
    path: Path | None, command: str, cases: Callable[[], Iterable[JunitCase]], summary: Summary | None = None
) -> None:
    """Write one suite, unless `path` is None. `cases` is called twice, so they need not fit in memory.

    Raises InputError if another file has that name, and StoreError if it cannot be written.
    """
    if path is None:
        return
    verdicts, seconds, suite = Counter[str](), 0.0, f"fencepost {command}"
    for case in cases():
        verdicts[case.verdict] += 1
        seconds += case.seconds
    totals = (
        f'tests="{verdicts.total()}" failures="{verdicts["invalid"]}" errors="{verdicts["unknown"]}" '
        f'skipped="{verdicts[SKIPPED]}" time="{seconds:.3f}"'
    )
    with output_file(path, JUNIT, _OPTION) as file:
        file.write(
            f'<?xml version="1.0" encoding="utf-8"?>\n<testsuites>\n<testsuite name="{escape(suite)}" {totals}>\n'
        )
        file.writelines(f"{tostring(_element(case, command), encoding='unicode')}\n" for case in cases())
        if summary is not None and summary.claims:
            shown = Element("system-out")
            shown.text = "\n".join(map(_text, summary.lines()))
            file.write(f"{tostring(shown, encoding='unicode')}\n")
        file.write("</testsuite>\n</testsuites>\n")


def _element(case: JunitCase, command: str) -> Element:
    element = Element("testcase", classname=f"fencepost.{command}", name=_text(case.name), time=f"{case.seconds:.3f}")
    if case.verdict != "valid":
        outcome = SubElement(element, _ELEMENTS[case.verdict], message=_text(case.message), type=case.verdict)
        outcome.text = "\n".join(map(_text, case.details))
    if case.notes:
        SubElement(element, "system-out").text = "\n".join(f"note: {_text(note)}" for note in case.notes)
    return element


def _text(line: str) -> str:
    return _NOT_XML.sub("\ufffd", printable(line))
