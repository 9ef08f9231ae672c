"""`fencepost exec` and `fencepost cluster`: test your own application against a simulated cluster."""

import contextlib
import shutil
import sys
import textwrap
import time
from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.application.deployment.scenarios import SCENARIOS, Schedule
from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    refuse,
    remark,
)
from fencepost.harness.cli.values import FLAG, TIME, Choice, IntRange, Name, Text
from fencepost.harness.text.plain import say
from fencepost.histories.errors import InputError

if TYPE_CHECKING:
    from fencepost.harness.application.running.plan import Plan
    from fencepost.harness.cli.commands.application_campaign import Report
    from fencepost.harness.schedules.schedule_file import GivenSchedule

CLUSTER = (
    Option("--topic topics", Text("NAME[:PARTITIONS[:REPLICAS]]"), "Create this topic first.", multiple=True),
    shared.SCHEDULE.here(
        "Or one of the scenarios below.",
        type=Name("name", lambda context: [*SCENARIOS, "all", *completion.schedules(context)], "lost-ack"),
        multiple=True,
        metavar="SCENARIO|FILE|EXAMPLE|RUN_DIR",
    ),
    Option(
        "--pipeline pipelines",
        Text("INPUT:OUTPUT"),
        "Check that each record of INPUT has exactly one in OUTPUT with the same id. A side may have several topics, "
        "with commas. It is empty for --input-ids or --output-ids.",
        multiple=True,
    ),
    Option("--key", Text("key|value|header:NAME|json:FIELD"), "With --pipeline: where records have that id.", "key"),
    Option("--allow", Text("losses|duplicates|reordering|skips[:TOPIC]"), "Accept these.", multiple=True),
    Option("--recover-within", TIME, "The time for progress after the faults.", "from the clients' timeouts"),
    Option("--instances", IntRange(1, 2), "Number of application instances. Some scenarios get 2.", default=1),
    shared.SEED.here("It chooses which occurrence a scenario hits; 1 takes the first.", default=1),
    shared.STEADY_MODE,
    *shared.QUORUM,
    shared.BROKERS,
    Option("--first-broker-id", IntRange(0, 0), "The id of the first broker. The others follow it.", default=1),
    *shared.BROKER_SETTINGS,
    shared.BUG,
    Option("--tls", FLAG, "Make clients use TLS. They must trust the file in FENCEPOST_CA_FILE."),
    Option("--client-certs", FLAG, "Use TLS, and demand the certificate in FENCEPOST_CLIENT_CERT_FILE."),
    shared.USER,
    Option(
        "--host", Text("HOST"), "The address to listen on. Without --user, anyone may connect.", default="127.0.0.1"
    ),
    Option("--advertised-host", Text("HOST"), "The address that clients are given.", "--host"),
    Option("--port", IntRange(0, 9092), "The first of the brokers' ports, for all instances.", "free ones", default=0),
    Option("--records/--no-records", FLAG, "Store what the clients sent, for `replay` and `debug`.", default=True),
    *shared.VERDICT,
)
CAMPAIGN = (
    Option("--virtual-time", FLAG, "Run a Python program that uses asyncio inside the simulation: fast, and exact."),
    Option("--runs", IntRange(1, 50), "Run a campaign of this many seeds, after one run without faults."),
    shared.FIRST.here(unset="--seed", default=None),
    shared.FAULTS.here("`all` has those that Kafka survives without loss."),
    shared.JOBS.here(
        "Runs in real time mostly wait, so it may exceed the CPUs. They must not share files.",
        "1; with --virtual-time, one for each CPU",
        callback=None,
    ),
    shared.DASK.here("It needs --virtual-time, and the application on each worker."),
    *(shared.UNTIL_FAILURE, shared.TIME_LIMIT, shared.KEEP, shared.RESUME, shared.SHRINK),
    shared.BUDGET.here("It includes the repetitions. Runs that have begun are completed.", default="5m"),
)
campaign_options = declared(*CAMPAIGN)
#: The options that `LiveCluster` takes as they are.
_AS_GIVEN = (
    *("topics", "bugs", "pipelines", "allow", "store", "records", "host", "port", "advertised_host"),
    *("expect", "verify", "input_ids", "output_ids", "first_broker_id", "tls", "client_certs", "users"),
)
SCENARIO_LIST = "\b\nScenarios:\n" + "\n".join(
    textwrap.fill(f"{name:<22}{scenario.description}", 76, initial_indent="  ", subsequent_indent=" " * 24)
    for name, scenario in SCENARIOS.items()
)


@click.command(
    name="exec",
    cls=GroupedCommand,
    first=("topic", "feed", "pipeline", "schedule", "runs"),
    short_help="Run your application against a failing cluster, and check it.",
    epilog=SCENARIO_LIST,
    context_settings={"allow_interspersed_args": False},
)
@click.argument("words", metavar="-- COMMAND...", nargs=-1, required=True, type=click.UNPROCESSED)
@declared(*CLUSTER)
@Option("--setup", Text("COMMAND"), "Run this shell command before each run, without faults, such as to write input.")
@Option(
    "--expect",
    Choice(["each", "baseline", "final"]),
    "With --pipeline: one output for each input; the same outputs as without faults; or the same last value for each "
    "key as without faults.",
    default="each",
)
@Option("--output-ids", Text("COMMAND"), "With --pipeline INPUT: this prints the ids that were processed, one a line.")
@Option("--input-ids", Text("COMMAND"), "With --pipeline :OUTPUT this prints the ids that must be sent, one a line.")
@Option("--verify", Text("COMMAND"), "Run this after recovery, with the cluster up. If it fails, the run is INVALID.")
@Option("--until-caught-up", FLAG, "For services: send SIGTERM when the faults have ended and the work is done.")
@shared.DURATION.here("The command then gets SIGTERM.", "until the command ends")
@Option("--timeout", TIME, "A command fails if it runs for longer, unless --duration stops it.", default="10m")
@Option("--restarts", IntRange(0, 3), "Start an instance that fails again so often, as a supervisor would.", default=0)
@Option(
    "--feed feeds",
    Text("TOPIC:N/s"),
    "Write input at this rate for --duration, or for 20s. The command is then stopped when it has caught up.",
    multiple=True,
)
@campaign_options
def exec_command(words: tuple[str, ...], **options: Any) -> int:
    """Start a cluster, run a command against it, inject faults, and check what the command wrote.

    \b
    fencepost exec --topic orders:3 --schedule lost-ack -- python app.py
    fencepost exec --schedule all --pipeline orders:invoices -- java -jar app.jar
    fencepost exec --runs 50 --jobs 4 --pipeline orders:invoices -- ./app
    fencepost exec --runs 500 --virtual-time -- python app.py

    The command gets KAFKA_BOOTSTRAP_SERVERS, FENCEPOST_INSTANCE, and a directory for its files in FENCEPOST_RUN_DIR. In
    its arguments, {bootstrap}, {instance} and {run_dir} are replaced. It runs once for each --schedule; `all` stands
    for every scenario that applies to it. With --runs and no schedule, each seed generates its faults. A test suite
    can inject its own over HTTP, at FENCEPOST_CONTROL_URL. With several scenarios, the command's output is shown
    only with --verbose, or after a failure.
    """
    if not (options["schedule"] or is_campaign(options)):
        _refuse_misplaced_schedule(words)
    return run_plan(plan_of(words, options), options)


def _refuse_misplaced_schedule(words: Sequence[str]) -> None:
    """The run would have no faults, and be VALID."""
    for option, name in pairwise(words):
        if option == "--schedule" and {*name.split(",")} <= {"all", *SCENARIOS}:
            raise InputError(
                f"--schedule {name} comes after the command, so no fault would be injected; put it before the "
                f"command, or write --schedule={name} if it is the command's own"
            )


def plan_of(words: Sequence[str], options: dict[str, Any]) -> "Plan":
    """Return the plan that the options of `exec` describe, and put its schedules into them. Raises InputError."""
    from fencepost.harness.application.processes.instances import Command
    from fencepost.harness.application.processes.output_tail import STDERR, STDOUT
    from fencepost.harness.application.running import real_time
    from fencepost.harness.application.running.plan import Plan, read_feed
    from fencepost.harness.runtime.shell import ShellCommand

    if 0 in (options["duration"], options["timeout"]):
        raise InputError("--duration and --timeout must be longer than 0")
    # A setup may yet build the program.
    if options["setup"] is None and "{instance}" not in words[0] and shutil.which(words[0]) is None:
        # It may be a whole command line in quotes.
        name = options["users"].hidden_in(words)[0] if options["users"] else words[0]
        raise InputError(f"{name}: the command cannot be started: there is no such executable program")
    options["schedules"], arguments = read_cluster(options)
    output = STDERR if options["as_json"] or options["schedules"][1:] or is_campaign(options) else STDOUT
    return Plan(
        Command(words, output, options["restarts"]),
        real_time.perform,
        arguments,
        None if options["setup"] is None else Command(ShellCommand("--setup", options["setup"]), output),
        options["duration"],
        options["timeout"],
        options["until_caught_up"],
        options["instances"],
        tuple(map(read_feed, options["feeds"])),
        options["faults"],
    )


def is_campaign(options: dict[str, Any]) -> bool:
    """Return whether the options ask for more than one run of each schedule."""
    return options["runs"] is not None or options["time_limit"] is not None


def run_plan(plan: "Plan", options: dict[str, Any], report: "Report | None" = None) -> int:
    """Run each schedule once, or a campaign. Print the verdict, write --junit, and return the exit code.

    options: `campaign_options`, --seed and those of the verdict; `schedules` may have a list of `Schedule`.
    report: prints more about a campaign, or returns more of its JSON.
    """
    from fencepost.harness.application.running.series import NO_FAULTS, ScheduleRunner
    from fencepost.harness.cli.commands import application_campaign, application_output
    from fencepost.harness.real.system.signals import interruptible
    from fencepost.harness.terminal.junit import remove_junit

    schedules = options.get("schedules", [])
    if options["virtual_time"]:
        from fencepost.harness.virtual.virtual_time import in_virtual_time

        plan = in_virtual_time(plan, sys.argv[1:])
    else:
        refuse(["dask"], "use it with --virtual-time")
    if (instead := click.get_current_context().obj) is not None:  # `replay` has read a stored command line
        return int(instead(plan))
    with interruptible():
        if is_campaign(options):
            return application_campaign.run_and_print(plan, schedules, options, report)
        # A failure in virtual time is shrunk without a campaign too.
        allowed = ("virtual_time", "shrinks", "budget") if plan.is_exact else ()
        refuse([option.name for option in CAMPAIGN if option.name not in allowed], "use it with --runs")
        is_quiet = len(schedules) > 1 and not options["verbose"]
        series = ScheduleRunner(plan, options["seed"], lambda: remove_junit(options["junit"]), is_quiet=is_quiet)
        outcomes = series.run_all(schedules or [Schedule(NO_FAULTS, [])])
        application_output.reduce_exact_failures(plan, outcomes, options)
    return application_output.conclude(outcomes, len(schedules) > 1, plan.name, options)


@click.command(
    cls=GroupedCommand,
    first=("topic", "brokers", "port", "schedule"),
    short_help="Run a cluster for your clients, and type faults into it.",
    epilog=SCENARIO_LIST,
)
@declared(*CLUSTER)
def cluster(**options: Any) -> int:
    """Keep a cluster running, show its leaders and ISRs, and take faults as you type them.

    \b
    fencepost cluster --topic orders:3 --port 9092
    > kill leader orders-0 for 5s

    `quit`, Ctrl-C or SIGTERM ends it, with the verdict about the clients. With --json, the first line has the
    addresses of the brokers and of the control port, and the rest is the verdict.
    """
    import json

    from fencepost.harness.application.cluster.console import converse, refuse_crash
    from fencepost.harness.application.cluster.live_cluster import LiveCluster
    from fencepost.harness.application.running.series import Outcome
    from fencepost.harness.cli.commands import application_output
    from fencepost.harness.real.system.signals import interruptible
    from fencepost.harness.terminal.junit import remove_junit
    from fencepost.harness.terminal.progress import Progress
    from fencepost.harness.text.printer import Printer

    (schedules, arguments), as_json = read_cluster(options), options["as_json"]
    if "all" in options["schedule"]:
        # They are injected together, so none may need the application's process, or keep brokers down for long.
        unfit = [
            name for name, one in SCENARIOS.items() if one.kills or one.outlasts_timeouts or one.needs_spare_broker
        ]
        schedules = [one for one in schedules if not (one.is_optional and one.name in unfit)]
    instances = max([options["instances"], *(schedule.instances for schedule in schedules)])
    for schedule in schedules:
        refuse_crash(schedule.name)
    began = time.monotonic()
    with (
        LiveCluster(**arguments, seed=options["seed"], instances=instances) as live,
        interruptible(),
        contextlib.suppress(KeyboardInterrupt),
    ):
        live.inject(*(fault for schedule in schedules for fault in schedule.faults))
        remove_junit(options["junit"])
        servers = list(map(live.servers_of, range(instances)))
        if as_json:
            addresses = {"bootstrap_servers": servers[0], "instances": servers, "control_url": live.control_url}
            say(json.dumps(addresses | live.security.fields))
        else:
            say(*(f"KAFKA_BOOTSTRAP_SERVERS={one}" for one in servers), *map("=".join, live.variables.items()))
            say("Type a fault, `help` or `quit`.")
        converse(live, Printer(sys.stderr if as_json else None))
    with Progress() as progress:
        live.result(progress).store(live.store, "cluster", live.keeps_records)
    outcomes = [Outcome("cluster", live.result(), time.monotonic() - began)]
    return application_output.conclude(outcomes, False, "cluster", options)


def read_cluster(options: dict[str, Any]) -> tuple[list[Schedule], dict[str, Any]]:
    """Return the schedules that the options name, and the arguments of `LiveCluster`. Raises InputError."""
    from fencepost.harness.application.deployment.arguments import used_settings
    from fencepost.harness.cli.configuration_files import describe_cluster, mode_of, named, read_configuration, shape_of
    from fencepost.harness.runs.store import check_store

    if options["key"] is not None and not options["pipelines"]:
        raise InputError("--key: use it with --pipeline")
    if options["topic_config"] and not options["topics"]:
        raise InputError("--topic-config: it applies to the topics of --topic; give one, or use --broker-property")
    check_store(options["store"])
    description, schedules = describe_cluster(options), list[Schedule]()
    for text in options["schedule"]:
        more, options["mode"] = _schedules(text, options["mode"])
        schedules += more
    mode = options["mode"] = mode_of(options, description, None)
    given = read_configuration({**options, "broker_property": ()}, description, mode)
    shape, properties = shape_of(options, given, 1), dict[str, str]()
    if description.topics:
        raise InputError(f"{description.topics[0].origin}: topics are not taken from files; give them with --topic")
    if description.nodes:
        properties, remarks = used_settings(given.cluster.given, given.source)
        remark(*remarks)
    return schedules, {
        **{name: options[name] for name in _AS_GIVEN if name in options},
        **{name: options[name] / 1_000_000 for name in ("recover_within", "timeout") if options.get(name) is not None},
        **{name: getattr(shape, name) for name in ("brokers", "controllers", "zookeepers", "combined")},
        "mode": mode,
        "strict": options["no_excuses"],
        "key": "key" if options["key"] is None else options["key"],
        "properties": properties | {item.name: item.value for item in named(options, "broker_property")},
        "topic_config": {item.name: item.value for item in named(options, "topic_config")},
    }


def _schedules(text: str, mode: str | None) -> tuple[list[Schedule], str | None]:
    """Return the schedules of one `--schedule`, and the mode, which a file may fix. Raises InputError."""
    from fencepost.harness.schedules.schedule_file import examples, given_schedule, mode_for, own_mode
    from fencepost.histories.suggestions import did_you_mean

    names = list(SCENARIOS) if text == "all" else text.split(",")
    unknown = [name for name in names if name not in SCENARIOS]
    if not unknown:
        return [Schedule(name, [name], is_optional=text == "all") for name in names], mode
    if not Path(text).exists() and text not in examples():
        hint = did_you_mean(unknown[0], [*SCENARIOS, *examples()], listed_by="fencepost exec --help")
        raise InputError(f"--schedule {text}: there is no such scenario or file; {hint}")
    given = given_schedule(Path(text))
    given.refuse_own(("workload", "duration"), "the application is the workload")
    mode = mode_for(given.data, mode, given.source) if own_mode(given.data) else mode
    return [Schedule(f"file-{Path(text).stem[:40]}", _from_their_start(given))], mode


def _from_their_start(given: "GivenSchedule") -> list[dict[str, Any]]:
    """Return the faults. A stored run of an application counts their times from the start of its cluster."""
    from fencepost.harness.runs.replay import stored_results
    from fencepost.harness.schedules.schedule_file import is_spec
    from fencepost.histories.store import RESULTS

    directory = Path(given.source).parent
    results = stored_results(directory) if is_spec(given.data) and (directory / RESULTS).is_file() else {}
    from_us = results.get("application", {}).get("faults_from_us") or 0
    return [one | {"at_us": max(0, one["at_us"] - from_us)} if "at_us" in one else one for one in given.faults]
