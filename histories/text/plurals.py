"""Puts a noun in the singular or plural, for the messages of all layers."""

import re


def count(number: int, thing: str) -> str:
    """Return a number with its noun in the singular or plural: "1 record", "2 losses", "1,904 replies"."""
    if number == 1:
        return f"1 {thing}"
    if re.search(r"[^aeiou]y$", thing):
        return f"{number:,} {thing[:-1]}ies"
    return f"{number:,} {thing}{'es' if thing.endswith(('s', 'x', 'sh', 'tch')) else 's'}"
