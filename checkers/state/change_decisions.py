"""The decisions of a plugin's change that take the place of Kafka's in a rule.

A rule accepts only a decision that the history has (`change-decided`). That a plugin is loaded allows nothing.
"""

import re
from collections.abc import Collection
from itertools import takewhile

from fencepost.checkers.state.event_index import EventIndex
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

CHOOSE_LEADER = "LeaderElection.choose_leader"
ADD_FOLLOWER = "Partition.is_in_sync or Partition.is_eligible"
REMOVE_FOLLOWER = "Partition.is_lagging or Partition.isr_without"


def has_chosen(events: EventIndex, key: str, leader: int, after: int, before: int) -> bool:
    """Whether a change has chosen this leader for the partition between two events."""
    decisions = takewhile(lambda decision: decision.index > after, events.earlier(before, ev.ChangeDecided, key=key))
    return any(decision.decision == "choose_leader" and decision.answer == str(leader) for decision in decisions)


def not_decided(events: EventIndex, proposal: ev.IsrProposed, members: Collection[int]) -> list[int]:
    """Return those of these members whose removal from the ISR no change has just decided."""
    earlier = events.earlier(proposal.index, ev.ChangeDecided, node=proposal.node, key=proposal.key)
    decisions = list(takewhile(lambda change: change.time_us == proposal.time_us, earlier))
    dropped = [
        _brokers(decision.kafka) - _brokers(decision.answer)
        for decision in decisions
        if decision.decision == "isr_without"
    ]
    others = [member for member in members if not any(member in brokers for brokers in dropped)]
    # These decisions do not name their follower.
    lagging = sum(decision.decision == "is_lagging" and decision.answer == str(True) for decision in decisions)
    return others if len(others) > lagging else []


def _brokers(answer: str) -> set[int]:
    """Return the ids in a recorded answer, such as "[1, 2]"."""
    return set(map(int, re.findall(r"\d+", answer)))


def public_instead(header: Header, decision: str) -> str:
    """Return the sentences that end a violation's message if a private override has run, or else nothing."""
    methods = [method for method in header.private_overrides if header.calls_of_changes.get(method)]
    if not methods:
        return ""
    return (
        f". No rule accepts a decision of a private override ({', '.join(methods)}). If your change means to decide "
        f"this, override {decision} instead"
    )
