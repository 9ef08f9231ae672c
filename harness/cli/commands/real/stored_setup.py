"""Gives a `real` command the options of the stored run that `--schedule` names, unless they are typed."""

from pathlib import Path
from typing import Any

import click

from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import InputError

#: Each of these says which servers run, so a typed one replaces the others.
_OF_SERVERS = ("--kafka-version", "--kafka-home", "--zookeeper-version", "--zookeeper-home", "--bootstrap-server")
#: A stored run may be someone else's, so it never chooses a program to execute or a cluster to connect to.
_MUST_BE_TYPED = ("--kafka-home", "--zookeeper-home", "--bootstrap-server")
_OF_RUNNING_CLUSTER = ("--command-config", "--kill", "--stop", "--start", "--pause", "--unpause")
#: These apply to a running cluster too.
_OF_CLIENTS = ("--client", "--producer", "--consumer", "--spring", "--workload", "--rate", "--strict")


class RealCommand(GroupedCommand):
    """A command for which a stored run of the same target is the starting point."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        values, _, order = self.make_parser(ctx).parse_args(list(args))
        typed = {option.opts[0]: values[option.name] for option in order}
        if "--schedule" in typed and not ctx.resilient_parsing:
            args = [*_inherited(Path(typed["--schedule"][-1]), str(self.name), typed), *args]
        return super().parse_args(ctx, args)


def _inherited(run: Path, target: str, typed: dict[str, list[Any]]) -> list[str]:
    """Return the arguments that a stored run adds, and print what differs from it. Raises InputError."""
    from fencepost.harness.engines.servers.redaction import HIDDEN

    arguments, changes = [], []
    for flag, values in _stored_options(run, target).items():
        given = [str(value) for value in typed.get(flag, ())]
        names = {text.partition("=")[0] for text in given}
        is_replaced = (
            flag in _OF_RUNNING_CLUSTER
            or (flag in _OF_SERVERS and not typed.keys().isdisjoint(_OF_SERVERS))
            or ("--bootstrap-server" in typed and not flag.startswith(_OF_CLIENTS))
        )
        for value in values:
            words = flag if value is True else f"{flag} {value}"
            name, is_setting, _ = str(value).partition("=")
            if is_replaced or (name in names if is_setting else given):
                is_same = str(value) in given or (given and (flag in _OF_RUNNING_CLUSTER or HIDDEN in words))
                changes += [] if is_same else [words]
            elif flag in _MUST_BE_TYPED or HIDDEN in words or (flag == "--upgrade-to" and Path(str(value)).is_dir()):
                raise InputError(f"{run}: the run had {words}, which a stored run cannot give; type that option")
            else:
                arguments.append(flag if value is True else f"{flag}={value}")
    if changes:
        remark(f"{run}: changed from the stored run, which had {', '.join(changes)}")
    return arguments


def _stored_options(run: Path, target: str) -> dict[str, list[Any]]:
    """Return the values of each option of a stored run on this target. Anything else has none."""
    from fencepost.harness.spec.schedules.schedule_file import content_of
    from fencepost.harness.tools.real_time.run.spec import setup_flag
    from fencepost.histories.store import SPEC

    file = run / SPEC if run.is_dir() else run
    data = content_of(file) if file.is_file() else None
    if target == "kafka" and isinstance(data, dict) and not data.keys().isdisjoint(("whole_kafka", "virtual_time")):
        return {"--virtual-time": [True]}  # its spec has all else
    setup = data.get("setup") if isinstance(data, dict) and data.get("target") == target else None
    if not isinstance(setup, dict) or "scenario" in setup:  # a reproduction gives only its faults
        return {}
    given = {name: value for name, value in setup.items() if value is not None and value is not False}
    return {setup_flag(name): value if isinstance(value, list) else [value] for name, value in given.items()}
