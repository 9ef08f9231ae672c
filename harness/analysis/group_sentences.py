"""Sentences for the events of consumer groups whose words depend on their values."""

from fencepost.harness.text.words import joined
from fencepost.histories.event import Event

_CHANGES = {
    "creation": "created group {group}",
    "upgrade": "upgraded group {group} to the consumer protocol",
    "downgrade": "downgraded group {group} to the classic protocol",
    "deletion": "deleted group {group}",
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


def group_sentence(who: str, event: Event) -> str | None:
    """Return the sentence for a `consumer-group-changed`, `consumer-state` or `consumer-rebalanced`; else None."""
    value = event.value
    if event.f == "consumer-group-changed":
        return f"{who} {_change(event)}"
    if event.f == "consumer-state":
        did = _STATES[value["state"]].format(topics=joined(value["topics"]))
        if event.error and value["state"] == "subscribed":
            did = "was fenced from"
        return f"{who} {did} group {event.key}" + (f": {event.error}" if event.error else "")
    if event.f == "consumer-rebalanced":
        epoch = (event.epochs or {}).get("generation", -1)
        partitions = joined(value["partitions"] or ["no new partition"])
        return (
            f"{who} {_REBALANCES[value['how']]} {partitions} in group {event.key}"
            + (f", in epoch {epoch}" if epoch >= 0 else "")
            + (", after a commit" if value.get("committed") else "")
        )
    return None


def _change(event: Event) -> str:
    value, member = event.value, event.value["members"].get(event.value["member"])
    if value["why"] in _CHANGES or member is None:
        did = _CHANGES.get(value["why"], "updated group {group}").format(group=event.key, member=value["member"])
        return f"{did}, in epoch {(event.epochs or {})['group_epoch']}"
    waiting = [one for one in member["target"] if one not in member["assigned"]]
    parts = [
        f"{words} {_names(partitions)}"
        for words, partitions in (
            ("has", member["assigned"]),
            ("must revoke", member["revoking"]),
            ("waits for", waiting),
        )
        if partitions
    ]
    return (
        f"decided that {value['member']} of group {event.key}, in epoch {member['epoch']}, "
        f"{'; '.join(parts) or 'has no partition'}"
    )


def _names(partitions: list[str]) -> str:
    """Return partitions such as `orders@1f-0` without their topic ids."""
    return joined(f"{partition.partition('@')[0]}-{partition.rpartition('-')[2]}" for partition in partitions)
