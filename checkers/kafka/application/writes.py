"""Checks that each acknowledged record of an application is in the log, once and in order.

That is the check of any client, with the exceptions that applications need. All findings about an application pass
through `found`, which applies `--allow` and names known bugs of client libraries.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from fencepost.checkers.core.claims import APPLICATION, ClaimId, ClaimKind, Count
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application import coverage, rules
from fencepost.checkers.kafka.application.known_bugs import bug_behind
from fencepost.checkers.kafka.application.pipelines.dead_letters import is_repeated_dead_letter
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.rules import ALLOWANCES as ALLOWANCES
from fencepost.checkers.kafka.application.story import story_of
from fencepost.checkers.kafka.guarantees.checker import Guarantees
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.checkers.kafka.guarantees.losses import NOT_READ, Losses, promised_sends
from fencepost.checkers.kafka.guarantees.order import find_reordered
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, Send
from fencepost.checkers.policy.causes import ALLOWED, NOT_OBSERVED, NOTHING_TO_COMPARE
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count


class ApplicationWrites(Guarantees):
    """The base of the application's checker: lost, duplicate and reordered writes, and how a finding is reported."""

    lost_rule, duplicate_rule, order_rule = rules.LOST, rules.TWICE, rules.ORDER
    reader: ApplicationReader

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state, ApplicationReader(header, state))
        self._app_header = self.reader.app_header

    def _check_own_writes(self) -> dict[Partition, Losses]:
        """Report lost, duplicate and reordered writes, and count what became of each acknowledged record.

        A *send* is one batch in a Produce request, and a record is known by its send and its `place` in it. `Losses`
        has the sends that were `compared` with the log, and the missing records: `lost`, or `unsure` if retention or
        the like may have removed them. A *challenge* is a write that met a fault.
        """
        claim = self.turn_to(ClaimId(ClaimKind.ACKNOWLEDGED_RECORDS, APPLICATION))
        losses = self.check_writes(self.reader.finish())
        self._note_unchecked_writes(losses)
        for partition, partition_losses in losses.items():
            due = set(partition_losses.compared)
            expired_below = 0 if partition.log is None else partition.log.expired_below
            missing = {(record.send, record.place): Count.NOT_READ for record in partition_losses.unsure}
            missing |= {
                (record.send, record.place): Count.EXPECTED_LOSSES
                if self.lost[record.send.records[record.place]]
                else Count.LOST
                for record in partition_losses.lost
            }
            for send in filter(self.is_own, promised_sends(partition.sends)):
                claim.count(Count.ACKNOWLEDGED, len(send.records))
                for position in range(len(send.records)):
                    has_expired = send.offset is not None and send.offset + position < expired_below
                    kept = Count.EXPIRED if has_expired else Count.READ_BACK
                    claim.count(missing.get((send, position), kept) if send in due else Count.NOT_READ)
        sends = (send for partition in losses for send in partition.sends)
        claim.count(Count.CHALLENGES, sum(coverage.has_met_fault(self.reader, send) for send in sends))
        claim.waive(NOT_OBSERVED.name, claim.counts[Count.NOT_READ])
        claim.covers += coverage.covered_writes(losses)
        if not claim.counts[Count.ACKNOWLEDGED]:
            claim.waive(NOTHING_TO_COMPARE.name)
        return losses

    def is_own(self, send: Send) -> bool:
        """Whether the application has sent this batch, and not its setup or Fencepost's feed."""
        return send.owner is not None

    def check_order(self, partition: Partition, log: Log) -> None:
        """Report the records that a retry has reordered in a partition."""
        if (damage := find_reordered(partition, log, self.reader)) is None:
            return
        within_key = find_reordered(partition, log, self.reader, within_keys=True)
        # Readers rely on the order within a key, so a retry behind other keys is a violation only with `--strict`.
        if within_key is not None or not self.header.excuses:
            self.found(rules.ORDER, within_key or damage)
            return
        what = f"a failed record of {partition.topic} was sent again after records of other keys; --strict forbids that"
        if what not in self.notes:
            self.notes.append(Note.of(NoteKind.OVERTAKEN, partition.topic, what))

    def _checks_duplicates(self, topic: str) -> bool:
        """Whether duplicate writes to this topic are violations."""
        # A pipeline's output has its own rules. And a feature that the cluster lacks can cause a restart.
        return not self._app_header.lacks_feature and not self.reader.is_output(topic)

    def counts_restarts(self, topic: str) -> bool:
        """Whether a record that is written again after a restart counts as a duplicate in this topic."""
        # A new process may write a dead letter again, and its state to a compacted topic, which keeps one value.
        may_repeat = topic in self._app_header.compacted or is_repeated_dead_letter(self.reader, topic)
        return self._checks_duplicates(topic) and not may_repeat

    def cannot_tell_duplicates(self, topic: str, records: int) -> None:
        if self._checks_duplicates(topic) and not self._app_header.allows(rules.TWICE, topic):
            super().cannot_tell_duplicates(topic, records)

    def _note_unchecked_writes(self, losses: Mapping[Partition, Losses]) -> None:
        """Make the verdict UNKNOWN for writes that could not be checked, and note those that the producer gave up."""
        given_up: dict[str, set[str]] = {}
        for partition, partition_losses in losses.items():
            if partition_losses.unchecked[NOT_READ]:
                self.gap(f"{partition.key} has no leader at the end, so its records were not checked")
            if any(send not in self.reader.contents for send in partition_losses.compared):
                self.gap(f"a batch for {partition.key} cannot be read, so its records were not checked")
            if (
                self.header.requested_faults
                and not self._app_header.allows(rules.LOST, partition.topic)
                and any(send.acks == 0 and send.owner is not None for send in partition.sends)
            ):
                self.gap(
                    f"{partition.key} was written with acks=0, and records that were sent into a broken "
                    f"connection cannot be seen; set acks=all, or accept this with {flags.allow('losses')}"
                )
            given_up.setdefault(partition.topic, set()).update(
                record
                for send in partition.sends
                if not send.is_acknowledged and not send.is_transactional
                for record in send.records
            )
        for topic, records in given_up.items():
            if records:
                for partition in [same_topic for same_topic in losses if same_topic.topic == topic]:
                    records.difference_update(() if partition.log is None else partition.log.records())
                    records.difference_update(*(send.records for send in partition.sends if send.is_acknowledged))
            if records:
                self.notes.append(
                    Note.of(
                        NoteKind.UNACKNOWLEDGED,
                        topic,
                        f"{topic} lacks {count(len(records), 'record')} for which the producer got no "
                        "acknowledgement; the application must handle such errors",
                    )
                )

    def found(
        self,
        rule: Rule,
        damage: Damage | None,
        topics: Sequence[str] = (),
        is_unexplained: bool = False,
        teller: ApplicationReader | None = None,
    ) -> None:
        """Report a finding, or note it if `--allow` accepts it.

        topics: the topics for which `--allow` can accept it; by default the topic of the finding's partition.
        is_unexplained: the finding is about duplicates that no crash or error explains.
        teller: the reader in which to look up what happened to the record. For an undeclared output, pass `by_tokens`,
            because records have other ids there.
        """
        if damage is None:
            return
        if self._app_header.allows(rule, *topics or [topic_of(str(damage.key))], is_unexplained=is_unexplained):
            self.claim_of(rule).waive(ALLOWED.name)
            self.notes.append(Note.of(NoteKind.ALLOWED, rule.name, f"allowed: {damage.what}"))
        else:
            known = len(self.violations)
            self._attribute(rule, damage, [*topics, str(damage.key), topic_of(str(damage.key))])
            self.violations[known:] = [
                replace(violation, story=story_of(teller or self.reader, damage))
                for violation in self.violations[known:]
            ]

    def _attribute(self, rule: Rule, damage: Damage, subjects: Sequence[str]) -> None:
        """Report a finding, and name the known client bug behind it. With `--accept`, that bug gives only UNKNOWN."""
        bug = None if damage.cause.is_flaw else bug_behind(self._app_header, rule, damage, subjects)
        if bug is None:
            super().found(rule, damage)
        elif bug.name in self._app_header.accepted:
            self.gap(bug.set_aside, GapKind.ACCEPTED)
        else:
            known = len(self.violations)
            super().found(rule, damage._replace(blame=bug.blame))
            self.violations[known:] = [replace(violation, client_bug=bug.name) for violation in self.violations[known:]]
