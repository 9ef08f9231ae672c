"""NoFalseRefusal: a permanent refusal states a fact, and the fact must be true.

`Recovered` follows the heal when all servers work again. `state.has_lasted` says that a created topic still exists, and
that nobody may be deleting it. `withdraw` counts a check as skipped.

*NoFalseRefusal.* Other rules accept such an error as a normal response, so a server that refuses too much would pass.
Example: a broker expects the wrong sequence number. It refuses every second batch, and the producer bumps its epoch and
continues.

*NoFalseRefusal.* An error is reported only if nothing in the history could explain it:

- A topic or a group is not authorised, but no broker has denied it since shortly before the request. Any topic counts
  for a request about a group.
- A topic is unknown after all servers have recovered, but it was created before the heal and not deleted since.
- A sequence is out of order, but since the client's last acknowledged write to the partition, none of its writes there
  has failed, and no leader has lacked one of its records. It is an expected loss if a later batch overtook the refused
  one at a leader without state for the producer (KAFKA-14359), or if a second such leader has just stored the overtaken
  batch, and so expects a sequence that the producer has already used.
- A topic already exists, says a quick response after the recovery, but nobody had created it.
- An election or a reassignment finds its topic invalid or unknown, but the topic was created and not deleted since.
  (A deposed controller may not know a topic, so an unknown one must have been created before any fault on a server.)
- A reassignment is refused because none is in progress, but it does not ask to cancel one.
- A refusal states something about a topic, such as that it needs no election or has an illegal name. But its name is
  legal, and it has never existed.
- A voter change finds no leader, although all servers had recovered and no node has changed its role since.
- A consumer's leave is malformed, although the same client was able to join.
- A change is invalid, but it removes a setting, sets a quota or a user's credential to a whole number above 0, or adds
  an ACL for a named topic, group or transactional id.
"""

import re
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy.causes import LOST_WITH_LOG, NO_CAUSE, NOT_OBSERVED, OVERTAKEN_BATCH, Cause
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition, topic_of

FALSE_REFUSAL = Rule(
    "NoFalseRefusal",
    "A permanent refusal, such as a denial or a wrong sequence, states a true fact.",
    "manual",
    assumes=INTACT_RECORDS,
)

_OnPartition = ev.Produce | ev.ListOffsets | ev.FinalRead
_OnTopic = ev.DescribeConfig | ev.AlterConfig
_OnGroup = ev.Poll | ev.Subscribe | ev.CommitOffsets | ev.FetchOffsets
_OnMissingTopic = _OnTopic | ev.DeleteTopic | ev.CreatePartitions | ev.ElectLeader | ev.Reassign
#: These cannot be the reason to refuse a request about a missing topic with a legal name.
_NOT_FOR_MISSING_TOPICS = (
    "TOPIC_ALREADY_EXISTS",
    "INVALID_TOPIC_EXCEPTION",
    "INVALID_PARTITIONS",
    "ELECTION_NOT_NEEDED",
    "PREFERRED_LEADER_NOT_AVAILABLE",
    "ELIGIBLE_LEADERS_NOT_AVAILABLE",
)
#: No timeout is this short, so a faster response is not that of a retry.
_QUICK_US = 100_000


class FalseRefusals(BaseChecker):
    """Takes constant time for each event."""

    name = "false-refusals"
    claim = ClaimKind.RECOVERY
    rules = (FALSE_REFUSAL,)
    due = MappingProxyType({FALSE_REFUSAL: _OnPartition | _OnTopic | _OnGroup})
    views = (View.WHOLE,)
    needs = frozenset({"authorised", "log-truncate"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: A broker records no decision about a resource without ACLs.
        self._denies_unseen = header.properties.get("allow.everyone.if.no.acl.found") != "true"
        #: resource (`topic:orders`) -> when a broker last denied it
        self._denied_us: dict[str, int] = {}
        #: A process id modulo this number is its client.
        self._clients = max(1, len(header.clients))
        self._heal: ev.Heal | None = None
        self._has_recovered = False
        #: topic -> its last acknowledged creation before the heal
        self._created: dict[str, ev.CreateTopic] = {}
        #: (client, partition) -> its last acknowledged idempotent write
        self._last_writes: dict[tuple[int, str], ev.Produce] = {}
        #: The (client, partition) with a failed write since, which may have left a gap in the sequence.
        self._in_doubt: set[tuple[int, str]] = set()
        self._invoked: dict[int, Event] = {}
        #: (partition, producer id) -> the first entry of each of its batches on any leader
        self._batches: dict[tuple[str, int], list[LogEntry]] = {}
        #: (broker, partition, producer id) of the expired producers
        self._forgotten: set[tuple[int, str, int]] = set()
        #: The first record of a batch -> its append by a leader that had no state for the producer
        self._unchecked: dict[str, ev.LogAppend] = {}
        #: process -> whether its open operation began after the recovery
        self._is_late: dict[int, bool] = {}
        #: The topics that were created before any fault on a server.
        self._created_early: set[str | None] = set()
        #: process -> its open election or reassignment
        self._moves: dict[int, ev.ElectLeader | ev.Reassign] = {}
        #: topic -> the request to create it; None if there were several, or if the topic existed before
        self._first_creations: dict[str | None, Event | None] = {}

    def is_due(self, event: Event) -> bool:
        return event.type not in (INVOKE, OK)

    @handles()
    def _on_consumer(self, event: ev.ConsumerState) -> None:
        if event.error == "INVALID_REQUEST" and event.state == "left":
            self.report(
                FALSE_REFUSAL,
                f"The leave of member {event.member} from group {event.key} was "
                "refused with INVALID_REQUEST, although its client had been able to join",
                event,
            )

    @handles(FAIL)
    def _on_refused_change(self, event: ev.AlterConfig | ev.AlterClient | ev.CreateAcl) -> None:
        if event.error in ("INVALID_REQUEST", "INVALID_CONFIG") and _is_surely_valid(event):
            message = f"A client's {event.f} {event.key} was refused with {event.error}, although it was valid"
            self.report(FALSE_REFUSAL, message, event)

    @handles()
    def _on_missing_topic(self, event: _OnMissingTopic) -> None:
        # An application's request can be malformed in ways that the history does not show.
        has_only_name = isinstance(event, ev.DeleteTopic | ev.DescribeConfig) and self.header.application is None
        is_name_refused = has_only_name and f"{event.error}".startswith("INVALID_")
        if event.error not in _NOT_FOR_MISSING_TOPICS and not is_name_refused:
            return
        topic = topic_of(event.key) if isinstance(event, ev.ElectLeader | ev.Reassign) else event.key
        may_exist = topic in self._first_creations or any(
            topic_of(name) == topic for name, _ in self.state.metadata.elections
        )
        if not may_exist and re.fullmatch(r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,248}", topic):
            why = "although that topic has never existed, and its name is legal"
            self.report(FALSE_REFUSAL, f"A client's {event.f} {event.key} was refused with {event.error}, {why}", event)

    @handles()
    def _on_voter_change(self, event: ev.AddController | ev.RemoveController) -> None:
        if event.error == "NOT_LEADER_OR_FOLLOWER":
            recovered = self.state.timeline.last(event.index, ev.Recovered)
            if recovered is not None and not any(self.state.timeline.later(recovered.index, ev.RaftState)):
                why = "although all servers had recovered, and the quorum has kept its leader since"
                self.report(
                    FALSE_REFUSAL,
                    f"A client's {event.f} {event.key} was refused with {event.error}, {why}",
                    event,
                    against=recovered,
                )

    @handles()
    def _on_move(self, event: ev.ElectLeader | ev.Reassign) -> None:
        if event.type == INVOKE:
            self._moves[event.process] = event
            return
        asked = self._moves.pop(event.process)
        topic, index = split_partition(event.key)
        created = self._lasting(topic)
        is_known = (
            created is not None
            and topic in self._created_early
            and created.index < asked.index
            and index.isdecimal()
            and int(index) < created.partitions
        )
        if (
            event.error == "NO_REASSIGNMENT_IN_PROGRESS"
            and isinstance(asked, ev.Reassign)
            and asked.replicas is not None
        ):
            why = "it did not ask to cancel one"
        elif created and (
            event.error == "INVALID_TOPIC_EXCEPTION" or (event.error == "UNKNOWN_TOPIC_OR_PARTITION" and is_known)
        ):
            why = f"the topic has existed since event {created.index}, and nobody has asked to delete it"
        else:
            return
        self.report(
            FALSE_REFUSAL,
            f"A client's {event.f} {event.key} was refused with {event.error}, although {why}",
            event,
            (asked.index,),
        )

    @handles()
    def _on_creation(self, event: ev.CreateTopic) -> None:
        first = self._first_creations.get(event.key)
        if event.type == INVOKE:
            is_new = (
                self._has_recovered
                and event.key not in self._first_creations
                and not any(name.startswith(f"{event.key}-") for name in self.state.metadata.partitions)
            )
            self._first_creations[event.key] = event if is_new else None
        elif event.type == OK:
            servers = self.header.servers
            if self.state.faults.healthy_since(servers) == 0:  # no fault has hit a server yet
                self._created_early.add(event.key)
            elif self._heal is None:
                self._created_early.discard(event.key)
        elif event.error == "TOPIC_ALREADY_EXISTS" and first and event.time_us < first.time_us + _QUICK_US:
            self.report(
                FALSE_REFUSAL,
                f"A client's create-topic {event.key} was refused with {event.error}, although "
                "nobody else had created that topic",
                event,
                (first.index,),
            )

    @handles()
    def _on_decision(self, event: ev.Authorised) -> None:
        if not event.allowed:
            self._denied_us[event.key] = event.time_us

    @handles()
    def _on_heal(self, event: ev.Heal) -> None:
        self._heal = event

    @handles()
    def _on_recovered(self, event: ev.Recovered) -> None:
        self._has_recovered = self._heal is not None

    @handles()
    def _on_expired(self, event: ev.ProducersExpired) -> None:
        self._forgotten.update((event.node, event.key, producer_id) for producer_id in event.producer_ids)

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        """Note a batch whose sequence the leader could not check: it never had, expired or skipped the producer."""
        if event.producer is None or event.is_of_transaction:
            return
        producer_id = event.producer[0]
        log = self.state.ledger.of(event).replica(event.node)
        earlier = self._batches.setdefault((event.key, producer_id), [])
        place = (event.node, event.key, producer_id)
        last = next(filter(log.holds, reversed(earlier)), None)
        if last is None or place in self._forgotten or self.state.started_over(event, last.offset):
            self._unchecked[event.records[0]] = event
        self._forgotten.discard(place)
        earlier.append(log.entries[event.base_offset])

    @handles()
    def _on_operation(self, event: _OnPartition | _OnTopic | _OnGroup | ev.CreateTopic) -> None:
        process, key = event.process, event.key or ""
        writer = process % self._clients, key
        if event.type == INVOKE:
            self._is_late[process] = self._has_recovered
            self._invoked[process] = event
        elif event.type == OK:
            if isinstance(event, ev.CreateTopic) and self._heal is None and self.state.has_lasted(event):
                self._created[key] = event
            elif isinstance(event, ev.Produce) and event.idempotent and event.acks == ev.ACKS_ALL:
                self._last_writes[writer] = event
                self._in_doubt.discard(writer)
        else:
            self.compared(FALSE_REFUSAL)
            why = self._why_false(event, key, self._is_late.get(process, False))
            if why is not None:
                message = f"A client's {event.f} {key} was refused with {event.error}, {why}"
                self.report(FALSE_REFUSAL, message, event, cause=self._overtaking(event))
            if event.f == "produce":
                self._in_doubt.add(writer)

    def _lasting(self, topic: str) -> ev.CreateTopic | None:
        """Return the creation of a topic that has existed ever since."""
        created = self._created.get(topic)
        return created if created is not None and self.state.has_lasted(created) else None

    def _overtaking(self, event: Event) -> Cause:
        """A leader without state for a producer accepts any sequence, and then refuses the batches before it."""
        if not isinstance(event, ev.Produce) or event.error != "OUT_OF_ORDER_SEQUENCE_NUMBER":
            return NO_CAUSE
        misplaced = dict.fromkeys(event.records[1:], "first")
        writer = event.process % self._clients, event.key
        if writer in self._last_writes and writer not in self._in_doubt:
            misplaced |= dict.fromkeys(_overtaken(self._last_writes[writer]), "after the batch that had overtaken it")
        for record, when in misplaced.items():
            if (append := self._unchecked.get(record)) is not None:
                words = f"Broker {append.node} had no state for the producer, and accepted {record} {when}"
                return Cause(OVERTAKEN_BATCH, words, (append.index,))
        return NO_CAUSE

    def _why_false(self, event: ev.KafkaOperation, key: str, is_late: bool) -> str | None:
        """Return a clause that says why a refusal is false, or None. `is_late`: the request began after recovery."""
        topic, index = split_partition(key) if isinstance(event, _OnPartition) else (key, "0")
        if event.error in ("TOPIC_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED"):
            return None if self._may_be_denied(event, topic) else "although no ACL had denied that request"
        created = self._lasting(topic) if isinstance(event, _OnPartition | _OnTopic) else None
        if created is None or int(index) >= max(1, created.partitions):
            return None
        if event.error == "UNKNOWN_TOPIC_OR_PARTITION" and is_late:
            return f"although all servers had recovered, and the topic has existed since event {created.index}"
        if not isinstance(event, ev.Produce) or event.error != "OUT_OF_ORDER_SEQUENCE_NUMBER":
            return None
        if self._overtaking(event) is not NO_CAUSE:
            return "although the client had sent its batches in order"
        writer = event.process % self._clients, key
        if self._has_leader_lacked(event, self._last_writes.get(writer)):
            self.withdraw(FALSE_REFUSAL, LOST_WITH_LOG)
        elif writer in self._in_doubt:
            self.withdraw(FALSE_REFUSAL, NOT_OBSERVED)
        else:
            return "although none of the client's writes to that partition had failed or was lost since its last one"
        return None

    def _may_be_denied(self, event: ev.KafkaOperation, name: str) -> bool:
        """Return whether an ACL can explain the refusal of this operation.

        name: the topic or group of the operation. A member's request in the background may be older than it.
        """
        since: Event = self._invoked[event.process]
        if event.error == "GROUP_AUTHORIZATION_FAILED":
            group = event.group if isinstance(event, ev.Poll) else name
            resources = [f"group:{group}"]
            states = self.state.timeline.all(ev.ConsumerState, key=group)
            # A consumer keeps this error until its next operation, and is closed by it.
            closed = {one.consumer for one in states if one.index > since.index and one.error == event.error}
            since = min([since, *(one for one in states if one.consumer in closed)])
        elif isinstance(event, _OnGroup):
            resources = [resource for resource in self._denied_us if resource.startswith("topic:")]
        else:
            resources = [f"topic:{name}"]
        since_us = since.time_us - self.header.recovery_us.get("clients", 0)
        if any(self._denied_us.get(resource, since_us - 1) >= since_us for resource in resources):
            return True
        if self._denies_unseen:
            self.withdraw(FALSE_REFUSAL, NOT_OBSERVED)
        return self._denies_unseen

    def _has_leader_lacked(self, refused: ev.Produce, last: ev.Produce | None) -> bool:
        """Whether a leader began without a record of the refused write, or of the client's last acknowledged one."""
        records = [*refused.records, *last.records] if last else refused.records
        return any(
            partition.is_abandoned(entry)
            for record in records
            for partition, entry in self.state.ledger.written(refused.key, record)
        )


def _overtaken(write: ev.Produce) -> list[str]:
    """Return the records of an acknowledged write that were stored after its last one."""
    offsets = write.offsets or ()
    return [record for record, offset in zip(write.records, offsets, strict=False) if offset > offsets[-1]]


def _is_surely_valid(change: ev.AlterConfig | ev.AlterClient | ev.CreateAcl) -> bool:
    """Whether the change is valid for any setting. The name of a quota in a history is a known one."""
    if isinstance(change, ev.AlterConfig):
        return change.value_ is None
    kind, _, name = change.key.partition(":")
    if isinstance(change, ev.CreateAcl):
        return kind != "cluster" and name != ""
    if change.name.startswith("SCRAM") and not (kind == "user" and name):
        return False
    return change.value_ is None or re.fullmatch("[1-9][0-9]{0,17}", str(change.value_)) is not None
