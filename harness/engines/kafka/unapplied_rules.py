"""Names the rules on a patch's modules that whole Kafka cannot check, so that its VALID does not seem to cover them."""

from collections.abc import Iterable

from fencepost.checkers.core.rule import Layer
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.suite.registry import CHECKERS, PARTIAL_RULES, WHOLE_KAFKA_RULES
from fencepost.histories.modes import Mode

#: A package, after `org/apache/kafka/` or `kafka/` -> the layers that its classes implement.
_LAYERS = {
    **dict.fromkeys(("raft", "snapshot"), (Layer.CONSENSUS,)),
    **dict.fromkeys(("controller", "metadata", "image", "timeline", "zk", "security"), (Layer.METADATA,)),
    **dict.fromkeys(("storage", "log", "cluster"), (Layer.REPLICATION,)),
    **dict.fromkeys(("clients", "common"), (Layer.CLIENTS,)),
    "server": (Layer.METADATA, Layer.REPLICATION),
    "coordinator": (Layer.COORDINATORS,),
}


def unapplied_rules(class_names: Iterable[str], mode: Mode) -> list[str]:
    """Return the names of those rules, and then those of which only some clauses run, each with "(in part)".

    class_names: the changed classes, such as `kafka/server/ReplicaManager`.
    """
    packages = {name.removeprefix("org/apache/").removeprefix("kafka/").partition("/")[0] for name in class_names}
    layers = {layer for package in packages for layer in _LAYERS.get(package, ())}
    rules = (rule for checker in CHECKERS if HistorySource.SIMULATION in checker.targets for rule in checker.rules)
    names = {rule.name for rule in rules if rule.layer in layers and mode in rule.modes}
    return [*sorted(names - WHOLE_KAFKA_RULES), *(f"{name} (in part)" for name in sorted(names & PARTIAL_RULES))]
