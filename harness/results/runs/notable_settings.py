"""Picks the settings that a result's header names: the user's, those that permit a loss, and a seed's unusual ones."""

import math
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.live_defaults import live_defaults
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.used_settings import OF_CONSUMERS, OF_TOPICS
from fencepost.model.configuration.key_settings import OWN_PRODUCERS, Setting
from fencepost.model.configuration.known import KAFKA_VERSION

#: The source of a setting that a schedule file, a stored run or a test has given without one.
_GIVEN = "given"
#: A number is unusual if it is so many times larger or smaller than without the seed.
_UNUSUAL_FACTOR = 10
#: Kafka's defaults from here on mean that there is no limit.
_UNLIMITED = 2**31 - 1
#: Any other value of these is unusual, and comes first.
_OF_DURABILITY = ("default.replication.factor", "min.insync.replicas", "unclean.leader.election.enable")
_RECORDS, _COMMITS = "acknowledged records", "committed offsets"
#: A setting -> the values that permit a loss, and what can be lost.
_UNSAFE = {
    "acks": (("0", "1"), _RECORDS),
    "min.insync.replicas": (("1",), _RECORDS),
    "unclean.leader.election.enable": (("true",), _RECORDS),
    "default.replication.factor": (("1",), _RECORDS),
    "offsets.topic.replication.factor": (("1",), _COMMITS),
}


def given_settings(spec: RunSpec) -> list[Setting]:
    """Return every setting that the user has given for servers, topics or clients, and that the engine applies."""
    further = spec.further if spec.abilities.has_real_servers else FurtherSettings()  # the model leaves them out
    ours = live_defaults(spec.mode, min(3, spec.shape.brokers)) if spec.has_program else {}
    of_servers = {name: value for name, value in spec.properties.items() if ours.get(name) != value}
    scopes = (
        *(of_servers, further.servers, spec.producer_properties, further.producers),
        *(spec.consumer_config, spec.zookeeper_properties),
    )
    # Where the seed chooses the cluster, the engine adds a few settings without a source.
    unnamed = GENERATED if GENERATED in spec.sources.values() else _GIVEN
    given = [Setting(name, value, spec.sources.get(name, unnamed)) for scope in scopes for name, value in scope.items()]
    given += [
        Setting(name, value, GENERATED if spec.sources.get(name) == GENERATED else OF_CONSUMERS)
        for name, value in {**spec.consumer_properties, **further.consumers}.items()
    ]
    given += [Setting(name, value, OF_TOPICS) for name, value in {**spec.topic_config, **further.topics}.items()]
    return [setting for setting in given if setting.source != GENERATED and setting.name != KAFKA_VERSION]


def permitted_losses(key_settings: Iterable[Setting]) -> dict[str, str]:
    """Return `name=value` of each setting of the user's cluster that permits a loss -> what can be lost."""
    return {
        f"{name}={value}": _UNSAFE[name][1]
        for name, value, source in key_settings
        if source not in (GENERATED, OWN_PRODUCERS) and name in _UNSAFE and value.lower() in _UNSAFE[name][0]
    }


def unusual_settings(spec: RunSpec) -> list[str]:
    """Return `name=value` of the servers' settings that the seed has moved far from the usual, the farthest first."""
    chosen = {name: value for name, value in spec.properties.items() if spec.sources.get(name) == GENERATED}
    chosen.pop(KAFKA_VERSION, None)
    if not chosen:
        return []
    others = {name: value for name, value in spec.properties.items() if name not in chosen}
    usual = config_of(replace(spec, properties=others, draws_cluster=False)).properties
    factors = dict(_factors(chosen, usual))
    # Nearly every seed has some short intervals, so these say least about it.
    names = sorted(factors, key=lambda name: (name.endswith(".ms"), -factors[name]))
    return [f"{name}={chosen[name]}" for name in names]


def _factors(chosen: Mapping[str, str], usual: Mapping[str, str]) -> Iterator[tuple[str, float]]:
    for name, value in chosen.items():
        before = usual.get(name)
        # Fencepost's own settings, such as the time that a disk takes, are not Kafka's.
        if value != before and not name.startswith("fencepost."):
            factor = math.inf if name in _OF_DURABILITY else _factor(value, before)
            if factor >= _UNUSUAL_FACTOR:
                yield name, factor


def _factor(value: str, usual: str | None) -> float:
    """A switch, a name, or a limit that is usually off counts as just unusual."""
    if usual is None or not (value.isdecimal() and usual.isdecimal()) or int(usual) >= _UNLIMITED:
        return _UNUSUAL_FACTOR
    smaller, larger = sorted((int(value), int(usual)))
    return larger / smaller if smaller else _UNUSUAL_FACTOR
