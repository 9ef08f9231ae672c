"""The order in which to make the proposed changes, where a confirmed flaw of Kafka makes it matter.

A step is given for every release that has the flaw's code, even if the flaw was reproduced only on another one.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.harness.spec.release_defaults import Release
from fencepost.harness.tools.advice.assessing.changes import FACTORS, PLACEMENT
from fencepost.harness.tools.advice.cluster.flaws import exposures
from fencepost.harness.tools.advice.fixes.proposals import Proposal
from fencepost.model.configuration.cluster.precedence import ELR, MIN_ISR, TRANSACTIONS_MIN_ISR


class Precaution(NamedTuple):
    """One precaution, in few words and in full, with the flaw that it avoids."""

    flaw: str
    brief: str
    text: str


_UNCHANGED = (
    "let each reassignment finish unchanged",
    "Let a running reassignment finish, or cancel it, before you give its partitions another one.",
)
_REPLICAS_FIRST = Precaution(
    "ELR-REMOVED-REPLICA",
    "add replicas before raising the minimum",
    f"Add the replicas first. Never move a partition that is offline, or will have fewer than {MIN_ISR} in sync.",
)
_WITH_LEADERS = Precaution(
    "ELR-CLEARED",
    "change the minimum only while all partitions have leaders",
    f"Change {MIN_ISR} only while every partition has a leader.",
)
_WITHOUT_WRITES = Precaution(
    "ELR-RAISED-MINIMUM",
    "pause writes until all brokers have applied it",
    f"Stop producers and consumers, and raise {MIN_ISR}. Resume once each broker's metric last-applied-record-offset "
    "has reached the high watermark that kafka-metadata-quorum shows after the change.",
)
#: For a release that is only assumed. New clusters have eligible leader replicas from 4.1.
_IF_NEWER = Precaution(
    "ELR-RAISED-MINIMUM",
    "from 4.1, pause writes to raise the minimum",
    f"If you have Kafka 4.1 or newer: {_WITH_LEADERS.text} {_WITHOUT_WRITES.text}",
)
_ELR_LAST = Precaution(
    "ELR-RAISED-MINIMUM",
    "enable eligible leader replicas last",
    f"Enable eligible leader replicas last, once all brokers and controllers have the new {MIN_ISR}.",
)


def safe_order(proposals: Sequence[Proposal], release: Release) -> list[Precaution]:
    """Return the precautions for these proposals, in the order of the changes."""
    changes = [change for proposal in proposals for change in proposal.changes]
    minimums = [change for change in changes if change.name in (MIN_ISR, TRANSACTIONS_MIN_ISR)]
    raises = any(int(change.value) > int(change.before) for change in minimums)
    moves = any(change.name in (*FACTORS, PLACEMENT) for change in changes)
    steps = (
        (moves, Precaution("REASSIGNMENT-CHANGED", *_UNCHANGED)),
        (moves, Precaution("ZK-REASSIGNMENT-CHANGED", *_UNCHANGED)),
        (moves and raises, _REPLICAS_FIRST),
        (bool(minimums), _WITH_LEADERS),
        (raises, _WITHOUT_WRITES),
    )
    flaws = {flaw.id for flaw in exposures(release, [proposal.subject for proposal in proposals])}
    last = [_ELR_LAST] if minimums and any(change.name == ELR for change in changes) else []
    if raises and release.source is None and release.can_have_elr and _WITHOUT_WRITES.flaw not in flaws:
        last.insert(0, _IF_NEWER)
    return [*(step for applies, step in steps if applies and step.flaw in flaws), *last]


def order_warning(steps: Sequence[Precaution]) -> str | None:
    """All steps in one sentence, with the flaw of the last one."""
    if not steps:
        return None
    others = f" and {len(steps) - 1} more" if steps[1:] else ""
    return f"{'; '.join(step.brief for step in steps)} (flaw {steps[-1].flaw}{others})"
