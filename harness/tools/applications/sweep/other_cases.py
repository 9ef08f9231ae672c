"""The cases that are not about one request: a restart, partitions that move, and failing brokers.

A sweep tries one disturbance in each run, and shows the results as a table. A case is one cell of it, with the run that
tests it. A `SweptService` is the service under test, with what it did in a run without faults. A case's proofs name
what the history must show for the run to count, such as a partition that really moved.
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import product

from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, Schedule
from fencepost.harness.tools.applications.deployment.script import Restart
from fencepost.harness.tools.applications.running.campaign import applicable
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.call_cases import refusal_of
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, Proof, Row, SweepCase, in_manual
from fencepost.harness.tools.applications.sweep.target import KILL, StepFault, SweptService
from fencepost.harness.wire.broker.census import has_fetch_sessions
from fencepost.nemesis.core.events import APPLICATION
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.kinds.protocol import EvictFetchSessions


@in_manual("instance", "`restart`: SIGTERM while the service is idle.")
def restart(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the case in which an idle instance is replaced. It then repeats the requests of its start."""
    if not (swept.deployment.feeds and swept.keeps_position):
        return
    run = swept.run_at_work([swept.restart()])
    yield SweepCase(
        row=Row(swept.name, "instance"), column="restart", what="it is restarted", area=Area.RESTART, run=run
    )


@in_manual(
    "last-input",
    "If the service keeps only the last input of each key: a kill after a commit, or refused calls, at records that "
    "no later one overwrites.",
)
def at_last_input(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the cases whose fault hits the last record of a key. In other cases, later input would hide its loss."""
    if not swept.overwritten_sources:
        return
    instances = swept.deployment.numbers_of(swept.name)
    kill = replace(KILL, target="peer")
    step_faults = [StepFault("killed", "it is killed after a commit", Area.RESTART, kill, f"{APPLICATION}committed")]
    step_faults += [
        refusal_of(swept, name, f"refused-{name}", f"the calls to {name} are refused")
        for name in swept.profile.dependencies
    ]
    for step_fault in step_faults:
        if swept.profile.times_of(step_fault.point, instances):
            steps = scripts.at_few_records([step_fault.aimed(swept.hosts())])
            yield SweepCase(
                row=Row(swept.name, "last-input"),
                column=step_fault.column,
                what=f"{step_fault.what}, at the last input of a key",
                area=step_fault.area,
                run=swept.run(scripts.blocking(steps) if step_fault.area is Area.CALL else steps),
                can_provoke=False,
                is_always_quick=True,
            )


@in_manual(
    "fetch-session",
    "The brokers evict the service's [fetch sessions](simulated-cluster.md#fetch-sessions), once or for long, "
    "if it has any.",
)
def evictions(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the cases in which the brokers evict the fetch sessions of the service's consumers, if they have any."""
    instances = swept.deployment.numbers_of(swept.name)
    tallies = {
        sender: tally
        for sender, tally in swept.watched.record.processes.requests.items()
        if sender.instance in instances
    }
    if not (has_fetch_sessions(tallies) and swept.times_of("fetched")):
        return
    at_work = Trigger(f"{APPLICATION}fetched", peers=tuple(swept.hosts()))
    fault = Fault(EvictFetchSessions.name, swept.long_us, at_point=at_work, peers=swept.hosts())
    for column, what, times in (("once", "once", 1), ("long", "again and again", None)):
        yield SweepCase(
            row=Row(swept.name, "fetch-session"),
            column=f"evicted-{column}",
            what=f"its fetch session is evicted {what}",
            area=Area.READ,
            run=swept.run_at_work([replace(fault, times=times)]),
            likelihood=Likelihood.LOW,
        )


@in_manual(
    "partition",
    "A second instance takes a partition (`taken-`) and leaves again (`returned-`), while the service is `idle`"
    " or has a `backlog`.",
)
def moves(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the cases in which another instance takes partitions, and perhaps gives them back."""
    if not swept.times_of("assigned"):
        return
    spare, has_feed = swept.hosts(2)[-1], bool(swept.deployment.feeds)
    for is_returned, has_backlog in product((False, True), (False, True) if has_feed else (True,)):
        leaving = [swept.stop([spare], f"node {spare}")] if is_returned else []
        steps = scripts.moving(has_backlog, leaving) if has_feed else scripts.moving_without_feed(leaving)
        verb, how = ("returned", "taken away and given back") if is_returned else ("taken", "taken away")
        yield SweepCase(
            row=Row(swept.name, "partition"),
            column=f"{verb}-{'backlog' if has_backlog else 'idle'}",
            what=f"a partition is {how} {'with a backlog' if has_backlog else 'while it is idle'}",
            area=Area.REBALANCE,
            run=swept.run(steps, instances=2),
            likelihood=Likelihood.HIGH,
            proofs=(Proof.RETURN if is_returned else Proof.MOVE, *([Proof.BACKLOG] if has_backlog else [])),
        )


@in_manual(
    "replicas",
    "`two`: a service without a consumer group runs as two instances, without a fault. A failure is only a note, "
    "unless `instances` states several.",
)
def replicas(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the case in which two instances must share their work, although no group divides it between them."""
    if swept.times_of("assigned") or not swept.keeps_position:
        return
    run, is_stated = swept.run_at_work([], instances=2), swept.service.instances > 1
    assert run.script is not None
    # A second instance may be unable to start, as with a fixed port. Restarts would only hide that.
    script = run.script._replace(restart=Restart.NEVER)
    yield SweepCase(
        row=Row(swept.name, "replicas"),
        column="two",
        what="two replicas run",
        area=Area.REPLICAS,
        run=run._replace(script=script),
        can_provoke=False,
        is_always_quick=True,
        if_unstated="" if is_stated else "If you run several replicas, give the service instances = 2",
    )


@in_manual("brokers", "The [scenarios](scenarios.md) that stop brokers, and `retention`.")
def of_brokers(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the scenarios in which brokers fail, for a service that has worked for a while."""
    wanted = [Schedule(name, [name], is_optional=True) for name, scenario in SCENARIOS.items() if scenario.hits_brokers]
    for schedule in applicable(swept.plan, swept.reference, wanted)[0]:
        if schedule.aim.service != swept.name:
            continue
        scenario, group = SCENARIOS[schedule.name], schedule.aim.group
        faults = swept.reference.run_of(swept.plan, schedule, swept.seed, turn=1).faults
        needs_backlog = scenario.deletes_input and swept.deployment.feeds
        yield SweepCase(
            row=Row(swept.name, f"brokers:{group}" if group else "brokers"),
            column=schedule.name,
            what=f"the scenario {schedule.name} happens",
            area=Area.BROKERS,
            is_slow=scenario.outlasts_timeouts,
            run=swept.run(scripts.behind(faults)) if needs_backlog else swept.run_at_work(faults),
        )
