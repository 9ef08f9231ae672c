"""`fencepost exec`: test your own application against a simulated cluster. `cluster` and `client` share its options.

The options become an `ApplicationPlan`, which can perform runs. `run_plan` chooses how many: one for each schedule of
faults, a campaign of many seeds, or a sweep, which fails each request in each way. A plan `is_exact` in virtual time,
where runs repeat exactly.
"""

import sys
import textwrap
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import click

from fencepost.checkers.kafka.application.rules import ALLOWANCES
from fencepost.harness.cli import completion
from fencepost.harness.cli import options as shared
from fencepost.harness.cli.commands.application.arguments import read_deployment
from fencepost.harness.cli.commands.application.kind import (
    is_campaign,
    is_sweep,
    refuse_misplaced_schedule,
    with_quick_settled,
)
from fencepost.harness.cli.commands.application.options import ApplicationOptions, ExecOptions
from fencepost.harness.cli.help import GroupedCommand
from fencepost.harness.cli.options import (
    Option,
    declared,
    refuse,
    typed_parameters,
)
from fencepost.harness.cli.values import FLAG, PATH, TIME, Choice, IntRange, Name, Text
from fencepost.harness.options.given import reads
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, Schedule
from fencepost.histories.errors import InputError

if TYPE_CHECKING:
    from fencepost.harness.cli.commands.application.campaign import Extras
    from fencepost.harness.cli.commands.application.flow import CaseKind
    from fencepost.harness.tools.applications.deployment.config_file import ConfigFile
    from fencepost.harness.tools.applications.deployment.description import Deployment
    from fencepost.harness.tools.applications.running.plan import ApplicationPlan

CLUSTER = (
    Option("--topic topics", Text("NAME[:PARTITIONS[:REPLICAS]]"), "Create this topic first.", multiple=True),
    shared.SCHEDULE.here(
        "`all` runs every application scenario. zombie:billing targets only the billing service or group.",
        type=Name("name", lambda context: [*SCENARIOS, "all", *completion.schedules(context)], "lost-ack"),
        multiple=True,
    ),
    Option(
        "--pipeline pipelines",
        Text("INPUT:OUTPUT"),
        "Check that each INPUT record produces exactly one OUTPUT record with the same id. Separate several topics "
        "with commas. Leave a side empty when you use --input-ids, --output-ids or an HTTP feed.",
        multiple=True,
    ),
    Option(
        "--key",
        Text("[TOPIC=]PLACE"),
        "With --pipeline: the field whose id links an input to its output. It is key, value, header:NAME, "
        "json:FIELD, avro:FIELD or protobuf:FIELD.",
        "key",
        multiple=True,
    ),
    Option(
        "--schema-registry",
        Text("URL"),
        "Use this schema registry. Your program finds it in FENCEPOST_SCHEMA_REGISTRY_URL.",
        "a built-in one",
    ),
    Option("--schema-registry-port", IntRange(0, 8081), "The port of the built-in registry.", "a free one"),
    Option(
        "--dead-letters",
        Text("TOPIC"),
        "The pipeline's dead-letter topic. Records sent there do not count as lost.",
        multiple=True,
    ),
    Option("--allow", Text("WHAT[:TOPIC]"), f"Tolerate these anomalies: {', '.join(ALLOWANCES)}.", multiple=True),
    Option(
        "--recover-within",
        TIME,
        "The recovery timeout: how long clients may take to work again after the faults have ended.",
        "from the clients' timeouts",
    ),
    Option("--instances", IntRange(1, 2), "Number of application instances. Some scenarios use 2.", default=1),
    shared.SEED.here(
        "With seed 1, a scenario hits the first commit or write, and with others a later one. Further runs use the "
        "following seeds.",
        default=1,
    ),
    shared.STEADY_MODE,
    shared.KAFKA_VERSION.here(
        "With --real-kafka: any from 2.4 on, from Maven Central.",
        "your files', or 4.1; with --real-kafka 4.4.0; on ZooKeeper 3.9",
    ),
    *shared.QUORUM,
    shared.BROKERS,
    Option(
        "--first-broker-id",
        IntRange(0, 0),
        "The id of the first broker. The others are numbered consecutively.",
        default=1,
    ),
    *shared.BROKER_SETTINGS,
    shared.BUG,
    Option("--tls", FLAG, "Make clients use TLS. They must trust the file in FENCEPOST_CA_FILE."),
    Option("--client-certs", FLAG, "Use TLS, and require the client certificate in FENCEPOST_CLIENT_CERT_FILE."),
    shared.USER,
    Option("--oauth", FLAG, "Require a login, and accept OAUTHBEARER tokens from FENCEPOST_TOKEN_URL."),
    Option("--token-lifetime", TIME, "The lifetime of OAuth tokens.", "1h; 1m in a sweep's token expiry cases"),
    Option(
        "--host", Text("HOST"), "The address to listen on. Without --user, anyone may connect.", default="127.0.0.1"
    ),
    Option("--advertised-host", Text("HOST"), "The address that clients are given.", "--host"),
    Option(
        "--port",
        IntRange(0, 9092),
        "The port of the first broker. The other brokers, and further instances of your program, use the following "
        "ports.",
        "free ones",
        default=0,
    ),
    Option("--records/--no-records", FLAG, "Store what the clients sent, for `replay` and `debug`.", default=True),
    *shared.VERDICT,
)
ACCEPT = Option(
    "--accept",
    Text("ID"),
    "Do not count the runs that fail only because of this known bug of a client library.",
    multiple=True,
)
CAMPAIGN = (
    Option(
        "--skip-waits/--no-skip-waits",
        FLAG,
        "Fast-forward the clock whenever all programs are asleep, so that timeouts pass quickly. Requires Linux.",
    ),
    Option(
        "--virtual-time",
        FLAG,
        "Run a Python program that uses asyncio inside the simulation, or a Java program beside whole Kafka. Timeouts "
        "take no real time, and failures are reproducible.",
    ),
    shared.RUNS.here(help="Run N times with random faults, after one run without faults."),
    shared.FAULTS.here("`all` selects those that Kafka survives without loss."),
    shared.JOBS.here(
        "Real-time runs mostly wait, so this may exceed the CPU count. Parallel runs must not share files.",
        "1; in a sweep of exec, as many as fit; with --virtual-time, one for each CPU",
        callback=None,
    ),
    shared.DASK.here("It needs --virtual-time, and the application on each worker."),
    shared.UNTIL_FAILURE,
    shared.TIME_LIMIT.here("A sweep also stops its running cases."),
    *(shared.KEEP, shared.RESUME, shared.SHRINK),
    shared.BUDGET.here("This includes reruns. Runs in progress are allowed to finish.", default="5m"),
)
campaign_options = declared(*CAMPAIGN)
REAL_KAFKA = (
    Option("--real-kafka", FLAG, "Use real brokers, which each run starts on this machine. They need Linux and Java."),
    Option(
        "--kafka-home",
        PATH,
        "Start the real brokers from this unpacked distribution or built source tree.",
        "KAFKA_HOME",
    ),
)
SCENARIO_LIST = "\b\nScenarios:\n" + "\n".join(
    textwrap.fill(f"{name:<22}{scenario.description}", 76, initial_indent="  ", subsequent_indent=" " * 24)
    for name, scenario in SCENARIOS.items()
)


@click.command(
    name="exec",
    cls=GroupedCommand,
    first=("init", "quick", "sweep", "schedule", "runs"),
    short_help="Run your application against a failing cluster, and check it.",
    epilog=SCENARIO_LIST,
    context_settings={"allow_interspersed_args": False},
)
@click.argument("words", metavar="[-- COMMAND...]", nargs=-1, type=click.UNPROCESSED)
@Option(
    "--config",
    PATH,
    "Read services and options from this file.",
    "fencepost.toml, if there is no command",
    metavar="FILE",
)
@Option(
    "--init",
    FLAG,
    "Draft fencepost.toml by running your service without faults, or by reading your Compose file.",
)
@Option("--compose-file", PATH, "With --init: read this file; a later one overrides it.", multiple=True, metavar="FILE")
@Option("--service", Text("NAME"), "With --init: test only this Compose service and its dependencies.", multiple=True)
@Option(
    "--update",
    FLAG,
    "With --init: add what is missing to a file that --init wrote earlier. Without this option, those lines are "
    "only printed.",
)
@Option("--sample", Text("JSON|FILE"), "With --init: a record or a request that the service accepts.")
@Option("--producer", Text("COMMAND"), "With --init: run this producer, and use its records as the input.")
@Option(
    "--allow-address",
    Text("HOST:PORT|PATH|all"),
    "With --init: let the services connect to this server outside the run.",
    multiple=True,
)
@Option(
    "--url", Text("PATH|URL"), "With --init: send the sample to this endpoint, such as /orders on the service's {port}."
)
@declared(*CLUSTER)
@Option(
    "--setup", Text("COMMAND"), "Run this shell command before each run, without faults, for example to write input."
)
@Option(
    "--expect",
    Choice(["each", "baseline", "final"]),
    "With --pipeline: `each` requires one output per input. `baseline` requires the same outputs as a run "
    "without faults, and `final` the same last value for each key.",
    default="each",
)
@Option(
    "--effects",
    Text("PLACE=HOW"),
    "Say how to check a table, topic or file that the service writes, as in table:audit=optional. HOW is "
    "required, optional, ignored or dead-letters.",
    multiple=True,
)
@Option(
    "--effects-per-input",
    Text("PLACE=N"),
    "Require N rows or records per input in this output, as in table:shipments=1. For a filter, use 0-1.",
    multiple=True,
)
@Option(
    "--output-ids",
    Text("COMMAND"),
    "For output outside Kafka (--pipeline INPUT:): a command that prints the processed ids, one per line.",
)
@Option(
    "--input-ids",
    Text("COMMAND"),
    "For input outside Kafka (--pipeline :OUTPUT): a command that prints the ids to be sent, one per line.",
)
@Option(
    "--verify",
    Text("COMMAND"),
    "Run this command after recovery, while the cluster is still up. If it fails, the run is INVALID.",
)
@Option("--until-caught-up", FLAG, "For services: send SIGTERM when the faults have ended and the work is done.")
@shared.DURATION.here("The command then gets SIGTERM.", "until the command ends")
@Option("--timeout", TIME, "A command fails if it runs for longer, unless --duration stops it.", default="10m")
@Option("--restarts", IntRange(0, 3), "Restart a failed instance up to N times, as a supervisor would.", default=0)
@Option("--grace-period", TIME, "The time between SIGTERM and SIGKILL.", default="30s")
@Option(
    "--feed feeds",
    Text("TOPIC:N/s"),
    "Write input records at this rate, and stop the service when it has caught up. The feed lasts for "
    "--duration, or else until the service has recovered from the faults.",
    multiple=True,
)
@Option(
    "--quick",
    FLAG,
    "Try the likeliest errors, crashes and poison pills, without waiting for timeouts. Use it on every push.",
)
@Option(
    "--sweep",
    FLAG,
    "Test every error path: make each request fail in each possible way, one run per case. Use it nightly.",
)
@Option(
    "--case cases", Text("NAME"), "Sweep only these cases: a name, a part of it, or a pattern with *.", multiple=True
)
@Option(
    "--never",
    Text("INPUT[:TOPIC]"),
    "Skip a kind of input that your topic never contains, such as tombstone, no-key, aborted or new-partition.",
    multiple=True,
)
@ACCEPT
@declared(*REAL_KAFKA)
@campaign_options
@reads(ExecOptions)
def exec_command(options: ExecOptions) -> int:
    """Start a cluster, run a command against it, inject faults, and check what the command wrote.

    \b
    fencepost exec --init -- python app.py
    fencepost exec --quick
    fencepost exec --sweep --jobs 4
    fencepost exec --topic orders:3 --schedule lost-ack -- python app.py
    fencepost exec --schedule all --pipeline orders:invoices -- java -jar app.jar
    fencepost exec --runs 50 --jobs 4 --pipeline orders:invoices -- ./app
    fencepost exec --runs 500 --virtual-time -- python app.py

    Without a command, exec reads fencepost.toml. Its keys have the same names as these options, which override them.

    Your program receives KAFKA_BOOTSTRAP_SERVERS, FENCEPOST_INSTANCE, and a directory for its files in
    FENCEPOST_RUN_DIR. Its arguments can use the placeholders {bootstrap}, {instance} and {run_dir}.

    Each --schedule gets its own run, and `all` selects every scenario that applies. With several scenarios, your
    program's output is shown only after a failure or with --verbose. Without a schedule, --runs injects random faults.
    A test suite can inject its own faults over HTTP, at FENCEPOST_CONTROL_URL.
    """
    from fencepost.harness.cli.commands.application.config_file import file_of, options_in

    if options.init:
        return _init(options)
    refuse(["compose_file", "service"], "use it with --init")
    refuse(["update", "allow_address"], "use it with --init")
    refuse(["sample", "url", "producer"], "use it with --init; a test takes its input from a [feed.NAME] in the file")
    if (file := file_of(options.config, bool(options.words))) is not None:
        options = replace(options, **options_in(file))
    options = with_quick_settled(
        options, bool(typed_parameters(["skip_waits"]) or (file and "skip-waits" in file.settings))
    )
    if not (options.schedule or is_campaign(options)):
        refuse_misplaced_schedule(options.words)
    plan, schedules = plan_of(options, file)
    return run_plan(plan, replace(options, schedules=schedules))


def _init(options: ExecOptions) -> int:
    from fencepost.harness.cli.commands.application.init import initialise

    refuse(
        ["schedule", "quick", "sweep", "cases", "runs", "time_limit", "junit"],
        "--init injects no fault and gives no verdict; leave it out",
    )
    refuse([option.name for option in REAL_KAFKA], "--init watches the simulated cluster; leave it out")
    return initialise(options, lambda merged, file: plan_of(merged, file)[0])


def plan_of(options: ExecOptions, file: ConfigFile | None) -> tuple[ApplicationPlan, list[Schedule]]:
    """Return the plan and the schedules that the options of `exec` describe. Raises InputError."""
    from fencepost.harness.tools.applications.processes.output_tail import STDERR, STDOUT
    from fencepost.harness.tools.applications.running import real_time
    from fencepost.harness.tools.applications.running.plan import ApplicationPlan
    from fencepost.harness.tools.applications.sweep.input_cases import read_never

    if 0 in (options.duration, options.timeout):
        raise InputError("--duration and --timeout must be longer than 0")
    schedules, deployment = read_deployment(options, file)
    if deployment.setup is None:  # a setup may yet build the programs
        _require_programs(deployment)
    # The program's own output goes to stdout only in a single run with a verdict in text.
    output = STDERR if options.as_json or schedules[1:] or is_campaign(options) else STDOUT
    # Before --init has found the topics, the empty name stands for all.
    named = (text.strip().partition(":")[2] for listed in options.never for text in listed.split(","))
    never = frozenset(read_never(options.never, named if options.init else deployment.fed))
    compose_topics = file.compose_topics if file and options.topics == tuple(file.settings.get("topic", ())) else ()
    plan = ApplicationPlan(
        deployment, real_time.perform, output, draw_from=options.faults, never=never, compose_topics=compose_topics
    )
    return plan, schedules


def _require_programs(deployment: Deployment) -> None:
    users = deployment.cluster.users
    for service in deployment.services:
        program = service.command.words_with({})[0]
        if "{" not in program and service.command.find(program) is None:
            # It may be a whole command line in quotes.
            name = users.hidden_in([program])[0] if users.names else program
            where = f"service {service.name}: " if service.name else ""
            raise InputError(f"{where}{name}: the command cannot be started: there is no such executable program")


def run_plan(plan: ApplicationPlan, options: ApplicationOptions, extras: Extras | None = None) -> int:
    """Run each schedule once, or a campaign. Print the verdict, write --junit, and return the exit code."""
    from fencepost.harness.cli.commands.application.clock import on_its_clock, suggesting_skips
    from fencepost.harness.cli.commands.application.flow import run_and_print
    from fencepost.harness.runtime.signals import interruptible
    from fencepost.harness.tools.applications.dependencies.prepared import preparing_once

    if options.real_kafka:
        from fencepost.harness.cli.commands.application.real import on_real_kafka

        plan = on_real_kafka(plan, options)
    else:
        refuse(["kafka_home"], "use it with --real-kafka")
        if options.kafka_home:
            remark("the file's kafka-home needs --real-kafka; this run is simulated")
        plan = on_its_clock(plan, options, sys.argv[1:])
    if not plan.is_exact:
        refuse(["dask"], "use it with --virtual-time")
    # `replay` and `shrink` parse a stored command line only to get its plan. They pass a function that takes it.
    if (instead := click.get_current_context().obj) is not None:
        return int(instead(plan))
    with interruptible(), suggesting_skips(plan, options), preparing_once():
        return run_and_print(_kind_of_cases(plan, options, extras))


def _kind_of_cases(plan: ApplicationPlan, options: ApplicationOptions, extras: Extras | None) -> CaseKind[Any, Any]:
    """Return the sweep, the seeds or the scenarios that the options ask for. Raises InputError."""
    from fencepost.harness.cli.commands.application.campaign import Extras, SeedKind
    from fencepost.harness.cli.commands.application.scenarios import ScenarioKind
    from fencepost.harness.tools.applications.running.series import NO_FAULTS

    if is_sweep(options):
        from fencepost.harness.cli.commands.application.sweep import SweepKind

        return SweepKind(plan, options)
    if not plan.deployment.has_undeclared_input:
        refuse(["never"], "use it with --sweep or --quick")
    if is_campaign(options):
        return SeedKind(plan, options.schedules, options, extras or Extras())
    # A failure in virtual time is shrunk without a campaign too.
    of_exact_runs = ("virtual_time", "shrinks", "budget") if plan.is_exact else ()
    allowed = ("skip_waits", "jobs", "resume", "until_failure", *of_exact_runs)
    refuse([option.name for option in CAMPAIGN if option.name not in allowed], "use it with --runs")
    return ScenarioKind(plan, options.schedules or [Schedule(NO_FAULTS, [])], options)
