"""Checks that at least one client request succeeded.

A run in which every request failed shows no violation, but it does not show that the cluster works either. So the
verdict is UNKNOWN, and the reason names the most frequent error. Example: the cluster's configuration file makes no
client a super user, and every request fails with TOPIC_AUTHORIZATION_FAILED.

The verdict is also UNKNOWN if no write succeeded, if hand-written operations tested nothing (`asked_operations`) or
did not take place (`asked_entries`), or if the clients were stuck until the end, and began none of the workload's final
reads. If only other kinds of operation never succeeded, they are listed in the notes, except for those that a generated
workload tries only in passing.
"""

from fencepost.checkers.core.claims import ClaimId
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.kafka.run.asked_entries import (
    OPT_OUT,
    calls_by_entry,
    has_met_fault,
    has_taken_place,
    invented_partition,
    outcome_words,
)
from fencepost.checkers.kafka.run.asked_operations import AskedOperations
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ENSEMBLE_OPERATIONS, OPERATIONS

_NO_RESPONSE = "no response"
#: A kind of operation is incidental if it has fewer attempts than this, and less than this share of all.
_FEW_ATTEMPTS, _SMALL_SHARE = 20, 0.03


class ServedClients(BaseChecker):
    """Checks that at least one client request succeeded.

    Counts the attempts and the successes of each kind of operation.
    """

    name = "evidence"
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA, HistorySource.REAL_ZOOKEEPER)
    views = (View.WHOLE,)
    consumes = frozenset({*OPERATIONS, *ENSEMBLE_OPERATIONS, "heal"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._tried: dict[str, int] = {}
        self._done: dict[str, int] = {}
        #: kind of operation -> error -> count
        self._errors: dict[str, dict[str, int]] = {}
        self._asked = AskedOperations(header)

    def feed(self, event: Event) -> None:
        if event.process is None:
            self._asked.is_healed |= event.f == "heal"
            return
        if self._asked.asked:
            self._asked.feed(event)
        if event.type == INVOKE:
            self._tried[event.f] = self._tried.get(event.f, 0) + 1
        elif event.type == OK:
            self._done[event.f] = self._done.get(event.f, 0) + 1
        else:
            errors = self._errors.setdefault(event.f, {})
            errors[event.error or _NO_RESPONSE] = errors.get(event.error or _NO_RESPONSE, 0) + 1

    def finish(self) -> Result:
        """The result is UNKNOWN if no operation succeeded, and not applicable if the workload has none."""
        if not self._tried:
            if self.header.scheduled_operations:
                self.gap("no client sent a request, although the workload has operations")
            else:
                self.notes.append("no client sent a request")
            return self.not_applicable()
        for f, tried in self._tried.items():
            if f not in self._done and not self._is_incidental(f):
                errors = self._errors.get(f, {})
                most = max(errors, key=lambda error: errors[error], default=_NO_RESPONSE)
                self.notes.append(
                    Note.of(
                        NoteKind.NEVER_SUCCEEDED,
                        f,
                        f"{f} never succeeded in {count(tried, 'attempt')}, so it was not tested; the most "
                        f"common result was {most}",
                    )
                )
        if self.header.has_final_reads and "final-read" not in self._tried:
            self.gap(
                "the clients never reached the final reads, so a loss of records might not show", about=[WHOLE_CLUSTER]
            )
        if "txn" in self._tried and not self.header.has_transactions:
            self.gap('the history has transactions, but they were not checked: its header lacks "transactions": true')
        if not self._done:
            for note in self.notes:
                self.claims[ClaimId(self.claim)].leave_open(Gap(GapKind.NOT_CHECKED, note))
        else:
            self._check_writes()
            self._check_entries()
        return super().finish()

    def _is_incidental(self, f: str) -> bool:
        """Whether a kind of generated operation was tried too rarely for its failures to matter.

        Generated bursts ignore the state of their object, so the cluster must refuse many of their operations. And the
        election after the faults is only to be answered: its topic has one replica.
        """
        is_rare = self._tried[f] < min(_FEW_ATTEMPTS, _SMALL_SHARE * sum(self._tried.values()))
        is_served = "ELECTION_NOT_NEEDED" in self._errors.get(f, ())
        is_generated = not self._asked.asked
        return (is_rare or is_served) and is_generated and bool(self._done) and f not in ("final-read", "final-offsets")

    def _check_writes(self) -> None:
        gaps = self._asked.gaps()
        for gap in gaps:
            self.gap(gap, GapKind.IDLE_WORKLOAD)
        must_write = "produce" in self._tried and not self.header.optional_writes
        if not gaps and must_write and self._done.keys().isdisjoint(("produce", "txn")):
            errors = self._errors.get("produce", {})
            # Without a quorum or a topic no write can succeed, so then the faults are to blame, and not the cluster.
            is_bad_luck = lost_majority(self.state).reason is not None or self._faults_hit_each_creation()
            self.gap(
                f"no write succeeded, so no record could be lost ({', '.join(errors) or _NO_RESPONSE})",
                GapKind.IDLE_WORKLOAD if is_bad_luck else None,
            )
        self.notes += self._asked.notes()

    def _check_entries(self) -> None:
        for entry, calls in calls_by_entry(self.header, self.state):
            if partition := invented_partition(calls, self.header, self.state):
                words = f"{entry.words} names {partition}, which never existed"
                self.gap(f"{words}; {OPT_OUT}", GapKind.IDLE_WORKLOAD, [entry.subject])
                continue
            if entry.single_calls or has_taken_place(calls):  # the checker `java-calls` decides about those calls
                continue
            words = f"{entry.words} {outcome_words(entry, calls)}"
            if not has_met_fault(calls, self.state):
                self.gap(f"{words}; {OPT_OUT}", GapKind.IDLE_WORKLOAD, [entry.subject])
            elif entry.f in self._done:  # otherwise its kind has a note
                self.notes.append(f"{words} during a fault")

    def _faults_hit_each_creation(self) -> bool:
        """Whether each request to create a topic got no answer, and was open during a fault."""
        creations, heal = self.state.calls.of(ev.CreateTopic), self.state.faults.heal
        faults = [fault for fault in self.state.timeline.all(ev.Injected) if fault.error is None]
        if not (creations and heal):
            return False
        return all(
            creation.answer.type == INFO
            and creation.asked.index < heal.index
            and any(
                fault.index < creation.answer.index and creation.asked.time_us <= fault.time_us + fault.duration_us
                for fault in faults
            )
            for creation in creations
        )
