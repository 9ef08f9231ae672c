"""Compares the names of fields and functions, and applies `--field` and `--function`.

Case, `_`, `-` and `?` are ignored in names. Linearizability models accept common synonyms, such as `get`, `put`,
`compare_and_swap` and `lock`. Map other names:

    --field Payload=value       read Payload as the value
    --field output.N=value      only in completions (input.N: invocations)
    --field Shard=ignore        ignore and count the field
    --field put.result=ignore   ignore put's result (put.argument: its argument)
    --function store=write      rename a function or micro-operation
    --function stats=ignore     ignore and count these operations

A field can be read as:

- Jepsen's `type`, `process`, `f`, `key`, `value`, `error`, `time`, `index`
- Porcupine's `call`, `return`, `input`, `output`
- `expected`: a compare-and-set's old value; `value` is then the new one
- `applied`: true or "ok" took effect, false or "rejected" did not, other words are indeterminate
- `found`: false if the read found nothing
- `unknown`: true or any text if the operation is indeterminate
- a model's `version`, `expected_version`, `offset`, `generation`, `session`, `ephemeral`, `owner`, `final?`
"""

import re
from collections.abc import Iterable, Mapping
from copy import copy
from enum import StrEnum
from functools import lru_cache
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean

IGNORE = "ignore"
#: Fields that only some models read.
MODEL_FIELDS = ("version", "expected_version", "offset", "generation", "session", "ephemeral", "final?")
#: The fields that `--field` can map to.
TARGETS = (
    "type",
    "process",
    "f",
    "key",
    "value",
    "error",
    "time",
    "index",
    "call",
    "return",
    "input",
    "output",
    "expected",
    "applied",
    "found",
    "unknown",
    *MODEL_FIELDS,
    "owner",
    IGNORE,
)
INPUT, OUTPUT = "input", "output"
_SIDES = {"input": INPUT, "invoke": INPUT, "output": OUTPUT, "completion": OUTPUT}
#: Groups of synonyms for one function. A model accepts any of them for its own name.
_SYNONYMS = (
    ("read", "get", "load", "readinit"),
    ("write", "put", "set", "store"),
    ("cas", "compareandset", "compareandswap"),
    ("delete", "del", "remove"),
    ("acquire", "lock", "trylock"),
    ("release", "unlock"),
    ("enqueue", "enq", "offer"),
    ("dequeue", "deq"),
    ("txn", "transaction"),
)
_SEPARATORS = re.compile(r"[\s_?-]")
_WORDS = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|[0-9]+")


@lru_cache(maxsize=4_096)
def normalize_name(name: str) -> str:
    """Return the name in lower case and without separators."""
    return _SEPARATORS.sub("", name).lower()


def words_of(name: object) -> list[str]:
    """Return the words and numbers of a name in lower case: `startedAt` and `STARTED_AT` both have two."""
    return [word.lower() for word in _WORDS.findall(str(name))]


@lru_cache(maxsize=4_096)
def synonyms(f: str) -> tuple[str, ...]:
    """Return the normalized name of a function, followed by its synonyms."""
    own = normalize_name(f)
    return (own, *next((names for names in _SYNONYMS if own in names), ()))


def spellings(**names: str) -> dict[str, str]:
    """Return a table from each spelling to its name: `spellings(key="k")` is {"key": "key", "k": "key"}."""
    return {
        normalize_name(synonym): name.rstrip("_")
        for name, others in names.items()
        for synonym in (name, *others.split())
    }


class ResultMeaning(StrEnum):
    """What the result of a command says. `interpretation.answers` defines each."""

    PREVIOUS = "previous"
    CHANGED = "changed"
    APPLIED = "applied"
    OFFSET = "offset"


class NameMapping:
    """The user's `--field` and `--function` options.

    fields, functions: the name in the history -> the name to read it as, or "ignore".
    Raises InputError if a field is mapped to an unknown target.
    """

    def __init__(self, fields: Mapping[str, str] | None = None, functions: Mapping[str, str] | None = None) -> None:
        #: (INPUT, OUTPUT or "" for both; normalized name) -> one of TARGETS.
        self.fields: dict[tuple[str, str], str] = {}
        self.functions = {
            normalize_name(str(theirs).lstrip(":")): ours.lstrip(":") for theirs, ours in (functions or {}).items()
        }
        #: The normalized names of the functions whose results, or whose arguments, are ignored.
        self.ignored_results: list[str] = []
        self.ignored_arguments: list[str] = []
        #: By the normalized name of a function.
        self.result_meanings: dict[str, ResultMeaning] = {}
        for theirs, ours in (fields or {}).items():
            self._add_field(theirs, ours)

    def _add_field(self, theirs: str, ours: str) -> None:
        before, _, name = normalize_name(theirs.lstrip(":")).partition(".")
        if name == "result" and before not in _SIDES and (meaning := normalize_name(ours.lstrip(":"))) != IGNORE:
            if meaning not in list(ResultMeaning):
                raise InputError(f"--field {theirs}={ours}: a result is read as {', '.join(ResultMeaning)} or {IGNORE}")
            self.result_meanings[before] = ResultMeaning(meaning)
            return
        targets = {normalize_name(target): target for target in TARGETS} | {"result": "value", "argument": "value"}
        target = targets.get(normalize_name(ours.lstrip(":")))
        if target is None:
            raise InputError(f"--field {theirs}={ours}: no field is read as {ours!r}; {did_you_mean(ours, TARGETS)}")
        if name and before in _SIDES:
            self.fields[_SIDES[before], name] = target
        elif name in ("result", "argument") and target == IGNORE:
            (self.ignored_results if name == "result" else self.ignored_arguments).append(before)
        else:
            self.fields["", normalize_name(theirs.lstrip(":"))] = target

    def field(self, name: Any, side: str = "", known_as: str | None = None) -> str | None:
        """Return what `--field` says to read a field as, or None if the user has not mapped it.

        known_as: Fencepost's own name for the field, such as `error` for `Err`. For the names that messages suggest, an
            option that uses this name matches too.
        """
        small = normalize_name(str(name))
        found = self.fields.get((side, small)) or self.fields.get(("", small))
        return found or (self.field(known_as, side) if known_as in ("error", "ok", "new", "expected") else None)

    def result_meaning(self, f: str) -> ResultMeaning | None:
        """Return what the user has said about the results of a function, under any of its names."""
        given = self.result_meanings.items()
        return next(
            (argument for name, argument in given if normalize_name(self.functions.get(name, name)) in synonyms(f)),
            None,
        )

    def with_results(self, meanings: Mapping[str, ResultMeaning]) -> NameMapping:
        """Return a copy with the meanings of further functions' results."""
        other = copy(self)
        other.result_meanings = self.result_meanings | {normalize_name(f): meaning for f, meaning in meanings.items()}
        return other

    def function(self, name: Any) -> str | None:
        """Return the name that the user mapped the function to, or None."""
        return self.functions.get(normalize_name(str(name))) if self.functions else None


def mapping_of(option: str, given: Iterable[str]) -> dict[str, str]:
    """Parse option values such as "put=write" or "a=b,c=d". Raises InputError, which names the option."""
    mapping: dict[str, str] = {}
    for text in (part for several in given for part in several.split(",")):
        theirs, _, ours = (part.strip() for part in text.rpartition("="))
        if not theirs or not ours:
            raise InputError(f"{option} {text}: write NAME=NAME, the history's name first, or NAME={IGNORE}")
        if mapping.setdefault(theirs, ours) != ours:
            raise InputError(f"{option} {text}: {theirs} is already read as {mapping[theirs]}; give it once")
    return mapping
