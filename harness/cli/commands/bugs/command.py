"""`fencepost bugs`: list, describe, reproduce and search for the known bugs."""

import contextlib
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    pools,
)
from fencepost.harness.cli.values import FLAG, TIME, Name, Text
from fencepost.harness.options.given import Options, VerdictOptions, reads
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import EXIT_UNKNOWN, EXIT_VALID, InputError
from fencepost.histories.modes import Mode

if TYPE_CHECKING:
    from fencepost.harness.spec.run_spec import RunSpec
    from fencepost.model.bugs.registry import KnownBug

_bug_id = click.argument("bug_id", type=Name("id", completion.bug_ids, "KAFKA-1211"), metavar="ID")


class BugListOptions(Options):
    mode: Mode | None = None
    kafka_version: str | None = None
    as_json: bool


@click.group(invoke_without_command=True)
@Option("--mode", Text("MODE"), "List only the bugs of this mode.")
@Option("--kafka-version", Text("VERSION"), "List the flaws that this release has, such as 3.9.1. 4.3 means 4.3.0.")
@shared.JSON
@reads(BugListOptions)
def bugs(options: BugListOptions) -> int:
    """List the known bugs of --bug, or the flaws of a release."""
    context = click.get_current_context()
    if context.invoked_subcommand is not None:
        given = {"--json": options.as_json, "--mode": options.mode, "--kafka-version": options.kafka_version}
        if option := next(filter(given.get, given), None):
            raise InputError(f"{option}: put it after {context.invoked_subcommand}")
        return EXIT_VALID
    if options.kafka_version is not None:
        _list_flaws(options.kafka_version, options.mode or "kraft", options.as_json)
        return EXIT_VALID
    from fencepost.harness.cli.commands.bugs.listing import print_bugs
    from fencepost.model.bugs.catalogue import all_entries

    known = [bug for bug in all_entries().values() if options.mode in (None, bug.mode)]
    if not known:
        raise InputError(
            f"--mode {options.mode}: there is no known bug of that mode; must be one of kraft, zk, migration"
        )
    print_bugs(known, options.as_json)
    return EXIT_VALID


def _list_flaws(version: str, mode: Mode, as_json: bool) -> None:
    from fencepost.harness.cli.commands.common.flaw_output import print_flaws
    from fencepost.harness.spec.release_defaults import release_of
    from fencepost.histories.modes import MODES
    from fencepost.model.bugs.affected import numbers_of
    from fencepost.model.bugs.released import flaws_of

    if mode not in MODES:
        raise InputError(f"--mode {mode:.60}: must be one of {', '.join(MODES)}")
    numbers = numbers_of(release_of(mode, version, None).name)
    release = ".".join(map(str, numbers if len(numbers) > 2 else (*numbers, 0)))
    print_flaws(flaws_of(release, mode), release, mode, as_json)


class BugOptions(VerdictOptions):
    bug_id: str
    kafka_code: str | None = None
    without: bool = False
    real_kafka: bool = False


@bugs.command(short_help="Describe one bug, and how to reproduce it.")
@_bug_id
@shared.JSON
@reads(BugOptions)
def show(options: BugOptions) -> int:
    """Describe a known bug: what went wrong, the affected versions, the trigger, the fix, the code of the model that it
    replaces, the rules that catch it, and the command that reproduces it.
    """
    from fencepost.harness.cli.commands.bugs import output as bug_output
    from fencepost.harness.results.terminal import output
    from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

    bug = _known(options.bug_id)
    data = bug_output.bug_data(bug, bug_reproduction(bug.bug_id) if bug.rules else None)
    if options.as_json:
        output.print_json(data)
    else:
        bug_output.print_bug(data)
    return EXIT_VALID


@bugs.command(name="replay", short_help="Run the minimal reproduction of one bug.")
@_bug_id
@Option("--without", FLAG, "Run the same faults and operations with the bug switched off, or a flaw's control.")
@Option("--real-kafka", FLAG, "Run the flaw's steps on whole Kafka. That is the default if the model cannot show it.")
@Option("--kafka-code", Text("VERSION"), "Run the classes of this release in place of the part that has the bug.")
@declared(shared.STORE, shared.VERBOSE, shared.JSON)
@reads(BugOptions)
def replay_bug(options: BugOptions) -> int:
    """Run the minimal reproduction of a known bug, with the bug switched on.

    The run is checked and stored like any other, so `report` and `debug` can open it.
    """
    from fencepost.harness.cli.commands.runs.run import run_and_print
    from fencepost.harness.options.planning import RunOptions
    from fencepost.harness.spec.further_settings import FurtherSettings
    from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
    from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS

    bug = _known(options.bug_id)
    if not bug.rules and bug.bug_id not in FLAW_STEPS:
        raise InputError(f"{bug.bug_id}: {bug.no_schedule_words}; `fencepost bugs show {bug.bug_id}` describes it")
    if options.real_kafka or not bug.rules:
        from fencepost.harness.cli.commands.bugs.whole_kafka import replay_on_whole_kafka

        if options.kafka_code is not None:
            raise InputError(f"--kafka-code: the steps of {bug.bug_id} for whole Kafka run a release; leave it out")
        return replay_on_whole_kafka(bug, options.without, options)
    reproduction = bug_reproduction(bug.bug_id)
    spec = reproduction.run_without_bug if options.without else reproduction.run
    if options.kafka_code is not None:
        spec = _with_classes(reproduction.run_without_bug, bug, options)
    return run_and_print(RunOptions(spec, [], {}, FurtherSettings()), options)


def _with_classes(spec: RunSpec, bug: KnownBug, options: BugOptions) -> RunSpec:
    """Return the run in which a release's classes replace the parts that have the bug. Raises InputError."""
    from fencepost.harness.java.kafka_code.choice import is_version
    from fencepost.harness.java.kafka_code.parts import PARTS

    parts = [part for part in PARTS if any(issubclass(patch, PARTS[part].replaced) for patch in bug.patches)]
    if options.without:
        raise InputError("--without: the classes of a release cannot switch a bug off; leave out --kafka-code")
    if not is_version(options.kafka_code or ""):
        raise InputError("--kafka-code: give a release such as 4.4.0; for a build, use `fencepost replay` afterwards")
    if not parts:
        raise InputError(f"--kafka-code: {bug.bug_id} is in no part that Kafka's classes can replace; leave it out")
    return spec.with_kafka_code(options.kafka_code, parts=parts)


def _known(bug_id: str) -> KnownBug:
    """Return the bug with that id, in any letter case. Raises InputError with the nearest ids."""
    from fencepost.histories.text.suggestions import did_you_mean
    from fencepost.model.bugs.catalogue import all_entries

    known = all_entries()
    if bug_id.upper() not in known:
        raise InputError(f"{bug_id}: there is no such bug; {did_you_mean(bug_id, known, listed_by='fencepost bugs')}")
    return known[bug_id.upper()]


class HuntOptions(VerdictOptions):
    ids: tuple[str, ...]
    mode: Mode | None = None
    kafka_version: str | None = None
    workload_kind: str = ""
    budget: int
    runs: int | None = None
    first: tuple[int, ...]
    branches: int | None = None
    shrinks: bool
    jobs: int
    dask: str | None = None


@bugs.command(
    cls=GroupedCommand,
    first=("mode", "time-limit", "runs"),
    short_help="Measure how many runs it takes to find each bug.",
)
@click.argument("ids", type=Name("id", completion.bug_ids, "KAFKA-1211"), metavar="[ID]...", nargs=-1)
@shared.MODE.here("Only the bugs of this mode, and those of every mode, are searched for.", "each bug's, or kraft")
@shared.KAFKA_VERSION.here(
    "Bugs that need a mode or feature missing from that release are skipped.", "4.0 or 4.4; on ZooKeeper 3.9"
)
@Option("--time-limit budget", TIME, "Wall-clock limit for each search, including shrinking.", default="5m")
@shared.RUNS.here("If none finds the bug, give up.", "no limit")
@shared.FIRST_SEED.here("Repeat the option to search several times and report the median.", multiple=True, default=[0])
@shared.BRANCHES.here(unset="0")
@declared(shared.WORKLOAD, shared.SHRINK, shared.JOBS, shared.DASK, shared.STORE, shared.JSON)
@reads(HuntOptions)
def hunt(options: HuntOptions) -> int:
    """Run the default campaign against each bug until it is found, then shrink the failure.

    The exit code is 0 if every bug was found, and otherwise 2.
    """
    from fencepost.harness.cli.commands.bugs import output as bug_output
    from fencepost.harness.cli.commands.common import shrink_output
    from fencepost.harness.results.runs.store import check_store
    from fencepost.harness.results.terminal import output
    from fencepost.harness.results.terminal.progress import ProgressDisplay
    from fencepost.harness.search import hunt as hunts
    from fencepost.model.bugs.catalogue import all_bugs, all_entries, find_bug

    known, ids = all_entries(), options.ids or all_bugs()
    hunted = [find_bug(bug_id, known[bug_id].mode if bug_id in known else "kraft") for bug_id in ids]
    hunted = [bug for bug in hunted if options.mode is None or bug.mode in ("any", options.mode)]
    if not hunted:
        raise InputError(f"--mode {options.mode}: none of these bugs is of that mode")
    if options.kafka_version is not None:
        hunted = _of_release(hunted, options.kafka_version, options.mode or "kraft")
    branches = options.branches or 0
    check_store(options.store)
    done: list[hunts.BugSearchResult] = []
    with (
        contextlib.suppress(KeyboardInterrupt),
        pools(options.dask, options.jobs) as make_pool,
        ProgressDisplay() as watch,
    ):
        for result in hunts.hunt(
            hunted,
            options.jobs,
            options.store,
            options.budget / 1_000_000,
            bug_output.progress_callback(watch, hunted, options.budget / 1_000_000),
            shrink_output.progress_callback(watch),
            branches=branches,
            mode=options.mode or "kraft",
            first_seeds=options.first,
            most_runs=options.runs,
            shrinks=options.shrinks,
            workload_kind=options.workload_kind,
            kafka_version=options.kafka_version,
            make_pool=make_pool,
        ):
            done.append(result)
    interrupted = len(done) < len(hunted) or any(hunt.interrupted for hunt in done)
    bug_output.print_hunted(done, len(hunted), interrupted, options.as_json)
    output.warn_unstored(line for hunt in done for line in hunt.unstored)
    return EXIT_UNKNOWN if interrupted or any(hunt.rule is None for hunt in done) else EXIT_VALID


def _of_release(hunted: list[KnownBug], version: str, mode: Mode) -> list[KnownBug]:
    """Return the bugs whose mode and features a release has, and name the others. Raises InputError if none is left."""
    from fencepost.model.configuration.releases import named_release

    release = named_release(version, mode)
    fitting = [
        bug for bug in hunted if bug.mode in ("any", *release.modes) and release.lacked(dict(bug.kafka_config)) is None
    ]
    if not fitting:
        raise InputError(f"--kafka-version {version}: that release lacks the mode or a feature of each of these bugs")
    if left_out := [bug.bug_id for bug in hunted if bug not in fitting]:
        remark(f"Kafka {release.name} lacks the mode or a feature of {', '.join(left_out)}; they are left out")
    return fitting
