"""Themes: what every short campaign must contain, whatever its seeds draw.

Random faults seldom let a request outlive its epoch. So some seeds begin with a *theme* in their still healthy cluster:
a request is held, its sender or receiver is replaced, and the request is released. Their random faults follow that.
The themes rotate by the seed's number, so any `PERIOD` consecutive seeds have each.
"""

from enum import Enum

PERIOD = 15


class Theme(Enum):
    """Whose epoch goes stale, or Jepsen's classic partitions. The value is the seed's place in the period."""

    CONTROLLER = 5
    LEADER = 9
    PRODUCER = 10
    PARTITIONS = 11
    BROKER = 12
    CONSUMER = 14


def theme_of(seed: int) -> Theme | None:
    """Return the theme that a default seed begins with, if it has one."""
    return next((theme for theme in Theme if theme.value == seed % PERIOD), None)
