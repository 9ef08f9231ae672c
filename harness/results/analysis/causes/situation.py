"""Describes a violation's partition, group or node just before the wrong decision, and the operations in progress.

The steps say what a node did. This says what made that wrong. The decision is the last step that is contrary to the
cluster's state. Without one it is the step that broke a safety rule, or else the last step of a server.
"""

from collections.abc import Iterator, Sequence

from fencepost.checkers.state.metadata_view import NO_LEADER
from fencepost.checkers.state.roles import Replica
from fencepost.harness.results.analysis.causes.scope import Closeness, Scope
from fencepost.harness.results.analysis.history_index import HistoryIndex, at
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.violations.explanation import ExplanationStep, Situation
from fencepost.harness.runtime.text.words import joined
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.partition_names import topic_of

_MOST_KEYS = 2
_MOST_OPERATIONS = 3


def situation(history_index: HistoryIndex, scope: Scope, steps: Sequence[ExplanationStep]) -> Situation | None:
    """Return the cluster's state just before the wrong decision, or None if no server took any of the steps."""
    acts = [step for step in steps if step.kind != "fault" and step.node in history_index.header.servers]
    if not acts:
        return None
    decisive = [] if scope.is_overdue else scope.evidence[-1:]
    breaking = [step for step in acts if any(event.index in step.events for event in decisive)]
    mistakes = [step for step in acts if step.kind == "contrary"]
    if not mistakes and scope.has_coordinator:  # members take part in a group's protocol, and can decide wrongly too
        mistakes = [step for step in steps if step.kind == "contrary" and step.node is not None]
    decision = (mistakes or breaking or acts)[-1]
    assert decision.node is not None
    moment = _Moment(history_index, scope, decision.node, min(decision.events, default=decision.position + 1))
    return Situation(steps.index(decision) + 1, moment.state(), moment.in_progress())


class _Moment:
    """Describes the cluster just before the event with the index `before`, in which `node` decides wrongly."""

    def __init__(self, history_index: HistoryIndex, scope: Scope, node: int, before: int) -> None:
        self._history_index = history_index
        self._scope = scope
        self._node = node
        self._before = before
        self._metadata = history_index.metadata.at(before - 1)
        own = [key for key in scope.keys if key not in scope.further]
        # A group or a transactional id says more than the partition that stores it.
        self._keys = sorted(own, key=lambda key: key.startswith("__"))[:_MOST_KEYS]

    def state(self) -> list[str]:
        lines = [line for key in self._keys for line in self._owners_in_zookeeper(key)]
        for key in self._keys:
            lines += self._partition(key) if key in self._scope.partitions else self._coordinated(key)
        nodes = dict.fromkeys([self._node, *sorted(self._scope.nodes.intersection(self._history_index.header.servers))])
        return lines or [
            f"{self._history_index.names(node)}: {joined(self._server(node)) or 'running'}" for node in nodes
        ]

    def in_progress(self) -> list[str]:
        lines = [line for key in self._keys for line in self._partition_work(key)]
        calls: dict[int, Event] = {}
        for event in self._history_index.events[: self._before]:
            if event.process is not None:
                calls[event.process] = event
        related = [call for call in calls.values() if call.type == INVOKE and self._concerns(call)]
        latest = sorted(related, key=lambda call: (not isinstance(call, ev.Administration), -call.index))
        return lines + [f"{event_sentence(call, self._history_index)} {at(call)}" for call in latest[:_MOST_OPERATIONS]]

    def _concerns(self, call: Event) -> bool:
        if self._scope.keys:
            return self._scope.closeness(call) >= Closeness.INVOLVED
        return isinstance(call, ev.Administration) and not isinstance(call, ev.MetadataRead)

    def _partition(self, key: str) -> Iterator[str]:
        replicas = self._history_index.replicas(key).at(self._before - 1)
        if self._node in replicas:
            yield self._replica(key, self._node, replicas[self._node])
        if (state := self._metadata.partitions.get(key)) is not None:
            leader = "no leader" if state.leader == NO_LEADER else f"leader {state.leader}"
            eligible = f", eligible {list(state.eligible_leader_replicas)}" if state.eligible_leader_replicas else ""
            yield (
                f"{key} in the metadata: {leader} in epoch {state.leader_epoch}, ISR {list(state.isr)} of "
                f"{list(state.replicas)}{eligible}"
            )
        yield from (self._replica(key, node, replicas[node]) for node in sorted(replicas) if node != self._node)
        for resource in (f"topic:{topic_of(key)}", f"broker:{self._node}", "broker:"):
            received = self._history_index.last(self._before, ev.SettingsReceived, node=self._node, key=resource)
            if received is not None and received.settings:
                owner = "all brokers" if resource == "broker:" else resource.replace(":", " ")
                yield f"settings of {owner}: {joined(f'{name}={value}' for name, value in received.settings.items())}"

    def _replica(self, key: str, node: int, replica: Replica) -> str:
        parts = [f"{replica.role} in epoch {replica.epoch}" if replica.role else "stopped"]
        if replica.isr:
            parts.append(f"ISR {list(replica.isr)}")
        log = self._history_index.logs(key).at(self._before - 1).of(node)
        if log.topic_id is not None:
            mark = self._history_index.high_watermark(key, node, self._before - 1)
            parts += [f"log end {log.end}", *([] if mark is None else [f"high watermark {mark}"])]
        return f"{key} on {self._history_index.names(node)}: {', '.join(parts)}"

    def _owners_in_zookeeper(self, group: str) -> Iterator[str]:
        """Describe a group of consumers from before Kafka 0.9, which claim partitions without a coordinator."""
        claims = self._history_index.all(ev.PartitionOwned, key=group)
        owners = {claim.partition: claim.owner or "nobody" for claim in claims if claim.index < self._before}
        if owned := [f"{name} belongs to {owner}" for name, owner in owners.items() if name in self._scope.keys]:
            yield f"group {group}: {joined(owned)}"

    def _coordinated(self, key: str) -> Iterator[str]:
        history_index = self._history_index
        match history_index.last(
            self._before, ev.GroupGeneration, ev.ConsumerGroupChanged, ev.TxnStateWritten, key=key
        ):
            case ev.GroupGeneration() as last:
                removals = history_index.all(ev.GroupMemberRemoved, key=key)
                gone = {removal.member for removal in removals if last.index < removal.index < self._before}
                members = [f"{member} (removed)" if member in gone else member for member in last.members]
                yield f"group {key}: generation {last.generation} with {joined(members)}"
            case ev.ConsumerGroupChanged() as last:
                members = [f"{name} in epoch {member['epoch']}" for name, member in last.members.items()]
                yield f"group {key}: {last.state} in epoch {last.group_epoch} with {joined(members) or 'no member'}"
            case ev.TxnStateWritten() as last:
                partitions = f" for {joined(last.partitions)}" if last.partitions else ""
                yield f"{key}: {last.state}{partitions}, producer {last.producer_id} in epoch {last.producer_epoch}"
        commits = history_index.earlier(self._before, ev.OffsetsAccepted, key=key)
        if commit := next((commit for commit in commits if commit.error is None), None):
            offsets = joined(f"{offset} of {partition}" for partition, offset in commit.offsets.items())
            yield f"group {key}: last commit {offsets} {at(commit)}"

    def _server(self, node: int) -> Iterator[str]:
        history_index = self._history_index
        state = history_index.node(node).at(self._before - 1)
        if not state.runs:
            yield "down" if state.is_down else "paused"
        if isinstance(state.quorum, ev.ZkState):
            yield f"{state.quorum.state} in epoch {state.quorum_epoch} since zxid {state.quorum.last_zxid:#x}"
        elif state.quorum is not None and node in history_index.quorum:
            yield f"{state.quorum.state} in epoch {state.quorum_epoch}"
            yield f"log end {history_index.metadata_end(node, self._before)}"
            yield f"voters {history_index.voters(node, self._before)}"
        if state.claim is not None:
            yield f"active controller in epoch {state.controller_epoch}"
        elif state.controller_epoch is not None and node not in history_index.quorum:
            yield f"knows controller epoch {state.controller_epoch}"
        if (broker := self._metadata.brokers.get(node)) is not None:
            yield f"{'fenced' if broker.fenced else 'registered'} in broker epoch {broker.broker_epoch}"

    def _partition_work(self, key: str) -> Iterator[str]:
        state = self._metadata.partitions.get(key)
        if state is None:
            return
        if state.adding or state.removing:
            yield f"a reassignment of {key} to {[node for node in state.replicas if node not in state.removing]}"
        upload = self._history_index.last(self._before, ev.SegmentCopying, ev.SegmentStored, key=key)
        if isinstance(upload, ev.SegmentCopying):
            offsets = offsets_words(upload.start_offset, upload.end_offset)
            yield f"{self._history_index.names(upload.node)} had begun to upload {offsets} of {key} {at(upload)}"
        kinds = ev.IsrProposed, ev.IsrChanged, ev.LeaderStart, ev.FollowerStart
        last = self._history_index.last(self._before, *kinds, node=state.leader, key=key)
        if isinstance(last, ev.IsrProposed):
            yield f"{self._history_index.names(last.node)} had proposed the ISR {list(last.isr)} for {key} {at(last)}"
