"""The blocks of Terraform files, which python-hcl2 parses. An expression is evaluated when it is asked for.

Operators, conditions, list comprehensions, `file`, `templatefile` and common functions are evaluated. Data sources and
`%{` directives are not. A value that matters and stays unknown is refused. Nothing is run or fetched. A file may have 1
million characters.
"""

import contextlib
import json
import math
import operator
import re
import textwrap
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from fencepost.harness.options.formats.yaml_tree import YamlText
from fencepost.model.configuration.properties_file import PropertyError, read_text

MOST_CHARACTERS = 1_000_000
_MOST_STEPS, _MOST_ITEMS = 200_000, 10_000
_ESCAPES = {"n": "\n", "t": "\t", "r": "\r"}
_INTERPOLATION = re.compile(r"(?<!\$)\$\{~?((?:[^{}]|\{[^{}]*\})*?)~?\}")
_OPERATORS: dict[str, Callable[[Any, Any], Any]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "/": operator.truediv,
    "%": operator.mod,
    "<": operator.lt,
    ">": operator.gt,
    "<=": operator.le,
    ">=": operator.ge,
}


class NotKnown(Exception):
    """The files do not decide a value. The argument names what is missing, and never holds a value."""


class _NoSuchElement(NotKnown):
    """A map or list certainly lacks an element. Terraform fails here too, so `try` takes its next argument."""


class Incomplete(dict[str, Any]):
    """A map that can have more members than the files show, such as the attributes of a resource."""


class _Set(list[Any]):
    """The result of `toset`. In a loop, each element is its own key."""


@dataclass(frozen=True, slots=True)
class Expression:
    """A part of a parsed file.

    tree: its syntax tree.
    names: the variables of the loops and templates around it.
    """

    tree: Any
    source: str
    names: Mapping[str, Any] = field(default_factory=dict)

    @property
    def origin(self) -> str:
        """The position for messages: "FILE line N"."""
        return f"{self.source} line {self.tree.meta.line}"

    def parts(self) -> list[Expression]:
        """The subtrees, without punctuation and comments."""
        return [
            Expression(child, self.source, self.names)
            for child in self.tree.children
            if getattr(child, "data", "new_line_or_comment") != "new_line_or_comment"
        ]

    def word(self) -> str:
        """The text of a name, a number or a label."""
        return "".join(self.tree.scan_values(lambda _: True)).strip('"')

    def given(self, names: Mapping[str, Any]) -> Expression:
        """The expression with more variables."""
        return Expression(self.tree, self.source, {**self.names, **names})


class Constant(Expression):
    """A value that Terraform has evaluated. `tree` is that value, and `source` its origin."""

    @property
    def origin(self) -> str:
        return self.source

    def word(self) -> str:
        return str(self.tree)

    def given(self, names: Mapping[str, Any]) -> Expression:
        return self


@dataclass(frozen=True, slots=True)
class Block:
    """A block, or a whole file.

    labels: its type, then its labels.
    """

    labels: tuple[str, ...]
    origin: str
    attributes: dict[str, Expression]
    blocks: list[Block]

    def inner(self, *labels: str) -> list[Block]:
        """Return the nested blocks whose labels begin with the given ones."""
        return [block for block in self.blocks if block.labels[: len(labels)] == labels]


def parse_hcl(text: str, source: str) -> Block:
    """Parse a file. Raises PropertyError, in one line that quotes nothing of the file."""
    import hcl2
    from lark import LarkError

    if len(text) > MOST_CHARACTERS:
        raise PropertyError(f"{source}: HCL of more than {MOST_CHARACTERS:,} characters is not read; split the file")
    try:
        tree = hcl2.parses_to_tree("\n".join(line.rstrip() for line in text.splitlines()))
        return _block((), source, Expression(tree, source).parts()[0])
    except (LarkError, RecursionError) as error:
        line = f" line {error.line}" if getattr(error, "line", -1) > 0 else ""  # type: ignore[union-attr]
        raise PropertyError(f"{source}{line}: not valid HCL; check it with `terraform validate`") from None


def _block(labels: tuple[str, ...], origin: str, body: Expression) -> Block:
    block = Block(labels, origin, {}, [])
    for part in body.parts():
        *names, last = part.parts()
        if part.tree.data == "attribute":
            block.attributes[names[0].word()] = last
        else:
            block.blocks.append(_block(tuple(name.word() for name in names), part.origin, last))
    return block


def as_text(value: Any) -> str:
    """Convert a value as Terraform's `tostring` does. Raises NotKnown for a collection or null."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, int) or (isinstance(value, float) and math.isfinite(value)):
        return str(int(value) if value == int(value) else value)
    if not isinstance(value, str):
        raise NotKnown("a text or a number")
    return value


def _is_true(value: Any) -> bool:
    return as_text(value) == "true"


def _coalesce(*values: Any) -> Any:
    for value in values:
        if value not in (None, ""):
            return value
    raise _NoSuchElement("a value for coalesce")


#: Terraform's functions that need not evaluate the elements of their arguments.
_PLAIN_FUNCTIONS: dict[str, Callable[..., Any]] = {
    "length": len,
    "tostring": as_text,
    "tonumber": float,
    "tolist": list,
    "trimspace": str.strip,
    "chomp": str.rstrip,
    "min": lambda *numbers: min(map(float, numbers)),
    "max": lambda *numbers: max(map(float, numbers)),
    "floor": lambda number: math.floor(float(number)),
    "ceil": lambda number: math.ceil(float(number)),
    "coalesce": _coalesce,
    "keys": lambda mapping: sorted(mapping.keys()),
    "range": lambda end: list(range(min(int(end), _MOST_ITEMS + 1))),
    "slice": lambda items, start, end: items[int(start) : int(end)],
    "concat": lambda *lists: [item for items in lists for item in items],
    "format": lambda form, *values: re.sub("%[dv]", "%s", form) % tuple(map(as_text, values)),
}


class Evaluator:
    """Evaluates expressions.

    roots: the names that an expression can begin with, such as `var`.

    Lists and maps hold Expressions until an element is needed, so a list of unknown ids still has a length.

    Each rule of python-hcl2's grammar has a method `_of_RULE`, which gets the expression and then its parts. It may
    return another expression, which is evaluated in turn.
    """

    def __init__(self, roots: Mapping[str, Any], folder: Path) -> None:
        self._roots, self._folder = roots, folder
        self._steps = 0
        #: The files that expressions have read.
        self.read_files: set[Path] = set()

    def value(self, given: Any) -> Any:
        """The value of an Expression; anything else is returned as it is. Raises NotKnown."""
        if not isinstance(given, Expression):
            return given() if callable(given) else given
        if isinstance(given, Constant):
            return given.tree
        self._steps += 1
        method = getattr(self, f"_of_{given.tree.data}", None)
        if method is None or self._steps > _MOST_STEPS:
            raise NotKnown("an expression of a kind or size that is not evaluated")
        try:
            found = self.value(method(given, *given.parts()))
        except ArithmeticError, LookupError, TypeError, ValueError, AttributeError, RecursionError:
            raise NotKnown("an expression that cannot be evaluated") from None
        if isinstance(found, str | list) and len(found) > (MOST_CHARACTERS if isinstance(found, str) else _MOST_ITEMS):
            raise NotKnown("a value that is too large")
        return found

    def exported(self, given: Any) -> Any:
        """Like `value`, for another module: the elements of lists and maps keep the names of this one."""

        def later(element: Any) -> Any:
            return element if isinstance(element, str | int | float) else partial(self.exported, element)

        value = self.value(given)
        if isinstance(value, dict):
            return type(value)({key: later(element) for key, element in value.items()})
        return type(value)(map(later, value)) if isinstance(value, list) else value

    def _whole(self, given: Any) -> Any:
        """Like `value`, but evaluate the elements of lists and maps too."""
        value = self.value(given)
        if isinstance(value, dict):
            return {key: self._whole(item) for key, item in value.items()}
        return [self._whole(item) for item in value] if isinstance(value, list) else value

    def _of_expr_term(self, _: Expression, inner: Expression) -> Any:
        return inner

    def _of_int_lit(self, own: Expression) -> Any:
        return int(own.word())

    def _of_float_lit(self, own: Expression) -> Any:
        return float(own.word())

    def _of_literal_value(self, own: Expression) -> Any:
        return {"true": True, "false": False, "null": None}[own.word()]

    def _of_identifier(self, own: Expression) -> Any:
        return self._member(Incomplete({**self._roots, **own.names}), own.word(), own.word())

    def _of_string(self, own: Expression, *parts: Expression) -> Any:
        def piece(part: Expression) -> str:
            if not part.parts():
                return re.sub(r"\\(.)", lambda match: _ESCAPES.get(match[1], match[1]), part.tree.children[0])
            return as_text(self.value(part.parts()[0]))

        return YamlText("".join(map(piece, parts)), own.source, own.tree.meta.line)

    _of_interpolation = _of_expr_term

    def _of_heredoc_template(self, own: Expression) -> Any:
        body = textwrap.dedent("".join(own.tree.children[0].splitlines(keepends=True)[1:-1]))
        return YamlText(self._rendered(body, own), own.source, own.tree.meta.line)

    _of_heredoc_template_trim = _of_heredoc_template

    def _rendered(self, template: str, around: Expression) -> str:
        def piece(match: re.Match[str]) -> str:
            try:
                inner = parse_hcl(f"value = {match[1]}\n", around.source).attributes["value"]
            except PropertyError:
                raise NotKnown("a template that cannot be parsed") from None
            return as_text(self.value(inner.given(around.names)))

        if "%{" in template:
            raise NotKnown("a template with %{ directives")
        return _INTERPOLATION.sub(piece, template)

    def _of_tuple(self, _: Expression, *items: Expression) -> Any:
        return list(items)

    def _of_object(self, _: Expression, *entries: Expression) -> Any:
        def key(given: Expression) -> str:
            is_bare = re.fullmatch(r"[\w.-]+", "".join(given.tree.scan_values(lambda _: True)))
            return given.word() if is_bare else as_text(self.value(given.parts()[0]))

        return {key(entry.parts()[0]): entry.parts()[1] for entry in entries}

    def _member(self, container: Any, key: Any, name: str) -> Any:
        if isinstance(container, list):
            if not 0 <= int(key) < len(container):
                raise _NoSuchElement(name)
            return container[int(key)]
        if not isinstance(container, dict) or as_text(key) not in container:
            raise NotKnown(name) if isinstance(container, Incomplete) else _NoSuchElement(name)
        return container[as_text(key)]

    def _of_get_attr_expr_term(self, own: Expression, base: Expression, attribute: Expression) -> Any:
        name = own.word() if re.fullmatch(r"[\w.-]{1,80}", own.word()) else attribute.word()
        try:
            container = self.value(base)
        except NotKnown as error:
            # If `var.a` is unknown, name all of `var.a.b`.
            raise type(error)(name if name.startswith(str(error)) else str(error)) from None
        return self._member(container, attribute.word().lstrip("."), name)

    def _of_index_expr_term(self, _: Expression, base: Expression, index: Expression) -> Any:
        key = self.value(index.parts()[0]) if index.parts() else index.word().lstrip(".")
        return self._member(self.value(base), key, "an element of a map")

    def _of_full_splat_expr_term(self, _: Expression, base: Expression, splat: Expression) -> Any:
        """Evaluate `list[*].name` to a list of the right length. Only its length is of use."""
        items = self.value(base)
        return [splat] * (len(items) if isinstance(items, list) else 1)

    _of_attr_splat_expr_term = _of_full_splat_expr_term

    def _of_conditional(self, _: Expression, condition: Expression, then: Expression, otherwise: Expression) -> Any:
        return then if _is_true(self.value(condition)) else otherwise

    def _of_unary_op(self, own: Expression, operand: Expression) -> Any:
        value = self.value(operand)
        return not _is_true(value) if own.tree.children[0] == "!" else -float(value)

    def _of_binary_op(self, _: Expression, first: Expression, term: Expression) -> Any:
        sign, second = term.parts()
        left, right, word = self.value(first), self.value(second), sign.word().strip()
        if word == "&&":
            return _is_true(left) and _is_true(right)
        if word == "||":
            return _is_true(left) or _is_true(right)
        if word == "==":
            return self._whole(left) == self._whole(right)
        if word == "!=":
            return self._whole(left) != self._whole(right)
        return _OPERATORS[word](float(left), float(right))

    def _of_for_tuple_expr(self, _: Expression, intro: Expression, body: Expression, *condition: Expression) -> Any:
        """Evaluate `[for key, element in collection : body if condition]`."""
        *variables, collection = intro.parts()
        found = []
        for key, element in self.pairs(collection):
            values = (element,) if len(variables) == 1 else (key, element)
            names = {variable.word(): value for variable, value in zip(variables, values, strict=True)}
            if all(self.value(clause.parts()[0].given(names)) is True for clause in condition):
                found.append(body.given(names))
        return found

    def pairs(self, collection: Any) -> Iterator[tuple[Any, Any]]:
        """Yield the keys or indexes of a map or list, each with its element. Raises NotKnown."""
        value = self.value(collection)
        if not isinstance(value, dict | list):
            raise NotKnown("a list or a map")
        if isinstance(value, dict):
            yield from sorted(value.items())
        elif isinstance(value, _Set):
            yield from ((element, element) for element in value)
        else:
            yield from enumerate(value)

    def _of_function_call(self, own: Expression, name: Expression, *rest: Expression) -> Any:
        given = rest[-1].parts() if rest else []
        if name.word() == "try":
            return self._try(given)
        arguments = [self.value(argument) for argument in given]
        functions: dict[str, Callable[..., Any]] = {
            **_PLAIN_FUNCTIONS,
            "toset": self._set,
            "tomap": self._merge,
            "values": lambda mapping: [item for _, item in self.pairs(mapping)],
            "merge": self._merge,
            "lookup": self._lookup,
            "join": lambda separator, items: separator.join(as_text(self.value(item)) for item in items),
            "jsonencode": lambda value: json.dumps(self._whole(value)),
            "file": self._file,
            "templatefile": lambda path, names: self._rendered(self._file(path), own.given(names)),
        }
        if name.word() not in functions:
            raise NotKnown(f"the function {name.word()}")
        return functions[name.word()](*arguments)

    def _try(self, choices: list[Expression]) -> Any:
        """Evaluate Terraform's `try`.

        A value that the files merely do not show is no error in Terraform, so it does not lead to the next choice.
        """
        for choice in choices[:-1]:
            with contextlib.suppress(_NoSuchElement):
                return self.value(choice)
        return choices[-1]

    def _lookup(self, mapping: Any, key: Any, *default: Any) -> Any:
        try:
            return self._member(mapping, key, "an element of a map")
        except _NoSuchElement:
            if not default:
                raise
            return default[0]

    def _merge(self, *maps: Any) -> dict[str, Any]:
        merged = {key: item for mapping in maps for key, item in (mapping or {}).items()}
        return Incomplete(merged) if any(isinstance(mapping, Incomplete) for mapping in maps) else merged

    def _set(self, items: list[Any]) -> _Set:
        """Evaluate Terraform's `toset`.

        Unknown elements, such as the ids of subnets, count as different.
        """
        known, unknown = {}, []
        for item in items:
            try:
                known[json.dumps(self._whole(item), sort_keys=True)] = self.value(item)
            except NotKnown:
                unknown.append(item)
        return _Set([*(known[key] for key in sorted(known)), *unknown])

    def _file(self, name: str) -> YamlText:
        path = self._folder / name
        if not path.is_file():
            raise NotKnown(f"the file {path.name}")
        self.read_files.add(path.resolve())
        return YamlText(read_text(path), str(path), 0)
