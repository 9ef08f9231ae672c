"""The state of reading one history: the user's name mapping, the limits, and a record of what was not read."""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, NamedTuple

from fencepost.histories.foreign.names import NameMapping, ResultMeaning, synonyms

#: The values of the option `negative_answers`.
CHECK_ANSWERS, IGNORE_ANSWERS = "check", "ignore"
#: The key of `left_out` for etcd's watches, unless the model reads them.
WATCH_FILES = "files of watches"
_VALUE_NOT_FOUND = (
    "a read says that it found nothing, but has a value, which was not checked; correct the history, or use --field to "
    "ignore the field that is wrong"
)


class ReadGapKind(Enum):
    """The kind of a gap that arose while a history was read. A model can discard the kinds that do not affect it."""

    #: The real-time order of the operations is not known. Some models do not need it.
    REAL_TIME = auto()
    #: No read saw a write. That needs no mention beside a violation.
    NO_WRITE_SEEN = auto()
    OTHER = auto()


class WatchEvent(NamedTuple):
    """A change that a watch of etcd has reported to the client with this folder."""

    client: str
    revision: int
    key: str
    is_deletion: bool
    value: Any


class Doubt(NamedTuple):
    """A function whose results can be read in several ways, and the way that was assumed.

    example: one such result with its line, as a sentence.
    assumed: the value of `--field F.result` that says how they were read.
    """

    f: str
    example: str
    assumed: str
    others: tuple[ResultMeaning, ...]


class Numbering(NamedTuple):
    """The function numbers of a file, the names that they were given, and other names that fit as well."""

    numbers: tuple[int, ...]
    assumed: tuple[str, ...]
    other: tuple[str, ...]


@dataclass(slots=True)
class ReadContext:
    """The state that all steps from the file to the model's operations share.

    names: the user's `--field` and `--function` options.
    pace: called every few milliseconds, even while a pipe is idle. It raises to stop the reading. None means no limits.
    notes: messages for the user about how the history was interpreted.
    left_out: counts of things that were skipped because they prove nothing. The keys are plural nouns.
    kinds_and_gaps: each of `gaps` with its kind.
    doubts: the functions whose results are ambiguous. The verdict stands only if each possible meaning gives the same.
    negative_answers: the user's option of that name, or None.
    has_negative_answers: the model got an answer that `negative_answers=ignore` would leave out.
    usual_model: the model for which the format is made, if there is one.
    initial: the user's initial value, or None.
    time_field: the field that was taken as the time because of its name, or None.
    time_notation: how the times are written (see `time_values`). It may stay None if they are whole numbers.
    time_scale: the factor that makes all times whole numbers, once it is known.
    time_like_fields, probable_process: the unread fields that look like a time, and the one that looks like a process.
    watch_events: the changes that watches have seen, if the history is a report of etcd's robustness tests.
    shares_values: equal lists and maps may be one object, because nobody will change them.
    is_recording: Fencepost's `exercise` has recorded the history from the user's own system.
    recorded_failures: that system's deadlock or exit, which no fault explains.
    counts_steps: the times of that recording count the steps of an interleaving, and not nanoseconds.
    is_verbatim: the model is the user's, and gets the inputs and outputs of Porcupine's format as they are written.
    is_raw: that model has `raw_values`, so not even a function, a key or an error is taken out of them.
    spellings: for each function of Porcupine's format that was put in lower case, how the file writes it.
    has_indexes: False for Porcupine's format, whose operations are known only by their lines.
    is_edn, time_unit_ns: whether the file is EDN, whose times are nanoseconds by default, and the length of the file's
        unit of time, if that is known.
    numberings: the verdict stands only if each of these gives the same.
    misnumbered: the error for function numbers that do not fit. It waits, because one about an unread field helps more.
    has_found: a field such as `Found` says whether a key exists, so an empty value differs from none.
    found_when_empty: that field's values in the reads of an empty string: True, or None where it is missing.
    found_by_writes: for each function that writes, that field's values where it returns nothing else.
    is_ok_found: a read with a false `Ok` was taken to have found nothing.
    """

    names: NameMapping = field(default_factory=NameMapping)
    pace: Callable[[], None] | None = None
    notes: list[str] = field(default_factory=list)
    left_out: Counter[str] = field(default_factory=Counter)
    kinds_and_gaps: list[tuple[ReadGapKind, str]] = field(default_factory=list)
    negative_answers: str | None = None
    has_negative_answers: bool = False
    usual_model: str | None = None
    initial: Any = None
    time_field: str | None = None
    time_notation: str | None = None
    time_scale: int | None = None
    time_like_fields: list[Any] = field(default_factory=list)
    probable_process: Any = None
    watch_events: list[WatchEvent] = field(default_factory=list)
    doubts: list[Doubt] = field(default_factory=list)
    shares_values: bool = False
    is_recording: bool = False
    recorded_failures: list[str] = field(default_factory=list)
    counts_steps: bool = False
    is_verbatim: bool = False
    is_raw: bool = False
    spellings: dict[str, dict[str, None]] = field(default_factory=dict)
    has_indexes: bool = True
    is_edn: bool = False
    time_unit_ns: int | None = None
    numberings: list[Numbering] = field(default_factory=list)
    misnumbered: Exception | None = None
    has_found: bool = False
    found_when_empty: set[bool | None] = field(default_factory=set)
    found_by_writes: dict[str, set[bool]] = field(default_factory=dict)
    is_ok_found: bool = False

    def write_found(self, f: str, is_found: bool) -> None:
        """Account for the field `Found` of a write. If it is constant, it is a zero value or an acknowledgment."""
        seen = self.found_by_writes.setdefault(f, set())
        if is_found in seen:
            return
        seen.add(is_found)
        if len(seen) > 1 and not self.is_verbatim and set(self.names.ignored_results).isdisjoint(synonyms(f)):
            self.gap(
                f"{f} says whether it found its key, which was not checked; use a model of your own, or add "
                f"--field {f}.result=ignore if that means nothing"
            )

    def value_found(self, f: str, value: Any, is_found: bool | None) -> Any:
        """Return the result of a read, given its value and whether it says that the key exists."""
        self.has_found |= is_found is not None
        if is_found is False:
            if value and not self.is_verbatim and _VALUE_NOT_FOUND not in self.gaps:
                self.gap(_VALUE_NOT_FOUND)
            return None
        if is_found and value is None and f == "get":  # Go's omitempty has left it out
            value = ""
        if value == "":
            self.found_when_empty.add(is_found)
        return value

    def begin_recording(self, unit: str, failures: Iterable[str]) -> None:
        """Note that `exercise` has recorded the history. `unit` is the unit of its times: "ns" or "steps"."""
        self.is_recording, self.counts_steps = True, unit == "steps"
        self.recorded_failures = list(failures)
        self.time_unit_ns = 1

    @property
    def gaps(self) -> tuple[str, ...]:
        """The reasons why the history cannot be valid, even if no violation is found."""
        return tuple(message for _, message in self.kinds_and_gaps)

    def gap(self, message: str, kind: ReadGapKind = ReadGapKind.OTHER) -> None:
        """Add a reason why the history cannot be valid."""
        self.kinds_and_gaps.append((kind, message))

    def withdraw_gaps(self, kind: ReadGapKind) -> None:
        """Remove the gaps of one kind."""
        self.kinds_and_gaps[:] = [gap for gap in self.kinds_and_gaps if gap[0] is not kind]

    def note(self, words: str) -> None:
        """Add a note, unless it is already there."""
        if words not in self.notes:
            self.notes.append(words)

    def spend(self, _: int = 0) -> None:
        """Check the limits, if there are any."""
        if self.pace is not None:
            self.pace()

    def leave_out_field(self, name: object, count: int = 1) -> None:
        """Count ignored values of a field."""
        self.left_out[f"values of the field {name}"] += count
