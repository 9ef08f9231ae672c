"""The entry point. It registers the commands, and turns every error into one line and an exit code."""

import contextlib
import os
import platform
import sys
from typing import NamedTuple, NoReturn, cast

import click

from fencepost import __version__
from fencepost.harness.cli.help import WithBriefHelp
from fencepost.harness.cli.values import example_for
from fencepost.harness.runtime.gc_tuning import gc_for_a_command
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.program import runnable
from fencepost.histories.errors import (
    EXIT_BAD_ARGUMENTS,
    EXIT_CLOSED_PIPE,
    EXIT_CRASH,
    EXIT_UNKNOWN,
    FencepostError,
)
from fencepost.histories.on_demand import OnDemand, imported


class _Goal(NamedTuple):
    """What a user wants, the commands for it, and the arguments of some examples."""

    title: str
    names: tuple[str, ...]
    examples: tuple[str, ...]

    @property
    def commands(self) -> list[click.Command]:
        return [_COMMANDS[name] for name in self.names]


GOALS = (
    _Goal(
        "Run fault campaigns",
        ("campaign", "run", "soak", "real", "conform", "bugs", "faults"),
        ("campaign --bug KAFKA-1211 --until-failure", "campaign --real-kafka --runs 5"),
    ),
    _Goal("Replay a failure", ("replay", "debug", "shrink", "report", "serve"), ("debug store/kraft-7",)),
    _Goal("Check a history", ("check", "convert"), ("check history.edn --model cas-register --initial 0",)),
    _Goal(
        "Test my application or client",
        ("exec", "client", "cluster"),
        ("exec --init -- python app.py", "client aiokafka --virtual-time"),
    ),
    _Goal(
        "Assess my cluster",
        ("advise", "compare"),
        ("advise --server-properties server.properties",),
    ),
)
#: What other checkers call `--level`.
_LIKE_LEVEL = ("--consistency", "--isolation")
#: The commands that need Unix's signals and process groups, and the modules of Python that Windows lacks.
_OF_UNIX = ("exec", "client", "real")
_UNIX_MODULES = ("fcntl", "grp", "pwd", "resource", "termios")
_USE_WSL = "this command does not run on Windows itself; run it in WSL 2, which `wsl --install` sets up"
#: The commands that are not in `command.py` of a package with their name.
_HOMES = {
    "exec": "application.command:exec_command",
    "soak": "campaign.soak:soak",
    "conform": "real.conform:conform",
    **{name: f"{name}:{name}" for name in ("convert", "faults")},
    **{name: f"application.{name}:{name}" for name in ("cluster", "client")},
    **{name: f"runs.{name}:{name}" for name in ("run", "report", "debug", "replay", "shrink", "serve")},
}


def _load(name: str) -> click.Command:
    package = "fencepost.harness.cli.commands"
    command: click.Command = imported(package, _HOMES.get(name, f"{name}.command:{name}"))
    if name == "real":
        cast("click.Group", command).add_command(imported(package, "real.kafka:kafka"))
    return command


_COMMANDS = OnDemand([name for goal in GOALS for name in goal.names], _load)


class _ByGoal(WithBriefHelp, click.Group):
    """A command group whose help lists the commands by the user's goal."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(self.commands)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Take `init`, which most tools have as a command, for `exec --init`."""
        return super().resolve_command(ctx, ["exec", "--init", *args[1:]] if args[0] == "init" else args)

    def format_brief(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        self.format_help_text(context, formatter)
        for goal in GOALS:
            formatter.write(f"\n{goal.title}: {', '.join(goal.names)}\n  $ fencepost {goal.examples[0]}\n")
        formatter.write("\n--help describes each command. COMMAND -h shows its main options.\n")

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for goal in GOALS:
            with formatter.section(goal.title):
                rows = [
                    (f"{command.name:<8}", command.get_short_help_str(formatter.width)) for command in goal.commands
                ]
                formatter.write_dl(rows)
                for example in goal.examples:
                    formatter.write(f"  $ fencepost {example}\n")

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write_paragraph()
        formatter.write_text("COMMAND --help lists its options. --version shows the version.")
        formatter.write_text("Exit codes: 0 valid, 1 invalid, 2 unknown, 254 bad arguments, 255 crash.")
        formatter.write_text("A command's help says if it has others, as that of replay does.")


def _print_version(context: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given and not context.resilient_parsing:
        from fencepost.checkers.linearizability import compiled

        state = "installed" if compiled.is_wanted() else "installed, but FENCEPOST_PURE turns it off"
        if not compiled.is_available():
            state = "not installed; reinstall with a C compiler"
        click.echo(f"fencepost, version {__version__}\nlinearizability engine in C: {state}")
        context.exit()


@click.group(
    cls=_ByGoal,
    commands=_COMMANDS,
    invoke_without_command=True,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
)
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_version,
    help="Show the version, and whether the engine in C is installed.",
)
@click.pass_context
def cli(context: click.Context) -> None:
    """Test Kafka by fault injection: run campaigns, and replay their failures.
    For property tests, pytest gets the fixture `cluster`.
    """
    if context.invoked_subcommand is None:
        click.echo(context.get_help())
    elif context.invoked_subcommand in _OF_UNIX and platform.system() == "Windows":
        raise click.ClickException(_USE_WSL)


def main() -> NoReturn:
    """Run the command line and exit."""
    if "_FENCEPOST_COMPLETE" in os.environ:
        cli.main(prog_name="fencepost")  # click prints the completions and exits
    _show_whatever_the_encoding()
    try:
        with gc_for_a_command():
            code = _exit_code()
        sys.stdout.flush()
    except BrokenPipeError, SystemExit:
        # The reader closed the pipe. click and rich turn that into exit code 1, which would mean `invalid` here.
        _drop_output()
        code = EXIT_CLOSED_PIPE
    except OSError as error:
        # Nothing can be printed, perhaps on a full disk. Python's own exit code would be 1 too.
        with contextlib.suppress(OSError):
            _say(f"the output cannot be written: {error.strerror or error}")
        _drop_output()
        code = EXIT_CRASH
    sys.exit(code)


def _exit_code() -> int:
    """Run the command and return its exit code. Print any error as one line."""
    try:
        code = cli.main(prog_name="fencepost", standalone_mode=False)
        return code if isinstance(code, int) else 0
    except click.exceptions.Exit as stop:
        return stop.exit_code
    except click.UsageError as error:
        path = error.ctx.command_path if error.ctx is not None else "fencepost"
        message = error.format_message().rstrip(".")
        if isinstance(error, click.NoSuchOption) and error.ctx is not None:
            if error.ctx.info_name == "check" and error.option_name.startswith(_LIKE_LEVEL):
                message = f"{error.option_name}: there is no such option; name the isolation level with --level"
            elif error.ctx.info_name == "replay" and error.option_name == "--bug":
                message = f"--bug: a replay changes nothing; use `{runnable('fencepost run --schedule RUN_DIR --bug')}`"
        _say(f"{message}{example_for(error, cli)} (see `{runnable(f'{path} --help')}`)")
        return EXIT_BAD_ARGUMENTS
    except click.ClickException as error:
        _say(error.format_message())
        return EXIT_BAD_ARGUMENTS
    except FencepostError as error:
        for line in error.lines():
            _say(line)
        return error.exit_code
    except KeyboardInterrupt, click.Abort:
        _say("interrupted")
        return EXIT_UNKNOWN
    except BrokenPipeError:
        raise
    except Exception as error:
        if isinstance(error, ImportError) and error.name in _UNIX_MODULES:
            _say(_USE_WSL)
            return EXIT_BAD_ARGUMENTS
        if os.environ.get("FENCEPOST_TRACEBACK"):
            raise
        _say(f"crashed: {type(error).__name__}: {error} (FENCEPOST_TRACEBACK=1 shows where; please report it)")
        return EXIT_CRASH


def _show_whatever_the_encoding() -> None:
    """Escape characters that the output encoding lacks, so that an encoding error never hides a verdict."""
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(errors="backslashreplace")


def _drop_output() -> None:
    """Discard buffered output, so that flushing does not fail again when Python exits."""
    nowhere = os.open(os.devnull, os.O_WRONLY)
    for stream in (sys.__stdout__, sys.__stderr__):
        if stream is not None:
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
            with contextlib.suppress(OSError, ValueError):
                os.dup2(nowhere, stream.fileno())


def _say(message: str) -> None:
    """Print the message as one line on stderr."""
    say(f"fencepost: {' '.join(message.split())}", err=True)
