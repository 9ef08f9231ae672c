"""The steps of a run in which input, faults and instances come in a fixed order. It is plain data.

A sweep uses a script so that its fault meets a known state, such as a backlog or an idle consumer. The feeds write the
input, and an amount of it is the time that they need for it at their own rate. The spare is an instance that starts
only at the step JOIN.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.input_mutations import InputMutation
from fencepost.harness.tools.applications.deployment.planned_faults import faults_from_json, faults_to_json
from fencepost.harness.tools.applications.deployment.scenarios import PlannedFault

#: A service that fails for ever is a stall, which ends the run long before so many restarts.
_RESTARTS = 10_000
_BACKOFF_US = 5_000_000
#: No fault of a script lasts longer.
LONGEST_FAULT_US = 1_000_000_000


class Action(StrEnum):
    """What one step of a scripted run does: write input, inject faults, add an instance, or wait."""

    #: Let the feeds write `amount_us` of their input: at their rate, faster, or at once.
    FEED = "feed"
    RUSH = "rush"
    BURST = "burst"
    #: Let them write exactly `amount_us` more, within `period_us`, even if the amount of input is fixed.
    PROLONG = "prolong"
    #: Let `period_us` pass, in which they write `amount_us`. That period is the lifetime of the run's OAuth tokens.
    OUTLIVE_TOKEN = "outlive-token"
    #: Wait until the service has fetched a record.
    AWAIT_WORK = "await-work"
    #: Wait until the groups have committed all input so far.
    DRAIN = "drain"
    #: Wait until just before the next commit of a service that commits every `period_us`.
    AWAIT_TIMER = "await-timer"
    #: Add `faults`.
    INJECT = "inject"
    #: Add `faults`, and end them early if the service exits or goes past the input that they have hit.
    BLOCK = "block"
    #: Wait until the faults have come and gone.
    SETTLE = "settle"
    #: End the faults.
    HEAL = "heal"
    #: Start the spare instance, and wait until it asks to join its group.
    JOIN = "join"
    #: Add `faults`, which stop the spare instance, and do not start it again.
    LEAVE = "leave"
    #: Wait until a partition has got a new owner, since the last step that can cause that.
    AWAIT_MOVE = "await-move"


class ScriptStep(NamedTuple):
    """One step of a script. `Action` says which fields it has."""

    action: Action
    amount_us: int = 0
    faults: Sequence[PlannedFault] = ()
    period_us: int = 0


class Restart(StrEnum):
    """After which exits an instance is started again, beyond what the deployment says."""

    NEVER = "never"
    ON_FAILURE = "on-failure"
    ALWAYS = "always"


class Script(NamedTuple):
    """The fixed order of input, faults and waits in one run of a sweep.

    service: the one that it tests.
    unusual, topic: the input that is to be among the first burst for that topic.
    dead_letters: the topic in which the service must set that input aside, or nothing.
    keepers: all topics, tables and files in which the unusual input ends up in a run without the fault.
    """

    steps: Sequence[ScriptStep] = ()
    service: str = ""
    restart: Restart = Restart.NEVER
    unusual: InputMutation | None = None
    topic: str = ""
    dead_letters: str = ""
    keepers: Sequence[str] = ()

    @property
    def has_spare(self) -> bool:
        """Whether the service's last instance starts only at the step JOIN, to cause a rebalance."""
        return any(step.action is Action.JOIN for step in self.steps)

    def applied_to(self, deployment: Deployment) -> Deployment:
        """Return the deployment with the OAuth token lifetime, the restarts and the timeout that this script needs."""
        if lifetime_us := next((step.period_us for step in self.steps if step.action is Action.OUTLIVE_TOKEN), 0):
            deployment = replace(deployment, cluster=replace(deployment.cluster, token_lifetime_us=lifetime_us))
        if self.restart is Restart.NEVER:
            return deployment
        limit_us = deployment.expected.recover_within_us
        policy: dict[str, Any] = {
            "restarts": _RESTARTS,
            "backoff_us": min(_BACKOFF_US, limit_us // 10) if limit_us else _BACKOFF_US,
            "must_stay_up": self.restart is Restart.ALWAYS,
        }
        services = tuple(
            replace(service, command=service.command._replace(**policy)) for service in deployment.services
        )
        return replace(deployment, services=services, timeout_us=deployment.timeout_us + LONGEST_FAULT_US)


def script_to_json(script: Script) -> Sequence[Any]:
    """Return the script as nested sequences."""
    steps = [step._replace(faults=faults_to_json(step.faults)) for step in script.steps]
    data = [steps, script.service, script.restart, script.unusual and script.unusual.name, script.topic]
    return [*data, script.dead_letters, *script.keepers] if script.dead_letters else data


def script_from_json(data: Sequence[Any], kinds: Mapping[str, InputMutation]) -> Script:
    """Return a script that JSON has turned into lists. Raises KeyError, TypeError or ValueError for other data."""
    steps, service, restart, mutation_name, topic, *aside = data
    read = [
        ScriptStep(Action(action), int(amount_us), faults_from_json(faults), *map(int, rest))
        for action, amount_us, faults, *rest in steps
    ]
    dead_letters, *keepers = map(str, aside or [""])
    return Script(
        read,
        str(service),
        Restart(restart),
        mutation_name and kinds[mutation_name],
        str(topic),
        dead_letters,
        tuple(keepers),
    )
