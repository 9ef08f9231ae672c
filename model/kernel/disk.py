"""Simulated disks: the cost of an fsync, and the data that survives a failure.

A write goes to the page cache at once. An fsync takes time. It makes durable what was written before it was called. The
page cache survives the death of the process. After a power loss, each file keeps its durable part and a random part of
its unsynced tail, because the operating system may have written some of it back. Data older than `dirty_expire_us`
counts as written back (Linux's vm.dirty_expire_centisecs). Timestamped marks find that data, so no timer is needed.

A disk can be slow, stall its fsyncs, or fail. A write to a failed disk ends the process (see
`fencepost.model.kernel.node`). A damaged entry stays in its log until a recovery verifies its checksum, and truncates
the log there. No process reads the disk before the next one starts, so the model does that, and records the loss, when
the old process ends.

The files of a disk share a journal, as on ext4 and XFS. A truncation or deletion is durable with the next fsync of any
file, or with the write-back. Until then a power loss can undo it. Only those that Kafka does not sync at once are in
the journal: a truncation of the metadata log, and the deletion of old segments.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar, NamedTuple, Protocol

from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.scheduler import Scheduler, Timer


class DurableFile(Protocol):
    """A file on a disk: a `LogFile` or a `Cell`."""

    #: "log" or "state", as in the names of points.
    CONTENT: ClassVar[str]

    @property
    def is_synced(self) -> bool:
        """Whether all writes are known to be durable."""

    def written(self) -> Any:
        """Return a token that stands for all writes so far. Pass it to `synced` when the fsync completes."""

    def synced(self, token: Any) -> None:
        """Mark the writes that the token stands for as durable."""

    def lose_unsynced(self, now_us: int, stream: Stream) -> dict[str, Any] | None:
        """Apply a power loss. Return a description of the lost data, or None if nothing was lost."""


class LogFile[V]:
    """An append-only log of entries, addressed by offset. End offsets are exclusive.

    entries: the content as seen through the page cache. The first entry is at `start_offset`.
    synced_end_offset: all entries below it are durable.
    damaged: the offsets of the entries with a wrong checksum, ascending.
    """

    CONTENT: ClassVar[str] = "log"
    __slots__ = (
        "_dirty_expire_us",
        "_marks",
        "_truncations",
        "_write_offset",
        "_write_us",
        "damaged",
        "entries",
        "start_offset",
        "synced_end_offset",
    )

    def __init__(self, dirty_expire_us: int) -> None:
        self.entries: list[V] = []
        self.start_offset = 0
        self.synced_end_offset = 0
        self._dirty_expire_us = dirty_expire_us
        self._marks: list[tuple[int, int]] = []
        self._truncations = 0
        self.damaged: list[int] = []
        #: The time and first offset of the last write. All appends of one instant count as one write.
        self._write_us = self._write_offset = -1

    @property
    def end_offset(self) -> int:
        """The offset that the next entry gets (the log end offset, LEO)."""
        return self.start_offset + len(self.entries)

    @property
    def is_synced(self) -> bool:
        return self.synced_end_offset >= self.end_offset

    def append(self, now_us: int, entry: V) -> int:
        """Append one entry and return its offset."""
        offset = self.start_offset + len(self.entries)
        self._note_write(now_us, offset)
        self.entries.append(entry)
        return offset

    def extend(self, now_us: int, entries: list[V]) -> None:
        """Append several entries in one write."""
        self._note_write(now_us, self.start_offset + len(self.entries))
        self.entries += entries

    def _note_write(self, now_us: int, offset: int) -> None:
        marks = self._marks
        if not marks or now_us - marks[-1][0] > self._dirty_expire_us >> 3:
            marks.append((now_us, offset))
            if len(marks) > 12:
                self._age(now_us)
        if now_us != self._write_us:
            self._write_us, self._write_offset = now_us, offset

    def truncate_to(self, end_offset: int) -> None:
        """Drop every entry at or above `end_offset`."""
        del self.entries[max(0, end_offset - self.start_offset) :]
        self._note_truncation(end_offset)

    def _note_truncation(self, end_offset: int) -> None:
        self.synced_end_offset = min(self.synced_end_offset, end_offset)
        self._marks = [(time_us, min(end, end_offset)) for time_us, end in self._marks]
        self._truncations += 1
        self._write_offset = min(self._write_offset, end_offset)
        self.damaged = [offset for offset in self.damaged if offset < end_offset]

    def delete_before(self, start_offset: int) -> None:
        """Drop every entry below `start_offset`."""
        keep_from = min(start_offset, self.end_offset)
        del self.entries[: max(0, keep_from - self.start_offset)]
        self._note_start(start_offset)

    def _note_start(self, start_offset: int) -> None:
        self.start_offset = max(self.start_offset, start_offset)
        self.synced_end_offset = max(self.synced_end_offset, self.start_offset)
        self.damaged = [offset for offset in self.damaged if offset >= self.start_offset]

    def reset(self, start_offset: int) -> None:
        """Drop all entries and continue at `start_offset`, for example after a snapshot was installed."""
        self.entries.clear()
        self.start_offset = self.synced_end_offset = start_offset
        self._marks.clear()
        self._truncations += 1
        self.damaged = []

    def written(self) -> tuple[int, int]:
        """Return the end offset and the number of truncations so far."""
        return self.end_offset, self._truncations

    def synced(self, token: tuple[int, int]) -> None:
        """Mark all entries below the token's end offset as durable. Ignore a token from before a truncation."""
        end_offset, truncations = token
        if truncations == self._truncations:
            self.synced_end_offset = max(self.synced_end_offset, end_offset)

    def durable_from(self, now_us: int, offset: int) -> list[V]:
        """Return the durable entries from this offset on. Each entry must have one offset."""
        self._age(now_us)
        return self.entries[offset - self.start_offset : max(offset, self.synced_end_offset) - self.start_offset]

    def lose_unsynced(self, now_us: int, stream: Stream | None) -> dict[str, Any] | None:
        """Lose a random part of the unsynced tail, or all of it without a stream. Return the lost offsets, or None."""
        self._age(now_us)
        end_offset, survives = self.end_offset, self.synced_end_offset
        if stream is not None and stream.chance(1, 3):
            survives = stream.between(survives, end_offset)
        if survives >= end_offset:
            self.synced_end_offset = end_offset
            return None
        self.truncate_to(survives)
        self.synced_end_offset = self.end_offset
        return {"from_offset": self.end_offset, "end_offset": end_offset}

    def tear(self, now_us: int) -> dict[str, Any] | None:
        """Apply a torn write: lose the whole last write, unless it is durable, and keep all earlier writes.

        Half of the last write reached the disk, but its checksum is wrong, so recovery drops it.
        """
        self._age(now_us)
        end_offset = self.end_offset
        survives = max(self.synced_end_offset, self._write_offset)
        if survives >= end_offset:
            return None
        self.truncate_to(survives)
        self.synced_end_offset = self.end_offset
        return {"from_offset": self.end_offset, "end_offset": end_offset, "torn": True}

    def damage(self, offset: int) -> None:
        """Corrupt the entry at `offset`, which must be in the log."""
        self.damaged = sorted({*self.damaged, offset})

    def truncate_damaged(self, first_checked: int = 0) -> dict[str, Any] | None:
        """Truncate the log at the first damaged entry from that offset on, as recovery does. Return any loss."""
        from_offset = next((offset for offset in self.damaged if offset >= first_checked), None)
        end_offset = self.end_offset
        if from_offset is None:
            return None
        wiped = {"wiped": True} if from_offset < self.synced_end_offset else {}
        self.truncate_to(from_offset)
        return {"from_offset": self.end_offset, "end_offset": end_offset, "damaged": True, **wiped}

    def _age(self, now_us: int) -> None:
        """Mark entries that are older than `dirty_expire_us` as written back."""
        if self._marks and now_us - self._write_us >= self._dirty_expire_us:
            self.synced_end_offset = self.end_offset
            self._marks.clear()
            return
        old = [mark for mark in self._marks if now_us - mark[0] >= self._dirty_expire_us]
        if old:
            # A mark holds the end offset before the write that created it, so all entries below are older.
            self.synced_end_offset = max(self.synced_end_offset, min(old[-1][1], self.end_offset))
            self._marks = self._marks[len(old) :]


class Cell[V]:
    """A small file that is replaced as a whole (temporary file, fsync, atomic rename)."""

    CONTENT: ClassVar[str] = "state"
    __slots__ = ("_synced", "_synced_version", "_version", "value")

    def __init__(self, value: V) -> None:
        self.value = value
        self._synced = value
        self._version = self._synced_version = 0

    @property
    def is_synced(self) -> bool:
        return self.value == self._synced

    @property
    def durable_value(self) -> V:
        """The content that would survive a power loss now."""
        return self._synced

    def write(self, value: V) -> None:
        """Replace the content in the page cache. It becomes durable with the next fsync."""
        self.value = value
        self._version += 1

    def store(self, value: V) -> None:
        """Replace the content durably, for a writer that does nothing else until its fsync has ended."""
        self.write(value)
        self.synced(self.written())

    def written(self) -> tuple[int, V]:
        return self._version, self.value

    def synced(self, token: tuple[int, V]) -> None:
        """Mark the token's content as durable, unless a newer version is durable already."""
        if token[0] >= self._synced_version:
            self._synced_version, self._synced = token

    def reopen(self) -> None:
        """Revert to the synced content, as a new process sees it: an unsynced write is still in the temporary file."""
        self.value = self._synced

    def lose_unsynced(self, now_us: int, stream: Stream) -> dict[str, Any] | None:
        """Fall back to the last synced content."""
        if self.value == self._synced:
            return None
        lost = self.value
        self.value = self._synced
        return {"lost": str(lost), "kept": str(self.value)}


#: The values of `Disk.failure`: ENOSPC and EIO.
FULL, BROKEN = "full", "broken"


class _Change(NamedTuple):
    """An entry of a disk's journal."""

    number: int
    time_us: int
    file: DurableFile
    undo: Callable[..., None]
    arguments: tuple[Any, ...]


class Disk:
    """One node's disk: named files that outlive the process.

    fsync_latency_us: the minimum time of an fsync. With `jitter`, a random time of up to the same length is added.
    slowdown_us: extra time for every fsync.
    failure: FULL or BROKEN while all writes fail, otherwise None.
    on_failure: called with the name of the file when a write fails.
    """

    __slots__ = (
        "_changes",
        "_held",
        "_jitter",
        "_journal",
        "_scheduler",
        "_stalls",
        "_stream",
        "dirty_expire_us",
        "failure",
        "files",
        "fsync_latency_us",
        "fsyncs",
        "node_id",
        "on_failure",
        "slowdown_us",
    )

    def __init__(
        self,
        scheduler: Scheduler,
        stream: Stream,
        fsync_latency_us: int,
        dirty_expire_us: int,
        jitter: bool = True,
        node_id: int = 0,
    ) -> None:
        self.node_id = node_id
        self._scheduler = scheduler
        self._stream = stream
        self._jitter = jitter
        self.fsync_latency_us = fsync_latency_us
        self.dirty_expire_us = dirty_expire_us
        self.slowdown_us = 0
        #: How many fsyncs were asked for.
        self.fsyncs = 0
        self.failure: str | None = None
        self.on_failure: Callable[[str], None] | None = None
        self.files: dict[str, DurableFile] = {}
        self._stalls = 0
        #: The changes that are not durable yet, oldest first, and the number of all so far.
        self._journal: list[_Change] = []
        self._changes = 0
        #: The stalled fsyncs: (completion time without the stall, schedule function, arguments).
        self._held: list[tuple[int, Callable[..., Timer], tuple[Any, ...]]] = []

    def log(self, name: str, kind: type[LogFile[Any]] = LogFile) -> LogFile[Any]:
        """Return the log with this name. Create an empty one of this kind if it does not exist."""
        file = self.files.get(name)
        if file is None:
            file = self.files[name] = kind(self.dirty_expire_us)
        assert isinstance(file, LogFile)
        return file

    def cell(self, name: str, default: Any) -> Cell[Any]:
        """Return the cell with this name. Create it with the durable value `default` if it does not exist."""
        file = self.files.get(name)
        if file is None:
            file = self.files[name] = Cell[Any](default)
        assert isinstance(file, Cell)
        return file

    def delete(self, name: str) -> None:
        """Remove a file if it exists."""
        self.files.pop(name, None)

    @property
    def now_us(self) -> int:
        return self._scheduler.now_us

    def add_change(self, file: DurableFile, undo: Callable[..., None], *arguments: Any) -> None:
        """Note a truncation or deletion that nobody syncs. A power loss may call `undo(*arguments)`."""
        self._changes += 1
        self._journal.append(_Change(self._changes, self.now_us, file, undo, arguments))

    def commit(self) -> None:
        """Make all changes durable, for a writer that syncs some file and does nothing else meanwhile."""
        self._journal.clear()

    def fsync(
        self,
        file: DurableFile,
        schedule: Callable[..., Timer],
        callback: Callable[..., None] | None = None,
        *args: Any,
        stream: Stream | None = None,
    ) -> None:
        """Make the current content of `file` durable, then run `callback(*args)` through the node's `schedule`.

        If the disk has failed, the callback never runs.
        stream: decides the jitter instead of the disk's own.
        """
        self.fsyncs += 1
        latency_us = self.fsync_latency_us
        if self._jitter:
            latency_us += (stream or self._stream).below(latency_us + 1)
        latency_us += self.slowdown_us
        if self._scheduler.probes is not None:
            self._scheduler.probes.fsync(file.CONTENT, self.node_id, False)
        if self.failure is not None:
            self.write_fails(next((name for name, other in self.files.items() if other is file), ""))
        elif self._stalls:
            parts = (file, file.written(), self._changes, callback, args)
            self._held.append((self._scheduler.now_us + latency_us, schedule, parts))
        else:
            schedule(latency_us, self._finish_fsync, file, file.written(), self._changes, callback, args)

    def _finish_fsync(
        self, file: DurableFile, token: Any, changes: int, callback: Callable[..., None] | None, args: tuple[Any, ...]
    ) -> None:
        file.synced(token)
        if self._journal:
            self._journal = [change for change in self._journal if change.number > changes]
        if self._scheduler.probes is not None:
            self._scheduler.probes.fsync(file.CONTENT, self.node_id, True)
        if callback is not None:
            callback(*args)

    # --- faults -------------------------------------------------------------------------------------------------------

    def stall(self) -> None:
        """Stall all new fsyncs until `end_stall`. Stalls can overlap."""
        self._stalls += 1

    @property
    def is_stalled(self) -> bool:
        """Whether a new fsync would wait."""
        return self._stalls > 0

    def end_stall(self) -> None:
        """End one stall. After the last one, each stalled fsync completes, but not before its normal time."""
        self._stalls -= 1
        if self._stalls == 0:
            held, self._held = self._held, []
            for due_us, schedule, parts in held:
                schedule(max(0, due_us - self._scheduler.now_us), self._finish_fsync, *parts)

    def mark_all_synced(self) -> None:
        """Make every write so far durable. The caller has waited for the disk."""
        self.commit()
        for file in self.files.values():
            file.synced(file.written())

    def drop_stalled_fsyncs(self) -> None:
        """Drop the stalled fsyncs, because the process that called them has ended."""
        self._held.clear()

    def write_fails(self, name: str) -> bool:
        """Return whether a write to the file fails now. If so, also call `on_failure`."""
        if self.failure is not None and self.on_failure is not None:
            self.on_failure(name)
        return self.failure is not None

    def lose_failed(self, name: str, failure: str) -> list[tuple[str, dict[str, Any]]]:
        """Lose the unsynced data of a process that ended after a failed write to `name`. Return the losses by file.

        A full disk loses unsynced data of that file only. A broken disk loses unsynced data of all files.
        """
        names = sorted(self.files) if failure == BROKEN else [name] if name in self.files else []
        losses = [(each, self.files[each].lose_unsynced(self._scheduler.now_us, self._stream)) for each in names]
        return [(each, {**lost, "failure": failure}) for each, lost in losses if lost is not None]

    def power_loss(self, torn: bool = False) -> list[tuple[str, dict[str, Any]]]:
        """Apply a power loss. Return (file name, loss) pairs, sorted by name.

        `undo_changes` must follow. The journal is in order, so no log keeps unsynced data if a change is undone.
        torn: each log loses only its last write, which was half written.
        """
        written_back_us = self.now_us - self.dirty_expire_us
        self._journal = [change for change in self._journal if change.time_us > written_back_us]
        if self._journal and (torn or self._stream.chance(1, 3)):
            self.commit()
        losses = []
        for name in sorted(self.files):
            file = self.files[name]
            if torn and isinstance(file, LogFile):
                lost = file.tear(self._scheduler.now_us)
            elif self._journal and isinstance(file, LogFile):
                lost = file.lose_unsynced(self._scheduler.now_us, None)
            else:
                lost = file.lose_unsynced(self._scheduler.now_us, self._stream)
            if lost is not None:
                losses.append((name, lost))
        return losses

    def undo_changes(self) -> None:
        """Undo the changes that the power loss has found in the journal, the last one first."""
        while self._journal:
            change = self._journal.pop()
            if any(file is change.file for file in self.files.values()):
                change.undo(*change.arguments)

    def recover(self, first_checked: Mapping[str, int]) -> list[tuple[str, dict[str, Any]]]:
        """Truncate every log at its first damaged entry. Return (file name, loss) pairs, sorted by name.

        first_checked: the logs that are not checked whole, each with the offset at which its check begins.
        """
        losses = []
        for name in sorted(self.files):
            file = self.files[name]
            lost = file.truncate_damaged(first_checked.get(name, 0)) if isinstance(file, LogFile) else None
            if lost is not None:
                losses.append((name, lost))
        return losses

    def wipe(self, names: Iterable[str] | None = None) -> list[tuple[str, dict[str, Any]]]:
        """Delete the named files, or all files. Return (file name, loss) pairs, sorted by name."""
        losses: list[tuple[str, dict[str, Any]]] = []
        for name in sorted(self.files if names is None else names):
            file = self.files.pop(name)
            if isinstance(file, LogFile):
                losses.append((name, {"from_offset": 0, "end_offset": file.end_offset, "wiped": True}))
            else:
                losses.append((name, {"wiped": True}))
        return losses
