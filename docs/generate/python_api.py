"""Generates `python-api.md` from the signatures and docstrings of the public names."""

import ast
import inspect
import re
from annotationlib import Format
from collections.abc import Iterator
from dataclasses import is_dataclass
from functools import cache, cached_property
from importlib import import_module
from typing import Any, Literal, get_args, get_origin

from docs.generate.markdown import from_docstring, page
from fencepost import ClusterState
from fencepost.harness.property.cluster.coroutine_fixture import CoroutineCluster, CoroutineRun
from fencepost.harness.property.cluster.fixture import ClusterRun, ClusterUnderTest

_MODULES = ("fencepost", "fencepost.strategies", "fencepost.testing")
#: Users get these from a fixture, and never import them.
_FIXTURES = {"cluster": (ClusterUnderTest, ClusterRun), "virtual_cluster": (CoroutineCluster, CoroutineRun)}
#: Other parts of Fencepost call these methods; users do not.
_INTERNAL = {
    "abilities",
    "end_setup",
    "has_unchecked_faults",
    "keep",
    "concluded",
    "hand_to_test",
    "without_calls",
    "kept",
    "new_supervisor",
    "note_failures",
    "refusal",
    "supervise",
}
_WIDTH, _LONGEST_DEFAULT = 88, 60


def render() -> str:
    parts = []
    for name in _MODULES:
        module = import_module(name)
        parts += [f"## Module {name}", from_docstring(module.__doc__.replace("PYTEST_DONT_REWRITE\n", ""))]
        seen: dict[int, str] = {}
        for public in sorted(module.__all__, key=str.lower):
            value = getattr(module, public)
            first = seen.setdefault(id(value), public)
            parts += [f"### {public}", *(entry(public, value) if first == public else [f"Another name of `{first}`."])]
    for name, (fixture, result) in _FIXTURES.items():
        parts += [f"## Fixture {name}", from_docstring(fixture.__doc__), *members_of(name, fixture)]
        parts += [f"### What {name}.run returns", from_docstring(result.__doc__), *members_of("run", result)]
    parts += ["## Fixture live_cluster", "It is a [`LiveCluster`](#livecluster). Its marker takes the same arguments."]
    introduction = "Later versions [keep these names](compatibility.md)."
    return page("Python API", introduction, *filter(None, parts))


def entry(name: str, value: Any) -> list[str]:
    if get_origin(value) is Literal:
        return [code(f"{name} = Literal{list(get_args(value))}")]
    if not callable(value):
        return [code(f"{name} = {value!r}")]
    members = members_of(name, value) if inspect.isclass(value) else ()
    return [code(signature(name, value)), from_docstring(value.__doc__), *members]


def members_of(name: str, owner: type) -> Iterator[str]:
    """Yield the paragraphs about the documented methods and properties, also those from Fencepost's base classes."""
    bases = [base for base in reversed(owner.__mro__) if base.__module__.startswith("fencepost.")]
    for attribute, member in {key: value for base in bases for key, value in vars(base).items()}.items():
        is_property = isinstance(member, property) or (isinstance(member, cached_property) and owner is ClusterState)
        is_public = not attribute.startswith("_") and attribute not in _INTERNAL
        if is_public and (is_property or inspect.isfunction(member)) and member.__doc__:
            yield code(f"{name}.{attribute}" if is_property else signature(f"{name}.{attribute}", member))
            yield from_docstring(member.__doc__)


def signature(name: str, value: Any) -> str:
    """Return a call with all arguments, their types and their defaults."""
    if inspect.isclass(value) and issubclass(value, BaseException):
        return f"class {name}({value.__base__.__name__})"
    types = _types(value)
    parameters = inspect.signature(value, annotation_format=Format.FORWARDREF).parameters.values()
    texts = [_parameter(one, types.get(one.name)) for one in parameters if one.name != "self"]
    result = f" -> {types['return']}" if "return" in types else ""
    line = f"{name}({', '.join(texts)}){result}"
    return line if len(line) <= _WIDTH else "\n".join([f"{name}(", *(f"    {text}," for text in texts), f"){result}"])


def _parameter(parameter: inspect.Parameter, annotation: str | None) -> str:
    text = str(parameter.replace(annotation=parameter.empty, default=parameter.empty))
    text += f": {annotation}" if annotation else ""
    if parameter.default is parameter.empty:
        return text
    default = repr(parameter.default)
    return f"{text} = {'...' if len(default) > _LONGEST_DEFAULT or '<' in default else default}"


def _types(value: Any) -> dict[str, str]:
    """Return the annotations as the source has them, because each Python prints their objects differently."""
    node: Any = _tree(value.__module__)
    for part in value.__qualname__.rpartition("<locals>.")[2].split("."):  # Hypothesis wraps its composites
        node = next(child for child in node.body if getattr(child, "name", "") == part)
    if isinstance(node, ast.FunctionDef):
        found = {one.arg: one.annotation for one in ast.walk(node.args) if isinstance(one, ast.arg)}
        # A composite strategy is annotated with what it draws, not with what it returns.
        found["return"] = None if "draw" in found or node.name == "__init__" else node.returns
    elif not is_dataclass(value) and getattr(value.__init__, "__module__", "").startswith("fencepost."):
        return _types(value.__init__)
    else:
        found = {one.target.id: one.annotation for one in node.body if isinstance(one, ast.AnnAssign)}
    return {name: re.sub(r"^'|'$", "", ast.unparse(annotation)) for name, annotation in found.items() if annotation}


@cache
def _tree(module: str) -> ast.Module:
    return ast.parse(inspect.getsource(import_module(module)))


def code(text: str) -> str:
    return f"```python\n{text}\n```"
