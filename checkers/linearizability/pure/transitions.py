"""Numbers the classes of operations and the states, and caches the model's transitions.

Operations are in one class if they are equal in f, argument, result, whether they crashed, and any other field that a
user's model reads. The model is called once for each class and state. Each transition is checked against the class's
hints, so a wrong hint raises an error.

This lets the linearizability search work on integers. The model is the object's sequential specification. Its two
hints let the search skip orders: `readonly` says that an operation never changes the state, and `overwrites` that it
leads from every state to the same one (a blind overwrite, such as a register's write).
"""

from collections.abc import Hashable
from typing import Any

from fencepost.checkers.linearizability.contract import Contract
from fencepost.checkers.linearizability.operation import Inconsistent, Model, Operation

REFUSED = -1
#: This many model calls take as long as exploring one configuration.
_CALLS_PER_WORK = 4


class Transitions:
    """One model's classes, states and transitions. All parts of a history share them.

    samples: one operation of each class.
    pure: whether each class is read-only.
    target: for each class, the state after it if it is a blind overwrite; otherwise None.
    states, values: the number of each state, and the state of each number.
    memo: for each class, state -> next state, or `REFUSED` if the operation is illegal there.
    """

    def __init__(self, model: Model, contract: Contract | None = None) -> None:
        self.model, self.contract = model, contract
        self.has_state_sets: bool = getattr(model, "has_state_sets", False)
        self._step = model.step if contract is None else contract.checked_step
        self._uncharged_calls = 0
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
        """Return the number of the operation's class."""
        key: Hashable = (operation.f, operation.argument, operation.result, operation.ret is None)
        if self.contract is not None and (joined := self.contract.joined):
            key = key, *(value for field, value in enumerate(operation) if joined >> field & 1)
        class_id = self._classes.get(key)
        if class_id is None:
            class_id = self._classes[key] = len(self.samples)
            operation = operation if self.contract is None else self.contract.view(operation)
            self.samples.append(operation)
            self.memo.append({})
            self.pure.append(self.model.readonly(operation))
            self.target.append(None)
            if self._overwrites is not None and self._overwrites(operation):
                self.target[class_id] = self.ask(self.initial, class_id)
                if self.target[class_id] == REFUSED:
                    raise self._wrong("overwriting", operation, self.initial, "it is illegal")
        return class_id

    def ask(self, state: int, class_id: int) -> int:
        """Get a transition from the model and cache it. Raises ValueError if it contradicts a hint."""
        sample = self.samples[class_id]
        after = self._step(self.values[state], sample)
        self._uncharged_calls += len(self.values[state]) if self.has_state_sets else 1
        refused = isinstance(after, Inconsistent)
        number = REFUSED if refused else self.number(after)
        if self.pure[class_id] and number not in (REFUSED, state) and not self.has_state_sets:
            raise self._wrong("readonly", sample, state, f"it changes the state to {after!r}")
        target = self.target[class_id]
        if target is not None and number != target:
            words = "it is illegal" if refused else f"it changes the state to {after!r}, not {self.values[target]!r}"
            raise self._wrong("overwriting", sample, state, words)
        self.memo[class_id][state] = number
        return number

    def take_work(self) -> int:
        """Return the work of the model's calls since the last time, in configurations."""
        work, self._uncharged_calls = divmod(self._uncharged_calls, _CALLS_PER_WORK)
        return work

    def number(self, value: Any) -> int:
        """Return the state's number. A new state gets the next number."""
        number = self.states.get(value)
        if number is None:
            number = self.states[value] = len(self.values)
            self.values.append(value)
        return number

    def _wrong(self, hint: str, operation: Operation, state: int, words: str) -> ValueError:
        return ValueError(
            f"model {self.model.name} calls {operation.words()} {hint}, but in state {self.values[state]!r} {words}"
        )


def refuse_hint(model: Model, operation: Operation, state: Any) -> None:
    """Raise the ValueError for the hint that this transition contradicts. The compiled engine calls this."""
    transitions = Transitions(model)
    transitions.ask(transitions.number(state), transitions.class_of(operation))
    raise ValueError(f"model {model.name} is not deterministic for {operation.words()} in state {state!r}")
