"""The second run without faults: its consumers are released one by one, to see which effect is whose."""

from collections.abc import Sequence

from fencepost.harness.application.cluster.scripted_services import ScriptedServices
from fencepost.harness.application.cluster.tracer import Tracer
from fencepost.harness.application.cluster.watch import Status
from fencepost.harness.application.deployment.course import Course
from fencepost.harness.application.deployment.script import Script
from fencepost.harness.application.effects.expected import ServiceInput
from fencepost.harness.application.effects.places import Kind
from fencepost.harness.application.effects.traces import REQUESTS
from fencepost.harness.application.processes.cluster_server import ClusterServer
from fencepost.harness.runtime.progress_listener import ProgressListener

#: A fetch that is already waiting for records ends within this time.
_LONG_POLL_S = 1


class StagedServices(ScriptedServices):
    """Its script only writes the input. A consumer that is held back gets empty responses."""

    def __init__(
        self,
        server: ClusterServer,
        course: Course,
        watch: ProgressListener,
        tracer: Tracer,
        script: Script,
        consumers: Sequence[ServiceInput],
    ) -> None:
        super().__init__(server, course, watch, tracer, script)
        self._stages = tracer
        self._changed_us = 0
        sources = (REQUESTS, *course.deployment.fed)
        self._first = next((consumer for consumer in consumers if consumer.source in sources), consumers[0])
        self._held = [consumer for consumer in consumers if consumer != self._first]

    def _take_steps(self) -> bool:
        self._stages.begin_stage(self._first)
        self._hold()
        self._server.sleep(_LONG_POLL_S)
        can_go_on = super()._take_steps()
        while can_go_on and self._held and (can_go_on := self._until(lambda _: self._has_stage_ended())):
            dump = self._stages.dump()
            consumer = next((held for held in self._held if dump.get(Kind.TOPIC.place(held.source))), self._held[0])
            self._stages.begin_stage(consumer, dump)
            self._stages.begin_waiting()
            self._held.remove(consumer)
            self._hold()
        return can_go_on

    def _has_stage_ended(self) -> bool:
        is_fed = self._feeder is None or self._feeder.is_done
        return is_fed and self._stages.is_settled(self.fed_so_far(), self._progress.last.limit_us)

    def _hold(self) -> None:
        with self._server.locked() as execution:
            self._changed_us = execution.cluster.now_us
            execution.context.held_back = {
                (execution.hosts[number].node_id, consumer.source)
                for consumer in self._held
                for number in self._deployment.numbers_of(consumer.service)
            }

    def _has_stalled(self, status: Status) -> bool:
        """The time for which a consumer was held back does not count against it."""
        return status.is_stalled and not self._held and status.time_us > self._changed_us + status.limit_us
