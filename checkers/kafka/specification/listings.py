"""Checks which groups a broker lists.

*GroupResponseIsTrue.* A listing has only groups that a client has named. Outside of a disturbance, all its groups have
the same coordinator, and it lacks no group of that coordinator that has an acknowledged commit. Example: broker 1 is
the only coordinator, and the group billing has committed an offset. A listing without billing is wrong.
"""

from collections.abc import Iterator

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.groups.rules import TRUE_RESPONSE
from fencepost.checkers.kafka.specification.checker import uses_specification
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

type _Listing = ClientCall[ev.ListGroups]


class ListedGroups(BaseChecker):
    """Compares each listing with the clients' operations. The history does not show which broker has answered."""

    name = "listed-groups"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (TRUE_RESPONSE,)
    consumes = frozenset({ev.ListGroups.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return uses_specification(header)

    def finish(self) -> Result:
        for call in self.state.calls.of(ev.ListGroups):
            if not call.is_ok:
                continue
            self.compared(TRUE_RESPONSE)
            if (problem := next(self._problems(call), None)) and self.is_new(problem):
                message = f"At {seconds(call.answer.time_us)} a broker's list of groups {problem}"
                self.report(TRUE_RESPONSE, message, call.answer, (call.asked.index,))
        return super().finish()

    def _problems(self, listing: _Listing) -> Iterator[str]:
        listed = listing.answer.groups.keys()
        for group in sorted(listed - self._named(listing)):
            yield f"had {group}, which no client had named"
        if overlapping(listing.span, self.state.disturbances.of_servers([OFFSETS_TOPIC])) is not None:
            return
        coordinators = {group: self._coordinator(group, listing) for group in (*listed, *self._stored(listing))}
        brokers = sorted({coordinators[group] for group in listed})
        if len(brokers) > 1:
            yield f"had {', '.join(sorted(listed))}, although the brokers {brokers} coordinate these"
        # For each broker that can have answered, the groups that it has left out.
        omitted = [
            sorted(
                group for group, coordinator in coordinators.items() if coordinator == broker and group not in listed
            )
            for broker in brokers or self.header.brokers
        ]
        if all(omitted):
            yield f"lacked {omitted[0][0]}, which had committed offsets"

    def _named(self, listing: _Listing) -> set[str | None]:
        """Return the groups that the clients have named before the response."""
        earlier = self.state.timeline.earlier(listing.answer.index, ev.KafkaOperation)
        return {asked.group if isinstance(asked, ev.Poll | ev.Txn) else asked.key for asked in earlier}

    def _stored(self, listing: _Listing) -> Iterator[str]:
        """Yield the groups with an acknowledged commit, unless a record of their partition may be deleted or lost."""
        timeline = self.state.timeline
        commits = (call for call in self.state.calls.of(ev.CommitOffsets) if call.is_ok and call.answer.offsets)
        for group, commit in {call.asked.key: call for call in commits if call.answer < listing.asked}.items():
            log = self.state.ledger.named.get(commit.answer.partition or "")
            tombstone = timeline.last(listing.answer.index, ev.Tombstone, key=group)
            is_deleted = tombstone is not None and tombstone > commit.asked
            if log is not None and not is_deleted and not any(log.losses()):
                yield group

    def _coordinator(self, group: str, listing: _Listing) -> int:
        home = self.state.metadata.home(OFFSETS_TOPIC, group)
        start = self.state.timeline.last(listing.asked.index, ev.LeaderStart, key=home)
        return -1 if start is None else start.node
