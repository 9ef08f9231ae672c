"""Remarks about the events of coordinators and their groups."""

from collections.abc import Iterator

from fencepost.harness.analysis.facts.past import CONTRARY, UNUSUAL, Past, Remark, at, epoch_of
from fencepost.histories.event import Event


def commit(past: Past, event: Event) -> Iterator[Remark]:
    member = event.value.get("member")
    for removal in past.earlier(event.index, "group-member-removed", key=event.key):
        if member and removal.value["member"] == member:
            yield Remark(CONTRARY, f"its sender, the member {member}, had been removed {at(removal)} "
                                   f"({removal.value['why']})", removal)
            return


def loaded(past: Past, event: Event) -> Iterator[Remark]:
    value = event.value
    if value["loaded_to"] < value["log_end_offset"]:
        yield Remark(CONTRARY, f"it had read its log only up to offset {value['loaded_to']} of "
                               f"{value['log_end_offset']}")


def unloaded(past: Past, event: Event) -> Iterator[Remark]:
    role = past.last(event.index, "leader-start", "follower-start", "replica-stopped", node=event.node, key=event.key)
    if role is not None and role.f == "leader-start":
        again = past.following(event, event.f.replace("unloaded", "loaded"), key=event.key)
        yield Remark(UNUSUAL if again else CONTRARY, f"it had become the leader of that partition {at(role)}, in epoch "
                     f"{epoch_of(role)}{'' if again else ', and it never loaded it again'}")
