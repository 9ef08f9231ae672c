"""Changes of a quorum's voters, in one form for the model and for Kafka."""

from typing import NamedTuple

#: The first voter, and the controller that is added.
FIRST, SECOND = 101, 102
#: The fetch timeout. It is long, so that a busy machine causes no election.
FETCH_TIMEOUT_S = 6
#: There is no such node.
ABSENT = 109


class Change(NamedTuple):
    """A request to the controller `asked` to add or remove the voter `node`.

    right_directory: whether the request has the correct id of that node's log directory.
    """

    asked: int
    adds: bool
    node: int
    right_directory: bool = True


class VotersStatus(NamedTuple):
    """The quorum's leader, and its voters in ascending order."""

    leader: int
    voters: tuple[int, ...]


#: Each change, with the quorum's status after it.
CHANGES: tuple[tuple[Change, VotersStatus], ...] = (
    (Change(SECOND, True, SECOND), VotersStatus(FIRST, (FIRST,))),
    (Change(FIRST, False, FIRST), VotersStatus(FIRST, (FIRST,))),
    (Change(FIRST, True, ABSENT), VotersStatus(FIRST, (FIRST,))),
    (Change(FIRST, True, SECOND), VotersStatus(FIRST, (FIRST, SECOND))),
    (Change(FIRST, True, SECOND), VotersStatus(FIRST, (FIRST, SECOND))),
    (Change(FIRST, True, SECOND, right_directory=False), VotersStatus(FIRST, (FIRST, SECOND))),
    (Change(FIRST, False, SECOND, right_directory=False), VotersStatus(FIRST, (FIRST, SECOND))),
    (Change(FIRST, False, ABSENT), VotersStatus(FIRST, (FIRST, SECOND))),
    (Change(FIRST, False, FIRST), VotersStatus(SECOND, (SECOND,))),
    (Change(SECOND, True, FIRST), VotersStatus(SECOND, (FIRST, SECOND))),
    (Change(SECOND, False, FIRST), VotersStatus(SECOND, (SECOND,))),
)
