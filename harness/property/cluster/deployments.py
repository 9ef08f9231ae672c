"""Turns the arguments of the markers `live_cluster` and `virtual_cluster` into a deployment.

These pytest markers configure the fixtures that run the user's own Kafka clients against a simulated cluster. A
`Deployment` is the validated description of such a test: the cluster, its topics, the programs and what to check.

Example: `@pytest.mark.live_cluster(config="fencepost.toml", brokers=5)` takes the file that `fencepost exec` reads, and
overrides its number of brokers. `context` has pytest's options and the running test (`item`).
"""

import inspect
from annotationlib import Format
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fencepost.harness.property.context import context
from fencepost.harness.property.examples import warn_of
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.cluster_plan import Outputs
from fencepost.harness.tools.applications.deployment.config_file import ConfigFile, read_config
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.given import filled_from
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import nearest

_ARGUMENTS = (*inspect.signature(LiveCluster, annotation_format=Format.FORWARDREF).parameters, "config")


@dataclass(frozen=True, slots=True)
class RunArguments:
    """The marker's arguments that describe one run, such as its seed, and not the cluster or the programs."""

    config: str | Path | None = None
    seed: int = 1
    baseline: Outputs | None = None
    directory: str | Path | None = None


def deployment_of(options: Mapping[str, Any]) -> tuple[Deployment, RunArguments]:
    """Return what a marker describes. Its arguments override the file of `config`. Raises InputError."""
    for name in sorted(options.keys() - _ARGUMENTS):
        hint = next((f"did you mean {suggestion}?" for suggestion in nearest(name, _ARGUMENTS)), "see LiveCluster")
        raise InputError(f"it has no argument {name}; {hint}")
    config = filled_from(RunArguments, options).config
    file = None if config is None else read_config(_found(config))
    arguments = {"store": context.store, **({} if file is None else _arguments_in(file)), **options}
    return describe(arguments, file, options), filled_from(RunArguments, arguments)


def _found(config: object) -> Path:
    if not isinstance(config, str | Path):
        raise InputError('config: it must be a path, such as "fencepost.toml"')
    return context.found(config)


def _arguments_in(file: ConfigFile) -> dict[str, Any]:
    """Return the settings of a `fencepost.toml` as a marker's arguments.

    A setting that only `fencepost exec` supports gets an error or a warning.
    """
    brokers = file.settings.get("server-properties", [])
    if len(brokers) > 1 or file.settings.keys() & {"cluster-file", "env-file"}:
        raise InputError(f"{file.path}: a fixture reads only one file about the cluster; give it as server-properties")
    if unused := sorted(file.settings.keys() & {"schedule", "runs", "time-limit"}):
        warn_of([f"{file.path.name}: {unused[0]} is only for `fencepost exec`; a test has the faults that it injects"])
    return file.arguments() | {"server_properties": next(iter(brokers), None)}
