"""Administration under fault: what operators do to a cluster while it is struck.

They do it by a client of their own (`Cluster.administer`), so that the history has an operation of it, with its answer;
the fault says only that it was asked for. Whether it takes effect is decided by the cluster.
"""

from collections.abc import Mapping
from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.process import DOWN, ProcessKind, start_again

#: The topics that drawn schedules create and delete.
OPERATORS_TOPICS = ("passing-a", "passing-b")
#: How many partitions a topic gets that a fault creates.
CREATED_PARTITIONS = 2
#: A cluster that grows has no more.
MOST_BROKERS = 6
#: How often it is looked whether a broker has ended.
_LOOK_US = 50_000


class AdministrationKind(Kind):
    """Asks the cluster for something, once."""

    plane = "administration"
    has_target = False
    ignores = ("target",)

    def inject(self, injection: Injection) -> None:
        """Ask."""
        operation = self.operation(injection)
        if isinstance(operation, str):
            injection.skip(operation)
            return
        injection.record([])
        injection.cluster.administer(operation)

    def operation(self, injection: Injection) -> dict[str, Any] | str:
        """What is asked for, or why nothing is."""
        raise NotImplementedError


@kind
class ReassignPartition(AdministrationKind):
    """The `partition` is given these `replicas`, or if none are named others: as many as it has, drawn, in a drawn
    order.

    Stands for: an operator, or Cruise Control, moves load (kafka-reassign-partitions).
    """

    name = "reassign-partition"
    needs = ("partition",)
    may = ("replicas",)
    description = "operators asked for {replicas} of {partition}"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"partition": draws.choice(rhythm.partitions)}

    def operation(self, injection: Injection) -> dict[str, Any] | str:
        """See `AdministrationKind`."""
        cluster, partition = injection.cluster, str(injection.fault.partition)
        if injection.fault.replicas is not None:
            return {"f": "reassign", "key": partition, "replicas": list(injection.fault.replicas)}
        count = len(cluster.replicas_of(partition))
        if not count:
            return f"no running broker knows {partition}"
        replicas = injection.draws.shuffled(sorted(cluster.brokers))[:count]
        return {"f": "reassign", "key": partition, "replicas": replicas}


@kind
class ElectLeader(AdministrationKind):
    """A leader of the `partition` is elected as an administrator may ask for it: the `preferred` one, or if nobody
    leads, `unclean`, any replica that lives. What an unclean election loses is excused, for it was asked for.

    Stands for: kafka-leader-election; the last way out when the in-sync replicas are gone.
    """

    name = "elect-leader"
    needs = ("partition", "election")
    description = "operators asked for an election ({election}) of the leader of {partition}"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"partition": draws.choice(rhythm.partitions),
                "election": draws.weighted((("preferred", 2), ("unclean", 1)))}

    def operation(self, injection: Injection) -> dict[str, Any] | str:
        """See `AdministrationKind`."""
        return {"f": "elect-leader", "key": injection.fault.partition, "election_type": injection.fault.election}


@kind
class CreateTopic(AdministrationKind):
    """The `topic` is created, of two partitions.

    Stands for: a deployment, an application that creates what it needs.
    """

    name = "create-topic"
    needs = ("topic",)
    description = "operators asked for the topic {topic}"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"topic": draws.choice(OPERATORS_TOPICS)}

    def operation(self, injection: Injection) -> dict[str, Any] | str:
        """See `AdministrationKind`."""
        return {"f": "create-topic", "key": injection.fault.topic, "partitions": CREATED_PARTITIONS,
                "replication_factor": min(3, len(injection.cluster.brokers)), "configs": {}}


@kind
class DeleteTopic(AdministrationKind):
    """The `topic` is deleted; `__consumer_offsets` is refused. Kafka does let an administrator delete that one, but
    then every group's offsets are gone by order, and no rule about them could tell a loss from what was asked for.

    Stands for: a deployment that cleans up, an operator's slip.
    """

    name = "delete-topic"
    needs = ("topic",)
    description = "operators asked for the deletion of the topic {topic}"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"topic": draws.choice(OPERATORS_TOPICS)}

    def operation(self, injection: Injection) -> dict[str, Any] | str:
        """See `AdministrationKind`."""
        return {"f": "delete-topic", "key": injection.fault.topic}

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        """See `Kind`."""
        if fields["topic"] != OFFSETS_TOPIC:
            return None
        return f"topic: {OFFSETS_TOPIC} cannot be deleted, all committed offsets would be lost; name another topic"


@kind
class AlterConfig(AdministrationKind):
    """A setting of the `topic` is changed (`setting`: `name=value`), and at the end its own value is deleted again.

    Stands for: kafka-configs, under load.
    """

    name = "alter-config"
    needs = ("topic", "setting")
    description = "operators set {setting} for the topic {topic}"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """More replicas than may be there, or something that decides nothing."""
        names = sorted({partition.rpartition("-")[0] for partition in rhythm.partitions})
        setting = draws.choice(("min.insync.replicas=3", f"retention.ms={draws.between(1, 1_000) * 1_000_000}"))
        return {"topic": draws.choice([name for name in names if not name.startswith("__")]), "setting": setting}

    def operation(self, injection: Injection) -> dict[str, Any] | str:
        """See `AdministrationKind`."""
        name, _, value = str(injection.fault.setting).partition("=")
        return {"f": "alter-config", "key": injection.fault.topic, "name": name, "value": value}

    def undo(self, injection: Injection) -> None:
        """What the topic's own value was before is not known; it has none, as a rule."""
        name = str(injection.fault.setting).partition("=")[0]
        injection.cluster.administer(
            {"f": "alter-config", "key": injection.fault.topic, "name": name, "value": None, "retry": True})


@kind
class AddBroker(Kind):
    """A broker that was not there before is started, with an empty disk; at the end the `partition` gets it as its
    first replica, for its last one. It stays, and later faults may strike it. A cluster grows to 6 brokers at most.

    Stands for: a cluster that is scaled out.
    """

    name = "add-broker"
    plane = "administration"
    needs = ("partition",)
    has_target = False
    ignores = ("target",)
    description = "{nodes} was added to the cluster, to get a replica of {partition},"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"partition": draws.choice(rhythm.partitions)}

    def inject(self, injection: Injection) -> None:
        """Start it."""
        if len(injection.cluster.brokers) >= MOST_BROKERS:
            injection.skip(f"there are {MOST_BROKERS} brokers already")
            return
        node = injection.cluster.add_broker()
        injection.record([node])
        injection.state = node

    def undo(self, injection: Injection) -> None:
        """It has registered by now, as a rule; else the operation says so."""
        partition = str(injection.fault.partition)
        former = injection.cluster.replicas_of(partition)
        if former:
            replicas = [injection.state, *(broker for broker in former if broker != injection.state)][:len(former)]
            injection.cluster.administer({"f": "reassign", "key": partition, "replicas": replicas})


class MembershipKind(ProcessKind):
    """Takes a broker out of the cluster, and lets it in again at the end: it registers anew."""

    plane = "administration"

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """Only brokers are members."""
        return node in cluster.brokers

    def prevented(self, injection: Injection) -> str | None:
        """Only brokers are members."""
        return None if injection.target in injection.cluster.brokers else f"node {injection.target} is no broker"

    @staticmethod
    def unregister(injection: Injection) -> None:
        """Have the controller forget the broker; without controllers there is nothing to forget but its session."""
        if injection.cluster.controllers:
            injection.cluster.administer(_unregistration(injection))

    @staticmethod
    def keep(injection: Injection) -> None:
        """Operators who have not come to it yet, for they wait for another answer, must not do it any more."""
        injection.cluster.withdraw(_unregistration(injection))


def _unregistration(injection: Injection) -> dict[str, Any]:
    return {"f": "unregister-broker", "key": str(injection.target)}


@kind
class RemoveBroker(MembershipKind):
    """A broker is asked to end (a controlled shutdown) and is unregistered once it is down (KRaft mode); at the end it
    is added again: started, with its disk, under its id. Its replicas stay assigned to it.

    Stands for: a cluster that shrinks and grows, a broker that moves to another host with its volume.
    """

    name = "remove-broker"
    milder = "shutdown"
    description = "{nodes} was taken out of the cluster"

    def begin(self, injection: Injection) -> None:
        """Ask it to end."""
        injection.hold(DOWN, injection.target)
        injection.cluster.shut_down(injection.target)
        injection.after(_LOOK_US, self._look)

    def _look(self, injection: Injection) -> None:
        if injection.cluster.is_running(injection.target):
            injection.after(_LOOK_US, self._look)
        else:
            self.unregister(injection)

    def undo(self, injection: Injection) -> None:
        """Add it."""
        self.keep(injection)
        start_again(injection, injection.target)


@kind
class UnregisterBroker(MembershipKind):
    """A broker is unregistered while it runs: it leads nothing any more, is out of the ISRs, and never finds back by
    itself; at the end its process is killed and started, and registers anew.

    Stands for: an operator who unregisters the wrong broker (kafka-cluster unregister).
    """

    name = "unregister-broker"
    modes = ("kraft",)
    description = "operators unregistered {nodes}"

    def prevented(self, injection: Injection) -> str | None:
        """There is no such request in ZooKeeper mode."""
        if not injection.cluster.controllers:
            return "brokers are unregistered in KRaft mode only"
        return super().prevented(injection)

    def begin(self, injection: Injection) -> None:
        """Ask for it."""
        self.unregister(injection)

    def undo(self, injection: Injection) -> None:
        """A process that runs is started anew."""
        self.keep(injection)
        if injection.cluster.is_running(injection.target):
            injection.cluster.kill(injection.target)
            injection.cluster.start_node(injection.target)
