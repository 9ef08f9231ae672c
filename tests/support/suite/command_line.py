"""Running the command line inside the test's own process."""

import sys
import threading
from collections.abc import Callable

import click
import pytest

from fencepost.harness.cli import entry
from fencepost.harness.cli.options import BOOTSTRAP_SERVER, COMMAND_CONFIG, SIMULATED_RUN, declared
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, RunOptions, plan_run
from fencepost.harness.results.terminal import progress

#: Takes arguments; gives the exit code, stdout and stderr.
Command = Callable[..., tuple[int, str, str]]


def in_process(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """The `fencepost` command. It shows no progress, however slow the machine is."""
    monkeypatch.setattr(progress, "PLAIN_S", (threading.TIMEOUT_MAX, threading.TIMEOUT_MAX))

    def call(*arguments: object) -> tuple[int, str, str]:
        monkeypatch.setattr(sys, "argv", ["fencepost", *map(str, arguments)])
        with pytest.raises(SystemExit) as stop:
            entry.main()
        captured = capsys.readouterr()
        return int(stop.value.code or 0), captured.out, captured.err

    return call


def spec_of(*arguments: object, each_topic: bool = False, has_seed: bool = True) -> RunOptions:
    """Parse the options of `run`, `campaign` and `advise` without running anything."""

    @click.command()
    @declared(BOOTSTRAP_SERVER, COMMAND_CONFIG, *SIMULATED_RUN)
    def command(**options: object) -> RunOptions:
        purpose = Purpose.TOPICS if each_topic else Purpose.SERIES
        return plan_run(1, SimulationOptions.of(options), purpose, has_seed=has_seed).printed()

    asked: RunOptions = command.main(list(map(str, arguments)), standalone_mode=False)
    return asked
