"""Regular expressions from clients, matched in linear time (Thompson, 1968).

Kafka uses RE2/J for them (KIP-848, KIP-1152). With Python's `re`, a pattern such as `(.*)*x` would stop the cluster.
The syntax is what both have in common: no back references, look-arounds or possessive quantifiers.
"""

import re
from functools import lru_cache
from typing import NamedTuple

#: Counted repetitions are written out, and this limits the result.
MAX_STATES = 10_000

_FLAGS = re.compile(r"\(\?([ims]+)\)")
_GROUP = re.compile(r"\((?:\?(?:P?<\w+>|([ims]*):))?")
_ATOM = re.compile(r"\[\^?+\]?+(?:\\.|[^\]\\])*+\]|\\(?:x..|0[0-7]{0,2}|[^1-9NuU])|[^\\\[*+?]", re.DOTALL)
_QUANTIFIER = re.compile(r"(?:([*+?])|\{([0-9]{1,9})(,([0-9]{0,9}))?\})\??")
_COUNTS = {"*": (0, None), "+": (1, None), "?": (0, 1)}


class _State(NamedTuple):
    """A state of the automaton to which a pattern is compiled.

    test: matches one character or an anchor; None always passes.
    jumps: the positions of the next states, relative to this one.
    """

    test: re.Pattern[str] | None
    jumps: tuple[int, ...]


def is_valid(pattern: str) -> bool:
    """Return whether a broker takes this regular expression."""
    return _compiled(pattern) is not None


@lru_cache(maxsize=1024)
def matches(pattern: str, text: str) -> bool:
    """Return whether the pattern is valid and matches the whole text."""
    if (states := _compiled(pattern)) is None:
        return False
    following, seen = [0], set[int]()
    for position in range(len(text) + 1):
        waiting, following, seen = following, [], set()
        while waiting:
            if (index := waiting.pop()) in seen:
                continue
            seen.add(index)
            test, jumps = states[index] if index < len(states) else (None, ())
            if test is None:
                waiting += [index + jump for jump in jumps]
            elif found := test.match(text, position):
                (following if found.end() > position else waiting).append(index + 1)
    return len(states) in seen


@lru_cache(maxsize=64)
def _compiled(pattern: str) -> list[_State] | None:
    try:
        states, end = _alternatives(pattern, 0, "") if len(pattern) <= MAX_STATES else ([], 0)
    except re.error, ValueError, RecursionError:
        return None
    return states if end == len(pattern) else None


def _alternatives(pattern: str, position: int, flags: str) -> tuple[list[_State], int]:
    """Read up to a closing parenthesis or the end, and return that position too. Raises ValueError or re.error."""
    earlier: list[_State] | None = None
    states: list[_State] = []
    while position < len(pattern) and pattern[position] != ")":
        if pattern[position] == "|":
            earlier, states, position = _either(earlier, states), [], position + 1
        elif found := _FLAGS.match(pattern, position):
            flags, position = flags + found[1], found.end()
        else:
            item, position = _item(pattern, position, flags)
            if found := _QUANTIFIER.match(pattern, position):
                item, position = _repeated(item, found), found.end()
            states += item
        if len(earlier or ()) + len(states) > MAX_STATES:
            raise ValueError(pattern)
    return _either(earlier, states), position


def _item(pattern: str, position: int, flags: str) -> tuple[list[_State], int]:
    if found := _GROUP.match(pattern, position):
        states, position = _alternatives(pattern, found.end(), flags + (found[1] or ""))
        if position < len(pattern):
            return states, position + 1
    elif not _QUANTIFIER.match(pattern, position) and (found := _ATOM.match(pattern, position)):
        atom = r"\Z" if found[0] == r"\z" else found[0]
        return [_State(re.compile(f"(?{flags}:{atom})"), (1,))], found.end()
    raise ValueError(pattern)


def _either(first: list[_State] | None, second: list[_State]) -> list[_State]:
    if first is None:
        return second
    return [_State(None, (1, len(first) + 2)), *first, _State(None, (len(second) + 1,)), *second]


def _repeated(item: list[_State], quantifier: re.Match[str]) -> list[_State]:
    sign, low, comma, high = quantifier.groups()
    least, most = _COUNTS[sign] if sign else (int(low), int(high or low) if high or not comma else None)
    if (most is not None and most < least) or (most or least) * max(1, len(item)) > MAX_STATES:
        raise ValueError(quantifier[0])
    if most is None:
        return [*item * least, _State(None, (1, len(item) + 2)), *item, _State(None, (-len(item) - 1,))]
    return [*item * least, *[_State(None, (1, len(item) + 1)), *item] * (most - least)]
