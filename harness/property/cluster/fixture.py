"""A simulated cluster to test against: run it with faults and operations, and assert that no rule was broken.

A run that fails is stored before the assertion is raised, so that the replay line in its message works.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from io import StringIO
from typing import Any

from fencepost.checkers.core.findings import VALID
from fencepost.checkers.suite.conclusion import NO_FAULT_INJECTED
from fencepost.harness.analysis.skips import skip_line
from fencepost.harness.property.cluster.failed_runs import keep
from fencepost.harness.property.cluster.given_faults import Faults, check_written, read_faults
from fencepost.harness.property.cluster.given_operations import check_fields
from fencepost.harness.property.cluster.marker import read_properties
from fencepost.harness.property.examples import defer, note_tested
from fencepost.harness.property.pytest_plugin import given
from fencepost.harness.property.strategies.faults import GeneratedFaults
from fencepost.harness.property.strategies.operations import framed
from fencepost.harness.property.untraced import untraced
from fencepost.harness.runs.run import RunResult, report, run
from fencepost.harness.simulation.spec import RunSpec, with_required_quorum
from fencepost.harness.text.words import count
from fencepost.histories.errors import StoreError
from fencepost.histories.event import Event
from fencepost.histories.recorder import event_line
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.schedule.reading import fault_from_data

#: How many faults, operations and events an assertion shows, and how much of a line.
_SHOWN, _LINE = 8, 200
#: What the examples of a Hypothesis test have to test together.
_FAULTS = "faults"


class ClusterFailure(AssertionError):
    """A run that is not valid: the verdict, the rules broken, what led to it, and the line that replays it."""


@dataclass(frozen=True, slots=True)
class ClusterRun:
    """One run of a cluster under test, judged.

    result: all that the run gave. test: whose run it is; it is kept under that name if it fails.
    expects_faults: its schedule was generated, so a test needs an example in which it is not empty.
    """

    result: RunResult
    test: str
    expects_faults: bool = False

    @property
    def verdict(self) -> str:
        """`valid`, `invalid` or `unknown`."""
        return self.result.verdict

    @property
    def events(self) -> tuple[Event, ...]:
        """The run's history."""
        return tuple(self.result.events)

    @property
    def rules(self) -> list[str]:
        """The rules that were broken, each once."""
        broken = (violation.rule for one in self.result.results for violation in one.violations)
        return list(dict.fromkeys(broken))

    def assert_valid(self) -> "ClusterRun":
        """Raise ClusterFailure unless the verdict is `valid`; `unknown` is no pass.

        A Hypothesis example in which no generated fault was injected is left out. The test fails if all are.
        """
        __tracebackhide__ = True
        only_skipped = self.result.evidence.reasons == [NO_FAULT_INJECTED] and not self.rules
        if only_skipped and self._is_generated and defer(_FAULTS, NO_FAULT_INJECTED):
            return self
        if self.result.spec.faults or self.verdict != VALID:
            note_tested(_FAULTS)
        elif self.expects_faults:
            defer(_FAULTS, "the generated schedule was empty; allow more examples, or larger ones")
        if self.verdict != VALID:
            with untraced():
                words = self._words()
            raise ClusterFailure(words)
        return self

    @property
    def _is_generated(self) -> bool:
        return all("draws" in fault for fault in self.result.spec.faults or ())

    def kept(self) -> str:
        """Store the run, and return the command that replays it. Raises StoreError."""
        from fencepost.harness.terminal.output import replay_line

        return replay_line(str(keep(self.result, self.test)))

    def replay(self) -> tuple[str, bool]:
        """Store the run, and return the command that replays it and True; or why it could not be stored, and False."""
        try:
            return self.kept(), True
        except StoreError as error:
            return str(error).replace("--store", "--fencepost-store"), False

    def _words(self) -> str:
        """What the assertion says: as `fencepost run` prints it, with what was done to the cluster."""
        from fencepost.harness.property.pytest_plugin import given
        from fencepost.harness.terminal.output import print_replay_lines, print_report_line, print_verdict
        from fencepost.harness.text.printer import Printer

        spec, data = self.result.spec, report(self.result)
        replay, is_stored = self.replay()
        text = StringIO()
        page = Printer(text, given.width)
        print_verdict(page, data)
        if not data["violations"]:
            page.listed("skipped", [skip_line(skip) for skip in data["skipped"][:_SHOWN]], 2)
        events = (data["violations"][0]["events"] if data["violations"] else [])[-_SHOWN:]
        page.listed("event", [_short(event_line(self.result.events[index])) for index in events], 2)
        bugs = f", with {', '.join(spec.bugs)}" if spec.bugs else ""
        page.listed("run", [f"{spec.mode}, seed {spec.seed}{bugs}, {count(len(spec.faults or ()), 'fault')}, "
                            f"{count(len(spec.workload or ()), 'operation')}"], 2)
        for fault in (spec.faults or ())[:_SHOWN]:
            page.listed("fault", [_short(repr(fault_from_data(fault, "fault")))], 2)
        if is_stored:
            print_replay_lines(page, replay, bool(data["violations"]))
            if self.result.run_directory is not None:
                name = self.result.run_directory.name
                print_report_line(page, self.result.run_directory, shown=given.store / name)
        else:
            page.line(f"  {replay}")
        return text.getvalue().rstrip()


class ClusterUnderTest:
    """A simulated cluster that a test runs as often as it likes; each run starts from nothing.

    spec: what every run has in common.
    """

    def __init__(self, spec: RunSpec) -> None:
        self.spec = spec

    def __repr__(self) -> str:
        """As Hypothesis shows it beside what it drew."""
        return f"<{_test_name()}: a cluster in {self.spec.mode} mode, {count(self.spec.shape.brokers, 'broker')}>"

    def run(
        self, faults: Faults | None = None,
        workload: Iterable[dict[str, Any]] | None = None, *, seed: int | None = None, shape: Shape | None = None,
        properties: Mapping[str, Any] | None = None,
    ) -> ClusterRun:
        """Run the cluster and judge its history.

        faults: `Fault`s, or dicts as in schedule files; None: generated from the seed. The verdict is `unknown` if a
            hand-written fault cannot be injected.
        workload: the clients' operations; topics are created before, and everything is read at the end. None: drawn.
        seed, shape, properties: instead of those that the marker gives.
        Raises InputError, in one line, for what cannot be run, such as a fault that `fencepost run` refuses.
        """
        spec = replace(
            self.spec, seed=self.spec.seed if seed is None else seed, shape=shape or self.spec.shape,
            properties=self.spec.properties if properties is None else read_properties(properties, _test_name()))
        if faults is not None:
            spec = with_required_quorum(replace(spec, faults=read_faults(faults, spec.mode, _test_name())))
        spec = replace(spec, workload=None if workload is None else list(workload))
        check_written(spec, _test_name())
        if spec.workload is not None:
            check_fields(spec.workload, _test_name())
            spec = replace(spec, workload=framed(spec.workload, spec))
        test = given.test if seed is None else f"{given.test} seed{seed}"
        return try_out(spec, test, isinstance(faults, GeneratedFaults))


def _test_name() -> str:
    """The test under way, without its module."""
    return given.test.partition("::")[2] or "cluster"


def try_out(spec: RunSpec, test: str, expects_faults: bool = False) -> ClusterRun:
    """Run a spec, without Hypothesis following every line."""
    with untraced():
        return ClusterRun(run(spec), test, expects_faults)


def _short(text: str) -> str:
    return text if len(text) <= _LINE else f"{text[:_LINE]}..."
