"""The options that several commands share. Each is declared once, and means the same in every command."""

import contextlib
import os
import shlex
import sys
from collections.abc import Callable, Collection, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from fencepost.harness.cli import completion
from fencepost.harness.cli.single_option import SingleOption
from fencepost.harness.cli.values import FLAG, PATH, TIME, Choice, FileOrName, IntRange, Name, OpenChoice, Text
from fencepost.harness.options.given import DEFAULT_CLIENTS, DEFAULT_STORE
from fencepost.harness.runtime.text.plain import remark
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration

if TYPE_CHECKING:
    from fencepost.harness.runtime.pool import MakePool
    from fencepost.harness.spec.plugins.plugin import Plugin
    from fencepost.harness.tools.applications.deployment.security import Users


class Option:
    """The declaration of an option. As a decorator, it adds the option to a command.

    names: its flags, and perhaps its parameter's name, with spaces between them. Of several long flags, the help shows
        only the first.
    unset: what applies without it, if that is not a fixed value.
    settings: further arguments of `click.option`.
    """

    def __init__(self, names: str, kind: Any, meaning: str, unset: str = "", **settings: Any) -> None:
        self._names, self._kind, self._meaning, self._unset, self._settings = names, kind, meaning, unset, settings

    @property
    def name(self) -> str:
        """The name of the Python parameter that receives the option's value."""
        return self._names.split()[-1].removeprefix("--").replace("-", "_")

    def here(self, note: str = "", unset: str = "", **settings: Any) -> Option:
        """Return the option with one command's default, and with a note on what is special there."""
        return Option(self._names, self._kind, f"{self._meaning} {note}".strip(), unset, **self._settings | settings)

    def __call__[Command: Callable[..., Any]](self, command: Command) -> Command:
        settings = {"is_flag": True} if self._kind is FLAG else {"type": self._kind}
        text = f"{self._meaning}  [default: {self._unset}]" if self._unset else self._meaning
        settings |= {"help": text, "show_default": not self._unset, **self._settings}
        return click.option(*self._names.split(), cls=SingleOption, **settings)(command)


def declared[Command: Callable[..., Any]](*options: Option) -> Callable[[Command], Command]:
    """Return a decorator that adds these options, in this order."""

    def add(command: Command) -> Command:
        for option in reversed(options):
            command = option(command)
        return command

    return add


# --- the cluster ------------------------------------------------------------------------------------------------------

MODE = Option("--mode", Choice(["kraft", "zk", "migration"]), "Where the metadata is stored: KRaft or ZooKeeper.")
#: An application's clients cannot follow a migration.
STEADY_MODE = MODE.here(unset="the schedule's or your files', or kraft", type=Choice(["kraft", "zk"]))
BROKERS = Option("--brokers", IntRange(1, 3), "Number of brokers.", "from your files, or 3")
KAFKA_VERSION = Option(
    "--kafka-version",
    Text("VERSION"),
    "The release of Kafka: 3.9, 4.0, 4.1, 4.2, 4.3 or 4.4.",
    "4.0 or 4.4; on ZooKeeper 3.9",
)
QUORUM = (
    Option("--controllers", IntRange(1, 3), "Number of KRaft controllers, 1 to 7.", "3"),
    Option("--zookeepers", IntRange(1, 3), "Number of ZooKeeper servers, 1 to 7.", "3"),
    Option("--combined", FLAG, "Make each controller a broker too."),
)
BROKER_SETTINGS = (
    Option(
        "--cluster-file",
        PATH,
        "Read the cluster from this file or folder, such as server.properties or files of Compose, Kubernetes, Helm "
        "or Terraform. Repeat the option to combine files, or give - to read standard input.",
        multiple=True,
    ),
    Option("--server-properties", PATH, "A server.properties file, or a folder of them; repeatable.", multiple=True),
    Option("--env-file", PATH, "A Kafka container's environment: lines such as KAFKA_NODE_ID=1.", multiple=True),
    Option(
        "--broker-property",
        Text("NAME=VALUE"),
        "Set a property of all brokers. It overrides your files.",
        multiple=True,
    ),
    Option(
        "--topic-config",
        Name("name=value", completion.topic_properties, "min.insync.replicas=2"),
        "Set a property of the topics that Fencepost creates.",
        multiple=True,
    ),
)
ZOOKEEPER_PROPERTIES = Option("--zookeeper-properties", PATH, "A zookeeper.properties (zoo.cfg) file.")
BUG = Option(
    "--bug bugs",
    Name("id", completion.bug_ids, "KAFKA-1211"),
    "Switch on a known bug of the cluster (see `fencepost bugs`). `none` removes a stored run's bug or change.",
    multiple=True,
)
REAL_KAFKA = (
    Option(
        "--real-kafka",
        FLAG,
        "Run whole, unmodified Kafka in virtual time in place of the model. It needs JDK 25, and seconds for a run.",
    ),
    Option(
        "--rate", IntRange(0, 10), "With --real-kafka: writes of various sizes per second, beside the others.", "10"
    ),
    Option("--kafka-home", PATH, "With --real-kafka: use this distribution or built source tree.", "KAFKA_HOME"),
    Option("--upgrade-to", Text("VERSION"), "With --real-kafka: upgrade the running cluster to this release."),
)
MODEL = (
    Option(
        "--as-released",
        FLAG,
        "Enable the release's known bugs (flaws), as far as Fencepost simulates them. Settings are not changed.",
    ),
    Option(
        "--repaired",
        FLAG,
        "Simulate the release with its known flaws fixed. This is the default, except for `run` with a written "
        "schedule and a named release.",
    ),
)


def _users(context: click.Context, parameter: click.Parameter, texts: tuple[str, ...]) -> Users | tuple[()]:
    if not texts or context.resilient_parsing:
        return ()
    from fencepost.harness.tools.applications.deployment.security import read_users

    return read_users(texts)


USER = Option(
    "--user users",
    click.UNPROCESSED,
    "Make clients log in with SASL PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512; repeatable. NAME alone takes the password "
    "from FENCEPOST_PASSWORD_NAME, or from FENCEPOST_PASSWORD.",
    metavar="NAME[:PASSWORD]",
    multiple=True,
    callback=_users,
)
BOOTSTRAP_SERVER = Option("--bootstrap-server", Text("HOST:PORT,..."), "Use this running cluster.")
COMMAND_CONFIG = Option("--command-config", PATH, "With --bootstrap-server: TLS and SASL, as for Kafka's own tools.")

# --- the clients ------------------------------------------------------------------------------------------------------

CLIENTS = Option("--clients", IntRange(1, 6), "Number of clients.", default=DEFAULT_CLIENTS)
_WORKLOADS = ("plain", "transactions", "share", "tiered")
_DEFAULT_WORKLOAD = (
    "transactions with a transactional.id and in a third of the generated KRaft clusters, otherwise plain"
)
WORKLOAD = Option(
    "--workload workload_kind",
    Choice(_WORKLOADS),
    "What the clients do. `transactions` adds transactions and an exactly-once pipeline, `share` share groups, "
    "`tiered` tiered storage.",
    _DEFAULT_WORKLOAD,
)
SIMULATED_WORKLOAD = WORKLOAD.here(
    "A JSON file of operations, or the name of a plugin's workload, replaces them all.",
    _DEFAULT_WORKLOAD,
    type=OpenChoice(_WORKLOADS),
    metavar="|".join([*_WORKLOADS, "FILE", "NAME"]),
)
CLIENT_SETTINGS = (
    Option("--producer-properties", PATH, "Producer properties (Java or librdkafka), or Spring's application file."),
    Option(
        "--producer-property",
        Text("NAME=VALUE"),
        "Set a property of the producers, such as transactional.id=app.",
        multiple=True,
    ),
    Option("--consumer-properties", PATH, "Consumer properties, in the same formats."),
    Option(
        "--consumer-property",
        Text("NAME=VALUE"),
        "Set a property of the consumers, such as group.protocol=consumer or offsets.storage=zookeeper.",
        multiple=True,
    ),
    Option(
        "--client-library",
        Choice(["java", "librdkafka"]),
        "The library whose property names and defaults the client files use.",
        "librdkafka if a file has a property that only librdkafka knows, otherwise java",
    ),
    Option("--spring-profile", Text("NAME"), "An active Spring profile.", "spring.profiles.active", multiple=True),
)

# --- the faults -------------------------------------------------------------------------------------------------------

SEED = Option("--seed", IntRange(0, 7), "The seed of Fencepost's random choices.", "1, or the seed of a stored run")
DURATION = Option("--duration", TIME, "How long the clients work and faults are injected. A recovery period follows.")
FAULTS = Option(
    "--faults",
    Name("kinds", completion.fault_kinds, "kill,pause", many=True),
    "The kinds of fault to generate (see `fencepost faults`), or families such as crash. all,-disk excludes one.",
    default="all",
    metavar="all|core|KIND,...",
)
FAULT = Option(
    "--fault",
    Text("LINE"),
    "Inject this fault instead of random ones; repeatable. A line is KIND NODES, then any of: from NODES, "
    "to NODES, by AMOUNT, at TIME, for TIME, every TIME. See `fencepost faults`.",
    multiple=True,
)
SCHEDULE = Option(
    "--schedule",
    FileOrName(completion.schedules),
    "The faults to inject: a scenario (see `fencepost faults scenarios`), a JSON file, or a stored run.",
    metavar="SCENARIO|FILE|RUN_DIR",
)

# --- searches ---------------------------------------------------------------------------------------------------------


def _or_all_cpus(_context: click.Context, _option: click.Parameter, jobs: int | None) -> int:
    from fencepost.harness.runtime.pool import available_cpus

    return jobs or available_cpus()


JOBS = Option("--jobs", IntRange(1, 4), "Number of processes.", "one for each CPU", callback=_or_all_cpus)
DASK = Option("--dask", Text("ADDRESS|local"), "Run on this Dask scheduler. `local` starts --jobs workers on loopback.")
RUNS = Option("--runs", IntRange(1, 60), "Run N times, each with a different seed.")
FIRST_SEED = Option("--seed first", IntRange(0, 7), "The seed of the first run.", default=0)
UNTIL_FAILURE = Option("--until-failure", FLAG, "Stop at the first failing seed.")
TIME_LIMIT = Option(
    "--time-limit", TIME, "Stop starting new runs after this wall-clock time. Shrinking may take longer."
)
BRANCHES = Option(
    "--branches", IntRange(0, 16), "Repeat each run N times, each with one more fault at a step of a failover."
)
KEEP = Option("--keep", Choice(["failures", "all"]), "Which runs to store.", default="failures")
SHRINK = Option(
    "--shrink/--no-shrink shrinks",
    FLAG,
    "Reduce the first failure of each rule to the faults that cause it.",
    default=True,
)
BUDGET = Option("--budget", TIME, "Wall-clock limit for shrinking one failure. Whole Kafka gets 10m.", default="1m")
RESUME = Option("--resume", FLAG, "Continue an interrupted test. Give the same options and store as before.")


@contextlib.contextmanager
def pools(dask: str | None, jobs: int) -> Iterator[MakePool]:
    """Yield the factory of worker pools for the value of `--dask`. Raises InputError if the cluster cannot be used.

    In the block, SIGTERM and SIGHUP act as Ctrl-C, so a CI job that is cancelled still gets its results.
    """
    from fencepost.harness.results.runs.fingerprint import code_version
    from fencepost.harness.runtime.pool import Pool
    from fencepost.harness.runtime.signals import interruptible

    with interruptible():
        if dask is None:
            yield Pool
            return
        from fencepost.harness.runtime.dask_cluster import DaskCluster

        with DaskCluster.connect(dask, jobs, code_version, remark) as cluster:
            yield cluster.pool


# --- the verdict ------------------------------------------------------------------------------------------------------


def _checked_junit(context: click.Context, _: click.Parameter, path: Path | None) -> Path | None:
    if path is not None and not context.resilient_parsing:
        from fencepost.harness.results.terminal.junit import check_junit

        check_junit(path)
    return path


def _plugins(context: click.Context, _: click.Parameter, paths: tuple[Path, ...]) -> tuple[Plugin, ...]:
    if not paths or context.resilient_parsing:
        return ()
    from fencepost.harness.results.runs.rule_files import rules_of
    from fencepost.harness.simulation.plugin_use import check_plugins, private_notes
    from fencepost.harness.spec.plugins.plugin import load_plugins

    plugins = load_plugins(paths, "--plugin")
    rules_of(plugins, "--plugin")  # only to raise InputError
    check_plugins(plugins, ())
    remark(*private_notes(plugins))
    return plugins


PLUGIN = Option(
    "--plugin plugins",
    PATH,
    "Execute this Python file, which defines your rules, model changes, faults or workloads; repeatable.",
    metavar="FILE",
    multiple=True,
    callback=_plugins,
)
KAFKA_CODE = (
    Option(
        "--kafka-code",
        Text("VERSION|PATH"),
        "Let Kafka's own classes decide in place of the model: those of a release, a distribution, a built "
        "source tree, or a jar or folder that goes before the baseline's. Repeat it for several, the first one first. "
        "Needs JDK 25.",
        multiple=True,
        callback=lambda _context, _option, paths: os.pathsep.join(dict.fromkeys(paths)) if paths else None,
    ),
    Option(
        "--kafka-parts",
        Text("PARTS"),
        "What --kafka-code replaces: all, or some of controller,coordinator,raft.",
        "each part that a patch changes, or else the controller",
    ),
    Option("--kafka-baseline", Text("VERSION|PATH"), "The build without your patch.", "the run's Kafka version"),
    Option(
        "--exclude-class",
        Text("PATTERN"),
        "Allow VALID although the changed code of this class or method never ran, such as QuorumController, 'kafka.*' "
        "or ClusterControlManager.replay; repeatable.",
        multiple=True,
    ),
    Option("--refactoring", FLAG, "The patch must behave as its baseline does. Otherwise VALID needs a difference."),
)
KAFKA_COVERAGE = Option(
    "--kafka-coverage", PATH, "Write JaCoCo's data and HTML on Kafka's code into this folder.", metavar="DIR"
)
#: The manual of 0.9.0 shows the second flag.
STRICT = Option("--strict --no-excuses no_excuses", FLAG, "Also fail on losses that Kafka does not promise to prevent.")
STORE = Option("--store", PATH, "Directory for stored runs.", default=DEFAULT_STORE)
#: The command must call `remove_junit` once it has accepted all arguments.
JUNIT = Option("--junit", PATH, "Also write the verdicts as JUnit XML.", metavar="FILE", callback=_checked_junit)
VERBOSE = Option("--verbose", FLAG, "Print every note, violation, loss by design, generated setting and skipped fault.")
JSON = Option("--json as_json", FLAG, "Print JSON instead of text.")
VERDICT = (STRICT, STORE, JUNIT, VERBOSE, JSON)

# --- stored runs and histories ----------------------------------------------------------------------------------------

RUN_DIR = click.argument("run_dir", metavar="[RUN_DIR]", type=FileOrName(completion.run_directories), required=False)
STORE_OF_RUN = STORE.here("Without RUN_DIR, its latest run is used.")
KAFKA_HOME_OF_RUN = Option(
    "--kafka-home", PATH, "For a run of whole Kafka in virtual time: its distribution or source tree.", "KAFKA_HOME"
)
HISTORY_FORMAT = (
    Option("--format", Name("name", completion.formats, "edn"), "The history's format.", "detected"),
    Option("--field", Text("THEIRS=OURS"), "Rename a field (Payload=value) or ignore it (Id=ignore).", multiple=True),
    Option("--function", Text("THEIRS=OURS"), "Rename a function (save=write) or ignore it.", multiple=True),
)


def chosen_run(given: Path | None, store: Path) -> Path:
    """Return the given run, or else the store's latest, whose name is printed on stderr. Raises InputError."""
    from fencepost.harness.results.runs.store import latest_run

    if given is None:
        remark(f"the latest run is {(given := latest_run(store))}")
    return given


@contextlib.contextmanager
def memory_error_as_input_error(history: Path) -> Iterator[None]:
    """Turn a MemoryError into an InputError that says the history is too large."""
    try:
        yield
    except MemoryError as error:
        error.__traceback__ = None  # the traceback's frames keep the history in memory
        raise InputError(f"{history}: too large for the memory that the system allows this process") from None


# --- what the user typed ----------------------------------------------------------------------------------------------


def typed_parameters(names: Collection[str]) -> list[click.Parameter]:
    """Return which of the named options the user has typed for the current command."""
    context = click.get_current_context(silent=True)
    if context is None:
        return []
    named = (option for option in context.command.params if option.name in names)
    return [option for option in named if context.get_parameter_source(str(option.name)) is ParameterSource.COMMANDLINE]


def refuse(names: Collection[str], why: str) -> None:
    """Raise InputError if the user has given one of the named options."""
    if option := next(iter(typed_parameters(names)), None):
        is_off = option.secondary_opts and not click.get_current_context().params[str(option.name)]
        raise InputError(f"{(option.secondary_opts if is_off else option.opts)[0]}: {why}")


def typed_options(names: Collection[str]) -> str:
    """Return those of the named options that the current command was given, each with a leading space."""
    words: list[str] = []
    for option in typed_parameters(names):
        value = click.get_current_context().params[str(option.name)]
        if option.name == PLUGIN.name:
            value = tuple(plugin.file for plugin in value)
        for item in value if isinstance(value, tuple) else [value]:
            text = duration(item).replace(" ", "") if option.type is TIME else str(item)
            words += [option.opts[0]] if item is True else [option.opts[0], text]
    return "".join(f" {shlex.quote(word)}" for word in words)


def typed_command() -> str:
    """Return the current command as the user gave it, without the secrets that its options have."""
    words, context = sys.argv[1:], click.get_current_context(silent=True)
    if context and context.params.get("client_property"):
        from fencepost.harness.tools.applications.client.driver import secrets_in

        for name, _, value in (text.partition("=") for text in context.params["client_property"]):
            if secrets_in({name: value}):
                words = [word.replace(f"{name}={value}", f"{name}=***") for word in words]
    if context and (url := context.params.get("schema_registry")):
        from fencepost.harness.tools.applications.deployment.addresses import shown_url

        words = [word.replace(url, shown_url(url)) for word in words]
    if users := context and context.params.get(USER.name):
        words = users.hidden_in(words)
    if context and context.command.name in ("exec", "cluster", "client"):
        from fencepost.harness.cli.typed_secrets import without_typed_secrets

        words = without_typed_secrets(words, context.params.get("words") or ())
    return shlex.join(["fencepost", *words])


# --- simulated runs ---------------------------------------------------------------------------------------------------

#: What `run`, `campaign` and `advise` have in common.
SIMULATED_CLUSTER = (
    MODE.here("`migration` moves it from ZooKeeper to KRaft during the run.", "the schedule's, or kraft"),
    KAFKA_VERSION.here(unset="your files'; else 4.0 or 4.4, and on ZooKeeper 3.9"),
    *(servers.here(unset="3; 4 or 5 in some seeds that choose the brokers") for servers in QUORUM[:2]),
    *QUORUM[2:],
    BROKERS.here(unset="3 to 6, chosen by the seed; 3 with a schedule or any option that describes the cluster"),
    CLIENTS.here(unset=str(DEFAULT_CLIENTS), default=None),
    Option(
        "--profile",
        Choice(["campaign", "kafka-timeouts", "kafka-defaults"]),
        "campaign: timeouts are a tenth of Kafka's. kafka-timeouts: the same cluster with Kafka's own timeouts. "
        "kafka-defaults: all of Kafka's defaults, so topics have one replica.",
        "campaign; with cluster files, their settings, and without written faults a tenth of their times",
    ),
    *BROKER_SETTINGS,
    ZOOKEEPER_PROPERTIES,
    *CLIENT_SETTINGS,
)
#: What `plan_run` reads.
SIMULATED_RUN = (
    DURATION.here(unset="15s; 30s with a schedule, for a migration, and with Kafka's own timeouts"),
    FAULTS.here(
        "A family (crash, pause, partition, delay) selects all its kinds, and an invariant (such as epoch-fencing) "
        "the kinds that test it. `general` leaves out the hand-written sequences. `beyond` generates faults that no "
        "cluster survives, and checks the rules that must still hold. `none` generates no fault.",
        metavar="all|general|core|beyond|KIND,...",
    ),
    FAULT,
    SCHEDULE.here("It may be a bug's id."),
    Option("--assume", Choice(["all-input-read"]), "Let a procedure pass with untested input.", multiple=True),
    BUG,
    *REAL_KAFKA,
    *MODEL,
    SIMULATED_WORKLOAD,
    Option(
        "--transaction-version",
        Choice(["1", "2"]),
        "The brokers' transaction protocol. It implies --workload transactions.",
        "2; 1 with ZooKeeper and with files of Kafka 3",
    ),
    *SIMULATED_CLUSTER,
    PLUGIN,
    *KAFKA_CODE,
    KAFKA_COVERAGE,
    *VERDICT,
)
