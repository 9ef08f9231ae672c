"""Checks the names by which Kafka knows an application's clients: transactional ids and groups.

*NoSharedTransactionalId.* Each InitProducerId fences the earlier producer with that id. Instances of one service may
take an id over from each other, but two services would abort each other's transactions.

*ConsumerProgress.* If the next process of an instance reads the same topics in a new group, the old group owes no
progress. The result has a note, and the change explains any input that is then skipped or repeated.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.damage import Blame, Damage, Party
from fencepost.histories import vocabulary as ev


def shared_transactional_ids(reader: ApplicationReader) -> Iterator[tuple[list[int], Damage]]:
    """Yield a finding for each transactional id that several services have initialised, with their instances."""
    services = reader.app_header.services
    by_id: dict[str, list[ev.AppInitProducer]] = {}
    for init in reader.producer_inits:
        if init.key and services:
            by_id.setdefault(init.key, []).append(init)
    for transactional_id, inits in by_id.items():
        firsts = {services[init.instance]: init for init in reversed(inits)}
        if len(firsts) > 1:
            earlier, later, *_ = sorted(firsts.values(), key=lambda init: init.index)
            blame = Party.SETTING.blamed(
                "producers with the same transactional id fence each other",
                "Give each service its own transactional.id",
            )
            what = f"The services {' and '.join(sorted(firsts))} share the transactional id {transactional_id!r:.80}"
            yield [init.instance for init in inits], Damage(what, blame, later, [earlier.index], transactional_id)


class GroupChange(NamedTuple):
    """A change of `group.id` at a restart: the last join of the old group, and the first join of the new one."""

    old: ev.AppJoin
    new: ev.AppJoin

    def __str__(self) -> str:
        return f"the next process joined another group, {self.new.key}, which has none of the offsets of {self.old.key}"

    @property
    def blame(self) -> Blame:
        return Party.SETTING.blamed(str(self), "Use the same group.id at each start")


def group_changes(reader: ApplicationReader) -> list[GroupChange]:
    """Return the groups that a later process of the same instance has replaced."""
    joins = [[event for event in group.membership if isinstance(event, ev.AppJoin)] for group in reader.groups.values()]
    of_one_instance = [group_joins for group_joins in joins if len({join.instance for join in group_joins}) == 1]
    changes = []
    for *_, old in of_one_instance:
        for new, *_ in of_one_instance:
            is_alike = (old.instance, sorted(old.topics)) == (new.instance, sorted(new.topics))
            is_new = new.key not in reader.app_header.committing
            if is_alike and is_new and reader.has_ended_since(old.instance, old.index, new.index):
                changes.append(GroupChange(old, new))
                break
    return changes


def change_of_group(reader: ApplicationReader, topic: str, instances: Sequence[int] = ()) -> GroupChange | None:
    """Return the first change of `group.id` among a topic's consumers: on these instances, or else on any."""
    changes = (change for change in group_changes(reader) if topic in change.new.topics)
    return next((change for change in changes if not instances or change.new.instance in instances), None)
