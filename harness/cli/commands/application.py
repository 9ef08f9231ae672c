"""`fencepost exec` and `fencepost cluster`: test your own application against a simulated cluster."""

import contextlib
import shutil
import sys
import textwrap
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from fencepost.harness.application.scenarios import SCENARIOS, Schedule
from fencepost.harness.cli import completion
from fencepost.harness.cli.ci_options import junit_option
from fencepost.harness.cli.options import path_type
from fencepost.harness.cli.values import TIME, Choice, IntRange, Name
from fencepost.harness.text.plain import say
from fencepost.histories.errors import EXIT_CODES, InputError

if TYPE_CHECKING:
    from fencepost.harness.application.live_cluster import LiveCluster

_OPTIONS = (
    click.option(
        "--topic",
        "topics",
        multiple=True,
        metavar="NAME[:PARTITIONS[:REPLICAS]]",
        help="Create this topic first. Others are created on first use.",
    ),
    click.option(
        "--schedule",
        "schedules",
        type=Name("name", lambda _: [*SCENARIOS, "all"], "lost-ack"),
        multiple=True,
        metavar="SCENARIO|FILE",
        help="A scenario, or a JSON file with faults.",
    ),
    click.option(
        "--pipeline",
        "pipelines",
        multiple=True,
        metavar="INPUT:OUTPUT",
        help="Check that each record of INPUT has exactly one in OUTPUT with the same id. A side may have "
        "several topics, with commas. It is empty for --input-ids or --output-ids.",
    ),
    click.option(
        "--key",
        metavar="key|value|header:NAME|json:FIELD",
        help="With --pipeline: where both records have that id.  [default: key]",
    ),
    click.option(
        "--allow",
        multiple=True,
        metavar="losses|duplicates|reordering|skips[:TOPIC]",
        help="Accept these, in all topics or in one.",
    ),
    click.option(
        "--recover-within",
        type=TIME,
        help="The application must make progress within this time after the faults.  [default: from its "
        "clients' timeouts]",
    ),
    click.option(
        "--instances",
        type=IntRange(1, 2),
        default=1,
        show_default=True,
        help="Number of application instances. Some scenarios need 2, and get them.",
    ),
    click.option("--seed", type=IntRange(0, 7), default=1, show_default=True, help="The cluster's seed."),
    click.option(
        "--mode", type=Choice(["kraft", "zk"]), default="kraft", show_default=True, help="Where the metadata is stored."
    ),
    click.option("--brokers", type=IntRange(1, 3), default=3, show_default=True, help="Number of brokers."),
    click.option(
        "--broker-property", "properties", multiple=True, metavar="NAME=VALUE", help="Set a property of all brokers."
    ),
    click.option(
        "--server-properties", type=path_type(), metavar="FILE", help="Take the brokers' properties from this file."
    ),
    click.option(
        "--topic-config",
        type=Name("name=value", completion.topic_properties, "min.insync.replicas=2"),
        multiple=True,
        help="Set a property of the topics of --topic.",
    ),
    click.option(
        "--bug",
        "bugs",
        type=Name("id", completion.bug_ids, "KAFKA-1211"),
        multiple=True,
        help="Switch on a known bug of the cluster.",
    ),
    click.option(
        "--host",
        default="127.0.0.1",
        show_default=True,
        help="The address to listen on. The cluster has no authentication.",
    ),
    click.option("--advertised-host", help="The address that clients are given.  [default: --host]"),
    click.option(
        "--port",
        type=IntRange(0, 9092),
        default=0,
        help="The first of consecutive ports, one for each broker and instance.  [default: free ones]",
    ),
    click.option("--store", type=path_type(), default="store", show_default=True, help="Directory for stored runs."),
    click.option(
        "--records/--no-records",
        default=True,
        show_default=True,
        help="Store what the clients sent, with their records. `replay` and `debug` need it.",
    ),
    junit_option,
    click.option("--verbose", is_flag=True, help="Print every violation, with the events that led to it."),
    click.option("--json", "as_json", is_flag=True, help="Print JSON instead of text."),
)
_SCENARIO_LIST = "\b\nScenarios:\n" + "\n".join(
    textwrap.fill(f"{name:<22}{scenario.description}", 76, initial_indent="  ", subsequent_indent=" " * 24)
    for name, scenario in SCENARIOS.items()
)


def _cluster_options(command: Callable[..., Any]) -> Callable[..., Any]:
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


@click.command(
    name="exec",
    short_help="Run your application against a failing cluster, and check it.",
    epilog=_SCENARIO_LIST,
    context_settings={"allow_interspersed_args": False},
)
@click.argument("words", metavar="-- COMMAND...", nargs=-1, required=True, type=click.UNPROCESSED)
@_cluster_options
@click.option(
    "--setup",
    metavar="COMMAND",
    help="Run this shell command before each run and without faults, for example to write the input.",
)
@click.option(
    "--expect",
    type=Choice(["each", "baseline", "final"]),
    default="each",
    show_default=True,
    help="With --pipeline: one output for each input; the same outputs as without faults; or the same last "
    "value for each key as without faults.",
)
@click.option(
    "--output-ids",
    metavar="COMMAND",
    help="With --pipeline INPUT: this prints the ids that were processed, one a line.",
)
@click.option(
    "--input-ids", metavar="COMMAND", help="With --pipeline :OUTPUT this prints the ids that must be sent, one a line."
)
@click.option(
    "--verify",
    metavar="COMMAND",
    help="Run this after recovery, with the cluster still up. If it fails, the run is INVALID.",
)
@click.option(
    "--until-caught-up",
    is_flag=True,
    help="Stop the command with SIGTERM when the faults have ended and its work is done. For services.",
)
@click.option("--duration", type=TIME, help="Stop the command with SIGTERM after this time.")
@click.option(
    "--timeout",
    type=TIME,
    default="10m",
    show_default=True,
    help="A command fails if it runs for longer. --duration replaces it for the application.",
)
@click.option(
    "--restarts",
    type=IntRange(0, 3),
    default=0,
    show_default=True,
    help="Start an instance that fails again this many times, as a supervisor would.",
)
def exec_command(
    words: tuple[str, ...],
    setup: str | None,
    duration: int | None,
    until_caught_up: bool,
    restarts: int,
    **options: Any,
) -> int:
    """Start a cluster, run a command against it, inject faults, and check what the command wrote.

    \b
    fencepost exec --topic orders:3 --schedule lost-ack -- python app.py
    fencepost exec --schedule all --pipeline orders:invoices -- java -jar app.jar

    The command gets KAFKA_BOOTSTRAP_SERVERS and FENCEPOST_INSTANCE. In its arguments, {bootstrap} and {instance} are
    replaced. It runs once for each --schedule; `all` stands for every scenario that applies to it.
    """
    from fencepost.harness.application.instances import Command
    from fencepost.harness.application.output_tail import STDERR, STDOUT
    from fencepost.harness.application.series import Plan, run_series
    from fencepost.harness.cli.commands import application_output
    from fencepost.harness.real.system.signals import interruptible
    from fencepost.harness.runtime.shell import ShellCommand
    from fencepost.harness.terminal.junit import remove_junit, write_junit

    if 0 in (duration, options["timeout"]):
        raise InputError("--duration and --timeout must be longer than 0")
    # A setup may yet build the program.
    if setup is None and "{instance}" not in words[0] and shutil.which(words[0]) is None:
        raise InputError(f"{words[0]}: the command cannot be started: there is no such executable program")
    schedules = _schedules(options["schedules"]) or [Schedule("no-faults", [])]
    output = STDERR if options["as_json"] or len(schedules) > 1 else STDOUT
    plan = Plan(
        Command(words, output, restarts),
        None if setup is None else Command(ShellCommand("--setup", setup), output),
        duration,
        options["timeout"],
        until_caught_up,
        options["instances"],
        options["expect"] != "each",
        lambda instances, baseline: _cluster({**options, "instances": instances, "baseline": baseline}),
        lambda: remove_junit(options["junit"]),
    )
    with interruptible():
        outcomes = run_series(plan, schedules)
    verdict = application_output.print_results(outcomes, len(schedules) > 1, options["as_json"], options["verbose"])
    write_junit(options["junit"], "exec", lambda: application_output.junit_cases(outcomes))
    return EXIT_CODES[verdict]


@click.command(short_help="Run a cluster for your clients, and type faults into it.", epilog=_SCENARIO_LIST)
@_cluster_options
def cluster(**options: Any) -> int:
    """Keep a cluster running, show its leaders and ISRs, and take faults as you type them.

    \b
    fencepost cluster --topic orders:3 --port 9092
    > kill leader orders-0 for 5s

    `quit`, Ctrl-C or SIGTERM ends it, with the verdict about the clients. With --json, the first line has the address
    and the rest is the verdict.
    """
    import json

    from fencepost.harness.application.console import converse, refuse_crash
    from fencepost.harness.application.series import Outcome
    from fencepost.harness.cli.commands import application_output
    from fencepost.harness.real.system.signals import interruptible
    from fencepost.harness.terminal.junit import remove_junit, write_junit
    from fencepost.harness.terminal.progress import Progress
    from fencepost.harness.text.printer import Printer

    schedules, as_json = _schedules(options["schedules"]), options["as_json"]
    if "all" in options["schedules"]:
        schedules = [one for one in schedules if not (one.is_optional and SCENARIOS[one.name].kills)]
    instances = max([options["instances"], *(schedule.instances for schedule in schedules)])
    for schedule in schedules:
        refuse_crash(schedule.name)
    began = time.monotonic()
    with _cluster({**options, "instances": instances}) as live, interruptible(), contextlib.suppress(KeyboardInterrupt):
        live.inject(*(fault for schedule in schedules for fault in schedule.faults))
        remove_junit(options["junit"])
        servers = list(map(live.servers_of, range(instances)))
        if as_json:
            say(json.dumps({"bootstrap_servers": servers[0], "instances": servers}))
        else:
            say(*(f"KAFKA_BOOTSTRAP_SERVERS={one}" for one in servers), "Type a fault, `help` or `quit`.")
        converse(live, Printer(sys.stderr if as_json else None))
    with Progress() as progress:
        live.result(progress).store(live.store, "cluster", live.keeps_records)
    outcomes = [Outcome("cluster", live.result(), time.monotonic() - began)]
    verdict = application_output.print_results(outcomes, False, as_json, options["verbose"])
    write_junit(options["junit"], "cluster", lambda: application_output.junit_cases(outcomes))
    return EXIT_CODES[verdict]


def _cluster(options: dict[str, Any]) -> "LiveCluster":
    from fencepost.harness.application.live_cluster import LiveCluster
    from fencepost.harness.search.campaign import check_store

    if options["key"] is not None and not options["pipelines"]:
        raise InputError("--key: use it with --pipeline")
    if options["topic_config"] and not options["topics"]:
        raise InputError("--topic-config: it applies to the topics of --topic; give one, or use --broker-property")
    check_store(options["store"])
    same = (
        "topics",
        "seed",
        "mode",
        "brokers",
        "bugs",
        "instances",
        "pipelines",
        "allow",
        "store",
        "records",
        "host",
        "port",
        "advertised_host",
        "server_properties",
        "expect",
        "baseline",
        "verify",
        "input_ids",
        "output_ids",
    )
    seconds = {
        name: options[name] / 1_000_000 for name in ("recover_within", "timeout") if options.get(name) is not None
    }
    live = LiveCluster(
        **{name: options[name] for name in same if name in options},
        **seconds,
        key="key" if options["key"] is None else options["key"],
        properties=_pairs("--broker-property", options["properties"]),
        topic_config=_pairs("--topic-config", options["topic_config"]),
    )
    for remark in live.remarks:
        say(f"fencepost: {remark}", err=True)
    return live


def _pairs(option: str, texts: tuple[str, ...]) -> dict[str, str]:
    if not all("=" in text for text in texts):
        raise InputError(f"{option}: write NAME=VALUE")
    return {name.strip(): value.strip() for name, _, value in (text.partition("=") for text in texts)}


def _schedules(given: tuple[str, ...]) -> list[Schedule]:
    """Return the schedules that the options name. Raises InputError."""
    from fencepost.harness.schedules.schedule_file import own_fields, read_schedule
    from fencepost.harness.simulation.spec import check_faults
    from fencepost.histories.store import read_json
    from fencepost.histories.suggestions import did_you_mean

    schedules: list[Schedule] = []
    for text in given:
        names = list(SCENARIOS) if text == "all" else text.split(",")
        if all(name in SCENARIOS for name in names):
            schedules += [Schedule(name, [name], is_optional=text == "all") for name in names]
            continue
        if not Path(text).is_file():
            unknown = next(name for name in names if name not in SCENARIOS)
            raise InputError(
                f"--schedule {text}: there is no such scenario or file; "
                f"{did_you_mean(unknown, SCENARIOS, listed_by='fencepost exec --help')}"
            )
        data = read_json(Path(text))
        if own_fields(data):
            raise InputError(f"{text}: the application is the workload; take out {' and '.join(own_fields(data))}")
        check_faults(faults := read_schedule(data, text), text)
        schedules.append(Schedule(f"file-{Path(text).stem[:40]}", faults))
    return schedules
