"""What each kind of request does to the entries of the metadata."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

from fencepost.checkers.kafka.registers.committed import Kind, RegisterKey, Registers, Version, as_text
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import split_partition

SettingRequest = ev.SettingChange | ev.AlterBrokerConfig | ev.AlterGroupConfig
_PartitionRequest = ev.CreateTopic | ev.CreatePartitions | ev.Reassign
_NodeRequest = ev.AddController | ev.RemoveController | ev.UnregisterBroker
#: The operations that change entries.
ChangeRequest = SettingRequest | _PartitionRequest | _NodeRequest | ev.DeleteTopic | ev.AclChange


class Effect(NamedTuple):
    """What one attempt of a request does to one entry.

    value: what it asks for, in words; None for a removal.
    creates: whether it can have created a version.
    accepts: whether it can succeed at a version without changing it; None if it never can.
    is_deferred: the controller may carry it out after the response.
    """

    entry: RegisterKey
    value: str | None
    creates: Callable[[Version], bool]
    accepts: Callable[[Version], bool] | None
    is_deferred: bool = False


class Effects:
    """Lists the effects of requests, once all records are known.

    is_on_zookeeper: whether a version was committed in ZooKeeper.
    default_counts: the servers' values of `num.partitions`; empty if they are not known.
    default_factors: the same for a topic's replication factor.
    """

    def __init__(
        self,
        registers: Registers,
        is_on_zookeeper: Callable[[Version], bool],
        default_counts: Sequence[int],
        default_factors: Callable[[str], Sequence[int]],
    ) -> None:
        self._registers = registers
        self._is_on_zookeeper = is_on_zookeeper
        self._default_counts = default_counts
        self._default_factors = default_factors

    def of(self, request: ChangeRequest, success: ChangeRequest | None) -> Iterator[Effect]:
        """Yield the effects of one attempt. success: its successful response, if any."""
        topic_id = success.topic_id if isinstance(success, ev.TopicChange) else None
        match request:
            case ev.CreateTopic():
                yield from self._of_creation(request, topic_id)
                yield from self._of_new_partitions(
                    request, success, len(request.assignments or ()) or request.partitions
                )
            case ev.DeleteTopic():
                yield self._of_deletion(request.key, topic_id)
            case ev.CreatePartitions():
                yield from self._of_new_partitions(request, success, request.count_)
            case ev.Reassign():
                yield from self._of_reassignment(request, topic_id)
            case ev.AclChange():
                yield _of_acl(request, success)
            case ev.AddController():
                yield _write(RegisterKey(Kind.VOTER, "", str(request.key)), str(request.directory))._replace(
                    accepts=None
                )
            case ev.RemoveController():
                yield _write(RegisterKey(Kind.VOTER, "", str(request.key)), None)._replace(accepts=None)
            case ev.UnregisterBroker():
                yield _write(RegisterKey(Kind.REGISTRATION, "", str(request.key)), None)
            case ev.AlterConfig() if success and not self._registers.ids_of(request.key):
                yield _write(RegisterKey(Kind.TOPIC, "", request.key), "present")
            case _:
                yield _write(RegisterKey(Kind.SETTING, resource_of(request), request.name), as_text(request.value_))

    def lacks_older_partitions(self, entry: RegisterKey, version: Version) -> bool:
        """Whether this is a partition's first state in ZooKeeper, and no partition below it ever has one.

        If a request added the partition, nothing shows which replication factor it must have.
        """
        return (
            entry.kind == Kind.ASSIGNMENT
            and version.before is None
            and entry.name != "0"
            and self._is_on_zookeeper(version)
            and not any(self._factors_of_older(entry, version.index))
        )

    def _of_creation(self, request: ev.CreateTopic, topic_id: str | None) -> Iterator[Effect]:
        yield Effect(
            RegisterKey(Kind.TOPIC, "", request.key),
            topic_id or "any id",
            lambda version: version.before is None and topic_id in (None, version.value),
            None,
        )
        resource = resource_of(request)
        given = {
            RegisterKey(Kind.SETTING, resource, name): as_text(text) for name, text in (request.configs or {}).items()
        }
        for entry, value in {**dict.fromkeys(self._registers.entries(Kind.SETTING, resource)), **given}.items():
            yield _write(entry, value)._replace(creates=partial(self._is_initial_setting, value))

    def _is_initial_setting(self, value: str | None, version: Version) -> bool:
        """In ZooKeeper, a creation replaces the settings before it learns whether the name is still free."""
        return version.value == value and (version.is_of_new_topic or self._is_on_zookeeper(version))

    def _of_new_partitions(
        self, request: ev.CreateTopic | ev.CreatePartitions, success: ChangeRequest | None, count: int
    ) -> Iterator[Effect]:
        """Yield the creation of each partition below `count`. If that is -1, the broker's default decides."""
        topic_id = success.topic_id if isinstance(success, ev.TopicChange) else None
        versions = self._registers.versions(RegisterKey(Kind.TOPIC, "", request.key))
        # In ZooKeeper mode, the controller gives a partition its first state some time after the request's write. The
        # broker waits until its cache has leaders, but these may belong to another topic of that name.
        has_waited = success is not None and sum(version.index < success.index for version in versions[1:]) == 1
        counts = self._default_counts if count < 0 else [count]
        for life in (version for version in versions if version.value and topic_id in (None, version.value)):
            assignments = self._registers.entries(Kind.ASSIGNMENT, life.value)
            firsts = [self._registers.versions(entry)[1] for entry in assignments]
            # In ZooKeeper mode the numbers can have gaps: a partition without a live replica gets no state.
            known = max((int(entry.name) + 1 for entry in assignments), default=0)
            is_deferred = not has_waited and any(map(self._is_on_zookeeper, (life, *firsts)))
            most = max(counts, default=max(1, known))
            for index in range(most if topic_id else min(most, max(1, known) if count < 0 else known)):
                entry = RegisterKey(Kind.ASSIGNMENT, life.value, str(index))
                fits = partial(self._is_placed_as_asked, request, entry)
                accepts = _is_present if index < min(counts, default=1) else _is_anything
                yield Effect(entry, "a new partition", fits, accepts, is_deferred)

    def _is_placed_as_asked(
        self, request: ev.CreateTopic | ev.CreatePartitions, entry: RegisterKey, version: Version
    ) -> bool:
        if version.before is not None:
            return False
        if isinstance(request, ev.CreatePartitions):
            older = self._factors_of_older(entry, request.index)
            return self.lacks_older_partitions(entry, version) or len(version.value.origin) in older
        if request.assignments:
            return _has_target(tuple(request.assignments[int(entry.name)]), version)
        factors = self._default_factors(request.key) if request.replication_factor < 0 else [request.replication_factor]
        return not factors or len(version.value.replicas) in factors

    def _factors_of_older(self, entry: RegisterKey, start: int) -> Iterator[int]:
        """Yield the replication factors that the partitions below this one have had from the event `start` on.

        An added partition gets the factor of an existing one, with or without the replicas that a reassignment adds.
        """
        for index in range(int(entry.name)):
            for version in reversed(self._registers.versions(entry._replace(name=str(index)))[1:]):
                yield from (len(version.value.replicas), len(version.value.origin))
                if version.index < start:
                    break

    def _of_deletion(self, topic: str, topic_id: str | None) -> Effect:
        entry = RegisterKey(Kind.TOPIC, "", topic)
        if topic_id is None:
            return _write(entry, None)
        versions = self._registers.versions(entry)
        removal = next(
            (candidate for candidate in versions if candidate.before == topic_id and candidate.value is None), None
        )
        if removal is None or not (
            self._is_on_zookeeper(removal) or self._is_on_zookeeper(versions[removal.number - 1])
        ):
            return Effect(entry, None, lambda version: version is removal, None)
        # In ZooKeeper mode a deletion marks the name, and succeeds once the topic that it had found is gone.
        return Effect(
            entry, None, lambda version: version.value is None, lambda candidate: candidate.number >= removal.number
        )

    def _of_reassignment(self, request: ev.Reassign, topic_id: str | None) -> Iterator[Effect]:
        topic, index = split_partition(request.key)
        for known_id in [topic_id] if topic_id else self._registers.ids_of(topic):
            entry = RegisterKey(Kind.ASSIGNMENT, known_id, index)
            if request.replicas is None:
                yield Effect(entry, "cancellation", _is_cancellation, _is_at_rest)
            else:
                has_target = partial(_has_target, tuple(request.replicas))
                yield Effect(entry, str(list(request.replicas)), has_target, has_target)


def resource_of(request: ChangeRequest | ev.EntriesRead) -> str:
    """Return the `type:name` of what a request is about."""
    match request:
        case ev.AlterBrokerConfig():
            return f"broker:{'' if request.key == ev.ALL_BROKERS else request.key}"
        case ev.AlterGroupConfig():
            return f"group:{request.key}"
        case ev.Reassign():
            return f"topic:{split_partition(request.key)[0]}"
        case ev.TopicChange() | ev.AlterConfig() | ev.DescribeConfig():
            return f"topic:{request.key}"
    return str(request.key)


def _write(entry: RegisterKey, value: str | None) -> Effect:
    def has_value(version: Version) -> bool:
        return bool(version.value == value)

    return Effect(entry, value, has_value, has_value)


def _of_acl(request: ev.AclChange, success: ChangeRequest | None) -> Effect:
    """A KRaft controller's response also says whether the request has changed the entry."""
    entry = RegisterKey(Kind.ACL, request.key, f"{request.principal} {request.operation} {request.permission}")
    effect = _write(entry, request.permission if isinstance(request, ev.CreateAcl) else None)
    match success:
        case ev.CreateAcl(created=True) | ev.DeleteAcl(deleted=True):
            return effect._replace(accepts=None)
        case ev.CreateAcl(created=False) | ev.DeleteAcl(deleted=False):
            return effect._replace(creates=lambda _: False)
    return effect


def _is_present(version: Version) -> bool:
    return version.value is not None


def _is_anything(_: Version) -> bool:
    return True


def _has_target(replicas: tuple[int, ...], version: Version) -> bool:
    return version.value is not None and version.value.target == replicas


def _is_cancellation(version: Version) -> bool:
    return version.before is not None and _has_target(version.before.origin, version)


def _is_at_rest(version: Version) -> bool:
    return version.value is not None and version.value.target == version.value.origin
