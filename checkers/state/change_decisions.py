"""The decisions of a plugin's change that take the place of Kafka's in a rule.

A rule accepts only a decision that the history has (`change-decided`). That a plugin is loaded allows nothing.
"""

from itertools import takewhile

from fencepost.checkers.state.event_index import EventIndex
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

CHOOSE_LEADER = "LeaderElection.choose_leader"
ADD_FOLLOWER = "Partition.is_in_sync or Partition.is_eligible"
REMOVE_FOLLOWER = "Partition.is_lagging or Partition.isr_without"


def has_chosen(events: EventIndex, key: str, leader: int, after: int, before: int) -> bool:
    """Whether a change has chosen this leader for the partition between two events."""
    decisions = takewhile(lambda one: one.index > after, events.earlier(before, ev.ChangeDecided, key=key))
    return any(one.decision == "choose_leader" and one.answer == str(leader) for one in decisions)


def has_removed(events: EventIndex, proposal: ev.IsrProposed, members: int) -> bool:
    """Whether a change has just decided to remove so many members that Kafka would have kept in the ISR."""
    earlier = events.earlier(proposal.index, ev.ChangeDecided, node=proposal.node, key=proposal.key)
    decisions = list(takewhile(lambda one: one.time_us == proposal.time_us, earlier))
    lagging = sum(one.decision == "is_lagging" and one.answer == str(True) for one in decisions)
    return lagging >= members or any(one.decision == "isr_without" for one in decisions)


def public_instead(header: Header, decision: str) -> str:
    """Return the sentences that end a violation's message if a private override has run, or else nothing."""
    methods = [method for method in header.private_overrides if header.calls_of_changes.get(method)]
    if not methods:
        return ""
    return (
        f". No rule accepts a decision of a private override ({', '.join(methods)}). If your change means to decide "
        f"this, override {decision} instead"
    )
