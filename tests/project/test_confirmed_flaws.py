"""Each confirmed flaw of Kafka has one description, with a command that shows it on real brokers or a caveat."""

import re
import shlex

import pytest
from locations import ROOT

from docs.generate.flaws import PAGE, commands, confirmed, descriptions
from fencepost.model.bugs.registry import KnownBug

_PAGE = PAGE.read_text().replace("\\\n", "")
_CONFIRMED = _PAGE.partition("\n## Reproduced on real brokers\n")[2].partition("\n## ")[0]
#: A flaw's heading -> its text, and the ids of a row -> its command.
_FLAWS = dict(section.split("\n", 1) for section in _CONFIRMED.split("\n### ")[1:]) | commands(_PAGE)
_REAL_RUNS = ROOT / "tests" / "harness" / "real" / "kafka" / "managed" / "test_target.py"
_OF_CATALOGUE = _REAL_RUNS.parents[1] / "written" / "test_on_real_brokers.py"


def is_run_on_real_brokers(command: str) -> bool:
    """Return whether the command names a conformance test, or a schedule or reproduction that one runs."""
    words = shlex.split(command)
    if words[0] == "pytest":
        return "pytest.mark.conformance" in (ROOT / words[1]).read_text()
    name = next(words[place + 1] for place, word in enumerate(words) if word in ("--schedule", "--flaw"))
    if f'"{name}"' in _OF_CATALOGUE.read_text().partition("_FIVE = ")[2].partition(")")[0]:
        return True
    return any(
        form in _REAL_RUNS.read_text() for form in (f'"{name}": ', f'"--schedule={name}"', f'"--flaw", "{name}"')
    )


def test_the_page_lists_confirmed_flaws() -> None:
    assert {"LATE-REGISTRATION", "MIG-QUOTA-REMOVAL"} < _FLAWS.keys()


@pytest.mark.parametrize("flaw", _FLAWS)
def test_a_confirmed_flaw_has_a_command(flaw: str) -> None:
    shown = re.findall(r"^ *((?:pytest|fencepost real kafka) .*)", _FLAWS[flaw], re.MULTILINE)
    assert shown
    assert all(map(is_run_on_real_brokers, shown))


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
            assert not has_command or re.search(r"pytest |fencepost real kafka ", report)
        else:
            has_command = any(bug.bug_id in heading for heading in _FLAWS)
        assert has_command != ("no command" in bug.releases.caveat)
