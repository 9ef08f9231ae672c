"""The faults that a campaign tries around the steps of a procedure. Consecutive seeds take consecutive steps."""

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.kernel.randomness import Stream
from fencepost.model.procedures.operator import ROLLING
from fencepost.model.procedures.steps import REMOVALS, Group, ProcedureStep
from fencepost.nemesis.core.events import STEP
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.selection import kinds_among

_KINDS = ("kill", "power-loss", "pause", "isolate", "shutdown")


def kinds_around_steps(selection: str) -> tuple[str, ...]:
    """Return the kinds that --faults selects. Raises InputError for one that is not generated here."""
    kinds = kinds_among(selection, _KINDS)
    if not set(kinds) <= set(_KINDS):
        raise InputError(f"--faults: around steps there are {', '.join(_KINDS)}; write others into the schedule")
    return kinds


def fault_around_step(spec: RunSpec) -> Fault:
    """Return the seed's fault. It begins just before an action of its step, or up to two sessions later."""
    assert spec.procedure is not None
    rng, config = Stream(spec.seed, "fault around a step"), config_of(spec)
    index = spec.seed % len(spec.procedure.steps)
    session_us = config.kafka.broker_session_timeout_us if spec.mode == "kraft" else config.zookeeper_session_timeout_us
    roles = ["broker", "active-controller"]
    if spec.mode != "zk":
        roles.append("controller")
    if spec.mode != "kraft":
        roles += ["zookeeper", "zookeeper-leader"]
    delay_us = rng.choice((0, rng.below(session_us // 4), rng.below(2 * session_us)))
    trigger = Trigger(
        f"{STEP}{index + 1}", rng.between(1, _turns(spec, *spec.procedure.steps[index::-1])), delay_us=delay_us
    )
    return Fault(
        rng.choice(kinds_around_steps(spec.draw_from)),
        rng.between(session_us // 4, 4 * session_us),
        at_point=trigger,
        target={"role": rng.choice(roles)},
        draws=len(spec.schedule),
    )


def _turns(spec: RunSpec, step: ProcedureStep, *earlier: ProcedureStep) -> int:
    """Return the least number of times that a step acts: once for each node if it is a rolling step."""
    if step.action not in ROLLING or step.target:
        return 1
    if isinstance(step.nodes, Group) and any(other.action in REMOVALS for other in earlier):
        return 1
    shape = spec.shape
    sizes = {Group.BROKERS: shape.brokers, Group.CONTROLLERS: shape.controllers, Group.ZOOKEEPERS: shape.zookeepers}
    return sizes.get(step.nodes, 1) if isinstance(step.nodes, Group) else len(step.nodes)
