"""Compares what consumers have returned with the log.

The consumers print a line for each record, rebalance and commit. Those lines are the `Driver...` events. The `App...`
events are the requests that the cluster saw from the same instance.

After a record, a consumer must return the next committed one. Or it starts again at an offset that the coordinator has
given it in an OffsetFetch response, as after a rebalance. Each response allows one such start. That needs no rebalance
callbacks, and no order between the driver's lines and the requests, except that a response precedes its effect.

A response may be out of date, or belong to an earlier process. So each start is also compared with what the group had
committed since the consumer got the partition, or last returned one of its records.

Example: a consumer returns offsets 7, 8 and 7 of fed-0. That is right if it was told 7 as the committed offset, and
has not started there before.

A commit also skips a record if it passes one that no fetch has brought yet.
"""

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass, field

from fencepost.checkers.core.details import Details
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.groups import fetch_position
from fencepost.checkers.kafka.client_library import rules
from fencepost.checkers.kafka.client_library.facts import FED, GROUPS, OUTPUT, PRODUCED, partitions_of
from fencepost.checkers.kafka.client_library.reports import Identity, Instance, LibraryComparison, Reports
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import (
    AppAssignment,
    AppCommit,
    AppFetch,
    AppFetchOffsets,
    DriverCommit,
    DriverRebalance,
    DriverRecord,
    DriverStart,
)

_KEYS = [key for topic in (FED, PRODUCED, OUTPUT) for key in partitions_of(topic)]


@dataclass(slots=True)
class _Position:
    """Where a consumer may go on reading one partition.

    starts: the OffsetFetch responses that the consumer has not used yet. Each lets it start once at that offset.
    told: the latest OffsetFetch response.
    is_new: the partition was assigned to the consumer again since `last`, the last record that it returned.
    assigned: the index of the event in which a coordinator last gave it the partition.
    """

    last: DriverRecord | None = None
    starts: list[AppFetchOffsets] = field(default_factory=list)
    told: AppFetchOffsets | None = None
    is_new: bool = False
    assigned: int = 0


class _Partition:
    """The committed records of one partition, and what has gone wrong with them."""

    def __init__(self, reports: Reports, key: str) -> None:
        self.key = key
        self._partition = reports.partition(key)
        self._records: dict[int, Identity] = {stored.offset: identity for stored, identity in reports.committed(key)}
        starts = [deletion.log_start_offset for deletion in self._partition.deletions]
        starts.append(reports.wire.expired.get(key, 0))  # by the fault `retention`
        #: A consumer may not have got the records below it.
        self._start_offset = max([0 if self._partition.log is None else self._partition.log.start_offset, *starts])
        self._offsets = [offset for offset in self._records if offset >= self._start_offset]
        self._commits = self._partition.commits.get(GROUPS[DriverRole.CONSUMER], [])
        prepared = (
            commit.offset for commit in self._commits if commit.event.index < reports.wire.app_header.first_event
        )
        #: What the group had committed before the drivers began.
        self._first_offset = max(prepared, default=0)
        self._returned: dict[int, DriverRecord] = {}
        self.damage: dict[Rule, list[Damage]] = {}

    def follow(self, instance: Instance) -> int:
        """Check the records that one instance has returned. Return their number.

        `instance.reading` has, in order, its process starts, records, rebalances, commits and OffsetFetch responses.
        """
        position = _Position()
        number = 0
        for event in instance.reading:
            if isinstance(event, DriverStart):
                position.last = None
            elif isinstance(event, AppAssignment) and self.key in event.partitions:
                position.assigned = event.index
            elif isinstance(event, AppFetchOffsets) and self.key in event.offsets:
                position.starts.append(event)
                position.told = event
            elif isinstance(event, DriverRebalance):
                position.is_new |= event.is_assigned and self.key in event.partitions
            elif isinstance(event, DriverRecord) and event.key == self.key:
                number += 1
                if event.offset >= self._start_offset and not self._is_committed(event):
                    continue
                if event.offset >= self._start_offset and not self._is_behind_group(position, event):
                    self._check_step(position, event)
                position.last, position.is_new = event, False
        return number

    def check_group(self) -> None:
        """Check that some consumer has returned each record before the last that any has returned."""
        last = max(self._returned, default=-1)
        due = (offset for offset in self._offsets if self._first_offset <= offset < last)
        missing = next((offset for offset in due if offset not in self._returned), None)
        if missing is not None and rules.SKIPPED not in self.damage:
            after = self._returned[min(offset for offset in self._returned if offset > missing)]
            commits = [
                commit.event
                for group_commits in self._partition.commits.values()
                for commit in group_commits
                if commit.offset > missing
            ]
            text = f"offset {after.offset} of {self.key}, but no consumer ever returned offset {missing}"
            self._add(rules.SKIPPED, text, after, *commits[:1], symptom="never-returned")

    def check_commits(self) -> None:
        """Check that no commit passes a record that no consumer had fetched.

        Fetches count as well as the records that the driver has printed, because its line about a record can arrive
        after the commit request.
        """
        for offset, commit in self._commits:
            reads = (read for read in self._partition.reads if read.answer.index < commit.index)
            fetched = (fetch_position([read]) for read in reads)
            returned = (record.offset + 1 for record in self._returned.values() if record.index < commit.index)
            passed = self._first_from(max([self._first_offset, *fetched, *returned]))
            if passed is not None and passed < offset:
                what = (
                    f"At {seconds(commit.time_us)} the group committed offset {offset} of {self.key}, although no "
                    f"consumer had fetched offset {passed}. After a restart or a rebalance, that record is skipped"
                )
                damage = Damage(what, NO_BLAME, commit, key=self.key, details=Details(symptom=("commit-ahead",)))
                self.damage.setdefault(rules.SKIPPED, [damage])
                return

    def _first_from(self, offset: int) -> int | None:
        """Return the offset of the first committed record at or above this one."""
        index = bisect_left(self._offsets, offset)
        return self._offsets[index] if index < len(self._offsets) else None

    def _is_committed(self, record: DriverRecord) -> bool:
        """Whether the log has this record at its offset. Note it as returned if so, and add a finding if not."""
        in_log = self._records.get(record.offset)
        if in_log == (record.id, record.content):
            self._returned.setdefault(record.offset, record)
            return True
        instead = "no committed record" if in_log is None else "another key or value"
        text = f"offset {record.offset} of {self.key}, where the log has {instead}"
        self._add(rules.RETURNED, text, record, symptom="uncommitted" if in_log is None else "changed")
        return False

    def _is_behind_group(self, position: _Position, record: DriverRecord) -> bool:
        """Whether the consumer starts reading below its group's committed offset. Add a finding if so.

        The committed offset may have changed since the consumer got the partition or last returned a record. The lowest
        value in that time counts.
        """
        last, told, since = position.last, position.told, position.assigned
        if last is not None and not position.is_new:
            if record.offset > last.offset:
                return False
            since = max(since, last.index)
        before = [commit for commit in self._commits if commit.event.index < since][-1:]
        offsets = [
            commit.offset for commit in self._commits if commit in before or since <= commit.event.index < record.index
        ]
        if told is not None and told.index > since:
            offsets.append(told.offsets[self.key])  # -1 if the commit has expired or was lost
        if not before or record.offset >= min(offsets):
            return False
        offset, commit = before[0]
        text = (
            f"offset {record.offset} of {self.key} {_place(last)}, although its group had committed offset {offset} by "
            f"{seconds(commit.time_us)}"
        )
        self._add(rules.REPEATED, text, record, *filter(None, (last, commit)), symptom="behind-group")
        return True

    def _check_step(self, position: _Position, record: DriverRecord) -> None:
        """Add a finding unless the record is the next one, or is at an offset at which the consumer may start."""
        last, told = position.last, position.told
        if last is not None and record.offset == self._first_from(last.offset + 1):
            return
        for index, start in enumerate(position.starts):
            if record.offset == self._first_from(start.offsets[self.key]):
                del position.starts[: index + 1]
                return
        committed = 0 if told is None else max(0, told.offsets[self.key])
        is_back = last is not None and record.offset <= last.offset
        # A consumer that gets a partition again may remember its own commit.
        if position.is_new and is_back and record.offset >= committed:
            return
        if last is None and record.offset == self._first_from(committed):
            return
        knowledge = (
            "had not been told a committed offset"
            if told is None
            else f"was last told the committed offset {told.offsets[self.key]} at {seconds(told.time_us)}"
        )
        rule = rules.REPEATED if is_back or record.offset < committed else rules.SKIPPED
        text = f"offset {record.offset} of {self.key} {_place(last)}. It {knowledge}"
        self._add(rule, text, record, *filter(None, (last, told)), symptom="wrong-start" if last is None else "jump")

    def _add(self, rule: Rule, text: str, record: DriverRecord, *others: Event, symptom: str) -> None:
        fetches = [
            read.answer.index
            for read in self._partition.reads
            if isinstance(read.answer, AppFetch)
            and read.answer.instance == record.instance
            and read.answer.index < record.index
            and record.offset in read.offsets
        ]
        what = f"At {seconds(record.time_us)} the consumer of instance {record.instance} returned {text}"
        events = [*(other.index for other in others), *fetches[-2:]]
        damage = Damage(what, NO_BLAME, record, events, self.key, details=Details(symptom=(symptom,)))
        self.damage.setdefault(rule, []).append(damage)


def _place(last: DriverRecord | None) -> str:
    return "first" if last is None else f"after offset {last.offset}"


def compare_consumers(reports: Reports) -> LibraryComparison:
    """Check the records that the consumers have returned, and their commits."""
    result = LibraryComparison()
    instances = reports.of_role(DriverRole.CONSUMER)
    for key in _KEYS:
        if reports.partition(key).sends and reports.partition(key).log is None:
            result.gaps.append(f"{key} has no leader at the end, so its records were not checked")
            continue
        partition = _Partition(reports, key)
        returned = sum(map(partition.follow, instances))
        partition.check_group()
        partition.check_commits()
        result.compared.update(dict.fromkeys((rules.RETURNED, rules.SKIPPED, rules.REPEATED), returned))
        for rule, (first, *more) in partition.damage.items():
            again = f". It happened {count(len(more), 'more time')} in {key}" if more else ""
            result.findings.append((rule, first._replace(what=first.what + again)))
    for instance in instances:
        result.findings += [(rules.COMMIT, damage) for damage in _false_commits(instance)][:1]
        result.compared[rules.COMMIT] += sum(
            isinstance(event, DriverCommit) and event.success for event in instance.reading
        )
    return result


def _false_commits(instance: Instance) -> Iterator[Damage]:
    """Find the offset commits that the library reported as successful, and that no coordinator has accepted.

    A library may merge commits, or skip one that it has made before. So it is enough that a coordinator has accepted
    the same offset or a higher one from this instance.
    """
    accepted: dict[str, int] = {}
    for event in instance.reading:
        if isinstance(event, AppCommit):
            accepted |= {key: max(offset, accepted.get(key, -1)) for key, offset in event.offsets.items()}
        if not isinstance(event, DriverCommit) or not event.success:
            continue
        for key, offset in event.offsets.items():
            if offset > accepted.get(key, -1):
                what = (
                    f"At {seconds(event.time_us)} the consumer of instance {event.instance} reported that it had "
                    f"committed offset {offset} of {key}, but the coordinator had accepted no such commit from it"
                )
                yield Damage(what, NO_BLAME, event, key=key)
