"""Converts the `spec.json` of a run in virtual time that release 0.9.0 has stored into today's format.

That format has every setting of the servers and clients, so the result has Kafka's defaults for all others.
"""

from collections.abc import Collection, Mapping
from typing import Any

from fencepost.harness.spec.further_settings import Scope, why_withheld
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.run_spec import VERSION, modelled_release
from fencepost.histories.errors import InputError
from fencepost.histories.values import ANYTHING, BOOLEAN, OBJECT, OBJECT_OF_TEXTS, TEXT, FieldReader, each, whole
from fencepost.model.configuration.client import CLASSIC_GROUP_PROPERTIES
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import (
    KAFKA_VERSION,
    READ_OF_TOPICS,
    TRANSACTION_VERSION,
    client_fields,
    definitions,
    known_names,
    server_fields,
    zookeeper_fields,
)
from fencepost.model.configuration.releases import ELR_FEATURE

_FIELD = "virtual_time"
#: That format left out these defaults of the ZooKeeper servers.
_ZOOKEEPER = {"tickTime": "500", "initLimit": "10", "syncLimit": "4"}
_SETTING_OF_FEATURE = {TRANSACTION_VERSION: TRANSACTION_VERSION, ELR_FEATURE: "eligible.leader.replicas.enable"}


def in_current_format(data: Any, where: str) -> Any:
    """Return the content of a file, converted if it is such a spec. Raises InputError if that is damaged."""
    if not isinstance(data, dict) or "target" not in data or _FIELD not in data:
        return data
    run, old = FieldReader(data, where, "a spec"), FieldReader(data[_FIELD], where, _FIELD)
    old.take("version", whole(1, 2))
    options, mode, release = run.take("setup", OBJECT, {}), old.take("mode", TEXT), old.take("release", TEXT)
    servers, producer, consumer, zookeeper, topics = (
        old.take(name, OBJECT_OF_TEXTS) for name in ("servers", "producer", "consumer", "zookeeper", "topic_config")
    )
    # Both clients got all settings of the model's clients, and ignored those of the other.
    producer, consumer = _among(producer, known_names("producer")), _among(consumer, known_names("consumer"))
    if consumer.get("group.protocol") == "consumer":  # the brokers decide these
        consumer = _among(consumer, consumer.keys() - CLASSIC_GROUP_PROPERTIES)
    unused = ("zookeepers",) if mode == "kraft" else ("controllers", "combined")
    modelled, patch = modelled_release(release)
    ignored = known_names("broker") - definitions("broker", modelled).keys()  # they belong to other releases
    of_model = server_fields().keys() - ignored
    converted = {
        "version": VERSION,
        "mode": mode,
        **{name: run.take(name, ANYTHING) for name in ("seed", "duration_us", "faults")},
        "profile": AS_CONFIGURED,
        "shape": {name: size for name, size in old.take("shape", OBJECT).items() if name not in unused},
        "properties": _levels(old, where) | _among(servers, of_model) | {KAFKA_VERSION: modelled},
        "kafka_patch": patch,
        "topic_config": _among(topics, READ_OF_TOPICS),
        "producer_properties": _among(producer, client_fields()),
        "consumer_properties": _among(consumer, client_fields()),
        "sources": {} if old.take("as_configured", BOOLEAN) else dict.fromkeys(producer, GENERATED),
        "further_settings": {
            "servers": _further("servers", servers, of_model),
            "topics": _further("topics", topics, READ_OF_TOPICS),
            "producers": _further("producers", producer, client_fields()),
            "consumers": _further("consumers", consumer, client_fields()),
        },
        "excuses": not options.get("strict"),
        "expects_failure": old.take("expects_failure", BOOLEAN),
        "coordinator_hash": "absolute",
        "whole_kafka": {
            "release": release,
            "is_local_build": old.take("is_local_build", BOOLEAN) and "kafka_code" not in options,
            "rate": old.take("rate", ANYTHING),
            "has_generated_load": old.take("workload", TEXT) != "written",
            "has_generated_faults": old.take("selection", ANYTHING, None) is not None,
            "followed": old.take("followed", ANYTHING, None),
        },
        "workload": [
            {"count": 1, **operation} if operation.get("f") == "produce" else operation
            for operation in old.take("operations", each(OBJECT, "a list of operations"))
        ],
    }
    if mode == "zk":
        converted["zookeeper_properties"] = _ZOOKEEPER | _among(zookeeper, zookeeper_fields())
    if "kafka_code" in options:
        converted["kafka_code"] = _code(options, release.partition("-")[0])
    return converted


def _among(settings: Mapping[str, str], names: Collection[str]) -> dict[str, str]:
    return {name: value for name, value in settings.items() if name in names}


def _further(scope: Scope, settings: Mapping[str, str], modelled: Collection[str]) -> dict[str, str]:
    return {name: text for name, text in settings.items() if name not in modelled and not why_withheld(scope, name)}


def _levels(old: FieldReader, where: str) -> dict[str, str]:
    """Return the settings by which the model names the feature levels of the format."""
    settings = {}
    for feature, level in old.take("features", OBJECT).items():
        if feature not in _SETTING_OF_FEATURE:
            raise InputError(f"{where}: {_FIELD}: the feature {feature!r:.60} is not known; run the test again")
        settings[_SETTING_OF_FEATURE[feature]] = str(bool(level)).lower() if feature == ELR_FEATURE else str(level)
    return settings


def _code(options: Mapping[str, Any], release: str) -> dict[str, Any]:
    """Return a patch from the stored options. They have no digests, so it counts as changed since."""
    baseline = options.get("kafka_baseline", None if options["kafka_code"] in (release, release[:3]) else release)
    return {
        "build": {"name": options["kafka_code"], "digest": ""},
        "release": release,
        "baseline": baseline and {"name": baseline, "digest": ""},
        "excluded": options.get("exclude_class", []),
        "parts": [],
        "refactoring": bool(options.get("refactoring")),
    }
