"""Names of fields and functions: how they are compared, and how `--field` and `--function` map them.

Case, `_`, `-` and a final `?` do not count in a name: `ClientId`, `client_id` and `:client-id` are the same.
Linearizability models also read the usual synonyms of their functions, such as `get` for `read`, `put` or `set` for
`write`, `compare_and_swap` for `cas` and `lock` for `acquire`. Other names are mapped by options:

    --field Payload=value       read the field Payload as the value
    --field output.N=value      only in outputs or completions; `input.N` only in inputs or invocations
    --field Shard=ignore        leave the field out, and count it
    --field put.result=ignore   leave out what put returns; `read.argument` is what read is invoked with
    --function store=write      read the function store as write; also in the micro-operations of a transaction
    --function stats=ignore     leave these operations out, and count them

| a field can be read as | meaning |
| --- | --- |
| `type`, `process`, `f`, `key`, `value`, `error`, `time`, `index` | Jepsen's fields |
| `call`, `return`, `input`, `output` | Porcupine's fields |
| `expected` | the value that a compare-and-set expects; `value` is then the new one |
| `applied` | true or "ok": it took effect; false or "rejected": it did not; any other word: indeterminate |
| `found` | false: the read found nothing |
| `unknown` | true, or any text: the operation is indeterminate |
| `version`, `expected_version`, `offset`, `generation`, `session`, `ephemeral`, `final?` | fields of some models |
"""

import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean

IGNORE = "ignore"
#: Fields that only some models read.
MODEL_FIELDS = ("version", "expected_version", "offset", "generation", "session", "ephemeral", "final?")
#: What a field can be read as.
TARGETS = ("type", "process", "f", "key", "value", "error", "time", "index", "call", "return", "input", "output",
           "expected", "applied", "found", "unknown", *MODEL_FIELDS, IGNORE)
INPUT, OUTPUT = "input", "output"
_SIDES = {"input": INPUT, "invoke": INPUT, "output": OUTPUT, "completion": OUTPUT}
#: Names of one function. A model reads each of them as the one that it has.
_SYNONYMS = (
    ("read", "get", "load", "readinit"), ("write", "put", "set", "store"), ("cas", "compareandset", "compareandswap"),
    ("delete", "del", "remove"), ("acquire", "lock", "trylock"), ("release", "unlock"), ("enqueue", "enq", "offer"),
    ("dequeue", "deq"), ("txn", "transaction"))
_SEPARATORS = re.compile(r"[\s_?-]")


@lru_cache(maxsize=4_096)
def normalize_name(name: str) -> str:
    """The name as it is compared: in lower case, without separators."""
    return _SEPARATORS.sub("", name).lower()


@lru_cache(maxsize=4_096)
def synonyms(f: str) -> tuple[str, ...]:
    """The plain names of a function, its own first."""
    own = normalize_name(f)
    return (own, *next((names for names in _SYNONYMS if own in names), ()))


def spellings(**names: str) -> dict[str, str]:
    """A table from each spelling to its name: `spellings(key="k")` is {"key": "key", "k": "key"}."""
    return {normalize_name(one): name.rstrip("_") for name, others in names.items() for one in (name, *others.split())}


class NameMapping:
    """The user's mapping of names.

    fields, functions: the history's name -> the name to read it as, or "ignore".
    Raises InputError for a field that is mapped to a name that no field has.
    """

    def __init__(self, fields: Mapping[str, str] | None = None, functions: Mapping[str, str] | None = None) -> None:
        #: (INPUT, OUTPUT or "" for both; the plain name) -> one of TARGETS.
        self.fields: dict[tuple[str, str], str] = {}
        self.functions = {
            normalize_name(str(theirs).lstrip(":")): ours.lstrip(":") for theirs, ours in (functions or {}).items()}
        #: The plain names of the functions whose results, and whose arguments, are left out.
        self.ignored_results: list[str] = []
        self.ignored_arguments: list[str] = []
        for theirs, ours in (fields or {}).items():
            self._add_field(theirs, ours)

    def _add_field(self, theirs: str, ours: str) -> None:
        targets = {normalize_name(target): target for target in TARGETS} | {"result": "value", "argument": "value"}
        target = targets.get(normalize_name(ours.lstrip(":")))
        if target is None:
            raise InputError(f"--field {theirs}={ours}: no field is read as {ours!r}; {did_you_mean(ours, TARGETS)}")
        before, _, name = normalize_name(theirs.lstrip(":")).partition(".")
        if name and before in _SIDES:
            self.fields[_SIDES[before], name] = target
        elif name in ("result", "argument") and target == IGNORE:
            (self.ignored_results if name == "result" else self.ignored_arguments).append(before)
        else:
            self.fields["", normalize_name(theirs.lstrip(":"))] = target

    def field(self, name: Any, side: str = "", known_as: str | None = None) -> str | None:
        """What the user said that the field is, on this side of an operation; None if they said nothing.

        known_as: our name for this spelling. Messages propose options with some of these, such as `error` for `Err`.
        """
        small = normalize_name(str(name))
        found = self.fields.get((side, small)) or self.fields.get(("", small))
        return found or (self.field(known_as, side) if known_as in ("error", "ok", "new", "expected") else None)

    def function(self, name: Any) -> str | None:
        """What the user said that the function is; None if they said nothing."""
        return self.functions.get(normalize_name(str(name))) if self.functions else None


def mapping_of(option: str, given: Iterable[str]) -> dict[str, str]:
    """The mapping that texts such as "put=write" or "a=b,c=d" stand for. Raises InputError, naming the option."""
    mapping: dict[str, str] = {}
    for text in (part for several in given for part in several.split(",")):
        theirs, _, ours = (part.strip() for part in text.rpartition("="))
        if not theirs or not ours:
            raise InputError(f"{option} {text}: write NAME=NAME, the history's name first, or NAME={IGNORE}")
        if mapping.setdefault(theirs, ours) != ours:
            raise InputError(f"{option} {text}: {theirs} is already read as {mapping[theirs]}; give it once")
    return mapping
