"""The life cycle of one run on real servers: from the start of the servers to the stored verdict.

A `RealTarget` supplies what is special to the system under test, and a `RunRequest` what the user asked for. `real_run`
makes the sandbox (the hosts and their network), generates the faults unless a schedule gives them, starts the servers,
runs the clients, cleans up, checks the history and stores it.
"""

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.execution import Clients, execute, start_servers
from fencepost.harness.results.analysis.upgrade_phases import PhaseCounts, phases_in
from fencepost.harness.results.report.writing import report_failure
from fencepost.harness.results.runs.report import RunReport, StoredAt
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.run_report import report_of, store_run
from fencepost.harness.results.terminal.output import warn_unstored
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.runtime.signals import deferred, interruptible
from fencepost.harness.spec.run_spec import DEFAULT_DURATION_US
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule, is_spec, own_duration_us
from fencepost.harness.spec.validation import check_duration
from fencepost.harness.tools.real_time.run.checking import RealRunResult, check_run
from fencepost.harness.tools.real_time.run.schedule import kinds_for
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.errors import InputError, StoreError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode, Mode
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import is_general
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.selection import named_kinds
from fencepost.nemesis.schedule.occurrences import occurrences
from fencepost.nemesis.schedule.reading import parse_fault


class RealTarget(Protocol):
    """The system under test.

    name: the subcommand.
    mode: of the history.
    kinds_mode: the simulation mode whose kinds of fault apply.
    nodes, place: descriptions of the cluster and of where it runs.
    setup: its options by name, to be stored.
    recovery_us: the time within which all clients must be served after the faults.
    """

    name: str
    mode: HistoryMode
    kinds_mode: Mode
    nodes: str
    place: str
    setup: dict[str, Any]
    recovery_us: int

    @property
    def secrets(self) -> Sequence[str]:
        """Values of the user's files that must not get into stored logs or messages."""

    def open_cluster(self, seed: int) -> AbstractContextManager[Any]:
        """Return a context with the `RealCluster`, not yet started. Its end removes the hosts."""

    def clients(self, cluster: Any, spec: RealRunSpec) -> Clients:
        """Return the clients, not yet started."""

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        """Return a random schedule with these kinds of fault."""

    def header(self, cluster: Any) -> Header:
        """Return entries for the history's header, after the run. `release` is the servers' version."""

    def figures(self, header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
        """Return the lines to print with the verdict, by label."""


class RunRequest(NamedTuple):
    """What the user asks of a run.

    faults: those of a schedule, or None to generate the kinds of `selection`.
    is_one_of_many: it belongs to a campaign, which shows the progress, and needs each named kind only in some run.
    notes: what the user must know about the schedule.
    """

    seed: int
    duration_us: int
    faults: list[Fault] | None
    selection: str = "all"
    excuses: bool = True
    is_one_of_many: bool = False
    notes: tuple[str, ...] = ()


class RealReport(NamedTuple):
    """The report of a run on real servers, with what only such a run has.

    figures: the lines to print with the verdict, by label.
    phases: those of an upgrade.
    left_behind: what could not be removed from the user's cluster.
    notes: those of the request.
    """

    report: RunReport
    figures: dict[str, list[str]]
    phases: Sequence[PhaseCounts]
    left_behind: Sequence[str]
    notes: Sequence[str] = ()
    was_interrupted: bool = False

    def campaign_data(self) -> dict[str, Any]:
        """Return the fields that a campaign's JSON has for each seed."""
        return {
            "phases": list(map(asdict, self.phases)),
            "left_behind": list(self.left_behind),
            "schedule_notes": list(self.notes),
        }

    def to_data(self) -> dict[str, Any]:
        """Return the output of `--json`."""
        return {**report_to_data(self.report), "figures": self.figures, **self.campaign_data()}


def requested(schedule: GivenSchedule | None, seed: int | None, duration_us: int | None) -> RunRequest:
    """Complete the seed and the duration from the schedule. Raises InputError if real servers cannot follow it."""
    check_duration(duration_us, "--duration")
    if schedule is None:
        return RunRequest(1 if seed is None else seed, duration_us or DEFAULT_DURATION_US, None)
    schedule.refuse_own(("workload",), "real clients run a generated workload")
    for index, fault in enumerate(schedule.faults):
        for name, trigger in fault.triggers.items():
            if name == "until" or is_general(trigger.point):
                raise InputError(
                    f"{schedule.source}: fault {index}: {name}: real servers do not report {trigger.point}; "
                    "give the fault a fixed time and duration"
                )
    # The schedule may be a stored run, with a seed and a duration. The duration is that of --duration, or else the
    # file's own, unless it is a built-in example, or else it ends one second after the last fault.
    stored = schedule.data if is_spec(schedule.data) else {}
    own_us = (
        None if schedule.is_example else stored.get("duration_us") or own_duration_us(schedule.data, schedule.source)
    )
    seed = stored.get("seed", 1) if seed is None else seed
    longest = [replace(fault, up_to=None, **dict[str, Any](fault.up_to or {})) for fault in schedule.faults]
    faults = occurrences(longest, partial(Stream, seed), duration_us or own_us)
    ends_us = [(fault.at_us or 0) + fault.duration_us + 1_000_000 for fault in faults]
    duration_us = duration_us or own_us or max(ends_us, default=DEFAULT_DURATION_US)
    return RunRequest(seed, duration_us, schedule.faults)


@contextmanager
def real_run(
    target: RealTarget,
    request: RunRequest,
    store: Path,
    announce: Callable[[RealCluster, RealRunSpec], None] = lambda *_: None,
    stored_name: Callable[[RealRunResult], str | None] = lambda result: result.spec.name,
) -> Iterator[tuple[RealRunResult, RealReport]]:
    """Run the test and store it. Yield its result and its report. The process enters its own namespaces here.

    announce: is called before the servers start.
    stored_name: returns the name of the run in the store, or None if it is not to be stored.
    Raises InputError if the run cannot start.
    Ctrl-C, SIGTERM and SIGHUP end the run early: the cluster is cleaned up, and the history so far is checked.
    """
    left: list[str] = []
    with interruptible(), target.open_cluster(request.seed) as cluster, ExitStack() as at_the_end:
        cluster.secrets = target.secrets
        # The user must learn of leftovers on the cluster even after a crash.
        at_the_end.callback(lambda: warn_unstored((*cluster.warnings, *left)))
        try:
            kinds = kinds_for(cluster, request.selection, target.kinds_mode)
        except FaultError as error:
            raise InputError(f"--faults: {error}") from None
        seed, duration_us, faults = request.seed, request.duration_us, request.faults
        if faults is None:
            faults = [parse_fault(fault, "generated") for fault in target.generate_schedule(seed, duration_us, kinds)]
        faults = occurrences(faults, partial(Stream, seed), duration_us)
        spec = RealRunSpec(target.name, target.mode, target.nodes, seed, duration_us, faults, target.setup)
        announce(cluster, spec)
        with nullcontext(NO_PROGRESS) if request.is_one_of_many else ProgressDisplay() as watch:
            clients = target.clients(cluster, spec)
            watch.begin("starting the servers")
            start_servers(cluster, clients)
            with deferred() as interrupted:
                try:
                    execute(cluster, clients, spec, target.recovery_us, watch, interrupted)
                finally:
                    watch.begin("cleaning up")
                    left += cluster.clean_up()
            # A single run is valid only if it has injected each kind that --faults names.
            named = named_kinds(request.selection) if request.faults is None and not request.is_one_of_many else []
            header = target.header(cluster).updated(Header(excuses=request.excuses, named_faults=named))
            result = check_run(cluster, spec, header, watch)
        report = _stored(result, store, stored_name(result))
        figures = target.figures(result.header, result.events)
        yield result, RealReport(report, figures, phases_in(result.events), left, request.notes, interrupted.is_set())
    warn_unstored([report.unstored, "interrupted" if interrupted.is_set() else None])


def _stored(result: RealRunResult, store: Path, name: str | None) -> RunReport:
    """Store the run with the servers' logs, and an HTML report if it failed. Return its report."""
    report = report_of(result)
    directory = replay = unstored = None
    try:
        if name is not None:
            directory = str(store_run(result, store, name=name))
            replay = result.spec.replay_command + ("" if result.spec.is_reproduction else f" {shlex.quote(directory)}")
            unstored = report_failure(result, report)
    except StoreError as error:
        unstored = str(error)
    return replace(report, stored_at=StoredAt(directory, replay, unstored))
