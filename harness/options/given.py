"""The values of a command's options, as one frozen object. `options` declares their flags and their help.

A field has the name of its option's parameter, and times are microseconds. A field's default applies if the option has
no value, or if the command does not offer it. These classes have the fields that shared code reads. A command adds its
own in a subclass.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Self, dataclass_transform

from fencepost.histories.modes import Mode

if TYPE_CHECKING:
    from fencepost.harness.spec.plugins.plugin import Plugin

DEFAULT_STORE = Path("store")
DEFAULT_CLIENTS = 6
DEFAULT_SEED = 1
#: With this value, `--bug` takes the bugs and changes out of a stored run.
NO_BUG = "none"
#: With this value, `--faults` generates none.
NO_FAULTS = "none"
#: Why `--faults` is refused if the faults are given.
BESIDE_SCHEDULE = "cannot be used with --schedule or --fault, which list all faults; use one of them"


@dataclass_transform(frozen_default=True, kw_only_default=True)
class Options:
    """The base class for the option values of a command.

    Each subclass is a frozen dataclass. It has no `repr`, because an option may hold a secret.
    """

    def __init_subclass__(cls) -> None:
        dataclass(frozen=True, kw_only=True, repr=False, eq=False)(cls)

    @classmethod
    def of(cls, parameters: dict[str, Any]) -> Self:
        """Return the object for what click has parsed."""
        return cls(**{name: value for name, value in parameters.items() if value is not None})


def reads[Own: Options](kind: type[Own]) -> Callable[[Callable[[Own], int]], Callable[..., int]]:
    """Return the innermost decorator of a command, which passes it all its options as one object."""

    def decorate(command: Callable[[Own], int]) -> Callable[..., int]:
        return wraps(command)(lambda **parameters: command(kind.of(parameters)))

    return decorate


class VerdictOptions(Options):
    """The options for how the verdict is decided, printed and stored."""

    no_excuses: bool = False
    plugins: tuple[Plugin, ...] = ()
    store: Path = DEFAULT_STORE
    junit: Path | None = None
    verbose: bool = False
    as_json: bool = False


class ClusterOptions(Options):
    """The options that describe the servers and the clients, with their settings."""

    mode: Mode | None = None
    kafka_version: str | None = None
    kafka_home: Path | None = None
    controllers: int | None = None
    zookeepers: int | None = None
    brokers: int | None = None
    combined: bool = False
    bugs: tuple[str, ...] = ()
    cluster_file: tuple[Path, ...] = ()
    server_properties: tuple[Path, ...] = ()
    env_file: tuple[Path, ...] = ()
    chart_version: str | None = None
    bootstrap_server: str | None = None
    command_config: Path | None = None
    broker_property: tuple[str, ...] = ()
    topic_config: tuple[str, ...] = ()
    zookeeper_properties: Path | None = None
    producer_properties: Path | None = None
    producer_property: tuple[str, ...] = ()
    consumer_properties: Path | None = None
    consumer_property: tuple[str, ...] = ()
    client_library: Literal["java", "librdkafka"] | None = None
    spring_profile: tuple[str, ...] = ()

    @property
    def files(self) -> list[Path]:
        """The cluster's files. Each of their three options accepts every format."""
        return [*self.cluster_file, *self.server_properties, *self.env_file]

    @property
    def has_own_cluster(self) -> bool:
        """Whether the user's files or running cluster describe the servers."""
        return bool(self.files or self.bootstrap_server or self.zookeeper_properties)


class WorkloadOptions(VerdictOptions):
    """The options of a run of Fencepost's own clients under faults, simulated or real."""

    seed: int | None = None
    duration: int | None = None
    faults: str = "all"
    schedule: Path | None = None
    clients: int = DEFAULT_CLIENTS
    workload_kind: str = ""


class ModelOptions(Options):
    """The options that decide whether the simulated cluster has the flaws of its release."""

    as_released: bool = False
    repaired: bool = False


class CodeOptions(Options):
    """The options that let Kafka's own classes take the place of parts of the model."""

    kafka_code: str | None = None
    kafka_baseline: str | None = None
    exclude_class: tuple[str, ...] = ()
    kafka_parts: str | None = None
    refactoring: bool = False


class SimulationOptions(WorkloadOptions, ClusterOptions, ModelOptions, CodeOptions):
    """The options of a run on either engine, which `plan_run` reads."""

    kafka_coverage: Path | None = None
    fault: tuple[str, ...] = ()
    assume: tuple[Literal["all-input-read"], ...] = ()
    stays_writable: bool = False
    profile: str | None = None
    transaction_version: Literal["1", "2"] | None = None
    real_kafka: bool = False
    rate: int | None = None
    upgrade_to: str | None = None
    #: The command has set `workload_kind`, and not the user.
    has_own_workload: bool = False
    #: `clients` was given, perhaps with its default value.
    has_clients: bool = False

    @classmethod
    def of(cls, parameters: dict[str, Any]) -> Self:
        return super().of({**parameters, "has_clients": parameters.get("clients") is not None})


class SearchOptions(VerdictOptions):
    """The options of a campaign of many runs."""

    runs: int | None = None
    first: int | None = None
    #: 0 until the command has chosen its default.
    jobs: int = 0
    dask: str | None = None
    until_failure: bool = False
    time_limit: int | None = None
    keep: str = "failures"
    resume: bool = False
    shrinks: bool = True
    budget: int = 0
