"""Themes: what every short campaign must contain, whatever its seeds draw.

Random faults seldom let a request outlive its epoch. So some seeds begin with a *theme* in their still healthy cluster:
a request is held, its sender or receiver is replaced, and the request is released, often at a drawn point (`release`).
Their random faults follow that. The themes rotate by the seed's number, so any `PERIOD` consecutive seeds have
each.
"""

from enum import Enum

from fencepost.histories.modes import Mode
from fencepost.nemesis.core.cluster import supports_mode
from fencepost.nemesis.generators.selection import ALL, GENERAL, named_kinds, selected_kinds
from fencepost.nemesis.kinds import KINDS

PERIOD = 15
#: A theme needs so many brokers, and that of the controller so many KRaft controllers.
LEAST_NODES = 3


class Theme(Enum):
    """Whose epoch goes stale, or Jepsen's classic partitions. The value is the seed's place in the period."""

    CONTROLLER = 5
    LEADER = 9
    PRODUCER = 10
    PARTITIONS = 11
    BROKER = 12
    CONSUMER = 14


_OF_EPOCHS = (Theme.CONTROLLER, Theme.LEADER, Theme.PRODUCER, Theme.BROKER, Theme.CONSUMER)
#: The themes that test each invariant of `--faults`.
_OF_INVARIANTS = {
    "single-controller": (Theme.CONTROLLER, Theme.PARTITIONS),
    "epoch-fencing": _OF_EPOCHS,
    "committed-offsets": (Theme.CONSUMER,),
    "acknowledged-records": (Theme.LEADER, Theme.PRODUCER),
    "metadata-consistency": (Theme.CONTROLLER, Theme.BROKER),
}
_MOVES = ("hold-message", "pause", "shutdown", "create-topic", "reassign-partition", "elect-leader", "delay-migration")
#: The kinds of fault that each theme has in some mode.
THEME_KINDS = {
    Theme.CONTROLLER: (*_MOVES, "hold", "kill", "delete-topic", "delete-controller", "slow-controller"),
    Theme.LEADER: (*_MOVES, "hold"),
    Theme.PRODUCER: ("hold-message", "hold", "pause", "delay-migration"),
    Theme.PARTITIONS: ("isolate", "halves", "bridge", "majorities-ring"),
    Theme.BROKER: (*_MOVES, "kill", "delete-topic", "expire-session"),
    Theme.CONSUMER: ("hold-message", "pause", "delay-migration"),
}


def is_selected(theme: Theme, selection: str, mode: Mode) -> bool:
    """Return whether a value of `--faults` allows a theme: as `all`, as an invariant that it tests, or by its kinds."""
    entries = [entry.strip() for entry in selection.split(",")]
    if ALL in entries or any(theme in _OF_INVARIANTS.get(name, ()) for name in named_kinds(selection)):
        return True
    needed = {kind for kind in THEME_KINDS[theme] if supports_mode(KINDS[kind].modes, mode)}
    return GENERAL not in entries and needed.issubset(selected_kinds(selection, mode))


def theme_of(seed: int) -> Theme | None:
    """Return the theme that a default seed begins with, if it has one."""
    return next((theme for theme in Theme if theme.value == seed % PERIOD), None)
