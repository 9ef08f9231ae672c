"""For each isolation level, what its check does not look for.

A check is *complete* if it rejects every history that the level forbids. Every check is sound: what it rejects, the
level forbids. For registers, prefix consistency, snapshot isolation and serializability are NP-complete (Biswas and
Enea, OOPSLA 2019).
"""

from collections.abc import Iterable

from fencepost.checkers.anomalies.transactions.consistency import G_UPDATE, NON_PREFIX, canonical, forbidden

_ABORTED = "write cycles that show only through aborted appends or through reads that contradict each other"
_UNREAD = "anomalies that depend on the order of appends that no read shows"
_UNORDERED = "anomalies that depend on an order of writes that neither reads nor key options show"

#: Level -> what its check misses, for both lists and registers.
_NOT_LOOKED_FOR = {
    "cursor-stability": "G-cursor cycles other than two updates of the same version",
    "monotonic-view": "G-monotonic cycles through more than one other transaction",
    "monotonic-snapshot-read": "G-MSR cycles, which need start and commit times, beyond nonmonotonic-read",
    "forward-consistent-view": "G-SIb cycles, which need start and commit times, beyond G-single",
    "update-serializable": "G-update cycles with several anti-dependencies that pass a read-only transaction",
    "update-atomic": "write conflicts other than two updates of the same version",
    "prefix": "non-prefix-read cycles through a read that follows a write of its own transaction",
}
#: Levels at which the order of the writes to a key matters beyond what is visible to each read.
_SNAPSHOTS = (
    "consistent-view", "forward-consistent-view", "update-serializable", "prefix", "parallel-snapshot-isolation",
    "snapshot-isolation", "strong-session-snapshot-isolation", "strong-snapshot-isolation")
#: Complete for lists: unread appends can take any order that the graph permits.
_SERIAL = (
    "repeatable-read", "view-serializable", "serializable", "strong-session-serializable", "strict-serializable")


def not_looked_for(levels: Iterable[str], anomalies: Iterable[str] = (), *, lists: bool) -> dict[str, str]:
    """Return what the check misses, for each of these levels and anomalies whose check is incomplete."""
    incomplete = {}
    for level in map(canonical, levels):
        missing = [_NOT_LOOKED_FOR[level]] if level in _NOT_LOOKED_FOR else []
        if lists and level.endswith("read-uncommitted"):
            missing.append(_ABORTED)
        if level in _SNAPSHOTS or (level in _SERIAL and not lists):
            missing.append(_UNREAD if lists else _UNORDERED)
        if missing:
            incomplete[level] = "; ".join(missing)
    for anomaly in anomalies:
        kinds = forbidden((), [anomaly])
        if "G2-item" in kinds and not lists:
            incomplete[anomaly] = _UNORDERED
        elif "G-single" in kinds and "G2-item" not in kinds:
            incomplete[anomaly] = _UNREAD if lists else _UNORDERED
        elif NON_PREFIX in kinds and "G-single" not in kinds:
            incomplete[anomaly] = not_looked_for(["prefix"], lists=lists)["prefix"]
        elif G_UPDATE in kinds and "G-single" not in kinds:
            incomplete[anomaly] = not_looked_for(["update-serializable"], lists=lists)["update-serializable"]
    return incomplete
