"""Detects two mistakes in a user's `step`: a state that it changes in place, and a rejection in the style of Go.

Porcupine's `Step` returns (false, state) to reject an operation. Here that would be the next state, so that an illegal
operation would pass.
"""

from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import fields
from enum import Enum
from functools import cached_property
from itertools import product
from types import ModuleType
from typing import Any

from fencepost.checkers.linearizability.models.base import initial_state
from fencepost.checkers.linearizability.operation import Inconsistent, Model, Operation, outcome_of

#: The types whose values have no parts that can change.
_ATOMS: frozenset[type] = frozenset({int, str, bool, float, bytes, type(None)})
#: Changes that are nested more deeply are left to the replay. The limit also ends cycles.
_LEVELS = 6
#: So many operations are tried to learn the form of the states of a model that begins with None.
_TRIED = 200


def snapshot(value: Any, levels: int = _LEVELS) -> Any:
    """Return a copy of a state's content, which equals a later one unless the state was changed in place."""
    kind: Any = type(value)
    if kind in _ATOMS or not levels or isinstance(value, (Enum, ModuleType, Operation)) or callable(value):
        return value
    if isinstance(value, dict):
        return [(name, snapshot(item, levels - 1)) for name, item in value.items()]
    if isinstance(value, (tuple, list, frozenset, set, deque, bytearray)):
        return tuple(value) if _ATOMS.issuperset(map(type, value)) else [snapshot(item, levels - 1) for item in value]
    if hasattr(kind, "__dataclass_fields__"):
        names = [field.name for field in fields(value) if field.compare]
    elif kind.__hash__ not in (None, object.__hash__):
        # Its attributes may be caches, so only its own equality counts. A set does not find a changed element again.
        return frozenset([value])
    else:
        slots = [name for base in kind.__mro__ for name in getattr(base, "__slots__", ())]
        names = [
            name
            for name in getattr(value, "__dict__", slots)
            if not isinstance(getattr(kind, name, None), cached_property)
        ]
    return [snapshot(getattr(value, name, None), levels - 1) for name in names]


def immutable_types(state: Any) -> set[type]:
    """Return the enums in a state, and its frozen dataclasses that hold only immutable values."""
    found: set[type] = set(_ATOMS)

    def visit(value: Any) -> bool:
        parameters = getattr(value, "__dataclass_params__", None)
        if isinstance(value, tuple | frozenset):
            return all(map(visit, value))
        is_frozen = parameters is not None and parameters.frozen and parameters.eq
        if isinstance(value, Enum) or (is_frozen and all(visit(getattr(value, field.name)) for field in fields(value))):
            found.add(type(value))
        return type(value) in found

    visit(state)
    return found


def flag_of(value: Any) -> Any:
    """Return the first item of a plain pair, or else the value. In Go's style, that says whether a step is legal."""
    return value[0] if type(value) is tuple and len(value) == 2 else value


class _Traced(int):
    """Stands for a bool of the history, so that it can be recognised in the next state."""


def _with_traced_bools(value: Any) -> Any:
    if isinstance(value, bool):
        return _Traced(value)
    if isinstance(value, dict):
        return type(value)({name: _with_traced_bools(item) for name, item in value.items()})
    return type(value)(map(_with_traced_bools, value)) if type(value) in (tuple, frozenset) else value


class FlaggedStates:
    """Decides whether a (bool, x) that `step` has returned is a state."""

    def __init__(self, model: Model, operations: Sequence[Operation]) -> None:
        self._model, self._operations = model, operations
        self._has_sets = getattr(model, "has_state_sets", False)

    def members(self, state: Any) -> Sequence[Any]:
        """Return the object's states in a state of the search."""
        return state if self._has_sets and not isinstance(state, Inconsistent) else (state,)

    def is_state(self, after: Any, before: Any, operation: Operation) -> bool:
        """Return whether `after` has the form of an initial state, or its bool comes from the history."""
        if any(_has_form(after, example) for example in self._examples):
            return True
        with suppress(Exception):  # the model need not accept values that the history does not have
            argument, result, state = _with_traced_bools((operation.argument, operation.result, before))
            if after[1] in self.members(before) and after != operation.result:
                result = operation.result  # in `return output["Ok"], state`, the pair is not from the history
            traced = self._flags(state, operation._replace(argument=argument, result=result))
            if _Traced in map(type, traced):
                return True
        return False

    def _flags(self, state: Any, operation: Operation) -> list[Any]:
        return list(map(flag_of, self.members(self._model.step(state, operation))))

    @cached_property
    def _examples(self) -> list[Any]:
        """The initial states. None has no form, so those that follow it count if the model rejects properly there."""
        model = self._model
        parts = dict.fromkeys(map(model.partition, self._operations)) if hasattr(model, "init_part") else [None]
        initial = list(dict.fromkeys(member for part in parts for member in self.members(initial_state(model, part))))
        if initial == [None]:
            first = self._outcomes([model.init()])
            legal = [state for state in first if not isinstance(state, Inconsistent)]
            following = [member for state in legal for member in self.members(state) if member is not None]
            flags = list(map(flag_of, following))
            if any(flags) and all(type(flag) is bool for flag in flags):
                accepted = [state for state in legal if any(map(flag_of, self.members(state)))]
                if Inconsistent in map(type, [*first, *self._outcomes(accepted[:1])]):
                    return [successor for successor in following if flag_of(successor)][:1]
        return initial

    def _outcomes(self, states: list[Any]) -> list[Any]:
        outcomes = []
        for state, operation in product(states, self._operations[:_TRIED]):
            with suppress(Exception):
                outcomes.append(outcome_of(self._model.step, state, operation))
        return outcomes


def _has_form(after: Any, example: Any) -> bool:
    if not isinstance(example, tuple):
        return False
    # The states are tuples, so the second item of a (bool, state) would be one too, and have their form.
    if not isinstance(after[1], tuple) or (len(example) == 2 != len(after[1]) and isinstance(example[1], tuple)):
        return True
    has_flag, has_inner_flag = (type(flag_of(value)) is bool for value in (example, after[1]))
    return has_flag and (not has_inner_flag or type(flag_of(example[1])) is bool)
