"""Reads the classic groups from a coordinator's report of its load. `GroupStateMatchesLog` checks that report."""

from collections.abc import Sequence
from urllib.parse import unquote

from fencepost.histories import vocabulary as ev


def loaded_groups(report: ev.DerivedState) -> dict[str, tuple[int, dict[str, Sequence[str]]]]:
    """Return each group's generation and the partitions of each member; nothing for any other kind of report."""
    groups: dict[str, tuple[int, dict[str, Sequence[str]]]] = {}
    if report.what == "loaded groups":
        for row, value in report.rows.items():
            table, _, group = row.partition("/")
            if table == "group":
                partitions = {unquote(member): report.rows[f"assignment/{group}/{member}"] for member in value[1]}
                groups[unquote(group)] = (
                    value[0],
                    {one: text.split("+") if text else [] for one, text in partitions.items()},
                )
    return groups
