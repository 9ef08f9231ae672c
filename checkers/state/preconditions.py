"""The preconditions without which a request explains neither a change of a partition, nor the loss that follows."""

from fencepost.checkers.state.change_decisions import not_decided
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.lost_brokers import LostBrokers
from fencepost.checkers.state.metadata_view import Election, MetadataView
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header


class Preconditions:
    """Finds the unclean elections and the removals from an ISR that had no reason."""

    def __init__(self, header: Header, events: EventIndex, view: MetadataView) -> None:
        self._header, self._events, self._view = header, events, view

    def passed_over(self, partition: str, election: Election) -> list[int]:
        """Return the clean candidates that the controller had at an unclean election."""
        before, commit = election.before, self._events.last(election.event + 1, ev.MetadataApplied)
        if not election.usable or before is None or commit is None:
            return []
        lost = LostBrokers(self._header, self._events, self._view, commit, partition)
        if commit.node not in self._header.zookeepers:
            return [broker for broker in election.usable if not lost.is_lost_in_later_batch(broker)]
        if not self._header.is_witnessed:  # Such a history lacks the controlled shutdowns.
            return []
        shutdowns = [
            request for request in self._events.all(ev.ControllerRequest) if request.api == "controlled-shutdown"
        ]
        return [broker for broker in election.usable if not lost.was_lost(broker, shutdowns, broker == before.leader)]

    def removed_in_sync(self, proposal: ev.IsrProposed) -> dict[int, int]:
        """Return the members that a proposal removes, although they did not lag and no change decided so.

        Each has the time for which it had been behind.
        """
        in_sync = {
            member: behind_us
            for member, behind_us in proposal.removed
            if behind_us is not None and behind_us <= proposal.max_lag_us
        }
        return in_sync and {member: in_sync[member] for member in not_decided(self._events, proposal, in_sync)}

    def wrong_removal(self, key: str, topic_id: str, before: int) -> tuple[int, ev.IsrProposed] | None:
        """Return a member that is out of the ISR at that event only because of such a proposal, and the proposal."""
        later: set[int] = set()
        for proposal in self._events.earlier(before, ev.IsrProposed, key=key):
            if proposal.topic_id == topic_id:
                if members := [member for member in self.removed_in_sync(proposal) if member not in later]:
                    return members[0], proposal
                later.update(proposal.isr, (member for member, _ in proposal.removed))
        return None
