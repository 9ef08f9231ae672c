"""Changes the source of one of the model's functions in memory, for the length of a `with` block."""

import ast
import inspect
import pkgutil
from collections.abc import Iterator
from contextlib import contextmanager
from types import CodeType, FunctionType
from typing import NamedTuple


class Edit(NamedTuple):
    """A replacement in a function, which is named like "raft.core:ReplicaCore.initial_role".

    old: text as `ast.unparse` writes it. If it is empty, `new` becomes the first statement.
    """

    name: str
    old: str
    new: str

    @property
    def function(self) -> FunctionType:
        member = pkgutil.resolve_name(f"fencepost.model.{self.name}")
        return inspect.unwrap(member.fget if isinstance(member, property) else member)

    def code(self) -> CodeType:
        """Compile the changed function. The class around it lets it call `super()`."""
        lines = inspect.getsourcelines(self.function)[0]
        tree = ast.parse("class Owner:\n" + "".join(f"    {line}" for line in lines))
        if self.old:
            assert self.old in ast.unparse(tree), f"{self.name} does not contain `{self.old}`"
            tree = ast.parse(ast.unparse(tree).replace(self.old, self.new))
        else:
            tree.body[0].body[0].body[:0] = ast.parse(self.new).body
        return _inner(_inner(compile(ast.unparse(tree), self.name, "exec")))

    @contextmanager
    def applied(self) -> Iterator[None]:
        function, correct = self.function, self.function.__code__
        function.__code__ = self.code()
        try:
            yield
        finally:
            function.__code__ = correct


def _inner(code: CodeType) -> CodeType:
    return [constant for constant in code.co_consts if isinstance(constant, CodeType)][-1]


def returns(name: str, expression: object) -> Edit:
    return Edit(name, "", f"return {expression}")
