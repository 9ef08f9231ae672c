"""Finds the groups whose members have different outputs, as when two handlers share one `group.id`.

*NoSkippedInput.* A group gives each record to one member. So if its members do different work, each output lacks the
records of the others. That explains a loss or a question. By itself it gives a note.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.requests import Group
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.histories import vocabulary as ev

#: With fewer inputs, two members of one service may have different outputs by chance.
_FEWEST_INPUTS = 8


class MixedGroup(NamedTuple):
    """A consumer group in which two members read the same topics, but write different outputs."""

    name: str
    topics: frozenset[str]
    outputs: tuple[frozenset[str], frozenset[str]]

    def __str__(self) -> str:
        first, second = (", ".join(sorted(exclusive_outputs)) or "none of that" for exclusive_outputs in self.outputs)
        return f"members of group {self.name} have different outputs: one writes {first}, and another {second}"

    @property
    def blame(self) -> Blame:
        return Party.SETTING.blamed(
            str(self), "A group gives a record to only one member, so give each its own group.id"
        )

    def explains(self, account: Account) -> bool:
        """Return whether a member of the group takes input of this pipeline, and does not write its output."""
        pipeline = account.sides.pipeline
        sinks = set(pipeline.sinks or [account.sides.sink])
        return not self.topics.isdisjoint(pipeline.sources) and [*map(sinks.isdisjoint, self.outputs)].count(True) == 1


class _Member(NamedTuple):
    instance: int
    connection: int


def mixed_groups(reader: ApplicationReader, accounts: Sequence[Account]) -> Iterator[MixedGroup]:
    """Yield each consumer group in which two members share input topics, but write different outputs."""
    services = reader.app_header.services
    for group in reader.groups.values():
        joins = {
            _Member(event.instance, event.connection): event
            for event in group.membership
            if isinstance(event, ev.AppJoin)
        }
        topics = {member: frozenset(join.topics) for member, join in joins.items()}
        lives = {member: reader.ends.lifetime(member.instance, join.index) for member, join in joins.items()}
        if len(topics) < 2:
            continue
        inputs = _inputs_by_output(group, accounts)
        for pair in combinations(topics, 2):
            are_concurrent = max(lives[member].start for member in pair) < min(lives[member].stop for member in pair)
            if not (are_concurrent and (common := topics[pair[0]] & topics[pair[1]])):
                continue
            first, second = (frozenset(inputs.get(member, ())) for member in pair)
            if len({services[member.instance] for member in pair if services}) > 1:
                first |= _topics_written(reader, pair[0].instance)
                second |= _topics_written(reader, pair[1].instance)
                is_mixed = first != second
            else:
                is_mixed = all(
                    any(inputs[member][output] >= _FEWEST_INPUTS for output in exclusive_outputs)
                    for member, exclusive_outputs in zip(pair, (first - second, second - first), strict=True)
                )
            if is_mixed:
                more, fewer = sorted((first - second, second - first), key=len, reverse=True)
                yield MixedGroup(group.name, common, (more, fewer))
                break


def _topics_written(reader: ApplicationReader, instance: int) -> set[str]:
    return {partition.topic for partition in reader.finish() if any(send.owner == instance for send in partition.sends)}


def _inputs_by_output(group: Group, accounts: Sequence[Account]) -> dict[_Member, Counter[str]]:
    """Count for each member how many of the inputs that it was the last to fetch have reached each output."""
    latest_first = [event for event in reversed(group.membership) if isinstance(event, ev.AppAssignment)]
    inputs: dict[_Member, Counter[str]] = {}
    for account in accounts:
        for entry in account.having(Outcome.PROCESSED):
            record = entry.record
            if (
                record is None
                or not entry.topic
                or not (reads := account.position_at(record).deliveries(record.offset))
            ):
                continue
            earlier = (event for event in latest_first if event.index < reads[-1].answer.index)
            owner = next((event for event in earlier if record.send.sent.key in event.partitions), None)
            if owner is not None and owner.instance == reads[-1].instance:
                inputs.setdefault(_Member(owner.instance, owner.connection), Counter())[entry.topic] += 1
    return inputs
