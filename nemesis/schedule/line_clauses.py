"""Splits the line of a fault into its kind, its clauses and its fields. `line_fields` turns them into a fault."""

import re
from collections.abc import Container
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.aliases import KIND_SYNONYMS, VERBS
from fencepost.nemesis.core.grammar import UNITS, Start, parse
from fencepost.nemesis.core.target_text import Member, Nodes
from fencepost.nemesis.core.targets import ROLES
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import unknown_kind

if TYPE_CHECKING:
    from lark import Token, Tree

#: The key of the nodes that follow the kind directly.
SUBJECT = ""
#: The word of each rule of the grammar that has nodes, and of each that has a value.
_OF_NODES = {"subject": SUBJECT, "from_": "from", "to": "to", "between": "between"}
_OF_VALUES = {"at": "at", "duration": "for", "every": "every", "times": "times", "by": "by"}


@dataclass(slots=True)
class Clauses:
    """The parts of a line.

    verb: the word for the kind, as typed.
    own: the names of the plugins' faults and targets.
    nodes: those after the kind (`SUBJECT`), and after `from`, `to` and `between`.
    values: the amount after `at`, `for`, `every` and `by`, and before `times`.
    fields: those that are written as FIELD=VALUE, or have their own place in the line.
    direction: the word before `by`, such as "back". traffic: a word such as "packets".
    is_together, is_in_turn: the line says "at once", or "one by one".
    """

    kind: str
    verb: str
    own: Container[str] = ()
    nodes: dict[str, Nodes] = field(default_factory=dict)
    values: dict[str, str] = field(default_factory=dict)
    fields: dict[str, Any] = field(default_factory=dict)
    direction: str | None = None
    traffic: str | None = None
    is_together: bool = False
    is_in_turn: bool = False

    def give(self, name: str, value: Any) -> None:
        """Set a field. Raises InputError if the line has set it already."""
        if name in self.fields:
            raise InputError(f"gives the field {name} twice; keep one of them")
        self.fields[name] = value

    @property
    def takes(self) -> tuple[str, ...]:
        """The fields of its kind. A plugin's fault has none."""
        kind = KINDS.get(self.kind)
        return () if kind is None else (*kind.needs, *kind.may)


def split_kind(line: str, own: Container[str] = ()) -> tuple[Clauses, list[str]]:
    """Read the kind, which may have two words, and return the remaining words too. Raises InputError."""
    first, *rest = line.split()
    first = first.removesuffix(",")
    if first.replace("-", "_") in own and first not in KIND_SYNONYMS:
        return Clauses(first, first, own), rest
    first = first.lower().replace("_", "-")
    second, *after = (rest[1:] if rest[:1] in (["the"], ["a"]) else rest) or [""]
    # "slow controller 101" is the kind `slow`, and not `slow-controller`.
    phrases = [] if first in KINDS and second in ROLES else [(f"{first}-{second.strip('-,')}", after)]
    for verb, words in (*phrases, (first, rest)):
        if (kind := KIND_SYNONYMS.get(verb) or VERBS.get(verb, verb)) in KINDS:
            return Clauses(kind, verb, own), words
    raise InputError(unknown_kind(first, KINDS))


def split_line(line: str, own: Container[str]) -> Clauses:
    """Split a line. own: the names of the plugins' faults and targets. Raises InputError."""
    clauses, words = split_kind(line, own)
    if split := re.search(r"\b[0-9]+(?:m [0-9]+s|h [0-9]+m)\b", " ".join(words)):
        raise InputError(f"`{split[0]}` is two times; write a time with one unit, such as 90s")
    for tree in parse(" ".join(words), start_of(clauses.kind)).children:
        assert not isinstance(tree, str)
        _take(clauses, tree)
    has_target = SUBJECT in clauses.nodes or "target" in clauses.fields
    if line.split()[1:3] == ["the", "controller"] and clauses.verb.endswith("-controller") and not has_target:
        clauses.nodes[SUBJECT] = Nodes(((Member("active-controller"),),))  # "remove the controller"
    return clauses


def start_of(name: str) -> Start:
    """Return the rule of the grammar for what follows a kind."""
    if (kind := KINDS.get(name)) is None:
        return "on_nodes"
    if has_trait(name, Trait.MEETS_REQUESTS):
        return "on_requests"
    if has_trait(name, Trait.MEETS_CALLS):
        return "on_calls"
    if kind.has_target or {"partition", "topic"}.isdisjoint((*kind.needs, *kind.may)):
        return "on_nodes"
    return "election" if "election" in kind.needs else "on_topic"


def _take(clauses: Clauses, tree: Tree[Token]) -> None:
    rule, words = str(tree.data), [str(child) for child in tree.children if isinstance(child, str)]
    if rule in _OF_NODES:
        (nodes,) = tree.children
        assert not isinstance(nodes, str)
        if _OF_NODES[rule] in clauses.nodes:
            raise InputError(f"give `{_OF_NODES[rule]}` once")
        clauses.nodes[_OF_NODES[rule]] = Nodes.of(nodes)
    elif rule in _OF_VALUES:
        _take_value(clauses, _OF_VALUES[rule], words)
    elif rule == "field":
        name, _, text = words[0].partition("=")
        clauses.give(*(("setting", words[0]) if "." in name else (name, _value(name, text))))
    elif rule == "request":
        for name, word in zip(("request", "error"), words, strict=False):
            clauses.give(name, word)
    elif rule == "dependency":
        clauses.give("target" if words[0].isdecimal() else "dependency", words[0])
    elif rule == "named":
        clauses.give("partition" if "partition" in clauses.takes else "topic", words[0])
    elif rule == "choice":
        clauses.give("election", words[0].lower())
    elif rule == "forever":
        clauses.give("remains", True)
    elif rule == "traffic":
        clauses.traffic = words[0].split()[-1].lower()
    else:
        clauses.is_together |= rule == "together"
        clauses.is_in_turn |= rule == "in_turn"


def _take_value(clauses: Clauses, word: str, typed: list[str]) -> None:
    if word in clauses.values:
        raise InputError(f"give `{word}` once")
    if len(typed) > 1:
        clauses.direction = typed[0].lower()
    text = typed[-1]
    if word == "times":
        text = text.split()[0]
    elif word == "every" and text in ("second", "minute", "hour"):
        text = f"1{UNITS[text]}"
    elif text.lstrip("-+")[:1].isdigit():  # "1 sec .. 3 seconds" is "1s..3s"
        text = re.sub("[a-z%]+", lambda unit: UNITS.get(unit[0], unit[0]), "".join(text.lower().split()))
    clauses.values[word] = text


def _value(name: str, text: str) -> Any:
    if name == "replicas" and re.fullmatch(r"\d{1,9}(,\d{1,9})*", ids := text.removeprefix("[").removesuffix("]")):
        return list(map(int, ids.split(",")))
    if re.fullmatch(r"-?\d{1,18}", text) and name not in ("topic", "other"):
        return int(text)
    return {"true": True, "false": False}.get(text, text)
