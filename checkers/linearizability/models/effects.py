"""Linearizability models that declare the effect of an operation for all states at once.

Such an operation has one outcome in one particular state, and another outcome in all other states:

    operation           in state 2                  in any other state
    read() -> 2         unchanged                   illegal
    write(1)            becomes 1                   becomes 1
    cas((2, 3))         becomes 3                   illegal

The search gets the effect once, instead of calling `step` in each state. The compiled search then runs without Python.
"""

from typing import Any

from fencepost.checkers.linearizability.models.base import SequentialModel, Step
from fencepost.checkers.linearizability.operation import Inconsistent, Operation

#: The state does not change.
SAME = object()
#: The operation is illegal.
REFUSED = object()


#: Replaces the particular state: the operation adds an amount (Python's `+`) to any state of the amount's type, and is
#: illegal in other states.
ADDED = object()

#: (a state, the outcome in that state, the outcome in all other states). An outcome is a state, `SAME` or `REFUSED`.
#: For an addition: (`ADDED`, amount, amount).
Effect = tuple[Any, Any, Any]

ALWAYS_SAME: Effect = (None, SAME, SAME)
NEVER_POSSIBLE: Effect = (None, REFUSED, REFUSED)


class EffectModel(SequentialModel):
    """A subclass must add `name`, `effect` and `refusal`.

    If it overrides `step`, `readonly` or `overwrites`, the search calls `step`.
    """

    __slots__ = ()

    def effect(self, f: str, argument: Any, result: Any, crashed: bool) -> Effect:
        """Return the effect of an operation with these fields. `crashed` means that its outcome is unknown."""
        raise NotImplementedError

    def refusal(self, state: Any, operation: Operation) -> str:
        """Return the reason why the operation is illegal in this state."""
        raise NotImplementedError

    def _effect_of(self, operation: Operation) -> Effect:
        return self.effect(operation.f, operation.argument, operation.result, operation.ret is None)

    def step(self, state: Any, operation: Operation) -> Step:
        known, there, elsewhere = self._effect_of(operation)
        if known is ADDED:
            after = state + there if type(state) is type(there) else REFUSED
        else:
            after = there if state == known else elsewhere
        if after is REFUSED:
            return Inconsistent(self.refusal(state, operation))
        return state if after is SAME else after

    def readonly(self, operation: Operation) -> bool:
        return all(after is SAME or after is REFUSED for after in self._effect_of(operation)[1:])

    def overwrites(self, operation: Operation) -> bool:
        known, there, elsewhere = self._effect_of(operation)
        return there is elsewhere and known is not ADDED and there is not SAME and there is not REFUSED
