"""Classifies a user's Kafka properties as modelled or not, and rejects the values that Kafka rejects.

A name given on the command line must be known. A name in a file need not be, because Kafka passes unknown names to its
plug-ins. Such a name is only listed, with a warning if it looks like a typo. All errors are reported together, one line
each. `startup` and `effective` check combinations of values.
"""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from fencepost.histories.tiered_storage import OF_METADATA_TOPIC
from fencepost.model.configuration.known import (
    NODE_PROPERTIES,
    OLD_CONSUMER,
    READ_OF_TOPICS,
    RELEASES,
    TOPIC_PROPERTIES,
    client_fields,
    definitions,
    dropped_names,
    is_known_to_brokers,
    known_names,
    likely_intended_name,
    modelled_fields,
    old_consumer_fields,
    server_fields,
    shown,
    unknown_name,
)
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import (
    ACL_AUTHORIZERS,
    STANDARD_AUTHORIZER,
    check_defined,
    check_old_consumer_value,
    check_value,
    whole_number,
)

_AUTHORIZER = "authorizer.class.name"
#: The form of a plug-in's setting. Base64 has no dots, and a token has capitals in its first part.
_LIKE_NAME = re.compile(r"[a-z][a-z0-9_-]*(\.[\w/-]+)+", re.ASCII)
_AUTHORIZER_PROPERTIES = ("super.users", "allow.everyone.if.no.acl.found")
#: Modelled although Kafka's ConfigDef lacks them: the authorizers' properties, and ELR, a feature flag since 4.0.
_ALWAYS_MODELLED = (*_AUTHORIZER_PROPERTIES, "eligible.leader.replicas.enable", "transaction.version")
#: A config provider's variable: ${provider:path:name} or ${provider:name}.
_VARIABLE = re.compile(r"\$\{([^}:]*):[^}]*\}")
#: The periods of loops. Kafka accepts 0 for them, but then the simulation's clock would never advance.
_LOOP_PERIODS = (
    "log.flush.offset.checkpoint.interval.ms",
    "log.flush.scheduler.interval.ms",
    "log.flush.start.offset.checkpoint.interval.ms",
    "replica.fetch.wait.max.ms",
    "replica.high.watermark.checkpoint.interval.ms",
    "replica.lag.time.max.ms",
)
#: scope -> settings of durability that are often put there by mistake -> where they belong.
_BELONGS = {
    "broker": {
        **{name: f"it is a property of topics, and theirs is {own}" for name, own in TOPIC_PROPERTIES.items()},
        **dict.fromkeys(("acks", "enable.idempotence"), "set it in the producers"),
        "replication.factor": "theirs is default.replication.factor",
    },
    **{
        scope: dict.fromkeys((*TOPIC_PROPERTIES, "default.replication.factor"), "set it on the topic or in the cluster")
        for scope in ("producer", "consumer")
    },
}
_LITERAL_VARIABLE = "Kafka reads ${...} as plain text unless config.providers names its provider"


class NoEffect(str):
    """A remark that a setting does not do what its file says, with the remedy. `advise` shows these first."""


class WouldNotStart(str):
    """A remark that a file lacks what a node needs to start. It matters only if that is the node's whole file."""


class AboutEnsemble(str):
    """A remark on how the ZooKeeper servers were counted from `zookeeper.connect`."""


class AboutOneValue(str):
    """A remark that the model has one value for all nodes. It does not concern real servers."""


class AboutRacks(str):
    """A remark that `broker.rack` is not known for all brokers."""


class TooFewBrokersForGroups(str):
    """A remark that __consumer_offsets cannot be created. `advise` has its own advice for that."""


class AboutDefaultReplicas(str):
    """A remark on `default.replication.factor`, which does not concern topics with their own factor."""


class EphemeralStorage(str):
    """A remark that logs do not outlive their container or pod. `advise` has its own advice for that."""


@dataclass(slots=True)
class GivenProperties:
    """A user's properties, classified by how the model treats them.

    modelled: name -> value, for the properties that the model uses.
    not_modelled: the names that Kafka knows and the model does not use, in order.
    plugins: the names that Kafka does not know, in order.
    remarks: warnings for the user, one line each.
    errors: one line for each rejected property.
    rejected: the names whose values were rejected.
    items: name -> the last property with that name. This includes secrets.
    """

    modelled: dict[str, str] = field(default_factory=dict)
    not_modelled: list[str] = field(default_factory=list)
    plugins: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    rejected: set[str] = field(default_factory=set)
    items: dict[str, Property] = field(default_factory=dict, repr=False)

    @property
    def origins(self) -> dict[str, str]:
        """Name -> where it was given."""
        return {name: item.origin for name, item in self.items.items()}

    @property
    def source(self) -> str:
        """The name of the file or option that the properties came from, for messages."""
        first = next(iter(self.items.values()), None)
        return "given" if first is None else first.origin.rpartition(" line ")[0] or first.origin

    @property
    def without_effect(self) -> list[str]:
        """The names that are accepted but not used. The names of plug-ins come last."""
        return [*self.not_modelled, *self.plugins]

    def set_aside(self, name: str) -> None:
        """Count a property as not modelled, because the model lacks it in this mode."""
        if self.modelled.pop(name, None) is not None:
            self.not_modelled.append(name)

    def refuse(self, item: Property, lines: Iterable[str]) -> None:
        """Reject a property with these error lines."""
        self.errors += [f"{line}{self.hint(item)}" for line in lines]
        self.rejected.add(item.name)

    def hint(self, item: Property) -> str:
        """Return a hint to append to the error if the value has an unresolved ${...}, or else ""."""
        return f"; {_LITERAL_VARIABLE}; use --env-file to give it a value" if self.is_literal(item) else ""

    def is_literal(self, item: Property) -> bool:
        """Return whether the value contains a ${...} that Kafka does not resolve."""
        return "${" in item.value and not self.is_resolved(item)

    def is_resolved(self, item: Property) -> bool:
        """Return whether Kafka resolves a part of the value at startup, through one of `config.providers`."""
        providers = self.items.get("config.providers")
        named = {name.strip() for name in providers.value.split(",")} if providers is not None else set()
        return any(match[1] in named for match in _VARIABLE.finditer(item.value))


def read_server_properties(properties: Iterable[Property]) -> GivenProperties:
    """Classify server properties from the command line. Raises PropertyError for unknown names and bad values."""
    return _classify_options(properties, "broker")


def read_topic_properties(properties: Iterable[Property]) -> GivenProperties:
    """Classify a topic's properties. Raises PropertyError for unknown names and bad values."""
    return _classify_options(properties, "topic")


def read_old_consumer_properties(properties: Iterable[Property]) -> GivenProperties:
    """Classify the properties of a consumer before 0.9. Raises PropertyError for unknown names and bad values."""
    return _classify_options(properties, OLD_CONSUMER)


def _classify_options(properties: Iterable[Property], scope: str) -> GivenProperties:
    given = _classify(properties, lambda given, item: _take_option(given, item, scope))
    if given.errors:
        raise PropertyError(*given.errors)
    return given


def classify_file(properties: Iterable[Property], scope: str, release: str) -> GivenProperties:
    """Classify a file's properties as this release of Kafka reads them. Errors go to `errors` and are not raised.

    scope: "broker", "producer" or "consumer".
    """
    given = _classify(properties, lambda given, item: _take_from_file(given, item, scope, release))
    _warn_dropped(given, scope, release)
    _warn_literal(given)
    return given


def _classify(properties: Iterable[Property], take: Callable[[GivenProperties, Property], None]) -> GivenProperties:
    """Call `take` with the last property of each name, and collect the errors."""
    given = GivenProperties()
    for item in properties:
        given.items.pop(item.name, None)
        given.items[item.name] = item
    for item in list(given.items.values()):
        try:
            take(given, item)
        except PropertyError as error:
            given.refuse(item, error.args)
    return given


def _modelled_names(scope: str) -> Iterable[str]:
    """Return the names that the model uses in this scope."""
    names: dict[str, Iterable[str]] = {
        "broker": server_fields(),
        "topic": READ_OF_TOPICS,
        OLD_CONSUMER: old_consumer_fields(),
    }
    return names.get(scope, client_fields())


def _take_option(given: GivenProperties, item: Property, scope: str) -> None:
    if item.name in _modelled_names(scope):
        check_old_consumer_value(item) if scope == OLD_CONSUMER else check_value(item)
        given.modelled[item.name] = _authorizer(given, item) if item.name == _AUTHORIZER else item.value
    elif scope == "broker" and item.name in NODE_PROPERTIES:
        return
    elif is_known_to_brokers(item.name) if scope == "broker" else item.name in known_names(scope):
        for definition in [definitions(scope, release).get(item.name) for release in reversed(RELEASES)]:
            if definition is not None:
                check_defined(item, definition)
                break
        given.not_modelled.append(item.name)
    else:
        raise PropertyError(unknown_name(item, scope))


def _take_from_file(given: GivenProperties, item: Property, scope: str, release: str) -> None:
    is_resolved = given.is_resolved(item)
    is_modelled = item.name in _modelled_names(scope) and _has_effect(item.name, scope, release)
    definition = definitions(scope, release).get(item.name)
    is_too_low = is_modelled and definition is not None and _is_too_low_for_model(item)
    if is_modelled and not is_resolved and not is_too_low and item.name not in _AUTHORIZER_PROPERTIES:
        check_value(item)
    if definition is not None and not is_resolved:
        check_defined(item, definition)
    if scope == "broker" and item.name in NODE_PROPERTIES:
        return
    if item.name in _AUTHORIZER_PROPERTIES and scope == "broker" and _AUTHORIZER not in given.items:
        given.not_modelled.append(item.name)
    elif is_resolved and is_modelled:
        given.not_modelled.append(item.name)
        given.remarks.append(
            f"{item.origin}: {item.name}: its value is not in the file, so the run uses Kafka's "
            "default; use --env-file to give the variable a value"
        )
    elif is_too_low:
        given.not_modelled.append(item.name)
        given.remarks.append(
            f"{item.origin}: {shown(item)}: Kafka accepts this, but the model cannot run it; the run "
            "uses Kafka's default"
        )
    elif is_modelled:
        check_value(item)
        given.modelled[item.name] = _authorizer(given, item) if item.name == _AUTHORIZER else item.value
    elif is_known_to_brokers(item.name) if scope == "broker" else item.name in known_names(scope):
        given.not_modelled.append(item.name)
    else:
        meant = likely_intended_name(item.name, scope)
        # A key that was pasted without backslashes is read as names.
        is_of_kafka = any(item.name in known_names(other) for other in ("producer", "consumer", "topic"))
        if meant is None and not is_of_kafka and not (item.value and _LIKE_NAME.fullmatch(item.name)):
            given.items.pop(item.name, None)
            given.plugins.append(f"the text at {item.origin}")
        else:
            given.plugins.append(item.name)
        if meant is not None:
            line = f"{item.origin}: {item.name}: Kafka ignores this name; did you mean {meant}?"
            given.remarks.append(NoEffect(line) if meant in modelled_fields() else line)
        elif item.name in _BELONGS.get(scope, {}):
            given.remarks.append(
                NoEffect(f"{item.origin}: {item.name}: {scope}s ignore this name; {_BELONGS[scope][item.name]}")
            )
        elif scope == "broker" and item.name in known_names("topic"):
            given.remarks.append(f"{item.origin}: {item.name}: brokers ignore this name; it is a property of topics")


def _is_too_low_for_model(item: Property) -> bool:
    """Return whether the value is a number that is too low for the model, such as a timeout of 0."""
    least, number = modelled_fields()[item.name].metadata["low"], whole_number(item.value)
    # Kafka also rejects a topic default that is too low, when it opens its logs.
    if least is None or number is None or item.name in TOPIC_PROPERTIES.values():
        return False
    return number < (1 if item.name in _LOOP_PERIODS else int(least))


def _has_effect(name: str, scope: str, release: str) -> bool:
    """Return whether the property has an effect in this release. Fencepost's own properties always have."""
    return (
        name in definitions(scope, release)
        or name.startswith(("fencepost.", OF_METADATA_TOPIC))
        or name in _ALWAYS_MODELLED
    )


def _authorizer(given: GivenProperties, item: Property) -> str:
    """Return the authorizer that the model uses: StandardAuthorizer for Kafka's own, and none for a plug-in."""
    if item.value in ("", STANDARD_AUTHORIZER):
        return item.value
    if item.value in ACL_AUTHORIZERS:
        return STANDARD_AUTHORIZER
    given.remarks.append(
        f"{item.origin}: {item.name}={item.value}: this plug-in is not modelled; the run has no authorisation"
    )
    return ""


def _warn_dropped(given: GivenProperties, scope: str, release: str) -> None:
    """Add one warning for all names that this release has dropped."""
    known = definitions(scope, release)
    names = [
        f"{name} (dropped in {dropped_names(scope)[name]})"
        for name in given.items
        if name in dropped_names(scope) and name not in known and name not in given.modelled
    ]
    if names:
        given.remarks.append(f"{given.source}: Kafka {release} ignores {', '.join(names)}")


def _warn_literal(given: GivenProperties) -> None:
    """Add one warning for all values with a ${...} that Kafka does not resolve."""
    names = [name for name, item in given.items.items() if given.is_literal(item)]
    if names:
        given.remarks.append(f"{given.source}: {_LITERAL_VARIABLE}; this affects {', '.join(names)}")
