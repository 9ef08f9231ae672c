"""Remarks about the events of coordinators and their groups."""

from collections.abc import Iterator

from fencepost.harness.analysis.facts.past import CONTRARY, UNUSUAL, Past, Remark, at, epoch_of
from fencepost.histories.event import Event


def commit(past: Past, event: Event) -> Iterator[Remark]:
    member = event.value.get("member")
    for removal in past.earlier(event.index, "group-member-removed", key=event.key):
        if member and removal.value["member"] == member:
            yield Remark(
                CONTRARY,
                f"its sender, the member {member}, had been removed {at(removal)} ({removal.value['why']})",
                removal,
            )
            return


def owned(past: Past, group: str, before: int) -> dict[str, dict[str, Event]]:
    """Return the partitions that each consumer believes it owns, each with the event that assigned it."""
    owners: dict[str, dict[str, Event]] = {}
    for event in past.all("consumer-rebalanced", key=group):
        if event.index < before:
            held = owners.setdefault(str(event.value["consumer"]), {})
            for partition in event.value["partitions"]:
                held.pop(partition, None)
                held.update({partition: event} if event.value["how"] == "assigned" else {})
    return owners


def rebalanced(past: Past, event: Event) -> Iterator[Remark]:
    if event.value["how"] != "assigned":
        return
    for consumer, held in owned(past, str(event.key), event.index).items():
        shared = [partition for partition in event.value["partitions"] if partition in held]
        if shared and consumer != str(event.value["consumer"]):
            yield Remark(
                UNUSUAL + 1,
                f"the consumer {consumer} had got {shared[0]} {at(held[shared[0]])}, and had not given it up",
                held[shared[0]],
            )


def group_changed(past: Past, event: Event) -> Iterator[Remark]:
    before = past.last(event.index, "consumer-group-changed", key=event.key)
    if before is not None and _mismatches(before):
        return  # that one is the origin
    yield from (Remark(CONTRARY, words) for words in _mismatches(event)[:1])


def _mismatches(event: Event) -> list[str]:
    """Say where the members' partitions disagree with the coordinator's table of who holds them."""
    held = event.value["held"]
    return [
        f"the member {member} had {partition}, but its table gave that to {held.get(partition, 'no member')}"
        for member, one in event.value["members"].items()
        for partition in (*one["assigned"], *one["revoking"])
        if held.get(partition) != member
    ]


def loaded(past: Past, event: Event) -> Iterator[Remark]:
    value = event.value
    if value["loaded_to"] < value["log_end_offset"]:
        yield Remark(
            CONTRARY, f"it had read its log only up to offset {value['loaded_to']} of {value['log_end_offset']}"
        )


def unloaded(past: Past, event: Event) -> Iterator[Remark]:
    role = past.last(event.index, "leader-start", "follower-start", "replica-stopped", node=event.node, key=event.key)
    if role is not None and role.f == "leader-start":
        again = past.following(event, event.f.replace("unloaded", "loaded"), key=event.key)
        yield Remark(
            UNUSUAL if again else CONTRARY,
            f"it had become the leader of that partition {at(role)}, in epoch "
            f"{epoch_of(role)}{'' if again else ', and it never loaded it again'}",
        )
