"""The reasons for UNKNOWN. Each has a kind, so that no program has to search a message for words."""

from enum import StrEnum
from typing import NamedTuple


class GapKind(StrEnum):
    """Why a claim is left open. `reported` is what `gaps[].kind` of `--json` has."""

    #: The history lacks what a rule needs, such as a final read.
    NOT_CHECKED = "not-checked"
    #: A fault or a scenario that was asked for did not happen.
    FAULT_MISSED = "fault-missed"
    #: The run or the application ended before its work was done.
    UNFINISHED = "unfinished"
    #: A command of the user failed, hung or could not be started, or a rule or a plugin raised an exception.
    COMMAND_FAILED = "command-failed"
    #: The machine was too slow, a limit was reached, or real servers could not be controlled.
    ENVIRONMENT = "environment"
    #: The model or a checker raised an exception.
    CRASH = "crash"
    #: A stored history is incomplete or was edited.
    DAMAGED = "damaged"
    #: A case of ENVIRONMENT: the simulation fell behind the wall clock.
    LATE_CLUSTER = "late-cluster"
    #: A case of CRASH: the process that performed the run died.
    WORKER_DIED = "worker-died"
    #: A case of NOT_CHECKED: no code settled the claim, or a check that was due compared nothing.
    UNSETTLED = "unsettled"
    #: A case of NOT_CHECKED: the consumer of a test received no record.
    NOTHING_RECEIVED = "nothing-received"
    #: A case of NOT_CHECKED: the operations of a test tested nothing, for example because each write was refused.
    IDLE_WORKLOAD = "idle-workload"
    #: A case of NOT_CHECKED: a rule of the user found nothing to compare.
    IDLE_RULE = "idle-rule"
    #: A case of FAULT_MISSED: the schedule has faults, and none of them was injected.
    NO_FAULT = "no-fault"
    #: A case of FAULT_MISSED: one scenario of `--schedule all` did not find the moment that it waits for.
    NOT_TRIGGERED = "not-triggered"
    #: A case of NOT_CHECKED: the run has met a known bug of a client library that `--accept` names.
    ACCEPTED = "accepted"
    #: A case of NOT_CHECKED: as released, the run has failed only because of flaws of Kafka that `--accept` names.
    ACCEPTED_FLAW = "accepted-flaw"
    #: A case of NOT_CHECKED: a client has asked for a feature of Kafka that Fencepost lacks, such as share groups.
    MISSING_FEATURE = "missing-feature"
    #: A case of NOT_CHECKED: input fares differently after the faults, and no run without faults has had that input.
    NEEDS_CONTROL = "needs-control"
    #: A case of NOT_CHECKED: a consumer has no pipeline, and no runs without faults have shown its effects.
    NEEDS_EFFECTS = "needs-effects"
    #: A case of UNFINISHED: the input has ended while the application still had time to recover.
    NEEDS_TIME = "needs-time"
    #: A case of COMMAND_FAILED: an exception in a plugin has ended the run.
    PLUGIN_FAILED = "plugin-failed"
    #: A case of COMMAND_FAILED: with a plugin, the same spec has given two histories.
    NOT_DETERMINISTIC = "not-deterministic"
    #: A case of NOT_CHECKED: a plugin's nodes share state, or a repair that Kafka lacks has stopped its change.
    UNREALISTIC_CHANGE = "unrealistic-change"

    @property
    def reported(self) -> GapKind:
        """The kind that `--json` reports: this one, or the more general kind that includes it."""
        return _CASES.get(self, self)


#: What the extra runs with a plugin can find, also beside a violation.
OF_PLUGINS = (GapKind.NOT_DETERMINISTIC, GapKind.UNREALISTIC_CHANGE)

_CASES = {
    GapKind.PLUGIN_FAILED: GapKind.COMMAND_FAILED,
    GapKind.NOT_DETERMINISTIC: GapKind.COMMAND_FAILED,
    GapKind.UNREALISTIC_CHANGE: GapKind.NOT_CHECKED,
    GapKind.LATE_CLUSTER: GapKind.ENVIRONMENT,
    GapKind.WORKER_DIED: GapKind.CRASH,
    GapKind.UNSETTLED: GapKind.NOT_CHECKED,
    GapKind.NOTHING_RECEIVED: GapKind.NOT_CHECKED,
    GapKind.IDLE_WORKLOAD: GapKind.NOT_CHECKED,
    GapKind.IDLE_RULE: GapKind.NOT_CHECKED,
    GapKind.ACCEPTED: GapKind.NOT_CHECKED,
    GapKind.ACCEPTED_FLAW: GapKind.NOT_CHECKED,
    GapKind.MISSING_FEATURE: GapKind.NOT_CHECKED,
    GapKind.NEEDS_CONTROL: GapKind.NOT_CHECKED,
    GapKind.NEEDS_EFFECTS: GapKind.NOT_CHECKED,
    GapKind.NEEDS_TIME: GapKind.UNFINISHED,
    GapKind.NO_FAULT: GapKind.FAULT_MISSED,
    GapKind.NOT_TRIGGERED: GapKind.FAULT_MISSED,
}


class Gap(NamedTuple):
    """One reason for UNKNOWN.

    message: one sentence for users.
    """

    kind: GapKind
    message: str

    def to_json(self) -> dict[str, str]:
        """Return an entry of the field `gaps` of `--json`."""
        return {"kind": self.kind.reported.value, "message": self.message}
