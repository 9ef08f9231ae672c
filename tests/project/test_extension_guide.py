"""The examples of docs/development/extend.md work as they are printed."""

import pickle
import re

import pytest
from suite.locations import ROOT
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.harness.tools.applications.sweep import input_cases
from fencepost.harness.wire.codec.batches import ClientRecord

PAGE = (ROOT / "docs" / "development" / "extend.md").read_text(encoding="utf-8")
EXAMPLES = re.findall(r"```python\n(.*?) *```", PAGE, re.S)


def test_each_example_has_a_test():
    """The deadline is run in test_deadlines.py, and the wire request in test_declarations.py."""
    subjects = [re.search(r"Deadline\(|InputCase\(|@api\(", example)[0] for example in EXAMPLES]
    assert subjects == ["Deadline(", "InputCase(", "@api("]


def test_the_example_of_unusual_input_changes_a_record():
    (example,) = [example for example in EXAMPLES if example.startswith("InputCase(")]
    case = eval(example, vars(input_cases))
    damage = pickle.loads(pickle.dumps(case.unusual)).damage  # as a worker gets it
    assert (case.column, damage(ClientRecord(0, 0, b"key", b"{}")).value) == ("null", b"null")


def test_the_files_that_it_names_exist():
    paths = re.findall(r"`((?:checkers|harness|histories|model|nemesis|tests|examples)/[\w./]+)`", PAGE)
    assert len(paths) > 30
    assert [path for path in paths if not (ROOT / path).exists() and "ID" not in path] == []


def test_broken_rules_needs_a_checker():
    history = WrittenHistory()
    with pytest.raises(AssertionError, match="name at least one checker"):
        broken_rules(history.header, history.recorder.events)
