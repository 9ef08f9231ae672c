"""The policy: one ordered list of steps that decides whether a finding is a violation or a loss by design.

A finding is a violation unless a step says otherwise. Each step may overrule the steps before it.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from fencepost.checkers.core.rule import Assumption
from fencepost.checkers.policy.causes import (
    CATASTROPHE,
    REPLACED_LEADER,
    UNCLEAN_ELECTION,
    WAIVED_BY_PLUGIN,
    Cause,
    Reason,
)
from fencepost.checkers.policy.damage import Basis, Catastrophes, ForcedLosses
from fencepost.checkers.policy.exemptions import Exemption, Scene
from fencepost.checkers.policy.operator_steps import LOSS_RULES, OperatorSteps
from fencepost.checkers.policy.suspensions import Suspensions
from fencepost.histories.event import Event
from fencepost.histories.header import Header


class Finding(NamedTuple):
    """What the policy needs to know of a finding.

    events: the indexes of those that show it.
    basis: the logs and clocks that it rests on.
    is_on_one_branch: it rests only on one branch of the metadata log, so forgotten metadata cannot explain it.
    is_waived: its rule can be waived, and a plugin's change breaks it on purpose.
    rule, key: the name of its rule, and the partition or other object that it is about.
    is_about_recovery: it says only that something did not succeed in time.
    """

    cause: Cause
    assumes: tuple[Assumption, ...] = ()
    events: tuple[int, ...] = ()
    basis: Basis = Basis()
    is_on_one_branch: bool = False
    is_waived: bool = False
    rule: str = ""
    key: str | None = None
    is_about_recovery: bool = False


class Decision(NamedTuple):
    """Whether a finding is a violation or a loss by design.

    reason: why the finding is a loss by design; None for a violation.
    before, after: sentences for its message.
    """

    reason: Reason | None = None
    before: str = ""
    after: str = ""


class Policy:
    """Decides about the findings of one history. It must get the events of `consumes` before the checkers do."""

    def __init__(self, header: Header) -> None:
        self.accepts_losses_by_design: bool = header.excuses
        self.forced = ForcedLosses(header)
        self.catastrophes = Catastrophes(header)
        self.steps = OperatorSteps(header)
        self.suspensions = Suspensions(header)
        self._parts = self.forced, self.catastrophes, self.steps, self.suspensions
        self.consumes = frozenset[str]().union(*(part.consumes for part in self._parts))

    def take(self, event: Event) -> None:
        """Learn what faults and steps have destroyed."""
        for part in self._parts:
            if event.f in part.consumes:
                part.take(event)

    def decide(self, finding: Finding) -> Decision:
        """Apply `STEPS` in their order."""
        decision = Decision()
        for step in STEPS:
            decision = step(self, finding, decision) or decision
        return decision

    def exemption(self, exemptions: Iterable[Exemption], scene: Scene) -> Exemption | None:
        """Return the first of these exemptions that covers a finding. No other code applies one."""
        return next((exemption for exemption in exemptions if exemption.covers(scene)), None)

    def tolerates(self, cause: Cause) -> bool:
        """Whether the cause alone makes a loss expected, whichever fault led to it."""
        return self.decide(Finding(cause)).reason is not None


def _known_reason(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """A finding whose cause is one of the known reasons is a loss by design."""
    return Decision(finding.cause.reason)


def _waived_rule(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """A finding is expected if a plugin's change waives its rule."""
    return Decision(WAIVED_BY_PLUGIN) if finding.is_waived and decision.reason is None else None


def _strict(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """With `--strict`, a loss that Kafka accepts by design is a violation."""
    if decision.reason is None or not decision.reason.is_by_design or policy.accepts_losses_by_design:
        return None
    return Decision(after="This is a violation because of --strict.")


def _permitting_setting(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """A loss that a setting permits is a violation, and the message names the setting."""
    setting = finding.cause.setting
    return None if setting is None else Decision(before=f"The setting {setting} permits this loss.")


def _forced_fault(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """If a fault that you wrote destroyed synced data, the resulting loss is a violation, and names that fault."""
    faults = policy.forced.faults
    fault = next((faults[index] for index in finding.events if index in faults), None)
    if decision.reason is None or fault is None:
        return None
    return Decision(after=f"This is a violation because the schedule forces the fault that caused it: {fault}.")


def _operators_damage(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """In a procedure, committed data that your own steps or faults have destroyed is a violation."""
    is_configured = decision.reason == UNCLEAN_ELECTION
    if finding.rule not in LOSS_RULES or decision.reason in (None, REPLACED_LEADER) or not policy.steps.begun:
        return None
    if not is_configured and policy.steps.damage_behind(finding.events, finding.key) is None:
        return None
    return Decision(after="This is a violation because the procedure itself caused it.")


def _catastrophic_fault(policy: Policy, finding: Finding, decision: Decision) -> Decision | None:
    """A finding is expected if a catastrophic fault has destroyed what it rests on, until all servers recover.

    A corrupt batch that Kafka's recovery skips stays. It explains only findings about recovery that rest on its log.
    """
    assumes = [
        assumption
        for assumption in finding.assumes
        if assumption != Assumption.METADATA or not finding.is_on_one_branch
    ]
    is_void = any(
        policy.catastrophes.has_destroyed(assumption, finding.events, finding.basis) for assumption in assumes
    )
    is_void |= finding.is_about_recovery and policy.catastrophes.is_unreadable(finding.events, finding.basis)
    return decision._replace(reason=CATASTROPHE) if is_void and decision.reason is None else None


#: A step returns None to keep the decision. The reference shows these docstrings.
STEPS: tuple[Callable[[Policy, Finding, Decision], Decision | None], ...] = (
    _known_reason,
    _waived_rule,
    _strict,
    _permitting_setting,
    _forced_fault,
    _operators_damage,
    _catastrophic_fault,
)
