"""A numbered line of the answer."""

from typing import NamedTuple


class Sentence(NamedTuple):
    """One statement in two lengths. `brief` leaves out the reason or remedy, for a screen that is full."""

    whole: str
    brief: str
