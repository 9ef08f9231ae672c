"""Describes the events of consumer groups, transactions and an application's requests, a sentence each.

Explanations, reports and the debugger show each event as one sentence, without its time. Most kinds of event have a
fixed template; these need code. The `..._words` functions return only the predicate, which follows the name of a node.
An operation has two events, its invocation and its completion, and each gets its own sentence: "instance 0 began to
commit ...", then "instance 0 committed ...".
"""

from collections.abc import Sequence

from fencepost.harness.runtime.text.words import joined
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK
from fencepost.histories.partition_names import split_partition
from fencepost.histories.text.plurals import count

_CHANGES = {
    "creation": "created group {group}",
    "upgrade": "upgraded group {group} to the consumer protocol",
    "downgrade": "downgraded group {group} to the classic protocol",
    "deletion": "deleted group {group}",
    "undo": "took back its last changes of group {group}",
    "undone creation": "took back the creation or upgrade of group {group}",
    "load": "loaded group {group}",
    "removal": "updated group {group} after the removal of {member}",
    "static leave": "noted that the static member {member} of group {group} has left",
}
_STATES = {
    "subscribed": "subscribed to {topics} in",
    "joining": "began to join",
    "joined": "joined",
    "leaving": "began to leave",
    "left": "left",
    "closed": "closed its consumer in",
}
_REBALANCES = {"assigned": "got", "revoked": "gave up", "lost": "lost"}
#: The `why` of a state -> what the coordinator did. `end` depends on the state.
_DECISIONS = {
    "init": "gave {key} to a new producer",
    "bump": "raised the epoch of {key}",
    "add": "added partitions to the transaction of {key}",
    "PrepareCommit": "decided to commit the transaction of {key}",
    "PrepareAbort": "decided to abort the transaction of {key}",
    "markers": "completed the transaction of {key}",
    "fence": "decided to abort the transaction of {key} for a new producer",
    "timeout": "decided to abort the transaction of {key} after its timeout",
    "expired": "expired the id {key}",
}
_MAX_ITEMS = 3


def _abbreviated(texts: list[str]) -> str:
    """Join the first texts, and count the others."""
    return joined([*texts[:_MAX_ITEMS], f"{len(texts) - _MAX_ITEMS} more"] if len(texts) > _MAX_ITEMS else texts)


# --- groups -----------------------------------------------------------------------------------------------------------


def consumer_words(event: ev.ConsumerState | ev.ConsumerRebalanced) -> str:
    """Say what a consumer did."""
    if isinstance(event, ev.ConsumerState):
        did = _STATES[event.state].format(topics=joined(event.topics))
        if event.error and event.state == "subscribed":
            did = "was fenced from"
        return f"{did} group {event.key}" + (f": {event.error}" if event.error else "")
    words = f"{_REBALANCES[event.how]} {joined(event.partitions or ['no new partition'])} in group {event.key}"
    epoch = f", in epoch {event.generation}" if event.generation >= 0 else ""
    return words + epoch + (", after a commit" if event.committed else "")


def group_change_words(event: ev.ConsumerGroupChanged) -> str:
    """Say what a coordinator decided about a group."""
    member = event.members.get(event.member or "")
    if event.why in _CHANGES or member is None:
        did = _CHANGES.get(event.why, "updated group {group}").format(group=event.key, member=event.member)
        return f"{did}, in epoch {event.group_epoch}"
    waiting = [partition for partition in member["target"] if partition not in member["assigned"]]
    states = {"has": member["assigned"], "must revoke": member["revoking"], "waits for": waiting}
    parts = "; ".join(f"{words} {_names(names)}" for words, names in states.items() if names) or "has no partition"
    return f"decided that {event.member} of group {event.key}, in epoch {member['epoch']}, {parts}"


def _names(partitions: Sequence[str]) -> str:
    """Return partitions such as `orders@1f-0` without their topic ids."""
    return joined(f"{topic_id.partition('@')[0]}-{index}" for topic_id, index in map(split_partition, partitions))


# --- transactions -----------------------------------------------------------------------------------------------------


def transaction_state_words(event: ev.TxnStateWritten) -> str:
    """Say what a coordinator decided about a transaction."""
    did = (_DECISIONS.get(event.why) or _DECISIONS.get(event.state, "wrote a state of {key}")).format(key=event.key)
    partitions = f" for {joined(event.partitions)}" if event.partitions else ""
    return f"{did} ({event.state}{partitions}, producer {event.producer_id}, epoch {event.producer_epoch})"


def transaction_sentence(event: ev.TransactionalOperation) -> str:
    """Describe the start or the result of a client's transaction."""
    who, key = f"client process {event.process}", event.key
    if not isinstance(event, ev.Txn):
        if event.type == INVOKE:
            return f"{who} began to initialise a new producer of {key}"
        if event.type != OK:
            return f"{who} could not initialise {key}: {event.error}"
        got = f" as producer {event.producer_id} in epoch {event.producer_epoch}" if event.epochs else ""
        return f"{who} initialised {key}{got}"
    if event.type == INVOKE:
        return f"{who} began a transaction of {key}" + (" as a worker of the pipeline" if event.transform else "")
    what = f"the transaction of {key} ({_content(event)})"
    if event.type == OK:
        return f"{who} committed {what}"
    why = "" if event.error == "ABORTED" else f": {event.error}{', which is fatal' if event.fatal else ''}"
    if event.type != FAIL:
        return f"{who} has an indeterminate result for the commit of {what}{why}"
    return f"{who} {'aborted' if event.end == 'abort' and not event.fatal else 'gave up'} {what}{why}"


def _content(event: ev.Txn) -> str:
    sends = [f"{record} to {partition}" for partition, record, _ in event.sends]
    polled = sum(len(records) for poll in event.polls for records in poll.values())
    offsets = [f"{offset} of {partition}" for partition, offset in event.offsets.items()]
    parts = (
        polled and f"polled {count(polled, 'record')}",
        sends and f"sent {_abbreviated(sends)}",
        offsets and f"offset {joined(offsets)}",
    )
    return "; ".join(str(part) for part in parts if part) or "empty"


# --- real applications ------------------------------------------------------------------------------------------------


def application_sentence(event: ev.AppRequest) -> str:
    """Describe a request of the user's application, or the response to it."""
    who, (verb, done, what) = f"instance {event.instance}", _request(event)
    if event.type == INVOKE:
        return f"{who} began to {verb} {what}"
    if event.type == OK:
        return f"{who} {done} {what}{_result(event)}"
    if event.type == FAIL:
        return f"{who} failed to {verb} {what}: {event.error}"
    return f"{who} had begun to {verb} {what}, and got an indeterminate result ({event.error})"


def _request(event: ev.AppRequest) -> tuple[str, str, str]:
    """Return the parts of a sentence about an application's request: the verb, its past tense and its object."""
    key, owner = event.key, event.transactional_id if isinstance(event, ev.AppProduce | ev.AppCommit) else None
    within = f" in a transaction of {owner}" if owner else ""
    match event:
        case ev.AppProduce():
            acks = "all" if event.acks == ev.ACKS_ALL else event.acks
            return "send", "sent", f"{count(event.count_, 'record')} to {key}{within or f' with acks={acks}'}"
        case ev.AppFetch():
            offsets = f"the offsets {event.offset} to {event.batches[-1][2] - 1} of " if event.batches else ""
            return "fetch", "fetched", f"{offsets}{key}"
        case ev.AppWait():
            return "wait", "waited", f"for records at offset {event.offset} of {key}"
        case ev.AppAcknowledge():
            ranges = [
                f"{first} to {last} of {name} ({how})" for name, of in event.ranges.items() for first, last, how in of
            ]
            return "acknowledge", "acknowledged", f"the offsets {_abbreviated(ranges)} for share group {key}"
        case ev.AppCommit():
            return "commit", "committed", f"{_offsets(event)} for group {key}{within}"
        case ev.AppFetchOffsets():
            return "read", "read", f"the committed offsets of group {key}"
        case ev.AppAssignment():
            partitions = joined(event.partitions or ["no partition"])
            return "receive", "received", f"{partitions} in generation {event.generation} of group {key}"
        case ev.AppInitProducer():
            return "initialise", "initialised", f"the transactional id {key}"
        case ev.AppEndTransaction():
            verb, done = ("commit", "committed") if event.commit else ("abort", "aborted")
            return verb, done, f"the transaction of {key}"
    return "ask", "asked", f"to {event.f.removeprefix('app-')} group {key}"


def _result(event: ev.AppRequest) -> str:
    match event:
        case ev.AppProduce(base_offset=int()):
            return f" (acknowledged by broker {event.broker}, base offset {event.base_offset})"
        case ev.AppFetchOffsets():
            return f" ({_offsets(event)})"
        case ev.AppInitProducer():
            return f" as producer {event.producer[0]} in epoch {event.producer[1]}"
        case ev.AppCommit() if event.refused:
            return f", but was refused for {joined(event.refused)}"
    return ""


def _offsets(event: ev.AppCommit | ev.AppFetchOffsets) -> str:
    texts = [f"offset {offset} of {partition}" for partition, offset in event.offsets.items() if offset >= 0]
    return _abbreviated(texts or ["no offset"])


def poll_sentence(event: ev.Poll) -> str:
    """Describe a completed poll by the offsets that it has returned."""
    parts = [
        f"{count(len(records), 'record')} of {partition} from offset {records[0][0]}"
        for partition, records in event.records.items()
        if records
    ]
    group = "" if event.group is None else f" in group {event.group}"
    return f"client process {event.process} polled {joined(parts) or 'no record'}{group}"
