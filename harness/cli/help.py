"""Lists a command's options by purpose. The few that a newcomer needs come first, and `-h` has only those."""

import inspect
from collections.abc import Sequence
from typing import Any

import click

FIRST, OTHER = "Start with", "Other options"
_BRIEF_EXAMPLES = 2
#: The options of each purpose, in the order in which the sections are printed.
_PURPOSES = {
    "Your program": "config init update compose-file service producer sample url allow-address "
    "topic feed setup instances restarts grace-period until-caught-up python "
    "client-property role virtual-time skip-waits pdb command run-application",
    "Reading the history": "format field function only per-key",
    "What is checked": "effects effects-per-input pipeline dead-letters key schema-registry "
    "expect input-ids output-ids verify allow recover-within strict plugin permanent ordinary-topics "
    "must-survive must-stay-writable rows planned must-roll-back "
    "assume migration topics partitions model models level initial option engine",
    "Faults": "fault schedule sweep case never accept faults seed duration bug as-released repaired flaw control",
    "Many runs": "runs until-failure jobs dask branches resume keep shrink",
    "Limits": "timeout time-limit budget memory",
    "The cluster": "mode brokers controllers zookeepers combined first-broker-id profile kafka-version "
    "kafka-code kafka-parts kafka-baseline exclude-class refactoring kafka-coverage java-debugger log "
    "real-kafka kafka-home upgrade-to zookeeper-version zookeeper-home",
    "The cluster's settings": "cluster-file server-properties env-file broker-property topic-config "
    "zookeeper-properties volume-size chart-version show-input",
    "Clients and their settings": "clients workload rate transaction-version producer-properties producer-property "
    "consumer-properties consumer-property client-library spring-profile",
    "A running cluster": "bootstrap-server command-config kill stop start pause unpause",
    "Addresses and security": (
        "host advertised-host port schema-registry-port tls client-certs user oauth token-lifetime"
    ),
    "Output": "verbose json junit store records report explain patch reassignment",
}


class WithBriefHelp(click.Command):
    """A command whose `--help` is longer than a screen. `-h` prints what `format_brief` writes."""

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._brief = click.Option(["-h"], is_flag=True, is_eager=True, expose_value=False, callback=self._print_brief)

    def get_help_option_names(self, ctx: click.Context) -> list[str]:
        return ["--help"]

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        return [*super().get_params(ctx), self._brief]

    def format_brief(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Write what follows the line of usage."""
        raise NotImplementedError

    def _print_brief(self, context: click.Context, _: click.Parameter, is_given: bool) -> None:
        if is_given and not context.resilient_parsing:
            self.format_usage(context, formatter := context.make_formatter())
            self.format_brief(context, formatter)
            click.echo(formatter.getvalue(), nl=False)
            context.exit()


class GroupedCommand(WithBriefHelp):
    """A command with too many options for one list.

    first: the names of the options that a newcomer needs, without their dashes.
    beside: the options that mean something else here than in other commands, each with one of the same purpose.
    """

    def __init__(self, *args: Any, first: Sequence[str], beside: dict[str, str] | None = None, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.first = first
        self._beside = beside or {}

    def sections(self, context: click.Context) -> dict[str, list[tuple[str, str]]]:
        """Return the flags and the help of each option, by the title of its section."""
        records = {
            option.opts[0].removeprefix("--"): record
            for option in self.params
            if isinstance(option, click.Option) and (record := option.get_help_record(context)) is not None
        }
        sections = {FIRST: [records.pop(name) for name in self.first]}
        for title, names in _PURPOSES.items():
            listed = [name for known in names.split() for name in records if self._beside.get(name, name) == known]
            sections[title] = [records.pop(name) for name in listed]
        sections[OTHER] = list(records.values())
        return {title: rows for title, rows in sections.items() if rows}

    def format_brief(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        lines = inspect.cleandoc(self.help or "").splitlines()
        examples = [line for line in lines if line.startswith("fencepost ")][:_BRIEF_EXAMPLES]
        formatter.write(f"\n  {self.get_short_help_str(formatter.width)}\n")
        for example in examples:
            formatter.write(f"  $ {example}\n")
        with formatter.section(FIRST):
            formatter.write_dl(self.sections(context)[FIRST], col_max=20)
        formatter.write("\n--help lists all options.\n")

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for title, rows in self.sections(ctx).items():
            with formatter.section(title):
                formatter.write_dl(rows, col_max=20)
