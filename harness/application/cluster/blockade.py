"""Tells when a service has given up on a dependency that refuses its calls.

A driver repeats a refused call by itself. The service's own error handling has run only once its process exits, or it
goes on to later input.
"""

from collections.abc import Iterable, Sequence

from fencepost.histories.event import OK, Event
from fencepost.histories.vocabulary import AppCommit, AppProduce, DependencyStep


class Blockade:
    """Follows the history while a dependency refuses the calls of these instances."""

    def __init__(self, instances: Sequence[int]) -> None:
        self._instances = instances
        self._first_refusal: int | None = None
        #: By partition, the first offset that was written after that event.
        self._later_input: dict[str, int] = {}
        self._has_gone_on = False

    def feed(self, event: Event) -> None:
        """Take the next event of the history."""
        if self._first_refusal is None:
            if isinstance(event, DependencyStep) and event.cut and event.instance in self._instances:
                self._first_refusal = event.index
        elif isinstance(event, AppProduce) and event.type == OK and event.base_offset is not None:
            self._later_input.setdefault(event.key, event.base_offset)
        elif isinstance(event, AppCommit) and event.type == OK and event.instance in self._instances:
            # Auto-commit passes the refused record while the driver still retries. Later input needs another poll.
            self._has_gone_on |= any(
                offset > self._later_input.get(key, offset) for key, offset in event.offsets.items()
            )

    def has_given_up(self, exits: Iterable[tuple[int, int]]) -> bool:
        """Return whether more refusals would show nothing new. `exits` are as those of a `Supervisor`."""
        if self._first_refusal is None:
            return False
        return self._has_gone_on or any(
            instance in self._instances and index > self._first_refusal for instance, index in exits
        )
