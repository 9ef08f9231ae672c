"""What administrators have done to the start offsets of share groups, as the history of real clients shows it.

Example: a group has accepted offsets 0 to 9, and its start offset is reset to 4. It is owed 4 to 9 again, and no longer
0 to 3. A reset without a definite answer may act at any later time, but only once. Its group coordinator may then also
initialise the partition again, as after a deletion.
"""

from dataclasses import dataclass, field

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK
from fencepost.histories.partition_names import index_of, topic_of

type ResetEvent = ev.AlterShareOffsets | ev.DeleteGroup


@dataclass(slots=True)
class Reset:
    """A request that moves or deletes start offsets. While it is open, `answer` is its invocation too."""

    asked: ResetEvent
    answer: ResetEvent
    #: The records, by partition and offset, whose further delivery it has explained.
    explained: set[tuple[str, int]] = field(default_factory=set)

    @property
    def offset(self) -> int | None:
        """The new start offset. None leaves it to share.auto.offset.reset."""
        return self.asked.offset if isinstance(self.asked, ev.AlterShareOffsets) else None

    @property
    def is_done(self) -> bool:
        return self.answer.type == OK

    def concerns(self, key: str) -> bool:
        """Whether it may have changed this partition."""
        answer = self.answer
        if answer.type == FAIL or not isinstance(answer, ev.AlterShareOffsets):
            return answer.type != FAIL
        return answer.topic == topic_of(key) and (answer.changed is None or index_of(key) < answer.changed)


class Resets:
    """The resets of all share groups."""

    def __init__(self) -> None:
        self._of_groups: dict[str, list[Reset]] = {}
        self._open: dict[int, Reset] = {}

    def take(self, event: ResetEvent) -> None:
        if event.type == INVOKE:
            self._open[event.process] = Reset(event, event)
            self._of_groups.setdefault(event.key, []).append(self._open[event.process])
        elif (reset := self._open.pop(event.process, None)) is not None:
            reset.answer = event

    def latest(self, group: str, key: str) -> list[Reset]:
        """Return the resets of which any may have been the last to act on a share-partition so far."""
        resets = [reset for reset in self._of_groups.get(group, ()) if reset.concerns(key)]
        last_begun = max((reset.asked.index for reset in resets if reset.is_done), default=-1)
        return [reset for reset in resets if not reset.is_done or reset.answer.index > last_begun]

    def explain_delivery(self, group: str, key: str, offset: int, acknowledged: int) -> bool:
        """Return whether a reset can have undone the acknowledgement that began at this index, and use it up."""
        for reset in self._of_groups.get(group, ()):
            has_undone = not reset.is_done or (reset.answer.index > acknowledged and (reset.offset or 0) <= offset)
            if has_undone and reset.concerns(key) and (key, offset) not in reset.explained:
                reset.explained.add((key, offset))
                return True
        return False
