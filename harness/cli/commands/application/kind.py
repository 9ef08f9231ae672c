"""Which runs the options of `exec` ask for. What is typed replaces the choice of `fencepost.toml`."""

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise

from fencepost.harness.cli.commands.application.options import ApplicationOptions, ExecOptions
from fencepost.harness.cli.options import refuse, typed_parameters
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.histories.errors import InputError


def with_quick_settled(options: ExecOptions, has_chosen_clock: bool) -> ExecOptions:
    """Decide between --quick and the other kinds of run. --quick skips waits unless a clock was chosen.

    Raises InputError.
    """
    others = ["sweep", "cases", "schedule", "runs"]
    if typed_parameters(["quick"]):
        refuse(["sweep", "schedule", "runs"], "--quick chooses its own runs; leave one of them out")
        options = options if typed_parameters(["cases"]) else replace(options, cases=())
    elif typed_parameters(others) or options.sweep or options.cases:
        options = replace(options, quick=False)
    if options.quick and not has_chosen_clock:
        options = replace(options, skip_waits=True)
    return options


def is_campaign(options: ApplicationOptions) -> bool:
    """Return whether the options ask for more than one run of each schedule."""
    return options.runs is not None or options.time_limit is not None or is_sweep(options)


def is_sweep(options: ApplicationOptions) -> bool:
    """Return whether the options ask for a sweep, or for a part of one."""
    is_replaced = typed_parameters(["schedule", "runs"]) and not typed_parameters(["sweep", "cases"])
    return bool(options.quick or options.sweep or options.cases) and not is_replaced


def refuse_misplaced_schedule(words: Sequence[str]) -> None:
    """Refuse Fencepost's options after the user's command.

    They would be passed to that command, and a run without faults would be VALID.
    """
    if flag := next((word for word in words if word in ("--sweep", "--quick")), None):
        raise InputError(f"{flag} comes after the command, so no fault would be injected; put it before the command")
    for option, name in pairwise(words):
        if option == "--schedule" and {*name.split(",")} <= {"all", *SCENARIOS}:
            raise InputError(
                f"{option} {name} comes after the command, so no fault would be injected; put it before the "
                f"command, or write {option}={name} if it is the command's own"
            )
