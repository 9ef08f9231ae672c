"""The types of the protocol's epoch fields. Each says what its epoch means, and so what checks it.

No epoch field may be a plain `int`. `cluster.message_epochs` derives from these types what the transport compares.
"""

from dataclasses import dataclass
from typing import Annotated

from fencepost.histories.seen_epochs import EpochKind


@dataclass(frozen=True, slots=True)
class Fences:
    """The receiver must not obey the message if it has adopted a newer epoch of this kind. The transport checks that.

    A leader epoch is that of the message's `topic` and `partition`.
    owner: the field with the id of the broker whose epoch it is. By default it is the receiver's.
    unless: a field that is true if the epoch cannot be compared.
    """

    kind: EpochKind
    owner: str | None = None
    unless: str | None = None


@dataclass(frozen=True, slots=True)
class CheckedBy:
    """The epoch fences too, but by state that only its receiver's role has. This rule compares the two."""

    rule: str | None


@dataclass(frozen=True, slots=True)
class Informs:
    """The field gives its sender no authority: it describes a log or a state, or hands out an epoch."""


QuorumEpoch = Annotated[int, Fences(EpochKind.QUORUM)]
ControllerEpoch = Annotated[int, Fences(EpochKind.CONTROLLER)]
LeaderEpoch = Annotated[int, Fences(EpochKind.LEADER)]
SenderEpoch = Annotated[int, Fences(EpochKind.BROKER, owner="broker_id")]
#: A KRaft controller knows a broker by another epoch than ZooKeeper does.
ReceiverEpoch = Annotated[int, Fences(EpochKind.BROKER, unless="is_kraft_controller")]

#: A follower's broker epoch, which a leader compares with its metadata.
ReplicaEpoch = Annotated[int, CheckedBy("EpochFencing")]
#: The epochs of the state on which a leader has based its proposal of an ISR.
ProposalEpoch = Annotated[int, CheckedBy("EpochFencing")]
#: The broker epoch with which a proposal names a member.
MemberBrokerEpoch = Annotated[int, CheckedBy("UncleanReplicaExcluded")]
ProducerEpoch = Annotated[int, CheckedBy("NoStaleAuthority")]
CoordinatorEpoch = Annotated[int, CheckedBy("NoStaleAuthority")]
#: A classic group's generation, or a member epoch in its place.
Generation = Annotated[int, CheckedBy("EpochFencing")]

ZabEpoch = Annotated[int, CheckedBy("NoStaleAuthority")]
MemberEpoch = Annotated[int, CheckedBy("GroupResponseIsTrue")]
#: The epochs of a share-partition's state, and of the leader that reads or writes it.
ShareEpoch = Annotated[int, CheckedBy("ShareLeaderFenced")]

ReportedEpoch = Annotated[int, Informs()]
#: The number of a request in its session.
SessionEpoch = Annotated[int, Informs()]
#: Pairs of an epoch and the offset at which it began.
EpochStarts = Annotated[tuple[tuple[int, int], ...], Informs()]
#: No rule checks that the receiver refuses a stale one. Only requests that change no offset or record may have it.
UncheckedEpoch = Annotated[int, CheckedBy(None)]
