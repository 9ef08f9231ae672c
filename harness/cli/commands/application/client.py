"""`fencepost client`: test a Kafka client library.

This command is `fencepost exec` with the library's driver as the application, so it shares most options. It starts the
driver once to learn the library's features, and then runs a campaign. The first runs are the sweep, which fails each
request in each way; the later ones have random faults.
"""

import shutil
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.application.arguments import read_deployment
from fencepost.harness.cli.commands.application.command import (
    ACCEPT,
    CAMPAIGN,
    CLUSTER,
    REAL_KAFKA,
    SCENARIO_LIST,
    run_plan,
)
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import Option, declared, refuse, typed_parameters
from fencepost.harness.cli.values import FLAG, TIME, Choice, Text
from fencepost.harness.options.given import reads
from fencepost.harness.runtime.text.plain import remark, say
from fencepost.histories.errors import EXIT_UNKNOWN, InputError

if TYPE_CHECKING:
    from fencepost.checkers.kafka.client_library.rules import DriverRole
    from fencepost.harness.results.terminal.screen import Screen
    from fencepost.harness.search.results import Campaign
    from fencepost.harness.tools.applications.client.protocol import Library

LIBRARIES = ("kafka-python", "aiokafka", "confluent-kafka")
_TIME_LIMIT_US = 300_000_000
#: A failure in virtual time repeats, so a few failing seeds say as much as many.
_VIRTUAL_FAILURES = 3
_MOST_JOBS, _JOBS_PER_CPU = 12, 3
#: The options of `exec` that the driver protocol decides.
_FIXED = ("topics", "pipelines", "key", "schema_registry", "allow", "instances")
#: Those whose defaults differ here.
_OWN = (
    shared.RUNS.here("One run without faults comes first.", "as many as fit"),
    shared.TIME_LIMIT.here(unset="5m, unless --runs or --schedule is given"),
    shared.JOBS.here(
        "Runs in real time mostly wait.", "three for each CPU, at most 12; in virtual time, one", callback=None
    ),
    shared.BUDGET.here("This includes reruns. Runs in progress are allowed to finish.", default="90s"),
)
_SHARED = [option for option in (*CAMPAIGN, *CLUSTER) if option.name not in (*_FIXED, *(own.name for own in _OWN))]


class ClientOptions(ApplicationOptions):
    python: str | None = None
    client_property: tuple[str, ...]
    timeout: int
    roles: tuple[str, ...]
    sweeps: bool
    patterns: tuple[str, ...]


@click.command(
    cls=GroupedCommand,
    first=("runs", "role", "skip-waits", "virtual-time", "client-property"),
    short_help="Test a Kafka client library against a failing cluster.",
    epilog=SCENARIO_LIST,
)
@click.argument("words", metavar="LIBRARY | -- COMMAND...", nargs=-1, required=True, type=click.UNPROCESSED)
@Option(
    "--python",
    Text("PATH"),
    "The Python interpreter in which LIBRARY is installed. It does not need Fencepost.",
    "Fencepost's own",
)
@Option("--client-property", Text("NAME=VALUE"), "Set this property on the library's clients.", multiple=True)
@Option("--timeout", TIME, "A run is UNKNOWN if it takes longer.", default="10m")
@Option("--role roles", Choice(["producer", "consumer", "pipeline"]), "Test only these roles.", multiple=True)
@Option(
    "--sweep/--no-sweep sweeps",
    FLAG,
    "First make each request fail in each way, one run per case. This uses up to three quarters of a --time-limit.",
    "yes, unless --runs, --faults, --schedule or --real-kafka is given",
)
@Option(
    "--case patterns",
    Text("NAME"),
    "Run only these cases of the sweep: a name, a part, or a pattern with *.",
    multiple=True,
)
@declared(ACCEPT, *_OWN, *_SHARED, *REAL_KAFKA)
@reads(ClientOptions)
def client(options: ClientOptions) -> int:
    """Run a client library as an idempotent producer, a group consumer and a transactional pipeline: first failing
    each request in each way, then under random faults. Compare its results with the log, and check that it recovers.

    \b
    fencepost client aiokafka --virtual-time
    fencepost client confluent-kafka --python .venv-old/bin/python --runs 50
    fencepost client --json -- ./my-driver

    LIBRARY is kafka-python, aiokafka or confluent-kafka. For any other library, COMMAND starts a driver program; see
    the driver protocol in the manual. The first failure is rerun and shrunk. In virtual time, this is done for each
    rule, and the search ends at the third failing seed unless you pass --runs or --time-limit. --verbose lists every
    guarantee.
    """
    from fencepost.harness.cli.commands.application.campaign import Extras
    from fencepost.harness.runtime.signals import interruptible
    from fencepost.harness.tools.applications.client import driver, perform, sweep

    words, properties = _command(options.words, options.python), _properties(options.client_property)
    if options.timeout == 0:
        raise InputError("--timeout must be longer than 0")
    options = replace(options, words=words, topics=perform.CLUSTER["topics"], pipelines=perform.CLUSTER["pipelines"])
    schedules, deployment = read_deployment(options)
    options = replace(options, schedules=schedules, runs=0 if options.patterns else options.runs)
    has_sweep = _has_sweep(options)
    extras = Extras(report=_report, most_failures=_most_failures(options))
    if has_sweep:
        is_limited = options.time_limit is not None
        is_demanded = bool(options.sweeps) or not is_limited
        extras = extras._replace(
            subject=partial(sweep.with_sweep, options.patterns, is_limited=is_limited, is_demanded=is_demanded)
        )
    options = _with_defaults(options)
    try:
        with interruptible():
            library = driver.describe(words, properties, options.timeout / 1_000_000)
    except driver.DriverError as error:
        return _fail(str(error), options)
    plan = perform.ClientPlan(
        deployment,
        perform.perform,
        draw_from=options.faults,
        name="client",
        reduced_rules=None if options.virtual_time else 1,
        library=library,
        properties=properties,
        roles=_roles(options.roles, library),
    )
    say(f"fencepost: testing {library.name} {library.version}", err=True)
    if library.is_too_old:
        remark(f"the driver supports {library.oldest_version} and later, so a failure may be its own")
    return run_plan(plan, options, extras)


def _command(words: Sequence[str], python: str | None) -> tuple[str, ...]:
    """Return the driver's command. Raises InputError."""
    from fencepost.harness.tools.applications.client.driver import shipped_driver
    from fencepost.histories.text.suggestions import did_you_mean

    name = words[0].lower().replace("_", "-")
    if name in LIBRARIES and words[1:]:
        raise InputError(f"{words[1]}: give one library, and its settings with --client-property NAME=VALUE")
    if python is not None and name not in LIBRARIES:
        raise InputError(f"--python: use it with one of {', '.join(LIBRARIES)}")
    command = shipped_driver(name, python) if name in LIBRARIES else words
    if shutil.which(command[0]) is None:
        hint = "" if python else f", and no such library; {did_you_mean(name, LIBRARIES)}"
        raise InputError(f"{command[0]}: there is no such executable program{hint}")
    return tuple(command)


def _properties(texts: Sequence[str]) -> dict[str, str]:
    pairs = [text.partition("=") for text in texts]
    if not all(name.strip() and equals for name, equals, _ in pairs):
        raise InputError("--client-property: write NAME=VALUE, such as linger.ms=20")
    return {name.strip(): value for name, _, value in pairs}


def _roles(names: Sequence[str], library: Library) -> tuple[DriverRole, ...]:
    """Return the roles that --role names, or all. Raises InputError."""
    from fencepost.checkers.kafka.client_library.rules import ROLE_NEEDS, DriverRole

    for name in names:
        if missing := [feature for feature in ROLE_NEEDS[DriverRole(name)] if feature in library.unsupported]:
            raise InputError(f"--role {name}: the driver lists {missing[0]} as unsupported; choose another role")
    return tuple(role for role in DriverRole if role in names or not names)


def _has_sweep(options: ClientOptions) -> bool:
    """Return whether `client` runs a sweep.

    A command that says which runs it wants gets a sweep only if it asks for one. Raises InputError.
    """
    if options.patterns:
        refuse(["runs", "time_limit", "faults"], "--case has no random runs; leave one of them out")
    elif not options.sweeps and typed_parameters(["sweeps", "runs", "faults", "schedule", "real_kafka"]):
        return False
    refuse(["schedule"], "a sweep chooses its own faults; leave it out")
    refuse(["real_kafka"], "a sweep needs the simulated cluster; leave it out")
    return True


def _most_failures(options: ClientOptions) -> int | None:
    has_end = options.runs is not None or options.time_limit is not None or options.schedules
    return _VIRTUAL_FAILURES if options.virtual_time and not has_end else None


def _with_defaults(options: ClientOptions) -> ClientOptions:
    """Decide when the campaign ends and how many runs go on at once, unless the user has."""
    from fencepost.harness.runtime.pool import available_cpus

    if options.runs is None and options.time_limit is None:
        runs = len(options.schedules)
        options = replace(options, runs=runs) if runs else replace(options, time_limit=_TIME_LIMIT_US)
    # Runs cannot share a fixed port, and real brokers need the CPUs.
    most = 1 if options.port or options.real_kafka else _MOST_JOBS
    if options.port or not options.virtual_time:
        options = replace(options, jobs=options.jobs or min(most, _JOBS_PER_CPU * available_cpus()))
    return options


def _fail(why: str, options: ClientOptions) -> int:
    """Give the verdict about a driver that has not even described its library."""
    from fencepost.checkers.core.claims import Claim, ClaimKind
    from fencepost.checkers.core.conclusion import Conclusion
    from fencepost.checkers.core.gaps import Gap, GapKind
    from fencepost.harness.results.runs.report import RunReport
    from fencepost.harness.results.runs.report_json import report_to_data
    from fencepost.harness.results.terminal import junit, output
    from fencepost.harness.runtime.text.printer import Printer
    from fencepost.harness.tools.applications.client.table import Table

    conclusion = Conclusion.of([Claim(ClaimKind.COMPLETE_RUN, gaps=[Gap(GapKind.COMMAND_FAILED, why)])])
    report = RunReport(conclusion.verdict).with_conclusion(conclusion)
    if options.as_json:
        output.print_json(report_to_data(report) | Table([]).to_data())
    else:
        output.print_verdict(Printer(), report)
    junit.write_junit(options.junit, "client", lambda: [junit.case_of("describe", report, "nothing was run", 0)])
    return EXIT_UNKNOWN


def _report(campaign: Campaign, screen: Screen | None) -> Mapping[str, Any]:
    from fencepost.harness.tools.applications.client import sweep
    from fencepost.harness.tools.applications.client.library_run import LibraryRun
    from fencepost.harness.tools.applications.client.sightings import Sightings
    from fencepost.harness.tools.applications.client.table import Table

    shown = ((outcome.name, LibraryRun.from_data(outcome.extra)) for outcome in campaign.all_outcomes())
    runs = {name: run for name, run in shown if run is not None}
    table, sightings, grid = Table(list(runs.values())), Sightings(runs.items()), sweep.grid_of(campaign)
    if screen is not None:
        sweep.add_sweep(screen, grid)
        table.add_rows(screen)
        sightings.add_rows(screen, campaign.verdict == "invalid")
    return table.to_data() | sightings.to_data() | {"cases": sweep.cases_data(grid)}
