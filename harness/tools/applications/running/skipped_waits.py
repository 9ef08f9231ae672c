"""`exec --skip-waits`: runs an application on a clock that jumps ahead whenever all its programs are waiting.

A C library, preloaded into each program, gives it that clock. An `ApplicationPlan` describes all runs of an
application, and its `time` makes their clusters; here that is replaced by one whose clusters share the jumping clock.
The clock cannot jump while a program waits for something real, such as a database. How long that took, and why, goes
into the result.
"""

import os
import tempfile
import time
import weakref
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import urlsplit

from fencepost.harness.results.runs.application_facts import Durations
from fencepost.harness.runtime.process_table import with_descendants
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.cluster.live_cluster import DeployedCluster, LiveCluster
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.run_records import ClockRecord, LiveClusterRecord
from fencepost.harness.tools.applications.processes.stack_dumps import is_go
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.confirmation import confirmed
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, Time
from fencepost.harness.tools.applications.skipping.clock import SkippingClock
from fencepost.harness.tools.applications.skipping.support import library, why_unsupported
from fencepost.harness.wire.server import WireServer
from fencepost.harness.wire.spec import WireSpec

#: Less time at the real rate is not worth a line.
_NOTABLE_NS = 2_000_000_000
#: A clock that has left the real rate for less has skipped no wait of the programs.
_LEAST_JUMP_NS = 1_000_000_000


class _SkippingCluster(DeployedCluster):
    """A cluster whose clock jumps over the application's waits. Its server closes that clock."""

    def __init__(self, run_plan: LiveClusterPlan, clock: SkippingClock) -> None:
        self._clock, self._began_ns = clock, clock.monotonic_ns()
        self._clock_record: ClockRecord | None = None
        super().__init__(run_plan)
        self.variables |= clock.mark
        servers = self.dependencies
        clock.on_dependencies(lambda: servers.owes_answer, with_descendants(servers.databases), servers.database_ports)
        self._closing.callback(clock.stop_jumping)  # what is closed after that waits in real time

    def _new_server(self, spec: WireSpec, host: str, port: int, advertised_host: str | None) -> WireServer:
        return WireServer(spec, host, port, advertised_host, self._clock)

    def stop(self, watch: ProgressListener = NO_PROGRESS) -> None:
        super().stop(watch)
        self._clock_record = self._clock_record or self._read_clock()

    def _completed(self, run_record: LiveClusterRecord) -> LiveClusterRecord:
        return replace(super()._completed(run_record), clock=self._clock_record or ClockRecord())

    def _read_clock(self) -> ClockRecord:
        real_rate_ns, clock_ns = self._clock.real_rate_ns, self._clock.monotonic_ns() - self._began_ns
        # Fencepost's own servers answer at once, and in one piece.
        own_urls = [self.control_url, *([] if self.plan.deployment.schema_registry else [self.schema_registry_url])]
        own_urls += self.dependencies.token_urls
        called_ports = self._clock.called_ports - {urlsplit(url).port for url in own_urls}
        has_called = bool(self.dependencies.databases or called_ports)
        durations = Durations(
            clock_us=clock_ns // 1000,
            real_us=(time.monotonic_ns() - self._began_ns) // 1000,
            real_rate_us=real_rate_ns.total() // 1000,
            reason=real_rate_ns.most_common()[0][0] if real_rate_ns.total() > _NOTABLE_NS else None,
            may_mislead=has_called and clock_ns - real_rate_ns.total() > _LEAST_JUMP_NS,
        )
        return ClockRecord(durations=durations, called_ports=frozenset(called_ports))


@dataclass
class SkippedWaits(Time):
    """Makes the clusters of `exec --skip-waits`.

    library: the path of the compiled library.
    causes_file: the list of confirmed failures, which all workers share.
    """

    library: str
    causes_file: str = field(repr=False)
    skips_waits = True

    def new_cluster(self, run_plan: LiveClusterPlan, run: RunCase, watch: ProgressListener) -> LiveCluster:
        clock = SkippingClock(self.library)
        try:
            return _SkippingCluster(run_plan, clock)
        except BaseException:
            clock.close()
            raise

    def confirmed(
        self, plan: ApplicationPlan, run: RunCase, result: ApplicationResult, trouble: str, watch: ProgressListener
    ) -> ApplicationResult:
        return confirmed(plan, run, result, trouble, self.causes_file, watch)


def why_not_skipped(deployment: Deployment) -> str | None:
    """Return why no run of this deployment can skip its waits on this machine, or None."""
    if any(any(service.command.controls) for service in deployment.services):
        return "a service that needs `kill` or `pause`, as in a container, is not on the clock"
    return why_unsupported(library())


def with_skipped_waits(plan: ApplicationPlan) -> ApplicationPlan:
    """Return the plan with a clock that jumps. `why_not_skipped` must have found no reason."""
    path = library()
    assert path is not None
    causes, name = tempfile.mkstemp()
    os.unlink(name)
    clock = SkippedWaits(path, f"/proc/{os.getpid()}/fd/{causes}")
    weakref.finalize(clock, os.close, causes)
    return replace(plan, time=clock)


def may_gain(deployment: Deployment) -> bool:
    """Return whether `--skip-waits` may speed this application up, as far as is known before a run."""
    for service in deployment.services:
        argv = service.command.words
        program = service.command.find(argv.text.split()[0] if isinstance(argv, ShellCommand) else argv[0])
        if program is not None and is_go(Path(program)):
            return False
    return why_not_skipped(deployment) is None
