"""Classes of operations, states as small integers, and the model's answers remembered.

Operations alike in f, argument, result and whether they crashed are one class. The model is asked once a class and
state; on each of these answers the hints of the class are checked, so that a wrong one is told and not believed.
"""

from collections.abc import Hashable
from typing import Any

from fencepost.checkers.linearizability.operation import Inconsistent, Model, Operation

REFUSED = -1


class Transitions:
    """One model's classes, states and transitions, shared by the parts of a history.

    samples, pure, target: by class: an operation of it, whether it is read-only, and the state that it leaves if it is
        a blind overwrite (else None).
    states, values: the number of each state, and the state of each number.
    memo: by class, the state after for each state before; `REFUSED` where the model refuses.
    """

    def __init__(self, model: Model) -> None:
        self.model = model
        self.samples: list[Operation] = []
        self.pure: list[bool] = []
        self.target: list[int | None] = []
        self.memo: list[dict[int, int]] = []
        self._classes: dict[Hashable, int] = {}
        self.states: dict[Any, int] = {}
        self.values: list[Any] = []
        self._overwrites = getattr(model, "overwrites", None)
        self.initial = self.number(model.init())

    def class_of(self, operation: Operation) -> int:
        """The operation's class."""
        key = (operation.f, operation.argument, operation.result, operation.ret is None)
        class_id = self._classes.get(key)
        if class_id is None:
            class_id = self._classes[key] = len(self.samples)
            self.samples.append(operation)
            self.memo.append({})
            self.pure.append(self.model.readonly(operation))
            self.target.append(None)
            if self._overwrites is not None and self._overwrites(operation):
                self.target[class_id] = self.ask(self.initial, class_id)
                if self.target[class_id] == REFUSED:
                    raise self._wrong("overwriting", operation, self.initial, "it is refused")
        return class_id

    def ask(self, state: int, class_id: int) -> int:
        """The state after an operation of the class, asked of the model for the first time. Raises ValueError when the
        answer shows a hint to be wrong."""
        sample = self.samples[class_id]
        after = self.model.step(self.values[state], sample)
        refused = isinstance(after, Inconsistent)
        number = REFUSED if refused else self.number(after)
        if self.pure[class_id] and number not in (REFUSED, state):
            raise self._wrong("readonly", sample, state, f"it turns this into {after!r}")
        target = self.target[class_id]
        if target is not None and number != target:
            words = "it is refused" if refused else f"it turns this into {after!r}, not {self.values[target]!r}"
            raise self._wrong("overwriting", sample, state, words)
        self.memo[class_id][state] = number
        return number

    def number(self, value: Any) -> int:
        """The state's number."""
        number = self.states.get(value)
        if number is None:
            number = self.states[value] = len(self.values)
            self.values.append(value)
        return number

    def _wrong(self, hint: str, operation: Operation, state: int, words: str) -> ValueError:
        return ValueError(
            f"model {self.model.name} calls {operation.words()} {hint}, but in state {self.values[state]!r} {words}")


def refuse_hint(model: Model, operation: Operation, state: Any) -> None:
    """Raise the ValueError that says which hint of the model this operation shows to be wrong in this state."""
    transitions = Transitions(model)
    transitions.ask(transitions.number(state), transitions.class_of(operation))
    raise ValueError(f"model {model.name} answers {operation.words()} in state {state!r} otherwise than before")
