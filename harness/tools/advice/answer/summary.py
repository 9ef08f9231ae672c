"""Sums up the answer of `advise`: a headline, the changes that are needed, and those that are optional.

Nearly every cluster loses data in some row. So the headline goes by the *risk*: how ordinary the mildest failure is
that loses data. A loss after one failure or during maintenance needs a change; one after a rare combination does not.

The exit code follows the gates, or all rows without any. The headline must not contradict it.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.tools.advice.assessing.assessment import Advice
from fencepost.harness.tools.advice.assessing.changes import CONTROLLERS, FACTORS, ZOOKEEPERS
from fencepost.harness.tools.advice.cluster.flaws import removed_replica_warning
from fencepost.harness.tools.advice.failures.pauses import pause_limits
from fencepost.harness.tools.advice.fixes.order import order_warning
from fencepost.harness.tools.advice.fixes.remedies import Remedies
from fencepost.harness.tools.advice.results.outcome import UNTIL_REPAIRED_US
from fencepost.harness.tools.advice.results.reliance import MACHINE_ROWS
from fencepost.harness.tools.advice.results.rows import EXPIRY, MAINTENANCE, ONE_FAILURE, ROWS
from fencepost.harness.tools.advice.retention.findings import Harm
from fencepost.harness.tools.advice.wording.consumers import retention_line
from fencepost.harness.tools.advice.wording.fact_words import WORDING, fault_lines, faults, question_lines
from fencepost.harness.tools.advice.wording.sentence import Sentence
from fencepost.harness.tools.advice.wording.words import pause_words, when
from fencepost.model.configuration.cluster.precedence import MIN_ISR

#: The levels of risk, worst first. JSON has them as `risk`.
BROKEN = "not-working"
ONE = "one-failure"
LAGGING = "one-copy"
DURING_MAINTENANCE = "maintenance"
EXPIRING = "expired-offsets"
RETENTION = "retention"
NOT_ASSESSED = "unknown"
RARE = "rare-combination"
NONE = "none"
_WORDS = {
    EXPIRING: "a consumer group that stops for three days loses its offsets",
    ONE: "one ordinary failure loses acknowledged data",
    LAGGING: "one failure loses data whenever followers lag",
    DURING_MAINTENANCE: "a failure during maintenance loses acknowledged data",
    NOT_ASSESSED: "the rows marked UNKNOWN may lose data",
    RARE: "only a rare combination of failures loses data",
    NONE: "no simulated failure loses data",
}
_ROWS_AT_RISK = {
    ONE: ONE_FAILURE,
    LAGGING: frozenset(ROWS),
    DURING_MAINTENANCE: MAINTENANCE,
    EXPIRING: frozenset({EXPIRY}),
}
#: These decide how many brokers have a record when it is acknowledged.
_OF_COPIES = ("acks", MIN_ISR, *FACTORS)
#: The default before Kafka 2.5, which KIP-537 raised because of needless failovers.
_SHORT_SESSION_US = 6_000_000
_OF_HARMS = {
    Harm.DELETES: "retention deletes records that must last",
    Harm.FILLS: "retention keeps more than the disks hold",
    Harm.UNFIT: "a topic's settings do not fit its purpose",
}


@dataclass(frozen=True, slots=True)
class Summary:
    """The answer in brief: how easily data is lost, and what to do.

    risk: one of the levels above.
    verdict: VALID if no change is needed.
    needed, optional: the changes, a sentence each, after the lines without effect. The headline's cause is first.
    """

    risk: str
    verdict: Verdict
    headline: str
    needed: tuple[str, ...]
    optional: tuple[str, ...]
    #: What explains the exit code, if the headline asks for no change.
    still_lost: str = ""
    #: What the reader must know before making the changes.
    warnings: tuple[str, ...] = ()
    #: Those of `needed` that propose no value.
    besides_settings: tuple[str, ...] = ()
    #: `needed` in fewer words.
    in_brief: tuple[str, ...] = ()
    #: Whether --patch would print a diff.
    has_patch: bool = False
    #: How long a consumer may be away.
    retention: str = ""


def summary_of(
    advice: Advice, without_effect: Sequence[str], remedies: Remedies, others: Sequence[str] = (), times: int = 1
) -> Summary:
    """Return the answer's first line and the actions that follow it.

    without_effect: remarks on lines of the input that have no effect.
    others: such remarks on settings that may be defaults.
    times: the factor by which times were shortened.
    """
    found = [problem for group in advice.groups for problem in group.problems if not problem.changes]
    found.sort(key=lambda problem: problem.headline is None)  # only the gravest have a headline
    texts = [*without_effect, *(problem.text for problem in found), *others]
    # What no setting can fix comes first, then the settings, then what the files leave open.
    first = [*fault_lines(advice.deployment), *(Sentence(whole=text, brief=text) for text in texts)]
    questions = question_lines(advice.deployment)
    of_retention = [finding for finding in advice.forecast.findings if finding.harm is not Harm.WARNING]
    needed = [*first, *(Sentence(risk.text, risk.text) for risk in of_retention), *remedies.needed, *questions]
    besides = [
        *(question.whole for question in (*first, *questions)),
        *(risk.text for risk in of_retention if risk.shortage or not risk.settings),
    ]
    risk = _risk(advice)
    ahead = [*without_effect, *_causes(advice, risk, remedies)[:1]]
    needed.sort(key=lambda sentence: ahead.index(sentence.whole) if sentence.whole in ahead else len(ahead))
    verdict, headline = _headline(advice, risk, bool(needed))
    # Those about this cluster come before those that hold for any.
    warnings = (
        removed_replica_warning(advice.release, [group.subject for group in advice.groups]),
        *(risk.text for risk in sorted(advice.forecast.having(Harm.WARNING), key=lambda finding: not finding.shortage)),
        _short_session(advice, times),
        remedies.warning,
        order_warning(remedies.order),
    )
    return Summary(
        risk=risk,
        verdict=verdict,
        headline=headline,
        needed=tuple(dict.fromkeys(remedy.whole for remedy in needed)),
        in_brief=tuple({remedy.whole: remedy.brief for remedy in needed}.values()),
        optional=tuple(remedy.whole for remedy in remedies.optional),
        still_lost="" if verdict == INVALID else _still_lost(advice),
        warnings=tuple(filter(None, warnings)),
        besides_settings=tuple(dict.fromkeys(besides)),
        has_patch=bool(remedies.patch.splices),
        retention=retention_line(advice) if advice.deployment.facts else "",
    )


def _short_session(advice: Advice, times: int) -> str | None:
    """Warn of a session timeout that an ordinary GC pause can exceed."""
    limit = pause_limits(advice.groups[0].subject.spec)[0]
    if limit.timeout_us * times > _SHORT_SESSION_US:
        return None
    return f"a GC pause of {pause_words(limit.timeout_us, times)} ends a broker's session; raise {limit.setting}"


def _causes(advice: Advice, risk: str, remedies: Remedies) -> list[str]:
    """Return the needed changes that fix the problem in the headline, the best first.

    The cases follow those of `_problem` and `_headline`.
    """
    deployment = advice.deployment
    of_facts = {line.whole: fact.name for line, fact in zip(fault_lines(deployment), faults(deployment), strict=True)}
    problems = [problem for group in advice.groups for problem in group.problems]
    if deployment.split:
        return list(of_facts)
    if risk == BROKEN:
        gravest = next(problem for problem in problems if problem.headline)
        return [*(line.whole for line, own in remedies.needed.items() if own.changes == gravest.changes), gravest.text]
    if risk == RETENTION:
        return [advice.forecast.findings[0].text]
    of_problems = [line.whole for line, proposal in remedies.needed.items() if proposal.rows is None]
    if risk in _ROWS_AT_RISK:
        helping = [
            line.whole for line, own in remedies.needed.items() if _ROWS_AT_RISK[risk].intersection(own.rows or ())
        ]
        if risk == LAGGING:
            helping[:0] = [
                line.whole
                for line, own in remedies.needed.items()
                if any(change.name in _OF_COPIES for change in own.changes)
            ]
        shared = [text for text, name in of_facts.items() if name in MACHINE_ROWS]
        return [*helping, *shared, *of_problems, *(problem.text for problem in problems)]
    if _problem(advice, risk) is not None:
        of_quorum = [
            line.whole for line, own in remedies.needed.items() if own.changes[-1].name in (CONTROLLERS, ZOOKEEPERS)
        ]
        return [*of_facts, *of_problems, *of_quorum]
    if filling := advice.forecast.having(Harm.MAY_FILL):
        return [filling[0].text]
    if risk != NOT_ASSESSED:
        return []
    of_data = replace(deployment, facts=tuple(fact for fact in deployment.facts if fact.name is not FactName.STAYS_UP))
    return [*(problem.text for problem in problems if problem.gap), *(line.whole for line in question_lines(of_data))]


def _still_lost(advice: Advice) -> str:
    losing = [name for name, row in advice.table.items() if row.loss]
    if advice.plan.gated or not losing:
        return ""
    gate = "--must-survive" if advice.forecast.having(Harm.MAY_FILL) else "that gate"  # the other headlines name one
    return f"The exit code is 1 without {gate}, because data is still lost {when(losing)}"


def _risk(advice: Advice) -> str:
    table = advice.table
    losing = {name for name, row in table.items() if row.loss}
    levels = (
        (BROKEN, any(problem.headline for group in advice.groups for problem in group.problems)),
        (BROKEN, advice.deployment.split),
        (RETENTION, advice.forecast.having(Harm.DELETES)),
        (ONE, losing & ONE_FAILURE),
        # A record was acknowledged while at most one broker had it, and these topics lose data in some row.
        (LAGGING, any(group.fewest_copies in (0, 1) and group.mildest() for group in advice.groups)),
        (DURING_MAINTENANCE, losing & MAINTENANCE),
        (EXPIRING, EXPIRY in losing),
        (RETENTION, advice.forecast.having(*_OF_HARMS)),
        (NOT_ASSESSED, any(row.verdict == UNKNOWN for row in table.values())),
        (RARE, losing),
    )
    return next((risk for risk, applies in levels if applies), NONE)


def _headline(advice: Advice, risk: str, has_actions: bool) -> tuple[Verdict, str]:
    """Return the verdict, and a line that agrees with the exit code."""
    gate, problem = advice.gate_verdict, _problem(advice, risk)
    passes = " The gates pass." if gate == VALID else ""
    if problem is not None:
        return INVALID, f"Change needed: {problem}.{passes}"
    if gate != INVALID and advice.forecast.having(Harm.MAY_FILL):
        return UNKNOWN, f"Change advised: retention may keep more than the disks hold.{passes}"
    if gate == INVALID and risk == NOT_ASSESSED:
        return INVALID, "A gate fails, and some rows are UNKNOWN."
    if gate == INVALID:
        return INVALID, f"A gate fails, although {_WORDS[risk]}."
    verdict: Verdict = UNKNOWN if has_actions else VALID
    start = "Change advised" if has_actions else "No change needed"
    if advice.left_out:
        start += " for the chosen rows"
    if risk == NOT_ASSESSED:
        verdict, start = UNKNOWN, "Not fully assessed"
    if gate is None and advice.verdict == INVALID:
        return verdict, f"{start}; rare failures lose data. For CI: --must-survive power,disk"
    return verdict, f"{start}: {_WORDS[risk]}.{'' if verdict == VALID else passes}"


def _problem(advice: Advice, risk: str) -> str | None:
    """The gravest reason why a change is needed, if there is one."""
    table = advice.table
    if advice.deployment.split:
        return WORDING[advice.deployment.split].problem
    if risk == BROKEN:
        return next(problem.headline for group in advice.groups for problem in group.problems if problem.headline)
    if risk == RETENTION:
        return _OF_HARMS[advice.forecast.findings[0].harm]
    if risk in _ROWS_AT_RISK:
        return _WORDS[risk]
    if wrong := faults(advice.deployment):
        return WORDING[wrong[0].name].problem
    if "broker" in table and (table["broker"].writes_us or 0) >= UNTIL_REPAIRED_US:
        return "writes stop for as long as one broker is down"
    if "controller" in table and table["controller"].stops_metadata:
        return "the quorum loses its majority with one member, and then metadata cannot change"
    return None
