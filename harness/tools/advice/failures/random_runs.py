"""The row `random` of `advise`: runs with random faults and the full workload, which all checkers read.

The other rows each script one failure. This one looks for losses that nobody thought of. `check_run` turns a run's
violations into the outcome that every row has: what was lost, and whether a copy is left.

A violation that is no loss does not fail the row, but leaves it UNKNOWN, as does any gap. A run in which no fault
happened to be injected is set aside.
"""

from dataclasses import replace

from fencepost.checkers.core.claims import ClaimKind, Count
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.core.findings import Violation
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.kafka.record_rules import ACKED
from fencepost.checkers.kafka.replication.committed_records import COMPLETENESS, NOWHERE
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures.scenario_run import reduced
from fencepost.harness.tools.advice.failures.tiering import simulated_spec
from fencepost.harness.tools.advice.results.outcome import NOTHING_ACKNOWLEDGED, DataLoss, FailureOutcome
from fencepost.histories.event import FAULT, OK
from fencepost.histories.fault_traits import TRAITS, Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC

#: The rules that a lost offset commit and lost metadata break.
_OFFSETS = "CommittedOffsetReadable"
_METADATA = "ConsistentCommittedData"
#: Without idempotence Kafka permits duplicates; the table has a column for them.
_DUPLICATE = "duplicate"
#: The rules that a loss breaks. The first is reported at once, so a run can end there, which makes shrinking faster.
#: COMPLETENESS: a leader lacks a committed record. ACKED: an acknowledged record cannot be read at the end.
_LOSS_RULES = (COMPLETENESS.name, ACKED.name, _OFFSETS, _METADATA)
#: The workload has two groups, so more partitions of __consumer_offsets would be idle.
_OFFSETS_PARTITIONS = 3
_BROKERS = 3
_LOCAL_RECORDS = 4


def random_spec(subject: AdviceSubject, seed: int) -> RunSpec:
    """Return the spec of one seed, with the brokers that the replicas need; at least three if the cluster has them."""
    spec = simulated_spec(subject, _LOCAL_RECORDS)
    layout = layout_of(subject)
    layout = replace(layout, brokers=max(layout.brokers, min(_BROKERS, spec.shape.brokers)))
    partitions = min(_OFFSETS_PARTITIONS, config_of(spec).kafka.offsets_topic_num_partitions)
    return replace(reduced(spec, layout, spec.shape.clients, partitions), seed=seed)


def check_run(spec: RunSpec) -> FailureOutcome:
    """Run a spec, and return its outcome.

    A run without a fault is set aside. Any other gap in the evidence, such as a crashed checker, is reported.
    """
    result = run(spec)
    violations = [violation for checker in result.results if not checker.crashed for violation in checker.violations]
    if not config_of(spec).producer.enable_idempotence:
        violations = [violation for violation in violations if violation.rule != _DUPLICATE]
    messages = {violation.rule: violation.message for violation in reversed(violations)}
    rule = next((rule for rule in _LOSS_RULES if rule in messages), None)
    outcome = _outcome_without_loss(result, violations)
    if rule is None:
        outcome.evidence.gap(*(f"a run with random faults broke the rule {name}" for name in sorted(messages)))
        return replace(outcome, other_rules=tuple(sorted(messages)))
    losses = [violation for violation in violations if violation.rule in (*_LOSS_RULES, NOWHERE.name)]
    records = _loss([violation for violation in losses if not _is_of_offsets(violation)])
    offsets = _loss([violation for violation in losses if _is_of_offsets(violation)])
    return replace(
        outcome,
        records=records,
        offsets=offsets or outcome.offsets,
        spec=result.spec,
        rule=rule,
        example=messages.get(ACKED.name, messages[rule]),
        faults=_faults_before(result, min(violation.time_us for violation in losses)),
    )


def _outcome_without_loss(result: RunResult, violations: list[Violation]) -> FailureOutcome:
    """Return what the run shows apart from losses: its evidence, its gaps and its duplicates."""
    gaps = _gaps(result)
    is_set_aside = not violations and not gaps and not injected_faults(result.events)
    evidence = Evidence(gaps=[f"in a run with random faults, {gap}" for gap in gaps])
    if is_set_aside:
        evidence.leave_out("runs with random faults that prove nothing")
    else:
        evidence.check("runs with random faults")
        if not gaps and not _has_acknowledged_records(result):
            evidence.gap(NOTHING_ACKNOWLEDGED)
    has_commits = any(event.f == "commit-offsets" and event.type == OK for event in result.events)
    return FailureOutcome(
        evidence,
        offsets=DataLoss.KEPT if has_commits else None,
        duplicates=any(found.rule == _DUPLICATE for checker in result.results for found in checker.violations),
        is_set_aside=is_set_aside,
    )


def _gaps(result: RunResult) -> list[str]:
    """Return why the run proves less than it should. A random fault that missed its target is no such reason."""
    gaps = list(result.gaps)
    if result.verdict == INVALID:  # a tolerated duplicate is enough for that, and such a run does not list every gap
        gaps += [gap for claim in result.claims for gap in claim.gaps]
    return [gap.message for gap in dict.fromkeys(gaps) if gap.kind.reported is not GapKind.FAULT_MISSED]


def _has_acknowledged_records(result: RunResult) -> bool:
    claims = [claim for claim in result.claims if claim.kind == ClaimKind.ACKNOWLEDGED_RECORDS]
    return any(claim.counts[Count.ACKNOWLEDGED] for claim in claims)


def _faults_before(result: RunResult, time_us: int) -> tuple[str, ...]:
    """The kinds of fault that were injected until then: those that end processes first, and the latest of them."""
    kinds = dict.fromkeys(
        event.f
        for event in reversed(result.events)
        if event.type == FAULT and event.error is None and event.time_us <= time_us and event.f in TRAITS
    )
    return tuple(sorted(kinds, key=lambda kind: not has_trait(kind, Trait.KILLS_PROCESS)))


def _is_of_offsets(violation: Violation) -> bool:
    return violation.rule == _OFFSETS or (violation.key or "").startswith(OFFSETS_TOPIC)


def _loss(violations: list[Violation]) -> DataLoss:
    """Return the worst loss. A copy is taken to be left, unless the rule NOWHERE reports that no replica has one."""
    kinds = {NOWHERE.name: DataLoss.NO_COPY, _METADATA: DataLoss.METADATA}
    return max((kinds.get(violation.rule, DataLoss.COPY_LEFT) for violation in violations), default=DataLoss.KEPT)
