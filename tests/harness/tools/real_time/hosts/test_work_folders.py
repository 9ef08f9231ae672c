"""Only the work folders of killed runs are swept."""

import os
import tempfile

from fencepost.harness.tools.real_time.hosts.namespaces import make_folder, sweep


def test_a_folder_in_use_and_folders_of_the_user_stay(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    (killed, released), (used, lock) = make_folder(), make_folder()
    os.close(released)
    users = [tmp_path / name for name in ("fencepost-real-results", "fencepost-real-20260101", f"{killed.name}-copy")]
    for folder in (killed, *users):
        (folder / "data").mkdir(parents=True)
    sweep()
    os.close(lock)
    assert set(tmp_path.iterdir()) == {used, *users}
