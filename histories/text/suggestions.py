"""Suggests a correction for an unknown name. All messages about unknown names use this.

>>> did_you_mean("KAFKA-7359", ["KAFKA-7395", "KAFKA-1211"], listed_by="fencepost bugs")
'did you mean KAFKA-7395? (`fencepost bugs` lists them all)'
>>> did_you_mean("crash", ["kill", "pause"], other_words={"crash": ("kill",)})
'did you mean kill?'
>>> did_you_mean("paxos", ["kraft", "zk"])
'must be one of kraft, zk'
"""

import difflib
from collections.abc import Iterable, Mapping

#: The known names are listed if the list has at most this many characters.
_MAX_LIST_CHARACTERS = 120
#: The minimum similarity, from 0 to 1. Swapping two letters in a word of seven gives 0.7.
_MIN_SIMILARITY = 0.6
#: A shorter input is a substring of too many names.
_MIN_SUBSTRING = 3
_MOST_SHOWN = 3


def nearest(name: object, known: Iterable[str], other_words: Mapping[str, tuple[str, ...]] | None = None) -> list[str]:
    """Return the known names that the user may have meant: by synonym, by substring, or by similar spelling.

    other_words: a common word -> our names for it. Only names in `known` are returned.
    """
    typed = str(name).strip().lower().replace("_", "-").replace(" ", "-")
    names = {candidate.lower(): candidate for candidate in known}
    meant = [other_word for other_word in (other_words or {}).get(typed, ()) if other_word.lower() in names]
    if meant:
        return meant
    parts = [name for name in names if len(typed) >= _MIN_SUBSTRING and typed in name]
    near = (
        parts if 0 < len(parts) <= _MOST_SHOWN else difflib.get_close_matches(typed, names, n=1, cutoff=_MIN_SIMILARITY)
    )
    return [names[match] for match in near]


def did_you_mean(
    name: object, known: Iterable[str], *, listed_by: str = "", other_words: Mapping[str, tuple[str, ...]] | None = None
) -> str:
    """Return the end of a message about an unknown name: a suggestion, or the known names.

    listed_by: the command that lists the names. Give it if there are many.
    """
    names = list(known)
    near = nearest(name, names, other_words)
    if near:
        return f"did you mean {_either(near)}?" + (f" (`{listed_by}` lists them all)" if listed_by else "")
    listed = ", ".join(names)
    if not listed_by or len(listed) <= _MAX_LIST_CHARACTERS:
        return f"must be one of {listed}"
    return f"`{listed_by}` lists them all"


def ignoring(option: str, condition: str) -> str:
    """Return the advice to ignore part of a history. That can hide a violation, so the option is not ready to paste."""
    return f"add {option}=NAME, where NAME is ignore only if {condition}"


def function_advice(f: str, known: Iterable[str]) -> str:
    """Return the end of a message about a function that a model lacks. Skipping it blindly could hide a violation."""
    meant = next(iter(nearest(f, known)), None)
    mapped = f"if it means {meant}" if meant else "if it is one of these"
    return (
        f"choose another --model; or, {mapped}, add --function {f:.60}={meant or 'NAME'}; use ignore as that name "
        "only if it neither reads nor changes the object"
    )


def _either(names: list[str]) -> str:
    return names[0] if len(names) == 1 else f"{', '.join(names[:-1])} or {names[-1]}"
