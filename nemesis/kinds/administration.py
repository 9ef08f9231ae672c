"""Administrative operations that an operator requests while other faults are active.

The operator has a client of its own (`Injection.request`), so the history has the operation and its answer. The fault
event only records the request. The cluster decides whether it takes effect.
"""

from collections.abc import Mapping
from typing import Any

from fencepost.histories.group_partitions import INTERNAL_TOPICS, OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.recorder import SkipReason
from fencepost.histories.workload import Op
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, Nodes, kind
from fencepost.nemesis.kinds.process import DOWN, ProcessKind, start_again

#: The topics that generated schedules create and delete.
OPERATORS_TOPICS = ("passing-a", "passing-b")
#: The number of partitions of a topic that `create-topic` creates.
CREATED_PARTITIONS = 2
#: `add-broker` does not grow a cluster beyond this size.
MOST_BROKERS = 6
#: The interval at which `remove-broker` checks whether the broker has stopped.
_POLL_US = 50_000


class AdministrationKind(Kind):
    """Sends one administrative request."""

    plane = "administration"
    has_target = False
    ignores = ("target",)

    def inject(self, injection: Injection) -> None:
        operation = self.operation(injection)
        if isinstance(operation, str):
            injection.skip(operation)
            return
        injection.record([])
        injection.request(operation)

    def operation(self, injection: Injection) -> Op | str:
        """Return the operation to request, or the reason why the fault is skipped."""
        raise NotImplementedError


@kind
class ReassignPartition(AdministrationKind):
    """Reassigns `partition` to `replicas`, or by default to random brokers, with the same replication factor.

    Stands for: an operator or Cruise Control moves load (kafka-reassign-partitions).
    """

    name = "reassign-partition"
    example = "reassign-partition orders-0 to brokers 2,3"
    needs = ("partition",)
    may = ("replicas",)
    description = "operators asked for {replicas} of {partition}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"partition": rng.choice(timing.partitions)}

    def operation(self, injection: Injection) -> Op | str:
        cluster, partition = injection.cluster, str(injection.fault.partition)
        if injection.fault.replicas is not None:
            return Op("reassign", key=partition, replicas=list(injection.fault.replicas))
        count = len(cluster.replicas_of(partition))
        if not count:
            return SkipReason.of("no running broker knows {partition}", partition=partition)
        replicas = injection.rng.shuffled(sorted(cluster.brokers))[:count]
        return Op("reassign", key=partition, replicas=replicas)


@kind
class ElectLeader(AdministrationKind):
    """Requests a `preferred` or `unclean` leader election. If a requested unclean election loses records, that is a
    loss by design.

    Stands for: kafka-leader-election, for example after all in-sync replicas are lost.
    """

    name = "elect-leader"
    example = "elect-leader orders-0 preferred at 4.5s"
    example_options = '--fault "restart leader orders-0 for 1s"'
    needs = ("partition", "election")
    description = "operators asked for an election ({election}) of the leader of {partition}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {
            "partition": rng.choice(timing.partitions),
            "election": rng.weighted((("preferred", 2), ("unclean", 1))),
        }

    def operation(self, injection: Injection) -> Op | str:
        return Op("elect-leader", key=str(injection.fault.partition), election_type=str(injection.fault.election))


@kind
class CreateTopic(AdministrationKind):
    """Creates `topic` with two partitions.

    Stands for: a deployment, or an application that creates its topics.
    """

    name = "create-topic"
    example = "create-topic invoices"
    needs = ("topic",)
    description = "operators asked to create the topic {topic}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"topic": rng.choice(OPERATORS_TOPICS)}

    def operation(self, injection: Injection) -> Op | str:
        return Op(
            "create-topic",
            key=str(injection.fault.topic),
            partition_count=CREATED_PARTITIONS,
            replication_factor=min(3, len(injection.cluster.brokers)),
            configs={},
        )


@kind
class AddPartition(AdministrationKind):
    """Adds a partition to `topic`. The partition stays; the duration is the time that clients get to notice it.

    Stands for: an operator who scales a topic (kafka-topics --alter).
    """

    name = "add-partition"
    example = "add-partition orders for 5s"
    needs = ("topic",)
    only_if_named = True
    description = "operators asked for another partition of {topic}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"topic": rng.choice(OPERATORS_TOPICS)}

    def operation(self, injection: Injection) -> Op | str:
        topic, present = injection.fault.topic, 0
        while injection.cluster.replicas_of(f"{topic}-{present}"):
            present += 1
        if not present:
            return f"no running broker knows {topic}"
        return Op("create-partitions", key=str(topic), count=present + 1)

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        is_internal = fields["topic"] in INTERNAL_TOPICS
        return f"topic: {fields['topic']} has a fixed size; name another topic" if is_internal else None


@kind
class DeleteTopic(AdministrationKind):
    """Deletes `topic`. Internal topics are refused, although Kafka allows it: no rule could distinguish lost
    offsets or transactions from deleted ones.

    Stands for: a cleanup, or an operator's mistake.
    """

    name = "delete-topic"
    example = "delete-topic invoices at 4s"
    example_options = '--fault "create-topic invoices"'
    needs = ("topic",)
    description = "operators asked to delete the topic {topic}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"topic": rng.choice(OPERATORS_TOPICS)}

    def operation(self, injection: Injection) -> Op | str:
        return Op("delete-topic", key=str(injection.fault.topic))

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        lost = {OFFSETS_TOPIC: "all committed offsets", TRANSACTIONS_TOPIC: "all transactions"}.get(fields["topic"])
        return lost and f"topic: {fields['topic']} cannot be deleted: {lost} would be lost; name another topic"


@kind
class AlterConfig(AdministrationKind):
    """Applies `setting` to `topic`, and deletes the override at the end.

    Stands for: kafka-configs under load.
    """

    name = "alter-config"
    example = "alter-config orders min.insync.replicas=3 for 5s"
    needs = ("topic", "setting")
    description = "operators set {setting} for the topic {topic}"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose a min.insync.replicas that may exceed the live replicas, or a harmless setting."""
        names = sorted({topic_of(partition) for partition in timing.partitions})
        setting = rng.choice(("min.insync.replicas=3", f"retention.ms={rng.between(1, 1_000) * 1_000_000}"))
        return {"topic": rng.choice([name for name in names if not name.startswith("__")]), "setting": setting}

    def operation(self, injection: Injection) -> Op | str:
        name, _, value = str(injection.fault.setting).partition("=")
        return Op("alter-config", key=str(injection.fault.topic), name=name, value=value)

    def undo(self, injection: Injection) -> None:
        """Delete the override. An earlier override is not restored, because its value is not known."""
        name = str(injection.fault.setting).partition("=")[0]
        injection.request(Op("alter-config", key=str(injection.fault.topic), name=name, value=None))


@kind
class AddBroker(Kind):
    """Starts a new broker, unless the cluster already has 6.

    At the end, the new broker becomes the first replica of `partition`, and the partition's last replica is removed.
    The broker stays in the cluster.

    Stands for: scaling a cluster out.
    """

    name = "add-broker"
    example = "add-broker orders-0 for 5s"
    plane = "administration"
    needs = ("partition",)
    has_target = False
    ignores = ("target",)
    description = "{nodes} was added to the cluster, to get a replica of {partition},"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"partition": rng.choice(timing.partitions)}

    def inject(self, injection: Injection) -> None:
        if len(injection.cluster.brokers) >= MOST_BROKERS:
            injection.skip(f"there are {MOST_BROKERS} brokers already")
            return
        node = injection.cluster.add_broker()
        injection.record([node])
        injection.state = node

    def undo(self, injection: Injection) -> None:
        """Move the partition to the new broker. If the broker has not registered yet, the operation fails."""
        partition = str(injection.fault.partition)
        former = injection.cluster.replicas_of(partition)
        if former:
            replicas = [injection.state, *(broker for broker in former if broker != injection.state)][: len(former)]
            injection.request(Op("reassign", key=partition, replicas=replicas))


class MembershipKind(ProcessKind):
    """Takes a broker out of the cluster. At the end the broker registers again."""

    plane = "administration"

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        return node in cluster.brokers

    def skip_reason(self, injection: Injection) -> str | None:
        return (
            None
            if injection.target in injection.cluster.brokers
            else SkipReason.of("{node} is no broker", injection.target)
        )

    @staticmethod
    def unregister(injection: Injection) -> None:
        """Unregister the broker. In ZooKeeper mode there is nothing to do: the registration ends with the session."""
        if injection.cluster.controllers:
            injection.request(_unregistration(injection))

    @staticmethod
    def withdraw_unregistration(injection: Injection) -> None:
        """Withdraw the request to unregister, in case the operator has not sent it yet."""
        injection.withdraw(_unregistration(injection))


def _unregistration(injection: Injection) -> Op:
    return Op("unregister-broker", key=str(injection.target))


@kind
class RemoveBroker(MembershipKind):
    """Shuts a broker down and, in KRaft mode, unregisters it. Its replicas stay assigned. At the end it starts with its
    disk and id.

    Stands for: a cluster that shrinks and grows, or a broker that moves to another host with its volume.
    """

    name = "remove-broker"
    example = "remove-broker 3 for 5s"
    milder = "shutdown"
    description = "{nodes} was taken out of the cluster"

    def begin(self, injection: Injection) -> None:
        injection.hold(DOWN, injection.target)
        injection.cluster.shut_down(injection.target)
        injection.after(_POLL_US, self._unregister_when_down)

    def _unregister_when_down(self, injection: Injection) -> None:
        if injection.cluster.is_running(injection.target):
            injection.after(_POLL_US, self._unregister_when_down)
        else:
            self.unregister(injection)

    def undo(self, injection: Injection) -> None:
        self.withdraw_unregistration(injection)
        start_again(injection, injection.target)


@kind
class UnregisterBroker(MembershipKind):
    """Unregisters a running broker. It loses its leaderships and ISR memberships until it is restarted at the end.

    Stands for: an operator unregisters the wrong broker (kafka-cluster unregister).
    """

    name = "unregister-broker"
    example = "unregister-broker 3 for 5s"
    modes = ("kraft",)
    description = "operators unregistered {nodes}"

    def skip_reason(self, injection: Injection) -> str | None:
        if not injection.cluster.controllers:
            return "brokers are unregistered in KRaft mode only"
        return super().skip_reason(injection)

    def begin(self, injection: Injection) -> None:
        self.unregister(injection)

    def undo(self, injection: Injection) -> None:
        self.withdraw_unregistration(injection)
        if injection.cluster.is_running(injection.target):
            injection.cluster.kill(injection.target)
            injection.cluster.start_node(injection.target)
