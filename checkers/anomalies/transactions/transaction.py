"""Parses histories of transactions.

An operation's value is a list of micro-operations: `["append", key, element]` and `["r", key, list]` on lists, or
`["w", key, value]` and `["r", key, value]` on registers. A read's third part is null or missing in the invocation. In
an `ok` completion, null means the initial state: the empty list, or a register that was never written. `read` and `get`
mean `r`; `write`, `put` and `set` mean `w`; `a` means `append`. The operation's own function name is ignored.

An `info` transaction is indeterminate: its writes may or may not be seen. Its reads prove nothing, even if the
completion has their values, because an aborted transaction may have read anything.
"""

from collections.abc import Container, Iterable, Sequence
from math import inf
from typing import Any, NamedTuple, cast

from fencepost.checkers.anomalies.function_names import Functions
from fencepost.checkers.anomalies.report import completed_value
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.errors import HistoryError, LineError
from fencepost.histories.event import OK
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import key_name, literal
from fencepost.histories.text.suggestions import ignoring

READ = "r"
#: The name of the write -> the micro-operations of that model.
_MICRO_OPERATIONS = {
    "append": Functions("list-append", {READ: ("read", "get"), "append": ("a",)}),
    "w": Functions("rw-register", {READ: ("read", "get"), "w": ("write", "put", "set")}),
}
#: An explanation shows all micro-operations of a transaction that has at most this many.
_MOST_DESCRIBED = 6
_SEQUENCES = (list, tuple)
_SCALARS = frozenset({int, str, type(None)})


#: One read or write, as (f, key, value). The value is an element, a register's value, or a tuple for a list.
MicroOperation = Sequence[Any]


class Transaction(NamedTuple):
    """One transaction.

    number: the index of its invocation in the history.
    call, ret: when it was invoked and completed; `ret` is None if it is indeterminate.
    operations: its micro-operations, in order. Only an `ok` transaction keeps its reads.
    mismatch: how an `ok` completion differs from the invocation, as text; empty if it does not.
    position: its position in the database's commit order, if the history records it.
    """

    number: int
    process: Any
    type: str
    call: int
    ret: int | None
    operations: list[MicroOperation]
    mismatch: str = ""
    position: float | None = None

    def words(self) -> str:
        """Return the name of the transaction in messages."""
        return f"operation {self.number} (process {self.process}, {self.type})"

    def content(self, keys: Container[Any] | None = None) -> str:
        """Describe the transaction's micro-operations.

        If there are many, describe only those on `keys`, and count the others.
        """
        kept = self.operations
        if keys is not None and len(kept) > _MOST_DESCRIBED:
            kept = [(f, key, value) for f, key, value in kept if key in keys] or kept[:1]
        others = [f"and {len(self.operations) - len(kept)} more"] if len(kept) < len(self.operations) else []
        return ", ".join([*map(_described, kept), *others])


def _described(operation: MicroOperation) -> str:
    f, key, value = operation
    if f == "append":
        return f"append {literal(value)} to {key_name(key)}"
    return f"{'read' if f == READ else 'write'} {key_name(key)} = {shown(value)}"


def shown(value: Any, limit: int = 12) -> str:
    """Format a value. A long list shows only its start and end."""
    if not isinstance(value, tuple):
        return "nothing" if value is None else literal(value)
    elements = [literal(element) for element in value]
    if len(elements) > limit:
        elements = [*elements[:2], "...", *elements[2 - limit :]]
    return f"[{', '.join(elements)}]"


def transactions(calls: Iterable[Call], write: str, order_field: str = "") -> list[Transaction]:
    """Parse the calls, in invocation order.

    write: the name of the write micro-operation: "append" for lists, "w" for registers.
    order_field: the field of completions that holds `Transaction.position`, if there is one.

    Raises HistoryError if a value is not a list of micro-operations, a position is not a number, or no completion has
    `order_field`.
    """
    found = [_transaction(call, write, order_field) for call in calls]
    if order_field and found and all(transaction.position is None for transaction in found):
        raise HistoryError(
            f"--option transaction_order={order_field}: no completion has this field; name the one that holds the "
            "commit timestamp"
        )
    return found


def _transaction(call: Call, write: str, order_field: str) -> Transaction:
    position = call.extra_ok.get(order_field) if order_field else None
    if position is not None and (type(position) not in (int, float) or not -inf < position < inf):
        raise LineError(f"line {call.line}, operation {call.index}: {order_field} is {literal(position)}, not a number")
    value = call.result if call.type == OK else completed_value(call)
    if call.type != OK and not value and isinstance(call.argument, _SEQUENCES):
        value = call.argument
    operations = _micro_operations(call, value, write, with_reads=call.type == OK)
    mismatch = _mismatch(call, operations, write) if call.type == OK else ""
    return Transaction(
        number=call.index,
        process=call.process,
        type=call.type,
        call=call.call,
        ret=call.ret,
        operations=operations,
        mismatch=mismatch,
        position=position,
    )


def _mismatch(call: Call, completed: list[MicroOperation], write: str) -> str:
    """Describe a micro-operation of the invocation that the completion lacks. It would otherwise go unchecked."""
    if call.argument is call.result or not isinstance(call.argument, _SEQUENCES):
        return ""
    if len(call.argument) > len(completed):
        return f"{len(completed)} instead of {len(call.argument)}"
    present = {(f, key) if f == READ else (f, key, value) for f, key, value in completed}
    for f, key, value in _micro_operations(call, call.argument, write, with_reads=True):
        if ((f, key) if f == READ else (f, key, value)) not in present:
            return (
                f"the read of {key_name(key)} is missing"
                if f == READ
                else f"the write of {literal(value)} to {key_name(key)} is missing"
            )
    return ""


def _micro_operations(call: Call, value: Any, write: str, *, with_reads: bool) -> list[MicroOperation]:
    lists = write == "append"
    if not isinstance(value, _SEQUENCES):
        raise LineError(
            f"line {call.line}, operation {call.index}: {call.f} has the value {literal(value)}, which is "
            f"not a list of "
            f'micro-operations such as ["r", key, ...] and ["{write}", key, ...]; if it is not a transaction, '
            + ignoring(f"--function {call.f}", "it neither reads nor writes")
        )
    if _needs_no_conversion(value, (write, READ) if with_reads and not lists else (write,)):
        return cast("list[MicroOperation]", value)
    operations: list[MicroOperation] = []
    for micro_operation in value:
        try:
            f, key, *rest = micro_operation if isinstance(micro_operation, _SEQUENCES) else ()
            if f not in (READ, write):
                f = _name(call, f, write)
            if len(rest) > 1 or (f == write and not rest):
                raise ValueError
            third = hashable(rest[0]) if rest else None
            if f == write:
                operations.append((f, hashable(key), third))
            elif with_reads:
                if lists and not isinstance(third, tuple | None):
                    raise ValueError
                operations.append((f, hashable(key), () if lists and third is None else third))
        except TypeError, ValueError:
            raise LineError(
                f"line {call.line}, operation {call.index}: {literal(micro_operation)} is neither a read "
                f'["r", key, value] '
                f'nor a write ["{write}", key, value]'
            ) from None
    return operations


def _needs_no_conversion(value: Sequence[Any], names: tuple[str, ...]) -> bool:
    """Return whether each micro-operation has one of these names, and a plain key and value."""
    for operation in value:
        if type(operation) is not list or len(operation) != 3:
            return False
        f, key, third = operation
        if f not in names or type(key) not in _SCALARS or type(third) not in _SCALARS:
            return False
    return True


def _name(call: Call, spelling: Any, write: str) -> str:
    """Resolve the name of a micro-operation. Raises HistoryError if it is unknown, and TypeError if it is not text."""
    if not isinstance(spelling, str):
        raise TypeError
    name = _MICRO_OPERATIONS[write].name(spelling)
    if name is None:
        refusal = _MICRO_OPERATIONS[write].refusal(spelling, "micro-operation")
        raise LineError(f"line {call.line}, operation {call.index}: {refusal}")
    return name
