"""Checks each clause of a skipped input's diagnosis against the history's events, without the checker's readers."""

import re
from collections.abc import Callable, Sequence

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event


class Facts:
    """What a history has about the input at one offset. exits: (instance, event index) of the processes' own exits."""

    def __init__(self, events: Sequence[Event], key: str, offset: int, exits: Sequence[Sequence[int]]) -> None:
        self.events, self.key, self.offset = events, key, offset
        ids = {event.batch: event.ids for event in events if isinstance(event, ev.AppRecords)}
        self.states = {name: state for log in self.all(ev.AppLog) for name, _, state in log.batches}
        batches = [batch for log in self.all(ev.AppLog) if log.key == key for batch in log.batches]
        batch, base, _ = max((batch for batch in batches if batch[1] <= offset), key=lambda batch: batch[1])
        writes = [write for write in self.all(ev.AppProduce) if write.key != key]
        self.writes = [write for write in writes if ids[batch][offset - base] in ids.get(write.batch, ())]
        self.sends = [write for write in self.writes if write.type == INVOKE]
        self.reads = [read for read in self.all(ev.AppFetch | ev.AppWait, OK) if read.key == key]
        self.reads = [read for read in self.reads if read.client_id != ev.OWN_CLIENT_ID]
        fetches = (read for read in self.reads if isinstance(read, ev.AppFetch))
        self.fetches = [fetch for fetch in fetches if fetch.offset <= offset < fetch.batches[-1][2]]
        stops = [stop.index for stop in self.all(ev.NodeStopped) if stop.node > 1000]
        self.ends = [*stops, *(index for _, index in exits)]

    def all(self, kind, type_: str | None = None) -> list:
        return [event for event in self.events if isinstance(event, kind) and type_ in (None, event.type)]

    def ending(self, request: Event) -> bool | None:
        """Return whether the next EndTxn of a request's producer has committed; None if there is none."""
        ends = (end for end in self.all(ev.AppEndTransaction, OK) if list(end.producer) == list(request.producer[:2]))
        return next((end.commit for end in ends if end.index > request.index), None)

    def committed(self, before: int | None = None) -> list[int]:
        """Return the offsets that were stored for the partition."""
        commits = [commit for commit in self.all(ev.AppCommit, OK) if not commit.producer or self.ending(commit)]
        stored = sorted([*commits, *self.all(ev.OffsetCommitAccepted)], key=lambda commit: commit.index)
        early = (commit for commit in stored if before is None or commit.index < before)
        return [commit.offsets[self.key] for commit in early if self.key in commit.offsets]

    def jump(self, offset: str) -> int:
        """Return the index of the first fetch from an offset after the last fetch of the input."""
        since = self.fetches[-1].index if self.fetches else 0
        return next(read.index for read in self.reads if read.offset == int(offset) and read.index > since)

    @property
    def is_passed(self) -> bool:
        return any(offset > self.offset for offset in self.committed())

    @property
    def is_acknowledged(self) -> bool:
        return any(write.type == OK and write.batch == self.sends[-1].batch for write in self.writes)

    @property
    def is_aborted(self) -> bool:
        return self.states.get(self.sends[-1].batch) == "aborted" or self.ending(self.sends[-1]) is False

    @property
    def has_no_later_output(self) -> bool:
        return all(send.index < self.fetches[-1].index for send in self.sends)


_WENT_ON = r"(?:after its restart, )?instance \d+(?: \(\w+\))? went on at offset (\d+) of [\w-]+"

#: Each clause, with what makes it true. Advice must follow from the history too.
CLAUSES: dict[str, Callable[..., object]] = {
    rf"no offset was committed for that partition yet(?=, and {_WENT_ON})": lambda f, to: not f.committed(f.jump(to)),
    rf"{_WENT_ON}, although its group had committed only offset (\d+)": lambda f, to, at: (
        f.committed(f.jump(to))[-1] == int(at) <= f.offset < int(to)
    ),
    rf"after its restart(?=, {_WENT_ON})": lambda f, to: min(f.ends) <= f.jump(to),
    _WENT_ON: lambda f, to: int(to) > f.offset and f.jump(to),
    "its consumer went past it, but had never fetched it": lambda f: not f.fetches,
    "its output was sent but not acknowledged": lambda f: not f.is_acknowledged,
    "its transaction committed without it": lambda f: f.ending(f.sends[-1]) and f.sends[-1].batch not in f.states,
    "the transaction of its output was aborted": lambda f: f.is_aborted,
    "no commit of its output's transaction was acknowledged": lambda f: not f.ending(f.sends[-1]),
    "the input's offset was committed": lambda f: f.is_passed,
    "after its output had failed": lambda f: not f.is_acknowledged or not f.ending(f.sends[-1]),
    "a new process fetched the record again": lambda f: any(
        f.sends[-1].index < end <= f.fetches[-1].index for end in f.ends
    ),
    "it fetched the record again": lambda f: f.fetches[1:],
    "a new process got the record with its first fetch": lambda f: min(f.ends) <= f.fetches[-1].index,
    "it fetched the record before its process ended": lambda f: max(f.ends) > f.fetches[-1].index,
    "it fetched the record before a rebalance": lambda f: f.all(ev.AppAssignment)[-1].index > f.fetches[-1].index,
    "it fetched the record": lambda f: f.fetches,
    "no output followed|sent no output": lambda f: f.has_no_later_output,
    "no crash explains that": lambda f: not f.ends,
    r"instance \d+(?: \(\w+\))? committed past it at [\d.]+ s|it committed past the record": lambda f: f.is_passed,
    "(?:ended|exited) before it had written the output": lambda f: f.ends and not f.sends,
    "had written no output when it was stopped at the end of the run": lambda f: not f.sends,
    "Seek to the committed offsets after an abort": lambda f: f.is_aborted and f.is_passed,
    "Commit the offsets only in the transaction that has their output": lambda f: f.is_aborted and f.is_passed,
    "Check each delivery before you commit the transaction": lambda f: not f.is_acknowledged,
    "After a failed write, send again or seek back, before any later commit": lambda f: not f.is_acknowledged,
    "Commit an offset only after its output is stored; auto-commit does not wait for that": lambda f: f.is_passed,
    "Process each record that a poll returns, also in the first poll": lambda f: f.fetches and f.ends,
    "skip none whose output has failed": lambda f: f.sends,
    "It needs auto.offset.reset=earliest, and no seek to the end|Do not seek past input that is not processed": (
        lambda f: any(read.offset > f.offset for read in f.reads)
    ),
    "If it is meant to filter or to fan out, use --expect baseline": lambda f: f.fetches and not f.sends,
}


def assert_is_true(message: str, events: Sequence[Event], exits: Sequence[Sequence[int]] = ()) -> set[str]:
    """Fail if a diagnosis has a false clause, or one that is not in `CLAUSES`. Return the patterns of its clauses."""
    match = re.search(r"the first at offset (\d+) of ([\w-]+)\. [\w ]+ is at fault: (.*)", message)
    assert match, message
    facts, rest, used = Facts(events, match[2], int(match[1]), exits), match[3], set()
    for pattern, holds in CLAUSES.items():
        if clause := re.search(pattern, rest):
            assert holds(facts, *clause.groups()), f"{clause[0]!r} is false in: {message}"
            rest = rest.replace(clause[0], "")
            used.add(pattern)
    assert not re.sub(r"\band\b|[ ,;.]", "", rest), f"{rest!r} is not checked in: {message}"
    return used
