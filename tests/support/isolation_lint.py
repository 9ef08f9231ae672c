"""A lint for protocol code: a node knows only its own state and the messages that have reached it.

Protocol code is all of model/ and the wire protocol's handlers, except the WORLD. It may not:
- use the network except to send (NETWORK), because that holds all nodes and links;
- look into a connection, which holds both ends. It may only send, close, and compare connections;
- use the simulation except for what is the same for all nodes (SIMULATION), or objects that are SHARED with a reason;
- use the scheduler's queue, which holds the callbacks of all nodes;
- import the clusters.
"""

import ast
import sys
from collections.abc import Iterator
from pathlib import Path

FOLDERS = ("model", "harness/wire/requests")
#: The code that stands outside the nodes: the kernel, the clusters with their faults, and the operators.
WORLD = (
    "model/kernel/",
    "model/cluster/disk_faults.py",
    "model/cluster/epoch_witness.py",
    "model/cluster/initial_topics/",
    "model/cluster/kraft_cluster.py",
    "model/cluster/produce_witness.py",
    "model/cluster/request_witness.py",
    "model/cluster/simulated_cluster.py",
    "model/cluster/write_witness.py",
    "model/cluster/zk_cluster.py",
    "model/migration/mixed_cluster.py",
    "model/migration/rollback.py",
    "model/procedures/actions.py",
    "model/procedures/health.py",
    "model/procedures/hosts.py",
    "model/procedures/migration_cluster.py",
    "model/procedures/migration_plan.py",
    "model/procedures/migration_steps.py",
    "model/procedures/operator.py",
    "model/procedures/requests.py",
    "model/raft/witness.py",
)
#: `wake` and `is_idle` belong to the idle long polls, which stand for messages.
NETWORK = ("request", "open", "disconnect", "wake", "is_idle")
SIMULATION = ("latencies", "scheduler", "shared", "streams", "takes_shortcuts", "reports_copies")
SHARED = {
    "ConsumerProtocolUse": "decides only whether an observation is recorded",
    "ExtraHandlers": "the wire protocol's handlers, which are code",
    "LatestReplicas": "only written; the witness of Produce reads it to record a response",
    "LoggedTransactions": "decides only which commits are recorded",
    "Placement": "the racks and pinned assignments, which are fixed configuration",
    "SentWrites": "only written; the witness reads it to decide whether an observation is recorded",
    "SharedEffects": "a cache of a pure function",
}
_ALLOWED = {"network": NETWORK, "simulation": SIMULATION, "scheduler": ("now_us",)}
#: What only the kernel's connections have. Other classes are called connections too.
_OF_CONNECTIONS = ("alive", "client_incarnation", "links", "routes", "server_incarnation", "stuck", "unanswered")
_WORLD_MODULES = tuple("fencepost." + path.removesuffix(".py").replace("/", ".") for path in WORLD if "cluster" in path)


def _name_of(node: ast.expr, aliases: dict[str, str]) -> str:
    """The last name of an expression without underscores in front, or what a variable was assigned from."""
    if isinstance(node, ast.Name):
        return aliases.get(node.id, node.id)
    return aliases.get(node.attr, node.attr.lstrip("_")) if isinstance(node, ast.Attribute) else ""


def _aliases(tree: ast.Module) -> dict[str, str]:
    aliases: dict[str, str] = {}
    for node in ast.walk(tree):
        for target in node.targets if isinstance(node, ast.Assign) else ():
            are_tuples = isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple)
            for name, value in (
                zip(target.elts, node.value.elts, strict=False) if are_tuples else [(target, node.value)]
            ):
                if (source := _name_of(value, aliases)) in (*_ALLOWED, "connection"):
                    aliases[getattr(name, "id", None) or getattr(name, "attr", "")] = source
    return aliases


def _findings(tree: ast.Module) -> Iterator[tuple[int, str]]:
    aliases = _aliases(tree)
    for node in ast.walk(tree):
        if isinstance(node, ast.Attribute):
            owner = _name_of(node.value, aliases)
            is_other_end = owner == "connection" and node.attr in ("client", "server", "lost", "pending")
            if is_other_end or node.attr in _OF_CONNECTIONS or node.attr not in _ALLOWED.get(owner, (node.attr,)):
                yield node.lineno, f"use of {owner}.{node.attr}"
        elif isinstance(node, ast.Call) and _name_of(node.func, {}) == "shared":
            if (shared := ast.unparse(node.args[0])) not in SHARED:
                yield node.lineno, f"{shared} is shared between nodes"
        elif isinstance(node, ast.ImportFrom) and (node.module or "").startswith(_WORLD_MODULES):
            yield node.lineno, f"import of {node.module}"


def lint_source(source: str, name: str) -> list[str]:
    """The findings in a source text, each in a line."""
    return [f"{name}:{line}: {words}" for line, words in sorted(set(_findings(ast.parse(source))))]


def lint_project(root: Path) -> list[str]:
    """The findings in all protocol code."""
    names = sorted(path.relative_to(root).as_posix() for folder in FOLDERS for path in (root / folder).rglob("*.py"))
    assert names, f"no Python files in {', '.join(FOLDERS)}"
    protocol = [name for name in names if not name.startswith(WORLD)]
    return [finding for name in protocol for finding in lint_source((root / name).read_text(encoding="utf-8"), name)]


if __name__ == "__main__":
    found = lint_project(Path.cwd())
    print("\n".join(found) or "isolation of nodes: nothing found")
    sys.exit(bool(found))
