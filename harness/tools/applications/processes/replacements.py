"""The key `replace`: changes the addresses inside a variable whose other text must stay out of `fencepost.toml`."""

import re
from collections.abc import Iterable, Mapping

#: In a text to replace, this stands for the user and the password of a URL.
ANY_LOGIN = "*@"


def replaced(value: str, replacements: Mapping[str, str]) -> str:
    """Return a value with each old text replaced by its new one. A new text is not searched again."""
    if not replacements:
        return value
    longest_first = sorted(replacements, key=len, reverse=True)
    pattern = "|".join(f"({_pattern(old)})" for old in longest_first)
    return re.sub(pattern, lambda match: replacements[longest_first[(match.lastindex or 1) - 1]], value)


def unreplaced_parts(value: str, old_texts: Iterable[str]) -> list[str]:
    """Return the parts of a value before, between and after the texts that are replaced."""
    return replaced(value, dict.fromkeys(old_texts, "\0")).split("\0")


def _pattern(old: str) -> str:
    """Match whole names only: `db:5432` is not in `mydb:5432`, `db:54321` or the login `db:5432@`."""
    start = r"(?<![\w.-])" if re.match(r"\w|/\w", old) else ""
    return start + r"[^\s/]*@".join(map(re.escape, old.split(ANY_LOGIN, 1))) + r"(?![\w.@-])"
