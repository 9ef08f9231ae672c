"""Maps the function names of a history to those of an anomaly model. Each name is used, skipped or rejected.

    >>> LOG = Functions("a log", {"send": ("produce",), "poll": ("consume",)}, harmless=("crash",))
    >>> LOG.name("Produce"), LOG.name("seek")
    ('send', None)

Names are case-insensitive, and `_` equals `-`.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fencepost.checkers.core.decision import Evidence
from fencepost.histories.errors import HistoryError, LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import function_advice

#: Other names of a read of the whole object.
READS = ("get", "r", "final-read", "strong-read")
#: Other names of a transaction.
TRANSACTIONS = ("transaction", "tx")
#: Operations that neither change nor observe any object.
HARMLESS = ("sleep", "noop", "no-op")


class Functions:
    """The functions that a model understands.

    subject: what messages call the model, such as "a register".
    spellings: each function's name -> its other common names.
    harmless: functions that neither change nor observe what the model checks.
    parts: the model's micro-operations. An operation of any name that holds only these is read as a `txn`.
    negative_answers: the negative answers that the model understands, if there are any.
    """

    def __init__(
        self,
        subject: str,
        spellings: Mapping[str, Sequence[str]],
        harmless: Sequence[str] = (),
        parts: Functions | None = None,
        negative_answers: NegativeAnswers | None = None,
    ) -> None:
        self.negative_answers = negative_answers
        self._subject = subject
        self._spellings = spellings
        self._own = list(spellings)
        self._names = {spelling: name for name, others in spellings.items() for spelling in (name, *others)}
        self._harmless = (*HARMLESS, *harmless)
        self._parts = parts

    def name(self, spelling: Any) -> str | None:
        """Return the model's name for a function, or None if the model does not have it."""
        if not isinstance(spelling, str):
            return None
        return self._names.get(spelling) or self._names.get(_normalized(spelling))

    def read(
        self, calls: Iterable[Call], evidence: Evidence, initial: Any = None, negative_answers: str | None = None
    ) -> list[Call]:
        """Return the calls with the model's function names. Harmless calls are counted in `evidence` and dropped.

        A read that failed because it found nothing becomes an answer.
        initial, negative_answers: the user's options (see `ReadContext`).
        Raises HistoryError for any other function.
        """
        kept = []
        for call in calls:
            name = self.name(call.f) or ("txn" if self._is_transaction(call.argument) else None)
            if name is not None:
                kept.append(call if name == call.f else call._replace(f=name))
            elif _normalized(call.f) in self._harmless:
                evidence.leave_out(f"{_normalized(call.f)} operations")
            else:
                raise LineError(f"line {call.line}: {self.refusal(call.f)}")
        if self.negative_answers is not None:
            reading = ReadContext(initial=initial, negative_answers=negative_answers)
            kept = self.negative_answers.read(kept, reading)
            evidence.gap(*reading.gaps)
        return kept

    def refusal(self, spelling: str, noun: str = "operation") -> str:
        """Return the error message for an unknown name, with the options that map it."""
        return (
            f"{self._subject} has no {noun} {spelling!r:.60} (it has {', '.join(self._own)}): "
            f"{function_advice(spelling, self._own)}"
        )

    def markdown(self) -> str:
        """Return the names and their aliases for the reference, without the aliases that all models share."""
        names = ", ".join(
            f"`{name}`" + (f" ({quoted(others)})" if others and others not in (READS, TRANSACTIONS) else "")
            for name, others in self._spellings.items()
        )
        skipped = [name for name in self._harmless if name not in HARMLESS]
        return f"Functions: {names}." + (f" Skipped: {quoted(skipped)}." if skipped else "")

    def _is_transaction(self, value: Any) -> bool:
        parts = self._parts
        return (
            parts is not None
            and isinstance(value, list | tuple)
            and bool(value)
            and all(isinstance(part, list | tuple) and part and parts.name(part[0]) for part in value)
        )


def quoted(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _normalized(spelling: str) -> str:
    return spelling.lower().replace("_", "-")


def wrong_shape(call: Call, expected: str, value: Any) -> HistoryError:
    """Return the error for a value of the wrong shape. `expected` follows "should", as in "give a list"."""
    return LineError(f"line {call.line}: {call.f} should {expected}, but its value is {literal(value):.60}")
