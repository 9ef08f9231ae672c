"""`replay` and `shrink` of a run in virtual time. Both run the application again, and say so first.

In virtual time the user's program runs inside the simulation, so a run repeats exactly. To repeat it, its command
line is parsed again by its own command, which hands over the `ApplicationPlan` of its runs
instead of running it.

A stored command can do all that the user can. So it is run without asking only if this user has stored it on this
machine. Anybody else gives the line with `--command`.
"""

import contextlib
import os
import shlex
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.cli.commands.common.reduced_output import print_shrunk
from fencepost.harness.cli.commands.runs.program_options import ProgramOptions
from fencepost.harness.cli.single_option import STORED_COMMAND
from fencepost.harness.cli.typed_secrets import without_typed_secrets
from fencepost.harness.results.runs import replay as replays
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.terminal import output, replay_output
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.whole_kafka import Inspection
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.shrinking.exact_shrinking import began_us
from fencepost.harness.tools.applications.shrinking.reduction import ApplicationReducer, Failure
from fencepost.harness.tools.applications.virtual.sources import is_description_hashed
from fencepost.harness.tools.applications.virtual.stored_command import CommandLine, StoredCommand, read_command
from fencepost.harness.tools.applications.virtual.supervisor import LeftDebugger
from fencepost.harness.tools.applications.virtual.virtual_time import VirtualTime
from fencepost.histories.errors import EXIT_CODES, EXIT_VALID, InputError
from fencepost.histories.history import read_history
from fencepost.histories.store import HISTORY, run_file, store_replay_logs
from fencepost.histories.text.durations import read_duration, seconds

#: The commands that run an application.
_COMMANDS = ("exec", "client")
_NO_COMMAND = "it has no command.json: it is of a test, of real time or of --no-records"
_GIVE_IT = "give the line with --command 'fencepost exec --virtual-time ...'"


def replay_application(
    run_dir: Path,
    at: str | None,
    as_json: bool,
    debugs: bool,
    given: ProgramOptions,
    verbose: bool,
    inspection: Inspection,
) -> int | None:
    """Run the application again, and return the exit code. Return None if only its recording may be replayed.

    debugs: --pdb is given.
    inspection: for the JVM of a Java program.
    """
    if at is not None and not debugs:
        raise InputError(
            f"{'--run-application' if given.command is None else '--command'}: with --at, use it with --pdb"
        )
    command = _permitted(run_dir, given)
    if isinstance(command, str):
        if debugs or given.asks_for_program or replays.is_of_java_program(run_dir):
            raise InputError(command)
        remark(f"{command}; only the recorded requests are replayed")
        return None
    if debugs:
        time_us = _violation_us(run_dir) if at in (None, "violation") else read_duration(at or "")
        return _with_plan(command, lambda plan, time: _debug(plan, time, command, time_us))
    directory = run_dir.resolve()

    def compare(plan: ApplicationPlan, time: VirtualTime) -> int:
        time.inspection = inspection
        return _compare(plan, time, command, directory, as_json, verbose)

    return _with_plan(command, compare)


def shrink_application(
    run_dir: Path, store: Path, rule: str | None, budget_us: int, as_json: bool, given: ProgramOptions, verbose: bool
) -> int:
    """Repeat and shrink a stored failure, one run at a time. Return the exit code."""
    broken = [violation.rule for violation in stored_report(run_dir).violations]
    if not broken or rule not in (None, *broken):
        raise InputError(f"{run_dir}: this run did not break {rule or 'a rule'}, so there is nothing to shrink")
    if isinstance(command := _permitted(run_dir, given), str):
        raise InputError(command)
    directory, store = str(run_dir.resolve()), store.resolve()

    def shrink(plan: ApplicationPlan, _: VirtualTime) -> int:
        plan = replace(plan, deployment=replace(plan.deployment, store=store))
        failure = Failure(plan, command.run._replace(is_quiet=True), rule or broken[0], directory)
        with ProgressDisplay() as watch:
            reduced = ApplicationReducer(failure, budget_us / 1_000_000, watch).run(shrinks=True)
        return print_shrunk(reduced, summary.add_result, as_json, verbose)

    return _with_plan(command, shrink)


def _permitted(run_dir: Path, given: ProgramOptions) -> StoredCommand | str:
    """Return the command with the line to run, or why it is not run.

    A line that the user gives, or that somebody else stored, runs in the current directory.
    """
    if (stored := read_command(run_dir)) is None:
        return f"{run_dir}: {_NO_COMMAND}"
    command, is_own = stored
    if given.command is not None:
        return command._replace(line=CommandLine(_arguments_in(given.command), os.getcwd()))
    if (line := command.line) is None:
        why = "is kept only for the user and machine that stored the run, and only if it has no recognised secret"
        return f"{run_dir}: its command line {why}; {_GIVE_IT}"
    if not (is_own or given.runs_application):
        return (
            f"{run_dir}: you have not stored this run on this machine, so its command needs --run-application: "
            f"{_shown(line)}"
        )
    is_there = is_own and os.path.isdir(line.directory)
    return command if is_there else command._replace(line=line._replace(directory=os.getcwd()))


def _arguments_in(line: str) -> list[str]:
    """Return the arguments of `fencepost` in the value of --command. Raises InputError."""
    try:
        words = shlex.split(line)
    except ValueError as error:
        raise InputError(f"--command: {str(error).lower()}; quote it as for a shell") from None
    arguments = words[1:] if words and os.path.basename(words[0]) == "fencepost" else words
    if not arguments or arguments[0] not in _COMMANDS:
        raise InputError(f"--command: must be the whole line that made the run; {_GIVE_IT}")
    return arguments


def _shown(line: CommandLine) -> str:
    return shlex.join(["fencepost", *without_typed_secrets(line.arguments, ())])


def _current_spelling(option: str) -> str:
    """Return the name that an option of a stored line has in this version."""
    return {"seeds": "runs", "first": "seed", "scenario": "schedule"}.get(option, option)


def _with_plan(command: StoredCommand, use: Callable[[ApplicationPlan, VirtualTime], int]) -> int:
    """Parse the stored command line into its plan, and pass that plan to `use` instead of running it."""
    line = command.line
    assert line is not None

    def take(plan: ApplicationPlan) -> int:
        if not isinstance(time := plan.time, VirtualTime):
            raise InputError("the command does not run in virtual time; it needs --virtual-time")
        time.prepared, time.arguments = command.prepared, line.arguments
        with interruptible():
            return use(plan, time)

    (name, *arguments), root = line.arguments, click.get_current_context().find_root()
    assert isinstance(root.command, click.Group)
    if name not in _COMMANDS or (stored := root.command.get_command(root, name)) is None:
        raise InputError(f"the stored command is `fencepost {name:.40}`, which runs no application")
    place = "" if line.directory == os.getcwd() else f" in {line.directory}"
    remark(f"running seed {command.run.seed} again{place}: {_shown(line)}")
    root.meta[STORED_COMMAND] = True
    with (
        contextlib.chdir(line.directory),
        stored.make_context(name, arguments, root, obj=take, token_normalize_func=_current_spelling) as context,
    ):
        return int(stored.invoke(context))


def _compare(
    plan: ApplicationPlan, time: VirtualTime, command: StoredCommand, run_dir: Path, as_json: bool, verbose: bool
) -> int:
    """Run the application again, compare its history with the stored one, and return the exit code.

    The same history is `valid`. Another one is `unknown` if the code of the application or of Fencepost has changed
    since. Otherwise it is `invalid`: the run is not deterministic.
    """
    with ProgressDisplay() as watch:
        result = plan.run(command.run._replace(is_quiet=True), watch)
        compared = replays.comparison(run_dir, result.run.events, watch, result.run)
        where = time.difference(run_dir, result)
    if time.inspection.log_levels:
        compared = replace(compared, logs=store_replay_logs(run_dir, result.record.clock.logs, compared.digest or ""))
    code = _compare_code(time, command, compared.model)
    verdict = replays.conclusion_of_replay(where is None, code == compared.model == replays.SAME).verdict
    if as_json:
        gaps = [gap.to_json() for gap in result.report.gaps]
        again: dict[str, Any] = {"verdict": result.verdict, "violations": result.report.violations, "gaps": gaps}
        again |= {"difference": where, "code": code}
        own = {"verdict": verdict, "identical": where is None, "application": again}
        output.print_json(replay_output.replay_data(compared) | own)
        return EXIT_CODES[verdict]
    screen = Screen(verbose=verbose)
    if where is None:
        replay_output.add_comparison(screen, compared)
    else:
        screen.heading(("different", "bold red"), f"  {where}", hang=11)
        has = "has" if code == replays.CHANGED else "may have"
        causes = [] if code == replays.SAME else [f"the application's code {has} changed since this run was stored"]
        screen.listed("note", [*causes, *filter(None, [replays.SINCE.get(compared.model)])])
    screen.listed("program", ["ran again, as it is now; this is its verdict:"])
    _show(screen, result)
    return EXIT_CODES[verdict]


def _compare_code(time: VirtualTime, command: StoredCommand, model: str) -> str:
    """Return whether the application's code is the `same` as in the stored run, has `changed`, or that is `unknown`."""
    if time.sources.digest == command.sources:
        return replays.SAME
    # Another release may describe the same services differently.
    is_in_doubt = model != replays.SAME and is_description_hashed(time.deployment)
    return replays.UNKNOWN_MODEL if is_in_doubt else replays.CHANGED


def _show(screen: Screen, result: ApplicationResult) -> None:
    result.add_rows(screen)
    summary.add_stored(screen, result.report)
    screen.show()


def _debug(plan: ApplicationPlan, time: VirtualTime, command: StoredCommand, time_us: int) -> int:
    """Run the application again, and enter pdb in its own code once the virtual time `time_us` is reached."""
    time.debug_us = time_us
    try:
        result = plan.run(command.run, NO_PROGRESS)
    except LeftDebugger:
        return EXIT_VALID
    if not time.observed.has_debugged:
        ended = seconds(ApplicationHeader.of(result.run.header).ended_us or 0)
        raise InputError(f"--at: none of the application's own code ran after {seconds(time_us)}; it ended at {ended}")
    _show(Screen(), result)
    return EXIT_VALID


def _violation_us(run_dir: Path) -> int:
    """Return when the first violation began."""
    violations = stored_report(run_dir).violations
    if not violations:
        raise InputError(f"{run_dir}: this run has no violation; give --at a time, such as 12.5s")
    return began_us(violations[0], read_history(run_file(run_dir, HISTORY)).events)
