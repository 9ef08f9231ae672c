"""Measures how stale reads were. ZooKeeper promises only that a session never goes back."""

from bisect import bisect_right
from collections.abc import Sequence

from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ZnodeCas, ZnodeRead, ZnodeSyncRead, ZnodeWrite

_WORDS = {"read": "plain reads", "sync-read": "reads after a sync"}


def staleness(events: Sequence[Event]) -> list[str]:
    """Return, for each kind of read, a line with the number of stale reads and the greatest staleness.

    A read's staleness is the time from when any client first saw a later version to the read's invocation.
    """
    known = _known_versions(events)
    calls: dict[int | None, int] = {}
    ages: dict[str, list[int]] = {f: [] for f in _WORDS}
    for event in events:
        if not isinstance(event, ZnodeRead | ZnodeSyncRead):
            continue
        if event.type == INVOKE:
            calls[event.process] = event.time_us
        elif event.type == OK:
            versions, since_us = known[event.key]
            index = bisect_right(versions, event.version)
            ages[event.f].append(max(0, calls[event.process] - since_us[index]) if index < len(versions) else 0)
    return [_summary(_WORDS[f], them) for f, them in ages.items() if them]


def _summary(what: str, ages_us: list[int]) -> str:
    old = [age_us for age_us in ages_us if age_us]
    if not old:
        return f"none of {len(ages_us):,} {what} were stale"
    return f"{len(old):,} of {len(ages_us):,} {what} were stale, by {seconds(max(old))} at most"


def _known_versions(events: Sequence[Event]) -> dict[str, tuple[list[int], list[int]]]:
    """Return each znode's versions in order, and when each version or a later one was first seen."""
    first_us: dict[str, dict[int, int]] = {}
    for event in events:
        if event.type == OK and isinstance(event, ZnodeRead | ZnodeSyncRead | ZnodeWrite | ZnodeCas):
            first_us.setdefault(event.key, {}).setdefault(event.version, event.time_us)
    known = {}
    for key, times in first_us.items():
        versions = sorted(times)
        since_us = [times[version] for version in versions]
        for index in range(len(since_us) - 2, -1, -1):
            since_us[index] = min(since_us[index], since_us[index + 1])
        known[key] = versions, since_us
    return known
