"""Checks which groups and transactional ids the brokers list.

*GroupResponseIsTrue.* A listing has only groups that a client has named. Outside of a disturbance, all its groups have
the same coordinator, and it lacks no group of that coordinator that has an acknowledged commit. Example: broker 1 is
the only coordinator, and the group billing has committed an offset. A listing without billing is wrong. Java's
Admin asks all brokers, so its listing lacks no such group at all.

*TransactionListingIsTrue.* Example: a producer has initialised the id app, and describeTransactions does not find it. A
missing id is not checked during a disturbance, after a loss in __transaction_state, or if it can have expired.
"""

from collections.abc import Iterator

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.groups.rules import TRUE_RESPONSE
from fencepost.checkers.kafka.specification.checker import uses_specification
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

LISTS_IDS = Rule(
    "TransactionListingIsTrue",
    "The coordinators know each transactional id that is in use, and none that no client has named.",
    "KIP-664",
    layer=Layer.COORDINATORS,
)

#: Kafka's default of transactional.id.expiration.ms.
_WEEK_MS = 604_800_000

type _Listing = ClientCall[ev.ListGroups]


class ListedGroups(BaseChecker):
    """Compares each listing with the clients' operations. The history does not show which broker has answered."""

    name = "listed-groups"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = tapped_rules = partial_rules = (TRUE_RESPONSE,)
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
        if listing.answer.of_all_brokers:
            yield from (
                f"lacked {group}, which had committed offsets" for group in self._stored(listing) if group not in listed
            )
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
            log = self.state.ledger.named.get(commit.answer.partition or self._tapped_home(group))
            tombstone = timeline.last(listing.answer.index, ev.Tombstone, key=group)
            is_deleted = tombstone is not None and tombstone > commit.asked
            if log is not None and not is_deleted and not any(log.losses()):
                yield group

    def _tapped_home(self, group: str) -> str:
        """Return the partition of a group on whole Kafka, whose clients are not told where a commit is stored."""
        return self.state.metadata.home(OFFSETS_TOPIC, group) if self.header.is_tapped else ""

    def _coordinator(self, group: str, listing: _Listing) -> int:
        home = self.state.metadata.home(OFFSETS_TOPIC, group)
        start = self.state.timeline.last(listing.asked.index, ev.LeaderStart, key=home)
        return -1 if start is None else start.node


class ListedTransactions(BaseChecker):
    """Compares each description of transactional ids with the producers' operations."""

    name = "listed-transactions"
    claim = ClaimKind.TRANSACTIONS
    rules = tapped_rules = (LISTS_IDS,)
    targets = ()
    consumes = frozenset({ev.DescribeTransactions.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_transactions

    def finish(self) -> Result:
        for call in self.state.calls.of(ev.DescribeTransactions):
            if not call.is_ok:
                continue
            self.compared(LISTS_IDS)
            if (problem := next(self._problems(call), None)) and self.is_new(problem):
                message = f"At {seconds(call.answer.time_us)} a description of transactional ids {problem}"
                self.report(LISTS_IDS, message, call.answer, (call.asked.index,))
        return super().finish()

    def _problems(self, listing: ClientCall[ev.DescribeTransactions]) -> Iterator[str]:
        state, listed = self.state, listing.answer.states.keys()
        named = {use.key for use in state.timeline.earlier(listing.answer.index, ev.TransactionalOperation)}
        yield from (f"had {name}, which no client had named" for name in sorted(listed - named))
        if overlapping(listing.span, state.disturbances.of_servers([TRANSACTIONS_TOPIC])) is not None:
            return
        life_us = (
            state.limits.setting_us("transactional.id.expiration.ms", _WEEK_MS) - state.disturbances.clock_error_us
        )
        uses = (use for use in state.calls.of(ev.TransactionalOperation) if use.is_ok and use.answer < listing.asked)
        # A transaction without a record or an offset sends no request.
        stored = {use.asked.key: use for use in uses if not isinstance(use.answer, ev.Txn) or use.answer.sends}
        for name, use in stored.items():
            log = state.ledger.named.get(state.metadata.home(TRANSACTIONS_TOPIC, name))
            may_be_gone = log is None or any(log.losses()) or listing.answer.time_us - use.asked.time_us >= life_us
            if listing.asked.key in (None, name) and name not in listed and not may_be_gone:
                yield f"lacked {name}, which a producer was using"
