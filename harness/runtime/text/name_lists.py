"""Lists of names that are short enough to leave room for the rest of a sentence."""

from collections.abc import Sequence

from fencepost.harness.runtime.text.words import joined

_MOST_NAMED = 3
#: The characters for the topics of one sentence.
_ROOM = 44
#: A longer name is left out where it is only an example.
SHORT_NAME = 24


def some(names: Sequence[str], most: int = _MOST_NAMED) -> str:
    """List the first few names, and count the rest."""
    if len(names) <= most or (most == _MOST_NAMED and len(names) == most + 1):
        return joined(names)
    return f"{', '.join(names[:most])} and {len(names) - most:,} more"


def some_topics(names: Sequence[str]) -> str:
    """Like `some`, with fewer names if they are long. A very long one loses its middle."""
    half = _ROOM // 2 - 2
    short = [name if len(name) <= _ROOM else f"{name[:half]}...{name[-half:]}" for name in names]
    return next((text for most in (3, 2) if len(text := some(short, most)) <= _ROOM), some(short, 1))
