"""Follows how far a leader's followers are, from their fetches alone. It never reads the leader's `FollowerState`."""

from collections.abc import Collection
from dataclasses import dataclass

_NEVER_US = -(1 << 62)


@dataclass(slots=True)
class _Progress:
    """One follower. The other fields describe its last fetch. Times are those of the leader's wall clock."""

    caught_up_us: int = _NEVER_US
    offset: int = -1
    log_end_offset: int = 0
    fetched_us: int = _NEVER_US


class LagWitness:
    """The followers in one leader epoch. isr: the members at its start, which count as caught up then."""

    __slots__ = ("_followers",)

    def __init__(self, isr: Collection[int] = (), wall_us: int = 0) -> None:
        self._followers = {member: _Progress(wall_us) for member in isr}

    def note_fetch(self, replica: int, offset: int, log_end_offset: int, wall_us: int) -> None:
        """Take a fetch that the leader has accepted. One that reaches the log's end at the fetch before counts too."""
        known = self._followers.get(replica) or self._followers.setdefault(replica, _Progress())
        if offset >= log_end_offset:
            if wall_us > known.caught_up_us:  # hot path, and max() is slow
                known.caught_up_us = wall_us
        elif offset >= known.log_end_offset:
            known.caught_up_us = max(known.caught_up_us, known.fetched_us)
        known.offset, known.log_end_offset, known.fetched_us = offset, log_end_offset, wall_us

    def note_idle_fetches(self, replica: int, wall_us: int) -> None:
        """Take the fetches at the end of the log that an idle long poll stood for. wall_us: that of the last."""
        if (known := self._followers.get(replica)) is not None:
            known.caught_up_us, known.fetched_us = max(known.caught_up_us, wall_us), max(known.fetched_us, wall_us)

    def keep_only(self, replicas: Collection[int]) -> None:
        """Forget the brokers that are no longer replicas."""
        self._followers = {replica: known for replica, known in self._followers.items() if replica in replicas}

    def behind_us(self, replica: int, log_end_offset: int, wall_us: int) -> int | None:
        """Return for how long a follower has been behind; None if it has never caught up."""
        known = self._followers.get(replica) or _Progress()
        if known.offset == log_end_offset:
            return 0
        return None if known.caught_up_us == _NEVER_US else max(0, wall_us - known.caught_up_us)
