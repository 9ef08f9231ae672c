"""One line of a history from any tool: a client's invocation or completion, in Jepsen's terms.

Every reader in `fencepost.histories.formats` yields these, and `pairing` combines them into calls. Values are plain
data: None, bool, int, float, str, list, dict. A keyword becomes a str without its colon, a set becomes a sorted list,
and a tagged literal becomes its data.
"""

from typing import Any, ClassVar, NamedTuple

#: The process name of the nemesis in Jepsen's histories. Its lines are not client operations.
NEMESIS = "nemesis"
#: The key in `extra` for the output of a command in Porcupine's format. That output is not the value written.
ANSWER = "output"
#: This field is false in the lines that were converted from a format without times. See `SessionOp`.
REAL_TIME = "real-time"


class StructField(str):
    """The name of an unknown field in Porcupine's format. There, any field may matter to the model."""

    __slots__ = ()


class UnclearError(str):
    """The error of an `ok` completion for a user's model, which may be a timeout, a refusal or an answer."""

    __slots__ = ()


class FileLine(int):
    """The number of a line in a history of several files. As a text, it names its file too.

    first_index: the index of the file's first operation.
    """

    __slots__ = ()
    file: ClassVar[str]
    first_index: ClassVar[int]

    @classmethod
    def of(cls, file: str, first_index: int) -> type[FileLine]:
        """Return the type of one file's lines. An attribute of each line would need more memory than its operation."""
        return type(cls.__name__, (cls,), {"__slots__": (), "file": file, "first_index": first_index})

    def __str__(self) -> str:
        return f"{int(self)} of {self.file}"


class HistoryOp(NamedTuple):
    """An invocation or a completion.

    index: the line's own index, or else its position, from 0.
    time: its time in the history's unit; None if the history has only an order.
    type: `invoke`, `ok`, `fail` or `info`.
    process: the client, any hashable value; None if the line names none.
    f: the function's name. For the nemesis it may be a list of names.
    key: the object that it addresses, if the history has a field for that.
    value: the argument of an invocation, or the result of a completion.
    error: why it failed, or why it is indeterminate.
    extra: all other fields of the line, such as `version` or `expected_version`.
    line: the line number at which it begins in the file, from 1.
    """

    index: int  # type: ignore[assignment]  # shadows tuple.index, which is not needed
    time: int | None
    type: str
    process: Any
    f: str
    key: Any = None
    value: Any = None
    error: Any = None
    extra: dict[str, Any] = {}  # noqa: RUF012  # shared and never changed; most lines have no extra fields
    line: int = 0


class IntervalOp(HistoryOp):
    """One end of an operation that the file gives as an interval. The order of such lines means nothing."""

    __slots__ = ()


class SessionOp(HistoryOp):
    """One end of a transaction from a format without times. Only the order within each process means something.

    In such a format, both ends have the transaction's number as their index, and all its micro-operations as their
    value.
    """

    __slots__ = ()
