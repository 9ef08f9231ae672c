"""What an engine hands over when a run has ended. The verdict follows from that alone."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap
from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.runs.result import RunResult, finish
from fencepost.harness.simulation.crash import Crash
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of


@dataclass(frozen=True, slots=True, kw_only=True)
class Recording:
    """A history, and what the checkers have found in it. Nobody changes it. `RunResult` describes the other fields.

    gaps: what the engine knows against VALID, such as a crash.
    """

    spec: RunSpec
    header: Header
    events: Sequence[Event]
    results: Sequence[Result]
    end_us: int
    gaps: Sequence[Gap] = ()
    crash: Crash | None = None
    kernel_events: int = 0
    stopped_at: int | None = None
    logs: Mapping[str, str] = field(default_factory=dict)
    fingerprint: str | None = None

    def concluded(self, header: Header | None = None) -> RunResult:
        """Return the verdict. header: replaces the recorded header, and has the answers of extra runs."""
        make = partial(
            RunResult,
            self.spec,
            end_us=self.end_us,
            crash=self.crash,
            kernel_events=self.kernel_events,
            stopped_at=self.stopped_at,
            logs=dict(self.logs),
            fingerprint=self.fingerprint,
            away=partial(_downtime, self.header, self.events),
        )
        return finish(make, self.header if header is None else header, self.events, self.gaps, results=self.results)


def _downtime(header: Header, events: Sequence[Event]) -> OutageStats:
    """Return the downtime of the services that the clients have used."""
    written = [event.key for event in events if isinstance(event, ev.Produce)]
    written += [
        send[0] for event in events if isinstance(event, ev.Txn) and event.type != INVOKE for send in event.sends
    ]
    return OutageStats.of(outages(header, events), set(map(topic_of, written)))
