"""The values of the options of `exec`, `cluster` and `client`."""

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.harness.options.given import ClusterOptions, SearchOptions
from fencepost.harness.tools.applications.deployment.scenarios import Schedule

if TYPE_CHECKING:
    from fencepost.harness.tools.applications.deployment.security import Users


class ApplicationOptions(SearchOptions, ClusterOptions):
    """The options that `exec`, `cluster` and `client` share."""

    words: tuple[str, ...] = ()
    init: bool = False

    # The cluster.
    topics: Sequence[str] = ()
    first_broker_id: int
    host: str
    advertised_host: str | None = None
    port: int
    tls: bool
    client_certs: bool
    oauth: bool
    token_lifetime: int | None = None
    users: Users | tuple[()]
    schema_registry: str | None = None
    schema_registry_port: int | None = None
    real_kafka: bool = False
    skip_waits: bool = False
    virtual_time: bool = False

    # The runs.
    seed: int
    instances: int = 1
    faults: str = "all"
    schedule: tuple[str, ...]
    #: What `schedule` names, once the command has read that.
    schedules: Sequence[Schedule] = ()
    quick: bool = False
    sweep: bool = False
    cases: tuple[str, ...] = ()
    never: tuple[str, ...] = ()

    # The checks.
    pipelines: Sequence[str] = ()
    key: tuple[str, ...] = ()
    dead_letters: tuple[str, ...]
    allow: tuple[str, ...] = ()
    accept: tuple[str, ...] = ()
    recover_within: int | None = None
    records: bool


class ExecOptions(ApplicationOptions):
    """The options of `exec`, typed or from `fencepost.toml`."""

    config: Path | None = None
    compose_file: tuple[Path, ...]
    service: tuple[str, ...]
    update: bool
    sample: str | None = None
    producer: str | None = None
    allow_address: tuple[str, ...]
    url: str | None = None
    setup: str | None = None
    expect: str
    effects: tuple[str, ...]
    effects_per_input: tuple[str, ...]
    output_ids: str | None = None
    input_ids: str | None = None
    verify: str | None = None
    until_caught_up: bool
    duration: int | None = None
    timeout: int
    restarts: int
    grace_period: int
    feeds: tuple[str, ...]
