"""Collects the examples and exemptions of each rule from the checkers' docstrings, as `checkers.kafka` describes."""

import pkgutil
import re
from collections.abc import Iterator
from importlib import import_module
from typing import NamedTuple

from fencepost.checkers import kafka
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.suite.registry import RULES

_TAG = re.compile(r"((?:\*[\w-]+\*,\s+)*\*[\w-]+\.\*)\s+(.*)", re.DOTALL)
_EXAMPLE = re.compile(r"([A-Z]\w+): (.*)")
#: The modules of this package check real clusters.
_REAL = f"{kafka.__name__}.black_box."


class Note(NamedTuple):
    """A paragraph about some rules, and the items of its list."""

    rules: tuple[Rule, ...]
    text: str
    items: tuple[str, ...] = ()


def all_notes() -> list[Note]:
    """Return all notes: examples first, and those about real clusters last. Raises LookupError for an unknown rule."""
    names = [module.name for module in pkgutil.walk_packages(kafka.__path__, f"{kafka.__name__}.") if not module.ispkg]
    notes = [note for name in names if not name.startswith(_REAL) for note in _notes_of(name)]
    real = [note for name in names if name.startswith(_REAL) for note in _notes_of(name)]
    return [*sorted(notes, key=lambda note: not note.text.startswith("Example")), *map(_on_real_cluster, real)]


def _on_real_cluster(note: Note) -> Note:
    if note.text.startswith("Example:"):
        return note._replace(text=note.text.replace(":", " on a real cluster:", 1))
    return note._replace(text=f"On a real cluster, {note.text[0].lower()}{note.text[1:]}")


def _notes_of(module: str) -> Iterator[Note]:
    paragraphs = (import_module(module).__doc__ or "").strip().split("\n\n")
    for before, paragraph, after in zip(["", *paragraphs], paragraphs, [*paragraphs[1:], ""], strict=False):
        if tag := _TAG.match(paragraph):
            rules, text = tuple(_rule(name, module) for name in re.findall(r"[\w-]+", tag[1])), _one_line(tag[2])
            yield Note(rules, text, _items(after) if text.endswith(":") else ())
        elif before.startswith("Examples"):
            for example in filter(None, map(_EXAMPLE.match, _items(paragraph))):
                yield Note((_rule(example[1], module),), f"Example: {example[2]}")


def _rule(name: str, module: str) -> Rule:
    """If two rules have the name, the module means the one that it defines."""
    found = [rule for rule in RULES if rule.name == name]
    if len(found) > 1:
        found = [rule for rule in found if any(rule is value for value in vars(import_module(module)).values())]
    if len(found) != 1:
        raise LookupError(f"the docstring of {module} names the rule {name}, which does not exist")
    return found[0]


def _items(paragraph: str) -> tuple[str, ...]:
    return tuple(map(_one_line, re.split(r"^- ", paragraph, flags=re.MULTILINE)[1:]))


def _one_line(text: str) -> str:
    return " ".join(text.split())
