"""Inspects a plugin's changes of the model.

A change is a subclass of a component, as a known bug is. Unlike a bug, it is defined outside Fencepost.
"""

import dis
import inspect
from collections.abc import Iterable, Iterator
from itertools import pairwise
from types import CodeType


def is_users(cls: type) -> bool:
    """Return whether a class is defined outside Fencepost."""
    return not cls.__module__.startswith("fencepost.")


def component_of(cls: type) -> type | None:
    """Return the class of the model from which a user's class derives, or None."""
    of_model = (base for base in cls.__mro__[1:] if base.__module__.startswith("fencepost.model."))
    return next((base for base in of_model if not base.__module__.startswith("fencepost.model.bugs.")), None)


def own_methods(change: type) -> list[str]:
    """Return the names of the methods and properties that the user has defined, also in base classes."""
    members = {name: (owner, member) for owner in reversed(change.__mro__[:-1]) for name, member in vars(owner).items()}
    return [
        name
        for name, (owner, member) in members.items()
        if is_users(owner) and (inspect.isroutine(member) or isinstance(member, property))
    ]


def overrides_of(change: type) -> list[str]:
    """Return the component's methods that a change overrides.

    A constructor runs whether or not any decision is reached, so it counts only if the change has nothing else.
    """
    names = [name for name in own_methods(change) if hasattr(component_of(change), name)]
    return [name for name in names if not name.startswith("__")] or [name for name in names if name == "__init__"]


def assigned_by(members: Iterable[object], unless_read: bool = False) -> set[str]:
    """Return the attributes of `self` to which the functions among these members of a class assign.

    unless_read: leave out those that are read before, as in `self.log = Wrapper(self.log)`.
    """
    assigned: set[str] = set()
    for function in filter(inspect.isfunction, members):
        code, read = inspect.unwrap(function).__code__, set[str]()
        for instruction in _attribute_uses(code, code.co_varnames[: min(1, code.co_argcount)]):
            if instruction.opname != "STORE_ATTR":
                read.add(instruction.argval)
            elif not (unless_read and instruction.argval in read):
                assigned.add(instruction.argval)
    return assigned


def _attribute_uses(code: CodeType, owner: tuple[str, ...]) -> Iterator[dis.Instruction]:
    instructions = (instruction for instruction in dis.get_instructions(code) if instruction.opname != "EXTENDED_ARG")
    for load, use in pairwise(instructions):
        # One instruction may load two variables. `self.n += 1` copies and swaps the owner.
        loaded = load.argval[-1:] if isinstance(load.argval, tuple) else (load.argval,)
        is_owner = loaded == owner and ("FAST" in load.opname or "DEREF" in load.opname)
        if use.opname.endswith("_ATTR") and (is_owner or (load.opname == "SWAP" and use.opname == "STORE_ATTR")):
            yield use
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _attribute_uses(constant, owner)
