"""Gives each of the user's settings that the model lacks its fate, and each node the settings of its own file."""

import re
from collections.abc import Iterator
from itertools import cycle

from fencepost.harness.options.configuration_files import Configuration
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.further_settings import FurtherSettings, Reason, Scope, why_withheld
from fencepost.harness.spec.run_spec import RunSpec, has_own_files
from fencepost.histories.errors import InputError
from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC
from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED, Reach, is_unmodelled
from fencepost.model.configuration.effective import TIME_UNITS
from fencepost.model.configuration.key_settings import KEY_SETTINGS
from fencepost.model.configuration.known import (
    RELEASE_OF_MODE,
    definitions,
    known_zookeeper_names,
    server_fields,
    shown,
)
from fencepost.model.configuration.properties_file import Property

_AUTHORIZER, _TYPED = "authorizer.class.name", "--broker-property"
_NAMES_CLASSES = re.compile(r".*\.(class(\.name|es)?|reporters)")
_OF_KAFKA = re.compile(r"(\s*(org\.apache\.)?kafka\.[\w.$]+\s*,?)*")


def further_settings(configuration: Configuration, spec: RunSpec, has_own_classes: bool) -> FurtherSettings:
    """Return what the user has given beside the spec's settings. has_own_classes: the servers are the user's build."""
    applied: dict[Scope, dict[str, str]] = {}
    withheld = dict.fromkeys(configuration.old_consumers.without_effect, Reason.NOT_MODELLED)
    brokers = configuration.cluster.given
    scopes: dict[Scope, GivenProperties] = {
        "servers": brokers,
        "topics": configuration.topics,
        "producers": configuration.producers,
        "consumers": configuration.consumers,
    }
    for scope, given in scopes.items():
        reasons = {name: _why_withheld(scope, name, given, has_own_classes) for name in given.without_effect}
        applied[scope] = {name: given.items[name].value for name, reason in reasons.items() if reason is None}
        withheld |= {name: reason for name, reason in reasons.items() if reason is not None}
    if _AUTHORIZER in brokers.modelled and brokers.items[_AUTHORIZER].value and not brokers.modelled[_AUTHORIZER]:
        if has_own_classes:
            applied["servers"][_AUTHORIZER] = brokers.items[_AUTHORIZER].value
        else:
            withheld[_AUTHORIZER] = Reason.PLUGINS
    if configuration.cluster.nodes and not has_own_files(spec):
        withheld |= dict.fromkeys(_of_profile(spec), Reason.PROFILE)
    described = configuration.described
    of_zookeeper = {item.name: item.value for item in described.zookeeper_properties} if described else {}
    applied["zookeeper"] = {}
    for name in configuration.ensemble.not_modelled:
        reason = why_withheld("zookeeper", name)
        if reason is None and of_zookeeper[name].isprintable():
            applied["zookeeper"][name] = of_zookeeper[name]
        else:
            is_unknown = reason in (None, Reason.SECRET) and name not in known_zookeeper_names()
            withheld[name] = Reason.UNKNOWN if is_unknown or reason is None else reason
    may_decide = dict(_deciding(configuration, spec))
    is_applied = {name for settings in applied.values() for name in settings}
    withheld = dict.fromkeys((name for name in may_decide if name not in is_applied), Reason.NOT_MODELLED) | withheld
    shared = brokers.modelled | applied["servers"]
    of_nodes = {node: own for node, own in _of_nodes(configuration, spec, shared, withheld) if own}
    return FurtherSettings(**applied, of_nodes=of_nodes, withheld=withheld, may_decide=may_decide)


def refuse_missing_classes(configuration: Configuration, further: FurtherSettings) -> None:
    """Raise InputError if real servers would lack a class that an option names. That of a file is left out."""
    for name, item in configuration.cluster.given.items.items():
        if item.origin == _TYPED and further.withheld.get(name) is Reason.PLUGINS:
            raise InputError(f"{_TYPED} {shown(item)}: no release of Kafka has that; give your build with --kafka-home")


def _of_profile(spec: RunSpec) -> list[str]:
    """Return the settings, other than times, in which the profile's defaults take the place of Kafka's."""
    known = definitions("broker", spec.release.name if spec.release else RELEASE_OF_MODE[spec.mode])
    own = (name for name in server_fields() if name in known and name not in spec.properties)
    values = config_of(spec).properties
    return [
        name
        for name in own
        if server_fields()[name].metadata["unit"] not in TIME_UNITS
        and values[name].isdecimal()
        and values[name] != known[name].default
    ]


def _why_withheld(scope: Scope, name: str, given: GivenProperties, has_own_classes: bool) -> Reason | None:
    reason, item = why_withheld(scope, name), given.items.get(name)
    if name in given.plugins or item is None:  # another client library's, or a plugin's
        return Reason.UNKNOWN if reason in (None, Reason.SECRET) else reason
    if reason is not None or not item.value.isprintable():
        return reason or Reason.UNKNOWN
    if (name, item.value.lower()) == ("auto.offset.reset", "none"):  # The workloads' groups begin without offsets.
        return Reason.CLIENTS
    is_missing = _NAMES_CLASSES.fullmatch(name) and not has_own_classes and not _OF_KAFKA.fullmatch(item.value)
    is_tiered = name in (TIERED_BROKERS, TIERED_TOPIC)  # no release has a store
    return Reason.PLUGINS if is_missing or is_tiered or given.is_resolved(item) else None


def _deciding(configuration: Configuration, spec: RunSpec) -> Iterator[tuple[str, str]]:
    """Yield the effect of each setting without which the model is another cluster than the user's."""
    brokers = configuration.cluster.given
    settings: list[Property] = [*brokers.items.values(), *configuration.topics.items.values()]
    settings += configuration.described.all_settings if configuration.described else []
    modelled = (TIERED_BROKERS, TIERED_TOPIC) if spec.mode == "kraft" else ()
    for item in settings:
        if is_unmodelled(item) and item.name not in modelled and UNMODELLED[item.name].reach is not Reach.NOTHING:
            yield item.name, UNMODELLED[item.name].effect
    for name in KEY_SETTINGS:
        if name in brokers.not_modelled:
            is_open = brokers.is_resolved(brokers.items[name])
            yield name, "its value is not in the file" if is_open else "the model cannot run its value"


def _of_nodes(
    configuration: Configuration, spec: RunSpec, shared: dict[str, str], withheld: dict[str, Reason]
) -> Iterator[tuple[int, dict[str, str | None]]]:
    """Yield each node that has a file, with what that sets otherwise than `shared`. Too few files are repeated."""
    cluster, shape = configuration.cluster, spec.shape
    typed = {name for name, item in cluster.given.items.items() if item.origin == _TYPED}
    files = sorted(cluster.nodes, key=lambda node: ("controller" not in node[2].roles, node[2].node_id or 0))
    is_isolated = spec.mode == "kraft" and not shape.combined
    of_controllers = [given for _, given, node in files if node.roles == {"controller"} and is_isolated]
    of_brokers = [given for _, given, _ in files if not any(given is other for other in of_controllers)]
    for ids, given_files in ((shape.broker_ids(), of_brokers), (shape.controller_ids(), of_controllers)):
        for node, given in zip(ids, cycle(given_files)):
            own = {name: given.items[name].value for name in given.not_modelled if name in shared} | given.modelled
            names = (
                name for name in shared | own if name not in (*typed, *withheld) and not why_withheld("servers", name)
            )
            yield node, {n: own.get(n) for n in names if own.get(n) != shared.get(n) and not n.startswith("fencepost.")}
