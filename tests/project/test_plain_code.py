"""The harness and the checkers avoid the idioms that save a line and cost the reader a minute."""

import ast
import re

import pytest
from suite.locations import ROOT

MOST_POSITIONAL = 7


def is_boolean(node: ast.expr) -> bool:
    """Types are not known here, so this goes by the form and the name."""
    match node:
        case ast.Compare() | ast.UnaryOp(op=ast.Not()) | ast.Call(func=ast.Name(id="bool" | "any" | "all")):
            return True
        case ast.Call(func=ast.Name(id="isinstance") | ast.Attribute(attr="startswith" | "endswith")):
            return True
        case ast.BoolOp(values=values):
            return all(map(is_boolean, values))
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return re.match(r"_?(is|has|was)_", name) is not None
    return False


def objection(node: ast.AST) -> str | None:
    match node:
        case ast.For(iter=ast.IfExp() as choice) | ast.comprehension(iter=ast.IfExp() as choice):
            if {"()", "[]"} & {ast.unparse(choice.body), ast.unparse(choice.orelse)}:
                return "write the loop's condition as an if"
        case ast.For(body=[ast.Raise() | ast.Return()]):
            return "write a loop that never repeats as an if"
        case ast.Expr(value=ast.IfExp()):
            return "write a choice between two actions as an if"
        case ast.BinOp(op=ast.Add() | ast.Sub() | ast.Mult()) if is_boolean(node.left) or is_boolean(node.right):
            return "do not compute with a Boolean"
        case ast.Subscript(slice=ast.Compare() | ast.UnaryOp(op=ast.Not()) as index) if is_boolean(index):
            return "do not index with a Boolean"
        case ast.AugAssign(op=ast.Add() | ast.Sub()) if is_boolean(node.value):
            return "do not compute with a Boolean"
        case ast.Call(func=ast.Attribute(attr="rpartition" | "rsplit") as method, args=[ast.Constant(value="-"), *_]):
            if re.search("key|partition", ast.unparse(method.value)):
                return "parse a partition's name with histories.partition_names"
        case ast.Call(args=args) if len(args) > MOST_POSITIONAL:
            if not all(isinstance(one, ast.Constant) and isinstance(one.value, str) for one in args):
                return "name the arguments"
        case ast.ClassDef() | ast.FunctionDef() if re.match(r"[a-z_]+(, \w+)*: ", ast.get_docstring(node) or ""):
            return "begin the docstring with the purpose"
    return None


def objections(source: str) -> list[str]:
    nodes = ast.walk(ast.parse(source))
    return [f"{getattr(node, 'iter', node).lineno}: {why}" for node in nodes if (why := objection(node))]


def test_the_source_is_plain() -> None:
    paths = sorted([*(ROOT / "harness").rglob("*.py"), *(ROOT / "checkers").rglob("*.py")])
    found = [f"{path.relative_to(ROOT)}:{one}" for path in paths for one in objections(path.read_text("utf-8"))]
    assert not found, "\n".join(found)


@pytest.mark.parametrize(
    "source",
    [
        "for x in xs if ready else (): pass",
        "for name in unknown: raise KeyError(name)",
        "close() if leaves else crash()",
        "lines = [line] * is_new",
        "total += code != 0",
        "indent = '  ' * label.startswith(' ')",
        "word = WORDS[left > 0]",
        "topic = event.key.rpartition('-')[0]",
        "Row(a, b, c, d, e, f, g, h)",
        'class Row:\n """held: in how many runs."""',
    ],
)
def test_each_idiom_is_found(source: str) -> None:
    assert len(objections(source)) == 1
