"""What a user gave under Kafka's own names: sorted by what the model does with it, and refused where Kafka refuses it.

Names that somebody typed must be known. Those of a file need not be: Kafka hands names that it does not know to its
plug-ins, so they are only listed; one that is nearly a known name is pointed out. All that is wrong comes in one
error, a line each. How values go together is the work of `startup` and `effective`.
"""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from fencepost.model.configuration.known import (
    NODE_PROPERTIES,
    OLD_CONSUMER,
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
_OF_AUTHORIZERS = ("super.users", "allow.everyone.if.no.acl.found")
#: Not in ConfigDef: the authorizers' own, and what is a feature of the cluster since 4.0, by the name that it had.
_ALWAYS_MODELLED = (*_OF_AUTHORIZERS, "eligible.leader.replicas.enable")
#: ${provider:path:name} or ${provider:name}.
_VARIABLE = re.compile(r"\$\{([^}:]*):[^}]*\}")
#: What is done again after so long, which can be no time at all in Kafka.
_LOOPS = (
    "log.flush.scheduler.interval.ms", "replica.fetch.wait.max.ms", "replica.high.watermark.checkpoint.interval.ms",
    "replica.lag.time.max.ms")
_LITERALLY = "Kafka takes ${...} as it stands, unless config.providers names its provider"


@dataclass(slots=True)
class GivenProperties:
    """What a user gave, sorted by what the model does with it.

    modelled: name -> value, what the model uses.
    not_modelled: names that Kafka knows and the model does not use, in their order.
    plugins: names that Kafka does not know, in their order.
    remarks: what the user should know, a line each.
    wrong: what is refused, a line each; only files are read on with errors. bad: the names whose values are refused.
    items: name -> the property as it was last given, secrets included.
    """

    modelled: dict[str, str] = field(default_factory=dict)
    not_modelled: list[str] = field(default_factory=list)
    plugins: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    wrong: list[str] = field(default_factory=list)
    bad: set[str] = field(default_factory=set)
    items: dict[str, Property] = field(default_factory=dict, repr=False)

    @property
    def origins(self) -> dict[str, str]:
        """Name -> where it was given."""
        return {name: item.origin for name, item in self.items.items()}

    @property
    def source(self) -> str:
        """What the properties came from, as errors call it."""
        first = next(iter(self.items.values()), None)
        return "given" if first is None else first.origin.rpartition(" line ")[0] or first.origin

    @property
    def without_effect(self) -> list[str]:
        """The names that are accepted and not used, those of plug-ins last."""
        return [*self.not_modelled, *self.plugins]

    def refuse(self, item: Property, lines: Iterable[str]) -> None:
        """Note what is wrong with a property."""
        self.wrong += [f"{line}{self.hint(item)}" for line in lines]
        self.bad.add(item.name)

    def hint(self, item: Property) -> str:
        """What to do about a refused value that was to be filled in."""
        return f"; {_LITERALLY}; --env-file can fill it in" if self.is_literal(item) else ""

    def is_literal(self, item: Property) -> bool:
        """Whether the value looks as if something was to be filled in, and Kafka does not."""
        return "${" in item.value and not self.is_filled_in(item)

    def is_filled_in(self, item: Property) -> bool:
        """Whether Kafka fills in a part of the value when it starts. All that is of no provider it takes literally."""
        providers = self.items.get("config.providers")
        named = {name.strip() for name in providers.value.split(",")} if providers is not None else set()
        return any(match[1] in named for match in _VARIABLE.finditer(item.value))


def read_server_properties(properties: Iterable[Property]) -> GivenProperties:
    """Sort a broker's or controller's properties, as typed. Raises PropertyError for unknown names and bad values."""
    return _typed(properties, "broker")


def read_topic_properties(properties: Iterable[Property]) -> GivenProperties:
    """Sort a topic's properties. Raises PropertyError for unknown names and bad values."""
    return _typed(properties, "topic")


def read_old_consumer_properties(properties: Iterable[Property]) -> GivenProperties:
    """Sort the properties of a consumer before 0.9. Raises PropertyError for unknown names and bad values."""
    return _typed(properties, OLD_CONSUMER)


def _typed(properties: Iterable[Property], scope: str) -> GivenProperties:
    given = _sorted(properties, lambda given, item: _take_typed(given, item, scope))
    if given.wrong:
        raise PropertyError(*given.wrong)
    return given


def classify_file(properties: Iterable[Property], scope: str, release: str) -> GivenProperties:
    """The properties of a whole file, as that release of Kafka reads them; what is wrong with them stands in `wrong`.

    scope: "broker", "producer" or "consumer".
    """
    given = _sorted(properties, lambda given, item: _take_from_file(given, item, scope, release))
    _tell_dropped(given, scope, release)
    _tell_literal(given)
    return given


def _sorted(properties: Iterable[Property], take: Callable[[GivenProperties, Property], None]) -> GivenProperties:
    """Take each property, the last of a name, and gather what is wrong with them."""
    given = GivenProperties()
    for item in properties:
        given.items.pop(item.name, None)
        given.items[item.name] = item
    for item in given.items.values():
        try:
            take(given, item)
        except PropertyError as error:
            given.refuse(item, error.args)
    return given


def _modelled_names(scope: str) -> Iterable[str]:
    """The names of a scope that the model uses."""
    names: dict[str, Iterable[str]] = {
        "broker": server_fields(), "topic": TOPIC_PROPERTIES, OLD_CONSUMER: old_consumer_fields()}
    return names.get(scope, client_fields())


def _take_typed(given: GivenProperties, item: Property, scope: str) -> None:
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
    is_filled_in = given.is_filled_in(item)
    is_modelled = item.name in _modelled_names(scope) and _has_effect(item.name, scope, release)
    definition = definitions(scope, release).get(item.name)
    is_too_low = is_modelled and definition is not None and _is_below_the_model(item)
    if is_modelled and not is_filled_in and not is_too_low and item.name not in _OF_AUTHORIZERS:
        check_value(item)
    if definition is not None and not is_filled_in:
        check_defined(item, definition)
    if scope == "broker" and item.name in NODE_PROPERTIES:
        return
    if item.name in _OF_AUTHORIZERS and scope == "broker" and _AUTHORIZER not in given.items:
        given.not_modelled.append(item.name)
    elif is_filled_in and is_modelled:
        given.not_modelled.append(item.name)
        given.remarks.append(f"{item.origin}: {item.name}: its value is not in the file, so Kafka's default counts; "
                             "--env-file gives variables their values")
    elif is_too_low:
        given.not_modelled.append(item.name)
        given.remarks.append(f"{item.origin}: {shown(item)}: Kafka takes this, the model cannot run it; Kafka's "
                             "default counts")
    elif is_modelled:
        check_value(item)
        given.modelled[item.name] = _authorizer(given, item) if item.name == _AUTHORIZER else item.value
    elif is_known_to_brokers(item.name) if scope == "broker" else item.name in known_names(scope):
        given.not_modelled.append(item.name)
    else:
        given.plugins.append(item.name)
        meant = likely_intended_name(item.name, scope)
        if meant is not None:
            given.remarks.append(f"{item.origin}: {item.name}: Kafka ignores this name; did you mean {meant}?")
        elif scope == "broker" and item.name in known_names("topic"):
            given.remarks.append(f"{item.origin}: {item.name}: brokers ignore this name; it is a property of topics")


def _is_below_the_model(item: Property) -> bool:
    """Whether it is a number that Kafka may take and the model cannot run, such as a time-out of 0 or less."""
    least, number = modelled_fields()[item.name].metadata["low"], whole_number(item.value)
    # Defaults for topics have the topics' own bounds, which Kafka checks when it opens its logs.
    if least is None or number is None or item.name in TOPIC_PROPERTIES.values():
        return False
    return number < (1 if item.name in _LOOPS else int(least))


def _has_effect(name: str, scope: str, release: str) -> bool:
    """Whether the release has the property; what is Fencepost's own always has."""
    return name in definitions(scope, release) or name.startswith("fencepost.") or name in _ALWAYS_MODELLED


def _authorizer(given: GivenProperties, item: Property) -> str:
    """What the model puts for an authorizer: the two of Kafka's decide alike; what a plug-in allows, nobody knows."""
    if item.value in ("", STANDARD_AUTHORIZER):
        return item.value
    if item.value in ACL_AUTHORIZERS:
        return STANDARD_AUTHORIZER
    given.remarks.append(f"{item.origin}: {item.name}={item.value}: a plug-in, which is not modelled; "
                         "the run has no authorisation")
    return ""


def _tell_dropped(given: GivenProperties, scope: str, release: str) -> None:
    """One line for all names that the release knows no more."""
    known = definitions(scope, release)
    told = [f"{name} (dropped in {dropped_names(scope)[name]})" for name in given.items
            if name in dropped_names(scope) and name not in known and name not in given.modelled]
    if told:
        given.remarks.append(f"{given.source}: Kafka {release} ignores {', '.join(told)}")


def _tell_literal(given: GivenProperties) -> None:
    """One line for all values that look as if something was to be filled in, and nothing is."""
    told = [name for name, item in given.items.items() if given.is_literal(item)]
    if told:
        given.remarks.append(f"{given.source}: {_LITERALLY}; here in {', '.join(told)}")
