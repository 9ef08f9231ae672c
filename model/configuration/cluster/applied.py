"""Chooses the one value of each setting that the model uses, from the files of all nodes.

`advise`, `run` and `campaign` simulate one value for all nodes. If the table leaves several, the weakest counts: the
fewest replicas, the lowest minimum, unclean elections, the rarest flush and the longest timeout. For settings without
such an order, the most common value counts.

- Both ways of creating a topic count, unless all brokers have `auto.create.topics.enable=false`.
- If the release is unknown, the rules of 4.0 and of all later releases count. Give `--kafka-version`.
- For an upgraded cluster without eligible leader replicas, add `eligible.leader.replicas.enable=false` to a file.
- Without a controller's file, the controllers are assumed to have the brokers' settings. The exception is
  `min.insync.replicas` with eligible leader replicas, which is then assumed to be 1. If the release is unknown too,
  `advise` simulates the brokers' minimum, and rows that depend on it, such as `power-several-down`, are `UNKNOWN`
  unless they lose data anyway.
- Files do not show a cluster default. Add the output of `kafka-configs --describe --all`, or use `--bootstrap-server`.
"""

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from fencepost.histories.modes import Mode
from fencepost.model.configuration.checked import AboutOneValue, GivenProperties, NoEffect
from fencepost.model.configuration.cluster.precedence import (
    ELR,
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    RULES,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
    Creation,
    Holder,
    Rule,
    rules_for,
    situations,
)
from fencepost.model.configuration.known import RELEASE_OF_MODE, definitions, server_fields, shown, version_of
from fencepost.model.configuration.modelled import NEVER, field_text
from fencepost.model.configuration.node import NodeShape
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.values import whole_number

#: A node's name in messages, its properties and its roles.
Node = tuple[str, GivenProperties, NodeShape]

_LOWER_IS_WEAKER = (REPLICATION, MIN_ISR, OFFSETS_REPLICATION, TRANSACTIONS_REPLICATION, TRANSACTIONS_MIN_ISR)
#: Rarer flushes lose more, and longer timeouts make outages longer.
_HIGHER_IS_WEAKER = (
    "log.flush.interval.messages",
    "log.flush.interval.ms",
    "log.flush.scheduler.interval.ms",
    "replica.lag.time.max.ms",
    "broker.session.timeout.ms",
    "zookeeper.session.timeout.ms",
)
_WEAK_FLAGS = {
    UNCLEAN: "true",
    ELR: "false",
    "controlled.shutdown.enable": "false",
    "transaction.partition.verification.enable": "false",
}
_IN_THE_TABLE = frozenset(name for rule in RULES for name in rule.names)


class _Value(NamedTuple):
    """A value that Kafka can use. source, role: the node that has it. item: None if it is Kafka's default."""

    text: str
    source: str
    item: Property | None
    rule: Rule
    role: Holder


def applied_properties(nodes: Sequence[Node], mode: Mode, release: str | None, are_reported: bool) -> GivenProperties:
    """Merge the nodes' properties into one value per name, and keep all warnings.

    release: the user's, if it is known. are_reported: running brokers reported the values, so they are in effect.
    """
    merged = GivenProperties()
    for _, given, _ in nodes:
        merged.not_modelled += [name for name in given.not_modelled if name not in merged.not_modelled]
        merged.plugins += [name for name in given.plugins if name not in merged.plugins]
        merged.remarks += given.remarks
        merged.items |= given.items
    chooser = _Chooser(nodes, mode, release, are_reported)
    for name in dict.fromkeys(name for _, given, _ in nodes for name in given.modelled):
        values = chooser.values(name)
        chosen = _weakest(name, values)
        if chosen.item is not None:
            merged.items[name] = chosen.item
            merged.modelled[name] = next(
                given.modelled[name] for source, given, _ in nodes if given.items.get(name) is chosen.item
            )
        merged.remarks += chooser.remarks(name, values, chosen)
    if chooser.lacks_controllers and not are_reported and any(name in merged.modelled for name in _LOWER_IS_WEAKER):
        merged.remarks.append(
            f"no controller's file is given, so they are assumed to have the brokers' {REPLICATION}"
            + (f" and {MIN_ISR}" if release is None else "")
            + "; add their files"
        )
    return merged


class _Chooser:
    """Applies the table to the nodes of one cluster."""

    def __init__(self, nodes: Sequence[Node], mode: Mode, release: str | None, are_reported: bool) -> None:
        self._nodes, self._mode = nodes, mode
        stated = {given.modelled[ELR].lower() for _, given, _ in nodes if ELR in given.modelled}
        self._situations = list(situations(mode, version_of(release), stated == {"true"} if stated else None))
        self._by_role = {
            Holder.BROKER: [node for node in nodes if node[2].roles != {"controller"}],
            Holder.CONTROLLER: [node for node in nodes if node[2].roles != {"broker"}],
        }
        self.lacks_controllers = not self._by_role[Holder.CONTROLLER]
        self._ignores_brokers_minimum = not are_reported and all(situation.has_elr for situation in self._situations)
        self._creates_on_first_use = not self._by_role[Holder.BROKER] or any(
            item is None or item.value.lower() != "false"
            for _, given, _ in self._by_role[Holder.BROKER]
            for item in [given.items.get("auto.create.topics.enable")]
        )

    def values(self, name: str) -> list[_Value]:
        """Return every value that Kafka can use for this setting."""
        rules = dict.fromkeys(
            rule
            for situation in self._situations
            for rule in rules_for(name, situation)
            if rule.creation is not Creation.FIRST_USE or self._creates_on_first_use
        )
        if name == ELR:  # a feature of the cluster, which any file may state
            return [
                self._value(name, node, next(iter(rules)), Holder.BROKER)
                for node in self._nodes
                if name in node[1].modelled
            ]
        return [value for rule in rules for value in self._by_rule(name, rule)]

    def _by_rule(self, name: str, rule: Rule) -> list[_Value]:
        roles = [holder for holder in rule.holders if holder in self._by_role]
        if name == MIN_ISR and self.lacks_controllers and self._ignores_brokers_minimum:
            return [_Value(self._default(name), "the controllers", None, rule, Holder.CONTROLLER)]
        values: list[_Value] = []
        for role in roles:
            # A role without files is assumed to have the settings of the other.
            own = [self._value(name, node, rule, role) for node in self._by_role[role] or self._nodes]
            if role is roles[-1] or all(value.item for value in own):
                return [*values, *own]
            values += [value for value in own if value.item]
        return values

    def _value(self, name: str, node: Node, rule: Rule, role: Holder) -> _Value:
        source, given, _ = node
        if name in given.modelled:
            return _Value(given.modelled[name].lower(), source, given.items[name], rule, role)
        return _Value(self._default(name), source, None, rule, role)

    def _default(self, name: str) -> str:
        definition, field = definitions("broker", RELEASE_OF_MODE[self._mode]).get(name), server_fields()[name]
        return (definition.default if definition else field_text(field, field.default)).lower()

    def remarks(self, name: str, values: Sequence[_Value], chosen: _Value) -> list[str]:
        """Say which value counts if the files have another one, and where the setting belongs."""
        others = [
            (given.items[name], shape)
            for _, given, shape in self._nodes
            if name in given.modelled and given.modelled[name].lower() != chosen.text
        ]
        role = chosen.role
        misplaced = [item for item, shape in others if shape.roles and role.value not in shape.roles]
        used = shown(Property(name, chosen.text or "nothing", "")).partition("=")[2] or "another value"
        rivals = {value.text for value in values if value.rule == chosen.rule}
        if misplaced and len(rivals) == 1:
            whose = f"the {role.value}s' value" + (
                f" (assumed: {used}; their files are not given)" if not self._by_role[role] else f", {used}"
            )
            line = (
                f"{shown(misplaced[0])} has no effect{self._when(chosen.rule)}: Kafka uses {whose}. "
                f"It belongs on the {role.value}s ({misplaced[0].origin})"
            )
            return [NoEffect(line) if name in _IN_THE_TABLE and name != "num.partitions" else line]
        sources: dict[str, dict[str, None]] = {}
        for value in values:
            sources.setdefault(value.text, {})[value.source] = None
        if len(sources) == 1:
            return []
        listed = ", ".join(f"{text or 'nothing'} in {' and '.join(named)}" for text, named in sources.items())
        if not _has_order(name):
            return [
                AboutOneValue(
                    f"{name} differs between nodes: {listed}; the model has one value for all nodes and uses {used}"
                )
            ]
        return [
            NoEffect(
                f"{name} differs between nodes, and the weakest value counts: {used} in {chosen.source}. "
                "Set it alike on all nodes"
            )
        ]

    def _when(self, rule: Rule) -> str:
        """Say when a rule holds, if not always."""
        unknown = "; the release is not given" * (len(self._situations) > 1)
        if rule.creation:
            return f" for topics created {rule.creation.value}"
        if rule.has_elr:
            return f" with eligible leader replicas (the default from 4.1{unknown})"
        return "" if rule.has_elr is None else f" without eligible leader replicas (as before 4.1{unknown})"


def _has_order(name: str) -> bool:
    return name in (*_LOWER_IS_WEAKER, *_HIGHER_IS_WEAKER, *_WEAK_FLAGS)


def _weakest(name: str, values: Sequence[_Value]) -> _Value:
    """Return the weakest value, or the most common one if none is weaker. Of equal values, a stated one is taken."""
    counts = Counter(value.text for value in values)

    def strength(value: _Value) -> int:
        number = whole_number(value.text)
        if name in _LOWER_IS_WEAKER:
            return number or 0
        if name in _HIGHER_IS_WEAKER:
            return -(NEVER if number is None else number)
        return value.text != _WEAK_FLAGS[name] if name in _WEAK_FLAGS else -counts[value.text]

    return min(values, key=lambda value: (strength(value), value.item is None))
