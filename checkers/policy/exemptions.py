"""The type that states an exemption from a rule: its reason, its object, its beginning and its end.

Example: a client asks at event 412 to delete the topic orders. From then on, a broker may lack its log of orders-0.
That says nothing about event 411, or about the topic payments.

`state.exemptions` makes them, and `Policy.exemption` applies them. The check then counts as not checked.
"""

from collections.abc import Collection
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.causes import Reason


class End(NamedTuple):
    """The index of the last event that an exemption covers, and the last time. The earlier one ends it."""

    event: int = NEVER
    time_us: int = NEVER


#: The end of an exemption whose cause is permanent.
END_OF_RUN = End()
#: The object of an exemption that concerns all nodes and keys.
WHOLE_CLUSTER = "(cluster)"
#: A node's id, or a name: that of a topic, a partition, a group, a transactional id or a resource.
Subject = int | str | None


class Scene(NamedTuple):
    """What a finding is about, and when. It begins with the event `first`, at `first_us`, and ends with `last`."""

    subjects: Collection[Subject]
    first: int
    first_us: int
    last: int


class Exemption(NamedTuple):
    """An exemption from a rule. since: the index of the first event that it covers."""

    reason: Reason
    about: Subject
    since: int
    until: End

    def covers(self, scene: Scene) -> bool:
        """Whether a finding is about this object, and overlaps this period."""
        is_meant = self.about == WHOLE_CLUSTER or self.about in scene.subjects
        has_ended = scene.first > self.until.event or scene.first_us > self.until.time_us
        return is_meant and self.since <= scene.last and not has_ended
