"""The options with which `replay` and `shrink` run the program of somebody else's run."""

from fencepost.harness.cli.options import Option
from fencepost.harness.cli.values import FLAG
from fencepost.harness.options.given import Options

PROGRAM = (
    Option(
        "--command",
        str,
        "For a virtual-time run that someone else stored: the `fencepost exec` line that made it.",
        metavar="LINE",
    ),
    Option(
        "--run-application runs_application",
        FLAG,
        "Execute the command in someone else's run of Fencepost 0.9 or earlier, with your permissions.",
    ),
)


class ProgramOptions(Options):
    command: str | None = None
    runs_application: bool

    @property
    def asks_for_program(self) -> bool:
        return self.runs_application or self.command is not None
