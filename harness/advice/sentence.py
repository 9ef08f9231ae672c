"""A numbered line of the answer."""

from typing import NamedTuple


class Sentence(NamedTuple):
    """brief: the same without its reason or remedy, for a screen that is full."""

    whole: str
    brief: str
