"""Finds the places at which a checker of an invariant tolerates, waives or skips something, and sees which are run."""

import ast
import inspect
import sys
from collections.abc import Callable, Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from types import FrameType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.replication.committed_records import LASTS
from fencepost.checkers.policy import causes
from fencepost.checkers.suite.registry import CHECKERS

_ROOT = Path(causes.__file__).parents[1]
_INVARIANTS = {
    ClaimKind.SINGLE_CONTROLLER,
    ClaimKind.EPOCH_FENCING,
    ClaimKind.COMMITTED_OFFSETS,
    ClaimKind.ACKNOWLEDGED_RECORDS,
    ClaimKind.METADATA_CONSISTENCY,
}
_RULES = {
    rule
    for checker in CHECKERS
    for rule in checker.rules
    if checker.other_claims.get(rule, checker.claim) in _INVARIANTS
} | {LASTS}
#: The modules without a checker of an invariant on whose reasons such checkers rely.
_SHARED = (
    "kafka/offsets/*.py",
    "kafka/guarantees/*.py",
    "kafka/final_reads.py",
    "kafka/replication/committed_records.py",
    "policy/policy.py",
    "state/loss_causes.py",
    "state/partition_ledger.py",
    "state/unclean_elections.py",
)


class Site(NamedTuple):
    """A line that names a reason."""

    file: str
    line: int
    reason: str


@cache
def _files() -> set[Path]:
    files = {path for pattern in _SHARED for path in _ROOT.glob(pattern)}
    for checker in CHECKERS:
        if _INVARIANTS & {checker.claim, *checker.other_claims.values()}:
            files.add(Path(inspect.getfile(checker)))
    return files


def sites() -> Iterator[Site]:
    """Yield each use of a constant of `causes` in the code that decides an invariant."""
    for path in sorted(_files()):
        module = import_module(".".join(("fencepost.checkers", *path.relative_to(_ROOT).with_suffix("").parts)))
        for line, reason in _reasons(ast.parse(path.read_text()), vars(module)):
            yield Site(str(path), line, reason.name)


def _reasons(node: ast.AST, names: dict[str, Any]) -> Iterator[tuple[int, causes.Reason]]:
    if isinstance(node, ast.Call) and node.args and isinstance(node.args[0], ast.Name):
        rule = names.get(node.args[0].id)
        if isinstance(rule, Rule) and rule not in _RULES:
            return  # such as `self.skip(RULE, reason)` for a rule of recovery
    if isinstance(node, ast.Name | ast.Attribute):
        reason = vars(causes).get(ast.unparse(node).removeprefix("causes."))
        if isinstance(reason, causes.Reason):
            yield node.lineno, reason
    for child in ast.iter_child_nodes(node):
        yield from _reasons(child, names)


def lines_run_by(action: Callable[[], object]) -> set[tuple[str, int]]:
    """Return the file and number of each line in that code which the action executes."""
    files = set(map(str, _files()))
    lines = set()

    def trace(frame: FrameType, *_: object) -> Any:
        if frame.f_code.co_filename not in files:
            return None
        lines.add((frame.f_code.co_filename, frame.f_lineno))
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        action()
    finally:
        sys.settrace(previous)
    return lines
