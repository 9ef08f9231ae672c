"""Whether the operations that the user wrote tested anything. `served_clients` reports the result.

Example: all ten produces of a test go to partition 5 of a topic that has two. No record can be lost, so the verdict is
UNKNOWN, although the writes that Fencepost adds after the heal succeed.

In the header, `asked_operations` says what the user's operations are meant to do, each as one of `PURPOSES`
or as a `share_purpose`.
`service_operations` counts, by purpose, the added ones.

After the heal, the history does not show whose an operation is. So a purpose counts as tested if an operation that
began before the heal succeeded, or if more succeeded than Fencepost has added.
"""

from collections import Counter, defaultdict

from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary.operations import COMMIT, PIPELINE, POLL, PRODUCE, SEND, share_purpose

_OPT_OUT = 'if that is intended, give these operations "asked": false'
#: A poll that succeeds, even without a record.
_ANSWERED_POLL = "answered poll"
_GAPS = {
    PRODUCE: "no produce of the workload succeeded, so no record could be lost",
    SEND: "no transaction of the workload wrote a record, so none could be lost or exposed",
    _ANSWERED_POLL: "no poll of the workload succeeded, so its consumers could read nothing",
    PIPELINE: "the pipeline committed no output, so exactly-once processing was not tested",
}
_NOTES = {
    COMMIT: "no transaction of the workload committed, so commits were not tested",
    POLL: "no poll returned a record, so consumers were not tested",
}


class AskedOperations:
    """Finds the operations in the user's workload that tested nothing.

    Give it every event of a client, and set `is_healed` at the heal.
    """

    def __init__(self, header: Header) -> None:
        self.asked = header.asked_operations
        self.is_healed = False
        self._added = header.service_operations
        #: The processes whose open operation began before the heal, and so is not an added one.
        self._early: set[int | None] = set()
        self._served_early: set[str] = set()
        self._successes = Counter[str]()
        self._errors: dict[str, Counter[str]] = defaultdict(Counter)
        #: partition -> whether any write to it succeeded
        self._written: dict[str, bool] = {}
        self._gaps = dict(_GAPS)

    def feed(self, event: Event) -> None:
        """Count an invocation or a completion."""
        if event.type == INVOKE:
            if self.is_healed:
                self._early.discard(event.process)
            else:
                self._early.add(event.process)
        elif isinstance(event, ev.Produce):
            self._count(PRODUCE, event, event.type == OK)
            self._written[event.key] = self._written.get(event.key, False) or event.type != FAIL
        elif isinstance(event, ev.Poll):
            self._count(POLL, event, event.type == OK and any(event.records.values()))
            self._count(_ANSWERED_POLL, event, event.type == OK)
        elif isinstance(event, ev.SharePoll):
            self._gaps[share_purpose(event.key)] = f"share group {event.key} received no record, so it was not tested"
            self._count(share_purpose(event.key), event, event.type == OK and any(event.records.values()))
        elif isinstance(event, ev.Txn):
            self._count(COMMIT, event, event.type == OK)
            if event.transform:  # consume, transform, produce
                self._count(PIPELINE, event, event.type != FAIL and bool(event.inputs))
            else:
                self._count(SEND, event, any(offset is not None for _, _, offset in event.sends))

    def _count(self, purpose: str, event: Event, has_succeeded: bool) -> None:
        if has_succeeded:
            self._successes[purpose] += 1
            if event.process in self._early:
                self._served_early.add(purpose)
        elif event.error is not None:
            self._errors[purpose][event.error] += 1

    def _is_untested(self, purpose: str) -> bool:
        listed = POLL if purpose == _ANSWERED_POLL else purpose
        is_served = purpose in self._served_early or self._successes[purpose] > self._added.get(listed, 0)
        return listed in self.asked and not is_served

    def _why(self, purpose: str) -> str:
        if self._errors[purpose]:
            [(error, number)] = self._errors[purpose].most_common(1)
            return f" ({count(number, 'failure')} with {error})"
        return " (it read no input)" if purpose == PIPELINE else ""

    def gaps(self) -> list[str]:
        """Return why the workload tested nothing, a sentence each."""
        return [
            f"{gap}{self._why(purpose)}; {_OPT_OUT}"
            for purpose, gap in self._gaps.items()
            if self._is_untested(purpose)
        ]

    def notes(self) -> list[str]:
        """Return which parts of the workload tested nothing."""
        notes: list[str] = [
            Note.of(NoteKind.NEVER_SUCCEEDED, purpose, f"{note}{self._why(purpose)}")
            for purpose, note in _NOTES.items()
            if self._is_untested(purpose)
        ]
        tested = [purpose for purpose in _GAPS if purpose in self.asked and not self._is_untested(purpose)]
        if tested and self._served_early.isdisjoint(tested):
            notes.append("no write that began before the heal succeeded, so no record was exposed to a fault")
        unwritten = [partition for partition, is_written in self._written.items() if not is_written]
        if PRODUCE in self.asked and unwritten:
            names = ", ".join(unwritten)
            notes.append(
                Note.of(NoteKind.NEVER_SUCCEEDED, names, f"every produce to {names} failed{self._why(PRODUCE)}")
            )
        return notes
