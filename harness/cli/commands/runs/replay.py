"""`fencepost replay`: run a stored run again, or show its cluster at one moment."""

from pathlib import Path

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.runs.debug import open_session
from fencepost.harness.cli.commands.runs.program_options import PROGRAM, ProgramOptions
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    chosen_run,
    declared,
)
from fencepost.harness.cli.values import FLAG, Name, Text
from fencepost.harness.options.given import (
    CodeOptions,
    VerdictOptions,
    reads,
)
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import EXIT_CODES, EXIT_VALID, InputError
from fencepost.histories.text.durations import read_duration


class ReplayOptions(VerdictOptions, CodeOptions, ProgramOptions):
    run_dir: Path | None = None
    at: str | None = None
    interactive: bool
    pdb: bool
    java_debugger: int | None = None
    log: tuple[str, ...] = ()
    kafka_home: Path | None = None


@click.command(
    cls=GroupedCommand,
    first=("at", "interactive", "plugin"),
    short_help="Run a stored run again, and compare event by event.",
)
@shared.RUN_DIR
@shared.STORE_OF_RUN
@Option(
    "--at", Name("time", lambda _: ["violation"], "12.5s"), "Instead, show every node at this time, or `violation`."
)
@Option("--interactive", FLAG, "Step through the run, as `fencepost debug` does.")
@Option("--pdb", FLAG, "For a run in virtual time: stop in the application's own code at the time of --at.")
@declared(shared.PLUGIN, *shared.KAFKA_CODE)
@Option(
    "--java-debugger", click.IntRange(1, 65535), "Let Kafka's code wait for a debugger on this port.", metavar="PORT"
)
@Option(
    "--log",
    Text("LOGGER=LEVEL"),
    "For whole Kafka: set the level of a class, a package or `root`, and keep the replay's logs. Can be repeated.",
    multiple=True,
)
@declared(*PROGRAM, shared.KAFKA_HOME_OF_RUN, shared.VERBOSE, shared.JSON)
@reads(ReplayOptions)
def replay(options: ReplayOptions) -> int:
    """Run a stored run (default: the latest) again, and give its verdict.

    The exit code is 0 if the run is identical, even if it is INVALID; 1 if it differs; and 2 if it differs after a
    change of Fencepost or of your code. With a patch of Kafka, 0 means that the run passes, and 1 that it still fails.
    Your program is rerun only if the run used --virtual-time.
    """
    from fencepost.harness.cli.commands.runs.given_code import given_code, given_home, given_inspection
    from fencepost.harness.results.runs import replay as replays

    if options.pdb and (options.interactive or options.as_json):
        raise InputError(f"--pdb: cannot be used with {'--json' if options.as_json else '--interactive'}")
    if options.interactive and (options.at is not None or options.as_json):
        raise InputError(
            f"--interactive: cannot be used with {'--json' if options.as_json else '--at; use `goto` instead'}"
        )
    at_us = None if options.at in (None, "violation") else read_duration(options.at)
    run_dir = chosen_run(options.run_dir, options.store)
    home, is_whole = given_home(run_dir, options.kafka_home), replays.is_of_whole_kafka(run_dir)
    if is_whole:
        shared.refuse(["pdb", "runs_application", "command"], "cannot be used with a run of whole Kafka")
        click.get_current_context().with_resource(interruptible())
    if is_java := replays.is_of_java_program(run_dir):
        shared.refuse(["pdb"], "this is a run of a Java program; use --java-debugger")
    if not (has_jvm := is_whole or is_java):
        shared.refuse(["log"], "use it with a run of whole Kafka")
    elif options.interactive or options.at is not None:
        shared.refuse(["log", "java_debugger"], "cannot be used with --at or --interactive, which show the stored run")
    kafka_code = given_code(run_dir, options, None if has_jvm else options.java_debugger)
    inspection = given_inspection(options.log, options.java_debugger if has_jvm else None)
    if options.interactive:
        return open_session(run_dir, options.plugins, kafka_code, home)
    if options.plugins or kafka_code:
        from fencepost.harness.cli.commands.runs.plugin_replay import edits_since, replay_edited

        shared.refuse(["pdb", "runs_application", "command"], "cannot be used with --plugin or --kafka-code")
        if (edits := edits_since(run_dir, options.plugins, kafka_code)) and options.at is None:
            shown = options.as_json, options.verbose
            return replay_edited(run_dir, options.plugins, kafka_code, *shown, home, inspection)
        remark(*(f"{edit}; this is the state with the new code" for edit in edits))
    from fencepost.harness.judging.replay import replay as replay_run
    from fencepost.harness.results.terminal import output, replay_output
    from fencepost.harness.results.terminal.progress import ProgressDisplay

    if options.pdb or options.asks_for_program or (options.at is None and replays.is_virtual(run_dir)):
        from fencepost.harness.cli.commands.runs.virtual_runs import replay_application

        code = replay_application(
            run_dir, options.at, options.as_json, options.pdb, options, options.verbose, inspection
        )
        if code is not None:
            return code
    if options.at is not None:
        with ProgressDisplay() as watch:
            moment = replays.moment(
                run_dir,
                options.at,
                at_us,
                watch,
                options.plugins,
                kafka_code,
            )
        if options.as_json:
            output.print_json(replay_output.moment_data(moment))
        else:
            replay_output.print_moment(moment)
        return EXIT_VALID
    with ProgressDisplay() as watch:
        result = replay_run(run_dir, watch, options.plugins, kafka_code, home, inspection)
    if options.as_json:
        output.print_json(replay_output.replay_data(result))
    else:
        replay_output.print_replay(result, options.verbose)
    return EXIT_CODES[result.verdict]
