"""Each confirmed flaw of Kafka has one description, with a command that shows it on real brokers or a caveat."""

import re
import shlex

import pytest
from suite.locations import ROOT

from docs.generate.flaws import PAGE, commands, confirmed, descriptions
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS
from fencepost.model.bugs.catalogue import all_bugs, all_entries
from fencepost.model.bugs.registry import KnownBug

_PAGE = PAGE.read_text().replace("\\\n", "")
_CONFIRMED = _PAGE.partition("\n## Reproduced on real brokers\n")[2].partition("\n## ")[0]
#: A flaw's heading -> its text, and the ids of a row -> its command.
_FLAWS = dict(section.split("\n", 1) for section in _CONFIRMED.split("\n### ")[1:]) | commands(_PAGE)
_REAL_RUNS = ROOT / "tests/harness/tools/real_time/kafka/managed/test_target.py"
_OF_CATALOGUE = ROOT / "tests/harness/engines/kafka/test_catalogue.py"
_TESTS_OF_FLAWS = (ROOT / "docs/development/conformance.md").read_text().partition("\n## Tests of flaws\n")[2]
_SECTIONS = ["Steps", "Code path", "Reproduction", "Workaround", "Possible fix", "Earlier reports"]
#: The flaws that real servers have shown, and for which the page has no command -> the reason.
WITHOUT_COMMAND = {
    "KAFKA-14397": "a flaw of the Java client, outside the table; no schedule was written",
    "KAFKA-20321": "a fixed flaw of the Java client, outside the table; no schedule was written",
    **dict.fromkeys(
        ("KAFKA-19356", "KAFKA-20673", "KAFKA-21458", "KAFKA-21645", "KAFKA-21775", "KAFKA-21834"),
        "Kafka's ticket describes it, and has a fix",
    ),
    **dict.fromkeys(
        ("CLEANER-CHECKPOINT-TWICE", "REVOKED-AFTER-LEAVING", "TXN-LOAD-WITHOUT-LOG"),
        "a generated run has met it; it has no schedule",
    ),
    "ZK-UNANNOUNCED-ACL": "only a conformance test shows it",
    "ZOOKEEPER-3911": "the guide to real servers has its schedule, which not every run hits",
    "ZOOKEEPER-4882": "the guide to real servers has its command",
}


def is_run_on_real_brokers(command: str) -> bool:
    """Return whether the command names a schedule or reproduction that a conformance test runs."""
    words = shlex.split(command)
    if words[1] == "bugs":  # the test of the rows with ID checks their flaws
        return "ID" in words or f'"{words[3]}": ' in _OF_CATALOGUE.read_text()
    name = next(words[place + 1] for place, word in enumerate(words) if word in ("--schedule", "--flaw"))
    return any(
        form in _REAL_RUNS.read_text() for form in (f'"{name}": ', f'"--schedule={name}"', f'"--flaw", "{name}"')
    )


def test_the_page_lists_confirmed_flaws() -> None:
    assert {"KAFKA-9199", "LATE-CONTROL-REQUEST"} < _FLAWS.keys()


@pytest.mark.parametrize("flaw", [flaw for flaw, text in _FLAWS.items() if "No command runs" not in text])
def test_a_confirmed_flaw_has_a_command(flaw: str) -> None:
    shown = re.findall(
        r"^ *((?:fencepost real kafka|fencepost bugs replay) .*)",
        _FLAWS[flaw],
        re.MULTILINE,
    )
    assert shown
    assert all(map(is_run_on_real_brokers, shown))


def test_a_flaw_that_real_servers_have_shown_has_a_command_or_a_reason() -> None:
    seen = (bug for bug in all_entries().values() if bug.releases.seen)
    lacking = {bug.bug_id for bug in seen if not descriptions(bug) or "no command" in bug.releases.caveat}
    assert lacking == WITHOUT_COMMAND.keys()


def test_a_command_that_selects_a_flaw_by_its_id_finds_it_in_its_tests() -> None:
    tests = "".join(path.read_text() for path in _OF_CATALOGUE.parent.glob("test_*.py"))
    rows = {flaws: command for flaws, command in commands(_PAGE).items() if "ID" in command.split()}
    assert rows
    for flaws, command in rows.items():
        if "--real-kafka" in command:
            assert [flaw for flaw in flaws.split(", ") if f'"{flaw}"' not in tests] == []
            assert set(flaws.split(", ")) <= {*FLAW_STEPS, *all_bugs()}
        else:
            assert [flaw for flaw in flaws.split(", ") if flaw not in all_bugs() or flaw not in _TESTS_OF_FLAWS] == []


@pytest.mark.parametrize("test", re.findall(r"\| `(tests/\S+\.py)", _TESTS_OF_FLAWS))
def test_each_listed_test_of_a_flaw_is_a_conformance_test(test: str) -> None:
    assert "pytest.mark.conformance" in (ROOT / test).read_text()


@pytest.mark.parametrize("page", sorted(page.name for page in PAGE.parent.glob("*.md")))
def test_a_bug_report_has_the_usual_sections_and_no_path_of_a_test(page: str) -> None:
    text = (PAGE.parent / page).read_text()
    assert "tests/" not in text
    if text.startswith("# Bug report"):
        headings = re.findall(r"^## (.*)", text, re.MULTILINE)
        assert headings == [heading for heading in _SECTIONS if heading in headings]
        assert headings[0] == "Steps"


def test_a_confirmed_flaw_has_one_description() -> None:
    """Only the catalogue describes a flaw without a command. The guide to real servers has ZooKeeper's."""
    assert [bug.bug_id for bug in confirmed() if len(descriptions(bug)) > 1] == []
    missing = [bug.bug_id for bug in confirmed() if not descriptions(bug) and "no command" not in bug.releases.caveat]
    assert missing == ["ZOOKEEPER-4882"]


@pytest.mark.parametrize("bug", confirmed(), ids=lambda bug: bug.bug_id)
def test_the_table_says_which_flaws_have_no_command(bug: KnownBug) -> None:
    for link in descriptions(bug):
        if link.endswith(".md"):
            report = (PAGE.parent / link).read_text()
            has_command = "No command runs" not in report
            assert not has_command or re.search(r"fencepost (real kafka|bugs replay|.*--real-kafka)", report)
        else:
            has_command = any(bug.bug_id in heading for heading in _FLAWS)
        assert has_command != ("no command" in bug.releases.caveat)


def test_an_entry_and_its_bug_report_name_each_other() -> None:
    named = {
        flaw: report.name
        for report in PAGE.parent.glob("*.md")
        for sentence in re.findall(r"(?:Fencepost's ids are|`fencepost bugs show) ([^.`]*)", report.read_text())
        for flaw in re.findall(r"[A-Z][A-Z0-9-]+", sentence)
        if flaw in all_entries()
    }
    assert named == {bug.bug_id: bug.report for bug in all_entries().values() if bug.report}
