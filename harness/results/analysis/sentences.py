"""One sentence for each event or message. The sentences do not include the time."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import fields, is_dataclass
from typing import Any

from fencepost.harness.results.analysis import client_sentences
from fencepost.harness.results.analysis.driver_sentences import driver_sentence
from fencepost.harness.results.analysis.history_index import HistoryIndex, fields_of, record_partition, record_topic
from fencepost.harness.runtime.text.fault_words import disk_loss_words
from fencepost.harness.runtime.text.words import NodeNames, joined
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, FAULT, INFO, INVOKE, OBSERVE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.model.broker.replica_witness import record_names
from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.protocol.records import Record, RecordBatch

#: Fields whose values are node ids.
_NODES = ("broker", "candidate", "from", "leader", "replica", "to", "told_by")
#: Observation -> its sentence. `who` is the node; the other placeholders are the event's fields and epochs (see
#: `fencepost.histories.vocabulary`). The variant "... refused" is used for an event with an error.
_SENTENCES = {
    "node-started": "{who} started",
    "node-stopped": "{who} stopped ({how})",
    "node exited": "{who} exited by itself (exit code {exit_code})",
    "change-decided": "a plugin's change on {who} answered differently from Kafka",
    "node-paused": "{who} was paused",
    "node-resumed": "{who} resumed after a pause",
    "disk-failed": "{who} could not write {key} because its disk is {failure}",
    "request-unanswered": "{who} never answered a {request} of {from}",
    "forward-answered": "{who} got the answer of controller {controller} to a forwarded {operation}",
    "forward-unanswered": "{who} got no definite answer of controller {controller} to a forwarded {operation}",
    "stale-obeyed": "{who} obeyed the {message} of {from} with {kind} {message_epoch}, after epoch {seen_epoch}",
    "role-superseded": "{who} accepted the {message} of {from}, and stayed in the role that it ends",
    "app-records": "the records of batch {batch} for {key} were hashed",
    **{f: "a driver printed a line" for f, kind in ev.OBSERVATIONS.items() if issubclass(kind, ev.DriverLine)},
    "app-dependency-connect": "{who} connected to {key}",
    "app-dependency-call": "{who} called {key}",
    "app-login": "{who} accepted the token of instance {instance}",
    "app-login refused": "{who} refused the token of instance {instance}",
    "app-dependency-answer": "{key} answered {who}",
    "app-dependency-connect cut": "{who} could not connect to {key}",
    "app-dependency-call rejected": "{key} rejected a call of {who} with {rejection}",
    "app-dependency-call cut": "a call of {who} did not reach {key}",
    "app-dependency-answer cut": "{key} answered {who}, but the answer was lost",
    "app-log": "{who} ended with {key} up to offset {end_offset}",
    "consumer-group-changed": "{who} changed group {key}",
    "consumer-state": "{who} changed its membership of group {key}",
    "consumer-rebalanced": "{who} changed its partitions in group {key}",
    "consumer-sought": "{who} moved its position in {partition} to offset {offset}",
    "share-group-changed": "{who} changed share group {key} ({why}), in epoch {group_epoch}",
    "share-initializing": "{who} asked for the first state of {topic_id} {partitions} for share group {key}",
    "share-session-ended": "{who} ended the session of {member} of share group {key}",
    "share-fetched": "{who} sent {offsets} of {key} to client {client} of share group {group}",
    "share-heartbeat-delayed": "{who} had waited long for the response to a heartbeat of share group {key}",
    "share-loading": "{who} asked for the state of {key} for share group {group}",
    "share-loaded": "{who} loaded {key} for share group {group} from offset {start_offset}",
    "share-unloaded": "{who} forgot the locks of share group {group} on {key}",
    "share-acquired": "{who} locked {offsets} of {key} for {member} of share group {group}",
    "share-acknowledging": "{who} began to store that {member} had answered {offsets} of {key}",
    "share-acknowledged": "{who} confirmed {offsets} of {key} to {member}",
    "share-acknowledged refused": "{who} could not confirm {offsets} of {key} to {member}",
    "share-released": "{who} gave up {offsets} of {key} in share group {group} ({why})",
    "share-drained": "{who} had nothing of {key} for share group {group} below offset {end_offset}",
    "share-states-loaded": "{who} loaded {key} as share coordinator, up to offset {end_offset}",
    "share-state-changed": "{who} changed the state of {share_partition} ({why})",
    "share-states-pruning": "{who} kept {key} from offset {needed_offset}",
    "derived-state": "{who} reported its derived state ({what})",
    "promise": "{who} promised the {what} {promised}",
    "raft-state": "{who} became {state} in quorum epoch {leader_epoch}",
    "raft-vote-granted": "{who} voted for {candidate} in epoch {leader_epoch}",
    "raft-append": "{who} wrote metadata from offset {base_offset} to {end_offset}",
    "raft-truncate": "{who} truncated its metadata log from offset {old_end_offset} to {end_offset}",
    "raft-high-watermark": "{who} moved its metadata high watermark to {high_watermark}",
    "raft-fetch": "{who} received a metadata fetch from {replica}",
    "raft-log-start": "{who} deleted metadata below offset {log_start_offset}, which a snapshot covers",
    "raft-voters-committed": "{who} committed the voter set at offset {offset}",
    "raft-addition-expired": "{who} gave up adding the voter {voter}",
    "raft-voters": "{who} began to use the voter set {voters}",
    "raft-fatal": "{who} stopped with a fatal Raft error: {reason}",
    "raft-snapshot-created": "{who} wrote a snapshot up to offset {end_offset}",
    "raft-snapshot-loaded": "{who} loaded a snapshot up to offset {end_offset}",
    "controller-claimed": "{who} became the active controller in epoch {controller_epoch}",
    "controller-renounced": "{who} resigned as the active controller (epoch {controller_epoch})",
    "controller-fatal": "{who} stopped with a fatal controller error: {reason}",
    "controller-ready": "{who}, the controller of epoch {controller_epoch}, loaded {partitions} partitions",
    "metadata-write": "{who} wrote {records} as the controller of epoch {controller_epoch}",
    "metadata-applied": "{who} applied metadata up to offset {end_offset}",
    "alter-partition": "{who} accepted the ISR {isr} of {key} from {broker}",
    "alter-partition refused": "{who} refused the ISR {isr} of {key} from {broker}",
    "broker-registration": "{who} registered {broker} with broker epoch {broker_epoch}",
    "broker-registration refused": "{who} refused to register {broker}",
    "broker-heartbeat": "{who} accepted a heartbeat of {broker} with broker epoch {broker_epoch}",
    "broker-heartbeat refused": "{who} refused a heartbeat of {broker} with broker epoch {broker_epoch}",
    "control-request": "{who} sent {request} to {to} as the controller of epoch {controller_epoch}",
    "broker-changed": "{who} changed the state of {broker} to {state}",
    "controlled-shutdown": "{who} marked {broker} as shutting down",
    "broker-list": "{who} read the list of registered brokers: {brokers}",
    "broker-registered": "{who} is registered with broker epoch {broker_epoch}",
    "broker-state": "{who} is {state}",
    "stale-request": "{who} received {request} with stale epochs ({epochs})",
    "app-cluster-unhealthy": "the real cluster was not healthy: {why}",
    "upgrade-phase": "the upgrade entered its phase {phase}",
    "upgrade-restart": "{who} was shut down to start with Kafka {release}",
    "broker-polled": "{who} answered a request for metadata",
    "broker-polled refused": "{who} did not answer a request for metadata",
    "client-spun": "thread {thread} of {who} was in a busy loop",
    "server-examined": "{who} was examined at the end of recovery",
    "leader-seen": "{who} was reported as the leader of {key} (leader epoch {leader_epoch}, ISR {isr}) by {told_by}",
    "leader-start": "{who} became the leader of {key} (leader epoch {leader_epoch}, ISR {isr}, "
    "start offset {epoch_start_offset})",
    "follower-start": "{who} became a follower of {leader} for {key} in leader epoch {leader_epoch}",
    "replica-stopped": "{who} stopped its replica of {key}",
    "log-opened": "{who} opened its log of {key} (end offset {end_offset})",
    "log-append": "{who} appended {records} to {key} at offset {base_offset}, as {role}",
    "log-compacted": "{who} compacted {key} below offset {end_offset}",
    "log-start": "{who} deleted {key} below offset {log_start_offset} (by {why})",
    "log-start without reason": "{who} deleted {key} below offset {log_start_offset}",
    "log-reset": "{who} discarded its log of {key}, and began again at offset {log_start_offset}",
    "log rebuilt": "{who} rebuilt its log of {key} from the remote store, and began at offset {local_start_offset}",
    "segment-copying": "{who} began to copy {offsets} of {key} to the remote store",
    "segment-stored": "the remote store got {offsets} of {key} from {broker}",
    "segment-deleted": "{broker} deleted {offsets} of {key} from the remote store",
    "local-log-start": "{who} deleted its local copy of {key} below offset {local_start_offset}",
    "remote-read": "{who} served {offsets} of {key} from the remote store",
    "local-segments": "{who} had {key} on its disk from offset {local_start_offset}",
    "producers-expired": "{who} forgot the idle producers {producer_ids} of {key}",
    "verification-expired": "{who} forgot the verification of producer {producer} for {key}",
    "stable-read": "{who} served {key} to a read_committed consumer (last stable offset {last_stable_offset})",
    "log-truncate": "{who} truncated {key} from offset {old_end_offset} to {end_offset}",
    "high-watermark": "{who} moved its high watermark of {key} to {high_watermark}",
    "isr-proposed": "{who} proposed the ISR {isr} for {key}",
    "isr-changed": "{who} changed its ISR of {key} to {isr}",
    "request-accepted": "{who} accepted {request} from {from} with {epochs} (its own: {local})",
    "request-fenced": "{who} fenced {request} from {from} with {epochs}",
    "member not fenced": "{who} accepted {request} from {member}, which {current_member_of_instance} has replaced",
    "produce-answered": "{who} acknowledged {records} in {key}",
    "acls-received": "{who} received the ACLs of {key}",
    "update-accepted": "{who} accepted an UpdateMetadata of controller {controller}",
    "settings-received": "{who} received the settings of {key}: {settings}",
    "deletion-received": "{who} learned that {key} is deleted",
    "batch-redirected": "{who} sent {record} to another leader of {key} than the batch before it",
    "authorised": "{who} checked the ACLs for {operation} by {principal} on {key}",
    "coordinator-loading": "{who} began to load the groups of {key}",
    "coordinator-loaded": "{who} became the group coordinator of {key} in epoch {coordinator_epoch}",
    "coordinator-unloaded": "{who} resigned as the group coordinator of {key}",
    "group-generation": "{who} started generation {generation} of group {key}",
    "group-assignment": "{who} stored the assignment of group {key} for generation {generation}",
    "offset-expired": "{who} expired the offset of group {key} for {of}",
    "offset-deleted": "{who} wrote a tombstone for group {key} (deletion of {why})",
    "group-member-removed": "{who} removed the member {member} from group {key} ({why})",
    "group-member-expired": "{who} saw the {timer} timeout of the member {member} of group {key} expire",
    "group-heartbeats": "{who} began or ceased its heartbeats as the member {member} of group {key}",
    "controller-request": "{who} received a request ({api}) from {from}",
    "partition-served": "{who} told a client that {leader} leads {key} (leader epoch {leader_epoch}, ISR {isr})",
    "offsets-served": "{who} answered a fetch of the offsets of group {key} with {offsets}",
    "broker-described": "{who} was asked for all of its metadata",
    "server-fault": "{who} logged a fault",
    "late-request": "{who} read a request ({api}) of {from} after a later one",
    "controller-response": "{who} answered a request to change metadata",
    "group-request": "{who} received a request ({api}) for group {key}",
    "group-response": "{who} answered a request for group {key}",
    "member-epoch-sent": "{who} sent the member {member} of group {key} its assignment in epoch {member_epoch}",
    "member-refused": "{who} refused a heartbeat in epoch {member_epoch} from the member {member} of group {key}",
    "offset-commit-accepted": "{who} accepted a commit of group {key}",
    "offset-commit-refused": "{who} refused a commit of group {key}",
    "partition-owned": "group {key}: {partition} belongs to {owner}",
    "marker appended": "{who} appended the marker {verdict} of producer {producer_id} (epoch {producer_epoch}) to "
    "{key} at offset {base_offset}",
    "txn-request": "{who} received a request ({api}) for {key}",
    "txn-response": "{who} answered a request for {key}",
    "txn-described": "{who} described {key} with the state {state}",
    "txn-state-written": "{who} wrote a state of {key}",
    "txn-coordinator-loaded": "{who} became the transaction coordinator of {key} in epoch {coordinator_epoch}",
    "txn-coordinator-unloaded": "{who} resigned as the transaction coordinator of {key}",
    "txn-offsets-accepted": "{who} accepted the offsets {offsets} of group {key}, pending until their transaction ends",
    "zk-state": "{who} is {state} in epoch {current_epoch}",
    "zk-session": "{who} recorded session {session} as {what}",
    "zk-session-expired": "{who} expired session {session}",
    "broker session expired": "the ZooKeeper session of {broker} expired",
    "zk-session-attached": "{who} accepted a connection for session {session}",
    "zk-answered": "{who} received ZooKeeper's response to {operation} of {path}",
    "zk-answered refused": "{who} received an error from ZooKeeper for {operation} of {path}",
    "zk-watch": "{who} received a ZooKeeper watch event: {path} {type}",
    "zk-append": "{who} appended transactions to its log at offset {base_offset}",
    "zk-truncate": "{who} truncated its log from offset {old_end_offset} to {end_offset}",
    "zk-snapshot": "{who} has a snapshot up to transaction {zxid} ({source})",
    "zk-fatal": "{who} stopped with a fatal ZooKeeper error: {reason}",
    "zk-committed": "{who} committed a transaction",
    "zk-apply": "{who} applied transaction {zxid}",
    "migration-state": "{who} entered the migration state {state}",
    "migration-claimed": "{who} claimed ZooKeeper's /controller in epoch {controller_epoch}",
    "migration-written": "{who} wrote the quorum's metadata to ZooKeeper, up to offset {offset}",
    "migration-released": "{who} deleted the quorum's /controller, so the brokers elect a controller again",
    "node-configured": "{who} read its file",
    "disk-formatted": "the disk of {who} was formatted with the initial voters {initial_voters}",
    "stop-requested": "the operator asked {who} to stop",
    "disk-copied": "the disk of {who} was backed up",
    "disk-restored": "the disk of {who} was restored from the backup of node {source}",
    "migration-step": "the operator began the migration step {step} on node {node}",
}
_MARKS = {
    "heal": "all faults are healed, and the recovery period begins",
    "recovered": "the cluster has recovered: all servers run and agree",
    "quiet-end": "the run ends",
    "metadata-log-abandoned": "the last copy of the quorum's metadata log is deleted",
    "procedure-ended": "the procedure and its final reads are over",
}
_RECORDS = {
    "TopicRecord": "the creation of the topic {topic}",
    "RemoveTopicRecord": "the deletion of the topic {topic}",
    "RegisterBrokerRecord": "the registration of broker {broker_id} (broker epoch {broker_epoch})",
    "UnregisterBrokerRecord": "the removal of broker {broker_id}",
    "ConfigRecord": "{name}={value} for {resource_name}",
    "ProducerIdsRecord": "{next_producer_id} as the next producer id",
}
_PARTITION_LISTS = {
    "isr": "ISR",
    "replicas": "replicas",
    "removing_replicas": "leaving replicas",
    "eligible_leader_replicas": "eligible leader replicas",
}
#: Longer lists are abbreviated.
_MAX_ITEMS = 4


def event_sentence(event: Event, history_index: HistoryIndex) -> str:
    """Return a sentence that says what happened in an event."""
    if event.type == FAULT:
        return _fault(event, history_index)
    who = history_index.names(event.node) if event.node is not None else "a node"
    with suppress(KeyError, TypeError):  # a history from another version may lack a field
        match event:
            case ev.TransactionalOperation():
                return client_sentences.transaction_sentence(event)
            case ev.Poll() if event.type == OK:
                return client_sentences.poll_sentence(event)
            case ev.AppRequest():
                return client_sentences.application_sentence(event)
            case ev.DriverLine():
                return driver_sentence(event)
            case ev.ChangeDecided():
                call = f"{event.method.partition('.')[2]}({', '.join(event.arguments)})"
                where = f"{call} on {who}" + (f" for {event.key}" if event.key else "")
                return f"{event.line} answered {event.answer} where Kafka answers {event.kafka}, in {where}"
            case ev.DiskLost():
                return disk_loss_words(fields_of(event), who, key_of(str(event.key)))
            case ev.TxnStateWritten():
                return f"{who} {client_sentences.transaction_state_words(event)}"
            case ev.ConsumerGroupChanged():
                return f"{who} {client_sentences.group_change_words(event)}"
            case ev.ConsumerState() | ev.ConsumerRebalanced():
                return f"{who} {client_sentences.consumer_words(event)}"
    return _observation(event, who, history_index) if event.type == OBSERVE else _operation(event)


def _observation(event: Event, who: str, history_index: HistoryIndex) -> str:
    """Describe an event that a server has recorded, from the template for its kind."""
    kind, value = f"{event.f} refused" if event.error else event.f, {**fields_of(event)}
    with suppress(KeyError, TypeError):
        match event:
            case ev.DependencyStep() if event.cut:
                kind += " cut"
            case ev.DependencyCall() if event.rejection:
                kind += " rejected"
            case ev.MetadataWrite():
                value.update(records=records_words(event.records))
            case ev.CheckedRequest() if "current_member_of_instance" in value:
                kind = "member not fenced"
            case ev.LogAppend(marker=[verdict, _], producer=[producer_id, epoch, _]):
                kind = "marker appended"
                value.update(verdict=verdict, producer_id=producer_id, producer_epoch=epoch)
            case ev.ZkSessionExpired() if event.session in history_index.session_owners:
                kind, value = "broker session expired", {"broker": history_index.session_owners[event.session]}
            case (
                ev.ShareAcquired()
                | ev.ShareFetched()
                | ev.ShareAcknowledging()
                | ev.ShareAcknowledged()
                | ev.ShareReleased()
            ):
                value.update(
                    offsets="offsets " + ", ".join(f"{offsets[0]} to {offsets[1]}" for offsets in event.ranges)
                )
            case ev.SegmentCopying() | ev.StoreEvent() | ev.RemoteRead():
                value.update(offsets=offsets_words(event.start_offset, event.end_offset))
            case ev.LogStart() if "why" not in value:
                kind += " without reason"
            case ev.LogReset(segment=str()):
                kind = "log rebuilt"
            case ev.NodeStopped(exit_code=int()):
                kind = "node exited"
            case ev.BrokerState(state=None):
                value.update(state="registered" if event.broker_epoch >= 0 else "registering")
            case ev.ZkAnswered(path=None):
                value.update(path="several znodes")
    template = _SENTENCES.get(kind) or _SENTENCES.get(event.f, "{who}: {f}")
    epochs = event.epochs or {}
    texts = _Placeholders(
        {name: _field(name, field, history_index.names) for name, field in {**value, **epochs}.items()},
        who=who,
        key=event.key,
        f=event.f.replace("-", " "),
        **_epochs(epochs, value),
    )
    return template.format_map(texts) + (f": {event.error}" if event.error else "")


def plain_message(message: str) -> str:
    """Return a violation's message without Python's lists of names, the content of a group's record, and topic ids.

    The ids stay if it is about two topics of one name.
    """
    message = re.sub(r"\['[\w.@-]+'(?:, '[\w.@-]+')*\]", lambda names: re.sub(r"[][']", "", names[0]), message)
    message = re.sub(r"([\w.%-]+)=g\d+\[[^\]]*\]", r"the metadata of group \1", message)
    message = readable_records(message)
    topics = set(re.findall(r"([\w.-]+)@([0-9a-f]{16})", message))
    return without_topic_ids(message) if len(dict(topics)) == len(topics) else message


def readable_records(text: str) -> str:
    """Put the history's names of the coordinators' records, which are KEY=VALUE, into words."""
    text = re.sub(r"(?:record )?(?<![^\s\[])=None\b", "a record without key and value", text)
    text = re.sub(
        r"(?:record )?(?<![^\s\[])([\w.%/@-]+)=None(?=[,\]]| at offset| was| and|\Z)", r"the tombstone of \1", text
    )
    member = (
        r"(?:record )?(?<![^\s\[])([\w.%-]+)#current#([\w.%-]+)=e(\d+) after e-?\d+ \w+(?: (?:revoking )?\[[^\]]*\])+"
    )
    text = re.sub(member, r"the assignment of \2 of group \1 in epoch \3", text)
    commit = r"(?:record )?(?<![^\s\[])([\w.%-]+)/([\w.@-]+-\d+)=(\d+)(?:\([^()]*\))?"
    return re.sub(commit, r"the commit of offset \3 of \2 by \1", text)


def without_topic_ids(text: str) -> str:
    """Remove the random part of topic ids, so that `orders@1f...-0` becomes `orders-0`."""
    return re.sub("@[0-9a-f]{16}", "", text)


def fenced_requests(header: Header, events: Sequence[Event]) -> list[str]:
    """Return one sentence for each request of a ZooKeeper-mode controller that a broker fenced."""
    names, lines = NodeNames(header), []
    for event in events:
        if isinstance(event, ev.RequestFenced) and event.request in ("LeaderAndIsr", "UpdateMetadata", "StopReplica"):
            is_broker = event.error == "STALE_BROKER_EPOCH"
            epoch = f"broker epoch {event.broker_epoch}" if is_broker else f"controller epoch {event.controller_epoch}"
            request = f"{names(event.from_)}'s {event.request} with {epoch}"
            lines.append(f"{names(event.node)} refused {request} at {seconds(event.time_us)} ({event.error})")
    return lines


def records_words(records: Sequence[tuple[str, ev.RecordFields]]) -> str:
    """Describe the records of one write. The partitions of a new topic are left out."""
    created = [record["topic_id"] for kind, record in records if kind == "TopicRecord"]
    described = (
        _record(kind, record)
        for kind, record in records
        if kind != "PartitionRecord" or record["topic_id"] not in created or len(records) <= 2
    )
    texts = list(dict.fromkeys(described))
    more = len(texts) - _MAX_ITEMS
    return joined([*texts[:_MAX_ITEMS], *([count(more, "more record")] if more > 0 else [])])


def _record(kind: str, record: dict[str, Any]) -> str:
    """Describe a metadata record by its subject and by what it changes."""
    partition = record_partition(record)
    if partition is not None:
        leader = record.get("leader", NO_LEADER_CHANGE)
        changes = [] if leader == NO_LEADER_CHANGE else ["no leader" if leader < 0 else f"leader {leader}"]
        if record.get("leader_epoch") or record.get("partition_epoch"):
            changes.append(f"leader epoch {record.get('leader_epoch')}")
        # An election empties the eligible leader replicas, and only a reassignment has leaving ones.
        implied = ("removing_replicas", *(["eligible_leader_replicas"] if leader >= 0 else []))
        changes += [
            f"{words} {list(record[name])}"
            for name, words in _PARTITION_LISTS.items()
            if record.get(name) or (name not in implied and kind != "PartitionRecord" and record.get(name) is not None)
        ]
        return f"{', '.join(changes) or 'a new epoch'} for {partition}"
    if kind == "BrokerRegistrationChangeRecord":
        if record.get("in_controlled_shutdown"):
            change = "shutdown"
        elif record["fenced"]:
            change = "fencing"
        else:
            change = "unfencing"
        return f"the {change} of broker {record['broker_id']}"
    if kind in _RECORDS:
        return _RECORDS[kind].format_map(_Placeholders(record, topic=record_topic(record)))
    facts = ", ".join(f"{name.replace('_', ' ')} {brief(fact)}" for name, fact in list(record.items())[:_MAX_ITEMS])
    return f"{kind} ({facts})" if facts else kind


def _epochs(epochs: dict[str, int], value: dict[str, Any]) -> dict[str, str]:
    """Return the texts for a request's epochs and the node's own. If some differ, show only those."""
    other = {name: epoch for name, epoch in epochs.items() if value.get(f"local_{name}", epoch) != epoch} or epochs
    return {
        "epochs": joined(f"{name.replace('_', ' ')} {epoch}" for name, epoch in other.items()),
        "local": joined(str(value.get(f"local_{name}", "?")) for name in other),
    }


def _field(name: str, value: Any, names: NodeNames) -> str:
    if name in _NODES and isinstance(value, int):
        return names(value) if value >= 0 else "no node"
    if name in ("voters", "brokers") and isinstance(value, list):
        return str([item[0] if isinstance(item, list | tuple) else item for item in value])
    if name == "records" and isinstance(value, str):
        return value
    if name == "records" and isinstance(value, list | tuple):
        return brief([readable_records(record) if isinstance(record, str) else record for record in value])
    return str(list(value)) if name == "isr" and isinstance(value, list | tuple) else brief(value)


class _Placeholders(dict[str, Any]):
    """The fields for a sentence's template. A missing one is "?", because an older history may lack it."""

    def __missing__(self, name: str) -> str:
        return "?"


def _fault(event: Event, history_index: HistoryIndex) -> str:
    if isinstance(event, ev.Injected):
        return (
            history_index.fault_words(event)
            if event.error is None
            else f"the fault {event.f} was skipped: {event.error}"
        )
    if isinstance(event, ev.EndedEarly):
        return f"fault {event.ended} ends, because its `until` was reached"
    if isinstance(event, ev.StepBegan):
        return f"the operator began step {event.step} ({event.action})"
    if isinstance(event, ev.ClusterHealth):
        return _health(event)
    return _MARKS[event.f]


def _health(event: ev.ClusterHealth) -> str:
    parts = [
        f"the {name} is led by {' and '.join(map(str, leaders)) or 'nobody'}"
        for name, leaders in (("quorum", event.quorum_leaders), ("ensemble", event.ensemble_leaders))
        if leaders is not None
    ]
    return "; ".join([*parts, *(f"node {node} {reason}" for node, reason in event.unready.items())])


def _operation(event: Event) -> str:
    what = event.f.replace("-", " ") + (f" {event.key}" if event.key is not None else "")
    who = f"client process {event.process}"
    given = {name.replace("_", " "): fact for name, fact in fields_of(event).items() if fact not in (None, "")}
    about = ", ".join(f"{name} {brief(fact)}" for name, fact in given.items())
    if event.type == INVOKE:
        return f"{who} invoked {what}" + (f" ({about})" if about else "")
    if event.type == FAIL:
        return f"{who} got a failure for {what}: {event.error}"
    if event.type == INFO:
        return f"{who} has an indeterminate result for {what}: {event.error}"
    return f"{who} completed {what}" + (f" ({about})" if about else "")


def message_sentence(content: Any) -> str:
    """Return a message's type and all its non-default fields: "LeaderAndIsrRequest: controller id 2, ..."."""
    name = type(content).__name__
    if not _is_record(content):
        return f"{name} {_whole(content)}" if isinstance(content, str | int | tuple | list) else name
    text = _given_fields(content, _whole)
    return f"{name}: {text}" if text else name


def _is_record(fact: Any) -> bool:
    return is_dataclass(fact) or hasattr(fact, "_asdict")


def _given_fields(content: Any, words: Callable[[Any], str]) -> str:
    """Return the fields of a dataclass or named tuple that differ from their defaults."""
    if is_dataclass(content):
        defaults = {field.name: field.default for field in fields(content)}
    else:
        defaults = dict.fromkeys(content._fields) | content._field_defaults
    facts = {field: getattr(content, field) for field in defaults}
    return ", ".join(
        f"{field.replace('_', ' ')} {words(fact)}"
        for field, fact in facts.items()
        if fact not in (None, (), "") and fact != defaults[field]
    )


def _whole(fact: Any) -> str:
    """Format a message's field without abbreviating it. A record is named by its value, and bytes by their number."""
    if isinstance(fact, Record):
        return str(fact.value)
    if _is_record(fact):
        return f"({_given_fields(fact, _whole)})"
    if isinstance(fact, Mapping):
        return f"[{', '.join(f'{name} {_whole(item)}' for name, item in fact.items())}]"
    if isinstance(fact, list | tuple):
        return f"[{', '.join(map(_whole, fact))}]"
    if isinstance(fact, bytes):
        return count(len(fact), "byte")
    return str(fact) if isinstance(fact, str | int) or fact is None else type(fact).__name__


def brief(fact: Any) -> str:
    """Return a short text for a value. Long strings and lists are abbreviated."""
    if isinstance(fact, str | int) or fact is None:
        text = str(fact)
        return text if len(text) <= 60 else f"{text[:57]}..."
    if isinstance(fact, Mapping):
        items = [f"{name} {brief(item)}" for name, item in list(fact.items())[:_MAX_ITEMS]]
    elif isinstance(fact, list | tuple) and not hasattr(fact, "_asdict"):
        items = [_item(item) for item in fact[:_MAX_ITEMS]]
    elif _is_record(fact):
        return _item(fact)
    else:
        return type(fact).__name__
    more = len(fact) - len(items)
    return f"[{', '.join(items)}{f' and {more} more' if more else ''}]"


def _item(item: Any) -> str:
    """Return a short text for one item of a list."""
    if hasattr(item, "topic") and hasattr(item, "partition"):
        leader = getattr(item, "leader", None)
        name = f"{item.topic}-{item.partition}"
        return name if leader is None else f"{name} leader {leader} epoch {item.leader_epoch}"
    if isinstance(item, RecordBatch):
        return " ".join(record_names(item)["records"][:_MAX_ITEMS]) or "an empty batch"
    if _is_record(item):
        return _given_fields(item, brief) or type(item).__name__
    if isinstance(item, tuple) and len(item) == 2 and isinstance(item[0], str) and isinstance(item[1], int):
        return f"{item[0]}-{item[1]}"
    if isinstance(item, list | tuple) and item and isinstance(item[0], str):
        return brief(item[0])
    return brief(item)
