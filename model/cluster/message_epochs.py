"""The epochs that messages carry, and which responses accept them. `epoch_witness` uses this.

A *scope* says which epoch is meant: the quorum's, the controller's, one broker's, or one partition's leader epoch. An
*authority* is one epoch of a message, with its scope. The types of a message's fields say which it has
(`protocol.epochs`), and it has those of its parts too.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from importlib import import_module
from inspect import get_annotations
from itertools import chain
from operator import attrgetter, itemgetter
from pkgutil import iter_modules
from typing import Annotated, Any, get_args, get_origin

from fencepost.histories.seen_epochs import CONTROLLER, FENCING_ERRORS, QUORUM, EpochKind, FencedEpoch, Scope, SeenEpoch
from fencepost.model import protocol
from fencepost.model.protocol import data, errors, raft, zk_controller
from fencepost.model.protocol.epochs import Fences

#: An epoch of a message: its scope, its value, and the id of the topic if the message has one.
Authority = tuple[Scope, int, str | None]
ControlRequest = (
    zk_controller.LeaderAndIsrRequest | zk_controller.UpdateMetadataRequest | zk_controller.StopReplicaRequest
)
_LEADER = EpochKind.LEADER


#: Returns the authorities of several values of one type.
_Reader = Callable[[Iterable[Any]], list[Authority]]


def protocol_types() -> list[type]:
    """Return the classes of all messages, and of their parts."""
    modules = [import_module(f"{protocol.__name__}.{module.name}") for module in iter_modules(protocol.__path__)]
    return [
        kind
        for module in modules
        for kind in vars(module).values()
        if isinstance(kind, type) and kind.__module__ == module.__name__
    ]


def field_types(kind: type) -> dict[str, Any]:
    """Return the declared type of each field of a class, also of the inherited ones."""
    return {name: hint for base in reversed(kind.__mro__) for name, hint in get_annotations(base).items()}


@cache
def _reader(hint: Any) -> _Reader | None:
    """Return the reader for a message, a part of one, or a tuple of parts. None if that has no authority."""
    readers: list[_Reader] = []
    if get_origin(hint) is tuple and get_args(hint)[-1] is ...:
        each = _reader(get_args(hint)[0])
        return each and (lambda values: each(chain.from_iterable(values)))
    if get_origin(hint) is tuple:
        parts = enumerate(map(_reader, get_args(hint)))
        readers = [_of_part(itemgetter(position), part) for position, part in parts if part]
    elif isinstance(hint, type) and hint.__module__.startswith(protocol.__name__):
        for name, declared in field_types(hint).items():
            if get_origin(declared) is Annotated and isinstance(use := get_args(declared)[1], Fences):
                readers.append(_of_field(hint, name, use))
            elif part := _reader(declared):
                readers.append(_of_part(attrgetter(name), part))
    elif get_origin(hint) is not Annotated and any(map(_reader, get_args(hint))):
        raise TypeError(f"the epochs in {hint} cannot be read; put the parts of a message into a tuple")
    if len(readers) < 2:
        return readers[0] if readers else None
    return lambda values: [found for value in values for read in readers for found in read((value,))]


def _of_part(get: Callable[[Any], Any], read: _Reader) -> _Reader:
    return lambda values: read(map(get, values))


def _of_field(owner: type, field: str, use: Fences) -> _Reader:
    kind, epoch, declared = use.kind, attrgetter(field), field_types(owner)
    if kind == _LEADER and {"name", "topic_id"} <= declared.keys():  # most messages are fetches, so this is faster
        parts = attrgetter("name", field, "topic_id")
        return lambda values: [((kind, name), sent, topic_id) for name, sent, topic_id in map(parts, values)]
    if kind == _LEADER:
        return lambda values: [
            ((kind, f"{value.topic}-{value.partition}"), epoch(value), getattr(value, "topic_id", None))
            for value in values
        ]
    subject, unless = use.owner, use.unless
    return lambda values: [
        ((kind, str(getattr(value, subject)) if subject else ""), epoch(value), None)
        for value in values
        if not (unless and getattr(value, unless))
    ]


#: By the type of a message, the reader of such messages. A negative epoch was not sent.
AUTHORITIES: dict[type, _Reader] = {kind: read for kind in protocol_types() if (read := _reader(kind))}


def is_accepted(response: Any, scope: Scope) -> bool:
    """Return whether a response accepts the part of its request that has an epoch of this scope."""
    _, partition = scope
    if isinstance(response, data.FollowerFetchResponse):
        return any(part.name == partition and answer.error is None for part, answer in response.partitions)
    refused = [f"{topic}-{index}" for (topic, index), _ in getattr(response, "partition_errors", ())]
    return response.error in (None, errors.NEW_LEADER_ELECTED) and partition not in refused


def refused_epoch(request: Any, response: Any, scope: Scope) -> FencedEpoch | None:
    """Return the kind of a request's stale epoch of this scope, if the response refuses it for that very reason."""
    kind, partition = scope
    if isinstance(response, data.FollowerFetchResponse):
        error = next((answer.error for part, answer in response.partitions if part.name == partition), None)
        return FENCING_ERRORS.get(error)
    if kind == _LEADER and not isinstance(request, ControlRequest):
        return FENCING_ERRORS.get(response.error)
    if kind == _LEADER:
        # Kafka refuses one partition's stale leader epoch in LeaderAndIsr with STALE_CONTROLLER_EPOCH.
        by_partition = {f"{topic}-{index}": error for (topic, index), error in response.partition_errors}
        return FencedEpoch.LEADER if by_partition.get(partition) in FENCING_ERRORS else None
    if scope == QUORUM and response.error in FENCING_ERRORS:
        is_of_leader = isinstance(request, raft.BeginQuorumEpochRequest | raft.EndQuorumEpochRequest)
        return FencedEpoch.CONTROLLER if is_of_leader else FencedEpoch.QUORUM
    own = FencedEpoch.CONTROLLER if scope == CONTROLLER else FencedEpoch.BROKER
    return own if FENCING_ERRORS.get(response.error) == own else None


#: The requests that can end a role of their receiver.
RoleRequest = ControlRequest | raft.VoteRequest | raft.BeginQuorumEpochRequest | raft.EndQuorumEpochRequest


def ended_roles(request: RoleRequest, held: Mapping[Scope, SeenEpoch]) -> Iterator[Scope]:
    """Yield those of a node's roles that the request ends. held: the epochs that the node has adopted."""
    if isinstance(request, zk_controller.StopReplicaRequest):
        for state in request.partitions:
            scope = _LEADER, f"{state.topic}-{state.partition}"
            if state.delete_partition and scope in held and not held[scope].fences(state.leader_epoch):
                yield scope
        return
    for scope, epoch, topic_id in AUTHORITIES[type(request)]((request,)):
        seen = held.get(scope)
        if scope[0] in (_LEADER, EpochKind.QUORUM) and seen and seen.epoch < epoch and seen.topic_id == topic_id:
            yield scope
