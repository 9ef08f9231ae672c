"""How old reads were: ZooKeeper promises only that a session never goes back, and people ask how far behind it is."""

from bisect import bisect_right
from collections.abc import Sequence

from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

_WORDS = {"read": "plain reads", "sync-read": "reads after a sync"}


def staleness(events: Sequence[Event]) -> list[str]:
    """For each way of reading how many reads were old, and by how much at most, in words.

    A read is old by the time from when somebody had been told of a later version to when the read was called.
    """
    known = _known_versions(events)
    calls: dict[int | None, int] = {}
    ages: dict[str, list[int]] = {f: [] for f in _WORDS}
    for event in events:
        if event.f not in ages:
            continue
        if event.type == INVOKE:
            calls[event.process] = event.time_us
        elif event.type == OK:
            versions, since_us = known[str(event.key)]
            place = bisect_right(versions, (event.epochs or {})["version"])
            ages[event.f].append(max(0, calls[event.process] - since_us[place]) if place < len(versions) else 0)
    return [_told(_WORDS[f], them) for f, them in ages.items() if them]


def _told(what: str, ages_us: list[int]) -> str:
    old = [age_us for age_us in ages_us if age_us]
    if not old:
        return f"none of {len(ages_us):,} {what}"
    return f"{len(old):,} of {len(ages_us):,} {what}, by {seconds(max(old))} at most"


def _known_versions(events: Sequence[Event]) -> dict[str, tuple[list[int], list[int]]]:
    """Of each znode its versions in order, and since when each or a later one was known to anybody."""
    first_us: dict[str, dict[int, int]] = {}
    for event in events:
        if event.type == OK and event.key is not None and "version" in (event.epochs or {}):
            first_us.setdefault(event.key, {}).setdefault((event.epochs or {})["version"], event.time_us)
    known = {}
    for key, times in first_us.items():
        versions = sorted(times)
        since_us = [times[version] for version in versions]
        for place in range(len(since_us) - 2, -1, -1):
            since_us[place] = min(since_us[place], since_us[place + 1])
        known[key] = versions, since_us
    return known
