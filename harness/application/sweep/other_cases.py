"""The cases that are not about one request: a restart, partitions that move, and failing brokers.

A sweep tries one disturbance in each run, and shows the results as a table. A case is one cell of it, with the run that
tests it. The target is the service under test, with what it did in a run without faults. A case's proofs name what the
history must show for the run to count, such as a partition that really moved.
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import product

from fencepost.harness.application.deployment.scenarios import SCENARIOS, Schedule
from fencepost.harness.application.running.campaign import applicable
from fencepost.harness.application.sweep import scripts
from fencepost.harness.application.sweep.cases import Area, Likelihood, Proof, Row, SweepCase, in_manual
from fencepost.harness.application.sweep.target import KILL, StepFault, SweptService
from fencepost.harness.wire.broker.census import has_fetch_sessions
from fencepost.nemesis.core.events import APPLICATION, CALLING
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.kinds.dependencies import RefuseCalls
from fencepost.nemesis.kinds.protocol import EvictFetchSessions


@in_manual("instance", "`restart`: SIGTERM while the service is idle.")
def restart(target: SweptService) -> Iterator[SweepCase]:
    """Yield the case in which an idle instance is replaced. It then repeats the requests of its start."""
    if not (target.deployment.feeds and target.keeps_position):
        return
    run = target.run_at_work([target.restart()])
    yield SweepCase(
        row=Row(target.name, "instance"), column="restart", what="it is restarted", area=Area.RESTART, run=run
    )


@in_manual(
    "last-input",
    "If the service keeps only the last input of each key: a kill after a commit, or a refused call, at records that "
    "no later one overwrites.",
)
def at_last_input(target: SweptService) -> Iterator[SweepCase]:
    """Yield the cases whose loss the input of the other cases would hide."""
    if not target.overwritten_sources:
        return
    own = target.deployment.numbers_of(target.name)
    kill = replace(KILL, target="peer")
    step_faults = [StepFault("killed", "it is killed after a commit", Area.RESTART, kill, f"{APPLICATION}committed")]
    for name in target.profile.dependencies:
        refusal = Fault(RefuseCalls.name, target.long_us, target="peer", dependency=name, times=1)
        step_faults.append(
            StepFault(f"refused-{name}", f"a call to {name} is refused", Area.CALL, refusal, f"{CALLING}:{name}")
        )
    for step_fault in step_faults:
        if target.profile.times_of(step_fault.point, own):
            yield SweepCase(
                row=Row(target.name, "last-input"),
                column=step_fault.column,
                what=f"{step_fault.what}, at the last input of a key",
                area=step_fault.area,
                run=target.run(scripts.at_few_records([step_fault.aimed(target.hosts())])),
                can_provoke=False,
                is_always_quick=True,
            )


@in_manual(
    "fetch-session",
    "The brokers evict the service's [fetch sessions](simulated-cluster.md#fetch-sessions), once or for long, "
    "if it has any.",
)
def evictions(target: SweptService) -> Iterator[SweepCase]:
    """Yield the cases in which the brokers evict the fetch sessions of its consumers, if they have any."""
    own = target.deployment.numbers_of(target.name)
    tallies = {
        sender: tally for sender, tally in target.watched.record.processes.requests.items() if sender.instance in own
    }
    if not (has_fetch_sessions(tallies) and target.times_of("fetched")):
        return
    at_work = Trigger(f"{APPLICATION}fetched", peers=tuple(target.hosts()))
    fault = Fault(EvictFetchSessions.name, target.long_us, at_point=at_work, peers=target.hosts())
    for column, what, times in (("once", "once", 1), ("long", "again and again", None)):
        yield SweepCase(
            row=Row(target.name, "fetch-session"),
            column=f"evicted-{column}",
            what=f"its fetch session is evicted {what}",
            area=Area.READ,
            run=target.run_at_work([replace(fault, times=times)]),
            likelihood=Likelihood.LOW,
        )


@in_manual(
    "partition",
    "A second instance takes a partition (`taken-`) and leaves again (`returned-`), while the service is `idle`"
    " or has a `backlog`.",
)
def moves(target: SweptService) -> Iterator[SweepCase]:
    """Yield the cases in which another instance takes partitions, and perhaps gives them back."""
    if not target.times_of("assigned"):
        return
    spare, has_feed = target.hosts(2)[-1], bool(target.deployment.feeds)
    for is_returned, has_backlog in product((False, True), (False, True) if has_feed else (True,)):
        leaving = [target.stop([spare], f"node {spare}")] if is_returned else []
        steps = scripts.moving(has_backlog, leaving) if has_feed else scripts.moving_without_feed(leaving)
        verb, how = ("returned", "taken away and given back") if is_returned else ("taken", "taken away")
        yield SweepCase(
            row=Row(target.name, "partition"),
            column=f"{verb}-{'backlog' if has_backlog else 'idle'}",
            what=f"a partition is {how} {'with a backlog' if has_backlog else 'while it is idle'}",
            area=Area.REBALANCE,
            run=target.run(steps, instances=2),
            likelihood=Likelihood.HIGH,
            proofs=(Proof.RETURN if is_returned else Proof.MOVE, *([Proof.BACKLOG] if has_backlog else [])),
        )


@in_manual("brokers", "The [scenarios](scenarios.md) that stop brokers, and `retention`.")
def of_brokers(target: SweptService) -> Iterator[SweepCase]:
    """Yield the scenarios in which brokers fail, for a service that has worked for a while."""
    wanted = [Schedule(name, [name], is_optional=True) for name, one in SCENARIOS.items() if one.hits_brokers]
    for schedule in applicable(target.plan, target.reference, wanted)[0]:
        if schedule.aim.service != target.name:
            continue
        scenario, group = SCENARIOS[schedule.name], schedule.aim.group
        faults = target.reference.run_of(target.plan, schedule, target.seed, turn=1).faults
        needs_backlog = scenario.deletes_input and target.deployment.feeds
        yield SweepCase(
            row=Row(target.name, f"brokers:{group}" if group else "brokers"),
            column=schedule.name,
            what=f"the scenario {schedule.name} happens",
            area=Area.BROKERS,
            is_slow=scenario.outlasts_timeouts,
            run=target.run(scripts.behind(faults)) if needs_backlog else target.run_at_work(faults),
        )
