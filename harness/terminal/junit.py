"""JUnit XML, the format in which CI systems read test results.

`invalid` is a failure and `unknown` is an error, so a job that reads only this file never passes without evidence.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple
from xml.etree.ElementTree import Element, SubElement, tostring
from xml.sax.saxutils import quoteattr

from fencepost.histories.errors import InputError
from fencepost.histories.escaping import printable

#: The verdict of a case that does not count.
SKIPPED = "skipped"
_ELEMENTS = {"invalid": "failure", "unknown": "error", SKIPPED: "skipped"}
#: XML cannot hold these characters, and `printable` leaves them.
_NOT_XML = re.compile("[\ud800-\udfff\ufffe\uffff]")


class Case(NamedTuple):
    """One test case. message: why it is not valid, in one line. details: further lines, such as the replay command."""

    name: str
    verdict: str
    message: str = ""
    details: tuple[str, ...] = ()
    seconds: float = 0.0


def case_of(name: str, results: Mapping[str, Any], replay: str, seconds: float = 0.0) -> Case:
    """Return the case for a verdict with `violations` and `evidence`, as `--json` prints it."""
    lines = []
    for violation in results["violations"]:
        lines += [f"{violation['rule']}: {violation['message']}",
                  *(f"  because {cause}" for cause in violation.get("because", ()))]
    lines = lines or list(results["evidence"]["gaps"])
    return Case(name, results["verdict"], next(iter(lines), ""), (*lines, f"replay: {replay}"), seconds)


def prepare(path: Path | None) -> None:
    """Remove an earlier file, so that a command that crashes leaves no old results. Raises InputError."""
    if path is None:
        return
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        if path.is_file() and path.stat().st_size and not _is_xml(path):
            raise InputError(f"--junit {path}: the file exists and is not XML; give another name")
        path.write_bytes(b"")
        if path.is_file() and not path.is_symlink():
            path.unlink()
    except OSError as error:
        raise _unwritable(path, error) from None


def write_junit(path: Path | None, command: str, cases: Callable[[], Iterable[Case]]) -> None:
    """Write one suite, unless `path` is None. `cases` is called twice, so they need not fit in memory.

    Raises InputError if the file cannot be written.
    """
    if path is None:
        return
    verdicts, seconds, suite = Counter[str](), 0.0, f"fencepost {command}"
    for case in cases():
        verdicts[case.verdict] += 1
        seconds += case.seconds
    totals = (f'tests="{verdicts.total()}" failures="{verdicts["invalid"]}" errors="{verdicts["unknown"]}" '
              f'skipped="{verdicts[SKIPPED]}" time="{seconds:.3f}"')
    try:
        with path.open("w", encoding="utf-8") as file:
            file.write(f'<?xml version="1.0" encoding="utf-8"?>\n<testsuites>\n<testsuite name={quoteattr(suite)} '
                       f"{totals}>\n")
            file.writelines(f"{tostring(_element(case, command), encoding='unicode')}\n" for case in cases())
            file.write("</testsuite>\n</testsuites>\n")
    except OSError as error:
        raise _unwritable(path, error) from None


def _element(case: Case, command: str) -> Element:
    element = Element("testcase", classname=f"fencepost.{command}", name=_text(case.name), time=f"{case.seconds:.3f}")
    if case.verdict != "valid":
        outcome = SubElement(element, _ELEMENTS[case.verdict], message=_text(case.message), type=case.verdict)
        outcome.text = "\n".join(map(_text, case.details))
    return element


def _text(line: str) -> str:
    return _NOT_XML.sub("\ufffd", printable(line))


def _is_xml(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(64).lstrip(b"\xef\xbb\xbf \t\r\n").startswith(b"<")


def _unwritable(path: Path, error: OSError) -> InputError:
    return InputError(f"--junit {path}: cannot be written: {error.strerror or error}; give another file")
