"""Decides whether the function numbers of a file can be those of Porcupine's own tests.

Any Go `iota` is written as such a number, so only the operations' fields can show what it means. Only their shape is
used here, which is the same for all lines of a template.
"""

from dataclasses import dataclass
from itertools import permutations

from fencepost.histories.foreign.context import Numbering
from fencepost.histories.foreign.names import synonyms
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.source import Lines

OF_MAP, OF_REGISTER = ("get", "put", "append"), ("read", "write", "cas")


@dataclass(slots=True)
class _Use:
    """The fields of all operations with one number. Zero values do not count.

    has_bare_value: a value stands beside the times, where it may be an argument or a result.
    has_second: an operation that is no compare-and-set has an expected or a new value too.
    """

    line: int
    has_argument: bool = False
    has_bare_value: bool = False
    has_second: bool = False
    has_other_fields: bool = False
    are_pairs: bool = True
    are_strings: bool = True

    def misfit(self, f: str) -> str | None:
        """Return why these operations cannot be of this function, or None."""
        if self.has_second:
            return "it has a second argument"
        if f in ("get", "read"):
            return "it has an argument" if self.has_argument else None
        if not (self.has_argument or self.has_bare_value):
            return "all its values are empty"
        if f == "cas" and not self.are_pairs:
            return "it lacks an expected or a new value"
        return "its values are not strings" if f == "append" and not self.are_strings else None


class NumberedFunctions:
    """Collects the operations of one file whose function is a number that the user has not named."""

    def __init__(self, lines: Lines) -> None:
        self._lines = lines
        self._uses: dict[tuple[int, str], _Use] = {}

    def add(self, number: int, invocation: HistoryOp, is_bare: bool) -> None:
        """Take an invocation. `is_bare` says that its line has neither an input nor an output."""
        f, value = invocation.f, invocation.value
        use = self._uses.get((number, f)) or self._uses.setdefault((number, f), _Use(invocation.line))
        is_pair = isinstance(value, list) and len(value) == 2
        use.are_pairs &= is_pair
        use.are_strings &= value is None or isinstance(value, str)
        use.has_second |= "new" in invocation.extra or "expected" in invocation.extra
        use.has_other_fields |= any(invocation.extra.values())
        is_set = any(value) if is_pair else bool(value)
        if is_set and not any(name in synonyms(f) for name in self._lines.reading.names.ignored_arguments):
            use.has_bare_value |= is_bare
            use.has_argument |= not is_bare

    def conclude(self) -> None:
        """Note how the numbers were read, and which other numberings fit. Raises HistoryError if this one does not."""
        if not self._uses:
            return
        reading, uses = self._lines.reading, dict(sorted(self._uses.items()))
        named = {number: f for number, f in reading.names.functions.items() if number.isdecimal()}
        taken = {name for f in named.values() for name in synonyms(f)}
        for (number, f), use in uses.items():
            if why := ("another number has that name" if f in taken else use.misfit(f)):
                advice = f"say what each number means, as in --function {number}=NAME"
                error = self._lines.error(f"the function {number} cannot be {f}, because {why}; {advice}", use.line)
                if not use.has_other_fields:
                    raise error
                reading.misnumbered = error
                reading.gap(str(error))
                return
        self._lines.remark(
            f"the functions are read as in Porcupine's tests: {', '.join(f'{number} as {f}' for number, f in uses)}"
        )
        if {*named, *(str(number) for number, _ in uses)} >= {"0", "1", "2"}:
            return
        assumed = tuple(f for _, f in uses)
        for names in permutations(OF_MAP if assumed[0] in OF_MAP else OF_REGISTER, len(uses)):
            if (
                names != assumed
                and taken.isdisjoint(names)
                and not any(map(_Use.misfit, uses.values(), names, strict=False))
            ):
                reading.numberings.append(Numbering(tuple(number for number, _ in uses), assumed, names))
