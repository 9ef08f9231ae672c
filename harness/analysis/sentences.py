"""What an event or a message says, in a sentence without its time."""

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from typing import Any

from fencepost.harness.analysis.explain import Explainer
from fencepost.harness.text.fault_words import disk_loss_words
from fencepost.harness.text.words import NodeNames, joined
from fencepost.histories.event import FAIL, FAULT, INFO, INVOKE, OBSERVE, Event
from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.protocol.data import Record

#: Facts that are node ids.
_NODES = ("broker", "candidate", "from", "leader", "replica", "to", "told_by")
#: Observation -> its sentence. `who` is its node; the rest are the event's facts and epochs (see
#: `fencepost.histories.vocabulary`). Where there is one with " refused", it is for those with an error.
_OBSERVED = {
    "node-started": "{who} started",
    "node-stopped": "{who} ended ({how})",
    "node-paused": "{who} was paused",
    "node-resumed": "{who} went on after its pause",
    "disk-failed": "{who} could not write {key}, for its disk is {failure}",
    "raft-state": "{who} became {state} in epoch {leader_epoch} of the quorum",
    "raft-vote-granted": "{who} voted for {candidate} in epoch {leader_epoch}",
    "raft-append": "{who} wrote metadata from offset {base_offset} to {end_offset}",
    "raft-truncate": "{who} cut its metadata log from {old_end_offset} to {end_offset}",
    "raft-high-watermark": "{who} knows metadata below offset {high_watermark} for committed",
    "raft-fetch": "{who} was fetched from by {replica}",
    "raft-log-start": "{who} deleted metadata below offset {log_start_offset}, which a snapshot holds",
    "raft-voters": "{who} counts by the voters {voters}",
    "raft-fatal": "{who} met what cannot be in a correct quorum, and ends: {reason}",
    "raft-snapshot-created": "{who} wrote a snapshot up to offset {end_offset}",
    "raft-snapshot-loaded": "{who} loaded a snapshot up to offset {end_offset}",
    "controller-claimed": "{who} became the active controller in epoch {controller_epoch}",
    "controller-renounced": "{who} is the active controller no more (epoch {controller_epoch})",
    "controller-fatal": "the controller of {who} met what cannot be in a correct quorum, and ends: {reason}",
    "controller-ready": "{who}, the controller of epoch {controller_epoch}, has read {partitions} partitions",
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
    "controlled-shutdown": "{who} takes broker {broker} for one that shuts down",
    "broker-list": "{who} read which brokers are registered: {brokers}",
    "broker-registered": "{who} is registered with broker epoch {broker_epoch}",
    "broker-state": "{who} is {state}",
    "stale-request": "{who} was sent {request} under old epochs ({epochs})",
    "leader-seen": "{who} leads {key} in leader epoch {leader_epoch} with the ISR {isr}, says {told_by}",
    "leader-start": "{who} began to lead {key} in leader epoch {leader_epoch}, with the ISR {isr}",
    "follower-start": "{who} began to follow {leader} for {key} in leader epoch {leader_epoch}",
    "replica-stopped": "{who} hosts {key} no more",
    "log-opened": "{who} found {key} on its disk up to offset {end_offset}",
    "log-append": "{who} wrote {records} to {key} from offset {base_offset} on, as its {role}",
    "log-truncate": "{who} cut its log of {key} from {old_end_offset} to {end_offset}",
    "high-watermark": "{who} moved its high watermark of {key} to {high_watermark}",
    "isr-proposed": "{who} asked for the ISR {isr} of {key}",
    "isr-changed": "{who} took the ISR of {key} to be {isr}",
    "request-accepted": "{who} obeyed {request} from {from} under {epochs}, and knew {local}",
    "request-fenced": "{who} refused {request} from {from} for its epochs ({epochs})",
    "member not fenced": "{who} let {member} go on ({request}), whose place {current_member_of_instance} has taken",
    "produce-answered": "{who} confirmed {records} in {key}",
    "authorised": "{who} decided about {operation} of {principal} on {key}",
    "coordinator-loading": "{who} began to load the groups of {key}",
    "coordinator-loaded": "{who} became the coordinator of the groups of {key}",
    "coordinator-unloaded": "{who} is the coordinator of the groups of {key} no more",
    "group-generation": "group {key} began generation {generation}, by {who}",
    "group-assignment": "group {key} shared out its partitions in generation {generation}, by {who}",
    "offset-expired": "group {key}'s offset of {of} expired at {who}",
    "group-member-removed": "group {key} lost the member {member} ({why}), by {who}",
    "offset-commit-accepted": "{who} accepted a commit of group {key}",
    "offset-commit-refused": "{who} refused a commit of group {key}",
    "partition-owned": "group {key}: {partition} belongs to {owner}",
    "zk-state": "{who} is {state} in epoch {current_epoch}",
    "zk-session": "{who} applied that session {session} was {what}",
    "zk-session-expired": "{who} found that session {session} had run out",
    "zk-session-attached": "{who} let session {session} in",
    "zk-answered": "{who} got ZooKeeper's answer to {operation} of {path}",
    "zk-answered refused": "{who} could not do {operation} of {path} in ZooKeeper",
    "zk-watch": "{who} heard from ZooKeeper: {path} {type}",
    "zk-append": "{who} wrote transactions to its log, from offset {base_offset} on",
    "zk-truncate": "{who} cut its log from {old_end_offset} to {end_offset}",
    "zk-snapshot": "{who} has a snapshot up to the transaction {zxid} ({source})",
    "zk-fatal": "{who} met what cannot be in a correct ensemble, and ends: {reason}",
    "zk-apply": "{who} applied the transaction {zxid}",
    "migration-state": "the migration is in the state {state}, says {who}",
    "migration-claimed": "{who} claimed ZooKeeper's /controller in epoch {controller_epoch}",
    "migration-written": "{who} wrote the quorum's metadata to ZooKeeper, up to offset {offset}",
    "migration-step": "the operator of the migration began with {step} of node {node}",
}
#: The leader in the record of a change that leaves it as it was.
_UNCHANGED = NO_LEADER_CHANGE
#: So many items of a list are written out.
_MOST_ITEMS = 4


def event_sentence(event: Event, explainer: Explainer) -> str:
    """Who did what; `explainer` is the run's."""
    names = explainer.names
    value = event.value if isinstance(event.value, dict) else {}
    if event.type == FAULT:
        return _fault(event, explainer)
    if event.type != OBSERVE:
        return _operation(event, value)
    who = names(event.node) if event.node is not None else "somebody"
    if event.f == "disk-lost":
        return disk_loss_words(value, who, str(event.key).partition("/")[0], "").rstrip()
    if event.f == "metadata-write":
        value = {**value, "records": [_record(*record) for record in value["records"]]}
    kind = f"{event.f} refused" if event.error else event.f
    if event.f.startswith("request-") and "current_member_of_instance" in value:
        kind = "member not fenced"
    template = _OBSERVED.get(kind) or _OBSERVED.get(event.f, "{who}: {f}")
    epochs = event.epochs or {}
    told = _Told(
        {name: _node(fact, names) if name in _NODES and isinstance(fact, int) else brief(fact)
         for name, fact in {**value, **epochs}.items()},
        who=who, key=event.key, f=event.f.replace("-", " "), **_epochs(epochs, value))
    return template.format_map(told) + (f": {event.error}" if event.error else "")


def _record(kind: str, record: dict[str, Any]) -> str:
    """A record of the metadata: its kind, and what it says of a partition or whom it is about."""
    topic = str(record.get("topic_id", "")).partition("@")[0]
    if "partition" in record:
        leader, isr = record.get("leader", _UNCHANGED), record.get("isr")
        about = f"{topic}-{record['partition']}"
        about += "" if leader == _UNCHANGED else f" leader {'none' if leader < 0 else leader}"
        about += "" if isr is None else f" isr {isr}"
    else:
        about = next((str(record[name]) for name in ("name", "broker_id", "resource_name") if name in record), topic)
    return f"{kind.removesuffix('Record')} {about}".rstrip()


def _epochs(epochs: dict[str, int], value: dict[str, Any]) -> dict[str, str]:
    """Those of a request, and what the node itself knew where that is not the same."""
    other = {name: epoch for name, epoch in epochs.items() if value.get(f"local_{name}", epoch) != epoch} or epochs
    return {
        "epochs": joined(f"{name.replace('_', ' ')} {epoch}" for name, epoch in other.items()),
        "local": joined(str(value.get(f"local_{name}", "?")) for name in other)}


def _node(node: int, names: NodeNames) -> str:
    return names(node) if node >= 0 else "nobody"


class _Told(dict[str, Any]):
    """Facts by name; those of other versions may be missing."""

    def __missing__(self, name: str) -> str:
        return "?"


def _fault(event: Event, explainer: Explainer) -> str:
    if event.f == "heal":
        return "every fault is over, and the cluster has to recover"
    if event.f == "recovered":
        return "every server runs, and they agree"
    if event.f == "quiet-end":
        return "the run ends"
    if event.error is not None:
        return f"the fault {event.f} was skipped: {event.error}"
    return explainer.fault_words(event)


def _operation(event: Event, value: dict[str, Any]) -> str:
    what = event.f.replace("-", " ") + (f" {event.key}" if event.key is not None else "")
    who = f"process {event.process}"
    about = ", ".join(f"{name.replace('_', ' ')} {brief(fact)}" for name, fact in value.items() if fact is not None)
    if event.type == INVOKE:
        return f"{who} asks: {what}" + (f" ({about})" if about else "")
    if event.type == FAIL:
        return f"{who} is refused: {what}: {event.error}"
    if event.type == INFO:
        return f"{who} got no answer, and nobody knows whether it was done: {what}: {event.error}"
    return f"{who} is answered: {what}" + (f" ({about})" if about else "")


def message_sentence(content: Any) -> str:
    """What a message is and what it says, without what is as usual: "LeaderAndIsrRequest: controller id 2, ..."."""
    name = type(content).__name__
    if is_dataclass(content):
        defaults = {field.name: field.default for field in fields(content)}
    elif hasattr(content, "_asdict"):
        defaults = dict.fromkeys(content._fields) | content._field_defaults
    else:
        return f"{name} {brief(content)}" if isinstance(content, str | int | tuple | list) else name
    facts = {field: getattr(content, field) for field in defaults}
    said = ", ".join(f"{field.replace('_', ' ')} {brief(fact)}" for field, fact in facts.items()
                     if fact not in (None, (), "") and fact != defaults[field])
    return f"{name}: {said}" if said else name


def brief(fact: Any) -> str:
    """A fact in a few words."""
    if isinstance(fact, str | int) or fact is None:
        text = str(fact)
        return text if len(text) <= 60 else f"{text[:57]}..."
    if isinstance(fact, Mapping):
        items = [f"{name} {brief(item)}" for name, item in list(fact.items())[:_MOST_ITEMS]]
    elif isinstance(fact, list | tuple) and not hasattr(fact, "_asdict"):
        items = [_item(item) for item in fact[:_MOST_ITEMS]]
    elif hasattr(fact, "_asdict") or is_dataclass(fact):
        return _item(fact)
    else:
        return type(fact).__name__
    more = len(fact) - len(items)
    return f"[{', '.join(items)}{f' and {more} more' if more else ''}]"


def _item(item: Any) -> str:
    """An item of a list: of a record its kind and its name."""
    if hasattr(item, "topic") and hasattr(item, "partition"):
        leader = getattr(item, "leader", None)
        return f"{item.topic}-{item.partition}" + (
            "" if leader is None else f" leader {leader} epoch {item.leader_epoch}")
    if isinstance(item, Record):
        return str(item.value)
    if hasattr(item, "_asdict") or is_dataclass(item):
        return message_sentence(item).removeprefix(f"{type(item).__name__}: ")
    if isinstance(item, tuple) and len(item) == 2 and isinstance(item[0], str) and isinstance(item[1], int):
        return f"{item[0]}-{item[1]}"
    if isinstance(item, list | tuple) and item and isinstance(item[0], str):
        return brief(item[0])
    return brief(item)
