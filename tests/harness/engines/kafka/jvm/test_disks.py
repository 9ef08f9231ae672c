"""What a power loss leaves of a program's files, and how a disk fails.

The measurements are of ext4 and XFS on loop devices, with a copy of the device in place of a power loss.
"""

import itertools
from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.harness.engines.kafka.jvm.build import built_runtime
from fencepost.harness.engines.kafka.jvm.virtual_jvm import (
    FileChange,
    FileChanged,
    FileSystem,
    Message,
    Said,
    StaticParts,
    VirtualJvm,
)

pytestmark = pytest.mark.needs("java")
SECOND_US, PAGE = 1_000_000, 4_096
XFS, BUSY_XFS, EXT4 = FileSystem
GIVEN = {"log": b"old", "state": b"vote"}


@pytest.fixture(scope="module")
def jvm() -> Iterator[VirtualJvm]:
    runtime = built_runtime()
    classes = runtime.compile_program("test-storage", [Path(__file__).with_name("Storage.java")], "", "it fails")
    with VirtualJvm(runtime, str(classes), StaticParts()) as started:
        yield started


def texts(messages: list[Message]) -> list[str]:
    return [one.text for one in messages if isinstance(one, Said)]


def perform(jvm: VirtualJvm, kind: FileSystem, *steps: str, seed: int = 0, failure: str | None = None) -> list[Message]:
    """Begin a run with the given files, and take the steps of `Storage.java`."""
    jvm.begin(seed, kind)
    (jvm.folder / "1").mkdir()
    for name, content in GIVEN.items():
        (jvm.folder / "1" / name).write_bytes(content)
    jvm.watch_files("log|new")
    if failure:
        jvm.fail_disk(1, failure)
    jvm.start(1, "Storage", *steps)
    return jvm.run_until(SECOND_US // 20)


def files(jvm: VirtualJvm) -> dict[str, bytes | None]:
    disk = jvm.folder / "1"
    return {str(one.relative_to(disk)): one.read_bytes() if one.is_file() else None for one in disk.rglob("*")}


def left(jvm: VirtualJvm, kind: FileSystem, *steps: str, after_s: int = 0, seed: int = 0) -> dict[str, bytes | None]:
    """Return the files after a power loss that follows the steps."""
    assert not texts(perform(jvm, kind, *steps, seed=seed))
    jvm.run_until(jvm.now_us + after_s * SECOND_US)
    jvm.lose_unsynced(1)
    jvm.run_until(jvm.now_us)
    assert jvm.escape is None
    return files(jvm)


CHANGES = [
    ("create new",),
    ("temporary . new",),
    ("mkdir folder", "append folder/new text"),
    ("move log new",),
    ("rename log state",),
    ("delete log",),
    ("delete log", "append log other"),
    ("truncate log 1",),
    ("truncate log 1", "append log other"),
    ("resize log 10",),
    ("replace log x",),
    ("append log more",),
    ("stream log more",),
    ("overwrite log XY",),
    ("gather log more",),
    ("random-access log longer",),
    ("transfer log state",),
    ("map log 3", "put . X"),
]


@pytest.mark.parametrize("kind", list(FileSystem))
def test_a_power_loss_undoes_each_unsynced_change_until_it_is_written_back(jvm: VirtualJvm, kind: FileSystem) -> None:
    """Measured: both undo a rename, a deletion, a truncation and a creation. The 35 s follow from the sysctls of vm."""
    for steps in CHANGES:
        perform(jvm, XFS, *steps)
        changed = files(jvm)
        assert changed != GIVEN
        assert left(jvm, kind, *steps) == GIVEN, steps
        assert left(jvm, kind, *steps, after_s=35) == changed, steps


@pytest.mark.parametrize("kind", list(FileSystem))
def test_a_rename_needs_the_sync_of_its_folder(jvm: VirtualJvm, kind: FileSystem) -> None:
    """Measured: without it, the old content returns. The file's own sync has committed its creation."""
    steps = "append new text", "sync new", "move new state"
    assert left(jvm, kind, *steps) == {**GIVEN, "new": b"text"}
    assert left(jvm, kind, *steps, "sync .") == {**GIVEN, "state": b"text"}


def test_the_sync_of_a_folder_follows_its_renames(jvm: VirtualJvm) -> None:
    """A sync concerns an inode, whatever its path is. See fsync(2)."""
    made = "mkdir a", "mkdir a/b", "sync ."
    assert "c/b/new" in left(jvm, XFS, *made, "create a/b/new", "move a c", "sync c/b")
    assert "c/new" in left(jvm, XFS, *made, "open a", "move a c", "sync .", "create c/new", "sync-opened")


def test_only_the_sync_of_a_changed_file_commits_the_earlier_changes_of_names(jvm: VirtualJvm) -> None:
    """Both journals are committed in order, and only if the file needs it (ext4_sync_file, xfs_file_fsync)."""
    assert left(jvm, XFS, "delete state", "sync log") == GIVEN
    assert left(jvm, XFS, "delete state", "append log er", "sync log", "create new") == {"log": b"older"}


@pytest.mark.parametrize(("kind", "content"), [(XFS, b""), (EXT4, b"text")])
def test_only_ext4_writes_a_file_before_it_replaces_another(jvm: VirtualJvm, kind: FileSystem, content: bytes) -> None:
    """See auto_da_alloc in ext4(5)."""
    assert left(jvm, kind, "append new text", "move new state", "sync .")["state"] == content


@pytest.mark.parametrize(("kind", "tail"), [(XFS, b""), (EXT4, b"\0\0")])
def test_a_tail_ends_cleanly_or_with_zeros(jvm: VirtualJvm, kind: FileSystem, tail: bytes) -> None:
    """Measured: of 40 segments that were partly on the disk, all had invalid bytes on ext4, and none on XFS."""
    assert left(jvm, kind, "append log er", f"append log {'x' * PAGE}", after_s=6)["log"] == b"old" + tail


def test_an_interrupted_write_back_tears_a_tail_at_a_page(jvm: VirtualJvm) -> None:
    """The kernel writes whole pages in order, and XFS raises the size after each completed write (xfs_setfilesize)."""
    step, whole = f"append log {'x' * 3 * PAGE}", b"old" + b"x" * 3 * PAGE
    contents = {left(jvm, BUSY_XFS, step, seed=seed)["log"] for seed in range(8)} - {b"old"}
    assert contents
    assert contents <= {whole[: pages * PAGE] for pages in (1, 2, 3)}


def test_a_mapped_file_loses_what_was_put_after_its_last_sync(jvm: VirtualJvm) -> None:
    """See msync(2). The size was committed by that sync."""
    steps = "map new 10000", "put . kept", "force", "put . lost"
    assert left(jvm, EXT4, *steps)["new"] == b"kept".ljust(10_000, b"\0")


@pytest.mark.parametrize("step", ["open-sync", "open-rwd"])
def test_a_synchronous_write_is_durable_when_it_returns(jvm: VirtualJvm, step: str) -> None:
    """See O_SYNC and O_DSYNC in open(2)."""
    assert left(jvm, XFS, f"{step} new text")["new"] == b"text"


def test_the_driver_learns_what_happens_to_watched_files(jvm: VirtualJvm) -> None:
    steps = "append new text", "sync new", "move new log", "sync .", "append log more", "delete state"
    messages = perform(jvm, XFS, *steps)
    jvm.lose_unsynced(1)
    changes = [one[2:] for one in (*messages, *jvm.run_until(SECOND_US)) if isinstance(one, FileChanged)]
    assert [one for one in changes if one[0] is not FileChange.OPENED] == [
        (FileChange.WRITTEN, "new", 0, b"text"),
        (FileChange.SYNCED, "new", 4, b""),
        (FileChange.MOVED, "new", 1, b"log"),
        (FileChange.MOVE_SYNCED, "new", 0, b""),
        (FileChange.WRITTEN, "log", 4, b"more"),
        (FileChange.DELETED, "state", 0, b""),
        (FileChange.LOST, "log", 4, b""),
        (FileChange.UNDONE, "state", 0, b"its deletion"),
    ]


def test_a_full_disk_takes_no_more_data_but_lets_files_be_deleted(jvm: VirtualJvm) -> None:
    """See ENOSPC in write(2) and open(2)."""
    steps = "append log more", "stream log more", "create new", "overwrite log XY", "sync log", "delete state"
    assert texts(perform(jvm, XFS, *steps, failure="full")) == ["No space left on device"] * 3
    assert (files(jvm), jvm.escape) == ({"log": b"oXY"}, None)


def test_a_broken_disk_takes_no_change(jvm: VirtualJvm) -> None:
    """See EIO in write(2) and fsync(2)."""
    assert texts(perform(jvm, XFS, "sync log", failure="broken")) == ["Input/output error"]
    perform(jvm, XFS, *itertools.chain(*CHANGES[:-1]), failure="broken")
    assert (files(jvm), jvm.escape) == (GIVEN, None)


@pytest.mark.parametrize(
    ("step", "tried"),
    [
        ("link log new", "make a hard link"),
        ("symlink log new", "make a symbolic link"),
        ("copy log new", "copy a file with Files.copy"),
        ("direct log", "open a file for direct I/O"),
        ("arena log", "map a file into an Arena"),
        ("map-end log", "map a file for writing, but not from its start"),
        ("map log 3,force-part", "sync a part of a mapped file"),
        ("sync /", "sync /, which is not on its disk"),
        ("append ../2/new text", "change /hosts/2/new, which is not on its disk"),
    ],
)
def test_an_operation_that_is_not_simulated_ends_the_run(jvm: VirtualJvm, step: str, tried: str) -> None:
    perform(jvm, XFS, *step.split(","))
    assert jvm.escape == f"the run left virtual time: thread main of node 1 tried to {tried}"
