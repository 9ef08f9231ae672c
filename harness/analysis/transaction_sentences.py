"""The sentences for the operations `txn` and `init-transactions`, and for the states of transaction coordinators."""

from typing import Any

from fencepost.harness.text.words import joined
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.plurals import count

OPERATIONS = ("txn", "init-transactions")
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
_MAX_RECORDS = 3


def state_sentence(who: str, event: Event) -> str:
    """Describe a `txn-state-written`."""
    value, epochs = event.value, event.epochs or {}
    did = _DECISIONS.get(value.get("why")) or _DECISIONS.get(value.get("state"), "wrote a state of {key}")
    partitions = f" for {joined(value['partitions'])}" if value.get("partitions") else ""
    return (
        f"{who} {did.format(key=event.key)} ({value.get('state', '?')}{partitions}, producer "
        f"{epochs.get('producer_id', '?')}, epoch {epochs.get('producer_epoch', '?')})"
    )


def operation_sentence(event: Event, value: dict[str, Any]) -> str:
    """Describe an invocation or a completion of one of `OPERATIONS`."""
    who, key = f"process {event.process}", event.key
    if event.f == "init-transactions":
        if event.type == INVOKE:
            return f"{who} began to initialise a new producer of {key}"
        if event.type != OK:
            return f"{who} could not initialise {key}: {event.error}"
        epochs = event.epochs or {}
        got = f" as producer {epochs['producer_id']} in epoch {epochs['producer_epoch']}" if epochs else ""
        return f"{who} initialised {key}{got}"
    if event.type == INVOKE:
        return f"{who} began a transaction of {key}" + (" as a worker of the pipeline" * bool(value.get("transform")))
    what = f"the transaction of {key} ({_content(value)})"
    if event.type == OK:
        return f"{who} committed {what}"
    why = "" if event.error == "ABORTED" else f": {event.error}{', which is fatal' * bool(value.get('fatal'))}"
    if event.type != FAIL:
        return f"{who} has an indeterminate result for the commit of {what}{why}"
    is_aborted = value.get("end") == "abort" and not value.get("fatal")
    return f"{who} {'aborted' if is_aborted else 'gave up'} {what}{why}"


def _content(value: dict[str, Any]) -> str:
    sends = [f"{record} to {partition}" for partition, record, _ in value.get("sends", ())]
    polled = sum(len(records) for poll in value.get("polls", ()) for records in poll.values())
    more = [f"{len(sends) - _MAX_RECORDS} more"] if len(sends) > _MAX_RECORDS else []
    offsets = [f"{offset} of {partition}" for partition, offset in value.get("offsets", {}).items()]
    parts = (
        polled and f"polled {count(polled, 'record')}",
        sends and f"sent {joined(sends[:_MAX_RECORDS] + more)}",
        offsets and f"offset {joined(offsets)}",
    )
    return "; ".join(str(part) for part in parts if part) or "empty"
