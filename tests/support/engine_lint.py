"""A lint for the harness: only `engines/` asks which engine a spec has. All else reads `RunSpec.abilities`."""

import ast
import sys
from pathlib import Path

HARNESS = Path(__file__).resolve().parents[2] / "harness"
#: Beside the engines: the spec, which has the field, and the account of what whole Kafka cannot follow.
_ALLOWED = ("engines/", "spec/run_spec.py", "spec/obstacles/")
_CLASSES_OF_RUNS = ("CheckedExecution", "KafkaRun")


def _asks_for_engine(node: ast.AST) -> bool:
    match node:
        case ast.Attribute(attr="whole_kafka"):
            return True
        case ast.If(test=test) | ast.IfExp(test=test):
            calls = (call for call in ast.walk(test) if isinstance(call, ast.Call) and len(call.args) == 2)
            return any(
                ast.unparse(call.func) == "isinstance" and ast.unparse(call.args[1]) in _CLASSES_OF_RUNS
                for call in calls
            )
    return False


def lint(source: str, name: str) -> list[str]:
    """Return a line for each place of a file that asks for the engine. name: its path below `harness/`."""
    if name.startswith(_ALLOWED) or not any(word in source for word in ("whole_kafka", *_CLASSES_OF_RUNS)):
        return []
    lines = sorted({node.lineno for node in ast.walk(ast.parse(source)) if _asks_for_engine(node)})
    return [f"harness/{name}:{line}: asks for the engine; read `spec.abilities`" for line in lines]


if __name__ == "__main__":
    paths = sorted(HARNESS.rglob("*.py"))
    found = [line for path in paths for line in lint(path.read_text("utf-8"), path.relative_to(HARNESS).as_posix())]
    print(*found or ["questions for the engine: nothing found"], sep="\n")
    sys.exit(bool(found))
