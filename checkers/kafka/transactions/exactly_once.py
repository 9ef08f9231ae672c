"""ExactlyOnceTransform: checks a consume-transform-produce pipeline, using only what the clients saw.

A worker's transaction is marked `transform`, and its `inputs` map each output record to the partition and offset of its
input. An output counts as committed if it is visible. The *final* reads at the end of the run give the group's offsets,
and each partition from `start` to its last stable offset (`stable`); `end` is the high watermark. A `Position` names
the input of a finding, for the search for its cause.

*ExactlyOnceTransform.* Each worker writes one output for each input, and commits the outputs and the input offsets in
one transaction. Example: worker A polls offset 7 of orders-0 and pauses. The group gives the partition to B, which
commits an output for offset 7. Then A commits its output too.

*ExactlyOnceTransform.* The rule needs workers that read at read_committed, commit offsets only in transactions, and go
back to the committed offsets after an abort. At read_uncommitted a worker also transforms aborted inputs; that is an
expected outcome.

*ExactlyOnceTransform.* A loss by design explains a finding if it took the input, what its transactions wrote, or the
group's offset or owner of that partition. The loss of a later input explains a repetition, until the group has
processed a record from after that loss. An input needs no output if a replica had deleted it before the group
passed it.
"""

from collections.abc import Iterable
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.final_reads import why_offline
from fencepost.checkers.kafka.transactions.base import TransactionChecker
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.transaction_losses import Position
from fencepost.checkers.state.transactions import ClientTransaction, CompletedCall, FinalReadCommitted, PartitionRead
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC

EXACTLY_ONCE = Rule(
    "ExactlyOnceTransform",
    "Each input below a pipeline's committed offset has exactly one committed output, and no other has any.",
    "KIP-447",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)


class _Output(NamedTuple):
    """An output that was read at read_committed."""

    record: str
    writer: ClientTransaction
    read: PartitionRead


#: By the partition and the offset of their input.
type _Outputs = dict[tuple[str, int], list[_Output]]


class ExactlyOnce(TransactionChecker):
    """Checks at the end of the history that each group of workers has transformed each input exactly once."""

    name = "exactly-once"
    claim = ClaimKind.TRANSACTIONS
    rules = (EXACTLY_ONCE,)
    due = MappingProxyType({EXACTLY_ONCE: ev.Txn})
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    consumes = frozenset({"txn", "final-read", "final-offsets"})

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.Txn) and event.type == OK and bool(event.transform)

    def finish(self) -> Result:
        history = self.state.transactions
        visible = history.visible()
        groups: dict[str, list[ClientTransaction]] = {}
        for transaction in history.all:
            if transaction.completion.transform:
                groups.setdefault(transaction.completion.group or "", []).append(transaction)
        checked = sum(self._check_group(group, transactions, visible) for group, transactions in groups.items())
        if checked:
            return super().finish()
        if groups:
            self._untested(
                "no output of the pipeline was read at read_committed, so exactly-once processing was not tested",
                groups,
            )
        return self.not_applicable()

    def _untested(self, reason: str, about: Iterable[str]) -> None:
        """Record why exactly-once processing was not tested.

        A real run is UNKNOWN, unless a node that stays down explains it. A simulated run gets only a note, because it
        has tested the other rules. about: the groups or partitions that were not read.
        """
        if self.is_real and not any(why_offline(self.header, self.state, key) for key in self._needed()):
            self.gap(reason, GapKind.IDLE_WORKLOAD, about)
        else:
            self.notes.append(reason)
        self.skip(EXACTLY_ONCE, causes.NOT_OBSERVED)

    def _needed(self) -> set[str]:
        """Return the partitions that the pipelines have read or written, and those of their coordinators."""
        needed = set[str]()
        for end in (each.completion for each in self.state.transactions.all if each.completion.transform):
            needed.update(
                self.state.needed_by(end), *end.polls, [self.state.metadata.home(TRANSACTIONS_TOPIC, end.key)]
            )
        return needed

    def _check_group(self, group: str, transactions: list[ClientTransaction], visible: dict[str, PartitionRead]) -> int:
        """Return the number of inputs with an output."""
        outputs: _Outputs = {}
        for transaction in transactions:
            for record, (partition, offset) in transaction.completion.inputs.items():
                if record in visible:
                    outputs.setdefault((partition, offset), []).append(_Output(record, transaction, visible[record]))
        for (partition, offset), found in outputs.items():
            if len(found) > 1:
                self._report_repeated(group, partition, offset, found[0], found[1])
        self.compared(EXACTLY_ONCE, len(outputs))
        self._check_aborted_inputs(group, outputs)
        final = self.state.transactions.final_offsets.get(group)
        if final is not None and self._is_settled(group, transactions, final):
            for partition in final.completion.offsets:
                self._check_uncommitted_inputs(group, partition, outputs, final.completion)
                self._check_skipped_inputs(group, partition, outputs, final.completion, transactions)
        elif outputs:
            written = sorted({partition for transaction in transactions for partition in transaction.partitions})
            unread = [partition for partition in written if partition not in self.state.transactions.final_reads]
            reason = f"the offsets and the outputs of group {group} were not all read after its last transaction"
            self._untested(reason, unread if unread and final is not None else [group])
        return len(outputs)

    def _report_repeated(self, group: str, partition: str, offset: int, first: _Output, second: _Output) -> None:
        both_read = max(first.read.event, second.read.event, key=lambda event: event.index)
        repeated_at = max(first.writer.invocation.index, second.writer.invocation.index)
        position = Position(group, partition, offset, passed_by=second.writer.completion.index, repeated_at=repeated_at)
        self.report(
            EXACTLY_ONCE,
            f"Group {group} processed offset {offset} of {partition} more than once: the {first.writer} committed "
            f"the output {first.record}, and the {second.writer} committed {second.record}",
            second.read.event,
            (*first.writer.events, *second.writer.events),
            key=partition,
            cause=self._cause(position, first.writer, second.writer, shown_by=both_read),
            decisive=second.writer.completion,
            details=Details(keys=(group,)),
        )

    def _cause(self, position: Position, *writers: ClientTransaction, shown_by: Event | None = None) -> Cause:
        """Return the loss of records in the cluster that can explain a finding about this input, if there is one."""
        offset = position.partition, position.offset
        return self.cause_of(*writers, offset=offset, position=position, shown_by=shown_by)

    def _is_settled(
        self, group: str, transactions: list[ClientTransaction], offsets: CompletedCall[ev.FinalOffsets]
    ) -> bool:
        """Whether the final reads reach the ends of the group's outputs, and began after its last transaction."""
        history = self.state.transactions
        finals = [
            history.final_reads.get(partition) for transaction in transactions for partition in transaction.partitions
        ]
        began = min([offsets.invocation.index, *(final.call.invocation.index for final in finals if final)])
        return (
            all(final is not None and final.stable >= final.end for final in finals)
            and all(
                transaction.completion.index < began or not transaction.completion.sends for transaction in transactions
            )
            and not any(
                isinstance(operation, ev.Txn | ev.Poll) and operation.group == group for operation in history.open
            )
        )

    def _check_uncommitted_inputs(self, group: str, partition: str, outputs: _Outputs, final: ev.FinalOffsets) -> None:
        """Check that no input at or above the group's final offset has an output."""
        committed = max(final.offsets[partition], 0)
        ahead = [
            (offset, found[0]) for (key, offset), found in outputs.items() if key == partition and offset >= committed
        ]
        for offset, output in ahead:
            cause = self._cause(Position(group, partition, offset, passed_by=NEVER, repeated_at=NEVER), output.writer)
            if not self.is_new("ahead", group, partition, cause.reason):
                continue
            self.report(
                EXACTLY_ONCE,
                f"The {output.writer} committed the output {output.record} for offset {offset} of "
                f"{partition}, but the final offset of group {group} is {committed}. The next worker will process that "
                "input again",
                final,
                output.writer.events,
                key=partition,
                cause=cause,
                details=Details(keys=(group,)),
            )

    def _check_skipped_inputs(
        self,
        group: str,
        partition: str,
        outputs: _Outputs,
        final: ev.FinalOffsets,
        transactions: list[ClientTransaction],
    ) -> None:
        """Check that each input below the group's final offset has an output."""
        committed = max(final.offsets[partition], 0)
        inputs: FinalReadCommitted | None = self.state.transactions.final_reads.get(partition)
        if inputs is None:
            if committed:
                self._untested(f"the input {partition} was not read back at read_committed", [partition])
            return
        skipped = [
            (offset, record)
            for record, offset in inputs.offsets.items()
            if offset < committed and (partition, offset) not in outputs
        ]
        deleted = self._with_deleted_output(partition, transactions)
        deleted.update(offset for offset, _ in skipped if self._was_deleted_first(partition, offset, transactions))
        for unknown in [skip for skip in skipped if skip[0] in deleted]:
            self.skip(EXACTLY_ONCE, causes.NOT_OBSERVED)
            skipped.remove(unknown)
        more = f", like {len(skipped) - 1} more" if len(skipped) > 1 else ""
        for offset, record in skipped:
            passing = _passing(transactions, partition, offset)
            writer = self.state.transactions.writers.get(record)
            passed_by = next((each.completion.index for each in passing if each.completion.type == OK), NEVER)
            cause = self._cause(Position(group, partition, offset, passed_by), *passing, *filter(None, [writer]))
            if not self.is_new("skipped", group, partition, passed_by, cause.reason):
                continue
            self.report(
                EXACTLY_ONCE,
                f"The final offset of group {group} for {partition} is {committed}, but {record} at "
                f"offset {offset} has no committed output{more}",
                final,
                [index for each in passing for index in each.events],
                key=partition,
                cause=cause,
                details=Details(keys=(group,)),
            )

    def _was_deleted_first(self, partition: str, offset: int, transactions: list[ClientTransaction]) -> bool:
        """Whether a replica had deleted an input before the group passed it, and no committing worker had polled it.

        The worker then resets its position. The input is back if the next leader has not learnt of the deletion.
        """
        passing = _passing(transactions, partition, offset)
        if not passing or self.state.expiry_of(partition, offset, passing[-1].completion.index) is None:
            return False
        return all(offset not in dict(poll.get(partition, ())) for poll in passing[-1].completion.polls)

    def _with_deleted_output(self, partition: str, transactions: list[ClientTransaction]) -> set[int]:
        """Return the offsets of the inputs that may have had a committed output below a final read's log start.

        Other rules check that a request or a setting explains that log start.
        """
        finals = self.state.transactions.final_reads
        return {
            completion.inputs[record][1]
            for completion in (each.completion for each in transactions if each.completion.type != FAIL)
            for key, record, offset in completion.sends
            if record in completion.inputs and completion.inputs[record][0] == partition
            if key in finals and (offset or 0) < finals[key].start
        }

    def _check_aborted_inputs(self, group: str, outputs: _Outputs) -> None:
        """Report the first aborted input that a worker at read_uncommitted transformed. `reads` reports the others."""
        for (partition, offset), (output, *_) in outputs.items():
            if is_read_committed(output.writer.invocation):
                continue
            polled = [dict(poll.get(partition, ())).get(offset, "") for poll in output.writer.completion.polls]
            writer = next(filter(None, map(self.state.transactions.writers.get, polled)), None)
            if writer is not None and writer.completion.type == FAIL:
                self.report(
                    EXACTLY_ONCE,
                    f"Group {group} committed the output {output.record} for offset {offset} of "
                    f"{partition}, which belongs to the aborted {writer}. Set isolation.level=read_committed",
                    output.read.event,
                    (*writer.events, *output.writer.events),
                    key=partition,
                    cause=Cause(causes.READ_UNCOMMITTED),
                    details=Details(keys=(group,)),
                )
                return


def _passing(transactions: list[ClientTransaction], partition: str, offset: int) -> list[ClientTransaction]:
    """Return the transactions that sent a later offset, up to the first one that is known to have committed."""
    passing = [transaction for transaction in transactions if transaction.completion.offsets.get(partition, 0) > offset]
    end = next((position for position, each in enumerate(passing) if each.completion.type == OK), len(passing))
    return passing[: end + 1]
