"""A short run that sends only malformed records, to learn where an application puts the input that it rejects."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_record
from fencepost.harness.tools.applications.cluster.feeder import Feeder
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.services import RunningServices
from fencepost.harness.tools.applications.cluster.topic_access import Writer
from fencepost.harness.tools.applications.cluster.tracer import Tracer
from fencepost.harness.tools.applications.cluster.waiting import WaitingState
from fencepost.harness.tools.applications.cluster.watch import Status
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.input_mutations import NO_FIELDS, UNPARSABLE
from fencepost.harness.tools.applications.effects.expected import ServiceInput
from fencepost.harness.wire.codec.batches import ClientRecord

#: A service need not commit a record that it drops, so that is awaited no longer than an automatic commit takes.
_COMMIT_US = 6_000_000
_QUIET_US = 2_000_000


class Probe(NamedTuple):
    """Malformed records that show where an application puts rejected input; one for each topic.

    late_us: how long after its offset commit the application may still write.
    """

    records: Sequence[tuple[str, ClientRecord]]
    late_us: int


def probes_for(feeds: Sequence[Feed], never: Collection[tuple[str, str]], late_us: int) -> list[Probe]:
    """Return the malformed records to send, unless `--never` rules them out.

    `{}` comes before an unparsable value, because more services stop at the latter.
    """
    probes = []
    for number, mutation in enumerate((NO_FIELDS, UNPARSABLE)):
        assert mutation.damage is not None
        records = []
        for position, feed in enumerate(feeds, 1):
            usual = fed_record(feed, position * ID_STEP + number, 0)
            is_ruled_out = (mutation.name, feed.topic) in never or (mutation.name, "") in never
            if not is_ruled_out and (bad := mutation.damage(usual)) != usual:
                records.append((feed.topic, bad))
        probes += [Probe(records, late_us)] if records else []
    return probes


class ProbedServices(RunningServices):
    """Runs the services with malformed records as their only input, so that all they write is their answer to those."""

    def __init__(self, context: RunContext, watch: ProgressListener, tracer: Tracer, probes: Sequence[Probe]) -> None:
        super().__init__(context, watch, tracer)
        self._stages, self._probes = tracer, probes

    def wait_for_end(self) -> None:
        all(map(self._send, self._probes))
        for _, supervisor in self._started:
            supervisor.shorten_grace(_COMMIT_US)

    def _new_feeder(self) -> Feeder:
        return Feeder(self._server, (), 0, sender=self._sender)

    def _send(self, probe: Probe) -> bool:
        """Write malformed records, and wait for the services' reaction. Return whether they are still running."""
        self._stages.begin_stage(ServiceInput("", probe.records[0][0]), self._stages.dump())
        for topic, record in probe.records:
            Writer(self._server).write(topic, [record], None)
        sent_us = busy_us = self._server.execution.cluster.now_us

        def is_over(status: Status) -> bool:
            nonlocal busy_us
            if WaitingState.BEHIND in status.reasons:
                busy_us = min(status.time_us, sent_us + _COMMIT_US)
            return status.time_us > busy_us + _QUIET_US + probe.late_us

        return self._wait(is_over, self._deployment.timeout_us, progress_text="waiting for the effects of a bad record")

    def _has_stalled(self, status: Status) -> bool:
        return False
