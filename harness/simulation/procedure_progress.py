"""Gives the operator the steps of a procedure one after the other, and asks for the heal after the last.

A step is given up when it has got no further for the whole recovery time, and no fault was active or due in that time.
"""

from collections.abc import Callable, Sequence
from enum import Enum, auto
from operator import attrgetter
from typing import Any

from fencepost.harness.spec.early_heal import with_earlier_heal
from fencepost.harness.spec.generators.clients import services_us
from fencepost.harness.spec.generators.procedure import canary_keys
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases
from fencepost.histories.event import OK
from fencepost.histories.vocabulary import ClusterHealth, ProcedureEnded
from fencepost.histories.workload import Op
from fencepost.model.procedures.health import Health
from fencepost.model.procedures.operator import Operator
from fencepost.model.procedures.steps import Condition
from fencepost.nemesis.schedule.injector import Injector

#: The cluster is polled so often in a broker's session: every 20 ms with shortened times.
_POLLS_PER_SESSION = 45
#: In polls: the pause after a step, and the delay of a supervisor's restart.
_PAUSE_POLLS, _RESTART_POLLS = 12, 45


class _Stage(Enum):
    """What a procedure waits for. STEP and PAUSE alternate until the last step is done."""

    #: Clients show that the unchanged cluster works.
    WARM_UP = auto()
    STEP = auto()
    PAUSE = auto()
    #: The steps are done or stuck, and the remaining faults and operations run out.
    REST = auto()


class ProcedureProgress:
    """Polls the cluster, records what the operator sees, and keeps the clients busy.

    heal: ends the faults, and begins the recovery period.
    done: the number of finished steps.
    """

    def __init__(
        self, spec: RunSpec, operator: Operator, injector: Injector, times: Phases, heal: Callable[[], None]
    ) -> None:
        self._operator, self._injector, self._heal, self._times = operator, injector, heal, times
        self._hosts, self._cluster, self._procedure = operator.hosts, operator.hosts.cluster, operator.hosts.procedure
        period_us = self._procedure.load_period_us
        load = [operation for operation in spec.operations if operation.at_us < times.heal_us]
        self._repeated = [operation for operation in load if operation.at_us < period_us and not operation.retry]
        self._load_ends_us = period_us
        # As in any run, the last written operations fall into the recovery period, where they must succeed.
        last_us = max((operation.at_us for operation in load if operation.at_us >= period_us), default=0)
        self._earliest_heal_us = last_us - (services_us(times) - times.heal_us)
        #: The canary's writes and commits that have not succeeded yet, among so many events.
        self._unserved, self._events_seen = canary_keys(load), 0
        self._poll_us = max(1_000, self._cluster.config.broker_session_timeout_us // _POLLS_PER_SESSION)
        self._stage = _Stage.WARM_UP
        self._pause_ends_us = self._last_fault_us = self.done = self._polls = 0
        #: What the current step waits for, and what has made the operator give up.
        self._awaited: str | None = None
        self._obstacle: str | None = None
        self._recorded: dict[str, Any] = {}
        self._cluster.schedule(self._poll_us, self._poll)

    def _poll(self) -> None:
        self._polls += 1
        self._cluster.schedule(self._poll_us, self._poll)
        if self._polls % _RESTART_POLLS == 0 and self._procedure.changes_hosts:
            for node_id in self._hosts.nodes:
                self._operator.supervise(node_id)
        health = self._record_health()
        if not self._injector.is_healed:
            self._repeat_load()
            self._advance(health)

    def _record_health(self) -> Health:
        health = self._operator.health
        if (data := health.to_data()) != self._recorded:
            self._recorded = data
            self._cluster.recorder.fault(self._cluster.now_us, ClusterHealth.F, None, data)
        return health

    def _repeat_load(self) -> None:
        """At the end of a period, give the clients its operations again. A blocked client skips what it has missed."""
        if not self._repeated or self._cluster.now_us < self._load_ends_us:
            return
        now_us, heal_us = self._cluster.now_us, self._times.heal_us
        later_us = now_us - self._repeated[0].at_us
        self._load_ends_us = later_us + self._procedure.load_period_us
        load = [operation | Op(at_us=operation.at_us + later_us) for operation in self._repeated]
        for index, client in enumerate(self._cluster.clients):
            own = [operation for operation in load if operation.client == index and operation.at_us < heal_us]
            own += [operation for operation in client.remaining if operation.retry or operation.at_us >= now_us]
            client.reload(sorted(own, key=attrgetter("at_us")))

    def _advance(self, health: Health) -> None:
        now_us, operator, steps = self._cluster.now_us, self._operator, self._procedure.steps
        if self._injector.has_passing_faults or now_us <= self._injector.last_due_us:
            self._last_fault_us = now_us
        obstacle = None
        if self._stage is _Stage.WARM_UP and not (obstacle := self._why_not_begin(health)):
            self._stage = _Stage.PAUSE
        elif self._stage is _Stage.STEP and not (obstacle := operator.advance()):
            self.done += 1
            self._stage, self._pause_ends_us = _Stage.PAUSE, now_us + _PAUSE_POLLS * self._poll_us
        elif self._stage is _Stage.PAUSE and now_us >= self._pause_ends_us:
            self._stage = _Stage.STEP if self.done < len(steps) else _Stage.REST
            if self.done < len(steps):
                operator.begin(steps[self.done], self.done + 1)
        elif self._stage is _Stage.REST:
            starts_us = (node.catches_up_us for node in self._hosts.nodes.values())
            if now_us > max(self._last_fault_us, self._earliest_heal_us, *starts_us):
                self._heal()
        self._awaited = obstacle
        waited_us = now_us - max(operator.progress_us, self._last_fault_us)
        if obstacle and waited_us > self._times.final_us - self._times.heal_us:
            self._obstacle, self._stage = obstacle, _Stage.REST

    def _why_not_begin(self, health: Health) -> str | None:
        events = self._cluster.recorder.events
        self._unserved -= {(event.f, event.key) for event in events[self._events_seen :] if event.type == OK}
        self._events_seen = len(events)
        if self._unserved:
            return "clients cannot create a topic, write and commit"
        # A written workload gets the usual warm-up.
        is_early = not self._repeated and self._cluster.now_us < self._times.faults_us
        return "not all nodes are ready" if is_early or not health.holds(Condition.READY) else None

    def after_heal(self, remaining: Sequence[Op], slower_us: int) -> list[Op]:
        """Return a client's operations after a heal at this moment. Written ones keep their times; the load ends."""
        planned_us = self._times.heal_us
        written_until_us = 0 if self._repeated else planned_us
        written = [operation for operation in remaining if operation.at_us < written_until_us]
        others = [operation for operation in remaining if operation.at_us >= written_until_us]
        moved = with_earlier_heal(others, planned_us, self._cluster.now_us, slower_us)
        return sorted([*written, *moved], key=attrgetter("at_us"))

    def record_end(self) -> None:
        """Record how far the steps have come, and what each node knows at the end of the run."""
        health, nodes = self._record_health(), self._hosts.nodes.items()
        ending = {
            "done": self.done,
            "obstacle": self._obstacle,
            **({"awaited": self._awaited} if self._awaited else {}),
            "known_topics": {str(node_id): topics for node_id, topics in health.known_topics.items()},
            "started": [node_id for node_id, node in nodes if node.is_enabled],
            "stopped": [node_id for node_id, node in nodes if not node.is_enabled and node.incarnation],
        }
        self._cluster.recorder.fault(self._cluster.now_us, ProcedureEnded.F, None, ending)
