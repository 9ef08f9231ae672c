"""The disk of a real server."""

import os
from pathlib import Path
from typing import Any

import pytest

from fencepost.harness.engines.servers.disk import MountedDisk


def test_a_power_loss_drops_only_what_was_written_after_the_sync(tmp_path: Path) -> None:
    disk = MountedDisk(tmp_path / "disk", mounts=False)
    log = disk.folder / "orders-0" / "0.log"
    log.parent.mkdir()
    log.write_text("synced")
    disk.mark_synced()
    log.write_text("synced, unsynced")
    disk.lose_unsynced({})
    assert log.read_text() == "synced"


@pytest.mark.parametrize("size_bytes", [100, 1 << 20])
def test_a_power_loss_drops_the_writes_into_a_preallocated_file(tmp_path: Path, size_bytes: int) -> None:
    disk = MountedDisk(tmp_path / "disk", mounts=False)
    log = disk.folder / "log.1"
    with log.open("wb", buffering=0) as file:
        file.write(b"synced\0")
        os.pwrite(file.fileno(), b"\0", size_bytes - 1)
        disk.mark_synced()
        file.write(b"unsynced")
    disk.lose_unsynced({})
    assert log.read_bytes() == b"synced".ljust(size_bytes, b"\0")


def test_a_running_server_may_rename_a_file_during_the_sync(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    disk = MountedDisk(tmp_path / "disk", mounts=False)
    log, temporary = disk.folder / "0.log", disk.folder / "partition.metadata.tmp"
    log.write_text("synced")
    temporary.write_text("version: 0")
    stat = Path.stat

    def rename_first(path: Path, **options: Any) -> os.stat_result:
        if path == temporary:
            temporary.rename(temporary.with_suffix(""))
        return stat(path, **options)

    with monkeypatch.context() as patch:
        patch.setattr(Path, "stat", rename_first)
        disk.mark_synced()
    assert not temporary.exists()
    disk.lose_unsynced({})
    assert log.read_text() == "synced"
