"""The page of rules takes each rule's examples and exceptions from the checkers' docstrings."""

import pytest

from docs.generate.rule_notes import all_notes
from docs.generate.rules import render
from fencepost.checkers.kafka.stability import timeouts
from fencepost.checkers.suite.registry import RULES, find_rule


def test_the_page_has_every_rule():
    page = render()
    assert [rule.name for rule in RULES if f"**{rule.name}**: {rule.statement}" not in page] == []


def test_an_example_goes_to_the_rule_of_its_module_if_two_have_the_name():
    texts = [note.text for note in all_notes() if find_rule("LeaderCompleteness", "raft-log") in note.rules]
    assert [text.startswith("Example: leader 1 commits offset 7") for text in texts] == [True]


def test_a_note_about_an_unknown_rule_is_an_error(monkeypatch):
    monkeypatch.setattr(timeouts, "__doc__", "Title.\n\n*NoSuchRule.* Example: none.")
    with pytest.raises(LookupError, match="NoSuchRule"):
        all_notes()
