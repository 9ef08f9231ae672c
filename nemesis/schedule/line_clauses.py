"""Splits the line of a fault into its kind, its clauses and its fields. `line_fields` gives them their meaning."""

import re
from collections.abc import Container
from dataclasses import dataclass, field
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.nemesis.core.aliases import KIND_SYNONYMS, VERBS
from fencepost.nemesis.core.target_text import BEFORE_NAME, plugin_target
from fencepost.nemesis.core.targets import ROLES, is_partition
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import unknown_kind

#: The key of the nodes that follow the kind directly.
SUBJECT = ""
_OF_NODES = ("from", "to", "between")
_OF_VALUES = ("at", "for", "every", "by")
_UNITS = {"ms|millis|milliseconds?": "ms", "s|secs?|seconds?": "s", "m|mins?|minutes?": "m", "h|hours?": "h"}
_UNITS |= {"us": "us", "%|percent": "%", "ppm": "ppm"}
_AMOUNT = re.compile(r"[-+]?[0-9][-0-9.a-z]*(?<=[0-9])(us|ms|s|m|h|%|ppm)")
#: Words between the kind and its nodes that add nothing, as in "drop all packets of broker 1".
_FILLER = re.compile(r"^((of|on|the|(all )?(packets|messages|traffic|network|links?|connections?))( |$))+")
_PHRASES = {
    r"\b(starting (at|after)|after) (?=[0-9])": "at ",
    r"\bevery (s|m)(econd|inute)\b": r"every 1\1",
    r"\bevery (?=broker|controller|server|node|zookeeper|client|follower|replica)": "all ",
    r"\bback(wards?)? by ": "by -",
    r"\b(forwards?|ahead) by ": "by ",
    r" (forever|permanently)(?= |$)": " remains=true",
    r" (at once|simultaneously)(?= |$)": "",
    r"^(?:rolling.)?restart (.*) one (?:by one|at a time)": r"rolling-restart \1",
    r"^(partition|split)( the)? (cluster|network)(?= (at|for|every) |$)": "halves",
    r", (?=(at|for|every|by) )": " ",
    r"^kill -9 ": "kill ",
}


@dataclass(slots=True)
class Clauses:
    """The parts of a line.

    verb: the word for the kind, as typed.
    nodes: the text after the kind (`SUBJECT`), and after `from`, `to` and `between`.
    values: the word after `at`, `for`, `every` and `by`, and before `times`.
    fields: those that are written as FIELD=VALUE.
    """

    kind: str
    verb: str
    nodes: dict[str, str] = field(default_factory=dict)
    values: dict[str, str] = field(default_factory=dict)
    fields: dict[str, Any] = field(default_factory=dict)

    def give(self, name: str, value: Any) -> None:
        """Set a field. Raises InputError if the line has set it already."""
        if name in self.fields:
            raise InputError(f"gives the field {name} twice; keep one of them")
        self.fields[name] = value


def normalized(line: str) -> str:
    """Return the line with one spelling for units, ranges and a few phrases."""
    line = re.sub(r" ?\.\. ?", "..", " ".join(line.split()))
    for spellings, unit in _UNITS.items():
        line = re.sub(rf"((?: |\.\.)[-+]?[0-9][0-9.]*) ?(?:{spellings})(?= |$|\.\.)", rf"\1{unit}", line)
    for phrase, plain in _PHRASES.items():
        line = re.sub(phrase, plain, line)
    return line


def split_kind(line: str, own: Container[str] = ()) -> tuple[Clauses, list[str]]:
    """Read the kind, which may have two words, and return the remaining words too. Raises InputError."""
    first, *rest = line.split()
    if first.replace("-", "_") in own and first not in KIND_SYNONYMS:
        return Clauses(first, first), rest
    first = first.lower().replace("_", "-")
    second, *after = (rest[1:] if rest[:1] in (["the"], ["a"]) else rest) or [""]
    # "slow controller 101" is the kind `slow`, and not `slow-controller`.
    phrases = [] if first in KINDS and second in ROLES else [(f"{first}-{second}", after)]
    for verb, words in (*phrases, (first, rest)):
        if (kind := KIND_SYNONYMS.get(verb) or VERBS.get(verb, verb)) in KINDS:
            return Clauses(kind, verb), words
    raise InputError(unknown_kind(first, KINDS))


def split_line(line: str, own: Container[str]) -> Clauses:
    """Split a normalized line. own: the names of the plugins' faults and targets. Raises InputError."""
    clauses, words = split_kind(line, own)
    words = _with_named_fields(clauses.kind, words)
    current, previous = SUBJECT, ""
    nodes: dict[str, list[str]] = {SUBJECT: []}
    while words:
        word, following = words.pop(0), "".join(words[:1])
        if "=" in word:
            name, _, text = word.partition("=")
            if name in ("target", "other") and (function := plugin_target(text, own)):
                text = f"plugin {function}"
            clauses.give(*(("setting", word) if "." in name else (name, _value(name, text))))
        elif previous in BEFORE_NAME:
            nodes[current].append(word)
        elif word == "for" and is_partition(following) and not following[0].isdigit():
            pass  # "elect-leader for orders-0"
        elif word in _OF_VALUES:
            _take_value(clauses, word, words.pop(0) if words else "")
        elif following == "times":
            _take_value(clauses, words.pop(0), word)
        elif _AMOUNT.fullmatch(word):
            if previous in _OF_NODES or previous == "until":
                raise InputError(f"`{previous}` takes no time; use `at` and `for`")
            _take_value(clauses, "by", word)
        elif word in _OF_NODES:
            if word in nodes:
                raise InputError(f"give `{word}` once")
            nodes[current := word] = []
        elif function := plugin_target(word, own):
            nodes[current] += ["plugin", function]
        else:
            nodes[current].append(word)
        previous = word
    clauses.nodes = {name: " ".join(found) for name, found in nodes.items()}
    if subject := _FILLER.sub("", clauses.nodes.pop(SUBJECT)):
        clauses.nodes[SUBJECT] = subject
    if empty := [name for name, text in clauses.nodes.items() if not text]:
        raise InputError(f"nodes must follow `{empty[0]}`")
    return clauses


def _take_value(clauses: Clauses, word: str, value: str) -> None:
    if word in clauses.values or not value:
        raise InputError(f"give `{word}` once, and with {'an amount' if word in ('by', 'times') else 'a time'}")
    clauses.values[word] = value


def _with_named_fields(kind: str, words: list[str]) -> list[str]:
    """Turn `Produce with ERROR on TARGET` into `request=Produce error=ERROR TARGET`, and likewise `db on TARGET`."""
    text = " ".join(words)
    times = r"^((?:(?:at|for|by|every) \S+ )*+)"
    if has_trait(kind, Trait.MEETS_REQUESTS):
        text = re.sub(times + r"(\w+) with (\w+)", r"\1request=\2 error=\3", text)
        text = re.sub(times + r"([A-Z]\w*)(?= |$)", r"\1request=\2", text)
    elif has_trait(kind, Trait.MEETS_CALLS):
        text = re.sub(times + r"(?!(?:on|at|for|by|every|[0-9]+) )([^= ]+)(?= |$)", r"\1dependency=\2", text)
    return text.split()


def _value(name: str, text: str) -> Any:
    if name == "replicas" and re.fullmatch(r"\d{1,9}(,\d{1,9})*", ids := text.removeprefix("[").removesuffix("]")):
        return list(map(int, ids.split(",")))
    if re.fullmatch(r"-?\d{1,18}", text) and name not in ("topic", "other"):
        return int(text)
    return {"true": True, "false": False}.get(text, text)
