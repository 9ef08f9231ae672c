"""How often a request can have taken effect, and how stale the server was that answered it.

Both follow from what other nodes have observed. No figure of the answering server counts.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import takewhile
from typing import NamedTuple

from fencepost.checkers.kafka.registers.committed import Kind, RegisterKey, Version
from fencepost.checkers.kafka.registers.effects import ChangeRequest, SettingRequest, resource_of
from fencepost.checkers.kafka.registers.refusals import ServerAttempts
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.timeline import Timeline
from fencepost.checkers.state.znode_writes import (
    has_failed_on_topic,
    has_unanswered_topic_write,
    is_answered,
    read_offsets,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK
from fencepost.histories.header import Header
from fencepost.histories.zxids import QUORUM_BASE

#: A client records these errors as indeterminate, because an earlier attempt may have caused them. The attempt that
#: got the error has ended.
_REFUSALS = frozenset(
    {
        *("TOPIC_ALREADY_EXISTS", "UNKNOWN_TOPIC_OR_PARTITION", "INVALID_REPLICA_ASSIGNMENT"),
        *("NO_REASSIGNMENT_IN_PROGRESS", "BROKER_ID_NOT_REGISTERED", "DUPLICATE_VOTER", "VOTER_NOT_FOUND"),
    }
)


@dataclass(slots=True)
class Request:
    """A client's operation. `completion` is None while it is open."""

    invocation: ChangeRequest
    completion: ChangeRequest | None = None

    @property
    def success(self) -> ChangeRequest | None:
        """Its completion, if that is an acknowledgement."""
        return self.completion if self.completion is not None and self.completion.type == OK else None

    @property
    def end(self) -> int:
        """The index of its completion."""
        return NOW if self.completion is None else self.completion.index


class Attempts(NamedTuple):
    """The attempts of a request that got no acknowledgement.

    number: how many there are; None if the history does not show that.
    until: the index of the event after which none of them can take effect.
    """

    number: int | None
    until: int


class RequestPaths:
    """Follows requests from their clients to the servers that executed them."""

    def __init__(self, header: Header, timeline: Timeline) -> None:
        self._header = header
        self._timeline = timeline
        # Earlier releases have recorded neither.
        self._has_resends = ev.ForwardUnanswered.F in (header.observations or ()) or header.mode == "zk"
        self.has_answers = ev.ForwardAnswered.F in (header.observations or ())

    def is_on_zookeeper(self, version: Version) -> bool:
        """Whether a version was committed in ZooKeeper."""
        return version.event is not None and version.event.node in self._header.zookeepers

    def unacknowledged(self, request: Request) -> Attempts:
        """Count the client's unanswered attempts, and those that a broker has added when it forwarded them."""
        completion = request.completion
        if completion is None:
            return Attempts(None, NOW)
        is_refused = completion.error in _REFUSALS
        own = 0 if completion.type == FAIL else max(0, completion.open_attempts - (1 if is_refused else 0))
        until = NOW if own else completion.index
        if not self._has_resends:
            return Attempts(0 if completion.type == FAIL and not self._is_growth(request) else None, until)
        resends = len(list(self._forwards(ev.ForwardUnanswered, request, until)))
        # In ZooKeeper these take several steps, and can be refused after a write.
        has_steps = self._is_growth(request) or (is_refused and isinstance(completion, ev.CreateTopic))
        number = own + resends + (1 if has_steps and self._header.zookeepers else 0)
        return Attempts(number, NOW if resends and completion.may_act_later else until)

    @cached_property
    def _received(self) -> ServerAttempts:
        return ServerAttempts(self._timeline)

    def may_have_created(self, request: Request, entry: RegisterKey, version: Version) -> bool:
        """Whether what the servers have read and answered allows that an attempt of the request made this version.

        Their refusals count even if the client has timed out. Ask only when the history has ended.
        """
        invocation, timeline = request.invocation, self._timeline
        if not self._header.is_witnessed or version.event is None:
            return True
        is_of_setting = isinstance(invocation, ev.CreateTopic) and entry.kind == Kind.SETTING
        if is_of_setting and self.is_on_zookeeper(version):
            # A creation replaces the settings after it has found the name free, and before it takes the name.
            topic = str(invocation.key)
            if not has_failed_on_topic(timeline, "Exists", topic, range(invocation.index, version.index)):
                return False
            if has_failed_on_topic(timeline, "Create", topic, range(version.index, NOW)):
                return True
        operation, names = _as_received(invocation)
        attempts = [
            attempt
            for attempt in self._received.of(operation, version.index)
            if attempt.request.index > invocation.index and attempt.request.key in names
        ]
        if not attempts or any(self._received.may_have_written(attempt, version.event) for attempt in attempts):
            return True
        # A partition gets its first record some time after the write that has added it to its topic's znode.
        return isinstance(invocation, ev.CreateTopic | ev.CreatePartitions) and any(
            has_unanswered_topic_write(timeline, invocation.key, range(attempt.request.index, attempt.end))
            for attempt in attempts
        )

    @staticmethod
    def _is_growth(request: Request) -> bool:
        """Whether it was refused because the partitions exist, which a broker's first attempt may have created."""
        return isinstance(request.completion, ev.CreatePartitions) and request.completion.error == "INVALID_PARTITIONS"

    def rewrites(self, versions: Sequence[Version]) -> int:
        """Count the versions whose writer has missed ZooKeeper's response, and so may have written again."""
        in_zookeeper = filter(self.is_on_zookeeper, versions)
        return sum(not is_answered(self._timeline, version.offset % QUORUM_BASE) for version in in_zookeeper)

    def known_until(self, request: Request) -> int:
        """Return the index of an event before which the answering server must have known all committed changes.

        That is the invocation, unless the answer came from a replaced controller or a ZooKeeper server that lags.
        """
        invocation = request.invocation
        if self.has_answers:
            controllers = [answer.controller for answer in self._forwards(ev.ForwardAnswered, request, request.end)]
        else:
            controllers = [*self._header.controllers, *(self._header.brokers if invocation.f == ev.Reassign.F else ())]
        limits = [self._replacement_of(controller, invocation.index) for controller in controllers]
        if isinstance(invocation, ev.AclChange) and not (self.has_answers and controllers):
            path = f"/kafka-acl/{invocation.key.replace(':', '/', 1)}"
            limits += map(self._first_commit_after, read_offsets(self._timeline, path, invocation.index, request.end))
        return min([invocation.index, *limits])

    def _forwards[Forward: (ev.ForwardAnswered, ev.ForwardUnanswered)](
        self, kind: type[Forward], request: Request, until: int
    ) -> Iterator[Forward]:
        invocation = request.invocation
        operation, names = _as_received(invocation)
        meanwhile = takewhile(lambda event: event.index < until, self._timeline.later(invocation.index, kind))
        return (event for event in meanwhile if event.operation == operation and event.key in names)

    def _replacement_of(self, controller: int, moment: int) -> int:
        """Return when a controller was replaced that still considers itself active at this moment; otherwise NOW."""
        kinds = ev.ControllerClaimed, ev.ControllerRenounced, ev.NodeStopped
        claim = self._timeline.last(moment, *kinds, node=controller)
        if not isinstance(claim, ev.ControllerClaimed):
            return NOW
        quorum = self._timeline.quorum
        for other in self._timeline.all(ev.ControllerClaimed):
            is_of_same_mode = (other.node in quorum) == (controller in quorum)
            if is_of_same_mode and other.controller_epoch > claim.controller_epoch:
                return min(other.index, self._handover_after(claim))
        return self._handover_after(claim)

    def _handover_after(self, claim: ev.ControllerClaimed) -> int:
        if claim.node in self._timeline.quorum:
            return NOW
        commits = self._timeline.later(claim.index, ev.MetadataApplied)
        return next((commit.index for commit in commits if commit.node in self._timeline.quorum), NOW)

    def _first_commit_after(self, offset: int) -> int:
        """Return the index of the first committed change that a ZooKeeper server at this offset may lack."""
        first = NOW
        for commit in self._timeline.earlier(NOW, ev.MetadataApplied):
            if commit.node in self._header.zookeepers and (commit.end_offset - 1) % QUORUM_BASE <= offset:
                break
            first = commit.index
        return first


def _as_received(invocation: ChangeRequest) -> tuple[str, tuple[str | None, ...]]:
    """Return the name of a client's operation in the servers' events, and the keys that these can have."""
    is_of_config = isinstance(invocation, SettingRequest) and not isinstance(invocation, ev.AlterClient)
    return ev.AlterConfig.F if is_of_config else invocation.f, (None, resource_of(invocation).partition(":")[2])
