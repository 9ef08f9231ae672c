"""For each isolation level, what the search for anomalies does not look for.

A check is *complete* if it rejects every history that the level forbids. Every check is sound: what it rejects, the
level forbids. `exact.levels` decides what is listed here, where it can.

The search is Elle's: it infers dependencies from reads and looks for cycles, which have Adya's names (G-single has
one anti-dependency, G2-item several). It misses cycles that depend on an order of writes that no read shows. A read
of a list shows the order of all earlier appends, and a read of a register shows none. So `serializable` is complete
for lists, but not for registers. The texts here go into the report of a level that stays undecided.
"""

from collections.abc import Iterable

from fencepost.checkers.anomalies.transactions.consistency import (
    G_UPDATE,
    NO_PREFIX_ORDER,
    NON_PREFIX,
    canonical,
    forbidden,
)

ABORTED = "write cycles that show only through aborted appends or through reads that contradict each other"
UNREAD = "anomalies that depend on the order of appends that no read shows"
UNORDERED = "anomalies that depend on an order of writes that neither reads nor key options show"

#: Level -> what its check misses, for both lists and registers.
_NOT_LOOKED_FOR = {
    "cursor-stability": "G-cursor cycles other than two updates of the same version",
    "monotonic-view": "G-monotonic cycles through more than one other transaction",
    "monotonic-snapshot-read": "G-MSR cycles, which need start and commit times, beyond nonmonotonic-read",
    "forward-consistent-view": "G-SIb cycles, which need start and commit times, beyond G-single",
    "update-serializable": "G-update cycles with several anti-dependencies that pass a read-only transaction",
    "update-atomic": "write conflicts other than two updates of the same version",
    "prefix": "non-prefix-read cycles through a read that follows a write of its own transaction",
    "strong-session-prefix": "non-prefix-read cycles with process edges",
    "strong-prefix": "non-prefix-read cycles with process or realtime edges",
}
#: Levels at which the order of the writes to a key matters beyond what is visible to each read.
_SNAPSHOTS = (
    "consistent-view",
    "forward-consistent-view",
    "update-serializable",
    "prefix",
    "strong-session-prefix",
    "strong-prefix",
    "parallel-snapshot-isolation",
    "snapshot-isolation",
    "strong-session-snapshot-isolation",
    "strong-snapshot-isolation",
)
#: Complete for lists: unread appends can take any order that the graph permits.
_SERIAL = ("repeatable-read", "view-serializable", "serializable", "strong-session-serializable", "strict-serializable")


def not_looked_for(levels: Iterable[str], anomalies: Iterable[str] = (), *, lists: bool) -> dict[str, str]:
    """Return what the search misses, for each of these levels and anomalies for which it is incomplete."""
    incomplete = {}
    for level in map(canonical, levels):
        missing = [_NOT_LOOKED_FOR[level]] if level in _NOT_LOOKED_FOR else []
        if lists and level.endswith("read-uncommitted"):
            missing.append(ABORTED)
        if level in _SNAPSHOTS or (level in _SERIAL and not lists):
            missing.append(UNREAD if lists else UNORDERED)
        if missing:
            incomplete[level] = "; ".join(missing)
    for anomaly in anomalies:
        # The user has named an anomaly. With its special cases it amounts to a level, and has that level's limits.
        kinds = forbidden((), [anomaly])
        if "G2-item" in kinds and lists:  # like serializable
            continue
        if "G2-item" in kinds or "G-single" in kinds:
            incomplete[anomaly] = UNREAD if lists else UNORDERED
        elif NON_PREFIX in kinds:
            incomplete[anomaly] = not_looked_for(["prefix"], lists=lists)["prefix"]
        elif G_UPDATE in kinds:
            incomplete[anomaly] = not_looked_for(["update-serializable"], lists=lists)["update-serializable"]
        elif NO_PREFIX_ORDER in kinds:
            incomplete[anomaly] = "this anomaly, which only the exact search finds"
        elif anomaly.lower().endswith("cursor"):
            incomplete[anomaly] = _NOT_LOOKED_FOR["cursor-stability"]
    return incomplete
