"""The interface of the two engines, the model and whole Kafka, so that campaigns and verdicts exist only once.

An engine first *plans*: it turns the user's `Request` into a spec, or refuses what it cannot follow. It then performs
that spec as an `EngineRun`. Example: `run --real-kafka --brokers 4` is planned as a spec of whole Kafka with four
brokers and the default release. Other code reads `spec.abilities` to learn what the engine can do.
"""

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple, Protocol

from fencepost.checkers.core.findings import Result
from fencepost.harness.engines.recording import Recording
from fencepost.harness.engines.request import Plan, Request
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.java.kafka_code.part import Act
from fencepost.harness.results.analysis.causes.trace import Trace
from fencepost.harness.results.analysis.wire_messages import WireMessage
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.crash import Crash
from fencepost.harness.spec.further_settings import Fate
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule
from fencepost.histories.event import Event
from fencepost.histories.header import Header


class EngineRun(ABC):
    """One run with its checkers, and without any extra run. `advance`, `breaks` or `concluded` starts it.

    spec: complete, with the generated cluster, faults and operations.
    header: complete once the run has ended.
    crash: an exception of the model or of a plugin.
    is_warm: it has used a JVM in which earlier runs may have left something behind.
    """

    spec: RunSpec
    header: Header
    crash: Crash | None = None
    is_warm = False

    @abstractmethod
    def advance(self, until_us: int | None = None) -> None:
        """Run to the end. An engine that can do so stops at this time, and at a violation that it was to stop at."""

    @property
    @abstractmethod
    def events(self) -> Sequence[Event]:
        """The history so far."""

    @property
    @abstractmethod
    def is_finished(self) -> bool:
        """Whether the run has reached its end."""

    @property
    @abstractmethod
    def results(self) -> list[Result]:
        """What the checkers have found. Read it after the run has ended."""

    @property
    @abstractmethod
    def findings(self) -> CodeFindings | None:
        """What the code of `--kafka-code` has done, or None without that."""

    @abstractmethod
    def recording(self, until_us: int | None = None) -> Recording:
        """Run, and return the history with the checkers' results. With the model, call it once."""

    def concluded(self, until_us: int | None = None, header: Header | None = None) -> RunResult:
        """Return the verdict on `recording`. header: replaces the run's own, with the answers of extra runs."""
        return self.recording(until_us).concluded(header)

    @property
    def has_stopped(self) -> bool:
        """Whether a violation has ended the run early."""
        return False

    @property
    def acted_flaws(self) -> tuple[str, ...]:
        """The spec's flaws whose code has made a difference."""
        return ()

    @property
    def has_failed(self) -> bool:
        """Whether the run, which has ended, has broken a rule."""
        return any(result.violations for result in self.results)

    def breaks(self, rule: str, until_us: int | None = None) -> bool:
        """Run, and return whether the rule is violated; False after a crash. This is cheaper than a result.

        until_us: the virtual time at which to give up. Use None for a rule that is checked only at the end of a run.
        """
        self.advance(until_us)
        if self.crash is not None or not (self.has_stopped or self.is_finished):
            return False
        return any(violation.rule == rule for result in self.results for violation in result.violations)

    def code_activity(self) -> Header:
        """Return what the classes behind the bridges have done, for the header. Call it before any other run."""
        return Header()

    @property
    def missed_stop(self) -> str | None:
        """A sentence if Kafka's code behind a bridge would have stopped its node, and the model has gone on."""
        return None

    @property
    def refusals(self) -> Counter[str]:
        """In a search, how often each fencing check has refused a request, if the engine sees that."""
        return Counter()

    def compared_with(self, baseline: EngineRun) -> Header:
        """Return where a patch has differed from its baseline, and add that to `findings`. Both runs have ended.

        The model asks a baseline at each decision, so it has nothing to add.
        """
        return Header()

    def trace_for(self, violation: ReportedViolation) -> Trace | None:
        """Return the messages that have led to a violation. The model keeps none, because it can trace a replay."""
        return None


class Repetition(NamedTuple):
    """A run that was performed again, and not checked.

    crash: why it has ended early.
    acts: those of the known flaws in Kafka's code, if they were traced.
    logs: those of real servers, by the names of their files.
    messages: those of whole Kafka, if the spec's inspection asks for them.
    """

    events: Sequence[Event]
    crash: str | None = None
    acts: Sequence[Act] = ()
    logs: Mapping[str, str] = MappingProxyType({})
    messages: Sequence[WireMessage] = ()


class Engine(Protocol):
    """The model, or whole Kafka. With either, a run is a pure function of its spec."""

    def adopt(self, stored: RunSpec, schedule: GivenSchedule) -> Plan:
        """Convert a stored run of either engine into this engine's spec, before any option. Raises InputError."""

    def plan(self, request: Request) -> Plan:
        """Return the spec of a request, with this engine's defaults. Raises InputError if it cannot follow that."""

    def check_memory(self, spec: RunSpec) -> None:
        """Raise InputError if one run would not fit into this machine's memory."""

    def fates(self, spec: RunSpec) -> list[Fate]:
        """Return which of the user's settings it replaces, and which it leaves out."""

    def figures(self, result: RunResult) -> dict[str, list[str]]:
        """Return the lines to print with the verdict of a single run, by their labels."""

    def fingerprint(self, spec: RunSpec) -> str:
        """Return a hash of all code that decides a run. Raises InputError if some of it is missing."""

    def begin(
        self,
        spec: RunSpec,
        stops_at: Collection[str] | None = None,
        *,
        is_one_of_many: bool = False,
        is_search: bool = False,
        watch: ProgressListener = NO_PROGRESS,
    ) -> EngineRun:
        """Return the run of a spec. Raises InputError if it cannot be run.

        stops_at: it may stop at a violation of one of these rules, or of any rule if this is empty.
        is_one_of_many: other runs may inject the kinds of fault that `draw_from` names, and test a plugin or a patch.
        is_search: it is one of a campaign's, which count the refusals of each fencing check.
        """

    def perform(
        self, spec: RunSpec, *, is_one_of_many: bool = False, watch: ProgressListener = NO_PROGRESS
    ) -> Recording:
        """Run a spec to its end, without any extra run. The arguments are those of `begin`."""
        return self.begin(spec, is_one_of_many=is_one_of_many, watch=watch).recording()

    def repeat(
        self,
        spec: RunSpec,
        until_us: int | None = None,
        watch: ProgressListener = NO_PROGRESS,
        events: int | None = None,
    ) -> Repetition:
        """Perform a complete spec with nothing that an earlier run has left behind. Raises InputError.

        until_us, events: an engine that can do so stops at this time, or when the history has so many events.
        """
