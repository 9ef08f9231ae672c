"""Finds the decisions of Kafka's code in which a known flaw acts, by asking the Python controller too.

A flaw *acts* on a partition or a broker if the Python controller as released decides otherwise about it than the one
without that flaw, and Kafka's code sides with the former. All of them follow the same log.
"""

from collections.abc import Collection, Sequence
from functools import cache
from typing import Any

from fencepost.harness.java.kafka_code.controller.comparison import Decision, attempt
from fencepost.harness.java.kafka_code.controller.wording import partition_name
from fencepost.harness.java.kafka_code.part import WHOLE_CLUSTER
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.bugs.released import flaws_of
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.decisions import ModelDecisions, Question
from fencepost.model.controller.eligible_index import EligibleIndex
from fencepost.model.controller.partition_change import PartitionChangeBuilder
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.controller.result import ControllerFault, Result
from fencepost.model.kernel.composition import Composer
from fencepost.model.metadata.leader_election import LeaderElection

#: The components of the model whose place Kafka's classes take.
REPLACED = (ClusterControl, EligibleIndex, LeaderElection, PartitionChangeBuilder, ReplicationControl)


@cache
def controller_flaws(release: str) -> tuple[str, ...]:
    """Return the ids of the release's flaws that are in the classes which the bridge runs."""
    bugs = (flaw.bug for flaw in flaws_of(release, "kraft") if flaw.is_repaired)
    return tuple(bug.bug_id for bug in bugs if any(issubclass(patch, REPLACED) for patch in bug.patches))


@cache
def _composer(release: str, repaired: frozenset[str]) -> Composer:
    return composer_with((), "kraft", [flaw for flaw in controller_flaws(release) if flaw not in repaired], release)


def _effects(decision: Decision) -> dict[tuple[str, str], Any]:
    """Return (object, field) -> the value that a decision gives it. Lists of replicas count as sets."""
    if isinstance(decision, ControllerFault):
        return {(WHOLE_CLUSTER, "throws"): True}
    if not isinstance(decision, Result):
        return {}
    effects = {}
    for record in decision.records:
        if hasattr(record, "partition"):
            name = partition_name(record.topic_id, record.partition)
        elif hasattr(record, "broker_id"):
            name = f"broker {record.broker_id}"
        else:
            continue
        for field, value in record._asdict().items():
            if field not in ("topic_id", "partition") and (field, value) not in record._field_defaults.items():
                effects[name, field] = sorted(value) if isinstance(value, tuple) else value
    return effects


def _different_fields(one: Decision, other: Decision) -> set[tuple[str, str]]:
    first, second = _effects(one), _effects(other)
    return {field for field in first | second if first.get(field) != second.get(field)}


def different_objects(one: Decision, other: Decision) -> set[str]:
    """Return the partitions and brokers that two decisions leave in different states."""
    return {name for name, _ in _different_fields(one, other)}


class FlawTracer:
    """Python controllers beside one controller process: one as released, and one without each group of flaws."""

    def __init__(self, model: ModelDecisions, release: str, groups: Collection[frozenset[str]]) -> None:
        self._groups = groups
        self.models: Sequence[ModelDecisions] = [
            ModelDecisions(model.node, model.config, model.image, _composer(release, repaired))
            for repaired in (frozenset[str](), *groups)
        ]

    def acting(
        self, question: Question, next_offset: int, of_kafka: Decision
    ) -> list[tuple[frozenset[str], set[str], Decision]]:
        """Return each group of flaws that acts in Kafka's decision, its objects, and the decision without it."""
        released, *others = (_ask(model, question, next_offset) for model in self.models)
        found = []
        for flaws, repaired in zip(self._groups, others, strict=True):
            if released is not None and repaired is not None and (fields := _different_fields(released, repaired)):
                deviating = {name for name, _ in fields & _different_fields(released, of_kafka)}
                if objects := {name for name, _ in fields} - deviating:
                    found.append((flaws, objects, repaired))
        return found


def _ask(model: ModelDecisions, question: Question, next_offset: int) -> Decision | None:
    try:
        decision = attempt(model.decide, question, next_offset)
    except LookupError:  # A patch has led to a state for which the model has no answer.
        return None
    if isinstance(decision, Result) and decision.after_append is not None:
        callback, arguments = decision.after_append
        callback(*arguments, next_offset + len(decision.records) - 1)
    return decision
