"""Gives `exec` and `client` the cluster of the stored run that `--schedule` names, except for what the user gives."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.options.configuration_files import named
from fencepost.harness.options.given import NO_BUG
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.spec.generated_cluster import given_properties
from fencepost.harness.spec.live_defaults import live_defaults
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import is_spec
from fencepost.histories.errors import InputError
from fencepost.histories.store import SPEC, read_json
from fencepost.model.configuration.known import KAFKA_VERSION
from fencepost.model.configuration.releases import FOR_REAL_CLIENTS
from fencepost.model.configuration.shape import Shape


def with_stored_cluster[Own: ApplicationOptions](options: Own) -> Own:
    """Return the options with the stored run's nodes, release, bugs and settings. Raises InputError."""
    for text in options.schedule:
        file = Path(text, SPEC) if Path(text).is_dir() else Path(text)
        if file.is_file() and is_spec(data := read_json(file)) and "target" not in data:
            stored = spec_from_data({**data, "faults": []}, str(file))
            merged = _merged(options, stored, text)
            if len(options.schedule) == 1:
                return merged
            differing = {name for name, value in vars(merged).items() if value != getattr(options, name)}
            if stored.release == FOR_REAL_CLIENTS.get(stored.mode) and not stored.kafka_patch:
                differing.discard("kafka_version")
            if differing:
                raise InputError(f"--schedule {text}: this stored run has a cluster of its own; give it alone")
    return options


def _merged[Own: ApplicationOptions](options: Own, stored: RunSpec, source: str) -> Own:
    shape, usual = stored.shape, Shape()
    parts = {name: getattr(shape, name) for name in ("brokers", "controllers", "zookeepers", "combined")}
    parts = {name: value for name, value in parts.items() if value != getattr(usual, name)}
    settings = _own_settings(stored)
    if options.has_own_cluster:  # the files describe all of it
        changes, parts, settings = [*parts, *(f"{name}={value}" for name, value in settings.items())], {}, {}
    else:
        typed = {item.name: item.value for item in named("--broker-property", options.broker_property)}
        changes = [f"{name}={value}" for name, value in settings.items() if typed.get(name, value) != value]
        settings = {name: value for name, value in settings.items() if name not in typed}
    if stored.bugs:
        parts["bugs"] = stored.bugs
    if not stored.excuses:
        parts["no_excuses"] = True
    if stored.release and not (options.real_kafka or options.has_own_cluster) and options.mode in (None, stored.mode):
        parts["kafka_version"] = f"{stored.release.name}.{stored.kafka_patch}".removesuffix(".0")
    given = {name: value for name in parts if (value := getattr(options, name))}
    changes += [f"{name.replace('_', ' ')} {parts[name]}" for name in given if given[name] != parts[name]]
    own_configs = {item.name: item.value for item in named("--topic-config", options.topic_config)}
    configs = {name: value for name, value in stored.topic_config.items() if name not in own_configs}
    if configs and not options.topics:
        name, value = min(configs.items())
        raise InputError(
            f"--schedule {source}: its topics had {name}={value}; name yours with --topic to give them that"
        )
    changes += [
        f"{name}={value}" for name, value in stored.topic_config.items() if own_configs.get(name, value) != value
    ]
    changes += _of_simulation_only(stored)
    if changes:
        remark(f"{source}: changed from the stored run, which had {', '.join(changes)}")
    values: dict[str, Any] = parts | given
    values["broker_property"] = (*map("=".join, settings.items()), *options.broker_property)
    values["topic_config"] = (*map("=".join, configs.items()), *options.topic_config)
    if options.bugs == (NO_BUG,):
        values["bugs"] = ()
    return replace(options, **values)


def _of_simulation_only(stored: RunSpec) -> list[str]:
    """Return the parts of a stored run that the cluster of an application cannot have."""
    parts = {
        "its release's flaws": stored.flaws,
        "a plugin": stored.plugins or stored.user_rules,
        "Kafka's own code": stored.kafka_code,
        "racks": stored.shape.node_racks(),
        "settings of ZooKeeper": stored.zookeeper_properties if stored.workload != [] else None,
    }
    return [words for words, part in parts.items() if part]


def _own_settings(stored: RunSpec) -> dict[str, str]:
    """Return the brokers' settings that the run's user has given."""
    if stored.workload != []:  # with simulated clients
        return given_properties(stored)
    usual = live_defaults(stored.mode, min(3, stored.shape.brokers)) | {
        KAFKA_VERSION: stored.properties.get(KAFKA_VERSION)
    }
    return {name: value for name, value in stored.properties.items() if usual.get(name) != value}
