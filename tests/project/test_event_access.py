"""Code reads an event by its declared fields, which mypy checks, and never by a key of `value` or `epochs`."""

import ast
from collections.abc import Iterator

import pytest
from suite.locations import ROOT

FOLDERS = ("checkers", "harness", "nemesis")
#: Their `value` is not that of an event of a run.
EXEMPT = (
    "checkers/anomalies/",  # foreign histories, whose values are the user's
    "checkers/linearizability/",
    "harness/options/cluster_files/",  # the nodes of YAML and HCL files
    "harness/tools/advice/fixes/patch/",
    "harness/tools/applications/virtual/objects/",  # the objects of a user's test
    "harness/wire/operations.py",  # the operations that it is about to record
)


def reads_by_key(source: str) -> list[int]:
    """Return the lines that look up a key in some `.value` or `.epochs`, directly or through a local name."""
    lines = set()
    for scope in ast.walk(ast.parse(source)):
        if isinstance(scope, ast.Module | ast.FunctionDef):
            names = set(_aliases(scope)) if isinstance(scope, ast.FunctionDef) else set()
            lines.update(one.lineno for one in _looked_up(scope) if _is_raw(one, names))
    return sorted(lines)


def _is_raw(node: ast.expr, names: set[str]) -> bool:
    match node:
        case ast.BoolOp(values=[first, *_]) | ast.IfExp(body=first):
            return _is_raw(first, names)
        case ast.Attribute(attr="value" | "epochs"):
            return ast.unparse(node.value) != "self"
    return isinstance(node, ast.Name) and node.id in names


def _aliases(function: ast.FunctionDef) -> Iterator[str]:
    for node in ast.walk(function):
        match node:
            case ast.Assign(targets=[ast.Tuple(elts=targets)], value=ast.Tuple(elts=values)):
                pairs = list(zip(targets, values, strict=False))
            case ast.Assign(targets=[target]) | ast.AnnAssign(target=target) | ast.NamedExpr(target=target):
                pairs = [(target, node.value)]
            case _:
                continue
        yield from (name.id for name, value in pairs if isinstance(name, ast.Name) and _is_raw(value, set()))


def _looked_up(scope: ast.AST) -> Iterator[ast.expr]:
    for node in ast.walk(scope):
        match node:
            case ast.Subscript(slice=ast.Constant(value=int()) | ast.Slice()):
                pass
            case ast.Subscript(value=mapping, ctx=ast.Load()) | ast.Call(func=ast.Attribute(mapping, "get")):
                yield mapping
            case ast.Compare(left=ast.Constant(value=str()), ops=[ast.In() | ast.NotIn()], comparators=[mapping]):
                yield mapping


def test_no_event_is_read_by_a_key():
    paths = [path for folder in FOLDERS for path in sorted((ROOT / folder).rglob("*.py"))]
    assert len(paths) > 100
    found = [
        f"{name}:{line}"
        for path in paths
        if not (name := path.relative_to(ROOT).as_posix()).startswith(EXEMPT)
        if ".value" in (source := path.read_text(encoding="utf-8")) or ".epochs" in source
        for line in reads_by_key(source)
    ]
    assert not found, "narrow the event to its class in histories/vocabulary, and read the field as an attribute"


@pytest.mark.parametrize(
    "body",
    [
        'event.value["isr"]',
        "event.value[name]",
        'call.answer.value.get("isr")',
        '(event.epochs or {}).get("leader_epoch", -1)',
        '"marker" in event.value',
        'value = event.value; value["isr"]',
        'node, epochs = event.node, event.epochs or {}; epochs["generation"]',
        'value: dict = event.value; value.get("isr")',
    ],
)
def test_a_read_by_a_key_is_found(body):
    assert reads_by_key(f"def check(event):\n    {body}") == [2]


@pytest.mark.parametrize("body", ["event.isr[0]", "outcome.value[1]", 'fields["name"]', "{**event.value}"])
def test_other_reads_pass(body):
    assert reads_by_key(f"def check(event):\n    {body}") == []
