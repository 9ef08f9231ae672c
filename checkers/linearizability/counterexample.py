"""The counterexample of a part that is not linearizable, as data and as text.

A part is a set of operations that is checked on its own, usually those of one key. A configuration is a state of the
object with the pending operations that have taken effect. An operation has crashed if it never returned.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.text.notation import literal

#: The text lists at most this many operations of a linearization, and this many attempts. The data has all of them.
MAX_PRINTED = 5


class LocatedOperation(Operation):
    """An operation with what its history says about it.

    indexes: those of its invocation and of its completion.
    is_query: the operation is a read, so messages show its result even if that is nil.
    has_times: False if the history has no times, so that `call` and `ret` are positions in it.
    line: the line of its invocation in the file, or 0.
    file: the name of that file, if the history has several.
    place: how messages find it if the file has no indexes, such as "line 7".
    text: the model's own description of it.
    """

    indexes: tuple[int, int | None] | None = None
    is_query = False
    has_times = True
    line = 0
    file = ""
    place = ""
    text = ""

    def words(self, is_query: bool = False) -> str:
        return self.text or super().words(is_query or self.is_query)


@dataclass(frozen=True, slots=True)
class Frontier:
    """One linearization of the longest valid prefix: the configuration just before the return that fails.

    state: the object's state.
    taken: pending operations that have already taken effect.
    pending: pending operations that have not, including crashed ones.
    crashed_used: the crashed operations that took effect in this linearization.
    reason: why the model rejects the failing operation in this state.
    attempts: (pending operation, why linearizing it first does not help).
    shared, then: the linearization is the first `shared` operations of `Counterexample.linearization`, then `then`.
    state_text: the model's own description of the state.
    """

    state: Any
    taken: tuple[Operation, ...]
    pending: tuple[Operation, ...]
    crashed_used: tuple[Operation, ...]
    reason: str
    attempts: tuple[tuple[Operation, str], ...]
    shared: int
    then: tuple[Operation, ...]
    state_text: str = ""


@dataclass(frozen=True, slots=True)
class Counterexample:
    """The point at which a part stops being linearizable.

    operation: the first operation whose return no linearization allows.
    returned: the number of the part's operations that returned before it.
    linearization: a linearization of the longest valid prefix; empty if a near-linear checker decided.
    frontiers: the first few configurations just before that return.
    more: the number of omitted ones.
    reasons: the distinct reasons why the model rejects the operation in these configurations.
    related: the operations that contradict each other, if a near-linear checker found them.
    """

    operation: Operation
    returned: int
    linearization: tuple[Operation, ...]
    frontiers: tuple[Frontier, ...]
    reasons: tuple[str, ...]
    more: int = 0
    related: tuple[Operation, ...] = ()

    @property
    def states(self) -> list[Any]:
        """The states that the object may be in just before the return."""
        return [frontier.state for frontier in self.frontiers]

    def partial_linearizations(self) -> list[tuple[Operation, ...]]:
        """Return the linearization that leads to each frontier. None of them can be extended."""
        return [(*self.linearization[: frontier.shared], *frontier.then) for frontier in self.frontiers]

    def to_json(self) -> dict[str, Any]:
        return {
            "operation": plain(self.operation),
            "returned_before": self.returned,
            "reasons": list(self.reasons),
            "frontier": [_plain_frontier(frontier) for frontier in self.frontiers],
            "more_configurations": self.more,
            "related": _plain_operations(self.related),
            "linearization": _plain_operations(self.linearization),
        }

    def words(self, part: Hashable = None) -> str:
        """Return one line that says which operation cannot be linearized, and why."""
        operation = self.operation
        reasons = "; ".join(self.reasons) or "no order of the pending operations allows it"
        return (
            f"{part_prefix(part)}{_describe(operation)} cannot be linearized after the "
            f"{count_operations(self.returned)} that returned before it: {reasons}"
        )

    def explanation(self) -> list[str]:
        """Return the detailed lines that follow the line of `words`."""
        if not self.frontiers and not self.related:
            return []
        if not self.frontiers:
            return [
                "  these operations contradict each other:",
                *(f"    {_describe(operation)}" for operation in self.related),
            ]
        lines = ["  the earlier operations are linearizable, for example in this order:"]
        left_out = len(self.linearization) - MAX_PRINTED
        if left_out > 0:
            lines.append(f"    ... {count_operations(left_out)}, then")
        lines += [f"    {_describe(operation)}" for operation in self.linearization[-MAX_PRINTED:]]
        for frontier in self.frontiers:
            lines += _frontier_lines(frontier)
        if self.more:
            lines.append(f"  and {self.more} more order{'' if self.more == 1 else 's'}, none of which allows it")
        return lines


def count_operations(operations: int) -> str:
    """Return a text such as "3 operations"."""
    return f"{operations} operation{'' if operations == 1 else 's'}"


def part_prefix(part: Hashable) -> str:
    """Return the prefix of a line about this part."""
    return "" if part is None else f"key {literal(part)}: "


def _describe(operation: Operation) -> str:
    process = "" if operation.process is None else f" by process {operation.process}"
    end = "never returned" if operation.ret is None else f"returned at {operation.ret}"
    when = f"called at {operation.call}, {end}"
    if isinstance(operation, LocatedOperation) and operation.indexes is not None:
        invocation, completion = operation.indexes
        if not operation.has_times:
            when = end if operation.crashed else "returned"
        if operation.place:
            return f"{operation.words()}{process} ({operation.place}, {when})"
        when = f":index {invocation}, {when}" + ("" if operation.crashed else f" as :index {completion}")
        if operation.line:
            return f"{operation.words()}{process} ({when}) in line {operation.line}"
    return f"{operation.words()}{process} ({when})"


def _with_index(operation: Operation) -> str:
    if not isinstance(operation, LocatedOperation) or operation.indexes is None:
        return operation.words()
    return f"{operation.words()} ({operation.place or f':index {operation.indexes[0]}'})"


def _frontier_lines(frontier: Frontier) -> list[str]:
    lines = [f"  in state {frontier.state_text or literal(frontier.state)}: {frontier.reason}"]
    for words, operations in (
        ("pending, and already took effect", frontier.taken),
        ("crashed and took effect", frontier.crashed_used),
    ):
        if operations:
            more = f" and {len(operations) - MAX_PRINTED} more" if len(operations) > MAX_PRINTED else ""
            lines.append(f"    {words}: {', '.join(map(_with_index, operations[:MAX_PRINTED]))}{more}")
    lines += [f"    with {_with_index(first)} first: {reason}" for first, reason in frontier.attempts[:MAX_PRINTED]]
    return lines


def _plain_operations(operations: tuple[Operation, ...]) -> list[dict[str, Any]]:
    return [plain(operation) for operation in operations]


def _plain_frontier(frontier: Frontier) -> dict[str, Any]:
    return {
        "state": plain_value(frontier.state),
        "taken": _plain_operations(frontier.taken),
        "pending": _plain_operations(frontier.pending),
        "crashed_used": _plain_operations(frontier.crashed_used),
        "reason": frontier.reason,
        "attempts": [{"operation": plain(operation), "reason": reason} for operation, reason in frontier.attempts],
        "linearization": {"shared": frontier.shared, "then": _plain_operations(frontier.then)},
    }


def plain(operation: Operation) -> dict[str, Any]:
    """Return the operation as JSON data."""
    data = {name: plain_value(value) for name, value in operation._asdict().items()}
    if isinstance(operation, LocatedOperation) and operation.indexes is not None:
        data["index"], data["completion_index"] = operation.indexes
        data["line"] = operation.line or None
        if operation.file:
            data["file"] = operation.file
    return data


def plain_value(value: Any) -> Any:
    """Return the value as JSON data. A value of a type that JSON lacks becomes its repr."""
    if value is None or isinstance(value, bool | int | float | str):
        return value
    if isinstance(value, list | tuple):
        return [plain_value(item) for item in value]
    if isinstance(value, frozenset):
        return sorted((plain_value(item) for item in value), key=repr)
    if isinstance(value, dict):
        return {str(key): plain_value(item) for key, item in value.items()}
    return repr(value)
