"""Checks the history of a run in real time."""

from dataclasses import dataclass, replace
from functools import partial

from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.execution import logs_of, recorded_history
from fencepost.harness.results.runs.cluster_under_test import ServersUnderTest
from fencepost.harness.results.runs.result import RunResult, finish
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.header import Header


@dataclass
class RealRunResult(RunResult):
    """The result of a run on real servers."""

    spec: RealRunSpec  # type: ignore[assignment]  # it has the fields that the store and the reports use

    @property
    def broken_rules(self) -> list[str]:
        """The rules that have violations, each once."""
        return list(dict.fromkeys(str(violation.rule) for result in self.results for violation in result.violations))

    def _cluster(self) -> ServersUnderTest:
        return ServersUnderTest(self.header.release, upgrade_to=self.header.upgrade_to, upgrades=self.coverage.upgrades)


def check_run(cluster: RealCluster, spec: RealRunSpec, header: Header, watch: ProgressListener) -> RealRunResult:
    """Check the history of a run in real time. header: the target's entries for the history's header."""
    recorded, events = recorded_history(cluster, spec)
    if spec.is_reproduction:
        heal = next((event for event in events if event.f == "heal"), events[-1])
        spec = replace(spec, duration_us=round(heal.time_us, -5))
    whole = with_claims(recorded.updated(Header(target=spec.target)).updated(header))
    make = partial(RealRunResult, spec, end_us=round(events[-1].time_us, -5), logs=logs_of(cluster))
    return finish(make, whole, events, watch=watch)
