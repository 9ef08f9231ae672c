"""What to do, in a few sentences: the headline, the changes that are needed, and those that are optional."""

from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.checkers.core.decision import INVALID, UNKNOWN, VALID
from fencepost.harness.advice.assessment import Advice, Assessment
from fencepost.harness.advice.changes import FLUSH
from fencepost.harness.advice.fact_words import WORDING, fault_lines, faults, question_lines
from fencepost.harness.advice.flaws import removed_replica_warning
from fencepost.harness.advice.improvements import Improvement
from fencepost.harness.advice.obstacles import some
from fencepost.harness.advice.outcome import UNTIL_REPAIRED_US
from fencepost.harness.advice.rows import EXPIRY, MAINTENANCE, ONE_FAILURE
from fencepost.harness.advice.words import change_words, gains, when
from fencepost.harness.cluster_files.facts import FactName
from fencepost.harness.text.words import joined
from fencepost.model.configuration.cluster.precedence import ELR

#: The levels of risk, worst first. JSON has them as `risk`.
BROKEN, ONE, LAGGING, DURING_MAINTENANCE, NOT_ASSESSED, RARE, NONE = (
    "not-working",
    "one-failure",
    "one-copy",
    "maintenance",
    "unknown",
    "rare-combination",
    "none",
)
EXPIRING = "expired-offsets"
_WORDS = {
    EXPIRING: "a consumer group that stops for three days loses its offsets",
    ONE: "one ordinary failure loses acknowledged data",
    LAGGING: "one failure loses data whenever followers lag",
    DURING_MAINTENANCE: "a failure during maintenance loses acknowledged data",
    NOT_ASSESSED: "the rows marked UNKNOWN may lose data",
    RARE: "only a rare combination of failures loses data",
    NONE: "no simulated failure loses data",
}


@dataclass(frozen=True, slots=True)
class Summary:
    """risk: one of the levels above. verdict: VALID if no change is needed.

    needed, optional: the changes, a sentence each, cheapest first.
    """

    risk: str
    verdict: str
    headline: str
    needed: tuple[str, ...]
    optional: tuple[str, ...]
    #: What explains the exit code, if the headline asks for no change.
    still_lost: str = ""
    #: What the reader must know before making the changes.
    warnings: tuple[str, ...] = ()


def summary_of(advice: Advice, without_effect: Sequence[str]) -> Summary:
    """without_effect: remarks on settings that have no effect."""
    found = [one for group in advice.groups for one in group.obstacles]
    needed = [
        *fault_lines(advice.deployment),
        *without_effect,
        *(one.text for one in found if one.headline),
        *(one.text for one in found if not one.headline),
    ]
    changes: dict[str, Improvement] = {}
    for group in advice.groups if not advice.interrupted else ():
        for improvement in group.improvements:
            if not all(any(f"{one.name}={one.value}" in text for text in needed) for one in improvement.changes):
                changes.setdefault(_change(improvement, group), improvement)
    sentences = {f"{words}: {_effect(one)}": _is_needed(one, advice) for words, one in changes.items()}
    needed += [text for text, is_needed in sentences.items() if is_needed]
    needed += question_lines(advice.deployment)
    optional = [text for text, is_needed in sentences.items() if not is_needed]
    risk = _risk(advice)
    verdict, headline = _headline(advice, risk, bool(needed))
    warning = removed_replica_warning(advice.release, [group.subject for group in advice.groups])
    return Summary(
        risk=risk,
        verdict=verdict,
        headline=headline,
        needed=tuple(dict.fromkeys(needed)),
        optional=tuple(optional),
        still_lost="" if verdict == INVALID else _still_lost(advice),
        warnings=(warning,) if warning else (),
    )


def _still_lost(advice: Advice) -> str:
    losing = [name for name, row in advice.table.items() if row.loss]
    if advice.plan.gated or not losing:
        return ""
    return f"The exit code is 1 without that gate, because data is still lost {when(losing)}"


def _is_needed(improvement: Improvement, advice: Advice) -> bool:
    """An fsync for each write and eligible leader replicas are a choice, if they only help in rare combinations."""
    helped = {*improvement.saves, *improvement.softens}
    return any(change.name not in (ELR, FLUSH) for change in improvement.changes) or bool(
        helped & {*ONE_FAILURE, *MAINTENANCE, *advice.plan.must_survive}
    )


def _change(improvement: Improvement, group: Assessment) -> str:
    words = joined(change_words(change, group.subject.repaired or group.subject) for change in improvement.changes)
    return f"{'Set' if '=' in words.partition(' ')[0] else 'Use'} {words}"


def _effect(improvement: Improvement) -> str:
    what, rows = gains(improvement)[0]
    helps = f"{what} {when(rows)}"
    if improvement.stops_writes:
        return f"{helps}; but writes stop in {some(improvement.stops_writes)}"
    return f"{helps}; each write waits for an fsync" if improvement.changes[-1].name == FLUSH else helps


def _risk(advice: Advice) -> str:
    table = advice.table
    losing = {name for name, row in table.items() if row.loss}
    levels = (
        (BROKEN, any(one.headline for group in advice.groups for one in group.obstacles)),
        (BROKEN, advice.deployment.is_false(FactName.ENSEMBLE)),
        (ONE, losing & ONE_FAILURE),
        (LAGGING, any(group.fewest_copies in (0, 1) and group.mildest() for group in advice.groups)),
        (DURING_MAINTENANCE, losing & MAINTENANCE),
        (EXPIRING, EXPIRY in losing),
        (NOT_ASSESSED, any(row.verdict == UNKNOWN for row in table.values())),
        (RARE, losing),
    )
    return next((risk for risk, applies in levels if applies), NONE)


def _headline(advice: Advice, risk: str, has_actions: bool) -> tuple[str, str]:
    """Return the verdict, and a line that agrees with the exit code."""
    gate, problem = advice.gate_verdict, _problem(advice, risk)
    passes = " The gates pass." if gate == VALID else ""
    if problem is not None:
        return INVALID, f"Change needed: {problem}.{passes}"
    if gate == INVALID:
        return (
            INVALID,
            "A gate fails, and some rows are UNKNOWN."
            if risk == NOT_ASSESSED
            else f"A gate fails, although {_WORDS[risk]}.",
        )
    verdict, start = (UNKNOWN, "Change advised") if has_actions else (VALID, "No change needed")
    if risk == NOT_ASSESSED:
        verdict, start = UNKNOWN, "Not fully assessed"
    if gate is None and advice.verdict == INVALID:
        return verdict, f"{start}; rare failures lose data. For CI: --must-survive power,disk"
    return verdict, f"{start}: {_WORDS[risk]}.{'' if verdict == VALID else passes}"


def _problem(advice: Advice, risk: str) -> str | None:
    """The gravest reason why a change is needed, if there is one."""
    table = advice.table
    if advice.deployment.is_false(FactName.ENSEMBLE):
        return WORDING[FactName.ENSEMBLE].problem
    if risk == BROKEN:
        return next(one.headline for group in advice.groups for one in group.obstacles if one.headline)
    if risk in (ONE, LAGGING, DURING_MAINTENANCE, EXPIRING):
        return _WORDS[risk]
    if wrong := faults(advice.deployment):
        return WORDING[wrong[0].name].problem
    if "broker" in table and (table["broker"].writes_us or 0) >= UNTIL_REPAIRED_US:
        return "writes stop for as long as one broker is down"
    return None
