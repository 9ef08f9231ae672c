"""Reads the classic groups from a coordinator's report of its load. `GroupStateMatchesLog` checks that report.

The report has named rows, with the ids quoted as in a URL:

    group/GROUP                 [generation, member ids]
    assignment/GROUP/MEMBER     the member's partitions, such as "orders-0+orders-1"
"""

from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import unquote

from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.histories import vocabulary as ev

GROUP_STATE = Rule(
    "GroupStateMatchesLog",
    "A coordinator's offsets and stable groups equal a replay of its log.",
    "manual",
    assumes=(),
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)


class LoadedGroup(NamedTuple):
    """A group as its coordinator has loaded it. `assignment` has the partitions of each member."""

    generation: int
    assignment: dict[str, Sequence[str]]


def loaded_groups(report: ev.DerivedState) -> dict[str, LoadedGroup]:
    """Return the groups by id; none for any other kind of report."""
    if report.what != "loaded groups":
        return {}
    groups = {}
    for row, value in report.rows.items():
        table, _, group = row.partition("/")
        if table != "group":
            continue
        generation, members = value
        assignment: dict[str, Sequence[str]] = {}
        for member in members:
            partitions = report.rows[f"assignment/{group}/{member}"]
            assignment[unquote(member)] = partitions.split("+") if partitions else []
        groups[unquote(group)] = LoadedGroup(generation, assignment)
    return groups
