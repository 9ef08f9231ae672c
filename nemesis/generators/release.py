"""How long a generated fault holds a request whose sender or receiver is replaced."""

from enum import Enum, auto

from fencepost.nemesis.core.targets import RandomSource


class Release(Enum):
    """The point after which a held request arrives. A fence may work at one of them, and fail at another."""

    FIRST_HANDOVER = auto()
    #: The sender or the receiver may have its old role again, in a new epoch.
    SECOND_HANDOVER = auto()
    #: The successor has finished an operation, and may have forgotten its predecessor.
    FINISHED_WORK = auto()

    @classmethod
    def drawn(cls, rng: RandomSource) -> Release:
        """Return one at random."""
        return list(cls)[rng.below(len(cls))]
