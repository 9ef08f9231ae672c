"""Reads and writes histories in EDN. Unknown fields are kept in `extra`.

The format of Jepsen, Knossos, Elle and Maelstrom:

    {:index 4, :time 81065, :type :invoke, :process 3, :f :cas, :value [1 4]}
    #jepsen.history.Op{:index 5, :time 90110, :type :ok, :process 3, :f :cas, :value [1 4]}

Each event is a map, on one line or several. The maps may be in one vector or list. Only `:type` is required. Without
`:process` there is one process, without `:time` only the order counts, and without `:f` the function is `txn`. `:key`
and `:error` are read too. Lines of the process `:nemesis` are not client operations, and their `:f` may be a vector.

Keywords, symbols and characters become strings, sets become sorted lists, and tags are dropped. `12N`, `0x1f`, `1.5M`
and `##Inf` are numbers. Nothing is evaluated.

The writer uses keywords for types, functions and micro-operations, even if the history came from JSON. Keywords, sets
and strings that were read from EDN keep their notation.
"""

from collections.abc import Iterable, Iterator
from functools import partial
from typing import IO, Any

from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.formats.edn import EDN_NOTATION, Keyword, read_forms, write_form
from fencepost.histories.formats.fields import fields_of, scanned_operations
from fencepost.histories.formats.json_keywords import keyword, with_keywords
from fencepost.histories.formats.source import Lines


def read_edn(lines: Lines) -> Iterator[HistoryOp]:
    """Yield the operations. Raises HistoryError."""
    lines.reading.is_edn = True
    return scanned_operations(lines, partial(read_forms, lines), EDN_NOTATION)


def write_edn(ops: Iterable[HistoryOp], file: IO[str]) -> None:
    """Write one map per line, as Jepsen, Knossos and Elle read it. Raises TypeError if a value is not plain data."""
    for op in ops:
        # An operation that was read from EDN already has its keywords.
        in_edn = isinstance(op.f, Keyword) or not isinstance(op.f, str)
        fields: dict[str, Any] = {
            keyword(name): value if in_edn else with_keywords(value) for name, value in fields_of(op).items()
        }
        fields[Keyword("type")] = Keyword(op.type)
        if not in_edn:
            fields[Keyword("f")] = keyword(op.f)
        if op.process == NEMESIS:
            fields[Keyword("process")] = Keyword(NEMESIS)
        file.write(write_form(fields) + "\n")
