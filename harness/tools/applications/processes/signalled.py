"""What became of the faults that were to kill, stop or pause a process of the application."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import TypeGuard

from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.vocabulary import Injected

_ON_PROCESS = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS | Trait.PAUSES_PROCESS


class Miss(Enum):
    """Why a fault is not known to have hit the Kafka client of an instance."""

    #: The instance was not started yet, or had ended.
    NO_PROCESS = auto()
    #: Its process got the signal, but the instance never sent a request.
    NEVER_CONNECTED = auto()
    #: A connection stayed open after its process group had ended.
    SURVIVED = auto()
    #: The client whose request triggered a kill sent another, with an id that a new process cannot have.
    SAME_ID = auto()
    #: A connection belongs to a process outside the group, or was used during the pause.
    NOT_REACHED = auto()
    #: It ignored SIGTERM, and the run ended before the fault could kill it.
    IGNORED = auto()
    #: The run goes on, and the client may still close its connections.
    UNDECIDED = auto()

    @property
    def is_idle(self) -> bool:
        """Whether the fault missed because no Kafka client was running. Otherwise a client may have survived it."""
        return self in (Miss.NO_PROCESS, Miss.NEVER_CONNECTED)


@dataclass(slots=True, eq=False)
class Signalled:
    """A kill, stop or pause of one instance, and whether it has reached the Kafka client.

    event: the index of the fault's event.
    miss: None as long as nothing speaks against a hit.
    """

    event: int
    instance: int
    miss: Miss | None = None


def is_process_fault(event: Event) -> TypeGuard[Injected]:
    """Return whether the event is an injected fault that kills, stops or pauses a process."""
    return isinstance(event, Injected) and event.error is None and has_trait(event.f, _ON_PROCESS)
