"""Lists the ways in which a user's model may want a history read, and asks if the verdict depends on the way.

Two things can be unclear: whether an error is a timeout, a refusal or an answer, and how a function is spelled.
"""

import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, product

from fencepost.checkers.linearizability.models.verbatim import (
    ErrorMeaning,
    VerbatimReader,
    examples_of,
    has_unclear_error,
)
from fencepost.checkers.linearizability.operation import Model, ModelError
from fencepost.harness.results.checking.model_code import ModelCode
from fencepost.histories.errors import InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.pairing import Call

#: Each combination of meanings is checked for at most so many different errors.
_MOST_ERRORS = 5


def error_options(options: Iterable[str]) -> dict[str, ErrorMeaning]:
    """Return the meaning that options such as "refusal=ErrFenced" give to each pattern. Raises InputError."""
    meanings: dict[str, ErrorMeaning] = {}
    for text in options:
        name, _, pattern = (part.strip() for part in text.partition("="))
        if name not in list(ErrorMeaning) or not pattern:
            raise InputError(
                f"--option {text}: your model has only timeout=ERROR, refusal=ERROR and answer=ERROR; remove it"
            )
        if meanings.setdefault(pattern, ErrorMeaning(name)) != name:
            raise InputError(f"--option {text}: {pattern} has another meaning already; give it once")
    return meanings


def _matches(pattern: str, error: str) -> bool:
    return re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), error.strip(), re.DOTALL) is not None


def _pattern_of(error: str) -> str:
    """Return the error with * for each address, which differs between the calls."""
    return re.sub(r"\d+(?:[.:]\d+){2,}", "*", error)


class Questions:
    """What is unclear about one history.

    assumed: the reader for the first check. It takes unclear errors for timeouts.
    """

    def __init__(
        self, model: Model, reader: VerbatimReader, calls: Sequence[Call], options: Iterable[str], reading: ReadContext
    ) -> None:
        examples, patterns = examples_of(calls), error_options(options)
        self._spellings = _spellings(model, dict.fromkeys(call.f for call in examples), reading)
        #: The first call with each error that no option explains, by a pattern for the errors that are alike.
        self._unexplained: dict[str, list[Call]] = {}
        errors: dict[str, ErrorMeaning] = {}
        for call in filter(has_unclear_error, examples):
            if call.error not in errors:
                best = max((pattern for pattern in patterns if _matches(pattern, call.error)), key=len, default="")
                errors[call.error] = patterns.get(best, ErrorMeaning.TIMEOUT)
                if not best:
                    self._unexplained.setdefault(_pattern_of(call.error), []).append(call)
        for pattern, meaning in patterns.items():
            if not any(_matches(pattern, error) for error in errors):
                reading.note(f"--option {meaning}={pattern} has no effect: no output has such an unknown error")
        functions = {f: names[0] for f, names in self._spellings.items() if names[0] != f}
        self.assumed = replace(reader, functions=functions, errors=errors)

    def __bool__(self) -> bool:
        return bool(self._unexplained) or any(len(names) > 1 for names in self._spellings.values())

    def first(self, was_violated: bool, is_violated: Callable[[VerbatimReader], bool]) -> str | None:
        """Return a question on which the verdict depends, or None. `is_violated` checks with another reader."""
        for reader, question in chain(self._other_spellings(), self._other_errors(was_violated)):
            try:
                if is_violated(reader) != was_violated:
                    return question
            except InputError as error:  # a model that raises an exception is not written for this way
                if isinstance(error.__cause__, ModelError):
                    raise
        return self._about_error(next(iter(self._unexplained))) if len(self._unexplained) > _MOST_ERRORS else None

    def _other_spellings(self) -> Iterator[tuple[VerbatimReader, str]]:
        assumed, unclear = self.assumed, {f: names for f, names in self._spellings.items() if len(names) > 1}
        changes = [{f: name} for f, names in unclear.items() for name in names[1:]]
        if len(unclear) > 1:
            changes.append({f: names[1] for f, names in unclear.items()})
        for change in changes:
            names = unclear[next(iter(change))]
            options = " or ".join(f"--function {shlex.quote(f'{names[1]}={name}')}" for name in names)
            question = f"the verdict depends on whether your model calls a function {' or '.join(names)}; add {options}"
            yield replace(assumed, functions={**assumed.functions, **change}), question

    def _other_errors(self, was_violated: bool) -> Iterator[tuple[VerbatimReader, str]]:
        unexplained = self._unexplained
        if not 0 < len(unexplained) <= _MOST_ERRORS:
            return
        # A timeout allows all that a refusal does. So refusals cannot remove a violation, and timeouts cannot add one.
        meanings = ErrorMeaning.ANSWER, ErrorMeaning.TIMEOUT if was_violated else ErrorMeaning.REFUSAL
        choices = [{pattern: meaning} for pattern in unexplained for meaning in meanings]
        choices += (dict(zip(unexplained, each, strict=True)) for each in product(meanings, repeat=len(unexplained)))
        changes = (tuple(item for item in choice.items() if item[1] != ErrorMeaning.TIMEOUT) for choice in choices)
        for change in filter(None, dict.fromkeys(changes)):
            errors = {call.error: meaning for pattern, meaning in change for call in unexplained[pattern]}
            yield replace(self.assumed, errors={**self.assumed.errors, **errors}), self._about_error(change[0][0])

    def _about_error(self, error: str) -> str:
        call = self._unexplained[error][0]
        name = shlex.quote(error if len(error) <= 60 else f"{error[:60]}*")
        question = (
            f"line {call.line}: {call.f} returned the error {name}, whose meaning may change the verdict; add --option "
            f"answer={name} if your model checks it, refusal={name} if the operation had no effect, and "
            f"timeout={name} only if it may still have taken effect"
        )
        errors = len(self._unexplained)
        return question + (f" (there are {errors} such errors, and * matches any text)" if errors > 1 else "")


def _spellings(model: Model, functions: Iterable[str], reading: ReadContext) -> dict[str, list[str]]:
    """Return the plausible spellings of each function that has capitals in the file, the likeliest first."""
    possible = {
        f: names
        for f in functions
        if f not in reading.names.functions.values()
        and len(names := list(dict.fromkeys([f, f.lower(), *reading.spellings.get(f, ())]))) > 1
    }
    if not possible:
        return {}
    code = ModelCode(model)
    found = {
        f: [name for name in names if name in code.strings] or [name for name in names if name in code.members]
        for f, names in possible.items()
    }
    # A function that the code does not name is for its `else` branch. If it names none, it may compute the names.
    is_unclear = not any(found.values()) and "f" in code.attributes
    has_capitals = any(names and f.lower() not in names for f, names in found.items())
    return {
        f: found[f] or (names if is_unclear and f.islower() else names[-1:] if has_capitals and f.islower() else [f])
        for f, names in possible.items()
    }
