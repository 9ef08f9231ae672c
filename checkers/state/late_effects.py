"""Assigns each effect that comes after its request has ended to one unanswered attempt of that request.

An attempt can take effect at any later time, but only once. Example: `delete-offsets` gets no response, and the offset
is deleted a second later. It is committed again, and deleted again. Nobody has asked for that second deletion.
"""

from collections.abc import Hashable, Iterable
from typing import NamedTuple


class Unanswered(NamedTuple):
    """A request that has ended, and may still take effect.

    invoked: the index of its invocation.
    attempts: how often it can take effect; None if the history does not show that.
    """

    invoked: int
    attempts: int | None


class LateEffects:
    """Assigns each late effect to one unanswered attempt of a request, which is then used up.

    Ask it only about an effect that nothing else explains.
    """

    def __init__(self) -> None:
        #: (index of an invocation, subject) -> the effects that its attempts explain
        self._explained: dict[tuple[int, Hashable], set[int]] = {}

    def explain(self, requests: Iterable[Unanswered], subject: Hashable, effect: int) -> Unanswered | None:
        """Return the request that has caused an effect, or None if no attempt is left.

        requests: those that were invoked before the effect, and can have caused it.
        subject: what the effect has changed. One attempt can change several things, such as all offsets of a group.
        effect: a number that tells it from other effects on the subject. Asking again uses up nothing.
        """
        # The latest request is used first, because an earlier one can explain whatever that one can.
        latest_first = sorted(requests, key=lambda request: -request.invoked)
        explained = [
            (invoked, self._explained.setdefault((invoked.invoked, subject), set())) for invoked in latest_first
        ]
        # A request that has explained this effect before comes first.
        for request, effects in sorted(explained, key=lambda pair: effect not in pair[1]):
            if effect in effects or request.attempts is None or len(effects) < request.attempts:
                effects.add(effect)
                return request
        return None
