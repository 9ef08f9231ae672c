"""Finds the tests that could use a rule, from their source, because a test that did not run shows nothing else.

A top-level statement uses the rule if it names the rule, or something that uses it: a list, a helper or a fixture.
"""

import ast
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

#: Stands for all tests, which a module's marker, a hook or an automatic fixture can give the rule.
EVERY_TEST = "pytestmark"


def names_with_rule(file: Path, line: int) -> set[str]:
    """Return the top-level names of a file that lead to the rule in this line."""
    names = {file.name}  # the file may be loaded as a plugin
    for statement in _statements(file):
        first = min(node.lineno for node in (statement, *getattr(statement, "decorator_list", ())))
        if first <= line <= (statement.end_lineno or first):
            names |= _defined(statement)
    return names | users_in(file, names)


def users_in(file: Path, names: Iterable[str]) -> set[str]:
    """Return the top-level names of a file that use one of `names`, also through each other."""
    statements = [(_mentioned(statement, file), _defined(statement)) for statement in _statements(file)]
    known, users = set(names), set[str]()
    while added := {name for mentioned, defined in statements if mentioned & known for name in defined} - users:
        users |= added
        known |= added
    return users


def _statements(file: Path) -> list[ast.stmt]:
    with suppress(OSError, SyntaxError, ValueError):  # pytest cannot run such a file either
        return ast.parse(file.read_bytes()).body
    return []


def _mentioned(statement: ast.stmt, file: Path) -> set[str]:
    """Return the names in a statement. A fixture is named by an argument or a string, and a file by its path."""
    names = set()
    for node in ast.walk(statement):
        match node:
            case ast.Name(id=name) | ast.Attribute(attr=name) | ast.arg(arg=name) | ast.alias(name=name):
                names.add(name)
            case ast.keyword(arg="user_rules" | "plugin" | "plugins") if "__file__" in ast.unparse(node):
                names.add(file.name)
            case ast.Constant(value=str(text)):
                names.add(text.rpartition("/")[2])
    return names


def _defined(statement: ast.stmt) -> set[str]:
    """Return the names that a statement defines or may change."""
    match statement:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            calls = [call for call in statement.decorator_list if isinstance(call, ast.Call)]
            options = {option.arg: option.value for call in calls for option in call.keywords}
            names = {statement.name}
            if isinstance(renamed := options.get("name"), ast.Constant):  # of a fixture
                names.add(str(renamed.value))
            return names | {EVERY_TEST} if "autouse" in options or statement.name.startswith("pytest_") else names
        case ast.Import() | ast.ImportFrom():
            return {alias.asname for alias in statement.names if alias.asname}
        case ast.Expr():  # such as `RULES.append(rule)`
            return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name)}
        case ast.Assign() | ast.AnnAssign() | ast.AugAssign():
            targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target]
            return {node.id for target in targets for node in ast.walk(target) if isinstance(node, ast.Name)}
    inner = (node for node in ast.walk(statement) if isinstance(node, ast.stmt) and node is not statement)
    return {name for node in inner for name in _defined(node)}
