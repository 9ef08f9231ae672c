"""One service as a sweep sees it after the run without faults, and the runs and faults that are aimed at it.

To build its runs, a sweep must know how often the service reaches each point, and how long a fault must last to outlast
its timeouts. `SweptService` answers that from the run without faults. A `StepFault` is one way to fail a step, and one
column of the sweep's grid.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import median_low
from typing import NamedTuple

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.tools.applications.deployment.description import Deployment, Service
from fencepost.harness.tools.applications.deployment.scenarios import PlannedFault
from fencepost.harness.tools.applications.deployment.script import Restart, Script, ScriptStep
from fencepost.harness.tools.applications.results.profile import Profile
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.series import Reference
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import SLOW_COLUMNS, Area, Likelihood
from fencepost.harness.tools.applications.sweep.reach import work_in
from fencepost.harness.wire.error_cases import ErrorClass
from fencepost.histories.event import INVOKE
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.vocabulary import AppCommit, AppInitProducer, AppJoin
from fencepost.nemesis.core.events import APPLICATION, EXITED
from fencepost.nemesis.core.faults import Fault, Trigger, triggered

#: The longest default of the timeouts that clients do not send, such as default.api.timeout.ms.
_API_TIMEOUT_US = 60_000_000
#: The default of group.consumer.session.timeout.ms.
_SESSION_US = 45_000_000
#: The maximum of transaction.timeout.ms. Some clients send a timeout that stands for "never".
_MOST_TIMEOUT_US = 900_000_000
#: More frequent commits come during a batch of input by themselves.
_LEAST_PERIOD_US = 400_000
BEYOND_US = 5_000_000
KILL = Fault("kill", duration="200ms")


class StepFault(NamedTuple):
    """One way to fail a request or call of a service, such as a lost response: a column of the sweep's results.

    fault: the fault, still without its trigger.
    point: the failpoint that is to trigger it.
    instances: the fewest instances of the service that the run needs.
    refuses: the class of the error, if the fault keeps refusing the request and its retries; otherwise None.
    other_errors, needs_each_error: as those of a `SweepCase`.
    """

    column: str
    what: str
    area: Area
    fault: Fault
    point: str
    likelihood: Likelihood = Likelihood.MEDIUM
    instances: int = 1
    refuses: ErrorClass | None = None
    other_errors: tuple[StepFault, ...] = ()
    needs_each_error: bool = False

    @property
    def is_slow(self) -> bool:
        """Whether the fault outlasts the clients' timeouts, during which they keep retrying."""
        return self.column in SLOW_COLUMNS

    def aimed(self, hosts: Sequence[int], occurrence: int = 1, after: str | None = None) -> Fault:
        """Return the fault, triggered when these hosts reach its failpoint for the n-th time since `after` began."""
        return triggered(self.fault, Trigger(self.point, occurrence, peers=tuple(hosts), after=after))


@dataclass(frozen=True, slots=True)
class SweptService:
    """A service under a sweep, with the requests and timeouts that it has shown without faults.

    watched: the run without faults.
    seed: chooses among the errors of a class, and among the occurrences of a step.
    """

    service: Service
    plan: ApplicationPlan
    reference: Reference
    watched: ApplicationResult
    seed: int

    @property
    def name(self) -> str:
        return self.service.name

    @property
    def deployment(self) -> Deployment:
        return self.plan.deployment

    @property
    def profile(self) -> Profile:
        assert self.reference.profile is not None
        return self.reference.profile

    def times_of(self, step: str) -> int:
        """Return how often the service has reached a failpoint, such as `fetched:orders`, without faults."""
        return self.profile.times_of(APPLICATION + step, self.deployment.numbers_of(self.name))

    @property
    def keeps_position(self) -> bool:
        """Whether the service must resume where it was after a kill.

        It must if it commits offsets, or has an output that is checked. Any other service may read its input from the
        start again, and nothing defines which output is correct then.
        """
        return bool(self.deployment.expected.pipelines or self.reference.has_effects or self.times_of("committed"))

    @property
    def overwritten_sources(self) -> set[str]:
        """The input topics of which the service stores only the last record of each key."""
        effects = self.reference.effects.effects if self.reference.effects else ()
        return {
            effect.consumer.source for effect in effects if effect.keeps_last and effect.consumer.service == self.name
        }

    @property
    def long_us(self) -> int:
        """A time after which the service's clients have given up on a request."""
        return (
            max(
                [
                    _API_TIMEOUT_US,
                    *(timeout_us for timeout_us in self.profile.timeouts_us if timeout_us <= _MOST_TIMEOUT_US),
                ]
            )
            + BEYOND_US
        )

    @property
    def expiry_us(self) -> int:
        """A time after which the service's sessions and transactions have expired."""
        instances, found_us = self.deployment.numbers_of(self.name), []
        for event in self.watched.events:
            if isinstance(event, AppJoin | AppInitProducer) and event.type == INVOKE and event.instance in instances:
                timeout_ms = event.session_timeout_ms if isinstance(event, AppJoin) else event.timeout_ms
                found_us.append(1000 * timeout_ms if timeout_ms else _SESSION_US)
        return min(_MOST_TIMEOUT_US, max(found_us, default=_SESSION_US)) + BEYOND_US

    @property
    def rejoin_us(self) -> int:
        """The longest that a rebalance waits for the service to rejoin its groups."""
        instances = self.deployment.numbers_of(self.name)
        joins = (event for event in self.watched.events if isinstance(event, AppJoin) and event.instance in instances)
        longest_us = max((1000 * (join.rebalance_timeout_ms or 0) for join in joins), default=0)
        return max(self.long_us, min(_MOST_TIMEOUT_US, longest_us) + BEYOND_US)

    def commit_period_us(self, group: str) -> int | None:
        """Return the time between the commits of a group if a timer seems to make them, as with auto-commit."""
        commits = [event for event in work_in(self.watched) if isinstance(event, AppCommit) and event.key == group]
        times_us = [
            commit.time_us for commit in commits if commit.type == INVOKE and commit.instance == commits[0].instance
        ]
        period_us = median_low([after - before for before, after in pairwise(times_us)] or [0])
        return period_us if period_us >= _LEAST_PERIOD_US else None

    def hosts(self, instances: int = 1) -> list[int]:
        """Return the node ids of the service's instances, in a run that has at least this many."""
        first = ApplicationHeader.of(self.watched.run.header).hosts[0]
        return [
            first + instance for instance in self.deployment.with_instances(instances, self.name).numbers_of(self.name)
        ]

    def run(self, steps: Sequence[ScriptStep], faults: Sequence[PlannedFault] = (), instances: int = 1) -> RunCase:
        """Return a run that leads the service through these steps of a script.

        faults: those that are there from its start.
        """
        restart = Restart.ALWAYS if self.watched.record.processes.was_stopped else Restart.ON_FAILURE
        script = Script(steps, self.name, restart)
        return self.reference.run("sweep", self.seed, faults)._replace(
            script=script, instances=instances, is_quiet=True
        )

    def run_at_work(self, faults: Sequence[PlannedFault], instances: int = 1) -> RunCase:
        """Return a run that injects these faults while the service processes input."""
        if self.deployment.feeds:
            return self.run(scripts.around(faults), instances=instances)
        return self.run([], faults, instances)

    def stop(self, hosts: Sequence[int], victim: str) -> Fault:
        """Return an immediate SIGTERM for `victim`, a target that is one of these hosts."""
        exited = Trigger(EXITED, peers=tuple(hosts), delay_us=200_000)
        return Fault("shutdown", self.service.command.grace_us, at_us=0, target=victim, until=exited)

    def restart(self) -> Fault:
        """Return a fault that restarts the service's first instance at once, with SIGTERM."""
        host = self.hosts()[0]
        return self.stop([host], f"node {host}")

    def interruptions(self, step: str, points: tuple[str, str], hosts: Sequence[int]) -> Iterator[StepFault]:
        """Yield a kill, a stop and a pause, before and after a step. In a group, another instance takes over."""
        pause_us, instances = self.expiry_us, 2 if self.times_of("assigned") else 1
        for side, point in zip(("before", "after"), points, strict=True):
            if self.keeps_position:
                kill = replace(KILL, target="peer")
                yield StepFault(
                    f"kill-{side}", f"it is killed {side} {step}", Area.RESTART, kill, point, Likelihood.HIGH
                )
                stop = self.stop(hosts, "peer")
                yield StepFault(f"stop-{side}", f"it gets SIGTERM {side} {step}", Area.RESTART, stop, point)
            pause = Fault("pause", pause_us, target="peer")
            what = f"it is paused for {rough_duration(pause_us)} {side} {step}"
            yield StepFault(f"pause-{side}", what, Area.REBALANCE, pause, point, instances=instances)
