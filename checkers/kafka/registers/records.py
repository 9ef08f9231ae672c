"""Compares the committed records and znodes with the requests that servers got, and with their responses.

*MetadataChangeRequested.* Example: the controller answers FENCED_LEADER_EPOCH to a deposed leader, but writes the ISR
that it proposed. A record or znode of an unknown kind is a violation. MetadataWritesLinearizable checks the entries
that clients change.

*MetadataChangeRequested.* A registration, an unfencing, a controlled shutdown, offline replicas and a block of producer
ids need that broker's request, and a feature level needs UpdateFeatures. The duties are the first feature levels and
the number of partitions of an internal topic, both as configured, fencing, and the stages and copies of a migration.

*AcknowledgedMetadataWrite.* The same holds between servers: an ISR, a registration, an unfencing, producer ids, an
election, a controlled shutdown or a feature level must be committed when its response leaves the controller.
"""

from collections.abc import Callable, Iterator
from functools import cached_property
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.registers.defaults import configured_counts
from fencepost.checkers.kafka.registers.partition_changes import CommittedChange, PartitionChanges
from fencepost.checkers.kafka.registers.refusals import ServerAttempts
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED, CAUSED
from fencepost.checkers.kafka.registers.znodes import is_known_znode
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.change_decisions import CHOOSE_LEADER, has_chosen, public_instead
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.lost_brokers import is_full_batch
from fencepost.checkers.state.metadata_view import NO_LEADER, PartitionChange, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_writes import DELETIONS_ZNODE
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

#: The records that `writes` and `partition_changes` explain.
_OF_ENTRIES = frozenset(
    {
        *("TopicRecord", "RemoveTopicRecord", "PartitionRecord", "PartitionChangeRecord", "ConfigRecord"),
        *("ClientQuotaRecord", "UserScramCredentialRecord", "RemoveUserScramCredentialRecord"),
        *("AccessControlEntryRecord", "RemoveAccessControlEntryRecord", "UnregisterBrokerRecord"),
    }
)
_ELIGIBLE_LEADERS = "eligible.leader.replicas.version"
#: The ZkMigrationState of the batch that copies ZooKeeper's metadata.
_HANDOVER = 1


class _Record(NamedTuple):
    """A committed record.

    decided: the index of the event at which a request for it must be open.
    """

    event: ev.MetadataApplied
    decided: int
    kind: str
    fields: ev.RecordFields


class RequestedRecords(BaseChecker):
    """Checks responses at once. Records are checked at the end, because a refusal can follow its write."""

    name = "requested-records"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (CAUSED, ACKNOWLEDGED)
    tapped_rules = partial_rules = (CAUSED,)
    due = MappingProxyType({CAUSED: ev.MetadataApplied})
    views = (View.QUORUM, View.ZOOKEEPER)

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        # Whole Kafka's requests have had their fields since it shows snapshots, which only KRaft has.
        return header.is_witnessed or (header.is_tapped and header.offers(ev.RaftSnapshotCreated.F))

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._on_zookeeper = header.mode == "zk"
        self._requests: dict[int, ev.ControllerRequest] = {}
        self._records: list[_Record] = []
        self._changes: list[CommittedChange] = []
        self._marks: list[tuple[ev.ZkCommitted, str]] = []
        self._claim: ev.ControllerClaimed | None = None
        self._first_batch: Event | None = None
        self._is_finished = False

    def _has_one_log(self, event: Event) -> bool:
        """Return False, and count a skipped check, if the quorum has forgotten the state on which a change rests."""
        has_forked = not self._on_zookeeper and self.state.branches.has_forked
        return not (
            has_forked
            and self.is_exempt_in_advance([CAUSED], exemptions.forgotten_metadata(self.state), event, METADATA_LOG)
        )

    # --- what is committed ------------------------------------------------------------------------------------------

    @handles()
    def _on_claim(self, claim: ev.ControllerClaimed) -> None:
        if self._claim is None or claim.controller_epoch > self._claim.controller_epoch:
            self._claim = claim

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        view = self.state.metadata
        if not view.new_records or not self._has_one_log(event):
            return
        self._first_batch = self._first_batch or event
        self.compared(CAUSED, len(view.new_records))
        copied = self._copied_offsets()
        for offset, kind, fields in view.new_records:
            if kind not in _OF_ENTRIES and not (offset in copied and kind == "ProducerIdsRecord"):
                self._records.append(_Record(event, self._decision(event, offset, copied), kind, fields))
        if view.changes is not None:
            self._changes += self._changes_of(
                event, [partition for partition in view.changes.partitions if partition.offset not in copied]
            )

    def _decision(self, event: ev.MetadataApplied, offset: int, copied: range) -> int:
        """Kafka answers a broker during the copy's transaction, but that record takes effect only with its end."""
        is_held = self.header.is_tapped and not self._on_zookeeper and offset in copied
        writes = self.state.timeline.earlier(event.index, ev.MetadataWrite) if is_held else ()
        return next((write.index for write in writes if write.base_offset <= offset < write.end_offset), event.index)

    def _copied_offsets(self) -> range:
        """Return the new records of a migration's handover or dual writes, which are compared with their source."""
        records = self.state.metadata.new_records
        if self._on_zookeeper:
            is_dual = self.header.is_migration and self._claim and self._claim.node in self.header.controllers
            last = records[-1][0] if is_dual else None
        else:  # Kafka's batch can go on with other decisions after the handover.
            last = next(
                (offset for offset, _, fields in records if fields.get("zk_migration_state") == _HANDOVER), None
            )
        return range(0) if last is None else range(records[0][0], last + 1)

    def _changes_of(self, event: ev.MetadataApplied, changes: list[PartitionChange]) -> Iterator[CommittedChange]:
        view = self.state.metadata
        # One batch can have several decisions, and unfence a broker again.
        fenced = {
            fields["broker_id"]
            for _, kind, fields in view.new_records
            if kind == "BrokerRegistrationChangeRecord" and fields["fenced"]
        }
        for change in changes:
            before, after = change.before, change.after
            if before and after and (before.isr, before.leader) != (after.isr, after.leader):
                members = *before.isr, before.leader
                lost = frozenset(
                    member for member in members if member in fenced or not view.is_usable(member, change.partition)
                )
                allows_unclean = view.is_on(topic_of(change.partition), "unclean.leader.election.enable")
                yield CommittedChange(event, change.partition, before, after, lost, allows_unclean)

    @handles()
    def _on_znodes(self, event: ev.ZkCommitted) -> None:
        if not self._on_zookeeper:
            return
        for path, checksum in event.znodes.items():
            self.compared(CAUSED)
            parent, _, name = path.rpartition("/")
            if checksum and parent == DELETIONS_ZNODE:
                self._marks.append((event, name))
            elif checksum and not is_known_znode(path):
                self._report(event, f"wrote the znode {path}")

    # --- each change has a cause ------------------------------------------------------------------------------------

    @property
    def has_pending_checks(self) -> bool:
        return not self._is_finished

    @cached_property
    def _attempts(self) -> ServerAttempts:
        return ServerAttempts(self.state.timeline)

    def finish(self) -> Result:
        for record in self._records:
            if not self._has_cause(record):
                fields = ", ".join(f"{name}={value}" for name, value in record.fields.items() if value is not None)
                self._report(record.event, f"wrote {record.kind}({fields})")
        partitions = PartitionChanges(self.state, self._attempts)
        for change in self._changes:
            for what, decision in partitions.unexplained(change):
                self._report(change.event, what, key_of(change.partition), public_instead(self.header, decision))
        for event, topic in self._marks:
            deletions = self._attempts.of(ev.DeleteTopic.F, event.index)
            if not any(deletion.request.key == topic and not deletion.is_refused for deletion in deletions):
                self._report(event, f"marked the topic {topic} for deletion", topic)
        self._check_internal_topics()
        self._is_finished = True
        return super().finish()

    def _has_cause(self, record: _Record) -> bool:
        fields, now = record.fields, record.decided
        sender = fields.get("broker_id", fields.get("node_id"))

        def is_asked(api: str, fits: Callable[[ev.ControllerRequest], object] = bool) -> bool:
            return any(
                sender in (None, attempt.request.from_)
                and now < attempt.end
                and fits(attempt.request)
                and self._attempts.may_have_written(attempt, record.event)
                for attempt in self._attempts.of(api, now)
            )

        match record.kind:
            case "RegisterBrokerRecord":
                return self._on_zookeeper or is_asked(
                    "register-broker", lambda request: request.incarnation_id == fields["incarnation_id"]
                )
            case "ZkBrokerRecord":
                return is_asked(
                    "register-broker", lambda request: request.is_migrating_zk_broker == fields["is_migrating"]
                )
            case "SupportedLevelRecord":
                return is_asked(
                    f"register-{fields['role']}",
                    lambda request: request.supported.get(fields["name"]) == fields["level"],
                )
            case "BrokerRegistrationChangeRecord":
                # NoSpuriousFencing checks a fencing.
                return bool(fields["fenced"]) or is_asked("heartbeat", lambda request: _asks_for(request, fields))
            case "OfflineReplicasRecord":
                return is_asked(
                    "heartbeat",
                    lambda request: {*map(tuple, request.offline_replicas)} >= {*map(tuple, fields["replicas"])},
                )
            case "ClearElrRecord":
                return any(kind == "ConfigRecord" for _, kind, _ in record.event.records)
            case "ProducerIdsRecord":
                return is_asked("allocate-producer-ids")
            case "FeatureLevelRecord" if self.header.is_tapped:  # A broker forwards the request in an envelope.
                requests = self.state.timeline.earlier(now, ev.UpdateFeature, key=fields["name"])
                return self._is_first_level(record) or any(
                    request.value_ == str(fields["level"]) for request in requests
                )
            case "FeatureLevelRecord":
                return self._is_first_level(record) or is_asked(
                    ev.UpdateFeature.F,
                    lambda request: (request.key, request.level) == (fields["name"], fields["level"]),
                )
        return record.kind == "ZkMigrationStateRecord" and self.header.is_migration

    def _is_first_level(self, record: _Record) -> bool:
        """Whether a level belongs to the bootstrap. In a procedure, each controller's format has its own levels."""
        if record.event is not self._first_batch or self.header.is_tapped:  # Kafka's format has its own defaults.
            return record.event is self._first_batch
        is_enabled = str(self.header.properties.get("eligible.leader.replicas.enable")).lower() == "true"
        levels = {fields["name"]: fields["level"] for _, kind, fields in record.event.records if kind == record.kind}
        return bool(self.header.steps) or bool(levels.get(_ELIGIBLE_LEADERS)) == is_enabled

    def _check_internal_topics(self) -> None:
        """Report a coordinator's topic with too few partitions. `duties` refuses each one too many."""
        view, timeline = self.state.metadata, self.state.timeline
        for topic, prefix in INTERNAL_TOPICS.items():
            least = min(configured_counts(timeline, f"{prefix}.num.partitions"), default=0)
            start = next(iter(timeline.all(ev.LeaderStart, key=f"{topic}-0")), None)
            if start is not None and least > 0:
                commits = timeline.later(view.created.get(start.topic_id, NOW) - 1, ev.MetadataApplied)
                has_all = identity(f"{topic}-{least - 1}", start.topic_id) in view.states
                if not has_all and (commit := next(iter(commits), None)) and self._is_whole(commit):
                    self._report(commit, f"created {topic} with fewer than the configured {least} partitions", topic)

    def _is_whole(self, creation: ev.MetadataApplied) -> bool:
        """Whether all partitions of a new topic must have a record by the end of the run."""
        if not self._on_zookeeper:
            return not is_full_batch(self.header, creation)
        # ZooKeeper has no state for a partition until one of its replicas is alive.
        return self.state.faults.end is not None and not self.state.faults.failed

    def _report(self, event: Event, what: str, key: str | None = None, advice: str = "") -> None:
        self.report(
            CAUSED,
            f"At {seconds(event.time_us)} a committed change {what}, but that is no duty of the cluster. No request "
            f"had asked for it, or each was refused{advice}",
            event,
            key=key,
            against=self.state.last_committed(key, event.index) if key and "-" in key else None,
        )

    # --- each response is true --------------------------------------------------------------------------------------

    @handles()
    def _on_request(self, request: ev.ControllerRequest) -> None:
        self._requests[request.request] = request

    @handles()
    def _on_response(self, response: ev.ControllerResponse) -> None:
        if self.is_left_out(ACKNOWLEDGED):
            return
        if response.request not in self._requests:
            # After a rollback the quorum gets new checkers, and only the shared state has the earlier requests.
            self._requests |= {request.request: request for request in self.state.timeline.all(ev.ControllerRequest)}
        request = self._requests[response.request]
        is_own = not self.header.is_migration or (response.node in self.header.controllers) != self._on_zookeeper
        if response.error is not None or not is_own or (answer := self._answer(request, response)) is None:
            return
        what, is_committed = answer
        self.compared(ACKNOWLEDGED)
        if not is_committed and self._has_one_log(response):
            message = (
                f"At {seconds(response.time_us)} controller {response.node} answered the {request.api} request of node "
                f"{request.from_} with {what}, but no committed record makes that change"
            )
            if request.api == ev.ElectLeader.F:
                message += public_instead(self.header, CHOOSE_LEADER)
            self.report(ACKNOWLEDGED, message, response, (request.index,))

    def _answer(self, request: ev.ControllerRequest, response: ev.ControllerResponse) -> tuple[str, bool] | None:
        """Return what a response says, and whether that is committed. None if there is nothing to check here."""
        broker = request.from_
        match request.api:
            case "alter-partition":
                return f"the ISR {list(response.isr)} in partition epoch {response.partition_epoch}", self._has_state(
                    request, response
                )
            case "register-broker":
                epoch = response.broker_epoch
                return f"the broker epoch {epoch}", self._has_record(
                    broker_id=broker, incarnation_id=request.incarnation_id, broker_epoch=epoch
                )
            case "heartbeat" if not response.is_fenced:
                return "its unfencing", self._has_record(
                    broker_id=broker, broker_epoch=request.broker_epoch, fenced=False
                )
            case "register-controller":
                levels = [{"name": name, "level": level} for name, level in request.supported.items() if level]
                return "its registration", all(
                    self._has_record(None, role="controller", node_id=broker, **level) for level in levels
                )
            case "controlled-shutdown" if not response.remaining and self._claim and self._claim.node == response.node:
                return "the end of its leaderships", not any(
                    partition.leader == broker
                    and len(partition.isr) > 1
                    and len(partition.replicas) - len(partition.removing) - len(partition.adding) > 1
                    and not self.state.is_deletion_requested(name)
                    for name, partition in self.state.metadata.partitions.items()
                )
            case "allocate-producer-ids":
                end = response.producer_id_start + response.producer_id_length
                return f"the producer ids below {end}", self._has_record(broker_id=broker, next_producer_id=end)
            case ev.UpdateFeature.F if request.key != "kraft.version":  # Raft has its own record for that.
                return f"level {request.level} of {request.key}", self._has_record(
                    "FeatureLevelRecord", name=request.key, level=request.level
                )
            case ev.ElectLeader.F:
                return f"a new leader of {request.key}-{request.partition}", self._has_election(request)
        return None

    def _has_record(self, kind: str | None = None, **fields: object) -> bool:
        return any(
            kind in (None, record.kind) and fields.items() <= record.fields.items()
            for record in reversed(self._records)
        )

    def _has_state(self, request: ev.ControllerRequest, response: ev.ControllerResponse) -> bool:
        view = self.state.metadata
        if request.topic_id not in view.created:
            return False
        name = identity(f"{view.name_of(request.topic_id)}-{request.partition}", request.topic_id)
        said = response.partition_epoch, response.leader_id, response.leader_epoch, set(response.isr)
        return any(
            (state.partition_epoch, state.leader, state.leader_epoch, set(state.isr)) == said
            for _, state in reversed(view.states.get(name, ()))
        )

    def _has_election(self, request: ev.ControllerRequest) -> bool:
        """Whether the partition has had a leader since the request: of the requested kind, or a change's choice."""
        view, key = self.state.metadata, f"{request.key}-{request.partition}"
        is_any = request.election_type.lower() != "preferred"
        for topic_id in view.ids_of(str(request.key)):
            states = view.states.get(identity(key, topic_id), ())
            for place, (index, state) in reversed(list(enumerate(states))):
                # Without a leader to keep, a preferred election takes any candidate (PartitionChangeBuilder).
                is_first = index > request.index and place > 0 and states[place - 1][1].leader == NO_LEADER
                is_chosen = is_first or has_chosen(self.state.timeline, key, state.leader, request.index, index)
                if state.leader != NO_LEADER and (is_any or is_chosen or state.leader == state.replicas[0]):
                    return True
                if index < request.index:
                    break
        return False


def _asks_for(heartbeat: ev.ControllerRequest, fields: ev.RecordFields) -> bool:
    """Whether a heartbeat asks for this unfencing or controlled shutdown. Any may report on log directories."""
    if fields["fenced"] is None and fields["in_controlled_shutdown"] is None:
        return bool(heartbeat.broker_epoch == fields["broker_epoch"])
    wishes = heartbeat.broker_epoch, heartbeat.want_fence, heartbeat.want_shut_down
    return wishes == (fields["broker_epoch"], False, bool(fields["in_controlled_shutdown"]))
