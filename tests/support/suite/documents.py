"""Reading the examples of the documents. `docs/transcripts.py` runs those that show their output."""

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

import pytest

from docs.transcripts import Step
from suite.locations import ROOT

DOCS = ROOT / "docs"


def examples(page: Path) -> list[list[str]]:
    """The arguments of each line of a page that begins with `fencepost ` or `$ fencepost `."""
    text = page.read_text(encoding="utf-8").replace("\\\n", " ")
    return [shlex.split(line, comments=True) for line in re.findall(r"^(?:\$ )?fencepost (.*)", text, re.MULTILINE)]


def words(text: str) -> str:
    """The text with single spaces only."""
    return " ".join(text.split())


def python_files(page: Path) -> list[str]:
    """The fenced Python of a page that is a file by itself: what begins with its imports, or with a test."""
    blocks = re.findall(r"^```python\n(.*?)^```", page.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    return [block for block in blocks if block.startswith(("import ", "from ", "def test_"))]


def assert_as_shown(steps: Iterable[Step], races: Mapping[str, Sequence[str]] | None = None) -> None:
    """Fail unless there are commands, and each has printed what its page shows.

    races: a part of a command whose result the page calls uncertain -> what it may print instead.
    """
    steps = list(steps)
    assert steps
    wrong = []
    for step in steps:
        others = [shown for part, listed in (races or {}).items() if part in step.command for shown in listed]
        if not (step.is_as_shown or any(step._replace(shown=shown).matches for shown in others)):
            wrong.append(step.report())
    if wrong:
        pytest.fail("\n".join(wrong), pytrace=False)
